/* Shared by the three files of a call: rpc.c receives requests, rpc_call.c has the store execute
 * them, rpc_reply.c sends replies and ends the call. */
#ifndef DECREE_STORE_API_RPC_IMPL_H
#define DECREE_STORE_API_RPC_IMPL_H

#include "api_call.h"
#include "json_scan.h"
#include "reply_parts.h"
#include "rpc.h"
#include "v3_api.h"
#include "watch_stream.h"

#define PATRONI "Patroni/" /* its User-Agent, which gives no right */

struct v3 {
    struct service service;
    struct api_env *env;
    struct locks *locks;         /* owned */
    struct host_expiry *expiry;  /* owned; NULL without an own CA */
    struct denied_hosts *denied; /* likewise */
    struct watch_streams watches;
    struct list leader_streams; /* exchange.intake.link: streams with `hasleader` */
    struct deadline leader_check;
    struct job_list leaderless; /* the same streams, when they have to end */
    uint64_t signing_period;    /* trust_calls.c limits its work in each period */
    unsigned n_signings;
    uint64_t next_signing_ms[256]; /* for each key, by a hash */
    struct v3_counters counters;
};

/* A call: exchange.state. */
struct rpc {
    struct exchange *ex;
    bool json;                   /* false: gRPC */
    bool needs_leader;           /* metadata `hasleader: true` */
    const struct method *method; /* NULL: unknown, the call is refused */
    bool has_ceilings;           /* see method.takes_version */
    struct store_call call;
    /* The client's call while this member catches up with its token; in the exchange's arena. */
    struct store_call *put_aside;
    unsigned tries;                /* submissions that met new users or rights */
    ProtobufCMessage *request;     /* of a call with several steps, in the exchange's arena */
    size_t n_steps;                /* of role_edits_call.c: so many are done */
    const struct trust_work *work; /* the last of trust_calls.c, in the same arena; or NULL */
    uint64_t end_us;               /* end of the client's own timeout, by uv_hrtime; 0: none */
    bool half_message;             /* a stream: exchange.deadline is for the rest of a message */
    bool awaits_rights;            /* service.rights_changed goes on with the request */
    int refusal; /* PHASE_REFUSED: gRPC status and text, in the exchange's arena */
    const char *refusal_text;
    struct json_scan scan, websocket_scan;
    size_t scanned;                   /* bytes of `in` which scan has seen */
    struct watch_stream *watch;       /* owned; METHOD_WATCH */
    struct snapshot_stream *snapshot; /* owned; METHOD_SNAPSHOT */
    struct journal_query *query;      /* owned; METHOD_JOURNAL and METHOD_AUDIT */
    struct lock_call *lock;           /* owned; METHOD_LOCK */
    struct arena message;             /* streams: memory of the current message */
    bool large;                       /* the reply comes in `parts` */
    struct reply_parts parts;
    size_t parts_expected; /* estimated size of the complete reply */
};

static inline struct v3 *v3_of(const struct exchange *ex)
{
    return container_of(ex->service, struct v3, service);
}

static inline struct rpc *rpc_of(const struct exchange *ex)
{
    return ex->state;
}

static inline struct exchange *rpc_exchange(struct store_call *call)
{
    return container_of(call, struct rpc, call)->ex;
}

/* ---- rpc.c ---- */

/* The call may live long: keeps its user, and frees ex->arena with the headers. */
void rpc_start_stream(struct exchange *ex);

/* ---- rpc_call.c ---- */

/* Submits rpc.call, which decode_request has filled in from this arena. */
void rpc_call_decoded(struct exchange *ex, const struct arena *arena, size_t bytes);
/* Submits the request m to the store, and later sends the reply. The call borrows m, and memory
 * from arena. bytes: size of the encoded request. */
void rpc_call_store(
    struct exchange *ex, const ProtobufCMessage *m, struct arena *arena, size_t bytes);
/* Submits rpc.call on behalf of its user. */
void rpc_submit(struct exchange *ex);

/* ---- rpc_reply.c ---- */

/* Frees everything which works for the call: the store call, watches, a snapshot, waiting parts. */
void rpc_release(struct exchange *ex);
/* Whether the store may have taken a write of this call, which is still under way. */
bool rpc_may_have_written(const struct exchange *ex);
/* Counts the end of the call with this gRPC status, for /metrics. */
void rpc_count_end(struct exchange *ex, int status);

/* The reply comes in parts from now on. expected: estimated size of the complete reply. */
void rpc_parts_begin(struct exchange *ex, size_t expected);
/* Forgets all parts so far. */
void rpc_parts_drop(struct exchange *ex);
void rpc_parts_add(struct exchange *ex, const struct store_part *part);
/* Sends the complete reply and ends the call. */
void rpc_parts_send(struct exchange *ex, const struct store_reply *reply);

/* The counters of the call's method, for /metrics. The method must be known. */
static inline struct method_counters *rpc_counters(const struct exchange *ex)
{
    return &v3_of(ex)->counters.methods[rpc_of(ex)->method - methods];
}

static inline size_t rpc_ops_max(const struct exchange *ex)
{
    return rpc_of(ex)->has_ceilings ? (size_t)TXN_OPS_CEILING : api_options(ex)->txn_ops_max;
}

/* Of the entry in the log; 0: REQUEST_BYTES_MAX. */
static inline size_t rpc_bytes_max(const struct exchange *ex)
{
    return rpc_of(ex)->has_ceilings ? (size_t)REQUEST_BYTES_CEILING
                                    : api_options(ex)->request_bytes_max;
}

#endif
