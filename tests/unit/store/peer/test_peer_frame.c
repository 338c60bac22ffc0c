/* The frames of a link. */
#include "codec.h"
#include "peer_frame.h"
#include "unit.h"

static void frame(struct strbuf *out, struct bytes body)
{
    struct buf *b = buf_copy(body);
    uint8_t head[PEER_FRAME_HEAD];

    peer_frame_head(&b, 1, NULL, head);
    strbuf_append(out, head, sizeof(head));
    strbuf_append_bytes(out, body);
    buf_unref(b);
}

TEST(frame, frames_may_arrive_in_parts_of_any_size)
{
    for (size_t step = 1; step < 40; step++) {
        _cleanup_strbuf_ struct strbuf s = {0};
        struct peer_frame_reader r = {0};
        struct bytes body;
        size_t n = 0;

        frame(&s, BYTES_LITERAL("one"));
        frame(&s, BYTES_LITERAL(""));
        frame(&s, BYTES_LITERAL("three three"));
        for (size_t at = 0; at < s.len; at += step) {
            static const char *const want[] = {"one", "", "three three"};

            peer_frame_reader_add(&r, bytes_make(s.data + at, MIN(step, s.len - at)));
            while (peer_frame_reader_next(&r, &body) == PEER_FRAME_READY) {
                assert_true(n < 3);
                assert_true(bytes_eq(body, bytes_str(want[n])));
                n++;
            }
        }
        assert_int_equal(n, 3);
        peer_frame_reader_deinit(&r);
    }
}

TEST(frame, every_flipped_bit_is_found)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    frame(&s, BYTES_LITERAL("a body of some bytes"));
    for (size_t bit = 0; bit < s.len * 8; bit++) {
        struct peer_frame_reader r = {0};
        struct bytes body;

        s.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        peer_frame_reader_add(&r, strbuf_bytes(&s));
        /* With a greater length, the reader waits for bytes which would have to match the checksum.
         */
        assert_int_not_equal(peer_frame_reader_next(&r, &body), PEER_FRAME_READY);
        s.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        peer_frame_reader_deinit(&r);
    }
}

/* Returns the number of intact frames, or the error. All but the second have this body. */
static int read_in_steps(struct bytes stream, size_t step, struct bytes large)
{
    struct peer_frame_reader r = {0};
    struct bytes body;
    int n = 0, rc = 0;

    for (size_t at = 0; at < stream.len && rc >= 0; at += step) {
        peer_frame_reader_add(&r, bytes_make(stream.data + at, MIN(step, stream.len - at)));
        while ((rc = peer_frame_reader_next(&r, &body)) == PEER_FRAME_READY) {
            assert_true(bytes_eq(body, ++n == 2 ? BYTES_LITERAL("small") : large));
            assert_true(n == 2 ? r.whole == NULL : r.whole->data == body.data);
        }
    }
    peer_frame_reader_deinit(&r);
    return rc < 0 ? rc : n;
}

TEST(frame, a_large_frame_gets_a_buffer_of_its_own_and_is_checked)
{
    _cleanup_buf_ struct buf *large = buf_new(PEER_FRAME_LARGE_BYTES + 5);
    _cleanup_strbuf_ struct strbuf s = {0};
    struct peer_frame_memo memo = {0};

    for (size_t i = 0; i < large->len; i++) {
        large->data[i] = (uint8_t)(i * i >> 5);
    }
    frame(&s, buf_bytes(large));
    frame(&s, BYTES_LITERAL("small"));
    for (int i = 0; i < 2; i++) {
        peer_frame_head(&large, 1, &memo, strbuf_reserve(&s, PEER_FRAME_HEAD));
        s.len += PEER_FRAME_HEAD;
        strbuf_append_bytes(&s, buf_bytes(large));
    }
    buf_unref(memo.part);
    for (size_t step = 1; step < PEER_FRAME_LARGE_BYTES; step = step * 3 + 1) {
        assert_int_equal(read_in_steps(strbuf_bytes(&s), step, buf_bytes(large)), 4);
        s.data[s.len - step] ^= 1;
        assert_int_equal(
            read_in_steps(strbuf_bytes(&s), step, buf_bytes(large)), DECREE_EBAD_REQUEST);
        s.data[s.len - step] ^= 1;
    }
}

TEST(frame, a_length_beyond_the_limit_ends_the_link_at_once)
{
    struct peer_frame_reader r = {0};
    struct bytes body;
    uint8_t head[PEER_FRAME_HEAD] = {0};

    put_u32(head, PEER_FRAME_BYTES_MAX + 1);
    peer_frame_reader_add(&r, bytes_make(head, sizeof(head)));
    assert_int_equal(peer_frame_reader_next(&r, &body), DECREE_EBAD_REQUEST);
    peer_frame_reader_deinit(&r);
}

TEST_MAIN(UNIT(frame, a_large_frame_gets_a_buffer_of_its_own_and_is_checked),
    UNIT(frame, frames_may_arrive_in_parts_of_any_size), UNIT(frame, every_flipped_bit_is_found),
    UNIT(frame, a_length_beyond_the_limit_ends_the_link_at_once))
