/* The checks make one pass over the text. Inside of strings memchr does the work, since nearly all
 * bytes of a large request are values in base64. */
#include "json_scan.h"

#include <stdlib.h>

#include "api_limits.h"
#include "base64.h"

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

enum json_scan_result json_scan(struct json_scan *s, struct bytes b, size_t *ret_used)
{
    for (size_t i = 0; i < b.len; i++) {
        uint8_t c = b.data[i];

        if (s->escaped) {
            s->escaped = false;
        } else if (s->in_string) {
            s->escaped = c == '\\';
            s->in_string = c != '"';
        } else if (c == '"') {
            s->in_string = s->started = true;
        } else if (c == '{' || c == '[') {
            s->started = true;
            s->depth++;
            continue;
        } else if (c == '}' || c == ']') {
            s->started = true;
            s->depth -= s->depth > 0;
        } else {
            bool ends = s->started && s->depth == 0 && is_space(c);

            s->started = s->started || !is_space(c);
            if (!ends) {
                continue;
            }
        }
        if (s->depth == 0 && !s->in_string && s->started && c != '"') {
            *s = (struct json_scan){0};
            *ret_used = i + 1;
            return JSON_SCAN_VALUE;
        }
    }
    return JSON_SCAN_MORE;
}

bool json_is_blank(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (!is_space(text.data[i])) {
            return false;
        }
    }
    return true;
}

static bool is_escaped(const uint8_t *begin, const uint8_t *quote)
{
    const uint8_t *p = quote;

    while (p > begin && p[-1] == '\\') {
        p--;
    }
    return (quote - p) % 2 != 0;
}

/* Returns the string that begins behind the quote at `at`. Quotes in it count as values. */
static struct bytes string_at(struct bytes text, size_t at, unsigned *values, unsigned values_max)
{
    const uint8_t *begin = text.data + at + 1, *end = text.data + text.len, *p = begin;

    while (p < end && *values <= values_max) {
        const uint8_t *quote = memchr(p, '"', (size_t)(end - p));

        if (quote == NULL || !is_escaped(begin, quote)) {
            p = quote != NULL ? quote : end;
            break;
        }
        p = quote + 1;
        ++*values;
    }
    return bytes_make(begin, (size_t)(p - begin));
}

int json_check(struct bytes text, unsigned values_max, struct err *reterr)
{
    unsigned depth = 0, values = 0;

    for (size_t i = 0; i < text.len; i++) {
        switch (text.data[i]) {
        case '"':
            i += string_at(text, i, &values, values_max).len + 1;
            break;
        case '{':
        case '[':
            if (++depth > JSON_DEPTH_MAX) {
                return err_set(reterr, DECREE_EBAD_REQUEST, "more than %d levels", JSON_DEPTH_MAX);
            }
            values++;
            break;
        case '}':
        case ']':
            depth -= depth > 0;
            break;
        case ',':
            values++;
            break;
        default:
            break;
        }
        if (values > values_max) {
            return err_set(reterr, DECREE_ETOO_MANY_OPS, "%s", err_text(DECREE_ETOO_MANY_OPS));
        }
    }
    return (int)values;
}

/* Reads an escape which encoders use in base64: "\/", "\u002f", "\u002b" or "\u003d". Returns its
 * length, or 0 if s begins with another escape. */
static size_t escape_at(struct bytes s, uint8_t *ret)
{
    if (bytes_starts_with(s, BYTES_LITERAL("\\/"))) {
        *ret = '/';
        return 2;
    }
    if (s.len < 6 || !bytes_starts_with(s, BYTES_LITERAL("\\u00"))) {
        return 0;
    }
    switch (s.data[4] << 8 | s.data[5] | 0x20 /* lower case */) {
    case '2' << 8 | 'f':
        *ret = '/';
        return 6;
    case '2' << 8 | 'b':
        *ret = '+';
        return 6;
    case '3' << 8 | 'd':
        *ret = '=';
        return 6;
    default:
        return 0;
    }
}

/* Copies a string without such escapes. Returns false if there are others. */
static bool unescape(struct bytes s, struct strbuf *ret)
{
    uint8_t *p = strbuf_reserve(ret, s.len);

    for (size_t i = 0, n; i < s.len; i += n) {
        n = 1;
        *p = s.data[i];
        if (*p == '\\') {
            n = escape_at(bytes_make(s.data + i, s.len - i), p);
            if (n == 0) {
                return false;
            }
        }
        p++;
    }
    ret->len = (size_t)(p - ret->data);
    return true;
}

static bool decode(struct bytes s, struct strbuf *values)
{
    _cleanup_strbuf_ struct strbuf plain = {0};

    return base64_decode(values, s) == 0 ||
        (memchr(s.data, '\\', s.len) != NULL && unescape(s, &plain) &&
            base64_decode(values, strbuf_bytes(&plain)) == 0);
}

int json_shorten(struct bytes text, unsigned scale, struct strbuf *ret_text,
    struct strbuf *ret_values, struct err *reterr)
{
    unsigned n = 0;
    size_t copied = 0;

    for (size_t i = 0; i < text.len;) {
        const uint8_t *quote = memchr(text.data + i, '"', text.len - i);
        size_t at = quote != NULL ? (size_t)(quote - text.data) : text.len;
        size_t before = ret_values->len;
        struct bytes s =
            quote != NULL ? string_at(text, at, &n, scale * JSON_VALUES_MAX) : (struct bytes){0};

        if (s.len >= JSON_LONG_STRING && decode(s, ret_values)) {
            strbuf_append(ret_text, text.data + copied, at + 1 - copied);
            strbuf_printf(ret_text, "\\u0000%zu %zu", before, ret_values->len - before);
            copied = at + 1 + s.len;
        }
        i = MIN(at + s.len + 2, text.len);
        if (i - copied + ret_text->len > (size_t)scale * JSON_TEXT_BYTES_MAX) {
            return err_set(reterr, DECREE_ETOO_LARGE,
                "%s: more than %u KiB of JSON beside keys and values in base64",
                err_text(DECREE_ETOO_LARGE), scale * JSON_TEXT_BYTES_MAX / 1024);
        }
        if (copied <= at && s.len != 0 && memmem(s.data, s.len, "\\u0000", 6) != NULL) {
            return err_set(reterr, DECREE_EBAD_REQUEST, "\\u0000 is not allowed");
        }
    }
    strbuf_append(ret_text, text.data + copied, text.len - copied);
    return 0;
}

struct bytes json_reference(const char *string, size_t len, const struct strbuf *values)
{
    size_t at, n;
    char *end;

    if (len == 0 || *string != '\0') {
        return (struct bytes){0};
    }
    at = strtoul(string + 1, &end, 10);
    n = strtoul(end, NULL, 10);
    decree_assert(at <= values->len && n <= values->len - at);
    return bytes_make(values->data + at, n);
}
