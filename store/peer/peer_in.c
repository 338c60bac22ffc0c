/* Incoming connections:
 *
 *     accepted --upgrade--> judge --> frames of a member
 *                             +-----> refusal with a reason
 *                             +-----> question for the table of members
 *
 * A member has at most one connection for each channel. If it dials again, it has probably lost the
 * older connection. But anybody may claim to be this member. So the new connection waits while the
 * older one is asked for a sign of life: any bytes keep it, and the new one is refused. */
#include "peer_internal.h"

#include <inttypes.h>

#include "log.h"

struct peer_in *peer_in_find(const struct peers *p, uint64_t from, enum peer_channel channel)
{
    list_for_each (it, &p->incoming) {
        struct peer_in *in = list_entry(it, struct peer_in, link);

        if (in->from != NULL && in->from->id == from && in->channel == channel) {
            return in;
        }
    }
    return NULL;
}

/* ---- the end ---- */

static void in_free(struct peer_in *in)
{
    peer_hello_reader_deinit(&in->hello);
    peer_frame_reader_deinit(&in->frames);
    free(in);
}

/* The connection has ended. The object stays while peer_in_read uses it. */
static void in_gone(struct peer_in *in, bool tell)
{
    struct peers *p = in->peers;
    uint64_t from = in->from != NULL ? in->from->id : 0;

    list_del(&in->link);
    p->n_incoming--;
    in->conn = NULL;
    in->gone = true;
    if (from != 0 && in->channel == PEER_MESSAGES) {
        peer_address_clear(&in->from->stated);
    }
    if (tell && from != 0 && in->channel == PEER_SNAPSHOT) {
        p->ops->stream_cut(p->data, from);
    } else if (tell && from != 0) {
        p->ops->link_lost(p->data, from);
    }
    if (!in->in_frame) {
        in_free(in);
    }
}

void peer_in_end(struct peer_in *in, bool tell)
{
    peer_conn_finish(in->conn);
    in_gone(in, tell);
}

/* ---- hello ---- */

static void refuse_with(
    struct peer_in *in, int status, const char *text, const struct peer_hello *proof)
{
    _cleanup_strbuf_ struct strbuf answer = {0};

    log_debug("connection refused from=%016" PRIx64 ": %s", in->hello.hello.from, text);
    peer_hello_refuse(status, text, proof, &answer);
    peer_conn_write_bytes(in->conn, strbuf_bytes(&answer));
    peer_in_end(in, false);
}

static void refuse(struct peer_in *in, int status, const char *text)
{
    refuse_with(in, status, text, NULL);
}

/* The dialling member has named the cluster and this member, so the proof tells it nothing new. */
static void refuse_with_proof(struct peer_in *in, enum peer_refusal refusal, const char *text)
{
    const struct peers *p = in->peers;
    struct peer_hello proof = {
        .cluster_id = p->options.cluster_id, .from = p->options.id, .to = in->hello.hello.from};
    struct peer_position at = {0};

    if (p->ops->position != NULL) {
        p->ops->position(p->data, &at);
    }
    proof.log_term = at.term;
    proof.log_index = at.index;
    refuse_with(in, (int)refusal, text, &proof);
}

/* Asks the older connection for a sign of life. A paused one is not read, so it cannot give any. */
static void contest(struct peer_in *in, struct peer_in *older)
{
    in->waits = true;
    if (!older->asked && !older->paused) {
        older->asked = true;
        peer_frame_write(older->conn, NULL, 0, NULL);
        peer_conn_flush(older->conn);
        /* The dialling member waits for twice as long. */
        peer_conn_deadline(older->conn, (in->peers->options.hello_ms + 1) / 2, PEER_SILENT_TEXT);
    }
}

/* Returns the oldest waiting connection for this member. */
static struct peer_in *find_waiting(const struct peers *p, uint64_t from, enum peer_channel channel)
{
    list_for_each (it, &p->incoming) {
        struct peer_in *in = list_entry(it, struct peer_in, link);

        if (in->waits && in->hello.hello.from == from && in->hello.hello.channel == channel) {
            return in;
        }
    }
    return NULL;
}

