/* Consul reads JSON with Go's library, and has aliases with underscores for many names. */
#include "registration_fields.h"

#include <ctype.h>

#include "duration.h"

#define DECODE_FAILED "Request decode failed: "
#define YEAR_MS (INT64_C(365) * 24 * 60 * 60 * 1000)

json_t *fields_parse(struct bytes body, size_t bytes_max, struct err *error)
{
    json_error_t why = {.text = "EOF"};
    json_auto_t *json = NULL;

    if (body.len > bytes_max) {
        (void)err_set(error, 413, "Request body too large, max size: %zu bytes", bytes_max);
        return NULL;
    }
    json = body.len > 0 ? json_loadb((const char *)body.data, body.len, 0, &why) : NULL;
    if (!json_is_object(json)) {
        (void)err_set(error, 400, DECODE_FAILED "%s", json == NULL ? why.text : "no object");
        return NULL;
    }
    return TAKE_PTR(json);
}

static bool is_spelling_of(const char *text, const char *name)
{
    for (;; text++, name++) {
        text += strspn(text, "_");
        if (*name == '\0' || tolower((unsigned char)*text) != tolower((unsigned char)*name)) {
            return *name == '\0' && *text == '\0';
        }
    }
}

bool fields_are_empty(json_t *value)
{
    const char *name;
    json_t *inner;

    json_object_foreach(value, name, inner)
    {
        /* {"SidecarService": {}} asks for a sidecar with its defaults. */
        if (!fields_are_empty(inner) ||
            (json_is_object(inner) && is_spelling_of(name, "SidecarService"))) {
            return false;
        }
    }
    return !json_is_true(value) && json_string_length(value) == 0 && json_array_size(value) == 0 &&
        json_number_value(value) == 0;
}

static json_t *find(struct fields f, const char *name)
{
    const char *text;
    json_t *value;

    json_object_foreach(f.object, text, value)
    {
        if (is_spelling_of(text, name) &&
            (json_object_size(value) > 0 || !fields_are_empty(value))) {
            return value;
        }
    }
    return NULL;
}

json_t *fields_get(struct fields f, const char *name, json_type type)
{
    static const char *const wanted[] = {[JSON_OBJECT] = "an object",
        [JSON_ARRAY] = "a list",
        [JSON_STRING] = "a text",
        [JSON_INTEGER] = "a whole number",
        [JSON_TRUE] = "true or false"};
    json_t *value = find(f, name);

    if (value != NULL && json_typeof(value) != type) {
        (void)fields_fail(f, 400, DECODE_FAILED "%s must be %s", name, wanted[type]);
        return NULL;
    }
    return value;
}

const char *fields_text(struct fields f, const char *name, const char *fallback)
{
    const json_t *value = fields_get(f, name, JSON_STRING);

    return value != NULL ? json_string_value(value) : fallback;
}

int fields_number(struct fields f, const char *name)
{
    json_int_t number = json_integer_value(fields_get(f, name, JSON_INTEGER));

    if (number < 0 || number > UINT16_MAX) {
        (void)fields_fail(f, 400, DECODE_FAILED "%s must be from 0 to 65535", name);
        return 0;
    }
    return (int)number;
}

json_int_t fields_duration_ms(struct fields f, const char *name)
{
    static const struct duration_rule rule = {.max_ms = YEAR_MS};
    json_int_t ns = json_integer_value(find(f, name));
    _cleanup_err_ struct err e = {0};
    uint64_t ms = 0;

    if (ns > 0) {
        return ns / 1000000;
    }
    if (duration_parse(fields_text(f, name, "0"), &rule, &ms, &e) < 0) {
        (void)fields_fail(f, 400, DECODE_FAILED "%s: %s", name, e.text);
    }
    return (json_int_t)ms;
}

json_t *fields_texts(struct fields f, const char *name, json_type type)
{
    json_t *all = fields_get(f, name, type), *value;
    bool are_texts = true;
    const char *key;

    v3_for_each (item, all) {
        are_texts = are_texts && json_is_string(item);
    }
    json_object_foreach(all, key, value)
    {
        are_texts = are_texts && json_is_string(value);
    }
    if (!are_texts) {
        (void)fields_fail(f, 400, DECODE_FAILED "%s must have only texts", name);
    } else if (all != NULL) {
        return json_incref(all);
    }
    return type == JSON_ARRAY ? json_array() : json_object();
}

void fields_refuse(struct fields f, const char *const *names, const char *remedy)
{
    for (; *names != NULL; names++) {
        json_t *value = find(f, *names);

        if (!fields_are_empty(value) &&
            !(json_is_string(value) && strcmp(json_string_value(value), "default") == 0)) {
            (void)fields_fail(f, 501, "Decree does not support Consul's %s: %s", *names, remedy);
        }
    }
}
