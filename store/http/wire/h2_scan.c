/* nghttp2's table of streams doubles when it is three quarters full, and never shrinks. If another
 * version has another rule, the loop does this work, and tests/bench/stalls shows it. */
#include "h2_scan.h"

#include <nghttp2/nghttp2.h>

#include "codec.h"

enum { FIRST_ROOM = 3, PRIORITY_BYTES = 5 };

struct h2_scan h2_scan_make(size_t few_streams)
{
    /* The preface counts as the rest of a frame. */
    return (struct h2_scan){.at = H2_HEAD_BYTES,
        .len = H2_HEAD_BYTES + NGHTTP2_CLIENT_MAGIC_LEN,
        .table_room = FIRST_ROOM,
        .few_streams = few_streams};
}

static size_t costly_len(struct h2_scan *s, size_t n_streams)
{
    uint8_t type = h2_scan_type(s), flags = s->head[4];
    uint32_t stream_id = __builtin_bswap32(get_u32(s->head + 5)) & INT32_MAX;
    bool opens = type == NGHTTP2_HEADERS && stream_id > s->last_stream_id;

    while (s->table_room < n_streams) {
        s->table_room *= 2;
    }
    s->last_stream_id = opens ? stream_id : s->last_stream_id;
    if (n_streams <= s->few_streams) {
        return 0;
    }
    if (opens && n_streams == s->table_room) {
        return H2_HEAD_BYTES + ((flags & NGHTTP2_FLAG_PADDED) != 0 ? 1u : 0) +
            ((flags & NGHTTP2_FLAG_PRIORITY) != 0 ? (size_t)PRIORITY_BYTES : 0);
    }
    return type == NGHTTP2_SETTINGS || type == NGHTTP2_GOAWAY ? s->len : 0;
}

size_t h2_scan(struct h2_scan *s, struct bytes b, size_t n_streams, bool *ret_is_costly)
{
    size_t n = 0;

    do {
        size_t part;

        s->at = s->at == s->len ? 0 : s->at;
        if (s->at < H2_HEAD_BYTES) {
            part = MIN(b.len - n, H2_HEAD_BYTES - s->at);
            memcpy(s->head + s->at, b.data + n, part);
            s->len =
                H2_HEAD_BYTES + ((size_t)s->head[0] << 16 | (size_t)s->head[1] << 8 | s->head[2]);
            s->costly_len = s->at + part == H2_HEAD_BYTES ? costly_len(s, n_streams) : 0;
        } else {
            part = MIN(
                b.len - n, (s->at < s->costly_len ? MIN(s->costly_len, s->len) : s->len) - s->at);
        }
        s->at += part;
        n += part;
        *ret_is_costly = s->at == s->costly_len;
        /* With many streams, their number must be exact at each head. */
    } while (n < b.len && !*ret_is_costly && (s->at < s->len || n_streams <= s->few_streams));
    return n;
}
