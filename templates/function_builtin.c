/* The functions of Go's text/template, except the comparisons (function_compare.c). */
#include "format.h"
#include "function.h"
#include "gotext.h"

/* ---- texts ---- */

/* Variant: an enum format_style. */
static bool function_print(struct render *r, const struct call *c, struct value *ret)
{
    enum format_style style = (enum format_style)c->variant;
    bool complete = format_values(&r->scratch, render_memory_left(r), style, c->args, c->n);

    decree_assert(style == FORMAT_PRINT || style == FORMAT_PRINTLN);
    return return_scratch(r, complete, ret);
}

static bool function_printf(struct render *r, const struct call *c, struct value *ret)
{
    _cleanup_err_ struct err error = {0};
    size_t room = render_memory_left(r);
    bool complete;

    decree_assert(c->n > 0 && c->args[0].type == VALUE_STRING);
    complete = format_printf(&r->scratch, room, c->args[0].u.s, c->args + 1, c->n - 1, &error);
    if (error.code != 0) {
        return call_fail_with(r, &error);
    }
    return return_scratch(r, complete, ret);
}

/* ---- values ---- */

static bool function_not(struct render *r _unused_, const struct call *c, struct value *ret)
{
    decree_assert(c->n == 1);
    *ret = value_bool(!value_truth(&c->args[0]));
    return true;
}

static bool function_len(struct render *r, const struct call *c, struct value *ret)
{
    const struct value *v = &c->args[0];

    decree_assert(c->n == 1);
    *ret = value_int(value_len(v));
    return ret->u.i >= 0 ||
        call_fail(r, "expected a string, a list or a map, got %s", value_type_name(v->type));
}

/* Yields an element of the list, string or map v. */
static bool index_value(
    struct render *r, const struct value *v, const struct value *by, struct value *ret)
{
    bool is_map = v->type == VALUE_MAP, is_string = v->type == VALUE_STRING;
    const struct value *found;
    size_t len;

    decree_assert(v != ret);
    if (!is_map && !is_string && value_kind(v) != KIND_LIST) {
        return call_fail(r, "expected a list or a map, got %s", value_type_name(v->type));
    }
    if (is_map && (v->u.map->has_int_keys || v->is_of_yaml) && by->type == VALUE_INT) {
        struct value digits;

        strbuf_clear(&r->scratch);
        strbuf_printf(&r->scratch, "%lld", (long long)by->u.i);
        digits = value_string(strbuf_bytes(&r->scratch));
        return render_steps_left(r, v->u.map->len) && index_value(r, v, &digits, ret);
    }
    if (by->type != (is_map ? VALUE_STRING : VALUE_INT)) {
        return call_fail(r, "the index of a %s is %s, got %s", value_type_name(v->type),
            is_map ? "a string" : "an int", value_type_name(by->type));
    }
    if (is_map) {
        found = value_map_get(v->u.map, by->u.s);
        if (found == NULL && r->env->is_made_up_host != NULL && r->env->is_made_up_host(by->u.s)) {
            r->lacks_own_entry = true;
        } else if (found == NULL && by->u.s.data != r->scratch.data) { /* the name must last */
            observe_field(r, v->u.map, by->u.s, false);
        }
        if (found == NULL && v->u.map->missing != VALUE_NONE) {
            return return_missing(r, v->u.map, ret);
        }
        *ret = found != NULL ? *found : (struct value){.type = VALUE_NIL};
        return true;
    }
    len = is_string ? v->u.s.len : v->u.list->len;
    if (by->u.i < 0 || (uint64_t)by->u.i >= len) {
        return call_fail(r, "there is no element %lld; the %s has %zu, from 0 on",
            (long long)by->u.i, value_type_name(v->type), len);
    }
    *ret = is_string ? value_int(v->u.s.data[by->u.i]) : v->u.list->items[by->u.i];
    return true;
}

static bool function_index(struct render *r, const struct call *c, struct value *ret)
{
    decree_assert(c->n >= 1);
    *ret = c->args[0];
    for (size_t i = 1; i < c->n; i++) {
        struct value outer = *ret;

        if (!index_value(r, &outer, &c->args[i], ret)) {
            return false;
        }
    }
    return true;
}

