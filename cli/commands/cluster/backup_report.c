/* Each member writes only its own record, so no compare is needed. */
#include "backup_report.h"

#include <inttypes.h>

#include "clock.h"
#include "command_line.h"
#include "fleet_keys.h"
#include "hint.h"
#include "table.h"

json_t *backup_report_read(struct rpc *rpc)
{
    json_t *range = v3_keys(BYTES_LITERAL(FLEET_BACKUPS), BYTES_LITERAL(FLEET_BACKUPS_END));
    _cleanup_arena_ struct arena memory = {0};
    json_auto_t *reply = NULL;
    json_t *records;

    (void)json_object_set_new(range, "serializable", json_true());
    if (rpc_call(rpc, V3_READ, "/kv/range", range, &reply, NULL) != 0) {
        return NULL;
    }
    records = json_object();
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *key = NULL, *value = NULL;
        struct backup_record record = backup_record_parse(&memory, v3_bytes(kv, "value", &value));

        if (v3_bytes(kv, "key", &key).len > strlen(FLEET_BACKUPS)) {
            (void)json_object_set_new(
                records, key + strlen(FLEET_BACKUPS), backup_record_json(&record));
        }
    }
    return records;
}

void backup_report_write(struct rpc *rpc, const char *member, struct backup_record attempt)
{
    json_auto_t *before = attempt.saved_ms == 0 ? backup_report_read(rpc) : NULL;
    _cleanup_free_ char *key = xasprintf(FLEET_BACKUPS "%s", member), *value = NULL;
    _cleanup_err_ struct err e = {0};

    attempt.saved_ms =
        MAX(attempt.saved_ms, field_count(json_object_get(before, member), "saved_ms"));
    attempt.tried_ms = (int64_t)clock_wall_ms();
    value = json_take_text(backup_record_json(&attempt));
    if (rpc_call(rpc, V3_WRITE, "/kv/put",
            json_pack("{s:o, s:o}", "key", v3_from_bytes(bytes_str(key)), "value",
                v3_from_bytes(bytes_str(value))),
            NULL, &e) != 0) {
        text_printf(stderr, "decree: the cluster has not recorded this backup: %s\n", e.text);
    }
}

static int64_t read_series(struct rpc *rpc)
{
    json_auto_t *reply = NULL;
    _cleanup_free_ char *text = NULL;
    int64_t series;

    (void)rpc_call(rpc, V3_READ, "/kv/range",
        v3_keys(BYTES_LITERAL(BACKUP_SERIES), BYTES_LITERAL("")), &reply, NULL);
    return v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &text).len > 0 &&
            number_parse(text, 10, &series) >= 0
        ? series
        : 0;
}

int64_t backup_report_series(struct rpc *rpc)
{
    _cleanup_free_ char *now = xasprintf("%" PRIu64, (uint64_t)clock_wall_ms());
    const struct bytes key = BYTES_LITERAL(BACKUP_SERIES);

    (void)rpc_call(rpc, V3_WRITE, "/kv/txn",
        json_pack("{s:[o], s:[o]}", "compare",
            v3_compare_mod(v3_keys(key, BYTES_LITERAL("")), "EQUAL", 0), "success",
            v3_put_operation(key, bytes_str(now), 0)),
        NULL, NULL);
    return read_series(rpc);
}

void backup_report_print(json_t *records)
{
    int64_t now_ms = (int64_t)clock_wall_ms(), newest_ms = 0;
    const char *member, *newest = NULL;
    const json_t *json;

    json_object_foreach(records, member, json)
    {
        const struct backup_record r = {v3_int(json, "saved_ms"), v3_int(json, "tried_ms"),
            v3_text(json, "error"), v3_int(json, "plain_files")};

        if (r.saved_ms > newest_ms) {
            newest_ms = r.saved_ms;
            newest = member;
        }
        if (backup_record_has_failed(&r, now_ms)) {
            text_printf(stdout, "The backup on %s has failed %s ago: %s\n", member,
                text_age(now_ms - r.tried_ms).text, r.error);
        }
        if (backup_record_has_plain_files(&r, now_ms)) {
            text_printf(stdout,
                "At its last backup, %s still had %" PRId64
                " backup%s without encryption. Delete the files *.backup in its backup-dir.\n",
                member, r.n_plain, r.n_plain == 1 ? "" : "s");
        }
    }
    if (newest != NULL) {
        text_printf(stdout, "Last backup: %s ago, on %s.\n",
            text_age(MAX(now_ms - newest_ms, INT64_C(0))).text, newest);
    } else {
        hint_printf(stdout, "No backup yet. On a member, run: decree backup save\n");
    }
}
