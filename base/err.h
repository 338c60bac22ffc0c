/* Errors. A function returns 0 for success. A negative result is an error, -errno or a DECREE_E
 * code below, and goes up unchanged. A positive result is an outcome with a name in the called
 * module. */
#ifndef DECREE_BASE_ERR_H
#define DECREE_BASE_ERR_H

#include "macros.h"

/* name, etcd's text (etcd's clients compare it byte for byte), gRPC status (grpc.h) as in etcd 3.5,
 * the version that /version tells */
#define DECREE_ERRORS(X)                                                                           \
    X(EMPTY_KEY, "etcdserver: key is not provided", INVALID_ARGUMENT)                              \
    X(KEY_NOT_FOUND, "etcdserver: key not found", INVALID_ARGUMENT)                                \
    X(VALUE_PROVIDED, "etcdserver: value is provided", INVALID_ARGUMENT)                           \
    X(LEASE_PROVIDED, "etcdserver: lease is provided", INVALID_ARGUMENT)                           \
    X(TOO_MANY_OPS, "etcdserver: too many operations in txn request", INVALID_ARGUMENT)            \
    X(DUPLICATE_KEY, "etcdserver: duplicate key given in txn request", INVALID_ARGUMENT)           \
    X(INVALID_SORT, "etcdserver: invalid sort option", INVALID_ARGUMENT)                           \
    X(TOO_LARGE, "etcdserver: request is too large", INVALID_ARGUMENT)                             \
    X(BAD_PEER_URLS, "etcdserver: given member URLs are invalid", INVALID_ARGUMENT)                \
    X(COMPACTED, "etcdserver: mvcc: required revision has been compacted", OUT_OF_RANGE)           \
    X(FUTURE_REV, "etcdserver: mvcc: required revision is a future revision", OUT_OF_RANGE)        \
    X(LEASE_TTL_TOO_LARGE, "etcdserver: too large lease TTL", OUT_OF_RANGE)                        \
    X(NO_SPACE, "etcdserver: mvcc: database space exceeded", RESOURCE_EXHAUSTED)                   \
    X(TOO_MANY_REQUESTS, "etcdserver: too many requests", RESOURCE_EXHAUSTED)                      \
    X(LEASE_NOT_FOUND, "etcdserver: requested lease not found", NOT_FOUND)                         \
    X(MEMBER_NOT_FOUND, "etcdserver: member not found", NOT_FOUND)                                 \
    X(PEER_URL_EXISTS, "etcdserver: Peer URLs already exists", FAILED_PRECONDITION)                \
    X(NOT_ENOUGH_STARTED, "etcdserver: re-configuration failed due to not enough started members", \
        FAILED_PRECONDITION)                                                                       \
    X(NOT_LEARNER, "etcdserver: can only promote a learner member", FAILED_PRECONDITION)           \
    X(LEARNER_NOT_READY,                                                                           \
        "etcdserver: can only promote a learner member which is in sync with leader",              \
        FAILED_PRECONDITION)                                                                       \
    X(TOO_MANY_LEARNERS, "etcdserver: too many learner members in cluster", FAILED_PRECONDITION)   \
    X(BAD_TRANSFEREE, "etcdserver: bad leader transferee", FAILED_PRECONDITION)                    \
    X(LEASE_EXISTS, "etcdserver: lease already exists", FAILED_PRECONDITION)                       \
    X(NOT_LEADER, "etcdserver: not leader", FAILED_PRECONDITION)                                   \
    X(TOO_MANY_MEMBERS, "etcdserver: too many members in cluster", FAILED_PRECONDITION)            \
    X(LEARNER, "etcdserver: rpc not supported for learner", UNAVAILABLE)                           \
    X(UNHEALTHY, "etcdserver: unhealthy cluster", UNAVAILABLE)                                     \
    X(NO_LEADER, "etcdserver: no leader", UNAVAILABLE)                                             \
    X(LEADER_CHANGED, "etcdserver: leader changed", UNAVAILABLE)                                   \
    X(STOPPED, "etcdserver: server stopped", UNAVAILABLE)                                          \
    X(TIMEOUT, "etcdserver: request timed out", UNAVAILABLE)                                       \
    X(TIMEOUT_LEADER_FAIL,                                                                         \
        "etcdserver: request timed out, possibly due to previous leader failure", UNAVAILABLE)     \
    X(TIMEOUT_CONNECTION, "etcdserver: request timed out, possibly due to connection lost",        \
        UNAVAILABLE)                                                                               \
    X(TIMEOUT_APPLIED,                                                                             \
        "etcdserver: request timed out, waiting for the applied index took too long", UNAVAILABLE) \
    X(TIMEOUT_TRANSFER, "etcdserver: request timed out, leader transfer took too long",            \
        UNAVAILABLE)                                                                               \
    X(CORRUPT_CLUSTER, "etcdserver: corrupt cluster", DATA_LOSS)                                   \
    X(ROOT_USER_MISSING, "etcdserver: root user does not exist", FAILED_PRECONDITION)              \
    X(ROOT_ROLE_MISSING, "etcdserver: root user does not have root role", FAILED_PRECONDITION)     \
    X(USER_EXISTS, "etcdserver: user name already exists", FAILED_PRECONDITION)                    \
    X(USER_EMPTY, "etcdserver: user name is empty", INVALID_ARGUMENT)                              \
    X(USER_NOT_FOUND, "etcdserver: user name not found", FAILED_PRECONDITION)                      \
    X(ROLE_EXISTS, "etcdserver: role name already exists", FAILED_PRECONDITION)                    \
    X(ROLE_EMPTY, "etcdserver: role name is empty", INVALID_ARGUMENT)                              \
    X(ROLE_NOT_FOUND, "etcdserver: role name not found", FAILED_PRECONDITION)                      \
    X(ROLE_NOT_GRANTED, "etcdserver: role is not granted to the user", FAILED_PRECONDITION)        \
    X(PERMISSION_NOT_GIVEN, "etcdserver: permission not given", INVALID_ARGUMENT)                  \
    X(PERMISSION_NOT_GRANTED, "etcdserver: permission is not granted to the role",                 \
        FAILED_PRECONDITION)                                                                       \
    X(PERMISSION_DENIED, "etcdserver: permission denied", PERMISSION_DENIED)                       \
    X(INVALID_AUTH_MANAGEMENT, "etcdserver: invalid auth management", INVALID_ARGUMENT)            \
    X(AUTH_FAILED, "etcdserver: authentication failed, invalid user ID or password",               \
        INVALID_ARGUMENT)                                                                          \
    X(AUTH_NOT_ENABLED, "etcdserver: authentication is not enabled", FAILED_PRECONDITION)          \
    X(AUTH_OLD_REVISION, "etcdserver: revision of auth store is old", INVALID_ARGUMENT)            \
    X(INVALID_TOKEN, "etcdserver: invalid auth token", UNAUTHENTICATED)                            \
    X(UNIMPLEMENTED, "not implemented", UNIMPLEMENTED)                                             \
    X(BAD_REQUEST, "malformed request", INVALID_ARGUMENT)                                          \
    X(DEADLINE, "context deadline exceeded", DEADLINE_EXCEEDED)                                    \
    X(CORRUPT, "data on disk is damaged", DATA_LOSS)                                               \
    X(INVALID_CONFIG, "invalid configuration", INVALID_ARGUMENT)                                   \
    X(REPLY_DROPPED, "etcdserver: no room for the reply, the request may have been applied",       \
        UNAVAILABLE)                                                                               \
    X(NO_CA, "this cluster has no CA of its own: it was not started with --secure",                \
        FAILED_PRECONDITION)                                                                       \
    X(JOIN_TOKEN,                                                                                  \
        "the cluster knows no such token: it has expired, is revoked or used up, or is older "     \
        "than the last rotation or removal of a member. Run decree token create",                  \
        UNAUTHENTICATED)                                                                           \
    X(CERT_REVOKED,                                                                                \
        "the certificate is revoked: get a new token (decree token create), and join again",       \
        UNAUTHENTICATED)                                                                           \
    X(ALWAYS_SECURE, "authentication stays on in a cluster with its own CA", FAILED_PRECONDITION)  \
    X(KEY_TOO_LONG, "a key may have at most 131072 bytes: put long data into the value",           \
        INVALID_ARGUMENT)                                                                          \
    X(AUTH_NAME_TOO_LONG, "a name of a user or role may have at most 8192 bytes",                  \
        INVALID_ARGUMENT)                                                                          \
    X(TOO_MANY_AUTH_ITEMS,                                                                         \
        "a cluster takes 16384 users, 16384 roles, and 32768 permissions in a role: delete some",  \
        FAILED_PRECONDITION)

