#include "last_change.h"

#include <inttypes.h>

#include "escape.h"
#include "scope.h"
#include "secret_keys.h"
#include "selection.h"
#include "shell_word.h"
#include "site_keys.h"
#include "tree.h"

enum { SCOPES_MAX = 50, PUTS_MAX = 3, NEWEST_KEYS = 50, LISTED_KEYS = 1000 };

/* ---- puts ---- */

static void add_range(json_t *ranges, struct selection keys, json_t *filter)
{
    json_t *range = selection_keys(keys);

    (void)json_object_set_new(range, "keys_only", json_true());
    (void)json_object_update(range, filter);
    json_array_append_new(ranges, json_pack("{s:o}", "request_range", range));
}

/* Returns the requests for the keys of the service, each with the fields of the filter. */
static json_t *ranges_of(const struct service_line *s, json_t *filter)
{
    json_t *ranges = json_array();

    for (size_t i = 0; i < MIN(s->keys.n, (size_t)SCOPES_MAX); i++) {
        _cleanup_free_ char *below = scope_below(s->keys.items[i]);

        if (below[0] == '/') {
            add_range(ranges, (struct selection){s->keys.items[i], false}, filter);
            add_range(ranges, (struct selection){below, true}, filter);
        }
    }
    return ranges;
}

static bool is_of_version(const struct site_state *site, int64_t revision)
{
    for (size_t i = 0; site != NULL && i < site->timeline.n; i++) {
        if (site->timeline.entries[i].record.revision == revision) {
            return true;
        }
    }
    return false;
}

/* Live keys and leases belong to programs, and change all the time. With a site, the writes
 * of its versions are left out too. */
static void take_keys(const json_t *reply, const struct service_line *s,
    const struct site_state *site, struct tree *ret)
{
    v3_for_each (response, json_object_get(reply, "responses")) {
        v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
            _cleanup_free_ char *memory = NULL;
            const struct tree_entry e = {
                .key = v3_bytes(kv, "key", &memory), .revision = v3_int(kv, "mod_revision")};

            if (v3_int(kv, "lease") != 0 || scopes_cover(s->live.items, s->live.n, e.key)) {
                continue;
            }
            if (!bytes_is(layered_key_parse(e.key).setting, SITE_NOTICE) &&
                !is_of_version(site, e.revision)) {
                tree_add(ret, e);
            }
        }
    }
}

static int newest_first(const void *a, const void *b)
{
    const struct tree_entry *x = a, *y = b;

    return (x->revision < y->revision) - (x->revision > y->revision);
}

static bool has_refused(const struct service_line *s)
{
    return service_state_coarse(s->state) == HOST_REFUSED && s->rendered_revision != 0;
}

static int read_ranges(struct rpc *rpc, json_t *ranges_consume, json_t **ret)
{
    return rpc_call(
        rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", ranges_consume), ret, NULL);
}

static void add_revert(struct bytes key, int64_t revision, struct strbuf *out)
{
    _cleanup_free_ char *name = text_escaped(key), *word = shell_word(name);

    strbuf_printf(out, "  decree revert %s --rev %" PRId64 "\n", word, revision);
}

/* A service that has refused several puts of a key needs the value from before the first. */
static void name_puts(
    struct tree *puts, const struct service_line *s, int64_t since, struct strbuf *out)
{
    (void)tree_sort(puts);
    if (puts->n > 1) {
        qsort(puts->entries, puts->n, sizeof(*puts->entries), newest_first);
    }
    for (size_t i = 0; i < MIN(puts->n, has_refused(s) ? (size_t)PUTS_MAX : 1); i++) {
        add_revert(
            puts->entries[i].key, has_refused(s) ? since : puts->entries[i].revision - 1, out);
    }
}

/* ---- deleted keys ---- */

/* Revision 0 is the present. Returns false unless the list is complete. */
static bool list_keys(
    struct rpc *rpc, const struct service_line *s, int64_t revision, struct tree *ret)
{
    json_auto_t *filter =
        json_pack("{s:o, s:i}", "revision", v3_from_int(revision), "limit", LISTED_KEYS);
    json_auto_t *reply = NULL;

    if (read_ranges(rpc, ranges_of(s, filter), &reply) != 0) {
        return false;
    }
    v3_for_each (response, json_object_get(reply, "responses")) {
        if (v3_bool(json_object_get(response, "response_range"), "more")) {
            return false;
        }
    }
    take_keys(reply, s, NULL, ret);
    (void)tree_sort(ret);
    return true;
}

/* Only the store's history shows a deleted key, so a compaction hides it. Returns whether it could
 * look. */
static bool name_deleted(
    struct rpc *rpc, const struct service_line *s, int64_t since, struct strbuf *out)
{
    _cleanup_tree_ struct tree before = {0}, now = {0};
    size_t n = 0;

    if (!list_keys(rpc, s, since, &before) || !list_keys(rpc, s, 0, &now)) {
        return false;
    }
    for (size_t i = 0; i < before.n && n < PUTS_MAX; i++) {
        if (tree_find(&now, before.entries[i].key) == NULL) {
            add_revert(before.entries[i].key, since, out);
            n++;
        }
    }
    return true;
}

bool last_change_name_writes(struct rpc *rpc, const struct service_line *s,
    const struct site_state *site, int64_t after, struct strbuf *out)
{
    const int64_t since = has_refused(s) ? MAX(after, s->rendered_revision) : after;
    json_auto_t *filter =
        json_pack("{s:o, s:s, s:s, s:i}", "min_mod_revision", v3_from_int(since + 1), "sort_target",
            "MOD", "sort_order", "DESCEND", "limit", NEWEST_KEYS);
    json_auto_t *reply = NULL;
    _cleanup_tree_ struct tree puts = {0};

    if (read_ranges(rpc, ranges_of(s, filter), &reply) != 0) {
        return false;
    }
    take_keys(reply, s, site, &puts);
    name_puts(&puts, s, since, out);
    /* Versions delete keys too, so the search begins at the live version. */
    if (puts.n == 0 && site->timeline.live != NULL) {
        return name_deleted(rpc, s, MAX(since, site->timeline.live->record.revision), out);
    }
    return true;
}

/* ---- versions ---- */

const struct version_record *last_change_find_version(
    const struct site_state *site, const struct service_line *s)
{
    _cleanup_free_ char *name = xasprintf("%s/%s", s->from, s->name);

    for (size_t i = 0; i < site->timeline.n; i++) {
        const struct version_record *v = &site->timeline.entries[i].record;

        if (v->number == 0) {
            continue;
        }
        if (!v->names_services) {
            return NULL;
        }
        if (texts_have(v->services, name) || texts_have(v->services, "*")) {
            return v;
        }
    }
    return NULL;
}
