/* Encodes frames, and finds them in a stream of bytes. */
#include "peer_frame.h"

#include "codec.h"
#include "crc32c.h"
#include "err.h"

/* Memory kept between frames. A larger buffer, for a burst, is freed. */
enum { READER_KEEP_BYTES = 256 << 10 };

size_t peer_frame_body_bytes(struct buf *const *parts, size_t n_parts)
{
    size_t len = 0;

    for (size_t i = 0; i < n_parts; i++) {
        len += parts[i]->len;
    }
    return len;
}

/* The same large entry goes to all followers. */
static uint32_t add_part(uint32_t crc, struct buf *part, struct peer_frame_memo *memo)
{
    if (memo == NULL || part->len < PEER_FRAME_LARGE_BYTES) {
        return crc32c(crc, part->data, part->len);
    }
    if (memo->part != part) {
        buf_unref(memo->part);
        *memo = (struct peer_frame_memo){buf_ref(part), crc32c(0, part->data, part->len)};
    }
    return crc32c_combine(crc, memo->crc, part->len);
}

void peer_frame_head(struct buf *const *parts, size_t n_parts, struct peer_frame_memo *memo,
    uint8_t head[PEER_FRAME_HEAD])
{
    size_t len = peer_frame_body_bytes(parts, n_parts);
    uint32_t crc;

    decree_assert(len <= PEER_FRAME_BYTES_MAX);
    put_u32(head, (uint32_t)len);
    crc = crc32c(0, head, 4);
    for (size_t i = 0; i < n_parts; i++) {
        crc = add_part(crc, parts[i], memo);
    }
    put_u32(head + 4, crc);
}

void peer_frame_write(
    struct peer_conn *c, struct buf *const *parts, size_t n_parts, struct peer_frame_memo *memo)
{
    _cleanup_buf_ struct buf *head = buf_new(PEER_FRAME_HEAD);

    peer_frame_head(parts, n_parts, memo, head->data);
    peer_conn_write(c, head);
    for (size_t i = 0; i < n_parts; i++) {
        peer_conn_write(c, parts[i]);
    }
}

void peer_frame_reader_deinit(struct peer_frame_reader *r)
{
    strbuf_deinit(&r->buf);
    buf_unref(r->large);
    buf_unref(r->whole);
    *r = (struct peer_frame_reader){0};
}

/* Returns the bytes that belong to later frames. */
static struct bytes fill_large(struct peer_frame_reader *r, struct bytes b)
{
    size_t n = MIN(b.len, r->large->len - r->filled);

    memcpy(r->large->data + r->filled, b.data, n);
    r->crc = crc32c(r->crc, b.data, n);
    r->filled += n;
    return bytes_skip(b, n);
}

/* The reader's buffer ends within the body of the frame with this head. */
static void begin_large(struct peer_frame_reader *r, const uint8_t *head)
{
    r->large = buf_new(get_u32(head));
    r->filled = 0;
    r->crc = crc32c(0, head, 4);
    r->stated_crc = get_u32(head + 4);
    (void)fill_large(r, bytes_skip(strbuf_bytes(&r->buf), r->at + PEER_FRAME_HEAD));
    r->at = r->buf.len;
}

static int take_large(struct peer_frame_reader *r, struct bytes *ret_body)
{
    if (r->filled < r->large->len) {
        return PEER_FRAME_NONE;
    }
    if (r->crc != r->stated_crc) {
        return DECREE_EBAD_REQUEST;
    }
    r->whole = TAKE_PTR(r->large);
    *ret_body = buf_bytes(r->whole);
    return PEER_FRAME_READY;
}

void peer_frame_reader_add(struct peer_frame_reader *r, struct bytes b)
{
    size_t left = r->buf.len - r->at;

    if (r->large != NULL && b.len != 0) {
        b = fill_large(r, b);
    }
    if (left == 0) {
        if (r->buf.cap > READER_KEEP_BYTES) {
            strbuf_deinit(&r->buf);
        }
        strbuf_clear(&r->buf);
        r->at = 0;
    } else if (r->at != 0) {
        memmove(r->buf.data, r->buf.data + r->at, left);
        r->buf.len = left;
        r->at = 0;
    }
    strbuf_append_bytes(&r->buf, b);
}

int peer_frame_reader_next(struct peer_frame_reader *r, struct bytes *ret_body)
{
    size_t left = r->buf.len - r->at;
    const uint8_t *p;
    uint32_t len;

    r->whole = buf_unref(r->whole);
    if (r->large != NULL) {
        return take_large(r, ret_body);
    }
    if (left < PEER_FRAME_HEAD) {
        return PEER_FRAME_NONE;
    }
    p = r->buf.data + r->at;
    len = get_u32(p);
    if (len > PEER_FRAME_BYTES_MAX) {
        return DECREE_EBAD_REQUEST;
    }
    if (left - PEER_FRAME_HEAD < len) {
        if (len >= PEER_FRAME_LARGE_BYTES) {
            begin_large(r, p);
        }
        return PEER_FRAME_NONE;
    }
    if (crc32c(crc32c(0, p, 4), p + PEER_FRAME_HEAD, len) != get_u32(p + 4)) {
        return DECREE_EBAD_REQUEST;
    }
    *ret_body = bytes_make(p + PEER_FRAME_HEAD, len);
    r->at += PEER_FRAME_HEAD + len;
    return PEER_FRAME_READY;
}
