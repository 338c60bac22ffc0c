/* Shared by the files of the API server. */
#ifndef DECREE_STORE_API_IMPL_H
#define DECREE_STORE_API_IMPL_H

#include <nghttp2/nghttp2.h>

#include "api.h"
#include "api_limits.h"
#include "auth.h"
#include "backlog.h"
#include "budget.h"
#include "conn.h"
#include "conn_turns.h"
#include "decoder.h"
#include "exchange.h"
#include "grpc.h"
#include "guesses.h"
#include "h2_heap.h"
#include "log.h"
#include "metrics.h"
#include "password.h"
#include "token_uses.h"

/* Counters for /metrics. */
struct method_counters {
    uint64_t started, handled[GRPC_CODES], received, sent; /* calls, messages */
    struct store_histogram handling;                       /* from start to end; for metrics.c */
};
struct api_counters {
    struct method_counters methods[METHOD_COUNT];
    uint64_t received_bytes, sent_bytes; /* bytes of messages */
    uint64_t healthy, unhealthy;         /* answers of /health */
    uint64_t refused_connections, refused_requests, glitches;
};

enum api_state { API_RUNNING, API_DRAINING, API_CLOSING };

struct listener;

struct api {
    uv_loop_t *loop;
    struct store *store;
    struct api_options options;
    enum api_state state;
    struct list listeners; /* owned */
    struct list conns;     /* owned */
    size_t n_conns;
    struct list dirty; /* connections for conn_flush, which have something to send or to submit */
    size_t turn_share; /* requests which a connection may begin in this iteration */
    size_t turn_busy;  /* number of connections that have begun so many */
    uint64_t slice_begin_ns;   /* intake.h; 0: no slice is under way */
    size_t n_calls, n_calling; /* calls in the store; connections with such calls */
    bool shares_calls;         /* connections share CALLS_TOTAL */
    uint64_t company_ms; /* last time when several connections had calls in the store; 0: never */
    struct conn_turns turns;    /* struct conn.turn */
    struct budget_owner shaker; /* whose step of a handshake the worker has */
    uint64_t shaking_since_ns;
    size_t n_unchecked; /* connections to check against changed certificate files, from the first */
    struct deadlines deadlines;
    struct deadline leader_check; /* for leader_streams */
    struct list leader_streams;   /* streams with `hasleader`: struct exchange.rpc.queue_link */
    struct list large_pages;      /* requests that wait for pages_turn, by the same link */
    struct list guarded;          /* exchange.guarded: requests for service.rights_changed */
    struct list doubted;          /* the same, while that call is due */
    struct list watch_streams, sweeping; /* watch streams without a sweep, and with a sweep */
    struct list owing;                   /* watch streams that owe progress */
    struct list resuming;                /* watches that have room again */
    uint64_t grace_end_ms;
    struct deadline grace;    /* API_DRAINING: closes the last connections */
    struct list pool;         /* free exchanges for reuse */
    struct deadline pool_end; /* gives them up */
    size_t n_pool, n_expired, n_exchanges;
    size_t held;                /* memory of all requests and replies, without `oversized` */
    struct exchange *oversized; /* its reply may exceed WAITING_BYTES_MAX; NULL: none */
    struct list room_waiting;   /* connections with reads whose replies found no room: conn.room */
    struct list holding;  /* TCP connections which may get stuck, the oldest first: conn.holding */
    struct deadline room; /* for room_waiting */
    uint64_t freed_ms;    /* the last options.memory_freed */
    size_t held_peak;     /* of streams, requests and replies, since then */
    size_t held_without_room;    /* no waiting reply fits beside so many bytes; SIZE_MAX: unknown */
    size_t n_large, large_bytes; /* replies in parts under way, and their expected size */
    struct budgets *budgets;     /* owned */
    struct locks *locks;         /* owned */
    struct v2 *v2;               /* owned; NULL: the v2 API is off */
    struct host_expiry *expiry;  /* owned; NULL without an own CA */
    struct backlog backlog;
    struct decoder decoder;
    struct passwords passwords;
    struct fd_count fds;
    struct guesses guesses;
    struct token_uses token_uses;
    struct deadline slow_login; /* for passwords.held */
    uint64_t signing_period;    /* trust_calls.c limits its work in each period */
    unsigned n_signings;
    uint64_t next_signing_ms[256]; /* for each key, by a hash */
    uint64_t auth_seen;            /* users and rights for which all watches were checked */
    nghttp2_session_callbacks *h2_callbacks;
    nghttp2_option *h2_option;
    size_t h2_streams_loop; /* H2_STREAMS_LOOP; tests make it smaller */
    struct h2_heap h2_heap;
    struct deadline h2_spares_end;
    struct api_counters counters;
    uint8_t *read_buffer; /* READ_BUFFER_BYTES, owned; valid during a read callback */
    struct strbuf plain;  /* the same after decryption */
    unsigned handles;     /* libuv handles which are not closed yet */
    void (*stop_cb)(void *data);
    void *stop_data;
};

