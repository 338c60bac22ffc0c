/* A client's connection. It finds out whether the client speaks HTTP/1.1 or HTTP/2, reads from the
 * socket, and writes the responses of all its requests once in each loop iteration. */
#ifndef DECREE_STORE_HTTP_CONN_H
#define DECREE_STORE_HTTP_CONN_H

#include "budget.h"
#include "digest.h"
#include "exchange.h"
#include "http_limits.h"

struct conn_tls;
struct h1;
struct h2;

/* Only conn.c changes the state. */
enum conn_state {
    CONN_SNIFFING, /* TLS handshake, and too few bytes to tell HTTP/2 from HTTP/1.1 */
    CONN_H1,
    CONN_H2,
    CONN_FLUSHING,  /* reads nothing more until all output is written */
    CONN_LINGERING, /* our side is closed; throws away what the client still sends */
    CONN_CLOSED,    /* until libuv has closed the socket */
    CONN_STATES
};

/* The properties of a listener. */
struct http_port {
    bool allows_plain;    /* also serves plain HTTP, if it has TLS */
    bool is_for_monitors; /* for http_hooks.route */
};

enum { PASSWORD_PROOF_BYTES = 32 /* SHA-256 */ };

/* The logins of a connection. The server's owner sets them; the connection frees the strings. */
struct conn_login {
    char *user;             /* proven by the unix socket or by a certificate; NULL: none */
    char *cert_name;        /* in a certificate that may be revoked, else NULL */
    struct digest cert_key; /* in the same certificate */
    char *token;            /* the last valid token, used at this time */
    uint64_t token_used_s;
    bool has_password; /* a request with a password has come: what was read is wiped */
    uint8_t password_proof[PASSWORD_PROOF_BYTES]; /* of Basic authentication */
};

/* Its memory (room.h). */
struct conn_room {
    size_t bodies, replies, events; /* memory of its exchanges */
    size_t keys;                    /* memory of long keys of its watches */
    size_t counted;                 /* their sum in BUDGET_WAITING, at the last conn_flush */
    size_t n_lost;                  /* requests that have lost in a budget and are not freed yet */
    bool has_lost;                  /* has lost something in a budget, which is logged once */
    struct exchange *large; /* the request with a reply in parts; other large reads wait for it */
    size_t postponed_bytes; /* the largest reply without room so far */
    struct list link;       /* in room.waiting */
    size_t wanted_bytes;    /* the size of the reply that waits there */
    bool has_waited;        /* for ROOM_WAIT_MS: its replies may use the whole budget */
    struct list holding;    /* in room.holding */
    uint64_t holding_ms;    /* since when; uv_now */
    size_t moved;           /* bytes read and written since then */
};

/* Its requests that wait or run (intake.h). */
struct conn_intake {
    size_t n_calls, call_bytes;  /* calls in the store, and the size of their requests */
    size_t n_decoding;           /* requests in the decoder */
    struct list queued, waiting; /* exchange.intake.link: PHASE_QUEUED and PHASE_POSTPONED */
    struct list paused; /* exchange.intake.paused: streams with input that waits for time */
    uint64_t slice_ns;  /* duration of its last slice */
};

struct conn {
    struct list link;  /* in server->conns */
    struct list dirty; /* in server->dirty until the next conn_flush */
    struct list turn;  /* in server->turns or server->handshakes */
    struct http_server *server;
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    };
    enum conn_state state;
    struct http_port port;
    struct conn_tls *tls; /* owned; NULL: plain HTTP */
    struct strbuf sniffed;
    struct h1 *h1;    /* owned; from CONN_H1 on */
    struct h2 *h2;    /* owned; from CONN_H2 on */
    struct segq out;  /* HTTP bytes for the socket, or for `tls` */
    size_t writing;   /* bytes that libuv writes; 0: no write is under way */
    size_t untaken;   /* conn_socket_untaken when the client last got time to read */
    size_t discarded; /* bytes thrown away in CONN_LINGERING */
    bool reading, has_read;
    bool is_draining;
    uint64_t drained_ms;  /* uv_now at the end of the last visit of all streams by conn_drain */
    bool busy;            /* the last read shows no large body: the next may bring many requests */
    size_t turn_requests; /* requests begun in this iteration */
    size_t turn_read, turn_write; /* bytes read and written in this iteration */
    struct deadline deadline;
    uint64_t limit_ms; /* the time for which `deadline` was set; 0: none */
    struct list exchanges;
    unsigned budget_id; /* for what the connection holds; BUDGET_NOBODY after conn_close */
    struct conn_room room;
    struct conn_intake intake;
    struct conn_login login;
    size_t n_pages;           /* requests that need no login; their service counts them */
    struct list full_watches; /* senders that wait for http_hooks.events_drained */
    char peer[64];            /* address or process, for the log */
};

/* Accepts a connection from the listener,  with TLS or without. Closes it at
 * once if there are too many. */
void conn_accept(
    struct http_server *server, uv_stream_t *listener, struct http_port port, bool is_tls);
/* The connection has waited with its link `turn`: catches up, reads once, or frees streams. */
void conn_take_turn(struct list *turn);
/* The worker has done a step of the TLS handshake. The arguments are as from conn_tls_receive. */
void conn_end_handshake_step(struct conn *c, int status, struct bytes plain);
/* There is something to write or to submit: conn_flush runs before the loop sleeps. */
void conn_mark_dirty(struct conn *c);
/* Writes responses and submits waiting requests, up to the connection's share of an iteration. */
void conn_flush(struct conn *c);
/* A part of the connection's memory (bodies, replies or events) changes its size. */
void conn_hold(struct conn *c, size_t *part, size_t from, size_t to);
/* A budget is short, and this connection has to give something back: ends the newest request that
 * holds some of it, or the connection. */
void conn_lose(struct conn *c, enum budget kind);
/* The client does not read its responses, so no new requests are executed for now. The connection
 * still reads, since an HTTP/2 client sends its window updates among requests. */
bool conn_is_full(const struct conn *c);
/* Has it held more than CONN_BYTES_LOW for ROOM_WAIT_MS, and moved less than that? A write
 * counts when it ends, so this may also be true of a reader of less than 128 KiB in a second. */
bool conn_is_stuck(const struct conn *c);
/* Takes no more requests, and closes the connection when the client has all output. */
void conn_finish(struct conn *c);
/* Closes the connection now and ends its exchanges. c is freed later. */
void conn_close(struct conn *c);
/* The process stops: accepts no new requests, and closes when the current requests have ended.
 * Has no effect yet while a request may be on its way: the caller repeats it. Ends up to *left
 * streams and counts *left down; at 0 the caller has to repeat it too. */
void conn_drain(struct conn *c, size_t *left);
/* Sets the deadline for the current phase of the connection. */
void conn_update_deadline(struct conn *c);
/* Gives the client the full time for the headers or for a frame again. Does nothing while a write
 * waits: only reading extends the deadline then. */
void conn_renew_deadline(struct conn *c);

#endif
