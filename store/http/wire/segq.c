/* A ring of segments. Each segment is a piece of a reference-counted buffer. Small pieces fill the
 * last buffer, which only this queue appends to. */
#include "segq.h"

enum {
    COPY_MAX = 1024,       /* up to this size a copy is cheaper than a segment */
    CHUNK_MIN = 1024,      /* the first common buffer of a run: malloc is quick up to this size */
    CHUNK_MAX = 16 * 1024, /* further buffers of the run grow up to this size */
};

/* A large value, in a form of its own for each reply or event. */
struct segq_value {
    uint32_t refs; /* of queues */
    struct buf *source;
    segq_coder coder;
    size_t coded;        /* bytes of the source that have become pieces */
    struct buf **pieces; /* owned; made while several queues had the value */
    size_t n_pieces;
};

static void seg_ref(const struct seg *s)
{
    if (s->value != NULL) {
        s->value->refs++;
    } else {
        buf_ref(s->buf);
    }
}

static void seg_unref(const struct seg *s)
{
    struct segq_value *v = s->value;

    buf_unref(s->buf);
    if (v != NULL && --v->refs == 0) {
        for (size_t i = 0; i < v->n_pieces; i++) {
            buf_unref(v->pieces[i]);
        }
        free(v->pieces);
        buf_unref(v->source);
        free(v);
    }
}

static struct seg *seg_at(const struct segq *q, size_t i)
{
    return &q->segs[(q->head + i) & (q->cap - 1)];
}

/* Queues that share a buffer, such as the events of many watchers, also share its size. The giver
 * of the buffer has a reference as well, which does not count. */
static size_t share_of(size_t bytes, uint32_t refs)
{
    return bytes / MAX(refs - 1, 1u);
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
        seg_unref(seg_at(q, --q->n));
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
    size_t held = share_of(buf_consume->len, buf_consume->refs);

    push(q, (struct seg){.buf = buf_consume, .at = at, .len = end - at, .held = held});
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

static size_t text_len(struct bytes rest, segq_coder coder)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    size_t len = 0;

    while (rest.len > 0) {
        rest = bytes_skip(rest, coder(&text, rest));
        len += text.len;
        strbuf_clear(&text);
    }
    return len;
}

void segq_append_value(struct segq *q, struct buf *value, segq_coder coder, size_t len)
{
    struct segq_value *v = xmalloc(sizeof(*v));
    size_t at_least = MAX(len, (size_t)value->len);

    decree_assert(value->len > 0 && (coder != NULL || len == value->len));
    *v = (struct segq_value){.refs = 1, .source = buf_ref(value), .coder = coder};
    len = len != SEGQ_LEN_UNKNOWN ? len : text_len(buf_bytes(value), coder);
    push(q, (struct seg){.value = v, .len = len, .held = at_least});
}

void segq_append_in_text(
    struct segq *q, struct strbuf *text, struct buf *value, segq_coder coder, size_t len)
{
    segq_append_buf(q, buf_copy(strbuf_bytes(text)), 0);
    strbuf_clear(text);
    segq_append_value(q, value, coder, len);
}

/* The caller gets the segment's reference. */
static struct seg pop_front(struct segq *q)
{
    struct seg first = *seg_at(q, 0);

    q->bytes -= first.len;
    q->held -= first.held;
    q->head = (q->head + 1) & (q->cap - 1);
    if (--q->n == 0) {
        q->open = NULL;
    }
    return first;
}

void segq_consume(struct segq *q, size_t n)
{
    decree_assert(n <= q->bytes);
    q->bytes -= n;
    while (n > 0) {
        struct seg *first = seg_at(q, 0);
        size_t part = MIN(n, first->len);

        decree_assert(first->value == NULL || part == first->len);
        first->at += part;
        first->len -= part;
        n -= part;
        if (first->len == 0) {
            struct seg done = pop_front(q);

            seg_unref(&done);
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

void segq_share_in_line(struct segq *q, struct buf *buf)
{
    segq_share(q, buf, 0, buf->len);
    if (buf->len > COPY_MAX) {
        seg_at(q, q->n - 1)->is_spliced = true;
    }
}

void segq_share_all(struct segq *to, const struct segq *from)
{
    for (size_t i = 0; i < from->n; i++) {
        struct seg s = *seg_at(from, i);

        if (s.value == NULL) {
            segq_share(to, s.buf, s.at, s.at + s.len);
        } else {
            seg_ref(&s);
            s.held = share_of(s.len, s.value->refs);
            push(to, s);
        }
    }
}

/* Returns a reference to the piece with this number. All earlier pieces have been made. */
static struct buf *piece_of(struct segq_value *v, size_t number)
{
    struct strbuf text;
    struct buf *piece;

    if (v->coder == NULL || number < v->n_pieces) {
        return buf_ref(v->coder == NULL ? v->source : v->pieces[number]);
    }
    text = strbuf_begin_buf(0);
    v->coded += v->coder(&text, bytes_skip(buf_bytes(v->source), v->coded));
    piece = strbuf_take_buf(&text);
    if (v->refs > 1) {
        decree_assert(number == v->n_pieces);
        v->pieces = xgrow_list(v->pieces, v->n_pieces, sizeof(struct buf *));
        v->pieces[v->n_pieces++] = buf_ref(piece);
    }
    return piece;
}

/* Puts the next piece of the first segment in front of the rest. The last piece takes its place. */
static void code_front(struct segq *q)
{
    struct seg *rest = seg_at(q, 0), piece = {.buf = piece_of(rest->value, rest->at)};

    piece.len = piece.buf->len;
    decree_assert(piece.len > 0 && piece.len <= rest->len);
    if (piece.len == rest->len) {
        piece.held = rest->held;
        seg_unref(rest);
        *rest = piece;
        return;
    }
    rest->at++;
    rest->len -= piece.len;
    q->bytes -= piece.len;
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

        if (seg_at(from, 0)->value != NULL) {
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
            decree_assert(first.value == NULL);
            segq_share(to, first.buf, first.at, first.at + part);
            segq_consume(from, part);
        } else {
            first = pop_front(from); /* touches no buffer: a long list is not in the cache */
            first.is_spliced = true;
            push(to, first);
        }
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
        const uint8_t *begin = s->value == NULL && !s->is_spliced ? s->buf->data + s->at : NULL;
        const uint8_t *end = begin != NULL ? memchr(begin, '\n', s->len) : NULL;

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

        decree_assert(s->value == NULL);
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

        decree_assert(s->value == NULL);
        views[i] = (uv_buf_t){.base = (char *)s->buf->data + s->at, .len = s->len};
    }
    return n;
}
