/* The rules of `decree rollback` for the command; agent/health/rollback_rules.h has the rules for
 * a host. A rollback that stops always advises a single command that gets further.
 *
 * A failed apply has rolled back by itself. After it, a rollback without a number is ambiguous: a
 * script may run `apply || rollback`, or somebody on call may want to leave a bad version.
 *
 *     a terminal, without --yes     is asked
 *     the user of that apply        changes nothing, and exits with 0, once
 *     any other user                changes nothing, and exits with 1
 */
#include <inttypes.h>

#include "apply_state.h"
#include "outcomes.h"

/* Of the failed applies, only the last of each user counts. Both records may be NULL. */
struct failures {
    const struct version_record *own, *other;
};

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
    if (a->change.site.refuses_returns || a->store.last.refuses_returns) {
        apply_say(a,
            "Your directory is unchanged. Its applies fail while it has all the undone changes.\n");
        return;
    }
    apply_say(a, "Fix the site too, or the next apply brings the change back.\n");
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

/* ---- failed applies ---- */

/* A store without an audit log does not tell the user. */
static bool have_same_user(const struct version_record *a, const struct version_record *b)
{
    if (a->user[0] == '\0' || b->user[0] == '\0') {
        return strcmp(a->author, b->author) == 0;
    }
    return strcmp(a->user, b->user) == 0;
}

static bool is_last_of_its_user(const struct versions *all, const struct version_record *failure)
{
    for (const struct version_record *newer = all->all; newer < failure; newer++) {
        if (have_same_user(newer, failure)) {
            return false;
        }
    }
    return true;
}

static bool is_own(struct apply *a, const struct version_record *failure)
{
    apply_find_user(a);
    return have_same_user(failure, &a->record);
}

/* An apply may have failed because a rollback has ended it. Its script must not undo that. */
static bool has_given_way(const struct version_record *failure, const struct version_record *head)
{
    return head->left != 0 && failure->after == head->left &&
        failure->outcome == VERSION_INTERRUPTED;
}

static struct failures find_failures(struct apply *a)
{
    const struct version_record *head = a->store.head;
    const struct versions *all = &a->store.unwritten;
    struct failures found = {0};

    for (size_t i = 0; i < all->n && !all->all[i].is_resolved; i++) {
        const struct version_record *failure = &all->all[i];
        const bool is_recent = failure->after == head->number;

        if (failure->is_spent || !is_last_of_its_user(all, failure)) {
            continue;
        }
        if ((is_recent || has_given_way(failure, head)) && is_own(a, failure)) {
            found.own = failure;
        } else if (is_recent && found.other == NULL) {
            found.other = failure;
        }
    }
    if (found.own != NULL && a->policy.writes) {
        unwritten_spend(a->cli->rpc, found.own);
    }
    return found;
}

static int stay(struct apply *a, const struct version_record *target)
{
    a->result.version = a->store.head->number;
    if (a->plan.queue.has_ended_apply) {
        apply_say(a, "Its hosts now return to version %" PRId64 "; decree hosts shows them.\n",
            a->store.head->number);
    } else {
        apply_say(a, "The last apply has written nothing, so there is nothing to roll back.\n");
    }
    if (target != NULL && target->number == a->store.head->left) {
        apply_say(a, "Version %" PRId64 " is a rollback itself, from version %" PRId64 ".\n",
            a->store.head->number, a->store.head->left);
    }
    if (target != NULL) {
        _cleanup_free_ char *command = rollback_command(&a->options, target->number, NULL);

        apply_say(a, "To roll back from version %" PRId64 ": %s\n", a->store.head->number, command);
    }
    return ROLLBACK_STAYS;
}

static int doubt(struct apply *a, const struct version_record *failure, int64_t target)
{
    _cleanup_free_ char *command = rollback_command(&a->options, target, NULL);
    _cleanup_free_ char *question = xasprintf("Roll back further, to version %" PRId64, target);
    _cleanup_free_ char *news = xasprintf(
        "an apply of %s has failed and written nothing, so the hosts still have version %" PRId64,
        version_record_user(failure), a->store.head->number);

    if (!apply_asks_person(a)) {
        return err_set(&a->error, CMD_SAID_NO,
            "%s. Nothing is rolled back.\nIf that version is the bad one: %s", news, command);
    }
    text_printf(stderr, "decree: %s\n", news);
    return apply_confirm(a, question);
}

int rollback_heed_failures(struct apply *a)
{
    const struct version_record *target = versions_revert_target(&a->store.versions);
    const struct failures f = is_asked_for(a) ? find_failures(a) : (struct failures){0};
    const struct version_record *failure = f.own != NULL ? f.own : f.other;

    if (!is_asked_for(a) || a->options.target != NULL) {
        return 0;
    }
    if (a->plan.queue.has_ended_checks || (a->plan.queue.has_ended_apply && failure != NULL)) {
        return stay(a, target);
    }
    if (f.own != NULL && (target == NULL || !apply_asks_person(a))) {
        return stay(a, target);
    }
    return failure != NULL && target != NULL ? doubt(a, failure, target->number) : 0;
}

/* ---- before it ends a running command ---- */

static bool meets_rollback(struct apply *a)
{
    return a->store.is_busy && !apply_asks_person(a) && plan_queue_has_revert(a->cli->rpc);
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
    if (!meets_rollback(a) || find_failures(a).own == NULL) {
        return 0;
    }
    a->result.version = a->store.head->number;
    apply_say(a,
        "Your last apply has written nothing, and another rollback is running, so there is "
        "nothing to roll back.\n");
    return ROLLBACK_STAYS;
}
