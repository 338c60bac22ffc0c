/* Values as JSON and as YAML, with the bytes that Go's encoders write. jansson writes other numbers
 * and escapes, so JSON is made here. Go's YAML emitter is a port of libyaml. */
#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <strings.h>
#include <yaml.h>

#include "format.h"
#include "function.h"
#include "gotext.h"

enum { STEPS_PER_VALUE = 8, STEPS_PER_YAML = 400 /* libyaml allocates its buffers */ };

/* Checks the limits, and turns pairs and times into values that both formats have. */
static bool prepare(struct render *r, struct value *v, int depth)
{
    if (depth > FORMAT_DEPTH_MAX) {
        return call_fail(r, "the value nests more than %d deep", FORMAT_DEPTH_MAX);
    }
    if (r->scratch.len > render_memory_left(r)) {
        return call_fail_memory(r);
    }
    if (v->type == VALUE_PAIR) {
        const struct value_map_entry fields[] = {FIELD("Key", value_string(v->u.pair->key)),
            FIELD("Value", value_string(v->u.pair->value))};

        return return_record(r, "a pair", fields, ARRAY_SIZE(fields), v);
    }
    if (v->type == VALUE_TIME) {
        _cleanup_strbuf_ struct strbuf text = {0};

        gotime_format(&text, v->u.time, BYTES_LITERAL("2006-01-02T15:04:05Z07:00"));
        return return_copy(r, strbuf_bytes(&text), v);
    }
    return render_steps_left(r, STEPS_PER_VALUE);
}

/* The fewest digits that read back as f. Only very large and very small numbers have an exponent.
 */
static void append_number(struct strbuf *out, double f)
{
    bool is_plain = f == 0 || (fabs(f) >= 1e-6 && fabs(f) < 1e21);
    char text[64], *zero;
    int digits = 0;

    do {
        (void)snprintf(text, sizeof(text), is_plain ? "%.*f" : "%.*e", digits, f);
    } while (strtod(text, NULL) != f && ++digits < 30);
    zero = strstr(text, "e-0");
    if (zero != NULL) {
        memmove(zero + 2, zero + 3, strlen(zero + 2));
    }
    strbuf_append_str(out, text);
}

/* null, a bool or a number. */
static void append_scalar(struct strbuf *out, struct value v)
{
    if (v.type == VALUE_FLOAT && v.is_of_yaml) {
        strbuf_append_str(out, v.u.written);
    } else if (v.type == VALUE_FLOAT) {
        append_number(out, v.u.f);
    } else if (value_kind(&v) == KIND_INT) {
        strbuf_printf(out, "%lld", (long long)v.u.i);
    } else {
        strbuf_append_str(out, value_is_nil(&v) ? "null" : v.u.b ? "true" : "false");
    }
}

/* ---- JSON ---- */

static void json_text(struct strbuf *out, struct bytes s, int style)
{
    static const char letters[] = {['"'] = '"',
        ['\\'] = '\\',
        ['\b'] = 'b',
        ['\f'] = 'f',
        ['\n'] = 'n',
        ['\r'] = 'r',
        ['\t'] = 't'};

    strbuf_append_char(out, '"');
    for (size_t at = 0, width; at < s.len; at += width) {
        uint32_t c = text_decode(bytes_from(s, at), &width);

        if (c < sizeof(letters) && letters[c] != 0) {
            strbuf_printf(out, "\\%c", letters[c]);
        } else if (c < ' ' || c == 0x2028 || c == 0x2029 || (c == RUNE_ERROR && width == 1) ||
            ((style & ENCODE_FOR_HTML) != 0 && (c == '<' || c == '>' || c == '&'))) {
            strbuf_printf(out, "\\u%04x", c);
        } else {
            strbuf_append(out, s.data + at, width);
        }
    }
    strbuf_append_char(out, '"');
}

static void json_line(struct strbuf *out, int style, int depth)
{
    if ((style & ENCODE_PRETTY) != 0) {
        strbuf_printf(out, "\n%*s", 2 * depth, "");
    }
}

static bool json_value(struct render *r, struct value v, int style, int depth);

static bool json_members(struct render *r, struct value v, int style, int depth)
{
    bool is_map = v.type == VALUE_MAP, ok = true;
    size_t n = (size_t)value_len(&v);

    strbuf_append_str(&r->scratch, is_map ? "{" : "[");
    for (size_t i = 0; ok && i < n; i++) {
        strbuf_append_str(&r->scratch, i > 0 ? "," : "");
        json_line(&r->scratch, style, depth + 1);
        if (is_map) {
            json_text(&r->scratch, v.u.map->entries[i].key, style);
            strbuf_append_str(&r->scratch, (style & ENCODE_PRETTY) != 0 ? ": " : ":");
        }
        ok = json_value(
            r, is_map ? v.u.map->entries[i].value : v.u.list->items[i], style, depth + 1);
    }
    json_line(&r->scratch, n > 0 ? style : 0, depth);
    strbuf_append_str(&r->scratch, is_map ? "}" : "]");
    return ok;
}

static bool json_value(struct render *r, struct value v, int style, int depth)
{
    if (!prepare(r, &v, depth)) {
        return false;
    }
    if (v.type == VALUE_STRING) {
        json_text(&r->scratch, v.u.s, style);
    } else if (value_len(&v) < 0) {
        append_scalar(&r->scratch, v);
    } else {
        return json_members(r, v, style, depth);
    }
    return true;
}

