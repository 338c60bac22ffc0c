/* The plan of an apply is a plan of values (plan_ask.h), with a proposed bundle for each changed
 * group. The hosts read all keys themselves, so a group that lacks a right is left out.
 *
 * Only a refusal stops the apply. A host whose check also fails with its present files is broken,
 * and is passed over if the same service has passed on another host.
 *
 * A revert, and an apply with --no-plan, need the answers mainly to choose canaries. They do not
 * wait long for them. */
#include <errno.h>

#include "apply.h"
#include "fleet_pages.h"
#include "groups.h"
#include "plan_ask.h"
#include "plan_keys.h"
#include "tree_pack.h"

enum { STRAGGLE_MS = 2000 };

static bool is_proposed(const struct apply *a, const struct site_group *g)
{
    return g != NULL && groups_index(a->groups, g->name) >= 0 && apply_changes_group(a, g);
}

/* ---- the question ---- */

static void propose_group(struct apply *a, const char *name, struct bytes bundle)
{
    _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_BUNDLE, name);

    tree_add(&a->bundles, (struct tree_entry){.key = bytes_str(key), .value = bundle});
}

static void propose_groups(struct apply *a)
{
    _cleanup_strbuf_ struct strbuf empty = {0};
    const json_t *unused;
    const char *name;

    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        if (is_proposed(a, g) && !apply_awaits_grant(a, g->name)) {
            propose_group(a, g->name, strbuf_bytes(&g->bundle));
        }
    }
    tree_pack(&(struct tree){0}, &empty);
    json_object_foreach(a->current, name, unused)
    {
        if (site_find_group(&a->site, name) == NULL) {
            propose_group(a, name, strbuf_bytes(&empty));
        }
    }
}

/* Names the changed services of the group. The caller's. */
static char *describe_lack(const struct apply *a, const struct site_group *g)
{
    json_auto_t *services = apply_redefined(a, g);
    _cleanup_free_ char *names = names_brief(services);

    return xasprintf(
        "cannot test %s, since the group %s needs new permissions. With --yes they are "
        "granted for the time of the plan",
        names, g->name);
}

/* A normal apply needs no answer from the hosts that it leaves alone. */
static bool wants_edits(const struct apply *a)
{
    return args_has(a->args, FLAG_REPAIR) || args_has(a->args, FLAG_DRY_RUN);
}

static void expect_members(struct apply *a)
{
    const json_t *groups;
    const char *host;

    json_object_foreach(a->hosts, host, groups)
    {
        _cleanup_free_ char *lack = NULL;
        const struct host_record *record = fleet_find(&a->fleet, host);
        bool is_asked = wants_edits(a) && json_array_size(groups) > 0 && record != NULL &&
            record->is_alive && record->head.takes_site &&
            plan_answers_find(&a->answers, host) == NULL;

        v3_for_each (group, groups) {
            const struct site_group *g = site_find_group(&a->site, json_string_value(group));

            /* Such a host reports no service that reads the values, but will get them later. */
            is_asked = is_asked || is_proposed(a, g) ||
                (g != NULL && record != NULL && !record->head.takes_site && a->writes.n > 0);
            if (lack == NULL && g != NULL && apply_awaits_grant(a, g->name)) {
                lack = describe_lack(a, g);
            }
        }
        if (lack != NULL) {
            plan_answers_pass_over(&a->answers, host, lack);
        } else if (is_asked) {
            plan_answers_expect_site(&a->answers, host, record);
        }
    }
}

/* ---- the answers ---- */

static size_t count_refusals(struct apply *a)
{
    const struct fleet *fleet = &a->fleet;
    struct plan_answers *answers = &a->answers;
    json_auto_t *passed = json_object();
    size_t n = 0;

    for (size_t h = 0; h < answers->n; h++) {
        for (size_t i = 0; i < answers->hosts[h].answer.n_lines; i++) {
            const struct plan_line *line = &answers->hosts[h].answer.lines[i];

            field_set_flag(
                passed, line->service, plan_result_agrees(line->result) && !line->is_edit);
        }
    }
    for (size_t h = 0; h < answers->n; h++) {
        const struct host_record *record = fleet_find(fleet, answers->hosts[h].name);
        bool refuses = false;

        for (size_t i = 0; i < answers->hosts[h].answer.n_lines; i++) {
            struct plan_line *line = &answers->hosts[h].answer.lines[i];

            if (line->control == PLAN_CONTROL_FAILED && line->result == PLAN_REFUSED &&
                (field_flag(passed, line->service) || a->target != NULL)) {
                line->result = PLAN_BROKEN;
            } else if (a->target == NULL &&
                verdict_blames_left_out(
                    &a->writes, host_record_service(record, line->service), &line->reason)) {
                line->result = PLAN_REFUSED;
            }
            refuses = refuses || line->result == PLAN_REFUSED;
        }
        n += refuses;
    }
    return n;
}

