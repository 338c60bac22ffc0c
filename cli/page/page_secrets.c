/* The keys of the site count as secret, since plans and versions have copies of values. The page
 * gets only the records that it shows. */
#include "page_secrets.h"

#include <fnmatch.h>

#include "fleet_json.h"
#include "secret_keys.h"
#include "site_diff.h"
#include "v3.h"
#include "version_keys.h"

#define REPORTED_DIFF VERSIONS_REPORTS "*" VERSIONS_REPORT_DIFF

static bool is_shown_record(const char *key)
{
    static const char *const patterns[] = {
        SITE_HOSTS "*", SITE_FREEZE, SITE_GROUPS "*" SITE_CURRENT, VERSIONS_REPORTS "*"};

    for (size_t i = 0; i < ARRAY_SIZE(patterns); i++) {
        if (fnmatch(patterns[i], key, 0) == 0) {
            return true;
        }
    }
    return false;
}

static bool has_private_key(const json_t *object, const char *field)
{
    _cleanup_free_ char *memory = NULL;

    return secret_has_private_key(v3_bytes(object, field, &memory));
}

static void clean_pair(json_t *kv, struct bytes marks)
{
    _cleanup_free_ char *name = NULL, *value = NULL;
    const struct bytes key = v3_bytes(kv, "key", &name);

    if (!secret_is_hidden(marks, key)) {
        if (has_private_key(kv, "value")) {
            (void)json_object_del(kv, "value");
            field_set_flag(kv, "has_private_key", true);
        }
        return;
    }
    if (key.len == 0 || !is_shown_record(name)) {
        (void)json_object_del(kv, "value");
    } else if (fnmatch(REPORTED_DIFF, name, 0) == 0) {
        _cleanup_strbuf_ struct strbuf masked = {0};

        site_diff_mask(v3_bytes(kv, "value", &value), marks, &masked);
        (void)json_object_set_new(kv, "value", v3_from_bytes(strbuf_bytes(&masked)));
    }
}

/* The page needs to know that there was a value. A cut key may hide its mark. */
static void clean_change(json_t *record, struct bytes marks)
{
    _cleanup_free_ char *name = NULL;
    const bool is_private = has_private_key(json_object_get(record, "value"), "data") ||
        has_private_key(json_object_get(record, "old_value"), "data");

    field_set_flag(record, "has_private_key", is_private);
    if (is_private || secret_is_hidden(marks, v3_bytes(record, "key", &name)) ||
        v3_uint(record, "key_size") != 0) {
        (void)json_object_clear(json_object_get(record, "value"));
        (void)json_object_clear(json_object_get(record, "old_value"));
    }
}

void page_secrets_remove(json_t *reply, struct bytes marks)
{
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        clean_pair(kv, marks);
    }
    v3_for_each (record, json_object_get(reply, "records")) {
        clean_change(record, marks);
    }
    v3_for_each (response, json_object_get(reply, "responses")) {
        page_secrets_remove(json_object_get(response, "response_range"), marks);
    }
}
