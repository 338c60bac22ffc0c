/* A ring of segments. Each segment is a piece of a reference-counted buffer. Small pieces fill the
 * last buffer, which only this queue appends to. */
#include "segq.h"

enum {
    COPY_MAX = 1024,       /* up to this size a copy is cheaper than a segment */
    CHUNK_MIN = 1024,      /* the first common buffer of a queue: malloc is quick up to this size */
    CHUNK_MAX = 16 * 1024, /* further buffers grow with the queue up to this size */
};

static struct seg *seg_at(const struct segq *q, size_t i)
{
    return &q->segs[(q->head + i) & (q->cap - 1)];
}

/* Queues that share a buffer, such as the events of many watchers, also share its size. The giver
 * of the buffer has a reference as well, which does not count. */
static size_t share_of(const struct buf *buf)
{
    return buf->len / MAX(buf->refs - 1, 1u);
}

static void push(struct segq *q, struct seg seg)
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
    *seg_at(q, q->n - 1) = seg;
    q->bytes += seg.end - seg.at;
    q->held += seg.held;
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
    struct seg *last;

    if (n == 0) {
        return;
    }
    if (q->open == NULL || q->open->len - seg_at(q, q->n - 1)->end < n) {
        q->open = buf_new(MAX(n, MIN(CHUNK_MIN + 4 * q->bytes, (size_t)CHUNK_MAX)));
        push(q, (struct seg){q->open, 0, 0, q->open->len});
    }
    last = seg_at(q, q->n - 1);
    last->end += n;
    q->bytes += n;
    memcpy(q->open->data + last->end - n, p, n);
}

void segq_append_buf(struct segq *q, struct buf *buf_consume, size_t at)
{
    decree_assert(at <= buf_consume->len);
    if (at == buf_consume->len) {
        buf_unref(buf_consume);
        return;
    }
    q->open = NULL;
    push(q, (struct seg){buf_consume, at, buf_consume->len, share_of(buf_consume)});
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
        size_t part = MIN(n, first->end - first->at);

        first->at += part;
        n -= part;
        if (first->at == first->end) {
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
        q->open = NULL;
        push(q, (struct seg){buf_ref(buf), at, end, share_of(buf)});
    }
}

void segq_move(struct segq *to, struct segq *from, size_t n)
{
    decree_assert(n <= from->bytes);
    while (n > 0) {
        struct seg *first = seg_at(from, 0);
        size_t part = MIN(n, first->end - first->at);

        segq_share(to, first->buf, first->at, first->at + part);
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
        const uint8_t *begin = s->buf->data + s->at, *end = memchr(begin, '\n', s->end - s->at);

        if (end != NULL) {
            *ret_text = n + (size_t)(end - begin);
            return *ret_text + 1;
        }
        n += s->end - s->at;
    }
    *ret_text = n;
    return n;
}

struct bytes segq_front(const struct segq *q, uint8_t *scratch, size_t size)
{
    size_t n = 0;

    for (size_t i = 0; i < q->n && n < size; i++) {
        const struct seg *s = seg_at(q, i);
        size_t part = MIN(s->end - s->at, size - n);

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

        views[i] = uv_buf_init((char *)s->buf->data + s->at, (unsigned)(s->end - s->at));
    }
    return n;
}
