/* All news of a connection lead to step(): the owner works, then the buffers are trimmed and the
 * limits enforced. Events only append bytes and wake a connection. So no connection closes while
 * the watches fire. */
#include "zk_conn.h"

#include <errno.h>

#include "log.h"
#include "zk_wire.h"

enum { LENGTH_BYTES = 4, IDLE_BUFFER_BYTES_MAX = 4096 };

unsigned zk_conn_address(const struct zk_conn *c, char *ret, size_t size)
{
    struct sockaddr_in6 peer = {0}; /* IPv4 has its port at the same offset */
    int len = sizeof(peer);

    ret[0] = '\0';
    if (uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&peer, &len) == 0) {
        (void)uv_ip_name((struct sockaddr *)&peer, ret, size);
    }
    return ntohs(peer.sin6_port);
}

static void on_closed(uv_handle_t *handle)
{
    struct zk_conn *c = handle->data;

    strbuf_deinit(&c->in);
    strbuf_deinit(&c->out);
    strbuf_deinit(&c->writing);
    free(c);
}

void zk_conn_close(struct zk_conn *c)
{
    if (!c->is_closed) {
        c->is_closed = true;
        c->all->spec.on_close(c);
        c->all->n--;
        c->all->bytes -= c->counted_bytes;
        list_del(&c->link);
        list_del(&c->ready_link);
        uv_close((uv_handle_t *)&c->tcp, on_closed);
    }
}

void zk_conn_drop(struct zk_conn *c, const char *why)
{
    char address[INET6_ADDRSTRLEN];

    (void)zk_conn_address(c, address, sizeof(address));
    log_warn("closed a connection: %s client=%s", why, address);
    c->all->n_dropped++;
    zk_conn_close(c);
}

/* ---- input ---- */

int zk_conn_peek(const struct zk_conn *c, struct bytes *ret)
{
    struct dec d;
    uint32_t len;

    if (c->in.len - c->in_done < LENGTH_BYTES) {
        return -EAGAIN;
    }
    d = dec_make(bytes_skip(strbuf_bytes(&c->in), c->in_done));
    *ret = bytes_make(d.p, LENGTH_BYTES);
    len = (uint32_t)zk_get_int(&d);
    if (len > ZK_PACKET_BYTES_MAX) {
        return -EMSGSIZE;
    }
    *ret = dec_raw(&d, len);
    return d.bad ? -EAGAIN : 0;
}

void zk_conn_consume(struct zk_conn *c)
{
    struct bytes packet;
    int rc = zk_conn_peek(c, &packet);

    decree_assert(rc == 0);
    c->in_done += LENGTH_BYTES + packet.len;
}

static void step(struct zk_conn *c);

static void on_alloc(uv_handle_t *handle, size_t wanted _unused_, uv_buf_t *ret)
{
    const struct zk_conn *c = handle->data;

    *ret = uv_buf_init(c->all->read_buffer, ZK_READ_BYTES);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer)
{
    struct zk_conn *c = stream->data;

    if (n > 0) {
        strbuf_append(&c->in, buffer->base, (size_t)n);
        c->is_heard = true;
    }
    c->has_eof = n < 0; /* the last request may be a closeSession, so the owner goes on */
    step(c);
}

static void empty(struct strbuf *s)
{
    strbuf_clear(s);
    if (s->cap > IDLE_BUFFER_BYTES_MAX) {
        strbuf_deinit(s);
    }
}

static void manage_input(struct zk_conn *c)
{
    size_t left = c->in.len - c->in_done;
    struct bytes packet;
    bool reads = !c->has_eof && (left < ZK_READ_BYTES || zk_conn_peek(c, &packet) == -EAGAIN);

    if (left == 0) {
        empty(&c->in);
        c->in_done = 0;
    } else if (left <= c->in_done) {
        memcpy(c->in.data, c->in.data + c->in_done, left);
        c->in.len = left;
        c->in_done = 0;
    }
    if (reads && !c->is_reading) {
        (void)uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    } else if (!reads) {
        (void)uv_read_stop((uv_stream_t *)&c->tcp);
    }
    c->is_reading = reads;
}

/* ---- output ---- */

static void on_written(uv_write_t *write, int status)
{
    struct zk_conn *c = write->handle->data;

    strbuf_deinit(&c->writing);
    if (status < 0) {
        zk_conn_close(c);
    }
    zk_conn_wake(c);
}

void zk_conn_flush(struct zk_conn *c)
{
    uv_buf_t rest = {.base = (char *)c->out.data, .len = c->out.len};
    size_t sent;

    if (c->is_closed || c->out.len == 0 || c->writing.len > 0) {
        return;
    }
    if (c->out.len >= ZK_OUTPUT_BYTES_HIGH) {
        zk_conn_wake(c); /* requests have waited for room */
    }
    sent = (size_t)MAX(uv_try_write((uv_stream_t *)&c->tcp, &rest, 1), 0);
    if (sent == c->out.len) {
        empty(&c->out);
        return;
    }
    rest.base += sent;
    rest.len -= sent;
    c->writing = c->out;
    strbuf_init(&c->out);
    if (uv_write(&c->write, (uv_stream_t *)&c->tcp, &rest, 1, on_written) < 0) {
        zk_conn_close(c);
    }
}