/* Variant: ENCODE_ bits. */
bool function_to_json(struct render *r, const struct call *c, struct value *ret)
{
    return json_value(r, c->args[0], c->variant, 0) && return_scratch(r, true, ret);
}

/* ---- YAML ---- */

struct writer {
    struct render *r;
    yaml_emitter_t emitter;
    yaml_event_t event;
};

static int on_output(void *data, unsigned char *bytes, size_t len)
{
    struct render *r = data;

    strbuf_append(&r->scratch, bytes, len);
    return r->scratch.len <= render_memory_left(r);
}

/* is_made: the result of the call that has filled w->event. */
static bool emit(struct writer *w, int is_made)
{
    return (is_made && yaml_emitter_emit(&w->emitter, &w->event)) || call_fail_memory(w->r);
}

/* Would a reader of YAML 1.1 take the text for null, a bool, a number or a time? */
static bool needs_quotes(struct bytes s)
{
    static const char *const words[] = {"", "~", "null", "y", "n", "yes", "no", "on", "off", "true",
        "false", ".nan", ".inf", "+.inf", "-.inf", "<<", "="};
    static const char digits[] = "0123456789";
    _cleanup_strbuf_ struct strbuf bare = {0};
    const char *text;
    char *end;

    for (size_t i = 0; i < s.len; i++) { /* 1_000 and 12:30 are numbers */
        if (i == 0 || (s.data[i] != '_' && s.data[i] != ':')) {
            strbuf_append_char(&bare, (char)s.data[i]);
        }
    }
    text = strbuf_cstr(&bare);
    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (strcasecmp(text, words[i]) == 0) {
            return true;
        }
    }
    (void)strtod(text + (text[0] == '0' && (text[1] == 'o' || text[1] == 'b') ? 2 : 0), &end);
    return (*end == 0 && !isalpha((unsigned char)text[0])) ||
        (strspn(text, digits) == 4 && text[4] == '-' && strchr(text + 5, '-') != NULL &&
            text[strspn(text, "0123456789-+.TtZ ")] == 0);
}

static bool write_scalar(struct writer *w, struct value v)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    yaml_scalar_style_t style = YAML_PLAIN_SCALAR_STYLE;

    if (v.type == VALUE_STRING) {
        text_map(&text, v.u.s, NULL);
        style = bytes_count_byte(v.u.s, '\n') > 0 ? YAML_LITERAL_SCALAR_STYLE
            : needs_quotes(v.u.s)                 ? YAML_DOUBLE_QUOTED_SCALAR_STYLE
                                                  : style;
    } else if (v.type == VALUE_FLOAT && w->r->t->syntax.dialect == TEMPLATE_CONSUL) {
        (void)format_values(&text, SIZE_MAX, FORMAT_PRINT, &v, 1); /* a million is 1e+06 there */
    } else {
        append_scalar(&text, v);
    }
    (void)strbuf_cstr(&text);
    return render_steps_left(w->r, STEPS_PER_VALUE + text.len) &&
        emit(w,
            yaml_scalar_event_initialize(
                &w->event, NULL, NULL, text.data, (int)text.len, 1, 1, style));
}

static bool write_value(struct writer *w, struct value v, int depth)
{
    bool ok = prepare(w->r, &v, depth);

    if (ok && v.type == VALUE_MAP) {
        ok = emit(w,
            yaml_mapping_start_event_initialize(
                &w->event, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE));
        for (size_t i = 0; ok && i < v.u.map->len; i++) {
            ok = write_scalar(w, value_string(v.u.map->entries[i].key)) &&
                write_value(w, v.u.map->entries[i].value, depth + 1);
        }
        return ok && emit(w, yaml_mapping_end_event_initialize(&w->event));
    }
    if (ok && value_kind(&v) == KIND_LIST) {
        ok = emit(w,
            yaml_sequence_start_event_initialize(
                &w->event, NULL, NULL, 1, YAML_BLOCK_SEQUENCE_STYLE));
        for (size_t i = 0; ok && i < v.u.list->len; i++) {
            ok = write_value(w, v.u.list->items[i], depth + 1);
        }
        return ok && emit(w, yaml_sequence_end_event_initialize(&w->event));
    }
    return ok && write_scalar(w, v);
}

/* Without the last line break. The stream gets no end, which could add a line "...". */
bool function_to_yaml(struct render *r, const struct call *c, struct value *ret)
{
    struct writer w = {.r = r};
    bool ok;

    if (!render_steps_left(r, STEPS_PER_YAML)) {
        return false;
    }
    if (!yaml_emitter_initialize(&w.emitter)) {
        return call_fail_memory(r);
    }
    yaml_emitter_set_output(&w.emitter, on_output, r);
    yaml_emitter_set_unicode(&w.emitter, 1);
    ok = emit(&w, yaml_stream_start_event_initialize(&w.event, YAML_UTF8_ENCODING)) &&
        emit(&w, yaml_document_start_event_initialize(&w.event, NULL, NULL, NULL, 1)) &&
        write_value(&w, c->args[0], 0) && emit(&w, yaml_document_end_event_initialize(&w.event, 1));
    yaml_emitter_delete(&w.emitter);
    if (r->scratch.len > 0 && r->scratch.data[r->scratch.len - 1] == '\n') {
        r->scratch.len--;
    }
    return ok && return_scratch(r, true, ret);
}
