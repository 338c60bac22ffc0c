/* A put leaves a key with a newer revision. A deletion leaves only fewer keys than the files were
 * made from. That earlier number comes from the host's record, or else from the store's history.
 *
 * A range is written as in key_counts (host_record.h). The scope "/web" is two ranges, since a
 * single range would include "/web-secrets". A range that the user may not read is left out. */
#include "lag.h"

#include <inttypes.h>

#include "request_limits.h"
#include "scope.h"

struct lag {
    struct rpc *rpc;
    json_t *now;  /* by range: the reply with its count and its newest key; null if it is denied */
    json_t *past; /* by "REVISION RANGE": the count, or -1 if the store lacks the revision */
};

/* Returns an array, the caller's. */
static json_t *ranges_of(const struct service_line *s)
{
    json_t *ranges = json_array();

    for (size_t i = 0; i < s->keys.n && s->state == SERVICE_OK; i++) {
        const char *scope = s->keys.items[i];
        _cleanup_free_ char *below = scope_below(scope);

        (void)json_array_append_new(ranges, json_string(below));
        if (strcmp(scope, below) != 0 &&
            (s->key_counts.items == NULL || tallies_find(s->key_counts, scope) != NULL)) {
            (void)json_array_append_new(ranges, json_string(scope));
        }
    }
    return ranges;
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

static int read_present(const struct lag *lag, const struct fleet *f, struct err *reterr)
{
    int r = 0;

    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (service, f->hosts[i]) {
            json_auto_t *ranges = ranges_of(service);

            v3_for_each (range, ranges) {
                (void)json_object_set_new(lag->now, json_string_value(range), json_null());
            }
        }
    }
    rpc_prefer_grpc(lag->rpc, json_object_size(lag->now) > TXN_OPS_MAX);
    for (void *iterator = json_object_iter(lag->now); iterator != NULL && r == 0;) {
        r = read_batch(lag, &iterator, reterr);
    }
    rpc_prefer_grpc(lag->rpc, false);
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
    json_auto_t *ranges = ranges_of(service);
    uint64_t n_before = 0, n_now = 0; /* sums: an agent counts the key "/web/" as "/web" */
    bool is_behind = service->state == SERVICE_OK && service->is_redefined;
    int r = 0;

    for (size_t i = 0; i < json_array_size(ranges) && r == 0 && !is_behind; i++) {
        const char *range = json_string_value(json_array_get(ranges, i));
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
            r = r == 0 ? mark_service(&lag, service, reterr) : r;
        }
    }
    if (r != 0) {
        err_prefix(reterr, "cannot read the keys of all services (decree agent status needs none)");
    }
    return r;
}
