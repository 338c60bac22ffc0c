#include "h1_body.h"

#include <errno.h>

#include "http_limits.h"
#include "macros.h"

enum { LINE_BYTES_MAX = 4096, SIZE_DIGITS_MAX = 15 };

struct h1_body h1_body_make(bool chunked, uint64_t length)
{
    return (struct h1_body){
        .part = chunked  ? BODY_SIZE
            : length > 0 ? BODY_DATA
                         : BODY_DONE,
        .chunked = chunked,
        .left = length,
    };
}

/* Returns the length of the first line with its CR LF, 0 if it is incomplete, or -EBADMSG. */
static ssize_t line_length(struct bytes in)
{
    size_t seen = MIN(in.len, (size_t)LINE_BYTES_MAX);
    const uint8_t *cr = memchr(in.data, '\r', seen);
    size_t n = cr != NULL ? (size_t)(cr - in.data) : seen;

    if (memchr(in.data, '\n', n) != NULL || memchr(in.data, '\0', n) != NULL) {
        return -EBADMSG;
    }
    if (n + 2 > seen) {
        return seen < LINE_BYTES_MAX ? 0 : -EBADMSG;
    }
    return in.data[n + 1] == '\n' ? (ssize_t)n + 2 : -EBADMSG;
}

/* Reads "1f\r\n" or "1f;extension\r\n". */
static bool read_size(struct bytes line, uint64_t *ret)
{
    size_t i = 0;

    for (*ret = 0; i <= SIZE_DIGITS_MAX; i++) {
        uint8_t c = line.data[i], lower = c | 0x20;

        if (c >= '0' && c <= '9') {
            *ret = *ret << 4 | (uint64_t)(c - '0');
        } else if (lower >= 'a' && lower <= 'f') {
            *ret = *ret << 4 | (uint64_t)(lower - 'a' + 10);
        } else {
            size_t next = i; /* blanks may precede an extension: RFC 9112, section 7.1.1 */

            while (line.data[next] == ' ' || line.data[next] == '\t') {
                next++;
            }
            return i > 0 && (c == '\r' || line.data[next] == ';');
        }
    }
    return false;
}

static ssize_t read_data(struct h1_body *b, struct bytes in, struct bytes *ret_data)
{
    size_t n = (size_t)MIN(b->left, (uint64_t)in.len);

    *ret_data = bytes_make(in.data, n);
    b->left -= n;
    if (b->left == 0) {
        b->part = b->chunked ? BODY_CHUNK_END : BODY_DONE;
    }
    return (ssize_t)n;
}

ssize_t h1_body_read(struct h1_body *b, struct bytes in, struct bytes *ret_data)
{
    ssize_t n;

    decree_assert(b->part != BODY_DONE);
    *ret_data = (struct bytes){0};
    if (in.len == 0) {
        return 0;
    }
    if (b->part == BODY_DATA) {
        return read_data(b, in, ret_data);
    }
    n = line_length(in);
    if (n <= 0) {
        return n;
    }
    if (b->part == BODY_SIZE) {
        if (!read_size(bytes_make(in.data, (size_t)n), &b->left)) {
            return -EBADMSG;
        }
        b->part = b->left > 0 ? BODY_DATA : BODY_TRAILERS;
    } else if (b->part == BODY_CHUNK_END) {
        if (n != 2) {
            return -EBADMSG;
        }
        b->part = BODY_SIZE;
    } else {
        b->trailer_bytes += (size_t)n;
        if (b->trailer_bytes > HEADER_BYTES_MAX) {
            return -EBADMSG;
        }
        b->part = n == 2 ? BODY_DONE : BODY_TRAILERS;
    }
    return n;
}
