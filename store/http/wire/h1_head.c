/* First the syntax, line by line. Then the few headers that say where the request ends, and what
 * becomes of the connection. Functions return the text of an error, or NULL. */
#include "h1_head.h"

#include <endian.h>
#include <errno.h>
#include <strings.h>

#include "macros.h"

enum { LENGTH_DIGITS_MAX = 18 /* no overflow */ };

/* Each character of a token in lower case, and 0 for other bytes (RFC 9110, section 5.6.2). */
static const char token_chars[256] =
    "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
    "\0!\0#$%&'\0\0*+\0-.\0"
    "0123456789\0\0\0\0\0\0"
    "\0abcdefghijklmnopqrstuvwxyz\0\0\0^_"
    "`abcdefghijklmnopqrstuvwxyz\0|\0~";

/* For a byte, or a vector of bytes. */
#define IS_CONTROL(c) ((((c) < ' ') & ((c) != '\t')) | ((c) == 0x7f))

/* The number of bytes before the first control character. Tests 16 bytes at once. */
static size_t line_length(const uint8_t *text, size_t len)
{
    uint8_t block __attribute__((vector_size(16)));
    uint64_t found[2];
    size_t n = 0;

    for (; len - n >= sizeof(block); n += sizeof(block)) {
        memcpy(&block, text + n, sizeof(block));
        block = (__typeof__(block))IS_CONTROL(block);
        memcpy(found, &block, sizeof(block));
        if ((found[0] | found[1]) != 0) {
            size_t half = found[0] == 0;

            return n + 8 * half + (size_t)__builtin_ctzll(le64toh(found[half])) / 8;
        }
    }
    while (n < len && !IS_CONTROL(text[n])) {
        n++;
    }
    return n;
}

/* A line has no other bytes up to ' ' than spaces and tabs. */
static struct bytes trim(struct bytes b)
{
    while (b.len > 0 && b.data[0] <= ' ') {
        b = bytes_skip(b, 1);
    }
    while (b.len > 0 && b.data[b.len - 1] <= ' ') {
        b.len--;
    }
    return b;
}

static bool is_word(struct bytes b, const char *word)
{
    return b.len == strlen(word) && strncasecmp((const char *)b.data, word, b.len) == 0;
}

/* Cuts "http://host" off the target, and returns the host (RFC 9112, section 3.2.2). Leaves other
 * targets alone. The page at "/" takes no query. */
static struct bytes cut_authority(struct bytes *target)
{
    struct bytes rest = *target, scheme = bytes_cut(&rest, ':');
    size_t n = 2;

    if ((!is_word(scheme, "http") && !is_word(scheme, "https")) ||
        !bytes_starts_with(rest, BYTES_LITERAL("//"))) {
        return (struct bytes){0};
    }
    while (n < rest.len && strchr("/?#@\t", rest.data[n]) == NULL) {
        n++;
    }
    if (n > 2) {
        *target = n == rest.len || rest.data[n] == '?' ? BYTES_LITERAL("/") : bytes_skip(rest, n);
    }
    return bytes_make(rest.data + 2, n - 2);
}

static const char *read_request_line(struct bytes line, struct h1_head *h, struct bytes *ret_host)
{
    bool is_token = true;

    h->method = bytes_cut(&line, ' ');
    h->target = bytes_cut(&line, ' ');
    *ret_host = bytes_starts_with(h->target, BYTES_LITERAL("/")) ? (struct bytes){0}
                                                                 : cut_authority(&h->target);
    h->is_1_0 = bytes_is(line, "HTTP/1.0");
    for (size_t i = 0; i < h->method.len; i++) {
        is_token = is_token && token_chars[h->method.data[i]] != 0;
    }
    /* CONNECT and "*" are for proxies. */
    if (!is_token || h->method.len == 0 || bytes_is(h->method, "CONNECT") ||
        !bytes_starts_with(h->target, BYTES_LITERAL("/")) ||
        memchr(h->target.data, '\t', h->target.len) != NULL ||
        !(h->is_1_0 || bytes_is(line, "HTTP/1.1"))) {
        return "the first line needs a method, a path, and HTTP 1.0 or 1.1";
    }
    return NULL;
}

