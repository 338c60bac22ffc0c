/* Connections stand in a list in the order of their last complete request, so that the first is
 * the next to expire or to make room. Held connections stand in a list of their own. Only the
 * loop's callbacks close a connection, never a call of the protocol. */
#include "gateway_stream.h"

#include <errno.h>
#include <netinet/tcp.h>

#include "list.h"
#include "log.h"

enum {
    READ_BYTES = 16 * 1024,
    OUTPUT_PAUSE_BYTES = 16 * 1024, /* no further request is served before these are sent */
    MEMORY_BYTES_MAX = 64 << 20,    /* of all connections; a single reply may exceed it */
    REQUESTS_AT_ONCE = 16,          /* then other connections are served */
    TICK_MS = 1000,
};

struct gateway_stream {
    uv_poll_t poll;
    int fd, events;
    struct gateway_streams *all;
    struct list link;
    struct strbuf input, output;
    size_t sent;    /* of output */
    size_t counted; /* in all->memory_bytes */
    uint64_t deadline_ms;
    bool is_held, is_ending;
    max_align_t state[];
};

struct gateway_streams {
    struct gateway_protocol protocol;
    struct gateway_sockets sockets;
    uv_poll_t listeners[GATEWAY_SOCKETS_MAX];
    uv_timer_t tick;
    struct list waiting, held;
    size_t n, memory_bytes, open_handles;
};

static void on_stream_closed(uv_handle_t *handle)
{
    free(handle->data);
}

static void stream_close(struct gateway_stream *s)
{
    if (s->all->protocol.on_close != NULL) {
        s->all->protocol.on_close(s);
    }
    s->all->n--;
    s->all->memory_bytes -= s->counted;
    list_del(&s->link);
    strbuf_deinit(&s->input);
    strbuf_deinit(&s->output);
    uv_close((uv_handle_t *)&s->poll, on_stream_closed);
    (void)close(s->fd);
}

static struct gateway_stream *stream_at(struct list *link)
{
    return list_entry(link, struct gateway_stream, link);
}

static void touch(struct gateway_stream *s)
{
    s->deadline_ms = uv_now(s->poll.loop) + s->all->protocol.idle_ms;
    list_del(&s->link);
    list_add_tail(s->is_held ? &s->all->held : &s->all->waiting, &s->link);
}

static void count_memory(struct gateway_stream *s)
{
    struct gateway_streams *all = s->all;

    all->memory_bytes += s->input.cap + s->output.cap - s->counted;
    s->counted = s->input.cap + s->output.cap;
    list_for_each_safe (it, &all->waiting) {
        if (all->memory_bytes <= MEMORY_BYTES_MAX) {
            break;
        }
        if (stream_at(it) != s && stream_at(it)->counted > 0) {
            stream_close(stream_at(it));
        }
    }
}

/* Both return false if the connection is over. */
static bool receive(struct gateway_stream *s)
{
    uint8_t bytes[READ_BYTES];
    ssize_t n = read(s->fd, bytes, sizeof(bytes));

    if (n > 0 && !s->is_ending) {
        strbuf_append(&s->input, bytes, (size_t)n);
    }
    return n > 0 || (n < 0 && errno == EAGAIN);
}

static bool transmit(struct gateway_stream *s)
{
    ssize_t n = 0;

    if (s->output.len > 0) {
        n = send(s->fd, s->output.data + s->sent, s->output.len - s->sent, MSG_NOSIGNAL);
    }
    if (n < 0) {
        return errno == EAGAIN;
    }
    s->sent += (size_t)n;
    if (s->sent == s->output.len) {
        s->sent = 0;
        strbuf_deinit(&s->output);
        if (s->is_ending) { /* close would reset the connection, and the reply could be lost */
            (void)shutdown(s->fd, SHUT_WR);
        }
    }
    return true;
}

/* Returns whether further complete requests may wait in the input. */
static bool serve(struct gateway_stream *s)
{
    const struct gateway_protocol *p = &s->all->protocol;
    struct bytes rest = strbuf_bytes(&s->input);
    size_t used = 1;

    for (int i = 0; i < REQUESTS_AT_ONCE && used > 0 && rest.len > 0 && !s->is_held &&
        !s->is_ending && s->output.len < OUTPUT_PAUSE_BYTES;
        i++) {
        used = p->on_input(p->data, s, rest);
        if (used > 0) {
            rest = bytes_skip(rest, used);
            touch(s);
        }
    }
    if (rest.len == 0 || s->is_ending) {
        strbuf_deinit(&s->input);
    } else if (rest.len < s->input.len) {
        memmove(s->input.data, rest.data, rest.len);
        s->input.len = rest.len;
    }
    return used > 0 && s->input.len > 0 && !s->is_held;
}

static void on_ready(uv_poll_t *poll, int status, int events);

/* Each change costs two system calls. So a held connection keeps waiting for input until some
 * comes, and a late reply is sent at once. */
