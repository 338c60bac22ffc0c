/* Two passes: the encoding, then the ends of lines. UTF-16 (RFC 2781) is known by its byte order
 * mark, or by the zero bytes of its first two characters. glibc's iconv would load a module for it,
 * which small containers lack. */
#include "saved_text.h"

#include <errno.h>

enum encoding { UTF8, UTF16_LE, UTF16_BE };

static enum encoding encoding_of(struct bytes b)
{
    const uint8_t *p = b.data;

    if (bytes_starts_with(b, BYTES_LITERAL("\xff\xfe")) || (b.len >= 4 && p[1] == 0 && p[3] == 0)) {
        return UTF16_LE;
    }
    if (bytes_starts_with(b, BYTES_LITERAL("\xfe\xff")) || (b.len >= 4 && p[0] == 0 && p[2] == 0)) {
        return UTF16_BE;
    }
    return UTF8;
}

static uint32_t take_unit(struct bytes *b, enum encoding encoding)
{
    uint32_t first = b->data[0], second = b->data[1];

    *b = bytes_skip(*b, 2);
    return encoding == UTF16_LE ? second << 8 | first : first << 8 | second;
}

static void append_utf8(struct strbuf *out, uint32_t c)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    int more = (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

    strbuf_append_char(out, (char)(leads[more] | c >> 6 * more));
    while (more-- > 0) {
        strbuf_append_char(out, (char)(0x80 | (c >> 6 * more & 0x3f)));
    }
}

static bool append_utf16(struct strbuf *out, struct bytes b, enum encoding encoding)
{
    while (b.len >= 2) {
        uint32_t c = take_unit(&b, encoding);

        if ((c & 0xf800) == 0xd800) {
            uint32_t low = b.len >= 2 ? take_unit(&b, encoding) : 0;

            if (c >= 0xdc00 || (low & 0xfc00) != 0xdc00) {
                return false;
            }
            c = 0x10000 + ((c & 0x3ff) << 10 | (low & 0x3ff));
        }
        append_utf8(out, c);
    }
    return b.len == 0;
}

/* A CR alone ends a line only in a text without LF. Elsewhere it may belong to a value. Files that
 * were joined with cat have a byte order mark at the start of a later line. */
static void clean_lines(struct strbuf *s)
{
    const struct bytes mark = BYTES_LITERAL("\xef\xbb\xbf");
    bool has_lf = memchr(strbuf_cstr(s), '\n', s->len) != NULL;
    struct bytes rest = strbuf_bytes(s);

    if (memchr(s->data, '\r', s->len) == NULL && memchr(s->data, mark.data[0], s->len) == NULL) {
        return;
    }
    s->len = 0;
    while (rest.len > 0) {
        size_t before = rest.len;
        struct bytes line = bytes_cut(&rest, has_lf ? '\n' : '\r');
        bool is_ended = line.len < before;

        while (bytes_starts_with(line, mark)) {
            line = bytes_skip(line, mark.len);
        }
        while (line.len > 0 && line.data[line.len - 1] == '\r') {
            line.len--;
        }
        memmove(s->data + s->len, line.data, line.len);
        s->len += line.len;
        if (is_ended) {
            s->data[s->len++] = '\n';
        }
    }
}

size_t saved_text_line(struct bytes text, size_t offset)
{
    size_t line = 1;

    for (size_t i = 0; i < offset && i < text.len; i++) {
        line += text.data[i] == '\n';
    }
    return line;
}

int saved_text_decode(struct bytes saved, const char *name, struct strbuf *ret, struct err *reterr)
{
    enum encoding encoding = encoding_of(saved);
    bool is_intact = true;
    size_t len;

    if (encoding == UTF8) {
        strbuf_append_bytes(ret, saved);
    } else {
        is_intact = append_utf16(ret, saved, encoding);
    }
    clean_lines(ret);
    len = strlen(strbuf_cstr(ret));
    if (is_intact && len == ret->len) {
        return 0;
    }
    return err_set(reterr, -EINVAL, "%s:%zu: this is not a text file: %s; save it as UTF-8", name,
        saved_text_line(strbuf_bytes(ret), len),
        is_intact ? "it contains NUL bytes" : "its UTF-16 has half a character");
}
