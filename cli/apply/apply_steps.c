/* Carries a change set out, up to the write of its version:
 *
 *     sign -> grant -> plan -> stop or ask -> canaries -> waves -> witnesses -> write
 *
 * The table at the end has the steps. A step returns 0 to go on, STEPS_END, or a failure. In each
 * case, apply_run.c then ends the plan. If nothing is written, it also revokes the permissions
 * granted for the plan. */
#include <errno.h>
#include <inttypes.h>

#include "apply_setups.h"
#include "apply_state.h"
#include "brief_hosts.h"
#include "change_rows.h"
#include "outcomes.h"

enum { STEPS_END = ROLLBACK_STAYS + 1 }; /* the steps end without an error; `verdict` says why */
enum { RETRY_MS = 250 };

static int end_with(struct apply *a, enum apply_verdict verdict)
{
    a->verdict = verdict;
    return STEPS_END;
}

/* A dry run that cannot ask the hosts has checked nothing, and must not look as if it had. */
static int end_untested(struct apply *a, const char *why)
{
    apply_result_add_untested(&a->result, json_array(), json_array(), why);
    if (a->options.skips_checks) {
        return STEPS_END;
    }
    json_decref(a->result.plan);
    a->result.plan = json_pack("{s:b, s:{}}", "agreed", false, "hosts");
    apply_say(a, "No host has checked this change. To compare without any check, add --no-plan.\n");
    return end_with(a, APPLY_IS_REFUSED);
}

static bool may_write(const struct apply *a)
{
    return a->policy.writes && (apply_has_consent(a) || apply_can_ask(a));
}

/* ---- signing ---- */

static int confirm_signing(struct apply *a)
{
    const struct signing *s = &a->change.signing;
    int r = 0;

    if (s->objection != NULL) {
        return err_set(&a->error, CMD_SAID_NO, "%s", s->objection);
    }
    for (size_t i = 0; i < s->questions.n && r == 0; i++) {
        r = apply_confirm(a, s->questions.items[i]);
    }
    return r;
}

/* Returns whether the command must ask before it writes. An apply asks unless --yes is given. A
 * rollback asks a person if it has no number, if it may do more or less than expected (doubts.c),
 * or if an earlier run has asked. The second reason does not count for a former signer's version,
 * since the person has just read its whole difference. */
static bool must_ask(const struct apply *a)
{
    const bool has_doubts = a->change.back.is_doubtful && !a->change.signing.is_of_former_signer;

    if (!apply_has_consent(a)) {
        return true;
    }
    if (!apply_asks_person(a)) {
        return false;
    }
    return has_doubts || rollback_lacks_number(a) || a->earlier->had_asked;
}

static enum statement_purpose first_purpose(const struct apply *a)
{
    return a->policy.writes && !must_ask(a) ? STATEMENT_FOR_APPLY : STATEMENT_FOR_PLAN;
}

static int sign(struct apply *a)
{
    const int r = a->change.signing.is_on ? apply_sign(a, first_purpose(a)) : 0;

    if (r == -ENOKEY && !a->policy.writes) {
        return end_untested(
            a, "all: without the key of a signer, a dry run only compares, and asks no host");
    }
    return r != 0 ? -EINVAL : 0;
}

/* After the user's yes, signs the statement with which hosts may install the version. The open plan
 * must end first. The hosts would otherwise keep its proposal, whose statement lets them install
 * nothing. */
static int sign_after_consent(struct apply *a)
{
    if (!a->change.signing.is_on || a->signature.statement.purpose == STATEMENT_FOR_APPLY) {
        return 0;
    }
    open_plan_end(&a->plan);
    return apply_sign(a, STATEMENT_FOR_APPLY) != 0 ? -EINVAL : 0;
}

/* Nothing renews the lease of the lock while a person types a passphrase. */
static bool may_have_lost_lock(const struct apply *a)
{
    return plan_queue_may_have_expired(&a->plan.queue);
}

/* ---- the plan ---- */