/* line[len] is CR. */
static const char *read_field(uint8_t *line, size_t len, struct h1_head *h)
{
    size_t n = 0;

    for (; token_chars[line[n]] != 0; n++) {
        line[n] = (uint8_t)token_chars[line[n]];
    }
    if (n == 0 || line[n] != ':') {
        return "a header must begin with its name and a colon";
    }
    if (h->n_fields == HEADERS_MAX) {
        return "too many headers";
    }
    h->fields[h->n_fields++] =
        (struct h1_field){bytes_make(line, n), trim(bytes_make(line + n + 1, len - n - 1))};
    return NULL;
}

static bool lists(struct bytes list, const char *word)
{
    bool found = false;

    while (list.len > 0 && !found) {
        found = is_word(trim(bytes_cut(&list, ',')), word);
    }
    return found;
}

static bool read_length(struct bytes digits, uint64_t *ret)
{
    size_t i = 0;

    for (*ret = 0; i < digits.len && digits.data[i] >= '0' && digits.data[i] <= '9'; i++) {
        *ret = *ret * 10 + (uint64_t)(digits.data[i] - '0');
    }
    return i == digits.len && i > 0 && i <= LENGTH_DIGITS_MAX;
}

static const char *read_status_line(struct bytes line, struct h1_head *h)
{
    struct bytes version = bytes_cut(&line, ' ');
    uint64_t status;

    h->method = h->target = (struct bytes){0};
    h->is_1_0 = bytes_is(version, "HTTP/1.0");
    if (!(h->is_1_0 || bytes_is(version, "HTTP/1.1")) ||
        !read_length(bytes_cut(&line, ' '), &status) || status < 100 || status > 999) {
        return "the first line needs HTTP 1.0 or 1.1, and a status";
    }
    h->status = (int)status;
    return NULL;
}

/* The host of an absolute target replaces the value of the Host header. */
static const char *read_framing(struct h1_head *h, struct bytes host, bool needs_host)
{
    bool is_valid = true, is_chunked = false, closes = false, stays = !h->is_1_0;
    unsigned n_hosts = 0, n_lengths = 0;
    uint64_t length = 0;

    h->asks_upgrade = false;
    for (struct h1_field *f = h->fields; f < h->fields + h->n_fields; f++) {
        if (bytes_is(f->name, "host")) {
            n_hosts++;
            f->value = host.len > 0 ? host : f->value;
        } else if (bytes_is(f->name, "content-length")) {
            is_valid = ++n_lengths == 1 && read_length(f->value, &length);
        } else if (bytes_is(f->name, "transfer-encoding")) {
            is_valid = ++n_lengths == 1 && is_word(f->value, "chunked") && !h->is_1_0;
            is_chunked = true;
        } else if (bytes_is(f->name, "connection")) {
            closes = closes || lists(f->value, "close");
            stays = stays || lists(f->value, "keep-alive");
            h->asks_upgrade = h->asks_upgrade || lists(f->value, "upgrade");
        }
    }
    h->keeps_alive = stays && !closes;
    h->body = h1_body_make(is_chunked, length);
    if (!is_valid) {
        return "a body needs either a single Content-Length or Transfer-Encoding: chunked";
    }
    return !needs_host || n_hosts == 1 || (n_hosts == 0 && h->is_1_0)
        ? NULL
        : "a single Host header is needed";
}

static ssize_t read_head(
    uint8_t *text, size_t len, bool is_request, bool needs_host, struct h1_head *ret)
{
    struct bytes host = {0};

    ret->status = 0;
    ret->n_fields = 0;
    ret->error = NULL;
    for (size_t at = 0, n; ret->error == NULL; at += n + 2) {
        n = line_length(text + at, len - at);
        if (at + n == len || (at + n + 1 == len && text[at + n] == '\r')) {
            return 0;
        }
        if (text[at + n] != '\r' || text[at + n + 1] != '\n') {
            ret->error = "a line must end with CR LF, and have no other control characters";
        } else if (at == 0) {
            ret->error = is_request ? read_request_line(bytes_make(text, n), ret, &host)
                                    : read_status_line(bytes_make(text, n), ret);
        } else if (n > 0) {
            ret->error = read_field(text + at, n, ret);
        } else if ((ret->error = read_framing(ret, host, needs_host)) == NULL) {
            return (ssize_t)at + 2;
        }
    }
    return -EBADMSG;
}

ssize_t h1_head_read(uint8_t *text, size_t len, struct h1_head *ret)
{
    return read_head(text, len, true, true, ret);
}

ssize_t h1_head_read_peer(uint8_t *text, size_t len, bool is_request, struct h1_head *ret)
{
    return read_head(text, len, is_request, false, ret);
}