/* The connection lives. */
static void refuse_waiting(struct peer_in *older)
{
    struct peer_in *in;

    older->asked = false;
    peer_conn_deadline(older->conn, 0, NULL);
    while ((in = find_waiting(older->peers, older->from->id, older->channel)) != NULL) {
        refuse(in, PEER_STATUS_JOINING, "this member is connected already");
    }
}

static void take(struct peer_in *in, struct peer *from)
{
    struct peers *p = in->peers;
    _cleanup_strbuf_ struct strbuf answer = {0};

    in->waits = false;
    in->from = from;
    in->channel = in->hello.hello.channel;
    peer_conn_deadline(in->conn, 0, NULL);
    peer_hello_accept(p->options.version, p->options.incarnation, p->new_urls, &answer);
    peer_conn_write_bytes(in->conn, strbuf_bytes(&answer));
    peer_link_kick(&from->messages);
}

static struct peer_in *find_question(const struct peers *p, uint64_t question)
{
    list_for_each (it, &p->incoming) {
        struct peer_in *in = list_entry(it, struct peer_in, link);

        if (in->question == question) {
            return in;
        }
    }
    return NULL;
}

void peers_tell_members(struct peers *p, uint64_t question, struct bytes table)
{
    struct peer_in *in = find_question(p, question);
    _cleanup_strbuf_ struct strbuf answer = {0};

    if (in == NULL) {
        return; /* the asking machine has given up */
    }
    if (table.len == 0) {
        refuse(in, PEER_STATUS_JOINING, "this member has not joined the cluster itself yet");
        return;
    }
    peer_hello_members(table, &answer);
    peer_conn_write_bytes(in->conn, strbuf_bytes(&answer));
    peer_in_end(in, false);
}

/* Returns the member that dials. An unknown member may become known by its URLs. */
static struct peer *find_from(struct peers *p, const struct peer_hello *h)
{
    struct peer *from = peers_find(p, h->from);

    if (from == NULL && h->from != p->options.id && h->urls[0] != 0 && p->ops->stranger != NULL) {
        p->ops->stranger(p->data, h->from, h->to_incarnation, h->urls);
        from = peers_find(p, h->from);
    }
    return from;
}

/* Passes on the URLs in the hello of a member. */
static void note_urls(struct peers *p, const struct peer_hello *h)
{
    if (h->channel == PEER_MESSAGES && h->urls[0] != 0 && p->ops->moved != NULL) {
        p->ops->moved(p->data, h->from, h->urls);
    }
}

static void refuse_certificate(struct peer_in *in, const char *why)
{
    log_warn("refuses a connection on the peer port: %s from=%s member=%016" PRIx64, why,
        peer_conn_source(in->conn), in->hello.hello.from);
    refuse(in, PEER_STATUS_CERTIFICATE, why);
}

static void take_question(struct peer_in *in)
{
    struct peers *p = in->peers;

    if (!peer_tls_is_member(p, in->conn)) {
        refuse_certificate(in, "the certificate belongs to no member");
        return;
    }
    in->question = ++p->questions;
    p->ops->members(p->data, in->question);
}

