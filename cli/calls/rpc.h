/* Calls that wait for their answers, on top of client/v3.h. The rules for choosing an endpoint are
 * there. */
#ifndef DECREE_CLI_RPC_H
#define DECREE_CLI_RPC_H

#include "read_ahead.h"
#include "v3.h"

/* Beside the outcomes of enum v3_outcome. */
enum { RPC_INTERRUPTED = V3_ENDED + 1 /* a signal came, see rpc_catch_interrupts */ };

struct rpc;
struct rpc_request;
struct rpc_stream;

/* Uses the options endpoints, timeout_ms, debug, token and tls. DECREE_EINVALID_CONFIG with a text
 * as v3_client_new. */
int rpc_new(const struct v3_options *options, struct rpc **ret, struct err *reterr);
/* NULL is accepted; returns NULL. */
struct rpc *rpc_free(struct rpc *c);

/* All later requests carry this token, which must outlive c. NULL: none. */
void rpc_set_token(struct rpc *c, const char *token);
/* All clients log in when they have no token, or when it has ended. On etcd, a token may end with
 * each change of a role. Copies both texts. is_optional: after a refusal they go on without it.
 * user NULL: they only drop a token that has ended. */
void rpc_set_login(struct rpc *c, const char *user, const char *password, bool is_optional);
/* store_kind.h finds it out. From then on, the calls of etcd_lacks.h fail without a request. */
void rpc_set_etcd(struct rpc *c);
bool rpc_is_etcd(const struct rpc *c);
/* etcd ends each JWT with any change of a user or a role, and a kept one cannot be renewed. From
 * now on, such a change fails without a request if it would cut the command off. */
void rpc_guard_token(struct rpc *c);
/* The endpoints are not Decree's: errors of rpc_call give no advice about decreed. */
void rpc_set_foreign(struct rpc *c);

/* From now on SIGINT, SIGTERM and SIGHUP do not end the process. They end all waiting in the
 * functions below, except for writes, since the user has to know whether a write was done. Signals
 * ignored at the start (by nohup) stay ignored. */
void rpc_catch_interrupts(struct rpc *c);
/* While they are deferred, rpc_call runs to its end: a command undoes its work so. */
void rpc_defer_interrupts(struct rpc *c, bool defers);
/* Waits. Returns 0, or RPC_INTERRUPTED after a signal, also an earlier one. */
int rpc_pause(const struct rpc *c, int wait_ms);

/* For work in the background: the loop, and a further client on it, the caller's. The loop runs
 * while any function below waits. */
uv_loop_t *rpc_loop(struct rpc *c);
struct v3_client *rpc_new_client(struct rpc *c, uint64_t timeout_ms);
/* The client of the calls, borrowed. */
struct v3_client *rpc_client(struct rpc *c);
/* As rpc_pause, but the loop runs. */
int rpc_idle(struct rpc *c, int wait_ms);
/* Waits until the loop has work or fd is readable, and runs the loop once. */
void rpc_turn(struct rpc *c, int fd);

/* Posts request to path and waits. Returns V3_OK with the reply, the caller's; or V3_UNREACHABLE or
 * V3_REFUSED, with a text for the person; or RPC_INTERRUPTED. ret may be NULL. Returns -EINVAL for
 * the request NULL, which json_pack makes of a string with broken UTF-8. */
int rpc_call(struct rpc *c, enum v3_kind kind, const char *path, json_t *request_consume,
    json_t **ret, struct err *reterr);
/* The same for a txn that writes. It travels as gRPC if its JSON may exceed JSON_TEXT_BYTES_MAX. */
int rpc_write_large(struct rpc *c, json_t *txn_consume, json_t **ret, struct err *reterr);

/* The same for a request that must happen also after Ctrl-C. */
int rpc_tidy_up(
    struct rpc *c, enum v3_kind kind, const char *path, json_t *request_consume, json_t **ret);

/* A call in two halves, so that several can be under way. The request is the caller's. */
struct rpc_request *rpc_start(
    struct rpc *c, enum v3_kind kind, const char *path, json_t *request_consume);
