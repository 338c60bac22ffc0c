/* A client of etcd's v3 protocol, for Decree and for etcd 3.4 or later, on a libuv loop.
 *
 * Requests and replies have the JSON form of the protocol (POST /v3/kv/range …): jansson objects
 * with the fields of etcd's rpc.proto. The functions at the end of this file read and write their
 * numbers and bytes. They travel as JSON or as gRPC. If an endpoint does not serve the preferred
 * protocol, the client uses the other: etcd may lack its gateway, and a proxy may lack HTTP/2.
 *
 * A client has a list of endpoints, all of one cluster. A request begins at the endpoint that
 * served last, and these rules choose the next one:
 *
 *     served    The endpoint carries out the request: the request ends.
 *     refused   The request is malformed, names a compacted revision, or would change the members
 *               of an "unhealthy cluster": the request ends.
 *     not done  The endpoint cannot be reached, is a learner, has no leader, or is itself
 *               unhealthy: the client asks the next endpoint.
 *     unknown   The request was sent, then the connection broke, the time was up, or the endpoint
 *               gave up: the request asks the next endpoint if its kind repeats, or else ends.
 *
 * The client asks each endpoint once. After the last endpoint the request ends as V3_UNREACHABLE. A
 * stream that has begun stays at its endpoint and ends with its connection. The caller then opens a
 * new stream, from the last result on.
 *
 * All functions and callbacks run on the loop's thread. No callback runs inside a call of these
 * functions. Out of memory ends the process. */
#ifndef DECREE_CLIENT_V3_H
#define DECREE_CLIENT_V3_H

#include <errno.h>
#include <jansson.h>
#include <uv.h>

#include "address.h"
#include "buf.h"
#include "fence.h"

enum {
    V3_ENDPOINTS_MAX = 64, /* a cluster has up to 31 members; a longer list is a mistake */
    /* Of silence, until an endpoint's answer or the first result of a stream is complete. Longer
     * than an election, since a write may wait for a new leader. */
    V3_TIMEOUT_MS = 5000,
    /* Limit for one reply, and for the unread bytes of a stream. A watch may get many revisions of
     * 1.5 MiB at once, in base64. */
    V3_REPLY_BYTES_MAX = 256 * 1024 * 1024,
    /* Between two looks at the list of members. Changes come in bursts, so the distance begins anew
     * with each change, and grows to its maximum in 80 s. A client is lost if all members that it
     * knows are replaced within one distance. */
    V3_MEMBERS_MIN_MS = 500,
    V3_MEMBERS_MAX_MS = 10 * 1000,
    /* The hosts of a failed relay arrive elsewhere within this time. A lease of 10 s outlasts it.
     */
    V3_MOVE_MS = 3000,
    V3_RETURN_MS = 20 * 1000, /* at most, between two attempts to return to a relay */
};

/* ---- the client ---- */

struct v3_client;

/* All later connections of this process's clients go through the SOCKS proxy at this socket, which
 * is borrowed. With NULL, they use the socket in the variable, by which a command passes its tunnel
 * on to a helper; or else no proxy. */
#define V3_PROXY_VARIABLE "_DECREE_TUNNEL"
void v3_use_proxy(const char *socket);