/* Accepts the connection (true), refuses it, or passes a question on. */
static bool judge(struct peer_in *in)
{
    struct peers *p = in->peers;
    const struct peer_hello *h = &in->hello.hello;
    const struct peers_options *self = &p->options;
    _cleanup_free_ char *why = NULL;
    struct peer_in *older;
    struct peer *from;
    const char *text = NULL;
    int status;

    if (p->ops->members != NULL && peer_hello_is_question(&in->hello)) {
        take_question(in);
        return false;
    }
    status = peer_hello_check(&in->hello, &text);
    if (status != 0) {
        refuse(in, status, text);
    } else if ((text = peer_tls_check(p, in->conn, h->from)) != NULL) {
        refuse_certificate(in, text);
    } else if (h->cluster_id != self->cluster_id) {
        refuse(in, 412,
            "this member belongs to another cluster: founding members need the same "
            "--initial-cluster, and a member that is to join needs --initial-cluster-state "
            "existing and an empty data directory, also after a failed start");
    } else if (h->to != self->id) {
        refuse(in, 421,
            "this is another member of the cluster: correct the URL with decree member update");
    } else if (peers_is_removed(p, h->from)) {
        refuse_with_proof(in, PEER_REFUSED_REMOVED, PEER_REMOVED_TEXT);
    } else if ((from = find_from(p, h)) == NULL) {
        why = xasprintf("member %016" PRIx64 " is unknown here", h->from);
        refuse(in, 403, why);
    } else if (from->stranger && (text = peer_tls_check(p, in->conn, h->from)) != NULL) {
        refuse_certificate(in, text);
    } else if (peer_is_replaced(from, h->incarnation)) {
        refuse_with_proof(in, PEER_REFUSED_REPLACED, PEER_REPLACED_TEXT);
    } else if ((older = peer_in_find(p, h->from, h->channel)) != NULL) {
        contest(in, older);
    } else {
        note_urls(p, h);
        take(in, from);
        return true;
    }
    return false;
}

static void in_on_down(void *data, const char *why)
{
    struct peer_in *in = data, *next = NULL;
    struct peers *p = in->peers;

    if (in->from != NULL) {
        log_debug("incoming link ended member=%016" PRIx64 ": %s", in->from->id, why);
        next = find_waiting(p, in->from->id, in->channel);
    }
    in_gone(in, next == NULL || in->channel == PEER_SNAPSHOT); /* messages go on on the next one */
    if (next != NULL) {
        (void)judge(next);
    }
}

/* ---- frames ---- */

void peer_in_read(struct peer_in *in)
{
    struct peers *p = in->peers;
    uint64_t from = in->from->id;
    int rc = PEER_FRAME_NONE;
    bool has_frame = false;
    struct bytes body;

    in->in_frame = true;
    while (!in->gone && !in->paused &&
        (rc = peer_frame_reader_next(&in->frames, &body)) == PEER_FRAME_READY) {
        int verdict = 0;

        has_frame = true;
        if (body.len == 0) {
            continue; /* a sign of life */
        }
        if (in->channel == PEER_MESSAGES) {
            p->ops->frame(p->data, from, body, in->frames.whole);
        } else {
            verdict = p->ops->stream_frame(p->data, from, body);
        }
        if (verdict > 0 && !in->gone) {
            in->paused = true;
            peer_conn_pause(in->conn);
        } else if (verdict < 0) {
            rc = verdict;
            break;
        }
    }
    in->in_frame = false;
    if (in->gone) {
        in_free(in);
    } else if (rc < 0) {
        log_warn(
            "closed the link from a member, which sent an invalid frame member=%016" PRIx64, from);
        peer_in_end(in, true);
    } else if (!has_frame && in->channel == PEER_MESSAGES && p->ops->frame_arriving != NULL) {
        p->ops->frame_arriving(p->data, from);
    }
}

static void in_on_bytes(void *data, struct bytes b)
{
    struct peer_in *in = data;
    size_t used = 0;

    if (in->question != 0 || in->waits) {
        return; /* nothing may follow before the answer */
    }
    if (in->from == NULL && b.len == 0) {
        return;
    }
    if (in->from == NULL) {
        int rc = peer_hello_feed(&in->hello, b, &used);

        if (rc < 0) {
            refuse(in, 400, "this is no valid HTTP request");
            return;
        }
        if (rc == PEER_HELLO_MORE) {
            return;
        }
        if (!judge(in)) {
            return;
        }
        if (used == b.len) {
            return;
        }
        b = bytes_make(b.data + used, b.len - used);
    }
    if (in->asked) {
        refuse_waiting(in);
    }
    in->from->received_bytes += b.len;
    peer_frame_reader_add(&in->frames, b);
    peer_in_read(in);
}

