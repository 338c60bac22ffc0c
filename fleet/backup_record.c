/* A record is a JSON object with the names of the struct's fields. */
#include "backup_record.h"

enum {
    RECORD_BYTES_MAX = 4096,
    ERROR_BYTES_MAX = 600,
    RECENT_MS = 2 * 24 * 60 * 60 * 1000, /* two periods of the daily timer */
};

struct backup_record backup_record_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json =
        json_loadb((const char *)text.data, MIN(text.len, (size_t)RECORD_BYTES_MAX), 0, NULL);

    return (struct backup_record){.saved_ms = field_count(json, "saved_ms"),
        .tried_ms = field_count(json, "tried_ms"),
        .error = field_text(a, json, "error"),
        .n_plain = field_count(json, "plain_files")};
}

json_t *backup_record_json(const struct backup_record *r)
{
    _cleanup_free_ char *error = xasprintf("%.*s", ERROR_BYTES_MAX, r->error);
    json_t *json = json_pack(
        "{s:I, s:I}", "saved_ms", (json_int_t)r->saved_ms, "tried_ms", (json_int_t)r->tried_ms);

    field_set_text(json, "error", error);
    if (r->n_plain > 0) {
        (void)json_object_set_new(json, "plain_files", json_integer(r->n_plain));
    }
    return json;
}

bool backup_record_has_failed(const struct backup_record *r, int64_t now_ms)
{
    return r->error[0] != '\0' && now_ms - r->tried_ms < RECENT_MS;
}

bool backup_record_has_plain_files(const struct backup_record *r, int64_t now_ms)
{
    return r->n_plain > 0 && now_ms - r->tried_ms < RECENT_MS;
}
