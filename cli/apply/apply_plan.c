/* Asks the hosts about a new version, and shows their answers. fleet/plan_verdict.h judges them.
 *
 * The plan of an apply proposes values, as any plan does (plan_ask.h), and also a bundle for each
 * changed group. The hosts read all keys themselves, so a group that lacks a permission cannot be
 * asked.
 *
 * With --no-plan the hosts run no checks. They still answer, since the command must know what
 * changes on each of them. */
#include <errno.h>

#include "apply_state.h"
#include "colour.h"
#include "failed_checks.h"
#include "participant.h"
#include "plan_ask.h"
#include "plan_invitation.h"
#include "plan_keys.h"
#include "tree_pack.h"
#include "values_txn.h"

/* So many distinct causes of a failed plan are shown with their source lines. */
enum { SOURCES_MAX = 10 };

/* ---- the question ---- */

static void propose_group(
    struct apply *a, const char *name, struct bytes bundle, struct texts *names)
{
    _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_BUNDLE, name);
    _cleanup_free_ char *signed_key =
        xasprintf(SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_SIGNED, name);

    if (a->change.signing.is_on) {
        tree_add(&a->proposal.bundles,
            (struct tree_entry){
                .key = bytes_str(signed_key), .value = a->signature.statement.stored});
    }
    tree_add(&a->proposal.bundles, (struct tree_entry){.key = bytes_str(key), .value = bundle});
    texts_add(&a->memory, names, name);
}

/* Proposes a bundle for each changed group, and an empty bundle for each removed group. Returns
 * the names of these groups. */
static struct texts propose_groups(struct apply *a)
{
    struct texts names = {0};
    _cleanup_strbuf_ struct strbuf empty = {0};

    for (const struct site_group *g = a->change.site.groups;
        g < a->change.site.groups + a->change.site.n_groups; g++) {
        if (apply_proposes(a, g) && !apply_awaits_grant(a, g->name)) {
            propose_group(a, g->name, packed_stored(&g->bundle), &names);
            apply_propose_pieces(a, g);
        }
    }
    tree_pack(&(struct tree){0}, &empty);
    snapshot_for_each_group (g, &a->store) {
        if (g->current != NULL && site_find_group(&a->change.site, g->name) == NULL) {
            propose_group(a, g->name, strbuf_bytes(&empty), &names);
        }
    }
    return names;
}

/* Returns a sentence saying which services cannot be tested, since their group lacks a
 * permission. The caller frees it. */
static char *describe_lack(const struct apply *a, const struct site_group *g)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_free_ char *names = texts_brief(changeset_redefined(&a->change, g, &memory));

    return xasprintf(
        "cannot test %s, since the group %s needs new permissions. With --yes they are "
        "granted for the time of the plan",
        names, g->name);
}

static void invite_host(
    struct apply *a, const struct plan_terms *terms, const struct membership *member)
{
    const struct plan_host h = {.name = (char *)member->host,
        .groups = member->groups,
        .record = fleet_find(&a->store.fleet, member->host)};
    _cleanup_free_ char *lack = NULL;

    switch (invitation_of(terms, &h, plan_answers_find(&a->answers, h.name) != NULL)) {
    case INVITATION_NONE:
        break;
    case INVITATION_ASKED:
        plan_answers_expect_site(&a->answers, h.name, h.record);
        break;
    case INVITATION_UNABLE:
        lack = describe_lack(
            a, site_find_group(&a->change.site, invitation_lacking_group(terms, h.groups)));
        plan_answers_pass_over(&a->answers, h.name, lack);
        break;
    }
}

static void invite_hosts(struct apply *a)
{
    const struct plan_terms terms = apply_plan_terms(a);
    const struct site *site = &a->change.site;
    const int64_t queued_since_ms = a->plan.queue.arrived_at != 0 ? a->record.time_ms : 0;

    a->answers = plan_answers_expect(&a->store.fleet, &a->change.writes, NULL);
    snapshot_for_each_host (h, &a->store) {
        invite_host(a, &terms, h);
    }
    apply_describe_asked_hosts(a);
    for (size_t i = 0; i < site->n_groups && !terms.is_rollback; i++) {
        if (changeset_concerns_group(&a->change, &site->groups[i])) {
            invitation_need_group(
                plan_answers_hosts(&a->answers), site->groups[i].name, queued_since_ms);
        }
    }
}

