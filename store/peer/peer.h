/* Links between members: TCP on libuv, with TLS for https:// URLs. An HTTP/1.1 upgrade proves to
 * both ends which member they talk to (peer_hello.h). Then frames follow, each with a length and a
 * checksum; the node gives them a meaning.
 *
 * Every member dials every other member, and speaks on the connection that it dialled. A snapshot
 * gets a second connection, the stream, so that it never delays a heartbeat. Messages are dropped
 * while the link is down or its queue is full. Frames of a link arrive in order, each at most once.
 * An empty frame is a question, whether the other end lives, and also its answer.
 * Everything runs in the loop's thread. */
#ifndef DECREE_STORE_PEER_PEER_H
#define DECREE_STORE_PEER_PEER_H

#include <uv.h>

#include "bound_socket.h"
#include "buf.h"
#include "tls.h"

enum {
    /* The largest message has an entry of 10 MiB, behind some small entries. The header of a
     * snapshot is larger, with 16 MiB of users and roles. */
    PEER_FRAME_BYTES_MAX = 18 << 20,
    /* The window of a follower, and the largest message. With more, the follower does not read. */
    PEER_QUEUE_BYTES_MAX = 14 << 20,
    /* Bytes on their way in a stream: enough for a fast network, and few enough for a slow network.
     */
    PEER_STREAM_WINDOW_BYTES = 1 << 20,
    PEER_MEMBERS_MAX = 32,
    PEER_ADDRESSES_MAX = 4, /* of a member; more would only delay the discovery of a dead member */
};

struct peers;

/* TLS between members. Everything is borrowed. The owner may fill it in until the loop runs. */
struct peer_tls {
    struct tls_context *server, *client; /* NULL: https:// URLs do not work */
    bool has_ca;      /* both ends show certificates, which bind them to members (peer_tls.c) */
    bool skips_hosts; /* a certificate need not be valid for a host of its member */
    const char *const *common_names; /* the only accepted names, if there are any */
    size_t n_common_names;
    /* Set for a cluster with its own CA: is the key of this session the member's key? All links use
     * TLS then, whatever their URLs say. */
    bool (*has_key)(void *data, uint64_t id, const struct tls_session *session);
    void *data;
};

struct peers_options {
    uint64_t id, cluster_id, incarnation; /* incarnation: of the data directory, not 0 */
    const char *version;                  /* of this program; borrowed until peers_close */
    /* Time limit for connection and upgrade together. After it the member is dialled again. */
    unsigned hello_ms;
    const struct peer_tls *tls; /* borrowed until peers_close; NULL: no TLS */
};

/* HTTP statuses of the refusals with a proof, which may be final. */
enum peer_refusal {
    PEER_REFUSED_REPLACED = 409,
    PEER_REFUSED_REMOVED = 410,
};

/* An entry in the log of a member. */
struct peer_position {
    uint64_t term, index;
};

/* Callbacks. None of them runs inside a call to peers_*, with two exceptions: `unreachable` in
 * peers_report, and `stream_frame` in peers_stream_resume. */
struct peers_ops {
    /* whole: a buffer that contains the body, to take references from, or NULL. */
    void (*frame)(void *data, uint64_t from, struct bytes body, struct buf *whole);
    /* Bytes have come from this member, but have completed no frame. May be NULL. */
    void (*frame_arriving)(void *data, uint64_t from);
    /* Frames to this member were dropped, or its link broke. */
    void (*peer_unreachable)(void *data, uint64_t peer);
    /* The link on which this member speaks ended, and no newer link replaces it. */
    void (*link_lost)(void *data, uint64_t from);
    /* For a stream to another member. stream_ready: it is open, or its queue is empty again.
     * stream_reply: the receiver answers. stream_down: the stream has ended. */
    void (*stream_ready)(void *data, uint64_t to);
    void (*stream_reply)(void *data, uint64_t to, struct bytes body);
    void (*stream_down)(void *data, uint64_t to, const char *why);
    /* For a stream from another member. stream_frame returns 0 to go on, a positive number to pause
     * until peers_stream_resume, or a negative number to end the stream. stream_cut: the stream has
     * ended. */
    int (*stream_frame)(void *data, uint64_t from, struct bytes body);
    void (*stream_cut)(void *data, uint64_t from);
    /* ---- admission; all of these may be NULL ---- */
    /* Was this member removed from the cluster? Then it is refused for good. */
    bool (*is_removed)(void *data, uint64_t id);
    /* The last entry in the log, as the proof in a refusal. All zero: there is no proof. */
    void (*position)(void *data, struct peer_position *ret);
    /* An unknown member connects and gives its URLs. peers_meet accepts it. This member may be far
     * behind, and the unknown member may be its leader. Then it knows this member's incarnation,
     * which only members learn; 0 = it does not. */
    void (*stranger)(void *data, uint64_t from, uint64_t own_incarnation, const char *urls);
    /* A member of the list connects and gives its URLs. Its host may have a new address, which
     * peers_move dials. The member has the incarnation in the list, if the list has any. */
    void (*moved)(void *data, uint64_t from, const char *urls);
    /* A machine that wants to join asks for the table of members, and waits for peers_tell_members.
     */
    void (*members)(void *data, uint64_t question);
    /* Another member of the list refuses this member. It knows the cluster and both ids, and its
     * position is `at`. */
    void (*refused)(void *data, uint64_t by, enum peer_refusal refusal, struct peer_position at,
        const char *why);
};

