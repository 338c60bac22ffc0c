/* Most texts need no escapes, so 16 bytes are tested at once. */
#include "json_text.h"

#include <stdio.h>

#include "codec.h"

enum { BLOCK_BYTES = 16 };
typedef int8_t block __attribute__((vector_size(BLOCK_BYTES)));

/* For a signed byte, or a vector of them. Bytes beyond ASCII are negative. The quote differs from
 * '&' in a single bit, and so does '<' from '>'. */
#define IS_SPECIAL(c) (((c) < ' ') | (((c) | 4) == '&') | (((c) | 2) == '>') | ((c) == '\\'))

static bool is_plain(uint8_t c)
{
    return !IS_SPECIAL((int8_t)c);
}

/* Tests 8 bytes at each of two places. */
static bool are_plain(const uint8_t *a, const uint8_t *b)
{
    uint64_t halves __attribute__((vector_size(BLOCK_BYTES))) = {get_u64(a), get_u64(b)};

    halves = (typeof(halves))IS_SPECIAL((block)halves);
    return (halves[0] | halves[1]) == 0;
}

/* The number of plain bytes at the start. */
size_t json_text_plain_len(struct bytes text)
{
    size_t n = 0;

    while (n + 16 <= text.len && are_plain(text.data + n, text.data + n + 8)) {
        n += 16;
    }
    if (text.len >= 8 && n + 16 > text.len &&
        are_plain(text.data + MIN(n, text.len - 8), text.data + text.len - 8)) {
        return text.len;
    }
    while (n < text.len && is_plain(text.data[n])) {
        n++;
    }
    return n;
}

/* The JSON for a byte. A single move copies it. */
struct escape {
    char text[7];
    uint8_t len; /* 0: the byte may begin a character of several bytes */
};

static const struct escape *escapes(void)
{
    static const char letters[128] = {
        ['"'] = '"', ['\\'] = '\\', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};
    static struct escape table[256];

    if (table[0].len != 0) {
        return table;
    }
    for (unsigned c = 0; c < ARRAY_SIZE(table); c++) {
        struct escape *e = &table[c];

        if (c >= 0x80) {
            *e = (struct escape){"\\ufffd", c >= 0xc2 && c < 0xf5 ? 0 : 6};
        } else if (is_plain((uint8_t)c)) {
            *e = (struct escape){{(char)c}, 1};
        } else if (letters[c] != '\0') {
            *e = (struct escape){{'\\', letters[c]}, 2};
        } else {
            e->len = (uint8_t)snprintf(e->text, sizeof(e->text), "\\u%04x", c);
        }
    }
    return table;
}

/* Needs room for 6 bytes for each byte of the text, and for a struct escape. Returns the end. */
static uint8_t *escape(uint8_t *to, struct bytes text)
{
    const struct escape *table = escapes();

    for (size_t at = 0; at < text.len;) {
        size_t end = MIN(at + 16, text.len);

        if (end - at == 16 && are_plain(text.data + at, text.data + at + 8)) {
            to = mempcpy(to, text.data + at, 16);
            at = end;
        }
        while (at < end) {
            const uint8_t *p = text.data + at;
            size_t n = table[*p].len;

            memcpy(to, &table[*p], sizeof(*table));
            if (n != 0) {
                to += n;
                at++;
            } else if (*p < 0xe0 && at + 1 < text.len && (p[1] & 0xc0) == 0x80) {
                to = mempcpy(to, p, 2); /* most alphabets */
                at += 2;
            } else if ((n = bytes_utf8_len(text, at)) == 0) {
                to += 6;
                at++;
            } else if (*p == 0xe2 && p[1] == 0x80 && (p[2] | 1) == 0xa9) {
                /* line ends in JavaScript */
                to = mempcpy(to, p[2] == 0xa8 ? "\\u2028" : "\\u2029", 6);
                at += n;
            } else {
                memcpy(to, p, 2);
                memcpy(to + n - 2, p + n - 2, 2);
                to += n;
                at += n;
            }
        }
    }
    return to;
}

void json_text_append(struct strbuf *out, struct bytes text)
{
    size_t n = json_text_plain_len(text);

    strbuf_append(out, text.data, n);
    if (n < text.len) {
        uint8_t *to = strbuf_reserve(out, 6 * (text.len - n) + sizeof(struct escape));

        out->len += (size_t)(escape(to, bytes_skip(text, n)) - to);
    }
}

void json_text_string(struct strbuf *out, struct bytes text)
{
    strbuf_append_char(out, '"');
    json_text_append(out, text);
    strbuf_append_char(out, '"');
}

size_t json_text_len(struct bytes text)
{
    _cleanup_strbuf_ struct strbuf json = {0};
    size_t n = json_text_plain_len(text);

    if (n < text.len) {
        json_text_append(&json, bytes_skip(text, n));
    }
    return n + json.len;
}