/* slice x 1 2 is x[1:2] in Go. A third index only limits the capacity there. */
static bool function_slice(struct render *r, const struct call *c, struct value *ret)
{
    const struct value *v = &c->args[0];
    int64_t at[] = {0, value_len(v), value_len(v)};

    if (v->type != VALUE_STRING && value_kind(v) != KIND_LIST) {
        return call_fail(r, "expected a string or a list, got %s", value_type_name(v->type));
    }
    if (c->n > (v->type == VALUE_STRING ? 3 : 4)) {
        return call_fail(r, "there are too many indexes");
    }
    for (size_t i = 1; i < c->n; i++) {
        at[i - 1] = c->args[i].u.i;
    }
    if (at[0] < 0 || at[0] > at[1] || at[1] > at[2] || at[2] > value_len(v)) {
        return call_fail(r, "the indexes must ascend from 0 to %lld, the length of the %s",
            (long long)value_len(v), value_type_name(v->type));
    }
    if (v->type == VALUE_STRING) {
        *ret = value_string(
            bytes_make(bytes_from(v->u.s, (size_t)at[0]).data, (size_t)(at[1] - at[0])));
        return true;
    }
    if (!return_list(r, v->type, 0, ret)) {
        return false;
    }
    ret->is_of_yaml = v->is_of_yaml;
    if (at[0] < at[1]) {
        *ret->u.list = (struct value_list){v->u.list->items + at[0], (size_t)(at[1] - at[0])};
    }
    return true;
}

/* ---- escapes ---- */

static void append_html(struct strbuf *out, uint8_t c)
{
    static const char *const entities[] = {[0] = "\xef\xbf\xbd",
        ['"'] = "&#34;",
        ['\''] = "&#39;",
        ['&'] = "&amp;",
        ['<'] = "&lt;",
        ['>'] = "&gt;"};
    const char *entity = c < ARRAY_SIZE(entities) ? entities[c] : NULL;

    decree_assert(entity != NULL || (c != '<' && c != '&'));
    if (entity != NULL) {
        strbuf_append_str(out, entity);
    } else {
        strbuf_append_char(out, (char)c);
    }
}

static void append_urlquery(struct strbuf *out, uint8_t c)
{
    decree_assert(out->len <= out->cap);
    if (c == ' ') {
        strbuf_append_char(out, '+');
    } else if (c < 0x80 &&
        (rune_is_letter(c) || rune_is_digit(c) || c == '-' || c == '_' || c == '.' || c == '~')) {
        strbuf_append_char(out, (char)c);
    } else {
        strbuf_printf(out, "%%%02X", c);
    }
}

/* Escapes the text that print makes of the arguments. A missing value is shown as by {{.x}}.
 * Variant: true for HTML, false for URLs. */
static bool function_escape(struct render *r, const struct call *c, struct value *ret)
{
    const struct value missing = value_string(BYTES_LITERAL("<no value>"));
    const struct value *args = c->n == 1 && value_is_nil(&c->args[0]) ? &missing : c->args;
    _cleanup_strbuf_ struct strbuf text = {0};
    size_t room = render_memory_left(r);
    bool complete = format_values(&text, room, FORMAT_PRINT, args, c->n);

    decree_assert(r->scratch.len == 0);
    for (size_t i = 0; i < text.len && complete; i++) {
        (c->variant ? append_html : append_urlquery)(&r->scratch, text.data[i]);
        complete = r->scratch.len <= room;
    }
    return return_scratch(r, complete, ret);
}

const struct function functions_builtin[] = {
    {"and", "vv.", NULL, false},
    {"or", "vv.", NULL, true},
    {"not", "v", function_not, 0},
    {"eq", "vv.", function_eq, true},
    {"ne", "vv", function_eq, false},
    {"lt", "vv", function_order, ORDER_LESS},
    {"le", "vv", function_order, ORDER_LESS | ORDER_OR_EQUAL},
    {"gt", "vv", function_order, ORDER_GREATER},
    {"ge", "vv", function_order, ORDER_GREATER | ORDER_OR_EQUAL},
    {"print", "a.", function_print, FORMAT_PRINT},
    {"println", "a.", function_print, FORMAT_PRINTLN},
    {"printf", "sa.", function_printf, 0},
    {"len", "v", function_len, 0},
    {"index", "vv.", function_index, 0},
    {"slice", "vi.", function_slice, 0},
    {"html", "a.", function_escape, true},
    {"urlquery", "a.", function_escape, false},
    {0},
};
