/* Outgoing links to a member: one for messages, which is dialled again for ever, and one for a
 * snapshot, which ends with the snapshot. Each attempt for messages takes the next address: first
 * from the list, then from the URLs that the member states itself. A snapshot takes the address of
 * the message link. */
#include "peer_internal.h"

#include <inttypes.h>

#include "backoff.h"
#include "log.h"

/* A restarted member is reached within 50 ms. A member that stays away is dialled every one to two
 * seconds. */
static const struct backoff redial = {.min_ms = 50, .max_ms = 2000};

static void link_down(void *link, const char *why);

static void drop_conn(struct peer_link *l)
{
    l->conn = NULL;
    l->full = false;
    peer_hello_reader_deinit(&l->hello);
    peer_frame_reader_deinit(&l->frames);
}

void peer_link_stop(struct peer_link *l)
{
    if (l->conn != NULL) {
        l->peer->sent_bytes += l->state == LINK_UP ? peer_conn_sent(l->conn) : 0;
        peer_conn_close(l->conn);
        drop_conn(l);
    }
    l->state = LINK_IDLE;
    free((char *)TAKE_PTR(l->at.host));
    free(TAKE_PTR(l->last_reason));
}

/* ---- what comes back ---- */

static void on_hello_taken(struct peer_link *l)
{
    struct peers *p = l->peer->peers;

    l->state = LINK_UP;
    if (l->channel == PEER_MESSAGES) {
        l->peer->moved = !peer_is_listed_there(l->peer);
    }
    l->failures = 0;
    l->next = 0;
    l->up_since_ms = uv_now(p->loop);
    peer_conn_deadline(l->conn, 0, NULL);
    free(TAKE_PTR(l->last_reason));
    log_info("link to a member is up member=%016" PRIx64 " channel=%s", l->peer->id,
        l->channel == PEER_MESSAGES ? "messages" : "snapshot");
    if (l->channel == PEER_SNAPSHOT) {
        p->ops->stream_ready(p->data, l->peer->id);
    }
}

/* The other end asks whether this link lives. Otherwise it sends nothing on a message link, and a
 * single answer on a stream. */
static void on_frames(struct peer_link *l, struct bytes b)
{
    struct peer *peer = l->peer;
    struct peers *p = peer->peers;
    struct bytes body;
    int rc;

    peer_frame_reader_add(&l->frames, b);
    while ((rc = peer_frame_reader_next(&l->frames, &body)) == PEER_FRAME_READY && body.len == 0) {
        peer_frame_write(l->conn, NULL, 0, NULL);
        peer_conn_flush(l->conn);
    }
    if (rc < 0 || (rc == PEER_FRAME_READY && l->channel != PEER_SNAPSHOT)) {
        peer_conn_close(l->conn);
        link_down(l, "it sent an invalid frame");
    } else if (rc == PEER_FRAME_READY) {
        _cleanup_buf_ struct buf *copy = buf_copy(body); /* the callback may end the stream */

        p->ops->stream_reply(p->data, peer->id, buf_bytes(copy));
    }
}

static void on_hello_bytes(struct peer_link *l, struct bytes b)
{
    struct peers *p = l->peer->peers;
    uint64_t by = l->peer->id;
    _cleanup_free_ char *text = NULL;
    size_t used = 0;
    int rc = peer_hello_feed(&l->hello, b, &used);
    struct peer_position at;
    bool final, proven, is_foreign;
    int status = 0;

    if (rc == PEER_HELLO_MORE) {
        return;
    }
    if (rc < 0) {
        text = xstrdup("its answer is no HTTP: is this the port for other members?");
    } else if ((status = peer_hello_status(&l->hello, &text)) == 101 &&
        peer_is_replaced(l->peer, l->hello.hello.incarnation)) {
        text = xstrdup(PEER_REPLACED_TEXT);
    } else if (status == PEER_STATUS_CERTIFICATE) {
        _cleanup_free_ char *reason = text;

        text = xasprintf("it refuses the certificate of this member: %s", reason);
    } else if (text == NULL) {
        on_hello_taken(l);
        if (l->state == LINK_UP && b.len > used) {
            on_frames(l, bytes_make(b.data + used, b.len - used));
        }
        return;
    }
    final = status == PEER_REFUSED_REMOVED || status == PEER_REFUSED_REPLACED;
    proven = final && !l->peer->stranger &&
        peer_hello_is_proven(&l->hello, p->options.cluster_id, by, p->options.id);
    at = (struct peer_position){l->hello.hello.log_term, l->hello.hello.log_index};
    peer_conn_close(l->conn);
    is_foreign = (final && !proven) || (status > 101 && status < 400) || status == 404;
    link_down(l, is_foreign ? PEER_UNPROVEN_TEXT : text);
    if (proven && p->ops->refused != NULL) {
        p->ops->refused(p->data, by, (enum peer_refusal)status, at, text);
    }
}

