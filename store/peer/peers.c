/* The other members, and the public calls: each member has two outgoing links (peer_link.c) and at
 * most two incoming connections (peer_in.c). peers_close ends them all, and reports back after the
 * last close callback of libuv. */
#include "peer.h"

#include "peer_internal.h"

struct peer *peers_find(const struct peers *p, uint64_t id)
{
    list_for_each (it, &p->list) {
        struct peer *peer = list_entry(it, struct peer, link);

        if (peer->id == id) {
            return peer;
        }
    }
    return NULL;
}

bool peers_is_removed(const struct peers *p, uint64_t id)
{
    return p->ops->is_removed != NULL && p->ops->is_removed(p->data, id);
}

/* ---- the end ---- */

static void peers_on_last_closed(uv_handle_t *h)
{
    struct peers *p = h->data;

    p->closed(p->closed_data);
    free(p->own_urls);
    free(p->new_urls);
    buf_unref(p->memo.part);
    free(p);
}

static void peers_on_all_closed(void *data)
{
    uv_close((uv_handle_t *)&((struct peers *)data)->last, peers_on_last_closed);
}

void peer_address_clear(struct peer_address *a)
{
    for (size_t i = 0; i < a->n; i++) {
        free((char *)a->at[i].host);
    }
    a->n = 0;
}

static void peers_on_timer_closed(uv_handle_t *h)
{
    struct peer *peer = h->data;

    peer_conn_count_release(&peer->peers->open);
    free(peer);
}

static void peer_end(struct peer *peer)
{
    struct peers *p = peer->peers;

    for (int c = 0; c < PEER_CHANNEL_END; c++) {
        struct peer_in *in = peer_in_find(p, peer->id, (enum peer_channel)c);

        if (in != NULL) {
            peer_in_end(in, !p->closing);
        }
    }
    peer_link_stop(&peer->messages);
    peer_link_stop(&peer->stream);
    peer_address_clear(&peer->address);
    peer_address_clear(&peer->stated);
    list_del(&peer->link);
    uv_close((uv_handle_t *)&peer->retry, peers_on_timer_closed);
}

void peers_close(struct peers *p, void (*cb)(void *data), void *data)
{
    p->closing = true;
    p->closed = cb;
    p->closed_data = data;
    while (!list_empty(&p->listeners)) {
        peer_in_unlisten(list_entry(p->listeners.next, struct peer_listener, link));
    }
    while (!list_empty(&p->list)) {
        peer_end(list_entry(p->list.next, struct peer, link));
    }
    while (!list_empty(&p->incoming)) {
        peer_in_end(list_entry(p->incoming.next, struct peer_in, link), false);
    }
    peer_conn_count_release(&p->open);
}

/* ---- members ---- */

struct peers *peers_new(
    uv_loop_t *loop, const struct peers_options *options, const struct peers_ops *ops, void *data)
{
    struct peers *p = xcalloc(1, sizeof(*p));

    decree_assert(options->hello_ms > 0);
    p->loop = loop;
    p->options = *options;
    p->ops = ops;
    p->data = data;
    p->own_urls = xstrdup("");
    p->new_urls = xstrdup("");
    p->open = (struct peer_conn_count){.n = 1, .on_zero = peers_on_all_closed, .data = p};
    list_init(&p->open.handshakes);
    list_init(&p->list);
    list_init(&p->incoming);
    list_init(&p->listeners);
    (void)uv_idle_init(loop, &p->last);
    p->last.data = p;
    return p;
}

static void copy_address(struct peer_address *to, const struct peer_address *a)
{
    peer_address_clear(to);
    *to = *a;
    for (size_t i = 0; i < a->n; i++) {
        to->at[i].host = xstrdup(a->at[i].host);
    }
}

static void add(struct peers *p, const struct peer_address *a)
{
    struct peer *peer = xcalloc(1, sizeof(*peer));

    peer->peers = p;
    peer->id = a->id;
    peer->marked = true;
    copy_address(&peer->address, a);
    peer->messages = (struct peer_link){.peer = peer, .channel = PEER_MESSAGES};
    peer->stream = (struct peer_link){.peer = peer, .channel = PEER_SNAPSHOT};
    (void)uv_timer_init(p->loop, &peer->retry);
    peer->retry.data = peer;
    p->open.n++;
    list_add_tail(&p->list, &peer->link);
    peer_link_start(&peer->messages);
}