int rpc_finish(struct rpc_request *q, json_t **ret, struct err *reterr);
/* In place of rpc_finish: repeats nothing, and waits at most for wait_ms (-1 = no limit). Returns
 * whether the request has ended. */
bool rpc_await(struct rpc_request *q, int wait_ms);
/* Borrowed. NULL while the request is under way, and after a failure. */
const json_t *rpc_reply(const struct rpc_request *q);
/* Also cancels it. NULL is accepted; returns NULL. */
struct rpc_request *rpc_request_free(struct rpc_request *q);

/* Both send reads without waiting. Later calls with the same request, or for ranges of the list,
 * get these answers until the command writes a key, idles, uses a stream or drops them. If the
 * store rejects a list, the calls ask by themselves and find the cause. */
void rpc_call_ahead(struct rpc *c, const char *path, json_t *request_consume);
void rpc_read_ahead(struct rpc *c, struct read_list *list_consume);
void rpc_drop_ahead(struct rpc *c);

/* From now on, a kind that repeats outlasts so many seconds without the store, and says so on
 * standard error. */
void rpc_outlast(struct rpc *c, int seconds);
/* Whether the last such call has got no answer. */
bool rpc_is_lost(const struct rpc *c);
/* Whether some of that time is left. */
bool rpc_may_return(const struct rpc *c);

/* While it is on, calls and new streams travel as gRPC, if the endpoint serves it. Long replies are
 * much cheaper so, but errors lack the member's advice. */
void rpc_prefer_grpc(struct rpc *c, bool is_on);
/* Returns whether a member would add advice to this error of a read, if it travelled as JSON. */
bool rpc_lacks_advice(const struct err *e);
/* Like rpc_call, for a read whose reply may be long. It travels as gRPC. If the member has
 * advice for its error, the read is repeated as JSON. */
int rpc_read_long(
    struct rpc *c, const char *path, json_t *request_consume, json_t **ret, struct err *reterr);

/* The protocol begins most errors with "etcdserver: ", which misleads a user without an etcd. Returns
 * the text without this word, the caller's. The errors of all calls above lack it already. */
char *rpc_plain_error(const char *text);

/* Whether any endpoint has ever answered a call. */
bool rpc_has_answer(const struct rpc *c);
/* The endpoint that has answered the last call. */
const char *rpc_endpoint(const struct rpc *c);
/* All of them, with commas. */
const char *rpc_endpoints(const struct rpc *c);
/* Makes the next call begin at this endpoint, counted from 0. */
void rpc_start_at(struct rpc *c, size_t endpoint);

/* Asks all URLs of an array for their status at once. Returns a row for each URL, the caller's:
 * {"endpoint", "took_ms", "status" or "error"}; after an interrupt perhaps only the endpoint. A
 * timeout of 0 stands for a short default. */
json_t *rpc_statuses(struct rpc *c, const json_t *urls, uint64_t timeout_ms);
/* The same for another call without arguments. Its reply is the "status". */
json_t *rpc_ask_each(struct rpc *c, const char *path, const json_t *urls, uint64_t timeout_ms);
#define RPC_MEMBER_FACTS "/auth/member" /* trust.proto */

/* Begins a stream on the first endpoint that serves it, and waits for the first result. Outcomes as
 * rpc_call. A caller has at most one stream at a time. */
int rpc_stream_open(struct rpc *c, const char *path, json_t *request_consume,
    struct rpc_stream **ret, struct err *reterr);
/* Waits for the next result, the caller's. Returns V3_OK; V3_ENDED or V3_REFUSED with a text when
 * the stream is over; V3_UNREACHABLE when nothing came within wait_ms (-1 = no limit); or
 * RPC_INTERRUPTED. */
int rpc_stream_next(struct rpc_stream *s, int wait_ms, json_t **ret, struct err *reterr);
/* The endpoint that serves the stream. */
const char *rpc_stream_endpoint(const struct rpc_stream *s);
/* NULL is accepted; returns NULL. */
struct rpc_stream *rpc_stream_free(struct rpc_stream *s);

#endif
