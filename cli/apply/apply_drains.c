/* The command's part in drains: it warns of each skipped or useless drain, as on the last working
 * host. The warning comes with the plan if the records of the hosts or the catalog show the case.
 * The hosts decide by themselves (fleet/drain_rule.h), and report all remaining cases. */
#include "apply_state.h"
#include "catalog.h"
#include "drain_rule.h"
#include "key_pages.h"
#include "scope.h"

#define PAUSED_PROXY_FORMAT                                                                        \
    "it is paused, so it goes on sending requests to drained instances of %s"

static void note_skipped(struct apply *a, const char *service, const char *host, const char *why)
{
    _cleanup_free_ char *text = xasprintf(DRAIN_SKIPPED_FORMAT, why);

    apply_result_note_undrained(&a->result, service, host, text);
}

/* ---- whole hosts ---- */

/* `name` is GROUP/SERVICE. */
static bool may_be_well(const struct host_record *record, const char *name)
{
    const char *service = strchr(name, '/') + 1;
    const struct service_line *s = host_record_service(record, service);

    if (s == NULL || !bytes_is(bytes_make(name, (size_t)(service - 1 - name)), s->from)) {
        return false;
    }
    return record->is_alive && !record->head.pause.is_set && service_line_coarse(s) != HOST_DOWN;
}

static bool is_last_host(const struct apply *a, const char *host, const char *name)
{
    for (size_t i = 0; i < a->store.fleet.n; i++) {
        const struct host_record *other = a->store.fleet.hosts[i];

        if (strcmp(other->head.name, host) != 0 && may_be_well(other, name)) {
            return false;
        }
    }
    return true;
}

static void foresee_last_hosts(struct apply *a)
{
    host_table_for_each (h, a->turns.all) {
        const char *host = h->candidate.host;

        for (size_t i = 0; i < h->drained.n; i++) {
            const char *name = h->drained.items[i];

            if (may_be_well(fleet_find(&a->store.fleet, host), name) &&
                is_last_host(a, host, name)) {
                note_skipped(a, strchr(name, '/') + 1, host, DRAIN_LAST_HOST_TEXT);
            }
        }
    }
}

/* ---- the catalog ---- */

static void add_instances_of_groups(const struct apply *a, const char *host, struct str_list *names)
{
    const struct texts groups = snapshot_groups_of(&a->store, host);

    for (size_t i = 0; i < groups.n; i++) {
        const struct site_group *g = site_find_group(&a->change.site, groups.items[i]);

        if (g != NULL) {
            site_group_list_announced(g, names);
        }
    }
}

/* Returns the names of the catalog services whose instances this apply would drain. */
static struct str_list list_drained_names(const struct apply *a)
{
    struct str_list names = {0};

    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            const struct plan_canary *facts = &h->answer.lines[i].canary;

            if (facts->group != NULL && facts->drains_host) {
                add_instances_of_groups(a, h->name, &names);
            } else if (facts->group != NULL && catalog_name_is_valid(facts->instance)) {
                str_list_put(&names, facts->instance);
            }
        }
    }
    return names;
}

/* Returns the node of the only healthy instance, which the caller frees. Returns NULL if there
 * are none or several, or if the read fails. */
static char *find_last_healthy_node(struct apply *a, const char *prefix)
{
    _cleanup_strbuf_ struct strbuf end = {0};
    _cleanup_(catalog_view_deinit) struct catalog_view view = {0};
    _cleanup_key_pages_ struct key_pages pages = {a->cli->rpc, prefix, .is_serializable = true};
    json_auto_t *kvs = NULL;
    const char *node = NULL;
    size_t n_healthy = 0;

    scope_end(bytes_str(prefix), &end);
    pages.end = strbuf_cstr(&end);
    if (key_pages_next(&pages, &kvs, NULL) != 0 || !pages.is_done) {
        return NULL;
    }
    v3_for_each (kv, kvs) {
        _cleanup_free_ char *key = NULL, *value = NULL;

        (void)catalog_view_add(&view, v3_bytes(kv, "key", &key), v3_bytes(kv, "value", &value),
            (struct catalog_revisions){0}, NULL);
    }
    catalog_view_finish(&view);
    for (size_t i = 0; i < view.n_instances; i++) {
        if (view.instances[i].health == CATALOG_PASSING) {
            node = view.instances[i].node;
            n_healthy++;
        }
    }
    return n_healthy == 1 ? xstrdup(node) : NULL;
}

static void foresee_last_instance(struct apply *a, const char *name, const char *prefix)
{
    _cleanup_free_ char *node = find_last_healthy_node(a, prefix);
    const struct plan_host *h = node != NULL ? plan_answers_find(&a->answers, node) : NULL;

    for (size_t i = 0; h != NULL && i < h->answer.n_lines; i++) {
        const struct plan_line *line = &h->answer.lines[i];

        if (line->canary.group != NULL && strcmp(line->canary.instance, name) == 0) {
            note_skipped(a, line->service, node, CATALOG_LAST_INSTANCE_TEXT);
        }
    }
}

static bool follows(const struct service_line *s, const char *prefix)
{
    for (size_t i = 0; i < s->live.n; i++) {
        if (scope_covers(bytes_str(s->live.items[i]), bytes_str(prefix))) {
            return true;
        }
    }
    return false;
}

static void foresee_paused_proxies(struct apply *a, const char *name, const char *prefix)
{
    _cleanup_free_ char *why = xasprintf(PAUSED_PROXY_FORMAT, name);

    for (size_t i = 0; i < a->store.fleet.n; i++) {
        const struct host_record *record = a->store.fleet.hosts[i];

        if (!record->head.pause.is_set) {
            continue;
        }
        host_record_for_each (s, record) {
            if (follows(s, prefix)) {
                apply_result_note_undrained(&a->result, s->name, record->head.name, why);
            }
        }
    }
}

void apply_foresee_drains(struct apply *a)
{
    _cleanup_str_list_ struct str_list names = list_drained_names(a);

    foresee_last_hosts(a);
    for (size_t i = 0; i < names.n; i++) {
        _cleanup_free_ char *prefix = catalog_service_prefix(names.items[i]);

        foresee_last_instance(a, names.items[i], prefix);
        foresee_paused_proxies(a, names.items[i], prefix);
    }
    apply_result_name_undrained(&a->result);
}

void apply_note_undrained(struct apply *a, const char *host, const struct call_gaps *undrained)
{
    for (size_t i = 0; i < undrained->reasons.n; i++) {
        _cleanup_free_ char *why = text_escaped(bytes_str(undrained->reasons.items[i]));

        note_skipped(a, undrained->services.items[i], host, why);
    }
}