static int spare_secrets(struct apply *a)
{
    if (a->policy.writes || !apply_would_leak(a)) {
        return 0;
    }
    return end_untested(a,
        "all: a group must lose a permission before the hosts get the new secrets. To allow that "
        "for the time of the plan, add --yes");
}

/* On etcd, the plan itself could reveal a secret through the history. So STOP_SHARED_PREFIX stops
 * the apply before any host is asked. */
static int spare_history(struct apply *a)
{
    for (size_t i = 0; i < a->change.n_stops; i++) {
        if (a->change.stops[i].kind == STOP_SHARED_PREFIX) {
            return apply_heed_stops(a);
        }
    }
    return 0;
}

static bool has_plan(const struct apply *a)
{
    return a->policy.has_turns || !a->options.skips_checks;
}

static int require_lock(struct apply *a)
{
    return a->lock_error.code != 0 ? err_copy(&a->error, &a->lock_error) : 0;
}

static int confirm_grants(struct apply *a)
{
    for (size_t i = 0; i < a->change.roles.n; i++) {
        const struct role_change *change = &a->change.roles.all[i];

        if (apply_awaits_grant(a, change->group)) {
            change_rows_explain_grants(change, &a->result.text);
        }
    }
    apply_say(a, "%s",
        apply_would_leak(a) ? "Groups that could read a new secret lose that permission first.\n"
                            : "");
    return apply_confirm(a, "Allow this, so that they can test the version");
}

/* Gives the groups their new permissions before the plan, after a question if needed. The hosts
 * read the proposed keys themselves, so they cannot test the version without them. */
static int grant_for_plan(struct apply *a)
{
    const bool may_grant =
        a->policy.writes ? may_write(a) : a->options.has_consent || apply_can_ask(a);
    bool is_needed = apply_would_leak(a);
    int r = 0;

    for (size_t i = 0; i < a->change.roles.n; i++) {
        is_needed = is_needed || apply_awaits_grant(a, a->change.roles.all[i].group);
    }
    if (!is_needed || !may_grant) {
        return 0;
    }
    if (a->policy.writes ? !apply_has_consent(a) : !a->options.has_consent) {
        r = confirm_grants(a);
    }
    if (r != 0) {
        return r;
    }
    return apply_grant_early(a);
}

static int upload_pieces(struct apply *a)
{
    return may_write(a) ? apply_upload_pieces(a) : 0;
}

static int check_overtaken(struct apply *a)
{
    struct read_list reads = {0};
    bool is_overtaken = false;
    int r;

    read_list_add(&reads, VERSIONS_LOG);
    read_list_add(&reads, VERSIONS_HEAD); /* the record of an unwritten apply needs this key */
    rpc_read_ahead(a->cli->rpc, &reads);
    r = apply_is_overtaken(a, &is_overtaken);
    return is_overtaken ? end_with(a, APPLY_IS_OVERTAKEN) : r;
}

static int plan(struct apply *a)
{
    _cleanup_strbuf_ struct strbuf diffs = {0};
    int r = apply_plan(a, &diffs);

    if (r == 0 && may_write(a)) {
        r = check_overtaken(a);
    }
    if (r != 0) {
        return r;
    }
    if (apply_judge_plan(a, &diffs)) {
        return 0;
    }
    (void)apply_tell_stops(a);
    apply_explain_plan(a);
    return end_with(a, APPLY_IS_REFUSED);
}

/* ---- the question ---- */

static int preview(struct apply *a)
{
    apply_make_remark(a);
    apply_preview_setups(a);
    if (!a->options.writes_first) {
        apply_find_hosts(a);
        apply_foresee_drains(a);
        apply_show_waves(a);
    }
    apply_show_summary(a);
    return a->policy.writes ? 0 : STEPS_END;
}

