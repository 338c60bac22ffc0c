/* An HTTP request and its response, over HTTP/1.1 or HTTP/2.
 *
 * The transport (h1.c, h2.c) creates an exchange for the headers of a request, calls exchange_route
 * when they are complete, and adds the body with exchange_input. The service (rpc.c, pages.c) reads
 * the body from `in`, begins the response with exchange_respond and appends to `out`. The transport
 * takes the response from there as fast as the client reads it.
 *
 * The transport frees the exchange when the response is sent or the client is gone. Freed exchanges
 * are used again, with their memory. */
#ifndef DECREE_STORE_API_EXCHANGE_H
#define DECREE_STORE_API_EXCHANGE_H

#include "arena.h"
#include "budget.h"
#include "deadline.h"
#include "json_scan.h"
#include "list.h"
#include "method.h"
#include "reply_parts.h"
#include "segq.h"

struct api;
struct conn;
struct exchange;
struct journal_query;
struct lock_call;
struct password_job;
struct watch_stream;
struct snapshot_stream;
struct v2_request;

enum http_verb { VERB_GET, VERB_POST, VERB_HEAD, VERB_PUT, VERB_DELETE, VERB_OTHER };
extern const char *const http_verb_names[VERB_OTHER];

struct header {
    struct bytes name, value;
};
enum { EXTRA_HEADERS_MAX = 4 };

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

/* What answers the requests. `start` is the first call and `gone` the last; no call interrupts
 * another. Optional functions may be NULL. */
struct service {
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
    /* Optional: goes on with a request that the service has put into conn->queued or conn->waiting.
     */
    void (*resume)(struct exchange *ex);
    /* Optional: the process stops. Ends a stream, which has no end of its own. */
    void (*stop)(struct exchange *ex);
    /* Optional: users or rights have changed, or exchange_doubt was called. Ends waits that are
     * not allowed any more. */
    void (*rights_changed)(struct exchange *ex);
    /* The response is sent or the client is gone. Frees everything that works for the request. */
    void (*gone)(struct exchange *ex);
};

/* States of a call. A unary call goes through them in this order, but from RPC_POSTPONED back to
 * RPC_CALLING, and a login may go around in the last states. A keepalive stream alternates between
 * RPC_CALLING and RPC_REPLYING, and a watch stays in RPC_RECEIVING. */
enum rpc_state {
    RPC_RECEIVING, /* the request is not complete */
    RPC_REFUSED,   /* the headers are wrong: the response is `refusal`, after the request's end */
    RPC_QUEUED,    /* the request is complete and waits in conn->queued for its turn */
    RPC_DECODING,  /* a worker decodes the request, or will (decoder.h) */
    RPC_HASHING,   /* a worker hashes the request's password (login.c) */
    RPC_CALLING,   /* `call` is in the store */
    RPC_POSTPONED, /* the reply to a read found no room: `call` will be submitted again */
    RPC_REPLYING,
    RPC_STATES
};

/* A call of the gRPC or JSON API (rpc.c). */
struct rpc {
    enum rpc_state state;
    bool json; /* false: gRPC */
    uint64_t begun_ns;
    const struct method *method; /* NULL: unknown, the call is refused */
    struct store_call call;
    /* The client's call while this member catches up with its token; in the exchange's arena. */
    struct store_call *put_aside;
    size_t call_bytes;             /* size of the request, which counts in conn->call_bytes */
    unsigned tries;                /* submissions that met new users or rights */
    ProtobufCMessage *request;     /* of a call with several steps, in the exchange's arena */
    const struct trust_work *work; /* the last of trust_calls.c, in the same arena; or NULL */
    struct decode_job *decoding;   /* RPC_DECODING */
    struct password_job *job;      /* RPC_HASHING */
    uint64_t end_ms;               /* end of the client's own timeout, in uv_now; 0: none */
    bool half_message;             /* a stream: exchange.deadline is for the rest of a message */
    bool awaits_rights;            /* service.rights_changed goes on with the request */
    int refusal;                   /* RPC_REFUSED: gRPC status and text, in the exchange's arena */
    const char *refusal_text;
    struct json_scan scan;
    size_t scanned;                   /* bytes of `in` which scan has seen */
    struct watch_stream *watch;       /* owned; METHOD_WATCH */
    struct snapshot_stream *snapshot; /* owned; METHOD_SNAPSHOT */
    struct journal_query *query;      /* owned; METHOD_JOURNAL and METHOD_AUDIT */
    struct lock_call *lock;           /* owned; METHOD_LOCK */
    struct arena message;             /* streams: memory of the current message */
    bool large;                       /* the reply comes in `parts` */
    struct reply_parts parts;
    size_t parts_expected; /* estimated size of the complete reply */
    /* In api->leader_streams for a stream with `hasleader`, in conn->queued for RPC_QUEUED, in
     * conn->waiting for RPC_POSTPONED. */
    struct list queue_link;
    struct list paused; /* in conn->paused */
};