/* Greater than any errno. */
enum decree_error {
    DECREE_E_FIRST_ = 1000,
#define X(name, text, grpc) DECREE_E_##name##_,
    DECREE_ERRORS(X)
#undef X
        DECREE_E_END_
};

enum {
#define X(name, text, grpc) DECREE_E##name = -DECREE_E_##name##_,
    DECREE_ERRORS(X)
#undef X
};

/* Returns the text of a negative code, or strerror's text for -errno. Static, never NULL. */
const char *err_text(int code);
/* Returns a gRPC status (grpc.h): GRPC_INTERNAL for -errno, GRPC_OK for 0. */
int err_grpc_status(int code);

/* An error with a text for the person who must act. Initialise it with {0}. A function with a
 * parameter `reterr` accepts NULL, and fills the struct only when it fails. */
struct err {
    int code;
    char *text; /* owned; NULL while there is no error */
    int cause;  /* if `code` is only the outcome of a request: the code of its reply; else 0 */
    struct diagnostic *parts; /* owned; the text in its parts (diagnostic.h), or NULL with it */
};

/* Fills e like `from`, and returns its code. */
int err_copy(struct err *e, const struct err *from);
/* Fills e and returns code:
 *     return err_set(reterr, -EINVAL, "unknown mode %s", mode); */
_printf_(3, 4) int err_set(struct err *e, int code, const char *fmt, ...);
/* As err_set, and appends ": " and the text of code:
 *     return err_because(reterr, -errno, "cannot open %s", path); */
_printf_(3, 4) int err_because(struct err *e, int code, const char *fmt, ...);
/* Puts "context: " before the text of e, which may be NULL. */
_printf_(2, 3) void err_prefix(struct err *e, const char *fmt, ...);
void err_clear(struct err *e);
#define _cleanup_err_ _cleanup_(err_clear)

#endif