struct peers *peers_new(
    uv_loop_t *loop, const struct peers_options *options, const struct peers_ops *ops, void *data);
/* Accepts connections on a TCP socket of bound_socket_open, and takes it over also after an error.
 */
int peers_listen(struct peers *p, struct bound_socket *socket_consume, struct err *reterr);
/* Ends, soon, the links with certificates that are no longer valid. Only with options.tls. */
void peers_recheck(struct peers *p);
/* Ends all links and listeners. cb runs once, later, and p is gone then. */
void peers_close(struct peers *p, void (*cb)(void *data), void *data);

struct peer_host {
    const char *host;
    uint16_t port;
    bool is_tls;
};

struct peer_address {
    uint64_t id;
    uint64_t incarnation; /* as the cluster knows it; a member with another incarnation is refused
                             (F18); 0 = not known yet */
    size_t n;
    struct peer_host at[PEER_ADDRESSES_MAX]; /* dialled in turn */
    size_t n_guessed; /* so many of the last addresses are not from the list of members */
};
/* Sets the list of other members: begins links to new members, ends links to missing members, and
 * takes changed addresses over. Copies the strings. */
void peers_set(struct peers *p, const struct peer_address *list, size_t n);
/* Sets the comma-separated URLs of this member. It states `urls` when it dials, and `new_urls` when
 * it is dialled: the list should have them, "" = it is right. Copied. */
void peers_set_self(struct peers *p, const char *urls, const char *new_urls);
/* Begins a link to a member outside the list. The link stays until the member is removed. Returns
 * false if there are too many. */
bool peers_meet(struct peers *p, const struct peer_address *a);

/* Also dials a member of the list at these addresses, after those of the list, until its incoming
 * link ends. A link that is up stays. Copies the strings. */
void peers_move(struct peers *p, const struct peer_address *a);
/* Is the message link to this member up at an address that was not in the list, while the listed
 * addresses did not work? Returns this address, and the member's new_urls. False after the next
 * change of the listed addresses. The strings are valid until the loop runs. */
bool peers_moved_to(
    const struct peers *p, uint64_t peer, struct peer_host *ret_at, const char **ret_urls);

/* Answers a question, which may be gone by now. An empty table says: this member has not joined the
 * cluster itself. */
void peers_tell_members(struct peers *p, uint64_t question, struct bytes table);
/* Asks the member at this address for the table of members, before this machine is a member. Blocks
 * for timeout_ms, or until a name lookup in progress ends. The answer is untrusted. */
int peer_fetch_members(struct peer_host at, const struct peer_tls *tls, unsigned timeout_ms,
    struct strbuf *ret, struct err *reterr);
/* Takes the table out of an HTTP answer. Returns 0 or DECREE_EBAD_REQUEST with a text. For tests
 * and fuzzing. */
int peer_fetch_parse(struct bytes answer, struct strbuf *ret, struct err *reterr);

/* Queues a frame, which consists of these parts; takes references. peers_flush sends it. */
void peers_send(struct peers *p, uint64_t to, struct buf *const *parts, size_t n_parts);
void peers_flush(struct peers *p);
/* Calls `unreachable` for each member whose frames were dropped since the last call. */
void peers_report(struct peers *p);
/* Returns whether the message link to this member has been up since then (in uv_now milliseconds).
 */
bool peers_connected_since(const struct peers *p, uint64_t peer, uint64_t since_ms);

/* Opens a stream; each member has at most one. stream_ready or stream_down follows, except for a
 * member without an address. */
void peers_stream_open(struct peers *p, uint64_t to);
/* Returns false when the window is full; go on after stream_ready. Never drops a frame. */
bool peers_stream_send(struct peers *p, uint64_t to, struct buf *frame_consume);
void peers_stream_close(struct peers *p, uint64_t to);
/* The receiver answers once; the sender then closes the stream. */
void peers_stream_answer(struct peers *p, uint64_t from, struct buf *frame_consume);
void peers_stream_resume(struct peers *p, uint64_t from);

struct peer_stats {
    uint64_t id;
    uint64_t sent_bytes, received_bytes, sent_failures;
    uint64_t round_trip_us; /* 0: unknown */
    bool active;            /* its message link is up */
};
size_t peers_stats(const struct peers *p, struct peer_stats ret[PEER_MEMBERS_MAX]);

#endif
