/* Replies are written as text, piece by piece, since a list may have many megabytes. Requests go
 * through jansson. */
#include "consul_json.h"

#include <errno.h>
#include <strings.h>

#include "base64.h"
#include "digits.h"
#include "json_text.h"
#include "long_numbers.h"
#include "url_text.h"

enum {
    VALUES_MAX = 6000, /* two milliseconds; the largest txn has 1,200 */
};

static void new_line(struct consul_out *o)
{
    if (o->is_pretty) {
        strbuf_printf(&o->text, "\n%*s", (int)(4 * o->depth), "");
    }
}

static void begin_value(struct consul_out *o, const char *name)
{
    if (o->needs_comma) {
        strbuf_append_char(&o->text, ',');
    }
    if (o->depth != 0) {
        new_line(o);
    }
    if (name != NULL) {
        json_text_string(&o->text, bytes_str(name));
        strbuf_append(&o->text, ": ", o->is_pretty ? 2 : 1);
    }
    o->needs_comma = true;
}

void consul_out_open(struct consul_out *o, const char *name, char bracket)
{
    begin_value(o, name);
    strbuf_append_char(&o->text, bracket);
    o->depth++;
    o->needs_comma = false;
}

void consul_out_close(struct consul_out *o, char bracket)
{
    decree_assert(o->depth > 0);
    o->depth--;
    if (o->needs_comma) {
        new_line(o);
    }
    strbuf_append_char(&o->text, bracket);
    o->needs_comma = true;
    if (o->depth == 0) {
        new_line(o);
    }
}

void consul_out_bytes(struct consul_out *o, const char *name, struct bytes text)
{
    begin_value(o, name);
    json_text_string(&o->text, text);
}

void consul_out_text(struct consul_out *o, const char *name, const char *text)
{
    consul_out_bytes(o, name, bytes_str(text));
}

void consul_out_literal(struct consul_out *o, const char *name, const char *json)
{
    begin_value(o, name);
    strbuf_append_str(&o->text, json);
}

void consul_out_base64(struct consul_out *o, const char *name, struct bytes value)
{
    consul_out_literal(o, name, value.len != 0 ? "\"" : "null");
    if (value.len != 0) {
        base64_encode(&o->text, value);
        strbuf_append_char(&o->text, '"');
    }
}

void consul_out_number(struct consul_out *o, const char *name, uint64_t number)
{
    struct digits room;

    begin_value(o, name);
    strbuf_append_bytes(&o->text, digits_of(&room, number, 10));
}

void consul_out_indexes(struct consul_out *o, int64_t create, int64_t mod)
{
    consul_out_number(o, "CreateIndex", (uint64_t)create);
    consul_out_number(o, "ModifyIndex", (uint64_t)mod);
}

/* ---- reading ---- */

json_t *consul_json_load(struct bytes text, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf safe = {0};
    json_error_t error;
    json_t *json;

    if (long_numbers_quote(text, &safe) > VALUES_MAX) {
        (void)err_set(reterr, -E2BIG, "more than %d values", VALUES_MAX);
        return NULL;
    }
    json =
        json_loadb(safe.len != 0 ? (const char *)safe.data : "", safe.len, JSON_DECODE_ANY, &error);
    if (json == NULL) {
        (void)err_set(reterr, -EINVAL, "line %d: %s", error.line, error.text);
    }
    return json;
}

json_t *consul_json_field(json_t *object, const char *name)
{
    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        json_t *value = json_object_iter_value(at);

        if (strcasecmp(json_object_iter_key(at), name) == 0 && !json_is_null(value)) {
            return value;
        }
    }
    return NULL;
}

const char *consul_json_text(json_t *object, const char *name, const char **ret_bad)
{
    const json_t *value = consul_json_field(object, name);

    if (value != NULL && !json_is_string(value)) {
        *ret_bad = name;
    }
    return json_is_string(value) ? json_string_value(value) : "";
}

uint64_t consul_json_number(json_t *object, const char *name, const char **ret_bad)
{
    const json_t *value = consul_json_field(object, name);
    uint64_t n;

    if (value == NULL || (json_is_integer(value) && json_integer_value(value) >= 0)) {
        return (uint64_t)json_integer_value(value);
    }
    if (json_string_length(value) >= LONG_NUMBER_DIGITS &&
        url_number(bytes_str(json_string_value(value)), &n)) {
        return n;
    }
    *ret_bad = name;
    return 0;
}
