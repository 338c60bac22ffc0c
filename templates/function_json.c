/* json and jsonArray: jansson decodes, and the result is copied into values of the render. A survey
 * of the bytes comes first. It bounds the depth and the cost of decoding before the first
 * allocation. */
#include <jansson.h>

#include "function.h"
#include "gotext.h"

enum {
    /* No configuration nests deeper; conversion and print recurse to this depth. */
    JSON_DEPTH_MAX = 256,
    /* A generous estimate of the memory for a JSON value, in jansson and here. */
    JSON_NODE_BYTES = 256,
};

static bool convert(struct render *r, const json_t *j, struct value *ret);

/* Counts depth and values by the brackets and commas outside of strings. */
static void survey(struct bytes s, size_t *ret_depth, size_t *ret_values)
{
    size_t depth = 0;
    bool in_string = false;

    *ret_depth = 0;
    *ret_values = 1;
    for (size_t i = 0; i < s.len; i++) {
        uint8_t c = s.data[i];

        if (in_string) {
            i += c == '\\';
            in_string = c != '"';
        } else if (c == '"') {
            in_string = true;
        } else if (c == '[' || c == '{') {
            depth++;
            *ret_depth = MAX(*ret_depth, depth);
            ++*ret_values;
        } else if (c == ']' || c == '}') {
            depth -= depth > 0;
        } else if (c == ',') {
            ++*ret_values;
        }
    }
    decree_assert(*ret_depth < *ret_values); /* each level is a value */
}

static bool convert_object(struct render *r, json_t *j, struct value *ret)
{
    size_t n = json_object_size(j), i = 0;
    struct value_map_entry *entries = arena_calloc(&r->arena, n, sizeof(*entries));

    if (entries == NULL) {
        return call_fail_memory(r);
    }
    for (void *it = json_object_iter(j); it != NULL; it = json_object_iter_next(j, it), i++) {
        struct value key;

        decree_assert(i < n);
        if (!return_copy(r, bytes_str(json_object_iter_key(it)), &key) ||
            !convert(r, json_object_iter_value(it), &entries[i].value)) {
            return false;
        }
        entries[i].key = key.u.s;
        entries[i].order = i;
    }
    *ret = (struct value){.type = VALUE_MAP, .u.map = value_map_new(&r->arena, entries, n)};
    return ret->u.map != NULL || call_fail_memory(r);
}

static bool convert_array(struct render *r, const json_t *j, struct value *ret)
{
    size_t n = json_array_size(j);

    decree_assert(json_typeof(j) == JSON_ARRAY);
    if (!return_list(r, VALUE_ANYS, n, ret)) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        if (!convert(r, json_array_get(j, i), &ret->u.list->items[i])) {
            return false;
        }
    }
    return true;
}

static bool convert(struct render *r, const json_t *j, struct value *ret)
{
    decree_assert(j != NULL);
    switch (json_typeof(j)) {
    case JSON_OBJECT:
        return convert_object(r, (json_t *)(uintptr_t)j, ret);
    case JSON_ARRAY:
        return convert_array(r, j, ret);
    case JSON_STRING:
        return return_copy(r, bytes_make(json_string_value(j), json_string_length(j)), ret);
    case JSON_INTEGER:
    case JSON_REAL:
        *ret = value_float(json_number_value(j)); /* as in Go, each number is a float64 */
        return true;
    case JSON_TRUE:
    case JSON_FALSE:
        *ret = value_bool(json_is_true(j));
        return true;
    case JSON_NULL:
        break;
    }
    *ret = (struct value){.type = VALUE_NIL};
    return true;
}

/* Leaves out what jansson quotes from the value, which may be a secret. */
static bool fail_syntax(struct render *r, const json_error_t *error)
{
    const char *near = strstr(error->text, " near ");
    size_t len = near != NULL ? (size_t)(near - error->text) : strcspn(error->text, "'");

    decree_assert(len < sizeof(error->text));
    return call_fail(r, "invalid JSON in line %d, column %d: %.*s", error->line, error->column,
        (int)len, error->text);
}

/* Variant: VALUE_MAP for an object, VALUE_ANYS for an array. null counts as empty. VALUE_NONE for
 * any value; an empty text counts as an empty object. */
bool function_json(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes s = c->args[0].u.s;
    bool want_map = c->variant == VALUE_MAP, ok;
    size_t depth, values;
    json_error_t error;
    json_t *j;

    if (c->variant == VALUE_NONE && s.len == 0) {
        return return_map(r, VALUE_NONE, ret);
    }
    survey(s, &depth, &values);
    if (depth > JSON_DEPTH_MAX) {
        return call_fail(r, "the text nests more than %d deep", JSON_DEPTH_MAX);
    }
    if (s.len > r->limits.memory_bytes_max / 4 ||
        values > r->limits.memory_bytes_max / JSON_NODE_BYTES) {
        return call_fail_memory(r);
    }
    if (!render_steps_left(r, values)) {
        return false;
    }
    text_map(&r->scratch, s, NULL); /* Go accepts bytes outside of UTF-8, and jansson does not */
    j = json_loadb(strbuf_cstr(&r->scratch), r->scratch.len,
        JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &error);
    if (j == NULL) {
        return fail_syntax(r, &error);
    }
    if (json_is_null(j) && c->variant != VALUE_NONE) {
        json_decref(j);
        j = want_map ? json_object() : json_array();
    }
    ok = c->variant == VALUE_NONE || (want_map ? json_is_object(j) : json_is_array(j))
        ? convert(r, j, ret)
        : call_fail(r,
              want_map ? "expected a JSON object {…}; jsonArray reads an array"
                       : "expected a JSON array […]; json reads an object");
    json_decref(j);
    return ok;
}
