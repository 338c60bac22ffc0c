/* One pass that skips strings. It judges nothing: jansson finds all errors afterwards. */
#include "long_numbers.h"

static bool is_in_number(uint8_t c)
{
    return (c >= '0' && c <= '9') || c == '-' || c == '.';
}

/* The length of the string, number or other byte with which the text begins. */
static size_t token_len(struct bytes text)
{
    size_t n = 1;

    if (text.data[0] == '"') {
        while (n < text.len && text.data[n] != '"') {
            n += text.data[n] == '\\' ? 2 : 1;
        }
        return MIN(n + 1, text.len);
    }
    while (is_in_number(text.data[0]) && n < text.len && is_in_number(text.data[n])) {
        n++;
    }
    return n;
}

size_t long_numbers_quote(struct bytes json, struct strbuf *out)
{
    size_t values = 0, copied = 0;

    for (size_t at = 0, n; at < json.len; at += n) {
        uint8_t first = json.data[at];

        n = token_len(bytes_skip(json, at));
        values += first == ',' || first == '[' || first == '{';
        if (is_in_number(first) && n >= LONG_NUMBER_DIGITS) {
            strbuf_append(out, json.data + copied, at - copied);
            strbuf_append_char(out, '"');
            strbuf_append(out, json.data + at, n);
            strbuf_append_char(out, '"');
            copied = at + n;
        }
    }
    if (copied < json.len) {
        strbuf_append_bytes(out, bytes_skip(json, copied));
    }
    return values;
}
