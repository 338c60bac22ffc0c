/* An HTTP request and its response, over HTTP/1.1 or HTTP/2.
 *
 * The transport (h1.c, h2.c) creates an exchange for the headers of a request, calls exchange_route
 * when they are complete, and adds the body with exchange_input. The service reads
 * the body from `in`, begins the response with exchange_respond and appends to `out`. The transport
 * takes the response from there as fast as the client reads it.
 *
 * The transport frees the exchange when the response is sent or the client is gone. Freed exchanges
 * are used again, with their memory. */
#ifndef DECREE_STORE_HTTP_EXCHANGE_H
#define DECREE_STORE_HTTP_EXCHANGE_H

#include "arena.h"
#include "budget.h"
#include "deadline.h"
#include "list.h"
#include "segq.h"

struct http_server;
struct conn;
struct exchange;

enum http_verb { VERB_GET, VERB_POST, VERB_HEAD, VERB_PUT, VERB_DELETE, VERB_OTHER };
extern const char *const http_verb_names[VERB_OTHER];

struct header {
    struct bytes name, value;
};
enum { EXTRA_HEADERS_MAX = 8 };

/* What an exchange asks of HTTP. */
struct transport {
    /* Begins the response: ex->status and ex->content_type_out are set. */
    void (*respond)(struct exchange *ex);
    /* `out` has grown, or is complete (ex->done). */
    void (*wake)(struct exchange *ex);
    /* Request bodies of the connection need less memory than before. May be NULL. */
    void (*room)(struct conn *c);
    /* Ends the exchange without a proper response: resets the stream or closes the connection. */
    void (*abort)(struct exchange *ex);
};

/* An API, as the server sees it. The API embeds it in its own state, and finds this state again
 * from ex->service. `start` is the first call for a request and `gone` the last; no call interrupts
 * another. Optional functions may be NULL. */
struct service {
    size_t state_bytes;                 /* of ex->state */
    void (*start)(struct exchange *ex); /* the headers are complete */
    void (*input)(struct exchange *ex); /* `in` has grown, or is complete (in_done) */
    /* Optional: the client has read `out` down to WATCH_OUTPUT_LOW, or the backlog has room. */
    void (*drained)(struct exchange *ex);
    /* Optional: the deadline has expired. Returns false if the request is not complete, which
     * aborts the exchange. */
    bool (*expired)(struct exchange *ex);
    /* Optional: ends a request whose connection holds more than all others. Without it the exchange
     * is aborted. */
    void (*overloaded)(struct exchange *ex);
    /* Optional: goes on after PHASE_QUEUED (intake.h) or PHASE_POSTPONED (room.h). */
    void (*resume)(struct exchange *ex);
    /* Optional: the process stops. Ends a stream, which has no end of its own. */
    void (*stop)(struct exchange *ex);
    /* Optional: users or rights have changed, or exchange_recheck was called. Ends waits that are
     * not allowed any more. */
    void (*rights_changed)(struct exchange *ex);
    /* Optional: the service accepts WebSocket. Does this piece of a message end the request? */
    bool (*websocket_ends)(struct exchange *ex, struct bytes piece, bool ends_message);
    /* The response is sent or the client is gone. Frees everything that works for the request. */
    void (*gone)(struct exchange *ex);
};

/* A request goes through these phases in this order, but may go around in the last four. */
enum phase {
    PHASE_RECEIVING, /* the request is not complete; a watch stays here */
    PHASE_REFUSED,   /* the headers are wrong: the service answers after the request's end */
    PHASE_QUEUED,    /* the request is complete and waits for its turn (intake.h) */
    PHASE_DECODING,  /* a worker decodes the request, or will (decoder.h) */
    PHASE_HASHING,   /* a worker hashes the request's password */
    PHASE_CALLING,   /* a call is in the store, and counts in the share of the connection */
    PHASE_POSTPONED, /* the reply to a read found no room (room.h) */
    PHASE_REPLYING,
    PHASES
};

struct exchange_intake {
    enum phase phase;  /* intake_set_phase changes it */
    size_t call_bytes; /* size of the request; the service sets it before PHASE_CALLING */
    /* In the connection's lists for PHASE_QUEUED and PHASE_POSTPONED. In other phases the service
     * may use it. */
    struct list link;
    struct list paused;
    struct decode_job *decoding; /* PHASE_DECODING */
};

struct exchange_h2 {
    int32_t stream_id;        /* 0: HTTP/1.1 */
    size_t header_bytes;      /* size of the headers so far */
    size_t unconsumed;        /* body bytes without a window update */
    struct list throttled;    /* in h2->throttled while the client may not send more */
    size_t unwanted_bytes;    /* body bytes after the response */
    int grpc_status;          /* gRPC: for the trailers */
    const char *grpc_message; /* percent-encoded, in the arena or static; NULL: none */
};

/* The server sets only the token, and frees the user. */
struct exchange_login {
    struct bytes token;                /* exchange_take_token */
    char *user;                        /* of the token; NULL: none, or authentication is off */
    int error;                         /* a stream's token was wrong */
    struct password_job *job;          /* PHASE_HASHING */
    const char *action, *claimed_user; /* for the audit trail; borrowed, or NULL */
};

