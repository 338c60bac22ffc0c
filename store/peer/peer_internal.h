/* What the files of this directory share: another member with its two outgoing links, and an
 * incoming connection. */
#ifndef DECREE_STORE_PEER_PEER_INTERNAL_H
#define DECREE_STORE_PEER_PEER_INTERNAL_H

#include "acceptor.h"
#include "list.h"
#include "peer.h"
#include "peer_conn.h"
#include "peer_frame.h"
#include "peer_hello.h"

enum {
    HELLO_TIMEOUT_MS = 5000, /* for the upgrade of an incoming connection */
    INCOMING_MAX = 128,      /* incoming connections, with those before their upgrade */
};

/* IDLE --start--> DIALING --upgrade accepted--> UP. At the end of the connection, a message link is
 * WAITING for its next attempt, and a stream is IDLE. */
enum link_state { LINK_IDLE, LINK_WAITING, LINK_DIALING, LINK_UP };

struct peer;

/* An outgoing connection. */
struct peer_link {
    struct peer *peer;
    enum peer_channel channel;
    enum link_state state;
    struct peer_conn *conn; /* while DIALING and UP */
    struct peer_hello_reader hello;
    struct peer_frame_reader frames;
    uint64_t up_since_ms;
    unsigned failures;   /* attempts since it was last up */
    unsigned next;       /* address of the next attempt, see peer_link_start */
    struct peer_host at; /* of the last attempt; owns its host name */
    char *last_reason;   /* owned; logged only when it changes */
    bool full;           /* stream: peers_stream_send has returned false */
};

struct peer {
    struct list link; /* in peers.list */
    struct peers *peers;
    uint64_t id;
    struct peer_address address; /* from the list; owns its host names */
    struct peer_address stated;  /* from the member itself, while it is connected; the same */
    struct peer_link messages, stream;
    uv_timer_t retry; /* of the message link */
    bool dropped;     /* frames were dropped and not reported yet */
    bool marked;      /* in peers_set: in the new list */
    bool stranger;    /* came by peers_meet, not in the list */
    bool moved;       /* the message link came up at a stated address */
    uint64_t sent_bytes, received_bytes, sent_failures;
};

/* An incoming connection. */
struct peer_in {
    struct list link; /* in peers.incoming */
    struct peers *peers;
    struct peer_conn *conn;
    struct peer_hello_reader hello;
    struct peer_frame_reader frames;
    struct peer *from; /* NULL before the upgrade */
    enum peer_channel channel;
    uint64_t question; /* number of its question for the table of members; 0 = none */
    bool paused, in_frame, gone;
    bool asked; /* must show that it lives: a newer connection claims to be the same member */
    bool waits; /* for the end of the older connection of the same member */
};

struct peer_listener {
    struct list link;
    struct peers *peers;
    struct acceptor acceptor;
    bool is_tls;
};

struct peers {
    uv_loop_t *loop;
    struct peers_options options;
    const struct peers_ops *ops;
    void *data;
    struct list list, incoming, listeners;
    size_t n_incoming;
    uint64_t questions;          /* counts questions */
    char *own_urls, *new_urls;   /* owned, "" at first */
    struct peer_conn_count open; /* connections, timers and listeners, and 1 until peers_close */
    struct peer_frame_memo memo; /* until peers_flush */
    bool closing;
    void (*closed)(void *data);
    void *closed_data;
    uv_idle_t last; /* never started; its close callback is the end of all callbacks */
};

/* The member has another data directory than the cluster knows. It has forgotten its votes and what
 * it acknowledged, so it must not count as this member again (F18). */
#define PEER_REPLACED_TEXT "this member has lost its data: its data directory is new"
#define PEER_SILENT_TEXT "it did not answer in time"
#define PEER_REMOVED_TEXT "this member has been removed from the cluster"
/* A final refusal without proof, or an answer that no member gives. */
#define PEER_UNPROVEN_TEXT                                                                         \
    "another program than a member of this cluster answers there: correct the URL"
/* HTTP status of the refusal "not yet, ask another member". */
enum { PEER_STATUS_JOINING = 503 };
enum { PEER_STATUS_CERTIFICATE = 401 /* see peer_tls_check */ };
static inline bool peer_is_replaced(const struct peer *peer, uint64_t incarnation)
{
    return peer->address.incarnation != 0 && peer->address.incarnation != incarnation;
}

struct peer *peers_find(const struct peers *p, uint64_t id);
/* Was this member removed from the cluster? */
bool peers_is_removed(const struct peers *p, uint64_t id);
/* Is the message link up or dialled at an address of the list? */
bool peer_is_listed_there(const struct peer *peer);
/* Frees the host names of an address in a struct peer. */
void peer_address_clear(struct peer_address *a);

/* ---- peer_tls.c ---- */

/* Returns NULL if the connection may speak as this member, or else the reason, a literal. An
 * unknown member has no hosts yet: ask again after peers_meet. */
const char *peer_tls_check(const struct peers *p, const struct peer_conn *c, uint64_t id);
/* May the connection speak as any other member? */
bool peer_tls_is_member(const struct peers *p, const struct peer_conn *c);

/* ---- peer_link.c ---- */

void peer_link_start(struct peer_link *l);
/* Ends the connection without a callback. */
void peer_link_stop(struct peer_link *l);
/* The other member is alive: dial it now instead of after the back-off. */
void peer_link_kick(struct peer_link *l);

/* ---- peer_in.c ---- */

void peer_in_unlisten(struct peer_listener *listener);
struct peer_in *peer_in_find(const struct peers *p, uint64_t from, enum peer_channel channel);
/* Closes the connection. `tell` makes it call stream_cut or link_lost. */
void peer_in_end(struct peer_in *in, bool tell);
/* Passes on the frames that have arrived. */
void peer_in_read(struct peer_in *in);

#endif
