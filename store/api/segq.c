/* A ring of segments. Each segment is a piece of a reference-counted buffer. Small pieces fill the
 * last buffer, which only this queue appends to. */
#include "segq.h"

enum {
    COPY_MAX = 1024,       /* up to this size a copy is cheaper than a segment */
    CHUNK_MIN = 1024,      /* the first common buffer of a run: malloc is quick up to this size */
    CHUNK_MAX = 16 * 1024, /* further buffers of the run grow up to this size */
};

static struct seg *seg_at(const struct segq *q, size_t i)
{
    return &q->segs[(q->head + i) & (q->cap - 1)];
}

/* Queues that share a buffer, such as the events of many watchers, also share its size. The giver
 * of the buffer has a reference as well, which does not count. */
static size_t share_of(const struct buf *buf, size_t bytes)
{
    return bytes / MAX(buf->refs - 1, 1u);
}

/* Counts a segment, and makes room for it at both ends of the ring. */
static void count_in(struct segq *q, const struct seg *seg)
{
    if (q->n == q->cap) {
        size_t cap = q->cap != 0 ? q->cap * 2 : 4;
        struct seg *segs = xreallocarray(NULL, cap, sizeof(*segs));

        for (size_t i = 0; i < q->n; i++) {
            segs[i] = *seg_at(q, i);
        }
        free(q->segs);
        q->segs = segs;
        q->cap = cap;
        q->head = 0;
    }
    q->n++;
    q->bytes += seg->len;
    q->held += seg->held;
}

static void push(struct segq *q, struct seg seg)
{
    count_in(q, &seg);
    *seg_at(q, q->n - 1) = seg;
    q->open = NULL;
}

void segq_clear(struct segq *q)
{
    while (q->n > 0) {
        buf_unref(seg_at(q, --q->n)->buf);
    }
    q->open = NULL;
    q->bytes = q->held = 0;
}

void segq_deinit(struct segq *q)
{
    segq_clear(q);
    free(q->segs);
    *q = (struct segq){0};
}

void segq_append(struct segq *q, const void *p, size_t n)
{
    struct seg *last = q->open != NULL ? seg_at(q, q->n - 1) : NULL;

    if (n == 0) {
        return;
    }
    if (last == NULL || last->buf->len - last->at - last->len < n) {
        size_t grown = CHUNK_MIN + (last != NULL ? 4 * (size_t)last->buf->len : 0);
        struct buf *chunk = buf_new(MAX(n, MIN(grown, (size_t)CHUNK_MAX)));

        push(q, (struct seg){.buf = chunk, .held = chunk->len});
        q->open = chunk;
        last = seg_at(q, q->n - 1);
    }
    memcpy(last->buf->data + last->at + last->len, p, n);
    last->len += n;
    q->bytes += n;
}

static void push_buf(struct segq *q, struct buf *buf_consume, size_t at, size_t end)
{
    push(q, (struct seg){buf_consume, at, end - at, share_of(buf_consume, buf_consume->len), NULL});
}

void segq_append_buf(struct segq *q, struct buf *buf_consume, size_t at)
{
    decree_assert(at <= buf_consume->len);
    if (at == buf_consume->len) {
        buf_unref(buf_consume);
    } else {
        push_buf(q, buf_consume, at, buf_consume->len);
    }
}

void segq_append_value(struct segq *q, struct buf *value, segq_coder coder, size_t len)
{
    decree_assert(value->len > 0 && (coder != NULL || len == value->len));
    push(q, (struct seg){buf_ref(value), 0, len, len, coder});
}

void segq_append_in_text(
    struct segq *q, struct strbuf *text, struct buf *value, segq_coder coder, size_t len)
{
    segq_append_buf(q, buf_copy(strbuf_bytes(text)), 0);
    strbuf_clear(text);
    segq_append_value(q, value, coder, len);
}

static void pop_front(struct segq *q)
{
    q->held -= seg_at(q, 0)->held;
    buf_unref(seg_at(q, 0)->buf);
    q->head = (q->head + 1) & (q->cap - 1);
    if (--q->n == 0) {
        q->open = NULL;
    }
}

void segq_consume(struct segq *q, size_t n)
{
    decree_assert(n <= q->bytes);
    q->bytes -= n;
    while (n > 0) {
        struct seg *first = seg_at(q, 0);
        size_t part = MIN(n, first->len);

        decree_assert(first->coder == NULL || part == first->len);
        first->at += part;
        first->len -= part;
        n -= part;
        if (first->len == 0) {
            pop_front(q);
        }
    }
}