/* Fields with the value 0 or NULL have their defaults. */
struct v3_options {
    const char *endpoints;  /* separated by commas; forms as in address.h; no default */
    uint64_t timeout_ms;    /* for a complete answer; by default V3_TIMEOUT_MS of silence */
    size_t reply_bytes_max; /* V3_REPLY_BYTES_MAX */
    struct tls_files tls;   /* read again for each connection. The client keeps the pointers */
    const char *separator;  /* between the reasons of several endpoints in an error text; "; ". The
                               client keeps the pointer: pass a literal */
    const char *token;      /* of a login, sent with each request. The client keeps the pointer */
    bool debug;             /* print requests and replies on standard error */
    /* For daemons: all requests and watches share a connection. Commands prefer JSON, since members
     * add advice only to errors in JSON. */
    bool prefers_grpc;
    /* With TLS, JSON travels on the HTTP/2 connection of gRPC, if the endpoint has HTTP/2. Else
     * each further request under way needs a handshake. */
    bool shares_connection;
    /* Only the cluster's own CA is trusted. So a member of a cluster with another id is a member of
     * the restored cluster. */
    bool has_own_ca;
    bool is_direct; /* ignores v3_use_proxy */
    bool closes;    /* keeps no connection for the next request: each costs the member memory */
    /* Instead of a token: the client logs in before its first request, before each stream, and when
     * its login has ended or no endpoint has answered it. The client keeps the pointers. */
    const char *user, *password;
    bool is_login_optional; /* after a refused login or token, the client goes on without it */
    /* If set, the client begins at a random endpoint, and follows the list of members: their client
     * URLs become the endpoints, followed by the given ones. A cluster may so replace all its
     * members while the client is in use. Endpoints that are no member's client URL, such as a
     * proxy, stay as they are. The callback gets each new list, for `members` of the next client
     * with the same endpoints. */
    void (*on_members)(void *data, const char *members);
    void *data;
    const char *members;
    /* With on_members: endpoints to prefer, separated by commas. When a relay fails, all requests
     * pause for up to V3_MOVE_MS, and go to the next relay or to a member. The client returns when
     * a relay serves again: its streams end then. */
    const char *relays;
    /* With on_members, if the only endpoint is the socket of the member on this host: the other
     * members serve while this member is away, and the client returns as to a relay. The callback
     * sets the current files for TLS, or returns false if the member has none. */
    bool (*load_member_tls)(void *data, struct tls_files *ret);
};

/* Makes *ret, the caller's. Connects to nothing yet. Returns DECREE_EINVALID_CONFIG, with a text
 * for the operator, when an endpoint is wrong, or a file for TLS is missing. */
int v3_client_new(
    uv_loop_t *loop, const struct v3_options *options, struct v3_client **ret, struct err *reterr);
/* Cancels all requests and watches; the loop must run once more to close its handles. Not allowed
 * in a callback of this client. NULL is accepted; returns NULL. */
struct v3_client *v3_client_free(struct v3_client *c);
/* Replaces the option `token`. */
void v3_client_set_token(struct v3_client *c, const char *token);
/* The token of the next request, or NULL. */
const char *v3_client_token(const struct v3_client *c);
/* Whether the endpoints have taken a request with the token, and have not answered. */
bool v3_client_doubts_token(const struct v3_client *c);
/* Replaces the options `user` and `password`. A given token serves until it has ended. */
void v3_client_set_login(
    struct v3_client *c, const char *user, const char *password, bool is_optional);
/* Whether it has a user, which it has not given up. */
bool v3_client_has_login(const struct v3_client *c);
/* What callers have found out about the store. With has_own_ca it is Decree's. */
enum v3_store { V3_STORE_UNKNOWN, V3_STORE_DECREE, V3_STORE_ETCD };
enum v3_store v3_client_store(const struct v3_client *c);
void v3_client_note_store(struct v3_client *c, enum v3_store store);
/* Replaces the option `prefers_grpc`. */
void v3_client_prefer_grpc(struct v3_client *c, bool prefers);
/* The endpoint for the next request, as the options gave it. The string belongs to the client. */
const char *v3_client_current_endpoint(const struct v3_client *c);
/* The same, but with load_member_tls always the socket. Callers derive facts about the host from
 * it, such as its address, and these must not change while its member restarts. */
const char *v3_client_endpoint(const struct v3_client *c);
/* Makes the next request begin at this endpoint, counted from 0 in the order of the options. */
void v3_client_start_at(struct v3_client *c, size_t endpoint);
/* The position at which the next request begins. */
size_t v3_client_position(const struct v3_client *c);

/* For a caller with a short deadline: treats the current endpoint as failed. Its requests go on as
 * after a timeout, and its streams end. Their callbacks may run inside this call, so no callback
 * of the client may make it. Does nothing with a single endpoint. */
void v3_client_leave(struct v3_client *c, const char *reason);

/* ---- requests ---- */

struct v3_request;

