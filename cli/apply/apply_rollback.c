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

#include "apply.h"
#include "outcomes.h"
#include "shell_word.h"

#define FORCE_FLAG "--write-first"

/* Of the failed applies, only the last of each user counts. Both records may be NULL. */
struct failures {
    struct versions all;
    const struct version_record *own, *other;
};

static void failures_deinit(struct failures *f)
{
    versions_deinit(&f->all);
}

/* ---- advice ---- */

char *rollback_command(const struct apply *a, int64_t version, const char *further_flag)
{
    const struct apply_options *o = &a->options;
    const bool forces = further_flag != NULL && strcmp(further_flag, FORCE_FLAG) == 0;
    const struct {
        bool is_given;
        const char *flag;
    } flags[] = {{o->is_dry_run, "--dry-run"}, {o->is_strict && !forces, "--strict"},
        {o->keeps_files, "--keep-files"}, {o->keeps_secrets, "--keep-secrets"},
        {o->repairs, "--repair"}, {o->overwrites, "--overwrite"}, {o->writes_first, FORCE_FLAG},
        {further_flag != NULL, further_flag}};
    struct strbuf text = {0};

    strbuf_printf(&text, "decree rollback %" PRId64, version);
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++) {
        if (flags[i].is_given) {
            strbuf_printf(&text, " %s", flags[i].flag);
        }
    }
    if (o->gate != NULL && !forces) {
        _cleanup_free_ char *gate = shell_word(o->gate);

        strbuf_printf(&text, " --gate %s", gate);
    }
    return strbuf_take_cstr(&text);
}

void rollback_advise_force(struct apply *a)
{
    _cleanup_free_ char *command = rollback_command(a, a->revert.target->number, FORCE_FLAG);
    const bool is_current = a->result.is_written || !a->result.is_changed;

    if (is_current && a->turns.counts[TURN_FAILED] == 0) {
        apply_say(a,
            "The rollback is stored, so do not repeat it without a number. If a program is down, "
            "start it: decree restart SERVICE\n");
    } else if (!a->options.writes_first && !a->options.is_dry_run) {
        apply_say(a, "To roll back each host whose own check and reload pass: %s\n", command);
    }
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

static int read_failures(struct apply *a, const struct version_record *head, struct failures *ret)
{
    const int r = unwritten_read(a->cli->rpc, &ret->all, &a->error);

    for (size_t i = 0; i < ret->all.n && !ret->all.all[i].is_resolved; i++) {
        const struct version_record *failure = &ret->all.all[i];
        const bool is_recent = failure->after == head->number;

        if (failure->is_spent || !is_last_of_its_user(&ret->all, failure)) {
            continue;
        }
        if ((is_recent || has_given_way(failure, head)) && is_own(a, failure)) {
            ret->own = failure;
        } else if (is_recent && ret->other == NULL) {
            ret->other = failure;
        }
    }
    if (ret->own != NULL && !a->options.is_dry_run) {
        unwritten_spend(a->cli->rpc, ret->own);
    }
    return r;
}

static int stay(struct apply *a, const struct version_record *target)
{
    a->result.version = a->head->number;
    if (a->plan.queue.has_ended_apply) {
        apply_say(a, "Its hosts now return to version %" PRId64 "; decree hosts shows them.\n",
            a->head->number);
    } else {
        apply_say(a, "The last apply has written nothing, so there is nothing to roll back.\n");
    }
    if (target != NULL && target->number == a->head->left) {
        apply_say(a, "Version %" PRId64 " is a rollback itself, from version %" PRId64 ".\n",
            a->head->number, a->head->left);
    }
    if (target != NULL) {
        _cleanup_free_ char *command = rollback_command(a, target->number, NULL);

        apply_say(a, "To roll back from version %" PRId64 ": %s\n", a->head->number, command);
    }
    return ROLLBACK_STAYS;
}

static bool may_ask(const struct apply *a)
{
    return apply_can_ask(a) && !a->options.has_consent;
}

static int doubt(struct apply *a, const struct version_record *failure, int64_t target)
{
    _cleanup_free_ char *command = rollback_command(a, target, NULL);
    _cleanup_free_ char *question = xasprintf("Roll back further, to version %" PRId64, target);
    _cleanup_free_ char *news = xasprintf(
        "an apply of %s has failed and written nothing, so the hosts still have version %" PRId64,
        failure->user[0] != '\0' ? failure->user : failure->author, a->head->number);

    if (!may_ask(a)) {
        return err_set(&a->error, CMD_SAID_NO,
            "%s. Nothing is rolled back.\nIf that version is the bad one: %s", news, command);
    }
    text_printf(stderr, "decree: %s\n", news);
    a->revert.is_confirmed = true;
    return apply_confirm(a, question);
}

int rollback_heed_failures(struct apply *a)
{
    const struct version_record *target = versions_revert_target(&a->versions);
    _cleanup_(failures_deinit) struct failures f = {0};
    const int r = read_failures(a, a->head, &f);
    const struct version_record *failure = f.own != NULL ? f.own : f.other;

    if (r != 0 || a->options.target != NULL) {
        return r;
    }
    if (a->plan.queue.has_ended_checks || (a->plan.queue.has_ended_apply && failure != NULL)) {
        return stay(a, target);
    }
    if (f.own != NULL && (target == NULL || !may_ask(a))) {
        return stay(a, target);
    }
    return failure != NULL && target != NULL ? doubt(a, failure, target->number) : 0;
}

/* ---- before it ends a running command ---- */

int rollback_check_start(struct apply *a)
{
    _cleanup_versions_ struct versions all = {0};
    _cleanup_(failures_deinit) struct failures f = {0};
    const struct version_record *unused;
    int r;

    if (a->options.target == NULL && (may_ask(a) || !plan_queue_has_revert(a->cli->rpc))) {
        return 0;
    }
    r = versions_read(a->cli->rpc, &all, &a->error);
    r = r != 0 ? r : versions_find(&all, a->options.target, 0, &unused, &a->error);
    if (r != 0 || a->options.target != NULL) {
        return r;
    }
    r = read_failures(a, &all.all[0], &f);
    if (f.own == NULL) {
        return r;
    }
    a->result.version = all.all[0].number;
    apply_say(a,
        "Your last apply has written nothing, and another rollback is running, so there is "
        "nothing to roll back.\n");
    return ROLLBACK_STAYS;
}