/* ---- steps ---- */

/* A buffer keeps its memory when most of its content has gone. */
static size_t held_by(const struct strbuf *s)
{
    return s->cap > IDLE_BUFFER_BYTES_MAX ? MAX(s->len, s->cap / 2) : s->len;
}

static void count_bytes(struct zk_conn *c)
{
    c->all->bytes -= c->counted_bytes;
    c->counted_bytes = held_by(&c->in) + held_by(&c->out) + held_by(&c->writing) + c->owner_bytes;
    c->all->bytes += c->counted_bytes;
}

bool zk_conn_has_room(struct zk_conn *c)
{
    count_bytes(c);
    return c->counted_bytes <= ZK_CONN_BYTES_MAX &&
        (c->all->bytes <= ZK_TOTAL_BYTES_MAX || c->out.len < IDLE_BUFFER_BYTES_MAX);
}

static struct zk_conn *largest(const struct zk_conns *all)
{
    struct zk_conn *found = list_entry(all->open.next, struct zk_conn, link);

    list_for_each (it, &all->open) {
        struct zk_conn *c = list_entry(it, struct zk_conn, link);

        found = c->counted_bytes > found->counted_bytes ? c : found;
    }
    return found;
}

static void step(struct zk_conn *c)
{
    list_del(&c->ready_link);
    c->all->spec.on_step(c);
    if (c->is_closed) {
        return;
    }
    manage_input(c);
    count_bytes(c);
    if (c->counted_bytes > ZK_CONN_BYTES_MAX) {
        zk_conn_drop(c, "its watches and unread replies take more than 64 MiB");
    }
    while (c->all->bytes > ZK_TOTAL_BYTES_MAX) {
        zk_conn_drop(largest(c->all), "all clients take more than 256 MiB, and it takes the most");
    }
}

static void on_idle(uv_idle_t *idle)
{
    struct zk_conns *all = container_of(idle, struct zk_conns, idle);
    struct list todo = LIST_EMPTY_AT(todo);

    (void)uv_idle_stop(idle);
    list_splice_tail(&todo, &all->ready);
    while (!list_empty(&todo)) {
        step(list_entry(todo.next, struct zk_conn, ready_link));
    }
}

void zk_conn_wake(struct zk_conn *c)
{
    if (!c->is_closed && list_empty(&c->ready_link)) {
        list_add_tail(&c->all->ready, &c->ready_link);
        (void)uv_idle_start(&c->all->idle, on_idle);
    }
}

void zk_conns_wake_all(struct zk_conns *all)
{
    list_for_each (it, &all->open) {
        zk_conn_wake(list_entry(it, struct zk_conn, link));
    }
}

/* ---- life ---- */

/* The oldest connection without a session goes. That is the newcomer, if all others have one. */
static void make_place(struct zk_conns *all)
{
    list_for_each (it, &all->open) {
        struct zk_conn *c = list_entry(it, struct zk_conn, link);

        if (!c->is_known) {
            zk_conn_drop(c, "all places are taken; raise max-connections");
            return;
        }
    }
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct zk_conns *all = listener->data;
    struct zk_conn *c;

    if (status < 0) {
        log_warn("cannot accept a client: %s", uv_strerror(status));
        return;
    }
    c = xcalloc(1, all->spec.state_bytes);
    (void)uv_tcp_init(listener->loop, &c->tcp);
    c->tcp.data = c;
    c->all = all;
    c->has_eof = uv_accept(listener, (uv_stream_t *)&c->tcp) < 0;
    (void)uv_tcp_nodelay(&c->tcp, 1);
    list_init(&c->ready_link);
    list_add_tail(&all->open, &c->link);
    all->spec.on_open(c);
    zk_conn_wake(c);
    if (++all->n > all->spec.connections_max) {
        make_place(all);
    }
}

void zk_conns_start(struct zk_conns *all, uv_loop_t *loop, const struct gateway_sockets *sockets,
    const struct zk_conns_spec *spec)
{
    all->spec = *spec;
    all->n_listeners = sockets->n;
    list_init(&all->open);
    list_init(&all->ready);
    (void)uv_idle_init(loop, &all->idle);
    for (size_t i = 0; i < sockets->n; i++) {
        (void)uv_tcp_init(loop, &all->listeners[i]);
        all->listeners[i].data = all;
        if (uv_tcp_open(&all->listeners[i], sockets->fds[i]) < 0 ||
            uv_listen((uv_stream_t *)&all->listeners[i], SOMAXCONN, on_connection) < 0) {
            decree_fatal("cannot use a listening socket");
        }
    }
}

void zk_conns_close_all(struct zk_conns *all)
{
    list_for_each_safe (it, &all->open) {
        zk_conn_close(list_entry(it, struct zk_conn, link));
    }
}

void zk_conns_stop(struct zk_conns *all)
{
    zk_conns_close_all(all);
    uv_close((uv_handle_t *)&all->idle, NULL);
    for (size_t i = 0; i < all->n_listeners; i++) {
        uv_close((uv_handle_t *)&all->listeners[i], NULL);
    }
}