static bool has_calls(const struct apply *a)
{
    return a->policy.has_turns && (a->result.is_changed || a->options.restarted != NULL);
}

static struct plan_question question_of(struct apply *a)
{
    const struct apply_options *o = &a->options;

    return (struct plan_question){.names_groups = !apply_wants_edits(a),
        .groups = propose_groups(a),
        .secret_roles = a->proposal.secret_roles,
        .wants_edits = apply_wants_edits(a),
        .retries = a->retries,
        .runs_setups = a->runs_setups,
        .diff_host = o->skips_checks ? NULL : o->diff_host,
        .marks = strbuf_cstr(&a->change.marks),
        .wants_control = true,
        .wants_hazards = true,
        .wants_progress = true,
        .has_calls = has_calls(a),
        .tries_refused = !o->writes_first,
        .is_revert = a->policy.is_lenient,
        .reverts_to = a->change.back.revision,
        .reverts_until = a->change.back.until,
        .is_unchecked = o->skips_checks,
        .may_ignore_keys = o->overwrites || a->policy.is_lenient,
        .repairs = o->repairs,
        .running.author = a->record.author};
}

void apply_set_lease(struct apply *a)
{
    /* A huge transaction takes seconds to build, and nothing renews the lease meanwhile. */
    const bool is_huge = a->change.writes.n > VALUES_TXN_USUAL_MAX;

    /* A rollback can end only a plan that calls hosts, and must wait for any other plan. So a plan
     * without calls gets a short lease. */
    if (!has_calls(a)) {
        a->plan.lease_s = is_huge ? APPLY_TTL_S : PLAN_TTL_S;
    } else {
        a->plan.lease_s = apply_wave_rules(a).bake_ms > 0 ? (int)BAKE_LEASE_S : APPLY_TTL_S;
    }
    rpc_outlast(a->cli->rpc, MAX(a->plan.lease_s, (int)APPLY_TTL_S));
}

int apply_plan(struct apply *a, struct strbuf *ret_diffs)
{
    const struct apply_options *o = &a->options;
    struct plan_request request = {.proposal = &a->proposal.values,
        .bundles = &a->proposal.bundles,
        .wait_ms = MIN(o->timeout_ms, (uint64_t)PLAN_WAIT_MS),
        .is_urgent = a->policy.is_lenient && !o->is_strict,
        .heeds_departures = true,
        .silence_ms = apply_needs_answers(a) ? apply_silence_ms(a) : 0,
        .began_ms = a->record.time_ms,
        .shows_private = o->shows_secrets,
        .progress = &a->progress};
    int r;

    apply_set_lease(a);
    invite_hosts(a);
    if (o->diff_host != NULL && !o->skips_checks) {
        const struct texts groups = snapshot_groups_of(&a->store, o->diff_host);

        if (fleet_find(&a->store.fleet, o->diff_host) == NULL) {
            return err_set(&a->error, -EINVAL, "--diff: there is no host \"%s\"; see decree hosts",
                o->diff_host);
        }
        request.reader_group = groups.n > 0 ? groups.items[0] : NULL;
    }
    if (plan_answers_count_awaited(&a->answers) == 0 || apply_would_leak(a)) {
        return 0;
    }
    if (a->lock_error.code != 0) {
        return err_copy(&a->error, &a->lock_error);
    }
    r = apply_propose_values(a);
    if (r != 0) {
        return r;
    }
    request.question = question_of(a);
    return plan_ask_in(&a->plan, &request, &a->answers, ret_diffs, &a->error);
}

/* ---- the answers ---- */

/* Prints the source lines of failed renders. A host only names the place of an error in a
 * template, and the command has the file. */