static int ask(struct apply *a)
{
    _cleanup_free_ char *question = NULL;

    if (!a->policy.goes_back) {
        return apply_confirm(a, "Apply this version");
    }
    question = a->policy.merges
        ? xasprintf("Undo version %" PRId64, a->change.back.undone->number)
        : xasprintf("Go back to version %" PRId64, a->change.back.target->number);
    return apply_confirm(a, question);
}

/* ---- the write ---- */

static int find_touched(struct apply *a)
{
    const bool moves_edits = a->options.repairs || a->is_for_edits;
    const bool retries_blindly = a->retries && a->policy.is_forced;

    a->touched = changeset_touched(&a->change, moves_edits || retries_blindly, &a->memory);
    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            const char *group = h->answer.lines[i].canary.group;
            const bool is_known = group != NULL && site_find_group(&a->change.site, group) != NULL;

            if (is_known && !texts_have(a->touched, group)) {
                texts_add(&a->memory, &a->touched, group);
            }
        }
    }
    return 0;
}

static bool writes_first(const struct apply *a)
{
    return !a->policy.has_turns;
}

static int write_first(struct apply *a)
{
    int r = apply_order_begin(a);

    open_plan_end(&a->plan);
    (void)notes_write(a->cli->rpc, apply_publish_begin(a), NULL);
    apply_result_add_untested(
        &a->result, json_array(), json_array(), "all, because of --write-first");
    while (r == 0 && !a->result.is_written) {
        r = apply_commit(a);
        if (r == V3_UNREACHABLE && rpc_may_return(a->cli->rpc)) {
            r = rpc_idle(a->cli->rpc, RETRY_MS);
        }
    }
    apply_order_finish(a);
    if (r != 0) {
        return r;
    }
    return STEPS_END;
}

/* Records the apply as interrupted, in case this command is killed. The write of the version
 * deletes this record. */
static int note_start(struct apply *a)
{
    apply_note_unwritten(a, VERSION_INTERRUPTED);
    return 0;
}

static int take_turns(struct apply *a)
{
    const int r = apply_take_turns(a);

    if (a->result.is_written || a->commit.is_unsure) {
        return r;
    }
    if (r == 0) {
        apply_explain_stop(a);
    }
    if (a->options.restarted == NULL && a->result.turns.n > 0) {
        apply_tell_aftermath(a);
    }
    if (r != 0) {
        return r;
    }
    return end_with(a, APPLY_IS_REFUSED);
}

/* Ends the plan. The reads for the steps after the write share its round trip. */
static int end_written_plan(struct apply *a)
{
    struct read_list reads = {0};

    read_list_add(&reads, SITE_HOSTS);
    brief_hosts_want(&reads);
    rpc_read_ahead(a->cli->rpc, &reads);
    open_plan_end(&a->plan);
    apply_name_untested(a);
    return 0;
}

/* ---- the order ---- */

static const struct step {
    int (*run)(struct apply *a);
    bool (*is_due)(const struct apply *a); /* NULL if the step always runs */
} steps[] = {
    {spare_history, NULL},
    {confirm_signing, NULL},
    {sign, NULL},
    {apply_step_in_again, may_have_lost_lock},
    {require_lock, has_plan},
    {grant_for_plan, has_plan},
    {spare_secrets, NULL},
    {upload_pieces, has_plan},
    {plan, has_plan},
    {apply_heed_stops, NULL},
    {preview, NULL}, /* a dry run ends here */
    {apply_ask_about_stops, NULL},
    {ask, must_ask},
    {sign_after_consent, NULL},
    {apply_step_in_again, may_have_lost_lock},
    {find_touched, NULL},
    {write_first, writes_first}, /* an apply with --write-first ends here */
    {note_start, NULL},
    {apply_mark_secrets, NULL},
    {take_turns, NULL},
    {end_written_plan, NULL},
};

int apply_act(struct apply *a)
{
    int r = 0;

    for (const struct step *s = steps; s < steps + ARRAY_SIZE(steps) && r == 0; s++) {
        if (s->is_due == NULL || s->is_due(a)) {
            r = s->run(a);
        }
    }
    return r == STEPS_END ? 0 : r;
}
