#include "last_change.h"

#include <inttypes.h>

#include "escape.h"
#include "hint.h"
#include "scope.h"
#include "secret_keys.h"
#include "selection.h"
#include "shell_word.h"
#include "site_keys.h"
#include "tree.h"

enum { SERVICES_MAX = 5, SCOPES_MAX = 50, PUTS_MAX = 3, NEWEST_KEYS = 50 };

/* ---- puts ---- */

static void add_range(json_t *ranges, struct selection keys, int64_t since)
{
    json_t *range = selection_keys(keys);

    json_object_update_new(range,
        json_pack("{s:b, s:o, s:s, s:s, s:i}", "keys_only", true, "min_mod_revision",
            v3_from_int(since + 1), "sort_target", "MOD", "sort_order", "DESCEND", "limit",
            NEWEST_KEYS));
    json_array_append_new(ranges, json_pack("{s:o}", "request_range", range));
}

static bool is_of_version(const struct site_state *site, int64_t revision)
{
    for (size_t i = 0; i < site->n; i++) {
        if (site->entries[i].record.revision == revision) {
            return true;
        }
    }
    return false;
}

/* Live keys and leases belong to programs, and change all the time. */
static void take_puts(const json_t *reply, const struct service_line *s,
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

/* A service that has refused several puts of a key needs the value from before the first. */
size_t last_change_name_puts(struct rpc *rpc, const struct service_line *s,
    const struct site_state *site, int64_t after, struct strbuf *out)
{
    const int64_t since = has_refused(s) ? MAX(after, s->rendered_revision) : after;
    json_auto_t *ranges = json_array(), *reply = NULL;
    _cleanup_tree_ struct tree puts = {0};

    for (size_t i = 0; i < MIN(s->keys.n, (size_t)SCOPES_MAX); i++) {
        _cleanup_free_ char *below = scope_below(s->keys.items[i]);

        if (below[0] == '/') {
            add_range(ranges, (struct selection){s->keys.items[i], false}, since);
            add_range(ranges, (struct selection){below, true}, since);
        }
    }
    (void)rpc_call(rpc, V3_READ, "/kv/txn", json_pack("{s:O}", "success", ranges), &reply, NULL);
    take_puts(reply, s, site, &puts);
    (void)tree_sort(&puts);
    if (puts.n > 1) {
        qsort(puts.entries, puts.n, sizeof(*puts.entries), newest_first);
    }
    for (size_t i = 0; i < MIN(puts.n, has_refused(s) ? (size_t)PUTS_MAX : 1); i++) {
        _cleanup_free_ char *name = text_escaped(puts.entries[i].key), *word = shell_word(name);

        strbuf_printf(out, "  decree revert %s --rev %" PRId64 "\n", word,
            has_refused(s) ? since : puts.entries[i].revision - 1);
    }
    return puts.n;
}

/* ---- services ---- */

/* NULL if no kept version is known to have changed it. */
static const struct version_record *find_version(
    const struct site_state *site, const struct service_line *s)
{
    _cleanup_free_ char *name = xasprintf("%s/%s", s->from, s->name);

    for (size_t i = 0; i < site->n; i++) {
        const struct version_record *v = &site->entries[i].record;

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

static void print_service(
    struct rpc *rpc, const struct service_line *s, const struct site_state *site)
{
    const struct version_record *v = find_version(site, s);
    const int64_t since = v != NULL ? v->revision : site->live->record.revision;
    _cleanup_free_ char *name = text_escaped(bytes_str(s->name)), *user = NULL;
    _cleanup_strbuf_ struct strbuf puts = {0};

    if (last_change_name_puts(rpc, s, site, since, &puts) > 0) {
        hint_printf(
            stdout, "The last change of %s was a put. To undo it:\n%s", name, strbuf_cstr(&puts));
        return;
    }
    if (v == NULL) {
        return;
    }
    user = text_escaped(bytes_str(version_record_user(v)));
    hint_printf(
        stdout, "The last change of %s was version %" PRId64 ", by %s", name, v->number, user);
    if (v->left != 0) {
        hint_printf(stdout, ", which is a rollback.\n");
    } else {
        hint_printf(stdout, ". To undo it:\n  decree rollback --only %" PRId64 "\n", v->number);
    }
}

static bool is_failing(const struct service_line *s)
{
    const enum host_state state = service_state_coarse(s->state);

    return s->from[0] != '\0' && (state == HOST_DOWN || state == HOST_REFUSED);
}

void last_change_print(struct rpc *rpc, const struct fleet *fleet, const struct site_state *site)
{
    _cleanup_arena_ struct arena memory = {0};
    struct texts named = {0};

    for (size_t i = 0; i < fleet->n && site->live != NULL; i++) {
        if (!fleet->hosts[i]->is_alive || host_record_is_ok(fleet->hosts[i])) {
            continue;
        }
        host_record_for_each (s, fleet->hosts[i]) {
            if (!is_failing(s) || texts_have(named, s->name) || named.n == SERVICES_MAX) {
                continue;
            }
            texts_add(&memory, &named, s->name);
            print_service(rpc, s, site);
        }
    }
}
