/* A put leaves a key with a newer revision. A deletion leaves only fewer keys than the files were
 * made from. That earlier number comes from the host's record, or else from the store's history.
 *
 * A range is written as in key_counts (host_record.h). The scope "/web" is two ranges, since a
 * single range would include "/web-secrets". A range that the user may not read is left out. */
#include "lag.h"

#include <inttypes.h>

#include "key_pages.h"
#include "request_limits.h"
#include "scope.h"
#include "site_keys.h"

enum { LAYER_KEYS_USUAL = 4 }; /* with more keys in its own layer, a host costs less by itself */

struct lag {
    struct rpc *rpc;
    json_t *now;  /* by range: the reply with its count and its newest key; null if it is denied */
    json_t *past; /* by "REVISION RANGE": the count, or -1 if the store lacks the revision */
};

/* Returns NULL behind the last range. Begin with *position 0. The text lasts until the next call.
 */
static const char *next_range(const struct service_line *s, size_t *position, struct strbuf *memory)
{
    while (*position < 2 * s->keys.n && s->state == SERVICE_OK) {
        const char *scope = s->keys.items[*position / 2];
        const bool is_below = (*position)++ % 2 == 0;

        if (scope[0] != '\0' && scope[strlen(scope) - 1] == '/') {
            (*position)++;
            return scope;
        }
        if (is_below) {
            strbuf_clear(memory);
            strbuf_append_str(memory, scope);
            strbuf_append_char(memory, '/');
            return strbuf_cstr(memory);
        }
        if (scope[0] != '\0' &&
            (s->key_counts.items == NULL || tallies_find(s->key_counts, scope) != NULL)) {
            return scope;
        }
    }
    return NULL;
}

static json_t *request_for(const char *range, json_t *options_consume)
{
    _cleanup_strbuf_ struct strbuf end = {0};

    if (range[strlen(range) - 1] == '/') {
        scope_end(bytes_str(range), &end);
    }
    (void)json_object_update_new(options_consume, v3_keys(bytes_str(range), strbuf_bytes(&end)));
    (void)json_object_set_new(options_consume, "serializable", json_true());
    return options_consume;
}

/* ---- the present ---- */

/* Reads up to n_max ranges of lag->now, and moves the iterator behind them. */
static int read_ranges(const struct lag *lag, void **iterator, size_t n_max, struct err *reterr)
{
    json_t *operations = json_array();
    json_auto_t *reply = NULL;
    void *first = *iterator;
    int r;

    for (; *iterator != NULL && json_array_size(operations) < n_max;
        *iterator = json_object_iter_next(lag->now, *iterator)) {
        json_t *request = request_for(json_object_iter_key(*iterator),
            json_pack("{s:s, s:s, s:i, s:b}", "sort_target", "MOD", "sort_order", "DESCEND",
                "limit", 1, "keys_only", 1));

        (void)json_array_append_new(operations, json_pack("{s:o}", "request_range", request));
    }
    r = rpc_call(
        lag->rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", operations), &reply, reterr);
    v3_for_each (response, json_object_get(reply, "responses")) {
        (void)json_object_iter_set(lag->now, first, json_object_get(response, "response_range"));
        first = json_object_iter_next(lag->now, first);
    }
    return r;
}

static bool clear_denial(int outcome, struct err *e)
{
    if (outcome != V3_REFUSED || e->cause != DECREE_EPERMISSION_DENIED) {
        return false;
    }
    err_clear(e);
    return true;
}

/* A single denied range fails its whole txn. */
static int read_batch(const struct lag *lag, void **iterator, struct err *reterr)
{
    void *next = *iterator;
    int r = read_ranges(lag, iterator, TXN_OPS_MAX, reterr);

    if (!clear_denial(r, reterr)) {
        return r;
    }
    while (next != *iterator) {
        r = read_ranges(lag, &next, 1, reterr);
        if (r != 0 && !clear_denial(r, reterr)) {
            return r;
        }
    }
    return 0;
}

/* The length of "/_host/NAME/" at the beginning of the key, or 0. */
static size_t layer_len(const char *key)
{
    const size_t top = strlen(SITE_HOST_VALUES);
    const char *end = strncmp(key, SITE_HOST_VALUES, top) == 0 ? strchr(key + top, '/') : NULL;

    return end != NULL ? (size_t)(end + 1 - key) : 0;
}

/* Gives the layer of the key the form of a reply in lag->now. */
static void count_in_layer(json_t *layers, json_t *kv)
{
    _cleanup_free_ char *key = key_behind(kv, "");
    json_t *layer = json_object_getn(layers, key, layer_len(key));
    const json_t *newest = json_array_get(json_object_get(layer, "kvs"), 0);

    if (v3_int(kv, "mod_revision") > v3_int(newest, "mod_revision")) {
        (void)json_object_set_new(layer, "kvs", json_pack("[O]", kv));
    }
    (void)json_object_set_new(layer, "count", json_integer(v3_int(layer, "count") + 1));
}

/* Reads the own layers of many hosts as a single range, and returns them as in lag->now. NULL: each
 * layer needs its own range. */
static json_t *read_layers(const struct lag *lag)
{
    json_auto_t *layers = json_object(), *reply = NULL;
    const char *range, *first = NULL, *last = NULL;
    _cleanup_strbuf_ struct strbuf end = {0};
    json_t *unused, *request;

    json_object_foreach(lag->now, range, unused)
    {
        if (layer_len(range) == strlen(range)) {
            first = first == NULL || strcmp(range, first) < 0 ? range : first;
            last = last == NULL || strcmp(range, last) > 0 ? range : last;
            (void)json_object_set_new_nocheck(layers, range, json_object());
        }
    }
    if (last == NULL || json_object_size(layers) < TXN_OPS_MAX) {
        return NULL;
    }
    scope_end(bytes_str(last), &end);
    request = v3_keys(bytes_str(first), strbuf_bytes(&end));
    (void)json_object_update_new(request,
        json_pack("{s:i, s:b, s:b}", "limit", (int)json_object_size(layers) * LAYER_KEYS_USUAL,
            "keys_only", 1, "serializable", 1));
    if (rpc_call(lag->rpc, V3_READ, "/kv/range", request, &reply, NULL) != 0 ||
        v3_bool(reply, "more")) {
        return NULL;
    }
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        count_in_layer(layers, kv);
    }
    return json_incref(layers);
}