static void show_sources(struct apply *a)
{
    const struct site_sources from = apply_sources(a, &a->change.site);
    struct name_set *told = &a->answers.told_causes;

    name_set_deinit(told);
    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines && told->n < SOURCES_MAX; i++) {
            const struct plan_line *line = &h->answer.lines[i];
            const struct source_place at = line->error.at;

            if (line->result != PLAN_REFUSED || at.line == 0) {
                continue;
            }
            if (tree_find(&a->change.site.files, bytes_str(at.file)) != nullptr) {
                apply_result_tell(&a->result, &from, SITE_ERROR, &line->error);
                name_set_add(told, line->reason.cause);
            }
        }
    }
}

static void show(struct apply *a, const struct strbuf *diffs, bool is_agreed)
{
    _cleanup_diagnostics_ struct diagnostics warnings = {};

    json_decref(a->result.plan);
    a->result.plan = json_pack("{s:b, s:o*, s:o*}", "agreed", is_agreed, "hosts",
        a->result.is_json ? plan_answers_json(&a->answers) : NULL, "diff",
        diffs->len > 0 ? v3_from_bytes(strbuf_bytes(diffs)) : NULL);
    show_sources(a);
    if (!a->result.is_json && a->answers.n > 0) {
        colour_print_diff(strbuf_bytes(diffs));
        if (is_agreed) {
            apply_show_files(a);
        }
        plan_answers_print(
            &a->answers, is_agreed ? PLAN_TABLE_TROUBLES : PLAN_TABLE_MERGED, stdout);
    }
    plan_answers_warnings(&a->answers, &warnings);
    for (size_t i = 0; i < warnings.n; i++) {
        if (!diagnostics_have(&a->change.site.warnings, &warnings.all[i])) {
            apply_warn_of(a, &warnings.all[i]);
        }
    }
    (void)fflush(stdout);
}

size_t apply_find_edits(struct apply *a)
{
    _cleanup_strbuf_ struct strbuf diffs = {0};
    bool has_drift = false;
    size_t n = 0;

    if (apply_plan(a, &diffs) != 0) {
        err_prefix(&a->error, "cannot ask the hosts for edited files");
        apply_warn_of(a, a->error.parts);
    }
    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            const struct plan_line *line = &h->answer.lines[i];

            n += a->options.repairs ? line->is_edit : plan_line_has_drift(line, DRIFT_RESTORE);
            has_drift = has_drift || line->is_edit || line->n_drift > 0;
        }
    }
    if (n == 0 && has_drift) {
        show(a, &diffs, true);
    }
    open_plan_end(&a->plan);
    plan_answers_deinit(&a->answers);
    a->answers = (struct plan_answers){0};
    return n;
}

static void show_failed_checks(struct apply *a)
{
    json_auto_t *rows = failed_checks_list(&a->answers);

    if (json_array_size(rows) == 0) {
        return;
    }
    open_plan_end(&a->plan);
    if (a->options.is_dry_run) {
        failed_checks_note_dry_run(a->cli->rpc, rows);
    }
    failed_checks_fetch(a->cli->rpc, &a->store.fleet, a->answers.number, rows);
    (void)json_object_set(a->result.plan, "outputs", rows);
    if (!a->result.is_json) {
        failed_checks_print(rows);
    }
}

static void show_warnings_of_checks(struct apply *a)
{
    json_auto_t *rows = failed_checks_list_warned(&a->answers);
    _cleanup_diagnostics_ struct diagnostics warnings = {};

    if (json_array_size(rows) > 0) {
        failed_checks_fetch(a->cli->rpc, &a->store.fleet, a->answers.number, rows);
        failed_checks_as_warnings(rows, &warnings);
        apply_warn_of_all(a, &warnings);
    }
}

bool apply_judge_plan(struct apply *a, const struct strbuf *diffs)
{
    const bool has_passed = apply_weigh_answers(a);

    if (!has_passed || !a->options.skips_checks) {
        show(a, diffs, has_passed);
    } else {
        apply_show_files(a);
    }
    if (!has_passed) {
        show_failed_checks(a);
    } else {
        show_warnings_of_checks(a);
    }
    return has_passed;
}
