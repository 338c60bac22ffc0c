/* One read, then one stream with two watches: the records, and the signs of life. Whatever ends the
 * stream, the next step begins again with the read. */
#include "host_watch.h"

#include "brief_hosts.h"
#include "clock.h"
#include "fleet_keys.h"

enum {
    SILENCE_MS = 15 * 1000, /* a member that is cut off from the leader keeps its watches open */
    REOPEN_MS = 200,
};

/* Returns [{verb: the records}, {verb: the signs of life}], each with these options. */
static json_t *for_both_ranges(const char *verb, json_t *options_consume)
{
    json_t *hosts = v3_keys(BYTES_LITERAL(FLEET_HOSTS), BYTES_LITERAL(FLEET_HOSTS_END));
    json_t *alive = v3_keys(BYTES_LITERAL(FLEET_ALIVE), BYTES_LITERAL(FLEET_ALIVE_END));

    (void)json_object_update(hosts, options_consume);
    (void)json_object_update_new(alive, options_consume);
    return json_pack("[{s:o}, {s:o}]", verb, hosts, verb, alive);
}

int host_watch_try(struct rpc *rpc, struct err *reterr)
{
    json_t *reads = for_both_ranges("request_range", json_pack("{s:b}", "count_only", 1));

    return rpc_call(rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", reads), NULL, reterr);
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

static void take_host(void *data, const char *name _unused_, struct host_record *record_consume)
{
    if (record_consume != NULL) {
        arrivals_take_host(data, record_consume);
    }
}

/* Later pages may be newer than the first. The watch repeats their changes, in order. */
int host_watch_read(struct host_watch *w, struct err *reterr)
{
    _cleanup_brief_hosts_ struct brief_hosts records = {
        w->rpc, .on_host = take_host, .data = w->arrivals};
    int r = 0;

    w->stream = rpc_stream_free(w->stream);
    w->read_revision = 0;
    arrivals_begin_read(w->arrivals);
    while (r == 0 && !records.is_done) {
        r = brief_hosts_next(&records, reterr);
    }
    rpc_drop_ahead(w->rpc);
    if (r == 0) {
        arrivals_end_read(w->arrivals);
        w->read_revision = records.revision;
        w->has_many_hosts = records.n_pages > 1;
    }
    return r;
}

/* A step of its own, since the read often ends the wait. */
static int open_stream(struct host_watch *w, struct err *reterr)
{
    int r;

    w->heard_ms = clock_boot_ms();
    rpc_prefer_grpc(w->rpc, w->has_many_hosts);
    r = rpc_stream_open(w->rpc, "/watch",
        for_both_ranges("create_request",
            json_pack("{s:o}", "start_revision", v3_from_int(w->read_revision + 1))),
        &w->stream, reterr);
    rpc_prefer_grpc(w->rpc, false);
    w->read_revision = 0;
    return r;
}

int host_watch_step(struct host_watch *w, int wait_ms, struct err *reterr)
{
    json_auto_t *result = NULL;
    int r;

    if (w->read_revision != 0) {
        return open_stream(w, reterr);
    }
    if (w->stream == NULL) {
        r = w->heard_ms != 0 ? rpc_pause(w->rpc, REOPEN_MS) : 0;
        w->heard_ms = clock_boot_ms();
        if (r != 0) {
            return r;
        }
        return host_watch_read(w, reterr);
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