void segq_share(struct segq *q, struct buf *buf, size_t at, size_t end)
{
    decree_assert(at <= end && end <= buf->len);
    if (end - at <= COPY_MAX) {
        segq_append(q, buf->data + at, end - at);
    } else {
        push_buf(q, buf_ref(buf), at, end);
    }
}

void segq_share_all(struct segq *to, const struct segq *from)
{
    for (size_t i = 0; i < from->n; i++) {
        struct seg s = *seg_at(from, i);

        if (s.coder == NULL) {
            segq_share(to, s.buf, s.at, s.at + s.len);
        } else {
            s.held = share_of(s.buf, s.len);
            buf_ref(s.buf);
            push(to, s);
        }
    }
}

/* Puts the text for the beginning of the first segment in front of the rest. */
static void code_front(struct segq *q)
{
    struct seg *value = seg_at(q, 0), piece = {0};
    struct strbuf text = strbuf_begin_buf(0);

    value->at += value->coder(&text, bytes_skip(buf_bytes(value->buf), value->at));
    piece.buf = strbuf_take_buf(&text);
    piece.len = piece.held = piece.buf->len;
    decree_assert(piece.len > 0 && piece.len <= value->len);
    value->len -= piece.len;
    q->bytes -= piece.len;
    decree_assert((value->len == 0) == (value->at == value->buf->len));
    if (value->len == 0) {
        pop_front(q);
    }
    count_in(q, &piece);
    q->head = (q->head - 1) & (q->cap - 1);
    *seg_at(q, 0) = piece;
}

void segq_move(struct segq *to, struct segq *from, size_t n)
{
    decree_assert(n <= from->bytes);
    while (n > 0) {
        const struct seg *first;
        size_t part;

        if (seg_at(from, 0)->coder != NULL) {
            code_front(from);
        }
        first = seg_at(from, 0);
        part = MIN(n, first->len);
        segq_share(to, first->buf, first->at, first->at + part);
        segq_consume(from, part);
        n -= part;
    }
}

void segq_splice(struct segq *to, struct segq *from, size_t n)
{
    decree_assert(n <= from->bytes);
    while (n > 0) {
        struct seg first = *seg_at(from, 0);
        size_t part = MIN(n, first.len);

        if (part < first.len) {
            decree_assert(first.coder == NULL);
            segq_share(to, first.buf, first.at, first.at + part);
        } else {
            buf_ref(first.buf);
            push(to, first);
        }
        segq_consume(from, part);
        n -= part;
    }
}

size_t segq_memory(const struct segq *q)
{
    const struct buf *before = NULL;
    size_t sum = 0;

    for (size_t i = 0; i < q->n; i++) {
        const struct buf *buf = seg_at(q, i)->buf;

        sum += buf != before ? buf->len / buf->refs : 0;
        before = buf;
    }
    return sum;
}

size_t segq_line(const struct segq *q, size_t *ret_text)
{
    size_t n = 0;

    for (size_t i = 0; i < q->n; i++) {
        const struct seg *s = seg_at(q, i);
        const uint8_t *begin = s->buf->data + s->at;
        const uint8_t *end = s->coder == NULL ? memchr(begin, '\n', s->len) : NULL;

        if (end != NULL) {
            *ret_text = n + (size_t)(end - begin);
            return *ret_text + 1;
        }
        n += s->len;
    }
    *ret_text = n;
    return n;
}

struct bytes segq_front(const struct segq *q, uint8_t *scratch, size_t size)
{
    size_t n = 0;

    for (size_t i = 0; i < q->n && n < size; i++) {
        const struct seg *s = seg_at(q, i);
        size_t part = MIN(s->len, size - n);

        decree_assert(s->coder == NULL);
        if (i == 0 && (part == size || q->n == 1)) {
            return bytes_make(s->buf->data + s->at, part);
        }
        memcpy(scratch + n, s->buf->data + s->at, part);
        n += part;
    }
    return bytes_make(scratch, n);
}

unsigned segq_views(const struct segq *q, uv_buf_t *views, unsigned max)
{
    unsigned n = (unsigned)MIN(q->n, (size_t)max);

    for (unsigned i = 0; i < n; i++) {
        struct seg *s = seg_at(q, i);

        decree_assert(s->coder == NULL);
        views[i] = (uv_buf_t){.base = (char *)s->buf->data + s->at, .len = s->len};
    }
    return n;
}
