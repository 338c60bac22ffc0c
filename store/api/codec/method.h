/* The table of all gRPC and JSON methods. */
#ifndef DECREE_STORE_API_METHOD_H
#define DECREE_STORE_API_METHOD_H

#include <protobuf-c/protobuf-c.h>

#include "lock_op.h"
#include "store.h"

/* X(kind, right). RIGHT_RULE: the store checks each call, and watch_stream.c each watch. */
#define METHOD_KINDS(X)                                                                            \
    X(STORE, RULE)     /* a request, a call of the store, a reply */                               \
    X(KEEPALIVE, RULE) /* a stream of such requests */                                             \
    X(WATCH, RULE)                                                                                 \
    X(JOURNAL, RULE) /* the right to read the keys (journal_call.c) */                             \
    X(LOCK, RULE)    /* locks and elections (lock_call.c) */                                       \
    X(AUDIT, ROOT)                                                                                 \
    X(SNAPSHOT, ROOT) /* a request, then a stream of replies */                                    \
    X(HEALTH, NONE)   /* needs no call of the store */                                             \
    X(JOIN, NONE)     /* trust_calls.c asks for a token or a registered key */                     \
    X(TRUST, ROOT)    /* the other calls of trust_calls.c */                                       \
    X(ROLES, USER)    /* of groups, for deployers (site_calls.c) */                                 \
    X(EDITS, USER)    /* of their permissions (role_edits_call.c) */                               \
    X(SEALS, USER)    /* of the values that versions have replaced (seal_calls.c) */               \
    X(PASSWORD, RULE) /* as STORE, with a password to hash (password_calls.c) */

enum method_kind {
#define X(kind, right) METHOD_##kind,
    METHOD_KINDS(X)
#undef X
};

enum trust_call {
    TRUST_CALL_AUTHORITY,
    TRUST_CALL_CERTIFY,
    TRUST_CALL_TOKEN_LIST,
    TRUST_CALL_TOKEN_ADD,
    TRUST_CALL_TOKEN_REVOKE,
    TRUST_CALL_ROTATE,
    TRUST_CALL_MEMBER,
};

struct method {
    const char *service, *name;
    const char *grpc_path;  /* "/service/name" */
    const char *json_path;  /* without "/v3"; NULL: only gRPC */
    const char *json_alias; /* a second path of older versions, or NULL */
    enum method_kind kind;
    const ProtobufCMessageDescriptor *request, *response;
    enum store_kind call;  /* METHOD_STORE, METHOD_KEEPALIVE and METHOD_PASSWORD */
    enum trust_call trust; /* METHOD_JOIN and METHOD_TRUST */
    enum lock_verb lock;   /* METHOD_LOCK */
    bool takes_version;    /* a deployer gets the ceilings of request.h as limits */
    bool takes_values;     /* requests of other methods have SMALL_MESSAGE_BYTES_MAX */
};

enum { METHOD_COUNT = 62 };
extern const struct method methods[METHOD_COUNT];

const struct method *method_by_grpc_path(struct bytes path);
/* "/v3/kv/range" becomes "/kv/range". Empty for paths outside the JSON gateway. */
struct bytes method_json_path(struct bytes path);
/* path is without "/v3". */
const struct method *method_by_json_path(struct bytes path);
bool method_service_exists(struct bytes service);
/* The name of a method which etcd has at this JSON path and Decree does not serve, as
 * "/service/name" for the error text. NULL if etcd has no such path. */
const char *method_absent(struct bytes path);
/* What the caller needs while authentication is on. */
enum store_right method_right(const struct method *m);
/* True if the client sends a stream of messages, without a natural end. */
static inline bool method_is_stream(const struct method *m)
{
    return m->kind == METHOD_KEEPALIVE || m->kind == METHOD_WATCH;
}
/* True if the server sends a stream of messages. */
static inline bool method_streams_replies(const struct method *m)
{
    return method_is_stream(m) || m->kind == METHOD_SNAPSHOT || m->lock == LOCK_OBSERVE;
}

#endif
