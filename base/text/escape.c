/* A terminal obeys the control sequences that it gets (ECMA-48). So only printable UTF-8 passes. */
#include "escape.h"

/* Length of the UTF-8 character at the start of b, 0 when there is none that may be shown: control
 * characters, C1 included, overlong forms and surrogates are not. */
static size_t utf8_printable(struct bytes b)
{
    uint8_t c = b.data[0];
    size_t len = bytes_utf8_len(b, 0);

    if (len == 0 || c < 0x20 || c == 0x7f || (c == 0xc2 && b.data[1] < 0xa0)) {
        return 0;
    }
    /* U+202A..202E and U+2066..2069 change the direction of the text after them. */
    if (c == 0xe2 &&
        ((b.data[1] == 0x80 && b.data[2] >= 0xaa && b.data[2] <= 0xae) ||
            (b.data[1] == 0x81 && b.data[2] >= 0xa6 && b.data[2] <= 0xa9))) {
        return 0;
    }
    return len;
}

void text_escape_one(struct strbuf *out, struct bytes *b)
{
    size_t len = utf8_printable(*b);
    uint8_t c = b->data[0];

    if (len != 0) {
        strbuf_append(out, b->data, len);
    } else if (c == '\n' || c == '\t' || c == '\r') {
        strbuf_append_str(out, c == '\n' ? "\\n" : c == '\t' ? "\\t" : "\\r");
    } else {
        strbuf_printf(out, "\\x%02x", c);
    }
    *b = bytes_skip(*b, MAX(len, (size_t)1));
}

void text_escape(struct strbuf *out, struct bytes b)
{
    while (b.len > 0) {
        text_escape_one(out, &b);
    }
}

char *text_escaped(struct bytes b)
{
    struct strbuf text = {0};

    text_escape(&text, b);
    return strbuf_take_cstr(&text);
}

static void print_escaped(FILE *to, struct bytes b)
{
    _cleanup_strbuf_ struct strbuf out = {0};

    while (b.len > 0) {
        /* Lines of a file stay lines. */
        if (b.data[0] == '\n' || b.data[0] == '\t') {
            strbuf_append_char(&out, (char)b.data[0]);
            b = bytes_skip(b, 1);
        } else {
            text_escape_one(&out, &b);
        }
    }
    (void)fwrite(strbuf_cstr(&out), 1, out.len, to);
}

void text_print(struct bytes b, bool terminal)
{
    if (terminal) {
        print_escaped(stdout, b);
    } else if (b.len != 0) {
        (void)fwrite(b.data, 1, b.len, stdout);
    }
}

void text_printf(FILE *to, const char *fmt, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    va_list ap;

    va_start(ap, fmt);
    strbuf_vprintf(&text, fmt, ap);
    va_end(ap);
    print_escaped(to, strbuf_bytes(&text));
}
