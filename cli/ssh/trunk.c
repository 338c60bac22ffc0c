/* A slow reader must not stop the other streams, as with `decree watch | less`. So each end takes
 * all frames at once, and a sender needs credit, which returns when the socket has taken the bytes.
 *
 * Both ends use poll, since the command's end runs in a forked process, where libuv is unsafe. */
#include "trunk.h"

#include <errno.h>
#include <unistd.h>

#include "clock.h"

enum {
    READ_BYTES = 256 * 1024,
    OUT_BYTES_USUAL = 64 * 1024,         /* then the streams wait for the link */
    QUEUED_BYTES_MAX = 64 * 1024 * 1024, /* in all queues; then the link waits too */
    CREDIT_STEP_BYTES = CONNECT_WINDOW_BYTES / 16,
};

enum { SLOT_IN, SLOT_OUT, SLOT_STREAMS }; /* in the list for poll */

static void drop_front(struct strbuf *s, size_t n)
{
    if (n > 0) {
        memmove(s->data, s->data + n, s->len - n);
        s->len -= n;
    }
}

/* Returns the number of bytes, which may be 0; or -EPIPE. */
static ssize_t write_some(int fd, struct strbuf *queue)
{
    const ssize_t n = write(fd, queue->data, queue->len);

    if (n < 0) {
        return errno == EAGAIN ? 0 : -EPIPE;
    }
    drop_front(queue, (size_t)n);
    return n;
}

/* The same. The end of the input counts as -EPIPE. */
static ssize_t read_some(int fd, void *to, size_t room)
{
    const ssize_t n = read(fd, to, room);

    if (n < 0 && errno == EAGAIN) {
        return 0;
    }
    return n > 0 ? n : -EPIPE;
}

/* ---- streams ---- */

void trunk_send(struct trunk *t, struct frame frame)
{
    frame_write(frame, &t->out);
}

struct trunk_stream *trunk_find(const struct trunk *t, uint32_t id)
{
    for (size_t i = 0; i < t->n_streams; i++) {
        if (t->streams[i]->id == id) {
            return t->streams[i];
        }
    }
    return NULL;
}

struct trunk_stream *trunk_add(struct trunk *t, uint32_t id, int fd)
{
    struct trunk_stream *s;

    if (t->n_streams == TRUNK_STREAMS_MAX || trunk_find(t, id) != NULL) {
        return NULL;
    }
    s = xcalloc(1, sizeof(*s));
    *s = (struct trunk_stream){.id = id, .fd = fd, .credit = CONNECT_WINDOW_BYTES};
    t->streams[t->n_streams++] = s;
    return s;
}

void trunk_close(struct trunk *t, struct trunk_stream *s)
{
    size_t i = 0;

    if (!s->is_closed) {
        trunk_send(t, (struct frame){.type = FRAME_CLOSE, .stream = s->id});
    }
    while (t->streams[i] != s) {
        i++;
    }
    t->streams[i] = t->streams[--t->n_streams];
    if (s->fd >= 0) {
        (void)close(s->fd);
    }
    strbuf_deinit(&s->pending);
    free(s);
}

void trunk_deinit(struct trunk *t)
{
    while (t->n_streams > 0) {
        trunk_close(t, t->streams[0]);
    }
    strbuf_deinit(&t->in);
    strbuf_deinit(&t->out);
}

/* Bytes for a socket that takes no more are dropped. Its last words can still be read. */
static void write_stream(struct trunk *t, struct trunk_stream *s)
{
    const ssize_t n = write_some(s->fd, &s->pending);

    s->n_delivered += n >= 0 ? (size_t)n : s->pending.len;
    if (n < 0) {
        strbuf_clear(&s->pending);
    }
    if (s->n_delivered >= CREDIT_STEP_BYTES) {
        trunk_send(t, (struct frame){FRAME_CREDIT, s->id, .number = (uint32_t)s->n_delivered});
        s->n_delivered = 0;
    }
}

/* Returns false at the end of the socket. */
static bool read_stream(struct trunk *t, struct trunk_stream *s)
{
    uint8_t chunk[CONNECT_PAYLOAD_BYTES_MAX];
    const ssize_t n = read_some(s->fd, chunk, MIN(sizeof(chunk), (size_t)s->credit));

    if (n > 0) {
        s->credit -= (uint64_t)n;
        trunk_send(t, (struct frame){FRAME_DATA, s->id, .payload = bytes_make(chunk, (size_t)n)});
    }
    return n >= 0;
}