struct exchange {
    struct list link; /* in conn->exchanges or api->pool */
    struct conn *conn;
    struct api *api;
    const struct transport *transport;
    const struct service *service; /* NULL until the headers are complete */
    struct arena arena;            /* memory of the request */
    struct deadline deadline;

    /* HTTP/2 */
    int32_t stream_id;     /* 0: HTTP/1.1 */
    size_t header_bytes;   /* size of the headers so far */
    size_t unconsumed;     /* body bytes without a window update */
    struct list throttled; /* in h2->throttled while the client may not send more */
    struct list measuring; /* HTTP/2: in the list of streams that wait for segq_measure */
    size_t unwanted_bytes; /* body bytes after the response */

    /* request */
    enum http_verb verb;
    bool is_grpc, expects_continue;
    bool has_leader; /* metadata `hasleader: true` */
    bool is_browser; /* a header says so; a page cannot remove them all */
    bool is_patroni; /* by its User-Agent, which gives no right */
    struct bytes path, query, host, content_type, origin, fetch_site, grpc_timeout, grpc_encoding;
    struct bytes token; /* login.h */
    char *user;         /* of the token; owned; NULL: none, or authentication is off */
    int login_error;    /* a stream's token was wrong: DECREE_EINVALID_TOKEN */
    struct strbuf in;   /* body bytes for the service */
    size_t in_expected; /* the length that `in` is going to have; 0: unknown */
    bool in_begun;      /* a piece of the body has come */
    bool in_done;       /* the body is complete */
    bool is_websocket;  /* the client offers WebSocket, or uses it (websocket.h) */
    bool in_partial;    /* a chunk or WebSocket message is incomplete, even if `in` is empty */

    /* response */
    bool responded, done;
    int status;
    const char *content_type_out; /* static */
    const char *allow;            /* static; NULL: no such header */
    const struct header *headers; /* up to EXTRA_HEADERS_MAX more; the service owns them */
    size_t n_headers;
    int grpc_status;          /* gRPC: for the trailers */
    const char *grpc_message; /* percent-encoded, in the arena or static; NULL: none */
    struct segq out;
    struct deadline stall; /* before `done`: is set while `out` has bytes */
    size_t out_pulled;     /* bytes taken from `out` since the client last got time to read */
    size_t in_counted, out_counted; /* memory of the request, and of the reply with rpc.parts */
    size_t service_bytes;           /* memory in which the service prepares the reply */
    size_t own_bytes;               /* counts in BUDGET_STREAMS */
    bool is_watch;                  /* `out` counts in conn->events, not in conn->replies */
    bool has_lost;                  /* a budget was short: counts in conn->n_lost */
    bool has_pass;                  /* the backlog has admitted it */
    struct list guarded;            /* in api->guarded */
    struct list backlog_link;       /* backlog.h */

    struct rpc rpc;
    struct v2_request *v2; /* owned; in use only with v2_service */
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
/* Gives up the exchanges kept for reuse. exchange_free_expired frees one of them, and returns true
 * while more are left: their blocks lie all over the heap (see alloc_sort_freed). */
void exchange_expire_pool(struct deadline *pool_end);
bool exchange_free_expired(struct api *api);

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
/* For transports. False: the length of ex->out is not known yet, and the connection has used its
 * turn to find it. */
bool exchange_can_pull(struct exchange *ex);
/* Moves n bytes of ex->out to the connection's output. */
void exchange_pull(struct exchange *ex, size_t n);
/* n bytes were taken from `out`. */
void exchange_pulled(struct exchange *ex, size_t n);

/* ---- for services ---- */

/* The request holds so much more until its end. It counts in BUDGET_STREAMS. */
void exchange_own(struct exchange *ex, size_t bytes);
/* Removes the first n bytes of `in`. */
void exchange_take(struct exchange *ex, size_t n);
/* Sends a complete response: `out`, followed by body. */
void exchange_page(struct exchange *ex, int status, const char *content_type, struct bytes body);
/* Begins a response of unknown length. */
void exchange_respond(struct exchange *ex, int status, const char *content_type);
/* Asks for a call of service.rights_changed, in a slice for such calls. Not for watch streams. */
void exchange_doubt(struct exchange *ex);
/* `out` has grown. */
void exchange_wake(struct exchange *ex);
/* `out` is complete. */
void exchange_done(struct exchange *ex);
/* Counts the memory after a change of `in`, `out` or rpc.parts. Starts nothing: api_flush goes on
 * with requests which wait for room. */
void exchange_count(struct exchange *ex);
/* Makes the response the one that may exceed the budget. False: another response has that place. */
bool exchange_take_oversized(struct exchange *ex);

#endif
