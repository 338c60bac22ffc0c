/* One read, then one stream with two watches: the records, and the signs of life. Whatever ends the
 * stream, the next step begins again with the read. */
#include "host_watch.h"

#include "clock.h"
#include "fleet_keys.h"

enum {
    SILENCE_MS = 15 * 1000, /* a member that is cut off from the leader keeps its watches open */
    REOPEN_MS = 200,
};

int host_pages_read(
    struct rpc *rpc, json_t *first, const char *end, bool is_serializable, struct err *reterr)
{
    json_t *kvs = json_object_get(first, "kvs");
    int r = 0;

    for (bool more = v3_bool(first, "more"); more && r == 0;) {
        _cleanup_free_ char *memory = NULL;
        _cleanup_strbuf_ struct strbuf next = {0};
        json_auto_t *page = NULL;

        strbuf_append_bytes(
            &next, v3_bytes(json_array_get(kvs, json_array_size(kvs) - 1), "key", &memory));
        strbuf_append_char(&next, '\0');
        r = rpc_call(rpc, V3_READ, "/kv/range",
            json_pack("{s:o, s:o, s:i, s:b}", "key", v3_from_bytes(strbuf_bytes(&next)),
                "range_end", v3_from_bytes(bytes_str(end)), "limit", HOST_PAGE_KEYS, "serializable",
                is_serializable),
            &page, reterr);
        more = json_array_extend(kvs, json_object_get(page, "kvs")) == 0 && v3_bool(page, "more");
    }
    return r;
}

/* Returns [{verb: the records}, {verb: the signs of life}], each with these options. */
static json_t *for_both_ranges(const char *verb, json_t *options_consume)
{
    json_t *hosts = v3_keys(BYTES_LITERAL(FLEET_HOSTS), BYTES_LITERAL(FLEET_HOSTS_END));
    json_t *alive = v3_keys(BYTES_LITERAL(FLEET_ALIVE), BYTES_LITERAL(FLEET_ALIVE_END));

    (void)json_object_update(hosts, options_consume);
    (void)json_object_update_new(alive, options_consume);
    return json_pack("[{s:o}, {s:o}]", verb, hosts, verb, alive);
}

static int read_ranges(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    json_t *reads = for_both_ranges("request_range",
        json_pack("{s:b, s:i}", "count_only", ret == NULL, "limit", HOST_PAGE_KEYS));

    return rpc_call(rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", reads), ret, reterr);
}

int host_watch_try(struct rpc *rpc, struct err *reterr)
{
    return read_ranges(rpc, NULL, reterr);
}

static void take_pair(struct host_watch *w, const json_t *kv, bool exists)
{
    _cleanup_free_ char *memory = NULL;
    struct bytes key = v3_bytes(kv, "key", &memory);
    bool is_record = bytes_starts_with(key, BYTES_LITERAL(FLEET_HOSTS));
    size_t skip = strlen(is_record ? FLEET_HOSTS : FLEET_ALIVE);
    const char *name = key.len > skip ? memory + skip : "";
    _cleanup_free_ char *value = NULL;

    if (is_record) {
        arrivals_set_record(w->arrivals, name, v3_bytes(kv, "value", &value));
    } else {
        arrivals_set_alive(w->arrivals, name, exists);
    }
}

static int begin(struct host_watch *w, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r = read_ranges(w->rpc, &reply, reterr);

    for (size_t i = 0; i < 2 && r == 0; i++) {
        const json_t *response = json_array_get(json_object_get(reply, "responses"), i);

        r = host_pages_read(w->rpc, json_object_get(response, "response_range"),
            i == 0 ? FLEET_HOSTS_END : FLEET_ALIVE_END, false, reterr);
    }
    if (r != 0) {
        return r;
    }
    arrivals_begin_read(w->arrivals);
    v3_for_each (response, json_object_get(reply, "responses")) {
        v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
            take_pair(w, kv, true);
        }
    }
    w->heard_ms = clock_boot_ms();
    return rpc_stream_open(w->rpc, "/watch",
        for_both_ranges("create_request",
            json_pack("{s:o}", "start_revision", v3_from_int(v3_revision(reply) + 1))),
        &w->stream, reterr);
}

int host_watch_step(struct host_watch *w, int wait_ms, struct err *reterr)
{
    json_auto_t *result = NULL;
    int r;

    if (w->stream == NULL) {
        r = w->heard_ms != 0 ? rpc_pause(w->rpc, REOPEN_MS) : 0;
        w->heard_ms = clock_boot_ms();
        return r != 0 ? r : begin(w, reterr);
    }
    r = rpc_stream_next(w->stream, wait_ms, &result, NULL);
    v3_for_each (event, json_object_get(result, "events")) {
        take_pair(w, json_object_get(event, "kv"), strcmp(v3_text(event, "type"), "DELETE") != 0);
        w->heard_ms = clock_boot_ms();
    }
    if (r == V3_ENDED || r == V3_REFUSED || v3_bool(result, "canceled") ||
        clock_boot_ms() - w->heard_ms > SILENCE_MS) {
        w->stream = rpc_stream_free(w->stream);
    }
    return r == RPC_INTERRUPTED ? r : 0;
}
