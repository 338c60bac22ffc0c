/* Finds the bytes in a client's HTTP/2 at which nghttp2 visits all streams of the connection:
 *
 * - the last byte of SETTINGS and of GOAWAY,
 * - the byte of HEADERS that opens a stream, if the table of streams has to grow for it.
 *
 * It follows only the lengths of frames (RFC 9113, section 4.1), and checks nothing. */
#ifndef DECREE_STORE_API_H2_SCAN_H
#define DECREE_STORE_API_H2_SCAN_H

#include "bytes.h"

enum { H2_HEAD_BYTES = 9 };

struct h2_scan {
    uint8_t head[H2_HEAD_BYTES]; /* of the current frame */
    size_t at, len;              /* bytes of the frame, with its head: seen, and all */
    size_t costly_len;           /* the frame's costly byte is the last of so many; 0: none */
    size_t table_room;           /* streams for which nghttp2's table has room */
    size_t few_streams;
    uint32_t last_stream_id;
};

/* For the first byte of a connection. With up to few_streams streams, no byte is costly. */
struct h2_scan h2_scan_make(size_t few_streams);
/* Looks at the first bytes of b, which is not empty, and returns their number. *ret_is_costly: the
 * last of them is such a byte. Give them to nghttp2 before the next call, with the new n_streams.
 */
size_t h2_scan(struct h2_scan *s, struct bytes b, size_t n_streams, bool *ret_is_costly);

/* Was the last byte the end of a frame's head? */
static inline bool h2_scan_is_at_head(const struct h2_scan *s)
{
    return s->at == H2_HEAD_BYTES;
}

static inline uint8_t h2_scan_type(const struct h2_scan *s)
{
    return s->head[3];
}

#endif