static void wait_for(struct gateway_stream *s, int events)
{
    if (events != s->events) {
        s->events = events;
        (void)uv_poll_start(&s->poll, events, on_ready);
    }
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct gateway_stream *s = poll->data;
    const bool was_held = s->is_held;
    bool has_more;

    /* Input is read only when all requests are answered, so its end loses no reply. */
    if (status < 0 || (events & UV_DISCONNECT) != 0 ||
        ((events & UV_READABLE) != 0 && !was_held && !receive(s))) {
        stream_close(s);
        return;
    }
    has_more = serve(s);
    if (!transmit(s)) {
        stream_close(s);
        return;
    }
    count_memory(s);
    if (has_more || s->output.len > 0) {
        wait_for(s, UV_WRITABLE);
    } else {
        wait_for(s, was_held ? UV_DISCONNECT : UV_READABLE);
    }
}

void *gateway_stream_state(struct gateway_stream *s)
{
    return s->state;
}

struct strbuf *gateway_stream_output(struct gateway_stream *s)
{
    return &s->output;
}

void gateway_stream_hold(struct gateway_stream *s)
{
    s->is_held = true;
}

void gateway_stream_resume(struct gateway_stream *s)
{
    s->is_held = false;
    touch(s);
    wait_for(s, s->input.len == 0 && transmit(s) && s->output.len == 0 ? UV_READABLE : UV_WRITABLE);
}

void gateway_stream_end(struct gateway_stream *s)
{
    s->is_ending = true;
}

/* ---- listeners ---- */

static void on_connection(uv_poll_t *listener, _unused_ int status, _unused_ int events)
{
    struct gateway_streams *all = listener->data;
    _cleanup_close_ int fd = accept4(
        all->sockets.fds[listener - all->listeners], NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    struct gateway_stream *s;
    const int on = 1;

    if (fd < 0) {
        if (errno != EAGAIN && errno != ECONNABORTED) {
            log_warn("cannot accept connections for a second: %s", strerror(errno));
            (void)uv_poll_stop(listener);
        }
        return;
    }
    if (all->n == all->protocol.connections_max) {
        if (list_empty(&all->waiting)) {
            log_warn("refuses a connection: %zu requests wait for their replies", all->n);
            return;
        }
        stream_close(stream_at(all->waiting.next));
    }
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    s = xcalloc(1, sizeof(*s) + all->protocol.state_bytes);
    if (uv_poll_init(listener->loop, &s->poll, fd) < 0) {
        free(s);
        return;
    }
    s->poll.data = s;
    s->fd = TAKE_FD(fd);
    s->all = all;
    all->n++;
    list_init(&s->link);
    touch(s);
    wait_for(s, UV_READABLE);
}

static void on_tick(uv_timer_t *tick)
{
    struct gateway_streams *all = tick->data;

    while (!list_empty(&all->waiting) &&
        stream_at(all->waiting.next)->deadline_ms <= uv_now(tick->loop)) {
        stream_close(stream_at(all->waiting.next));
    }
    for (size_t i = 0; i < all->sockets.n; i++) {
        if (!uv_is_active((uv_handle_t *)&all->listeners[i])) {
            (void)uv_poll_start(&all->listeners[i], UV_READABLE, on_connection);
        }
    }
}

struct gateway_streams *gateway_streams_new(
    uv_loop_t *loop, const struct gateway_sockets *sockets, const struct gateway_protocol *protocol)
{
    struct gateway_streams *all = xmalloc(sizeof(*all));

    *all = (struct gateway_streams){
        .protocol = *protocol, .sockets = *sockets, .open_handles = sockets->n + 1};
    list_init(&all->waiting);
    list_init(&all->held);
    for (size_t i = 0; i < sockets->n; i++) {
        int rc = uv_poll_init(loop, &all->listeners[i], sockets->fds[i]);

        decree_assert(rc == 0);
        all->listeners[i].data = all;
    }
    (void)uv_timer_init(loop, &all->tick);
    all->tick.data = all;
    (void)uv_timer_start(&all->tick, on_tick, 0, sockets->n > 0 ? TICK_MS : 0);
    return all;
}

static void on_closed(uv_handle_t *handle)
{
    struct gateway_streams *all = handle->data;

    if (--all->open_handles == 0) {
        free(all);
    }
}

struct gateway_streams *gateway_streams_free(struct gateway_streams *all)
{
    if (all != NULL) {
        list_splice_tail(&all->waiting, &all->held);
        while (!list_empty(&all->waiting)) {
            stream_close(stream_at(all->waiting.next));
        }
        for (size_t i = 0; i < all->sockets.n; i++) {
            uv_close((uv_handle_t *)&all->listeners[i], on_closed);
            (void)close(all->sockets.fds[i]);
        }
        uv_close((uv_handle_t *)&all->tick, on_closed);
    }
    return NULL;
}
