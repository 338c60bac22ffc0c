#include "reboot_log.h"

#include <inttypes.h>

#include "lock.h"
#include "selection.h"

constexpr size_t ENTRIES_KEPT = 20;

static void forget_oldest(struct rpc *rpc, const char *prefix, const json_t *reply)
{
    const json_t *listed = json_array_get(json_object_get(reply, "responses"), 1);
    const json_t *kvs = json_object_get(json_object_get(listed, "response_range"), "kvs");
    const size_t n = json_array_size(kvs);

    if (n <= ENTRIES_KEPT) {
        return;
    }
    _cleanup_free_ char *memory = nullptr;
    const struct bytes first_kept = v3_bytes(json_array_get(kvs, n - ENTRIES_KEPT), "key", &memory);

    /* The next reboot tries again. */
    (void)rpc_tidy_up(
        rpc, V3_HARMLESS, "/kv/deleterange", v3_keys(bytes_str(prefix), first_kept), nullptr);
}

void reboot_log_write(
    struct rpc *rpc, const char *group, const char *host, const struct reboot_status *status)
{
    _cleanup_free_ char *prefix = xasprintf(LOCK_GROUPS "%s" LOCK_REBOOT_LOG, group);
    _cleanup_free_ char *key = xasprintf("%s%013" PRId64 "-%s", prefix, status->order_ms, host);
    _cleanup_free_ char *text = json_take_text(reboot_status_json(status));
    json_auto_t *reply = nullptr;

    (void)rpc_tidy_up(rpc, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o, {s:o}]}", "success", v3_put_operation(bytes_str(key), bytes_str(text), 0),
            "request_range", selection_keys((struct selection){prefix, true})),
        &reply);
    forget_oldest(rpc, prefix, reply);
}

static int newest_first(const void *a, const void *b)
{
    const int64_t x = ((const struct reboot_entry *)a)->status.order_ms;
    const int64_t y = ((const struct reboot_entry *)b)->status.order_ms;

    return (x < y) - (x > y);
}

void reboot_log_read(struct rpc *rpc, struct reboot_log *ret)
{
    json_auto_t *reply = nullptr;

    (void)rpc_call(rpc, V3_READ, "/kv/range", selection_keys((struct selection){LOCK_GROUPS, true}),
        &reply, nullptr);
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_strbuf_ struct strbuf key = {};
        json_auto_t *json = lock_value(kv);

        (void)v3_append_bytes(kv, "key", &key);
        const char *name = strstr(strbuf_cstr(&key), LOCK_REBOOT_LOG);
        const char *host = name != nullptr ? strchr(name, '-') : nullptr;

        if (host != nullptr) {
            LIST_ADD(ret->entries, ret->n) = (struct reboot_entry){
                text_keep(&ret->memory, host + 1), reboot_status_read(&ret->memory, json)};
        }
    }
    if (ret->n > 1) {
        qsort(ret->entries, ret->n, sizeof(*ret->entries), newest_first);
    }
}

void reboot_log_deinit(struct reboot_log *log)
{
    free(log->entries);
    arena_deinit(&log->memory);
}

json_t *reboot_log_json(const struct reboot_log *log)
{
    json_t *all = json_array();

    for (size_t i = 0; i < log->n; i++) {
        json_t *json = reboot_status_json(&log->entries[i].status);

        field_set_text(json, "host", log->entries[i].host);
        (void)json_array_append_new(all, json);
    }
    return all;
}
