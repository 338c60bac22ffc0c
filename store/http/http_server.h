/* An HTTP server with budgets for its clients. It knows no API: its owner chooses a service
 * (exchange.h) for each request. It runs in the loop's thread. */
#ifndef DECREE_STORE_HTTP_HTTP_SERVER_H
#define DECREE_STORE_HTTP_HTTP_SERVER_H

#include "backlog.h"
#include "bound_socket.h"
#include "ca_refusals.h"
#include "conn.h"
#include "decoder.h"
#include "handshake_queue.h"
#include "intake.h"
#include "job.h"
#include "log.h"
#include "room.h"

struct tls_context;
struct tls_session;

/* The server's questions to its owner. */
struct http_hooks {
    /* A connection has proven its peer: these may set c->login. */
    void (*unix_peer)(struct conn *c, uid_t uid);
    void (*tls_peer)(struct conn *c, const struct tls_session *session);
    /* A header without a meaning for the server. It is lost without exchange_keep_header. */
    void (*header)(struct exchange *ex, struct bytes name, struct bytes value);
    /* The headers are complete. Never returns NULL. */
    struct service *(*route)(const struct exchange *ex);
    /* The connection has room for events again, or ends. Must empty c->full_watches. */
    void (*events_drained)(struct conn *c);
    /* During a stop: do the services still work for clients that have gone? */
    bool (*is_busy)(struct http_server *server);
    /* The last request has ended: the services must drop their deadlines and jobs. */
    void (*closing)(struct http_server *server);
    /* The stop is complete. May free the server. */
    void (*stopped)(struct http_server *server);
};

struct http_config {
    const struct http_hooks *hooks;
    struct tls_context *tls;  /* for https:// listeners, or NULL. Borrowed */
    size_t waiting_bytes_max; /* BUDGET_WAITING */
    size_t snapshots_max;     /* BUDGET_SNAPSHOTS */
    size_t arena_bytes_max;   /* of exchange.arena */
    unsigned stream_stall_ms; /* how long a stream's output may stay unread */
};

enum http_state { HTTP_RUNNING, HTTP_DRAINING, HTTP_CLOSING };

/* Embedded by its owner. */
struct http_server {
    /* ---- for services ---- */
    uv_loop_t *loop;
    struct deadlines deadlines;
    struct jobs jobs;
    struct budgets *budgets; /* owned */
    size_t n_conns, n_exchanges;
    struct {
        uint64_t refused_connections, refused_requests, glitches;
    } counters;
    struct ca_refusals ca_refusals;
    struct room room;
    struct intake intake;

    /* ---- for this directory ---- */
    struct http_config config;
    enum http_state state;
    struct list listeners, conns; /* owned */
    struct list dirty;            /* conn.dirty: they have something to send or to submit */
    struct job_list turns;        /* conn.turn: they wait for time to read, or to be freed */
    struct handshake_queue handshakes;
    struct job next_handshake;
    struct job_list certificates; /* conn_tls.c checks them against changed files */
    struct list guarded;          /* exchange.guarded: requests with service.rights_changed */
    struct job_list to_recheck;   /* the same, while this call is due */
    struct list pool;             /* free exchanges for reuse */
    size_t n_pool;
    struct deadline pool_end;
    struct decoder decoder;
    struct backlog backlog;
    uint8_t *read_buffer; /* READ_BUFFER_BYTES, owned; valid during a read */
    struct strbuf plain;  /* the same after decryption */
    struct deadline grace;
    uint64_t grace_end_ms;
    unsigned refs;
};

void http_server_init(
    struct http_server *server, uv_loop_t *loop, const struct http_config *config);
/* Listens with TLS if the socket's URL begins with https://. Returns 0, or -errno with a text. */
int http_server_listen(struct http_server *server, struct bound_socket *socket_consume,
    struct http_port port, struct err *reterr);
/* Runs jobs, and writes responses. Call it in each iteration, right before the loop sleeps. Without
 * shares_calls no request waits for the calls of other connections. True: the loop must not sleep.
 */
bool http_server_flush(struct http_server *server, bool shares_calls);
/* All requests get a call of service.rights_changed, from a job. */
void http_server_recheck_rights(struct http_server *server);
/* Stops listening, ends streams, and lets other requests go on for up to STOP_GRACE_MS. */
void http_server_stop(struct http_server *server);

/* A stop waits for each reference, such as that of a worker. The last unref may free the server. */
static inline void http_server_ref(struct http_server *server)
{
    server->refs++;
}
void http_server_unref(struct http_server *server);

/* ---- for this directory ---- */

void http_server_conn_gone(struct http_server *server);
/* Also removes the files of unix sockets. */
void listeners_close(struct http_server *server);

#endif
