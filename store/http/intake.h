/* When the requests of a connection begin.
 *
 * A complete request waits in conn->queued while its connection has its share of the calls in the
 * store, or too many unread replies. It also waits for time: a few kilobytes may take a millisecond
 * to decode, and a single frame can release hundreds of waiting requests. So requests, and the
 * messages of streams, begin only within a slice of SLICE_US. Each read is a slice, and so is each
 * call of intake_catch_up. conn_turns.h limits the slices of all connections in an iteration. */
#ifndef DECREE_STORE_API_INTAKE_H
#define DECREE_STORE_API_INTAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct conn;
struct exchange;

/* Slices do not nest. The end returns the nanoseconds since the begin, and keeps them as
 * conn->slice_ns. */
void intake_begin_slice(struct conn *c);
uint64_t intake_end_slice(struct conn *c);

/* A request is complete. Returns true if it may begin now. Otherwise it gets the state RPC_QUEUED,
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