static void link_on_bytes(void *data, struct bytes b)
{
    struct peer_link *l = data;

    if (l->state == LINK_DIALING) {
        on_hello_bytes(l, b);
    } else {
        on_frames(l, b);
    }
}

static void link_on_drained(void *data)
{
    struct peer_link *l = data;
    struct peers *p = l->peer->peers;

    if (l->full && l->state == LINK_UP) {
        l->full = false;
        p->ops->stream_ready(p->data, l->peer->id);
    }
}

/* ---- going up ---- */

static void link_on_open(void *data)
{
    struct peer_link *l = data;
    struct peers *p = l->peer->peers;
    struct peer_hello hello = {.protocol = PEER_PROTOCOL,
        .cluster_id = p->options.cluster_id,
        .from = p->options.id,
        .to = l->peer->id,
        .incarnation = p->options.incarnation,
        .channel = l->channel,
        .urls = p->own_urls,
        .to_incarnation = l->peer->address.incarnation};
    const char *wrong = peer_tls_check(p, l->conn, l->peer->id);
    _cleanup_strbuf_ struct strbuf text = {0};

    if (wrong != NULL) {
        peer_conn_close(l->conn);
        link_down(l, wrong);
        return;
    }
    peer_hello_request(&hello, l->at.host, l->at.port, p->options.version, &text);
    peer_conn_write_bytes(l->conn, strbuf_bytes(&text));
}

static const struct peer_conn_ops link_ops = {
    .open = link_on_open, .bytes = link_on_bytes, .drained = link_on_drained, .down = link_down};

static struct peer_host next_host(struct peer_link *l)
{
    const struct peer_address *a = &l->peer->address, *stated = &l->peer->stated;
    const struct peer_link *messages = &l->peer->messages;
    size_t i = l->next++ % (a->n + stated->n);

    decree_assert(a->n > 0);
    if (l->channel == PEER_SNAPSHOT && messages->state == LINK_UP) {
        return messages->at;
    }
    return i < a->n ? a->at[i] : stated->at[i - a->n];
}

void peer_link_start(struct peer_link *l)
{
    struct peers *p = l->peer->peers;
    struct peer_host at = next_host(l);

    decree_assert(l->conn == NULL);
    free((char *)l->at.host);
    l->at = (struct peer_host){xstrdup(at.host), at.port, at.is_tls};
    l->state = LINK_DIALING;
    peer_hello_reader_init(&l->hello, false);
    l->conn = peer_conn_dial(p->loop, at, p->options.tls, &p->open, &link_ops, l);
    peer_conn_deadline(l->conn, p->options.hello_ms, PEER_SILENT_TEXT);
}

static void link_on_retry(uv_timer_t *timer)
{
    struct peer *peer = timer->data;

    peer_link_start(&peer->messages);
}

void peer_link_kick(struct peer_link *l)
{
    if (l->state == LINK_WAITING) {
        (void)uv_timer_stop(&l->peer->retry);
        peer_link_start(l);
    }
}

/* ---- going down ---- */

/* Each address may fail for another reason. To warn once, only the listed addresses count. */
static void log_reason(struct peer_link *l, bool was_up, const char *why)
{
    if (!was_up && !peer_is_listed_there(l->peer)) {
        log_debug("no link to a member at an unlisted address member=%016" PRIx64
                  " host=%s port=%u: %s",
            l->peer->id, l->at.host, l->at.port, why);
        return;
    }
    if (!was_up && l->last_reason != NULL && strcmp(l->last_reason, why) == 0) {
        return;
    }
    log_warn("no link to a member, dialling it again member=%016" PRIx64 " host=%s port=%u: %s",
        l->peer->id, l->at.host, l->at.port, why);
    free(l->last_reason);
    l->last_reason = xstrdup(why);
}

/* The connection has ended, or ends now; forget its object. */
static void link_down(void *link, const char *why)
{
    struct peer_link *l = link;
    struct peer *peer = l->peer;
    struct peers *p = peer->peers;
    bool was_up = l->state == LINK_UP;

    peer->sent_bytes += was_up ? peer_conn_sent(l->conn) : 0;
    drop_conn(l);
    l->state = LINK_IDLE;
    if (l->channel == PEER_SNAPSHOT) {
        p->ops->stream_down(p->data, peer->id, why);
        return;
    }
    peer->sent_failures += was_up;
    log_reason(l, was_up, why);
    l->state = LINK_WAITING;
    l->failures++;
    (void)uv_timer_start(&peer->retry, link_on_retry, backoff_ms(&redial, l->failures), 0);
    p->ops->peer_unreachable(p->data, peer->id);
}