/* What happens after an unknown outcome. The first copy of a repeated request may still arrive a
 * minute later, after newer writes. */
enum v3_kind {
    V3_READ,  /* is repeated. The client asserts v3_is_read */
    V3_WRITE, /* is never repeated */
    /* Is repeated, since a late copy does no harm: it has a condition that a newer write makes
     * false, or it writes only what expires or never changes. */
    V3_HARMLESS,
    V3_FENCED,      /* a txn that is repeated behind the client's fence (fence.h) */
    V3_FENCED_ONCE, /* likewise, but the caller decides whether to repeat it */
};

/* Whether the request changes neither a key nor a permission, and makes or ends no lease. */
bool v3_is_read(const char *path, const json_t *body);
bool v3_kind_repeats(enum v3_kind kind);
/* For V3_FENCED and V3_FENCED_ONCE. It has no key until the client's owner sets one. */
struct fence *v3_client_fence(struct v3_client *c);

enum v3_outcome {
    V3_OK,
    V3_UNREACHABLE, /* no endpoint served the request. Repeat it later, but a write only if
                       maybe_done is false */
    V3_REFUSED,     /* an endpoint refused the request, and would refuse it again */
    V3_ENDED,       /* a stream had begun and ended; open a new stream from the last result on */
};

enum {
    V3_EOTHER_NAME = -EKEYREJECTED,    /* the server's certificate lacks the endpoint's name */
    V3_EOTHER_CA = -ENOKEY,            /* the client does not know the CA of that certificate */
};

/* The DECREE_E or V3_E code of an error, or of the end of a watch; 0 for an unknown text. */
int v3_error_code(const char *text);

/* How a request ended. Everything in it is valid until the callback returns. */
struct v3_reply {
    enum v3_outcome outcome;
    json_t *body;      /* an object when the outcome is V3_OK, else NULL; json_incref keeps it */
    int grpc_code;     /* of the refusal (grpc.h); 0 when the endpoint named none */
    const char *error; /* For a person: why there is no answer. With V3_OK: why the endpoints before
                        * the last one did not serve the request, NULL when there were none. */
    const char *reason; /* of the endpoint asked last, without its name; NULL when V3_OK */
    bool answered;      /* an endpoint answered, perhaps only "I cannot serve this" */
    int code;           /* v3_error_code of the failure; 0 when V3_OK */
    bool maybe_done;    /* V3_UNREACHABLE: the request may have been carried out all the same */
    bool is_unserved;   /* V3_UNREACHABLE: each endpoint has said that it serves no such request */
};

typedef void (*v3_reply_cb)(void *data, const struct v3_reply *reply);

/* No call of etcd's protocol, but a page of Decree's members (status_page.h). It ignores the body.
 */
#define V3_OVERVIEW "/overview"
#define V3_APPLIES "/applies"

/* The status page gets these paths without a version, and without a body. */
static inline bool v3_is_page(const char *path)
{
    return strcmp(path, V3_OVERVIEW) == 0 || strcmp(path, V3_APPLIES) == 0;
}

/* Sends body to the path ("/kv/range"). The client keeps the pointer `path` until the request ends,
 * so pass a literal. on_reply runs once, later, unless the request is canceled before. The request
 * is no longer valid when on_reply runs. */
struct v3_request *v3_post(struct v3_client *c, enum v3_kind kind, const char *path,
    json_t *body_consume, v3_reply_cb on_reply, void *data);
/* The same for a V3_FENCED txn behind another fence, which must outlive the request. */
struct v3_request *v3_post_fenced(struct v3_client *c, struct fence *fence, json_t *txn_consume,
    v3_reply_cb on_reply, void *data);
/* The same for a path with a stream of answers ("/watch", "/maintenance/snapshot"). The body may be
 * an array of messages. on_result runs for each result; the result belongs to the client. on_reply
 * runs at the end, and never with V3_OK. */
struct v3_request *v3_post_stream(struct v3_client *c, const char *path, json_t *body_consume,
    void (*on_result)(void *data, json_t *result), v3_reply_cb on_reply, void *data);