static bool same_host(const struct peer_host *a, const struct peer_host *b)
{
    return a->port == b->port && a->is_tls == b->is_tls && strcmp(a->host, b->host) == 0;
}

static bool same_address(const struct peer_address *a, const struct peer_address *b)
{
    for (size_t i = 0; i < a->n && i < b->n; i++) {
        if (!same_host(&a->at[i], &b->at[i])) {
            return false;
        }
    }
    return a->n == b->n && a->n_guessed == b->n_guessed;
}

bool peer_is_listed_there(const struct peer *peer)
{
    const struct peer_host at = peer->messages.at;

    for (size_t i = 0; at.host != NULL && i < peer->address.n - peer->address.n_guessed; i++) {
        if (same_host(&peer->address.at[i], &at)) {
            return true;
        }
    }
    return false;
}

/* Replaces the addresses of the list, or those that the member states. A link that is up stays up.
 * Otherwise the member is dialled at once, first at the addresses of the list: the options of a
 * member may still name an old URL. */
static void move(struct peer *peer, struct peer_address *which, const struct peer_address *a)
{
    bool same = same_address(which, a);

    copy_address(which, a);
    if (same) {
        return;
    }
    if (peer->messages.state == LINK_UP) {
        peer->moved = peer->moved && which != &peer->address;
        return;
    }
    peer->messages.failures = 0; /* the next address follows soon */
    if (peer->messages.state == LINK_DIALING && peer_is_listed_there(peer)) {
        return;
    }
    peer->messages.next = 0;
    if (peer->messages.state == LINK_DIALING) {
        peer_link_stop(&peer->messages);
        peer_link_start(&peer->messages);
    } else {
        peer_link_kick(&peer->messages);
    }
}

void peers_set(struct peers *p, const struct peer_address *list, size_t n)
{
    list_for_each (it, &p->list) {
        list_entry(it, struct peer, link)->marked = false;
    }
    for (size_t i = 0; i < n; i++) {
        struct peer *peer = peers_find(p, list[i].id);

        decree_assert(list[i].n > 0 && list[i].id != p->options.id);
        if (peer != NULL) {
            peer->marked = true;
            peer->stranger = false;
            move(peer, &peer->address, &list[i]);
        } else {
            add(p, &list[i]);
        }
    }
    list_for_each_safe (it, &p->list) {
        struct peer *peer = list_entry(it, struct peer, link);

        if (!peer->marked && (!peer->stranger || peers_is_removed(p, peer->id))) {
            peer_end(peer);
        }
    }
}

void peers_set_self(struct peers *p, const char *urls, const char *new_urls)
{
    free(p->own_urls);
    free(p->new_urls);
    p->own_urls = xstrdup(urls);
    p->new_urls = xstrdup(new_urls);
}

static size_t peers_count(const struct peers *p)
{
    size_t n = 0;

    list_for_each (it, &p->list) {
        n++;
    }
    return n;
}

/* Ends a link to a member outside the list which cannot be reached. */
static bool forget_stranger(struct peers *p)
{
    list_for_each (it, &p->list) {
        struct peer *peer = list_entry(it, struct peer, link);

        if (peer->stranger && peer->messages.state != LINK_UP) {
            peer_end(peer);
            return true;
        }
    }
    return false;
}

bool peers_meet(struct peers *p, const struct peer_address *a)
{
    decree_assert(a->n > 0 && a->id != p->options.id && peers_find(p, a->id) == NULL);
    if (peers_count(p) >= PEER_MEMBERS_MAX && !forget_stranger(p)) {
        return false;
    }
    add(p, a);
    peers_find(p, a->id)->stranger = true;
    return true;
}

void peers_move(struct peers *p, const struct peer_address *a)
{
    struct peer *peer = peers_find(p, a->id);

    decree_assert(a->n > 0 && peer != NULL);
    move(peer, &peer->stated, a);
}

bool peers_moved_to(
    const struct peers *p, uint64_t id, struct peer_host *ret_at, const char **ret_urls)
{
    const struct peer *peer = peers_find(p, id);

    if (peer == NULL || peer->messages.state != LINK_UP || !peer->moved) {
        return false;
    }
    *ret_at = peer->messages.at;
    *ret_urls = peer->messages.hello.hello.urls;
    return true;
}

