/* When the requests of a connection begin.
 *
 * A complete request waits in conn->intake.queued while its connection has its share of the calls
 * in the store, or too many unread replies. It also waits for time: a few kilobytes may take a
 * millisecond to decode, and a single frame can release hundreds of waiting requests. So requests,
 * and the messages of streams, begin only within a slice of SLICE_US. Each read is a slice, and so
 * is each call of intake_catch_up. conn.c limits the slices of all connections in an iteration. */
#ifndef DECREE_STORE_HTTP_INTAKE_H
#define DECREE_STORE_HTTP_INTAKE_H

#include "exchange.h"

struct intake {
    uint64_t slice_begin_ns;   /* 0: no slice is under way */
    uint64_t used_ns;          /* by all slices of this iteration */
    size_t n_calls, n_calling; /* calls in the store; connections with such calls */
    bool shares_calls;         /* connections share CALLS_TOTAL */
    uint64_t contended_ms;     /* last time when several connections had calls; 0: never */
};

/* Call it in each iteration. A connection that is alone may have any number of calls. */
void intake_set_shares(struct http_server *server, bool may_share);
/* The limit of calls for a connection: an equal share, with a share kept free for a new connection.
 */
size_t intake_calls_share(const struct intake *intake);

/* Slices do not nest. */
void intake_begin_slice(struct conn *c);
void intake_end_slice(struct conn *c);

/* The phase must differ from the present phase. */
void intake_set_phase(struct exchange *ex, enum phase phase);
/* The request ends: it leaves all queues and the decoder, and memory.service becomes 0. */
void intake_release(struct exchange *ex);

/* A request is complete. Returns true if it may begin now. Otherwise it gets PHASE_QUEUED,
 * and later a call of service.resume. */
bool intake_admits_request(struct exchange *ex);
/* A stream has input. Returns true if it may handle a message now. Otherwise it later gets a call
 * of service.input. */
bool intake_admits_message(struct exchange *ex);

/* True if requests or messages wait for nothing but their turn. */
bool intake_is_behind(const struct conn *c);
/* False while the connection brings more work than fits into its slices. */
bool intake_wants_input(const struct conn *c);
/* Within a slice: begins waiting requests and messages. */
void intake_catch_up(struct conn *c);
/* Submits postponed reads again, as far as their replies may fit. */
void intake_retry_reads(struct conn *c);

/* Count a call in the store, from store_submit to its reply. */
void intake_call_begins(struct conn *c, size_t bytes);
void intake_call_ends(struct conn *c, size_t bytes);

#endif