/* Sends a further message on a "/watch" that has begun. False: this needs gRPC. */
bool v3_send(struct v3_request *r, json_t *message_consume);
/* Ends the request without further callbacks; allowed in its own on_result, not in its on_reply.
 * The server may carry it out all the same. NULL is accepted; returns NULL. */
struct v3_request *v3_cancel(struct v3_request *r);

/* ---- watches ---- */

struct v3_watch;

struct v3_event {
    bool deleted;
    struct bytes key, value;
    int64_t mod_revision;
    int64_t lease;
};

/* The keys in [start, end), from a revision on. */
struct v3_range {
    struct bytes start, end;
    int64_t revision;
};

/* All run later. `range` is an index of the watched ranges. The bytes are valid until the callback
 * returns. */
struct v3_watch_handler {
    /* The server watches all ranges from now on. */
    void (*on_created)(void *data);
    /* Changes in the order of their revisions; a revision of a range is never split between two
     * calls. */
    void (*on_events)(void *data, size_t range, const struct v3_event *events, size_t n);
    /* on_events has got all changes of the range up to this revision. */
    void (*on_progress)(void *data, size_t range, int64_t revision);
    /* The watch is over: changes from a range's first revision on have been compacted away. Read
     * the keys again and watch from there. Close the watch. */
    void (*on_compacted)(void *data, int64_t compact_revision);
    /* The watch is over for another reason. Close it, and open a new watch from the next revision
     * on. */
    void (*on_end)(void *data, const char *error);
};

/* Watches n ranges over a single stream. The ranges are copied; the watch is the caller's. */
struct v3_watch *v3_watch_open(struct v3_client *c, const struct v3_range *ranges, size_t n,
    const struct v3_watch_handler *handler, void *data);
/* No callbacks follow. Allowed in the callbacks of the watch. NULL is accepted; returns NULL. */
struct v3_watch *v3_watch_close(struct v3_watch *w);

/* ---- numbers and bytes in JSON ---- */

/* The gateway writes 64-bit numbers as strings and bytes in base64, and leaves out fields with the
 * value zero or empty. These functions read a missing field, or a field of another type, as zero or
 * empty. */

/* Reads INT64_MIN, INT64_MAX and larger numbers as 0, so that a caller may add 1 safely. */
int64_t v3_int(const json_t *object, const char *field);
uint64_t v3_uint(const json_t *object, const char *field);
bool v3_bool(const json_t *object, const char *field);
/* The revision in the header of a reply. */
int64_t v3_revision(const json_t *reply);
/* The string belongs to the object. */
const char *v3_text(const json_t *object, const char *field);
/* The decoded bytes; *ret_memory holds them and is the caller's to free. Broken base64 is empty. */
struct bytes v3_bytes(const json_t *object, const char *field, char **ret_memory);
/* Appends the decoded bytes to out. -EBADMSG when the field is not base64. */
int v3_append_bytes(const json_t *object, const char *field, struct strbuf *out);
/* Values for a request, the caller's. */
json_t *v3_from_bytes(struct bytes b);
json_t *v3_from_int(int64_t v);
json_t *v3_from_uint(uint64_t v);
/* {"key", "range_end"}, the beginning of most requests. An empty end names a single key. */
json_t *v3_keys(struct bytes start, struct bytes end);
/* A compare of the last change of these keys. result: "EQUAL", "NOT_EQUAL", "LESS" or "GREATER". */
json_t *v3_compare_mod(json_t *keys_consume, const char *result, int64_t revision);
/* A compare of the lease of a key; 0 stands for no lease, and for no key. */
json_t *v3_compare_lease(struct bytes key, int64_t lease);
/* A put for a list of a transaction. */
json_t *v3_put_operation(struct bytes key, struct bytes value, int64_t lease);

/* Declares `json_t *item`, and runs the body for each element of an array, which may be missing.
 * Evaluates `array` again for each element. */
#define v3_for_each(item, array)                                                                   \
    for (json_t * item, *item##_once = json_null(); item##_once != NULL; item##_once = NULL)       \
        for (size_t item##_at = 0; (item = json_array_get(array, item##_at)) != NULL; item##_at++)

#endif