static void list_ranges(const struct lag *lag, const struct host_record *host)
{
    _cleanup_strbuf_ struct strbuf memory = {0};
    const char *range;

    host_record_for_each (service, host) {
        for (size_t i = 0; (range = next_range(service, &i, &memory)) != NULL;) {
            (void)json_object_set_new_nocheck(lag->now, range, json_null());
        }
    }
}

static int read_present(const struct lag *lag, const struct fleet *f, struct err *reterr)
{
    json_auto_t *layers = NULL;
    const json_t *unused;
    const char *range;
    int r = 0;

    for (size_t i = 0; i < f->n; i++) {
        list_ranges(lag, f->hosts[i]);
    }
    rpc_prefer_grpc(lag->rpc, json_object_size(lag->now) > TXN_OPS_MAX);
    layers = read_layers(lag);
    json_object_foreach(layers, range, unused)
    {
        (void)json_object_del(lag->now, range);
    }
    for (void *iterator = json_object_iter(lag->now); iterator != NULL && r == 0;) {
        r = read_batch(lag, &iterator, reterr);
    }
    rpc_prefer_grpc(lag->rpc, false);
    (void)json_object_update(lag->now, layers);
    return r;
}

/* ---- the past ---- */

static int count_at(
    const struct lag *lag, const char *range, int64_t revision, int64_t *ret, struct err *reterr)
{
    _cleanup_free_ char *name = xasprintf("%" PRId64 " %s", revision, range);
    json_auto_t *reply = NULL;
    int r = 0;

    if (json_object_get(lag->past, name) == NULL) {
        r = rpc_call(lag->rpc, V3_READ, "/kv/range",
            request_for(
                range, json_pack("{s:o, s:b}", "revision", v3_from_int(revision), "count_only", 1)),
            &reply, reterr);
        (void)json_object_set_new(
            lag->past, name, json_integer(r == 0 ? v3_int(reply, "count") : -1));
    }
    *ret = v3_int(lag->past, name);
    if (r == V3_REFUSED) {
        err_clear(reterr);
        return 0;
    }
    return r;
}

static int mark_service(const struct lag *lag, struct service_line *service, struct err *reterr)
{
    int64_t rendered = service->rendered_revision;
    _cleanup_strbuf_ struct strbuf memory = {0};
    const char *range;
    uint64_t n_before = 0, n_now = 0; /* sums: an agent counts the key "/web/" as "/web" */
    bool is_behind = service->state == SERVICE_OK && service->is_redefined;
    int r = 0;

    for (size_t i = 0;
        r == 0 && !is_behind && (range = next_range(service, &i, &memory)) != NULL;) {
        const json_t *now = json_object_get(lag->now, range);
        const json_t *newest = json_array_get(json_object_get(now, "kvs"), 0);
        const struct tally *count = tallies_find(service->key_counts, range);
        int64_t before = count != NULL ? count->n : 0;

        if (json_is_null(now)) {
            continue;
        }
        r = service->key_counts.items == NULL ? count_at(lag, range, rendered, &before, reterr) : 0;
        is_behind = v3_int(newest, "mod_revision") > rendered ||
            (before < 0 && service->revision > rendered);
        n_before += before > 0 ? (uint64_t)before : 0;
        n_now += v3_uint(now, "count");
    }
    service->is_behind = is_behind || n_now < n_before;
    return r;
}

int lag_mark(struct rpc *rpc, const struct fleet *f, struct err *reterr)
{
    json_auto_t *now = json_object(), *past = json_object();
    const struct lag lag = {rpc, now, past};
    int r = read_present(&lag, f, reterr);

    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (service, f->hosts[i]) {
            if (r == 0) {
                r = mark_service(&lag, service, reterr);
            }
        }
    }
    if (r != 0) {
        err_prefix(reterr, "cannot read the keys of all services (decree agent status needs none)");
    }
    return r;
}
