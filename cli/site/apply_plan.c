/* The plan of an apply is a plan of values (plan_ask.h), with a proposed bundle for each changed
 * group. A plan grants no right: the values of newly named keys travel with the bundle
 * (agent/site/site_proposal.h).
 *
 * Only a refusal stops the apply. A host whose check also fails with its present files is broken,
 * and is passed over if the same service has passed on another host. */
#include <errno.h>
#include <inttypes.h>

#include "apply.h"
#include "fleet.h"
#include "groups.h"
#include "plan_ask.h"
#include "plan_keys.h"
#include "replace.h"
#include "scope.h"
#include "tree_pack.h"
#include "tree_store.h"

static bool is_proposed(const struct apply *a, const struct site_group *g)
{
    return g != NULL && groups_index(a->groups, g->name) >= 0 && apply_changes_group(a, g);
}

/* ---- values without a right ---- */

/* Adds a key or a prefix, as it will be after the apply. */
static int supply_keys(struct apply *a, const char *key, struct tree *ret)
{
    const struct selection s = {key, key[strlen(key) - 1] == '/'};
    _cleanup_tree_ struct tree now = {0};
    _cleanup_strbuf_ struct strbuf memory = {0};
    int r = tree_store_read(&now, a->cli->rpc, s, 0, &a->error);

    for (size_t i = 0; i < now.n; i++) {
        tree_add(ret,
            (struct tree_entry){.key = selection_join(s, now.entries[i].key, &memory),
                .value = now.entries[i].value});
    }
    for (size_t i = 0; i < a->writes.n; i++) {
        if (selection_has(s, a->writes.entries[i].key, &(struct bytes){0})) {
            tree_add(ret, a->writes.entries[i]);
        }
    }
    return r;
}

static int supply_scope(struct apply *a, const char *scope, const char *host, struct tree *ret)
{
    _cleanup_free_ char *key = text_replace(scope, SITE_HOST_WORD, host), *below = scope_below(key);
    int r = supply_keys(a, key, ret);

    return r != 0 ? r : supply_keys(a, below, ret);
}

/* With a host: the scopes with its name. Without: the other scopes, and the marks of all. */
static int supply_group(struct apply *a, const char *group, const char *host, struct tree *ret)
{
    json_t *grants = json_object_get(a->grants, group), *unused;
    const char *key;
    int r = 0;

    json_object_foreach(grants, key, unused)
    {
        _cleanup_free_ char *scope = xstrndup(key, strlen(key) - (key[strlen(key) - 1] == '/'));
        _cleanup_free_ char *mark = xasprintf(SITE_SUPPLIED_SCOPE "%s", scope);

        if (key[0] != '/' || (strcmp(scope, key) != 0 && json_object_get(grants, scope) != NULL)) {
            continue;
        }
        if (host == NULL) {
            tree_add(ret, (struct tree_entry){.key = bytes_str(mark)});
        }
        if (r == 0 && (strstr(scope, SITE_HOST_WORD) != NULL) == (host != NULL)) {
            r = supply_scope(a, scope, host != NULL ? host : "", ret);
        }
    }
    (void)tree_sort(ret);
    return r;
}

static int supply_host(
    struct apply *a, const char *host, const json_t *groups, struct tree *proposal)
{
    _cleanup_free_ char *key = xasprintf(SITE_HOST_VALUES "%s" SITE_SUPPLIED_OWN, host);
    _cleanup_tree_ struct tree values = {0};
    _cleanup_strbuf_ struct strbuf packed = {0};
    int r = 0;

    v3_for_each (group, groups) {
        r = r != 0 ? r : supply_group(a, json_string_value(group), host, &values);
    }
    if (values.n > 0) {
        tree_pack(&values, &packed);
        tree_add(
            proposal, (struct tree_entry){.key = bytes_str(key), .value = strbuf_bytes(&packed)});
    }
    return r;
}

/* ---- the question ---- */

static int propose_group(struct apply *a, const struct site_group *g, struct tree *parts)
{
    _cleanup_free_ char *bundle_key =
        xasprintf(SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_BUNDLE, g->name);
    _cleanup_free_ char *values_key =
        xasprintf(SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_VALUES, g->name);
    _cleanup_tree_ struct tree values = {0};
    _cleanup_strbuf_ struct strbuf packed = {0};
    int r = supply_group(a, g->name, NULL, &values);

    tree_pack(&values, &packed);
    tree_add(parts,
        (struct tree_entry){.key = bytes_str(bundle_key), .value = strbuf_bytes(&g->bundle)});
    tree_add(
        parts, (struct tree_entry){.key = bytes_str(values_key), .value = strbuf_bytes(&packed)});
    return r != 0 || packed.len <= APPLY_BYTES_MAX + 8 * APPLY_VALUES_MAX
        ? r
        : err_set(&a->error, -EINVAL,
              "the keys that the group %s shall newly read have more than %d MiB, too much for a "
              "plan; add fewer services at a time, or --no-plan",
              g->name, APPLY_BYTES_MAX >> 20);
}