/* Even without checks, these hosts cannot become canaries. */
static size_t count_unrendered(const struct plan_answers *answers)
{
    size_t n = 0;

    for (const struct plan_host *h = answers->hosts; h < answers->hosts + answers->n; h++) {
        bool refuses = false;

        for (const struct plan_line *l = h->answer.lines; l < h->answer.lines + h->answer.n_lines;
             l++) {
            refuses = refuses ||
                (l->result == PLAN_REFUSED && l->canary.group == NULL && !l->is_compared);
        }
        n += refuses;
    }
    return n;
}

static int ask(struct apply *a, struct strbuf *ret_diffs)
{
    const bool is_unchecked = args_has(a->args, FLAG_NO_PLAN),
               is_strict = args_has(a->args, FLAG_STRICT);
    const char *diff_host = a->args->values[FLAG_DIFF];
    const struct plan_question q = {.proposal = &a->writes,
        .diff_host = is_unchecked ? NULL : diff_host,
        .wait_ms = MIN(a->arrival.timeout_ms, (uint64_t)PLAN_WAIT_MS),
        .site_parts = &a->bundles,
        .marks = strbuf_bytes(&a->marks),
        .is_revert = a->target != NULL,
        .is_unchecked = is_unchecked,
        .wants_edits = wants_edits(a),
        .repairs = args_has(a->args, FLAG_REPAIR),
        .reader_group = diff_host != NULL
            ? json_string_value(json_array_get(json_object_get(a->hosts, diff_host), 0))
            : NULL,
        .shows_private = args_has(a->args, FLAG_SHOW_SECRETS),
        .straggle_ms = is_unchecked || (a->target != NULL && !is_strict) ? STRAGGLE_MS : 0,
        .progress = &a->progress};
    int r = fleet_read(a->cli, NULL, &a->fleet, &a->error);

    a->answers = plan_answers_expect(&a->fleet, &a->writes);
    expect_members(a);
    if (r == 0 && q.diff_host != NULL && fleet_find(&a->fleet, q.diff_host) == NULL) {
        r = err_set(
            &a->error, -EINVAL, "--diff: there is no host \"%s\"; see decree hosts", q.diff_host);
    }
    if (r == 0 && a->answers.n_awaited > 0) {
        propose_groups(a);
        r = plan_ask(a->cli->rpc, &q, &a->answers, ret_diffs, &a->error);
    }
    return r;
}

static void show(struct apply *a, const struct strbuf *diffs, bool is_agreed)
{
    _cleanup_strbuf_ struct strbuf warnings = {0};

    json_object_set_new(a->report, "plan",
        json_pack("{s:b, s:o, s:o*}", "agreed", is_agreed, "hosts", plan_answers_json(&a->answers),
            "diff", diffs->len > 0 ? v3_from_bytes(strbuf_bytes(diffs)) : NULL));
    if (a->cli->format != OUTPUT_JSON && a->answers.n > 0) {
        text_print(strbuf_bytes(diffs), true);
        plan_answers_print(&a->answers, true, stdout);
    }
    plan_answers_warnings(&a->answers, &warnings);
    for (struct bytes rest = bytes_str(strbuf_cstr(&warnings)); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (!site_has_warning_at(&a->site, (const char *)line.data)) {
            apply_warn(a, line);
        }
    }
}

size_t apply_find_edits(struct apply *a)
{
    _cleanup_strbuf_ struct strbuf diffs = {0};
    size_t n = 0;

    if (ask(a, &diffs) != 0) {
        err_prefix(&a->error, "cannot ask the hosts for edited files");
        apply_warn(a, bytes_str(a->error.text));
    }
    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            n += h->answer.lines[i].is_edit;
        }
    }
    if (n > 0 && !args_has(a->args, FLAG_REPAIR)) {
        show(a, &diffs, true);
    }
    fleet_deinit(&a->fleet);
    plan_answers_deinit(&a->answers);
    a->fleet = (struct fleet){0};
    a->answers = (struct plan_answers){0};
    return n;
}

int apply_plan(struct apply *a, size_t *ret_against)
{
    const bool is_unchecked = args_has(a->args, FLAG_NO_PLAN);
    _cleanup_strbuf_ struct strbuf diffs = {0};
    int r = ask(a, &diffs);

    if (r != 0 || (is_unchecked && count_unrendered(&a->answers) == 0)) {
        return r;
    }
    *ret_against = is_unchecked ? count_unrendered(&a->answers) : count_refusals(a);
    if (args_has(a->args, FLAG_STRICT)) {
        *ret_against = plan_answers_count_against(&a->answers);
    }
    show(a, &diffs, *ret_against == 0);
    return 0;
}
