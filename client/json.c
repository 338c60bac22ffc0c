/* The gateway's forms of numbers and bytes. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base64.h"
#include "v3.h"

enum { NUMBER_BYTES = 24 }; /* of 64 bits in decimal digits */

int64_t v3_int(const json_t *object, const char *field)
{
    const json_t *v = json_object_get(object, field);
    int64_t n = json_is_string(v) ? strtoll(json_string_value(v), NULL, 10) : json_integer_value(v);

    return n > INT64_MIN && n < INT64_MAX ? n : 0;
}

uint64_t v3_uint(const json_t *object, const char *field)
{
    const json_t *v = json_object_get(object, field);

    return json_is_string(v) ? strtoull(json_string_value(v), NULL, 10)
                             : (uint64_t)json_integer_value(v);
}

bool v3_bool(const json_t *object, const char *field)
{
    return json_is_true(json_object_get(object, field));
}

int64_t v3_revision(const json_t *reply)
{
    return v3_int(json_object_get(reply, "header"), "revision");
}

const char *v3_text(const json_t *object, const char *field)
{
    const char *s = json_string_value(json_object_get(object, field));

    return s != NULL ? s : "";
}

int v3_append_bytes(const json_t *object, const char *field, struct strbuf *out)
{
    const json_t *v = json_object_get(object, field);
    struct bytes text = bytes_make(json_string_value(v), json_string_length(v));

    return v == NULL || (json_is_string(v) && base64_decode(out, text) >= 0) ? 0 : -EBADMSG;
}

struct bytes v3_bytes(const json_t *object, const char *field, char **ret_memory)
{
    struct strbuf out = {0};
    size_t len;

    (void)v3_append_bytes(object, field, &out);
    len = out.len;
    *ret_memory = strbuf_take_cstr(&out);
    return bytes_make(*ret_memory, len);
}

json_t *v3_from_bytes(struct bytes b)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    base64_encode(&text, b);
    return json_string_nocheck(strbuf_cstr(&text));
}

json_t *v3_from_int(int64_t v)
{
    char text[NUMBER_BYTES];

    return json_stringn_nocheck(text, (size_t)snprintf(text, sizeof(text), "%" PRId64, v));
}

json_t *v3_from_uint(uint64_t v)
{
    char text[NUMBER_BYTES];

    return json_stringn_nocheck(text, (size_t)snprintf(text, sizeof(text), "%" PRIu64, v));
}

json_t *v3_keys(struct bytes start, struct bytes end)
{
    return json_pack("{s:o, s:o}", "key", v3_from_bytes(start), "range_end", v3_from_bytes(end));
}

json_t *v3_compare_mod(json_t *keys_consume, const char *result, int64_t revision)
{
    json_object_update_new(keys_consume,
        json_pack("{s:s, s:s, s:o}", "target", "MOD", "result", result, "mod_revision",
            v3_from_int(revision)));
    return keys_consume;
}

json_t *v3_compare_lease(struct bytes key, int64_t lease)
{
    return json_pack("{s:s, s:s, s:o, s:o}", "target", "LEASE", "result", "EQUAL", "key",
        v3_from_bytes(key), "lease", v3_from_int(lease));
}

json_t *v3_put_operation(struct bytes key, struct bytes value, int64_t lease)
{
    return json_pack("{s:{s:o, s:o, s:o}}", "request_put", "key", v3_from_bytes(key), "value",
        v3_from_bytes(value), "lease", v3_from_int(lease));
}
