/* The rules of `decree rollback` for the command; agent/health/rollback_rules.h has the rules for a
 * host. If a rollback stops, it always advises a single command with which the user can go on.
 *
 * Without a number, the command has to guess its target. The guess is wrong after a failed apply,
 * since the hosts have already rolled back by themselves. It is also wrong after a rollback, since
 * the command would undo this rollback. So a person is asked. A script needs --yes, which counts
 * only if the last event was a successful apply. */
#include <inttypes.h>

#include "apply_state.h"

static bool is_asked_for(const struct apply *a)
{
    return a->policy.goes_back && a->options.own_version == 0 && !a->options.accepts_store;
}

/* ---- the last lines ---- */

static void advise_way_on(struct apply *a)
{
    const int64_t target = a->change.back.target->number;
    _cleanup_free_ char *full = rollback_command(&a->options, target, NULL);
    _cleanup_free_ char *forced = rollback_command(&a->options, target, ROLLBACK_FORCE_FLAG);
    const bool is_current = a->result.is_written || !a->result.is_changed;

    if (is_current && a->turns.counts[TURN_FAILED] == 0) {
        apply_say(a, "The rollback is stored, so do not repeat it without a number.\n");
        return;
    }
    if (a->options.writes_first || a->options.is_dry_run || a->has_refused_puts) {
        return;
    }
    if (a->policy.merges) {
        apply_say(a, "To undo the later versions too: %s\n", full);
        return;
    }
    if (rollback_count_undone(&a->change) > 1 && !is_current) {
        apply_say(
            a, "First try to undo the faulty version alone: decree rollback --only VERSION\n");
    }
    apply_say(a, "To roll back each host whose own check and reload pass: %s\n", forced);
}

static void warn_of_directory(struct apply *a)
{
    if (a->change.site.allows_returns) {
        apply_say(a, "Fix the site too, or the next apply brings the change back.\n");
        return;
    }
    apply_say(a, "Fix the site too: an apply stops while it has all the undone changes.\n");
}

int rollback_end(struct apply *a, int code)
{
    const bool may_be_down =
        a->had_down || code != EXIT_DONE || json_array_size(a->result.unproven) > 0;

    if (a->result.is_written && !a->options.accepts_store) {
        warn_of_directory(a);
    }
    if (code == EXIT_HOST_REFUSED) {
        advise_way_on(a);
    }
    if (a->result.arrival != NULL && !a->options.accepts_store && may_be_down) {
        apply_name_down(a);
    }
    return code;
}

/* ---- without a number ---- */

bool rollback_lacks_number(const struct apply *a)
{
    return is_asked_for(a) && a->options.target == NULL;
}

/* The newest failed apply since the live version; or NULL. */
static const struct version_record *find_failed_apply(const struct apply *a)
{
    const struct versions *all = &a->store.unwritten;

    for (size_t i = 0; i < all->n && !all->all[i].is_resolved; i++) {
        if (!all->all[i].is_spent && all->all[i].after == a->store.head->number) {
            return &all->all[i];
        }
    }
    return NULL;
}

/* Returns why the guessed target may be wrong, or NULL. The caller frees the text. */
static char *describe_last_event(const struct apply *a)
{
    const struct version_record *head = a->store.head, *failure = find_failed_apply(a);

    if (failure != NULL) {
        return xasprintf(
            "the last apply, of %s, has failed and written nothing, so the hosts still "
            "have version %" PRId64,
            version_record_user(failure), head->number);
    }
    if (head->left != 0) {
        return xasprintf("version %" PRId64 " is a rollback itself, from version %" PRId64,
            head->number, head->left);
    }
    return NULL;
}

static int demand_number(struct apply *a, const char *cause)
{
    struct way_back back = {0};
    _cleanup_free_ char *command = NULL;
    _cleanup_err_ struct err no_target = {0};

    if (rollback_find_versions(&a->store, &a->options, &back, &no_target) != 0) {
        return err_set(&a->error, CMD_SAID_NO, "%s. Nothing is rolled back.\nBesides, %s", cause,
            no_target.text);
    }
    command = rollback_command(&a->options, back.target->number, NULL);
    return err_set(&a->error, CMD_SAID_NO,
        "%s. Nothing is rolled back.\nTo go from version %" PRId64 " to version %" PRId64 ": %s",
        cause, a->store.head->number, back.target->number, command);
}

int rollback_check_start(struct apply *a)
{
    struct way_back unused = {0};

    if (!is_asked_for(a) || a->first_round.denial.code != 0) {
        return 0;
    }
    if (a->options.target != NULL) {
        return rollback_find_versions(&a->store, &a->options, &unused, &a->error);
    }
    if (apply_asks_person(a) || a->options.is_dry_run) {
        return 0;
    }
    if (!a->options.has_consent) {
        _cleanup_free_ char *event = describe_last_event(a);

        return demand_number(a,
            event != NULL ? event
                          : "nobody can be asked, so a rollback needs its version, or --yes");
    }
    if (a->store.is_busy && plan_queue_has_revert(a->cli->rpc)) {
        return demand_number(a, "another rollback is running");
    }
    return 0;
}

/* Ends a rollback that has just stopped a running apply. The user wanted this apply undone, and
 * its hosts roll back by themselves, so no older version is written. */
static int stay_after_ended_apply(struct apply *a)
{
    const struct version_record *target = versions_revert_target(&a->store.versions);

    a->result.version = a->store.head->number;
    apply_say(a, "Its hosts now return to version %" PRId64 "; decree hosts shows them.\n",
        a->store.head->number);
    if (target != NULL) {
        _cleanup_free_ char *command = rollback_command(&a->options, target->number, NULL);

        apply_say(a, "To roll back from version %" PRId64 ": %s\n", a->store.head->number, command);
    }
    return ROLLBACK_STAYS;
}

int rollback_check_last_event(struct apply *a)
{
    const struct plan_queue *queue = &a->plan.queue;
    _cleanup_free_ char *event = NULL;

    if (!rollback_lacks_number(a)) {
        return 0;
    }
    if (queue->has_ended_checks || (queue->has_ended_apply && find_failed_apply(a) != NULL)) {
        return stay_after_ended_apply(a);
    }
    event = describe_last_event(a);
    if (event == NULL) {
        return 0;
    }
    if (a->options.has_consent) {
        return demand_number(a, event);
    }
    apply_warn(a, "%s", event);
    return 0;
}
