/* The bytes of WebSocket. */
#include "ws_frame.h"

#include <errno.h>

#include "macros.h"
#include "unit.h"

static const uint8_t mask[4] = {0x37, 0xfa, 0x21, 0x3d};

/* Appends a frame of a client. */
static void frame(struct strbuf *out, uint8_t first, struct bytes payload)
{
    uint8_t head[WS_HEAD_BYTES_MAX];
    size_t n = ws_head(head, WS_TEXT, payload.len);

    head[0] = first;
    head[1] |= 0x80;
    strbuf_append(out, head, n);
    strbuf_append(out, mask, sizeof(mask));
    for (size_t i = 0; i < payload.len; i++) {
        strbuf_append_char(out, (char)(payload.data[i] ^ mask[i % 4]));
    }
}

/* Writes what ws_read returns: texts, each with | at its end, and control frames as <9 payload>. */
static int read_all(struct bytes in, size_t step, struct strbuf *ret)
{
    struct ws_reader r = {0};

    for (size_t at = 0; at < in.len;) {
        uint8_t text[WS_PART_BYTES_MAX];
        struct ws_part part;
        ssize_t n = ws_read(&r, bytes_make(in.data + at, MIN(step, in.len - at)), text, &part);

        if (n < 0) {
            return (int)n;
        }
        at += (size_t)n;
        if (part.kind >= WS_CLOSE) {
            strbuf_printf(ret, "<%d %.*s>", (int)part.kind, (int)part.data.len, (char *)text);
        } else {
            strbuf_append_bytes(ret, part.data);
            strbuf_append_str(ret, part.ends ? "|" : "");
        }
    }
    return ws_reader_is_waiting(&r) ? -EAGAIN : 0;
}

TEST(handshake, accepts_the_key_of_the_rfc)
{
    struct ws_offer o = {0};
    _cleanup_strbuf_ struct strbuf accept = {0};

    ws_offer_header(&o, BYTES_LITERAL("upgrade"), BYTES_LITERAL("WebSocket"));
    assert_true(o.is_websocket);
    assert_int_equal(ws_offer_accept(&o, &accept), -EBADMSG);
    ws_offer_header(&o, BYTES_LITERAL("sec-websocket-version"), BYTES_LITERAL("13"));
    assert_int_equal(ws_offer_accept(&o, &accept), -EBADMSG);
    ws_offer_header(
        &o, BYTES_LITERAL("sec-websocket-key"), BYTES_LITERAL("dGhlIHNhbXBsZSBub25jZQ=="));
    assert_int_equal(ws_offer_accept(&o, &accept), 0);
    assert_string_equal(strbuf_cstr(&accept), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    ws_offer_header(&o, BYTES_LITERAL("sec-websocket-version"), BYTES_LITERAL("8"));
    assert_int_equal(ws_offer_accept(&o, &accept), -EBADMSG);
}

TEST(reader, messages_may_arrive_in_pieces_of_any_size)
{
    _cleanup_strbuf_ struct strbuf in = {0}, want = {0}, large = {0};

    for (size_t i = 0; i < 70000; i++) {
        strbuf_append_char(&large, (char)('a' + i % 7));
    }
    frame(&in, 0x01, BYTES_LITERAL("two "));
    frame(&in, 0x89, BYTES_LITERAL("still there?"));
    frame(&in, 0x80, BYTES_LITERAL("frames"));
    frame(&in, 0x82, BYTES_LITERAL(""));
    frame(&in, 0x81, bytes_make(large.data, 300));
    frame(&in, 0x81, strbuf_bytes(&large));
    frame(&in, 0x88, BYTES_LITERAL(""));
    strbuf_append_str(&want, "two <9 still there?>frames||");
    strbuf_append(&want, large.data, 300);
    strbuf_append_char(&want, '|');
    strbuf_append_bytes(&want, strbuf_bytes(&large));
    strbuf_append_str(&want, "|<8 >");
    for (size_t step = 1; step < in.len * 2; step = step * 3 / 2 + 1) {
        _cleanup_strbuf_ struct strbuf got = {0};

        assert_int_equal(read_all(strbuf_bytes(&in), step, &got), 0);
        assert_true(bytes_eq(strbuf_bytes(&got), strbuf_bytes(&want)));
    }
}

TEST(reader, knows_that_something_is_missing)
{
    _cleanup_strbuf_ struct strbuf in = {0}, got = {0};

    frame(&in, 0x01, BYTES_LITERAL("first of two"));
    for (size_t n = 1; n <= in.len; n++) {
        assert_int_equal(read_all(bytes_make(in.data, n), n, &got), -EAGAIN);
    }
}

TEST(reader, refuses_wrong_frames)
{
    static const struct bytes wrong[] = {
        BYTES_LITERAL("\x81\x02{}"),           /* no mask */
        BYTES_LITERAL("\xc1\x80"),             /* compressed */
        BYTES_LITERAL("\x83\x80"),             /* unknown opcode */
        BYTES_LITERAL("\x8b\x80"),             /* the same */
        BYTES_LITERAL("\x80\x80"),             /* continues nothing */
        BYTES_LITERAL("\x09\x80"),             /* half a ping */
        BYTES_LITERAL("\x89\xfe"),             /* a large ping */
        BYTES_LITERAL("\x01\x80mask\x81\x80"), /* another message inside */
        BYTES_LITERAL("\x81\xff\x80\x00\x00\x00\x00\x00\x00\x00"
                      "mask"), /* a negative length */
    };

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        _cleanup_strbuf_ struct strbuf got = {0};

        assert_int_equal(read_all(wrong[i], 1, &got), -EBADMSG);
        assert_int_equal(read_all(wrong[i], wrong[i].len, &got), -EBADMSG);
    }
}

TEST(close, the_same_code_answers_it_unless_it_is_wrong)
{
    assert_int_equal(ws_close_answer(BYTES_LITERAL("")), 0);
    assert_int_equal(ws_close_answer(BYTES_LITERAL("\x03")), WS_CLOSE_PROTOCOL_ERROR);
    assert_int_equal(ws_close_answer(BYTES_LITERAL("\x03\xe8 bye")), WS_CLOSE_NORMAL);
    assert_int_equal(ws_close_answer(BYTES_LITERAL("\x03\xee")), WS_CLOSE_PROTOCOL_ERROR);
    assert_int_equal(ws_close_answer(BYTES_LITERAL("\x0f\xa0")), 4000);
}

TEST_MAIN(UNIT(handshake, accepts_the_key_of_the_rfc),
    UNIT(reader, messages_may_arrive_in_pieces_of_any_size),
    UNIT(reader, knows_that_something_is_missing), UNIT(reader, refuses_wrong_frames),
    UNIT(close, the_same_code_answers_it_unless_it_is_wrong))
