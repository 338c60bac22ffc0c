/* Two passes: the encoding, then the ends of lines. UTF-16 (RFC 2781) is known by its byte order
 * mark, or by the zero bytes of its first two characters. OpenSSL converts it, because glibc's
 * iconv would load a module, which the tarball and small containers lack. */
#include "saved_text.h"

#include <errno.h>
#include <limits.h>
#include <openssl/pkcs12.h>
#include <unistd.h>

#include "diagnostic.h"

#define UTF8_MARK "\xef\xbb\xbf"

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

/* OpenSSL reports no error. For half a character it returns garbage, and at a NUL its result ends.
 * So the text is intact only if it converts back to the same bytes. */
static bool append_utf16(struct strbuf *out, struct bytes saved, enum encoding encoding)
{
    const size_t len = saved.len + 2; /* OpenSSL expects a NUL character at the end */
    _cleanup_free_ uint8_t *big_endian = xcalloc(1, len);
    uint8_t *again = NULL;
    int len_again = 0;
    bool is_intact;
    char *text;

    decree_assert(len < INT_MAX / 2);
    if (encoding == UTF16_LE) {
        swab(saved.data, big_endian, (ssize_t)saved.len);
    } else {
        memcpy(big_endian, saved.data, saved.len);
    }
    text = OPENSSL_uni2utf8(big_endian, (int)len);
    if (text == NULL) {
        return false;
    }
    (void)OPENSSL_utf82uni(text, -1, &again, &len_again);
    is_intact = bytes_eq(bytes_make(again, (size_t)len_again), bytes_make(big_endian, len));
    strbuf_append_str(out, text);
    OPENSSL_free(text);
    OPENSSL_free(again);
    return is_intact;
}

struct bytes saved_text_without_mark(struct bytes saved)
{
    while (bytes_starts_with(saved, BYTES_LITERAL(UTF8_MARK))) {
        saved = bytes_skip(saved, strlen(UTF8_MARK));
    }
    return saved;
}

/* A CR alone ends a line only in a text without LF. Elsewhere it may belong to a value. Files that
 * were joined with cat have a byte order mark at the start of a later line. */
static void clean_lines(struct strbuf *s)
{
    bool has_lf = memchr(strbuf_cstr(s), '\n', s->len) != NULL;
    struct bytes rest = strbuf_bytes(s);

    if (memchr(s->data, '\r', s->len) == NULL && memchr(s->data, UTF8_MARK[0], s->len) == NULL) {
        return;
    }
    s->len = 0;
    while (rest.len > 0) {
        size_t before = rest.len;
        struct bytes line = bytes_cut(&rest, has_lf ? '\n' : '\r');
        bool is_ended = line.len < before;

        line = saved_text_without_mark(line);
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

static int refuse_at(const char *name, const struct strbuf *text, size_t offset, const char *cause,
    struct err *reterr)
{
    return err_at(reterr, -EINVAL,
        AT_LINE(name, saved_text_line(bytes_make(text->data, text->len), offset)),
        "%s; save it as UTF-8", cause);
}

int saved_text_decode(struct bytes saved, const char *name, struct strbuf *ret, struct err *reterr)
{
    const enum encoding encoding = encoding_of(saved);
    size_t len;

    if (encoding == UTF8) {
        strbuf_append_bytes(ret, saved);
    } else if (!append_utf16(ret, saved, encoding)) {
        strbuf_clear(ret);
        return refuse_at(name, ret, 0,
            "this is not a text file: its UTF-16 has NUL bytes or half a character", reterr);
    }
    clean_lines(ret);
    len = strlen(strbuf_cstr(ret));
    if (len < ret->len) {
        return refuse_at(name, ret, len, "this is not a text file: it contains NUL bytes", reterr);
    }
    return 0;
}

int saved_text_read_utf8(
    struct bytes saved, const char *name, struct strbuf *ret, struct err *reterr)
{
    if (encoding_of(saved) != UTF8) {
        return refuse_at(name, ret, 0, "this text is UTF-16", reterr);
    }
    if (saved_text_decode(saved, name, ret, reterr) < 0) {
        return -EINVAL;
    }
    for (size_t at = 0, n; at < ret->len; at += n) {
        n = bytes_utf8_len(strbuf_bytes(ret), at);
        if (n == 0) {
            return refuse_at(
                name, ret, at, "this line has another encoding, such as Latin-1", reterr);
        }
    }
    return 0;
}

int saved_text_check_template(struct bytes saved, const char *name, struct err *reterr)
{
    const enum encoding encoding = encoding_of(saved);
    _cleanup_strbuf_ struct strbuf text = {};

    /* Binary data may begin as UTF-16 does. */
    if (encoding == UTF8 || !append_utf16(&text, saved, encoding)) {
        return 0;
    }
    return err_at(reterr, -EINVAL, AT_LINE(name, 1),
        "this template is UTF-16, so nothing in it would be replaced; save it as UTF-8. "
        "'copy' takes a file as it is");
}