/* Without `open`, which only a dialled connection calls. */
static const struct peer_conn_ops in_ops = {.bytes = in_on_bytes, .down = in_on_down};

/* ---- listening ---- */

static bool is_unproven(const struct peer_in *in)
{
    return in->from == NULL && in->question == 0 && !in->waits;
}

/* Ends a connection that has not said anything yet: the oldest from the newcomer's address, or else
 * the oldest of all. So a flood ends its own connections, and a member has time for its handshake.
 * Returns false if there is none. */
static bool make_room(struct peers *p, const char *source)
{
    struct peer_in *loser = NULL;
    size_t n_same = 0;

    list_for_each (it, &p->incoming) {
        const struct peer_in *in = list_entry(it, struct peer_in, link);

        n_same += is_unproven(in) && strcmp(peer_conn_source(in->conn), source) == 0;
    }
    list_for_each (it, &p->incoming) {
        struct peer_in *in = list_entry(it, struct peer_in, link);

        /* A member dials for each channel. */
        if (loser == NULL && is_unproven(in) &&
            (n_same < PEER_CHANNEL_END || strcmp(peer_conn_source(in->conn), source) == 0)) {
            loser = in;
        }
    }
    if (loser == NULL) {
        return false;
    }
    peer_conn_close(loser->conn);
    in_gone(loser, false);
    return true;
}

static void in_on_connection(struct acceptor *a)
{
    struct peer_listener *listener = container_of(a, struct peer_listener, acceptor);
    struct peers *p = listener->peers;
    struct peer_in *in = xcalloc(1, sizeof(*in));

    in->peers = p;
    in->conn = peer_conn_accept(
        &a->stream, listener->is_tls ? p->options.tls->server : NULL, &p->open, &in_ops, in);
    if (in->conn == NULL) {
        free(in);
        return;
    }
    /* A failed start may leave an https:// listener without its certificate. */
    if ((listener->is_tls && peer_conn_session(in->conn) == NULL) ||
        (p->n_incoming >= INCOMING_MAX && !make_room(p, peer_conn_source(in->conn)))) {
        peer_conn_close(in->conn);
        free(in);
        return;
    }
    peer_hello_reader_init(&in->hello, true);
    peer_conn_deadline(in->conn, HELLO_TIMEOUT_MS, "no upgrade in time");
    list_add_tail(&p->incoming, &in->link);
    p->n_incoming++;
}

static void in_on_listener_closed(struct acceptor *a)
{
    struct peer_listener *listener = container_of(a, struct peer_listener, acceptor);

    peer_conn_count_release(&listener->peers->open);
    free(listener);
}

void peer_in_unlisten(struct peer_listener *listener)
{
    list_del(&listener->link);
    acceptor_close(&listener->acceptor);
}

int peers_listen(struct peers *p, struct bound_socket *socket_consume, struct err *reterr)
{
    struct peer_listener *listener = xcalloc(1, sizeof(*listener));
    int err;

    decree_assert(socket_consume->path == NULL); /* members use TCP */
    listener->peers = p;
    listener->is_tls = address_is_tls(socket_consume->url);
    decree_assert(!listener->is_tls || p->options.tls != NULL);
    listener->acceptor =
        (struct acceptor){.accept = in_on_connection, .closed = in_on_listener_closed};
    list_add_tail(&p->listeners, &listener->link);
    p->open.n++;
    err = acceptor_start(&listener->acceptor, p->loop, socket_consume);
    if (err < 0) {
        peer_in_unlisten(listener);
        (void)err_set(reterr, err, "cannot listen for members on %s: %s", socket_consume->url,
            uv_strerror(err));
    }
    bound_socket_close(socket_consume);
    return err;
}