struct exchange_memory {
    size_t in, out;           /* of the request, and of the reply with `service`: exchange_count */
    size_t service;           /* in which the service prepares the reply; the service sets it */
    size_t own;               /* counts in BUDGET_STREAMS */
    unsigned places;          /* a bit for each budget: exchange_hold_place */
    bool has_lost;            /* a budget was short */
    bool has_pass;            /* the backlog has admitted it */
    struct list backlog_link; /* backlog.h */
};

struct exchange {
    struct list link; /* in conn->exchanges or server->pool */
    struct conn *conn;
    struct http_server *server;
    const struct transport *transport;
    struct service *service; /* NULL until the headers are complete */
    void *state;             /* of the service: zeros at `start`, freed after `gone` */
    struct arena arena;      /* memory of the request */
    struct deadline deadline;

    struct exchange_h2 h2;
    struct exchange_intake intake;
    struct exchange_login login;
    struct exchange_memory memory;
    struct list guarded; /* in server->guarded or server->to_recheck */

    /* request */
    uint64_t begun_ns; /* uv_hrtime at the end of the headers */
    enum http_verb verb;
    bool is_grpc, expects_continue;
    struct bytes path, query, host, content_type;
    struct kept_header *kept;
    bool needs_whole_body; /* the service sets it in `start`, unless it takes `in` as it comes */
    struct strbuf in;      /* body bytes for the service */
    bool in_done;          /* the body is complete */
    bool is_websocket;     /* the client offers WebSocket, or uses it (websocket.h) */
    bool in_partial;       /* a chunk or WebSocket message is incomplete, even if `in` is empty */

    /* response */
    bool responded, done;
    int status;
    const char *content_type_out; /* static */
    const char *allow;            /* static; NULL: no such header */
    const struct header *headers; /* up to EXTRA_HEADERS_MAX more; the service owns them */
    size_t n_headers;
    struct segq out;
    struct deadline stall; /* before `done`: is set while `out` has bytes */
    size_t out_pulled;     /* bytes taken from `out` since the client last got time to read */
    bool is_watch;         /* `out` counts as events of the connection, not as replies */
};

/* ---- for transports ---- */

/* A new exchange of the connection. */
struct exchange *exchange_new(struct conn *conn, const struct transport *transport);
void exchange_free(struct exchange *ex);
/* The newest exchange of the connection that holds some of the budget. NULL if there is none, or
 * only such as wait for the client. */
struct exchange *exchange_newest(struct conn *c, enum budget kind);
/* Ends the exchange, because a budget is short or its client does not read. Gives back what it
 * holds. */
void exchange_lose(struct exchange *ex);
/* Frees the exchanges that are kept for reuse. */
void exchange_free_pool(struct deadline *pool_end);

/* A header of the request, with its name in lower case, or HTTP/2's :method and :authority. Copies
 * what it needs. */
void exchange_header(struct exchange *ex, struct bytes name, struct bytes value);
/* The request's path, with its query. */
void exchange_target(struct exchange *ex, struct bytes target);
/* The headers are complete: chooses the service and starts it. */
void exchange_route(struct exchange *ex);
/* Adds to the body. After the end of the response it does nothing. */
void exchange_input(struct exchange *ex, struct bytes b);
/* The same, and sets in_partial. With an empty b it only informs the service. */
void exchange_input_part(struct exchange *ex, struct bytes b, bool is_partial);
void exchange_input_end(struct exchange *ex);
/* n bytes were taken from `out`. */
void exchange_pulled(struct exchange *ex, size_t n);

/* ---- for http_hooks.header ---- */

/* Copies the value. The name must be static. */
void exchange_keep_header(struct exchange *ex, const char *name, struct bytes value);
/* Sets login.token, without "Bearer ". Two different tokens make an invalid token. */
void exchange_take_token(struct exchange *ex, struct bytes value);

/* ---- for services ---- */

/* The last value of a kept header. Its data is NULL if the request has no such header. */
struct bytes exchange_kept_header(const struct exchange *ex, const char *name);
/* For a request that lives long: frees ex->arena, with path, headers and token. */
void exchange_forget_head(struct exchange *ex);
/* Takes or gives back a place in BUDGET_SNAPSHOTS or BUDGET_PASSWORDS. service.overloaded must give
 * it back. */
void exchange_hold_place(struct exchange *ex, enum budget kind, bool holds);

/* The request holds so much more until its end. It counts in BUDGET_STREAMS. */
void exchange_own(struct exchange *ex, size_t bytes);
/* Removes the first n bytes of `in`. */
void exchange_take(struct exchange *ex, size_t n);
/* Sends a complete response: `out`, followed by body. */
void exchange_page(struct exchange *ex, int status, const char *content_type, struct bytes body);
/* Begins a response of unknown length. */
void exchange_respond(struct exchange *ex, int status, const char *content_type);
/* Asks for a call of service.rights_changed, from a job. */
void exchange_recheck(struct exchange *ex);
/* `out` has grown. */
void exchange_wake(struct exchange *ex);
/* `out` is complete. */
void exchange_done(struct exchange *ex);
/* Counts the memory after a change of `in`, `out` or memory.service. Starts nothing: the server
 * goes on with requests which wait for room. */
void exchange_count(struct exchange *ex);
/* Makes the response the one that may exceed the budget. False: another response has that place. */
bool exchange_take_oversized(struct exchange *ex);

#endif