static void serve_stream(struct trunk *t, struct trunk_stream *s, struct pollfd ready)
{
    const bool may_read = (ready.events & POLLIN) != 0 && (ready.revents & ~POLLOUT) != 0;

    if (s->fd >= 0 && s->pending.len > 0) {
        write_stream(t, s);
    }
    if (may_read && !read_stream(t, s)) {
        trunk_close(t, s);
    }
}

/* poll reports a hang-up even without events, and skips only a negative descriptor. */
static struct pollfd slot_of(int fd, bool reads, bool writes)
{
    const short events = (short)((reads ? POLLIN : 0) | (writes ? POLLOUT : 0));

    return (struct pollfd){.fd = events != 0 ? fd : -1, .events = events};
}

static bool may_send(const struct trunk *t, const struct trunk_stream *s)
{
    return !s->is_closed && s->credit > 0 && t->out.len < OUT_BYTES_USUAL;
}

static void end_closed_streams(struct trunk *t)
{
    for (size_t i = t->n_streams; i > 0; i--) {
        struct trunk_stream *s = t->streams[i - 1];

        if (s->is_closed && (s->pending.len == 0 || s->fd < 0)) {
            trunk_close(t, s);
        }
    }
}

/* ---- the link ---- */

/* A frame may still arrive for a stream that this end has closed. */
static void take_frame(struct trunk *t, const struct frame *frame)
{
    struct trunk_stream *s = trunk_find(t, frame->stream);

    if (frame->type == FRAME_OPEN || frame->type == FRAME_OPENED) {
        t->on_frame(t->data, frame);
        return;
    }
    if (s == NULL) {
        return;
    }
    if (frame->type == FRAME_DATA) {
        strbuf_append_bytes(&s->pending, frame->payload);
    } else if (frame->type == FRAME_CREDIT) {
        s->credit += frame->number;
    } else if (frame->type == FRAME_CLOSE) {
        s->is_closed = true;
    }
}

static int read_link(struct trunk *t)
{
    const ssize_t n = read_some(t->in_fd, strbuf_reserve(&t->in, READ_BYTES), READ_BYTES);
    struct frame frame;
    size_t n_taken = 0;
    int size;

    if (n <= 0) {
        return (int)n;
    }
    t->in.len += (size_t)n;
    t->heard_ms = clock_boot_ms();
    while ((size = frame_parse(bytes_skip(strbuf_bytes(&t->in), n_taken), &frame)) > 0) {
        take_frame(t, &frame);
        n_taken += (size_t)size;
    }
    drop_front(&t->in, n_taken);
    return size;
}

static size_t count_queued(const struct trunk *t)
{
    size_t n = t->out.len;

    for (size_t i = 0; i < t->n_streams; i++) {
        n += t->streams[i]->pending.len;
    }
    return n;
}

int trunk_turn(struct trunk *t, struct pollfd *others, size_t n_others, int wait_ms)
{
    struct pollfd slots[SLOT_STREAMS + TRUNK_STREAMS_MAX + TRUNK_OTHERS_MAX];
    const size_t first_other = SLOT_STREAMS + t->n_streams;
    int r = 0;

    decree_assert(n_others <= TRUNK_OTHERS_MAX);
    slots[SLOT_IN] = slot_of(t->in_fd, count_queued(t) < QUEUED_BYTES_MAX, false);
    slots[SLOT_OUT] = slot_of(t->out_fd, false, t->out.len > 0);
    for (size_t i = 0; i < t->n_streams; i++) {
        const struct trunk_stream *s = t->streams[i];

        slots[SLOT_STREAMS + i] = slot_of(s->fd, may_send(t, s), s->pending.len > 0);
    }
    for (size_t i = 0; i < n_others; i++) {
        slots[first_other + i] = (struct pollfd){.fd = others[i].fd, .events = others[i].events};
    }
    (void)poll(slots, first_other + n_others, wait_ms);
    for (size_t i = 0; i < n_others; i++) {
        others[i].revents = slots[first_other + i].revents;
    }
    for (size_t i = t->n_streams; i > 0;
        i--) { /* the last stream fills the gap of a closed stream */
        serve_stream(t, t->streams[i - 1], slots[SLOT_STREAMS + i - 1]);
    }
    if (slots[SLOT_IN].revents != 0) {
        r = read_link(t);
    }
    end_closed_streams(t);
    if (r == 0 && t->out.len > 0 && write_some(t->out_fd, &t->out) < 0) {
        return -EPIPE;
    }
    return r;
}
