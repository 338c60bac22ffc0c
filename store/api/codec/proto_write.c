/* The buffer fills from its end. When it is full, a larger buffer replaces it. */
#include "proto_write.h"

enum { PBW_MIN = 128, WIRE_BYTES = 2 };

void pbw_init(struct pbw *w, size_t expect)
{
    *w = (struct pbw){.buf = buf_new(MAX(expect, (size_t)PBW_MIN))};
    w->at = w->buf->len;
}

void pbw_deinit(struct pbw *w)
{
    w->buf = buf_unref(w->buf);
    free(TAKE_PTR(w->values));
}

struct buf *pbw_take(struct pbw *w, size_t *ret_offset)
{
    decree_assert(w->n_values == 0);
    *ret_offset = w->at;
    return TAKE_PTR(w->buf);
}

void pbw_init_sharing(struct pbw *w, size_t expect, bool marked)
{
    pbw_init(w, expect);
    w->shares = true;
    w->marked = marked;
}

void pbw_move(struct pbw *w, struct segq *to)
{
    decree_assert(!w->marked);
    if (w->n_values == 0) {
        segq_append_buf(to, TAKE_PTR(w->buf), w->at);
        return;
    }
    /* Copies, since the buffer has unused room for the values. */
    for (size_t i = w->n_values; i > 0; i--) {
        const struct pbw_value *v = &w->values[i - 1];
        struct bytes before = bytes_make(pbw_view(w).data, pbw_view(w).len - v->behind);

        segq_append_buf(to, buf_copy(before), 0);
        segq_append_value(to, v->buf, NULL, v->buf->len);
        w->at += before.len;
    }
    segq_append_buf(to, buf_copy(pbw_view(w)), 0);
    pbw_deinit(w);
}

static void grow(struct pbw *w, size_t n)
{
    size_t size = pbw_view(w).len;
    struct buf *bigger = buf_new(MAX((size_t)w->buf->len * 2, size + n + PBW_MIN));

    memcpy(bigger->data + bigger->len - size, w->buf->data + w->at, size);
    buf_unref(w->buf);
    w->buf = bigger;
    w->at = bigger->len - size;
}

static inline uint8_t *reserve(struct pbw *w, size_t n)
{
    if (w->at < n) {
        grow(w, n);
    }
    w->at -= n;
    return w->buf->data + w->at;
}

void pbw_raw(struct pbw *w, struct bytes b)
{
    if (b.len != 0) {
        memcpy(reserve(w, b.len), b.data, b.len);
    }
}

void pbw_grpc_prefix(struct pbw *w, size_t len)
{
    uint8_t prefix[GRPC_PREFIX_BYTES] = {
        0, (uint8_t)(len >> 24), (uint8_t)(len >> 16), (uint8_t)(len >> 8), (uint8_t)len};

    pbw_raw(w, bytes_make(prefix, sizeof(prefix)));
}

void pbw_varint(struct pbw *w, uint64_t v)
{
    uint8_t *p = reserve(w, (size_t)(63 - __builtin_clzll(v | 1)) / 7 + 1);

    for (; v >= 0x80; v >>= 7) {
        *p++ = (uint8_t)(v | 0x80);
    }
    *p = (uint8_t)v;
}

static void tag(struct pbw *w, unsigned field, unsigned wire)
{
    pbw_varint(w, (uint64_t)field << 3 | wire);
}

void pbw_u64(struct pbw *w, unsigned field, uint64_t v)
{
    if (v != 0) {
        pbw_varint(w, v);
        tag(w, field, 0);
    }
}

void pbw_bytes_item(struct pbw *w, unsigned field, struct bytes b)
{
    pbw_raw(w, b);
    pbw_varint(w, b.len);
    tag(w, field, WIRE_BYTES);
}

void pbw_bytes(struct pbw *w, unsigned field, struct bytes b)
{
    if (b.len != 0) {
        pbw_bytes_item(w, field, b);
    }
}

void pbw_value(struct pbw *w, unsigned field, struct bytes b, struct buf *shared)
{
    if (shared == NULL || !w->shares) {
        pbw_bytes(w, field, b);
        return;
    }
    decree_assert(b.data == shared->data && b.len == shared->len);
    w->values = xgrow_list(w->values, w->n_values, sizeof(*w->values));
    w->values[w->n_values] = (struct pbw_value){shared, pbw_view(w).len};
    pbw_varint(w, w->marked ? w->n_values : b.len);
    tag(w, field, w->marked ? PBW_VALUE_MARK : WIRE_BYTES);
    w->elsewhere += w->marked ? 0 : b.len;
    w->n_values++;
}

void pbw_message(struct pbw *w, unsigned field, size_t mark)
{
    decree_assert(pbw_size(w) >= mark);
    pbw_varint(w, pbw_size(w) - mark);
    tag(w, field, WIRE_BYTES);
}

void pbw_set_gaps(struct pbw *w, struct pbw_gap *gaps, size_t n, bool marked)
{
    w->gaps = gaps;
    w->n_gaps = n;
    w->marked = marked;
}

void pbw_gap(struct pbw *w, unsigned field)
{
    struct pbw_gap *gap;

    decree_assert(w->n_gaps > 0);
    gap = &w->gaps[--w->n_gaps];
    decree_assert(gap->bytes == 0 || gap->field == field);
    gap->field = field;
    gap->at = pbw_view(w).len; /* counted from the end, since the beginning is not known yet */
    if (gap->bytes == 0) {
        return;
    }
    if (w->marked) {
        pbw_varint(w, w->n_gaps);
        tag(w, field, PBW_MARK);
    } else {
        w->elsewhere += gap->bytes;
    }
}

void pbw_place_gaps(const struct pbw *w, struct pbw_gap *gaps, size_t n)
{
    decree_assert(w->n_gaps == 0);
    for (size_t i = 0; i < n; i++) {
        gaps[i].at = pbw_view(w).len - gaps[i].at;
    }
}