static int propose_groups(struct apply *a, struct tree *parts)
{
    _cleanup_strbuf_ struct strbuf empty = {0};
    const json_t *unused;
    const char *name;
    int r = 0;

    for (size_t i = 0; i < a->site.n_groups && r == 0; i++) {
        r = is_proposed(a, &a->site.groups[i]) ? propose_group(a, &a->site.groups[i], parts) : 0;
    }
    tree_pack(&(struct tree){0}, &empty);
    json_object_foreach(a->current, name, unused)
    {
        _cleanup_free_ char *copy = xstrdup(name);

        if (r == 0 && site_find_group(&a->site, name) == NULL) {
            r = propose_group(a, &(struct site_group){.name = copy, .bundle = empty}, parts);
        }
    }
    return r;
}

static int expect_members(
    struct apply *a, const struct fleet *fleet, struct plan_answers *answers, struct tree *proposal)
{
    const json_t *groups;
    const char *host;
    int r = 0;

    json_object_foreach(a->hosts, host, groups)
    {
        bool is_asked = false;

        v3_for_each (group, groups) {
            is_asked =
                is_asked || is_proposed(a, site_find_group(&a->site, json_string_value(group)));
        }
        if (is_asked && r == 0) {
            plan_answers_expect_site(answers, host, fleet_find(fleet, host));
            r = supply_host(a, host, groups, proposal);
        }
    }
    return r;
}

/* ---- the answers ---- */

static size_t count_refusals(
    const struct apply *a, const struct fleet *fleet, struct plan_answers *answers)
{
    json_auto_t *passed = json_object();
    size_t n = 0;

    for (size_t h = 0; h < answers->n; h++) {
        for (size_t i = 0; i < answers->hosts[h].answer.n_lines; i++) {
            const struct plan_line *line = &answers->hosts[h].answer.lines[i];

            field_set_flag(passed, line->service, line->result == PLAN_PASSED);
        }
    }
    for (size_t h = 0; h < answers->n; h++) {
        const struct host_record *record = fleet_find(fleet, answers->hosts[h].name);
        bool refuses = false;

        for (size_t i = 0; i < answers->hosts[h].answer.n_lines; i++) {
            struct plan_line *line = &answers->hosts[h].answer.lines[i];

            if (line->control == PLAN_CONTROL_FAILED && line->result == PLAN_REFUSED &&
                field_flag(passed, line->service)) {
                line->result = PLAN_BROKEN;
            } else if (verdict_blames_left_out(
                           &a->writes, host_record_service(record, line->service), &line->reason)) {
                line->result = PLAN_REFUSED;
            }
            refuses = refuses || line->result == PLAN_REFUSED;
        }
        n += refuses;
    }
    return n;
}

int apply_plan(struct apply *a, size_t *ret_against)
{
    _cleanup_tree_ struct tree proposal = {0}, parts = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_(plan_answers_deinit) struct plan_answers answers = {0};
    _cleanup_strbuf_ struct strbuf diffs = {0};
    const struct plan_question q = {.proposal = &proposal,
        .diff_host = a->args->values[FLAG_DIFF],
        .wait_ms = MIN(a->arrival.timeout_ms, (uint64_t)PLAN_WAIT_MS),
        .site_parts = &parts,
        .marks = strbuf_bytes(&a->marks)};
    int r = fleet_read(a->cli, NULL, &fleet, &a->error);

    for (size_t i = 0; i < a->writes.n; i++) {
        tree_add(&proposal, a->writes.entries[i]);
    }
    answers = plan_answers_expect(&fleet, &proposal);
    r = r != 0 ? r : expect_members(a, &fleet, &answers, &proposal);
    if (r == 0 && q.diff_host != NULL && fleet_find(&fleet, q.diff_host) == NULL) {
        r = err_set(
            &a->error, -EINVAL, "--diff: there is no host \"%s\"; see decree hosts", q.diff_host);
    }
    if (r == 0 && answers.n_awaited > 0) {
        r = propose_groups(a, &parts);
        r = r != 0 ? r : plan_ask(a->cli->rpc, &q, &answers, &diffs, &a->error);
    }
    if (r != 0) {
        return r;
    }
    *ret_against = count_refusals(a, &fleet, &answers);
    if (args_has(a->args, FLAG_STRICT)) {
        *ret_against = plan_answers_count_against(&answers);
    }
    json_object_set_new(a->report, "plan",
        json_pack("{s:b, s:o, s:o*}", "agreed", *ret_against == 0, "hosts",
            plan_answers_json(&answers), "diff",
            diffs.len > 0 ? v3_from_bytes(strbuf_bytes(&diffs)) : NULL));
    if (a->cli->format != OUTPUT_JSON && answers.n > 0) {
        text_print(strbuf_bytes(&diffs), true);
        plan_answers_print(&answers, stdout);
    }
    return 0;
}