/* ---- messages ---- */

void peers_send(struct peers *p, uint64_t to, struct buf *const *parts, size_t n_parts)
{
    struct peer *peer = peers_find(p, to);
    size_t bytes = peer_frame_body_bytes(parts, n_parts);

    if (peer == NULL) {
        return;
    }
    if (peer->messages.state != LINK_UP || bytes > PEER_FRAME_BYTES_MAX ||
        peer_conn_queued(peer->messages.conn) + bytes > PEER_QUEUE_BYTES_MAX) {
        peer->dropped = true;
        peer->sent_failures++;
        return;
    }
    peer_frame_write(peer->messages.conn, parts, n_parts, &p->memo);
}

void peers_flush(struct peers *p)
{
    p->memo.part = buf_unref(p->memo.part);
    list_for_each (it, &p->list) {
        struct peer *peer = list_entry(it, struct peer, link);

        if (peer->messages.state == LINK_UP) {
            peer_conn_flush(peer->messages.conn);
        }
    }
}

void peers_report(struct peers *p)
{
    list_for_each (it, &p->list) {
        struct peer *peer = list_entry(it, struct peer, link);

        if (peer->dropped) {
            peer->dropped = false;
            p->ops->peer_unreachable(p->data, peer->id);
        }
    }
}

bool peers_connected_since(const struct peers *p, uint64_t id, uint64_t since_ms)
{
    const struct peer *peer = peers_find(p, id);

    return peer != NULL && peer->messages.state == LINK_UP &&
        peer->messages.up_since_ms <= since_ms;
}

/* ---- streams ---- */

void peers_stream_open(struct peers *p, uint64_t to)
{
    struct peer *peer = peers_find(p, to);

    if (peer != NULL && peer->stream.state == LINK_IDLE) {
        peer_link_start(&peer->stream);
    }
}

bool peers_stream_send(struct peers *p, uint64_t to, struct buf *frame_consume)
{
    struct peer *peer = peers_find(p, to);
    struct peer_link *l = &peer->stream;

    decree_assert(l->state == LINK_UP);
    peer_frame_write(l->conn, &frame_consume, 1, NULL);
    peer_conn_flush(l->conn);
    buf_unref(frame_consume);
    l->full = peer_conn_queued(l->conn) >= PEER_STREAM_WINDOW_BYTES;
    return !l->full;
}

void peers_stream_close(struct peers *p, uint64_t to)
{
    struct peer *peer = peers_find(p, to);

    if (peer != NULL) {
        peer_link_stop(&peer->stream);
    }
}

void peers_stream_answer(struct peers *p, uint64_t from, struct buf *frame_consume)
{
    struct peer_in *in = peer_in_find(p, from, PEER_SNAPSHOT);

    if (in != NULL) {
        peer_frame_write(in->conn, &frame_consume, 1, NULL);
        peer_conn_flush(in->conn);
    }
    buf_unref(frame_consume);
}

void peers_stream_resume(struct peers *p, uint64_t from)
{
    struct peer_in *in = peer_in_find(p, from, PEER_SNAPSHOT);

    if (in != NULL && in->paused) {
        in->paused = false;
        peer_conn_resume(in->conn);
        if (!in->in_frame) {
            peer_in_read(in);
        }
    }
}

/* ---- figures ---- */

size_t peers_stats(const struct peers *p, struct peer_stats ret[PEER_MEMBERS_MAX])
{
    size_t n = 0;

    list_for_each (it, &p->list) {
        const struct peer *peer = list_entry(it, struct peer, link);
        bool up = peer->messages.state == LINK_UP;

        if (n < PEER_MEMBERS_MAX) {
            ret[n++] = (struct peer_stats){.id = peer->id,
                .sent_bytes = peer->sent_bytes + (up ? peer_conn_sent(peer->messages.conn) : 0),
                .received_bytes = peer->received_bytes,
                .sent_failures = peer->sent_failures,
                .round_trip_us = up ? peer_conn_round_trip_us(peer->messages.conn) : 0,
                .active = up};
        }
    }
    return n;
}
