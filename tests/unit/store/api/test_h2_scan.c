/* The bytes of HTTP/2 for which a worker gets the session. */
#include "unit.h"

#include <nghttp2/nghttp2.h>

#include "api_limits.h"
#include "buf.h"
#include "h2_scan.h"

enum { FULL = 3072, NONE = 0, LAST_STREAM = 7 };

static void frame(struct strbuf *s, uint8_t type, uint8_t flags, uint8_t stream, uint8_t len)
{
    strbuf_append(s, (uint8_t[]){0, 0, len, type, flags, 0, 0, 0, stream}, H2_HEAD_BYTES);
    memset(strbuf_reserve(s, len), NGHTTP2_SETTINGS, len);
    s->len += len;
}

/* The length of the frame up to its costly byte. It must not depend on the size of the reads. */
static void check(
    size_t n_streams, uint8_t type, uint8_t flags, uint8_t stream, uint8_t len, size_t want)
{
    _cleanup_strbuf_ struct strbuf s = {0};
    size_t begin;

    strbuf_append_str(&s, NGHTTP2_CLIENT_MAGIC);
    frame(&s, NGHTTP2_HEADERS, 0, LAST_STREAM, 20);
    begin = s.len;
    frame(&s, type, flags, stream, len);
    frame(&s, NGHTTP2_DATA, 0, 1, 30);
    for (size_t step = 1; step <= s.len; step++) {
        struct h2_scan scan = h2_scan_make(H2_STREAMS_LOOP);
        size_t found = NONE;

        for (size_t at = 0; at < s.len;) {
            size_t end = MIN((at / step + 1) * step, at < begin ? begin : s.len);
            bool is_costly;

            at += h2_scan(
                &scan, bytes_make(s.data + at, end - at), at < begin ? 0 : n_streams, &is_costly);
            assert_false(is_costly && found != NONE);
            found = is_costly ? at - begin : found;
        }
        assert_int_equal(found, want);
    }
}

TEST(h2_scan, settings_and_goaway_are_costly_with_many_streams)
{
    check(H2_STREAMS_LOOP, NGHTTP2_SETTINGS, 0, 0, 6, NONE);
    check(H2_STREAMS_LOOP + 1, NGHTTP2_SETTINGS, 0, 0, 6, 15);
    check(H2_STREAMS_LOOP + 1, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, 0, 9);
    check(FULL, NGHTTP2_GOAWAY, 0, 0, 40, 49);
    check(FULL, NGHTTP2_PING, 0, 0, 8, NONE);
}

TEST(h2_scan, a_new_stream_is_costly_when_the_table_is_full)
{
    check(FULL / 8, NGHTTP2_HEADERS, 0, 9, 20, NONE);
    check(FULL - 1, NGHTTP2_HEADERS, 0, 9, 20, NONE);
    check(FULL, NGHTTP2_HEADERS, 0, 9, 20, 9);
    check(FULL + 1, NGHTTP2_HEADERS, 0, 9, 20, NONE);
    check(2 * FULL, NGHTTP2_HEADERS, NGHTTP2_FLAG_PADDED, 9, 20, 10);
    check(32 * FULL, NGHTTP2_HEADERS, NGHTTP2_FLAG_PADDED | NGHTTP2_FLAG_PRIORITY, 9, 20, 15);
    check(FULL, NGHTTP2_HEADERS, NGHTTP2_FLAG_PRIORITY, 9, 4, NONE);
}

/* They may end their stream, which a worker must not do. */
TEST(h2_scan, trailers_are_never_costly)
{
    check(FULL, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_STREAM, LAST_STREAM, 0, NONE);
    check(FULL, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_STREAM, 1, 0, NONE);
}

TEST_MAIN(UNIT(h2_scan, settings_and_goaway_are_costly_with_many_streams),
    UNIT(h2_scan, a_new_stream_is_costly_when_the_table_is_full),
    UNIT(h2_scan, trailers_are_never_costly))