/* MESSAGE_BYTES_MAX under a raised --max-request-bytes. */
static inline size_t api_message_bytes_max(const struct api *api)
{
    return MAX(api->options.request_bytes_max, (size_t)REQUEST_BYTES_MAX) +
        (MESSAGE_BYTES_MAX - REQUEST_BYTES_MAX);
}

/* WAITING_BYTES_MAX, or room for as many of the largest messages after --max-request-bytes. */
static inline size_t api_waiting_bytes_max(const struct api *api)
{
    return MAX(api_message_bytes_max(api) * (WAITING_BYTES_MAX / MESSAGE_BYTES_MAX),
        (size_t)WAITING_BYTES_MAX);
}

/* A raised --max-txn-ops multiplies the limits of the decoders by this number. */
static inline unsigned api_txn_scale(const struct api *api)
{
    return (unsigned)((api->options.txn_ops_max + TXN_OPS_MAX - 1) / TXN_OPS_MAX);
}

/* Share of each connection in an iteration, when `busy` connections have many requests. */
static inline size_t api_turn_share(size_t busy)
{
    size_t share = REQUESTS_TURN_TOTAL / MAX(busy, (size_t)1);

    share = MIN(share, (size_t)REQUESTS_TURN_MAX);
    return MAX(share, (size_t)REQUESTS_TURN_MIN);
}

/* Most calls of a connection in the store while connections share: equal parts, and a part is left
 * for the next connection. */
static inline size_t api_calls_share(const struct api *api)
{
    return api->shares_calls ? MAX((size_t)CALLS_TOTAL / (api->n_calling + 1), (size_t)1)
                             : SIZE_MAX;
}

/* How much of a kind a connection may hold before it gets nothing more. */
static inline size_t api_conn_high(const struct api *api)
{
    return api->held > api_waiting_bytes_max(api) / 2 ? CONN_BYTES_LOW : CONN_BYTES_HIGH;
}

/* Changes with users and rights. auth_enable keeps their revision. */
static inline uint64_t api_rights(const struct api *api)
{
    const struct auth *a = store_auth(api->store);

    return auth_revision(a) << 1 | auth_is_enabled(a);
}

/* Memory of all requests and replies. */
static inline size_t api_held(const struct api *api)
{
    return api->held + (api->oversized != NULL ? api->oversized->out_counted : 0);
}

/* Ends what the largest holders of short budgets hold. Must not run in a callback of a connection's
 * protocol or of the store, since it may close any connection. */
void api_make_room(struct api *api);
/* True if a reply of this size to c fits beside all other replies. Small replies always fit. */
bool api_has_room(const struct conn *c, size_t bytes);
/* The reads in c->waiting wait until there is room for a reply of `bytes`. */
void api_wait_for_room(struct conn *c, size_t bytes);
/* Called when a connection is freed. */
void api_conn_gone(struct api *api);
/* Called when one of api->handles is closed. */
void api_handle_closed(struct api *api);
/* Closes all listeners and removes their socket files. Each calls api_handle_closed later. */
void listeners_close(struct api *api);

#endif
