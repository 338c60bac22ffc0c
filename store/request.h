/* Requests to the store and their replies, as plain data. The API server, the log and the keyspace
 * all use these structs. Fields mean the same as in etcd's v3 API.
 *
 * Keys, values and arrays are borrowed. A request must stay unchanged until its reply has come, and
 * a reply is valid only during its callback (store.h). */
#ifndef DECREE_STORE_REQUEST_H
#define DECREE_STORE_REQUEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "arena.h"
#include "buf.h"
#include "request_limits.h"

/* --max-txn-ops and --max-request-bytes raise the limits of request_limits.h up to here. */
enum {
    TXN_OPS_CEILING = 10000,
    REQUEST_BYTES_CEILING = 10 << 20, /* the largest size that etcd recommends */
};

/* ---- sets of keys ----
 *
 * Requests name their keys by (key, range_end), as in etcd:
 *     (key, "")      key alone
 *     (key, end)     all keys from key up to, but not including, end
 *     (key, "\0")    all keys from key on
 * Parse the pair once, with key_range_parse, and use the result for everything else. */

enum key_range_kind { KEY_SINGLE, KEY_INTERVAL, KEY_FROM };

struct key_range {
    enum key_range_kind kind;
    struct bytes start;
    struct bytes end; /* KEY_INTERVAL: not part of the set, which is empty if end <= start */
};

/* key must not be empty. The result borrows both arguments. */
struct key_range key_range_parse(struct bytes key, struct bytes range_end);
bool key_range_contains(const struct key_range *r, struct bytes key);
bool key_range_is_empty(const struct key_range *r);

/* A value of this size has a buffer of its own, and replies and events refer to it. A copy of
 * 1.5 MB would take milliseconds, also for a client that never reads it. */
enum { SHARED_VALUE_BYTES = 64 * 1024 };

/* A key with its value at some revision. Points into the keyspace. */
struct kv {
    struct bytes key, value;
    struct buf *shared;      /* borrowed: all its bytes are `value`. NULL: no such buffer */
    int64_t create_revision; /* of the put that created the key */
    int64_t mod_revision;    /* of the last put */
    int64_t version;         /* number of puts since the key was created */
    int64_t lease;           /* 0: none */
};

static inline void kv_drop_value(struct kv *kv)
{
    kv->value = (struct bytes){0};
    kv->shared = NULL;
}

/* ---- requests ---- */

enum sort_order { SORT_NONE, SORT_ASCEND, SORT_DESCEND, SORT_ORDER_END };
enum sort_target { SORT_KEY, SORT_VERSION, SORT_CREATE, SORT_MOD, SORT_VALUE, SORT_TARGET_END };

struct range_request {
    struct bytes key, range_end;
    int64_t limit;    /* 0: none */
    int64_t revision; /* <= 0: the current revision */
    enum sort_order sort_order;
    enum sort_target sort_target;
    bool serializable; /* this member answers from its own state, which may be old */
    bool keys_only, count_only;
    int64_t min_mod_revision, max_mod_revision, min_create_revision,
        max_create_revision; /* 0: any */
};

struct put_request {
    struct bytes key, value;
    struct buf *whole; /* borrowed, or NULL: contains `value`. The keyspace may keep a reference */
    int64_t lease;     /* 0: none, which also detaches the key from its old lease */
    bool prev_kv;      /* the reply contains the previous value */
    bool ignore_value; /* keep the current value: `value` must be empty, and the key must exist */
    bool ignore_lease; /* likewise for the lease */
};

struct delete_request {
    struct bytes key, range_end;
    bool prev_kv; /* the reply contains the deleted keys and values */
};

enum compare_result { COMPARE_EQUAL, COMPARE_GREATER, COMPARE_LESS, COMPARE_NOT_EQUAL };
enum compare_target {
    COMPARE_VERSION,
    COMPARE_CREATE,
    COMPARE_MOD,
    COMPARE_VALUE,
    COMPARE_LEASE,
};

/* Must hold for each key of the range. The numbers of a missing key are 0; its value is never
 * equal, greater, less or unequal to anything. */
struct compare {
    enum compare_result result;
    enum compare_target target;
    struct bytes key, range_end;
    int64_t number;     /* for all targets except COMPARE_VALUE */
    struct bytes value; /* for COMPARE_VALUE */
};

struct txn_op;

/* Runs the list `success` if all compares hold, else the list `failure`, as a single revision. */
struct txn_request {
    struct compare *compares;
    size_t n_compares;
    struct txn_op *success;
    size_t n_success;
    struct txn_op *failure;
    size_t n_failure;
};

enum txn_op_kind { OP_NONE, OP_RANGE, OP_PUT, OP_DELETE, OP_TXN };

struct txn_op {
    enum txn_op_kind
        kind; /* OP_NONE: the client has set no request; txn_request_check refuses it */
    union {
        struct range_request range;
        struct put_request put;
        struct delete_request del;
        struct txn_request *txn;
    };
};

struct compact_request {
    int64_t revision; /* older versions of keys are removed */
    bool physical;    /* the reply waits until their memory is free */
    bool raises;      /* `revision` lies in the future, and the store jumps there: mvcc_raise */
};

struct lease_grant_request {
    int64_t id;  /* 0: the store picks a random id */
    int64_t ttl; /* seconds; raised to a minimum of 1.5 election timeouts */
};

struct lease_id_request { /* revoke and keepalive */
    int64_t id;
    bool if_empty; /* revoke: a lease with keys stays, which is no error */
};

struct lease_ttl_request {
    int64_t id;
    bool keys; /* the reply lists the keys attached to the lease */
};

/* ---- users and rights ---- */

enum auth_action {
    AUTH_ENABLE,
    AUTH_DISABLE,
    AUTH_SET_SECRET, /* secret; does nothing if there is a secret */
    AUTH_USER_ADD,   /* name, hash */
    AUTH_USER_DELETE,
    AUTH_USER_SET_HASH, /* name, hash */
    AUTH_USER_GRANT,    /* name, role */
    AUTH_USER_REVOKE,   /* name, role */
    AUTH_ROLE_ADD,      /* role; so have all below */
    AUTH_ROLE_DELETE,
    AUTH_ROLE_GRANT,  /* rights, key, range_end */
    AUTH_ROLE_REVOKE, /* key, range_end */
    AUTH_CA_SET,      /* store/auth/trust.h describes the last four */
    AUTH_TOKEN_ADD,
    AUTH_TOKEN_DELETE,
    AUTH_REGISTER,
    AUTH_ACTION_END,
};

/* A change of the users and rights. store/auth/auth.h says what each field means. */
struct auth_change {
    enum auth_action action;
    const char *name, *role, *hash; /* NULL counts as "" */
    struct bytes secret;
    unsigned rights;
    struct bytes key, range_end;
};

/* On whose behalf a request is made. The store asks only while authentication is on. */
struct requester {
    const char *user;       /* NULL or "": nobody has logged in */
    uint64_t auth_revision; /* of the users and rights when the user was recognized */
    bool is_member;         /* the member asks for itself, and may do everything */
    /* An API or deployer_grants.h has checked the rights, under auth_revision. The store only
     * compares the revision. */
    bool is_checked;
};

/* The keys in which the v2 API keeps its state (store/api/v2/v2_node.h). */
#define V2_MARKERS "_decree/v2/"
#define V2_MARKERS_END "_decree/v20"

struct auth_permission {
    unsigned rights;             /* of enum auth_right; 0 in no permission */
    struct bytes key, range_end; /* as in a range request */
};

/* ---- replies ---- */

/* The bytes of keys and values. */
static inline size_t kvs_bytes(const struct kv *kvs, size_t n)
{
    size_t bytes = 0;

    for (size_t i = 0; i < n; i++) {
        bytes += kvs[i].key.len + kvs[i].value.len;
    }
    return bytes;
}

struct range_reply {
    struct kv *kvs; /* without values for keys_only, none for count_only */
    size_t n_kvs;
    bool more;     /* the limit has cut the list */
    bool in_parts; /* in a txn: all kvs came earlier, in struct store_part */
    int64_t count; /* all keys in the range, whatever limit and filters leave */
};

struct put_reply {
    bool has_prev;
    bool in_parts; /* in a txn: prev also came earlier, in struct store_part */
    struct kv prev;
};

struct delete_reply {
    int64_t deleted; /* number of keys */
    struct kv *prevs;
    size_t n_prevs;
    bool in_parts; /* all prevs came earlier, in struct store_part */
};

struct txn_op_reply;

struct txn_reply {
    bool succeeded;           /* all compares held */
    struct txn_op_reply *ops; /* the replies of the list's operations, in order */
    size_t n_ops;
};

struct txn_op_reply {
    enum txn_op_kind kind;
    int64_t revision; /* of the store after this operation; 0 for a nested txn, as in etcd */
    union {
        struct range_reply range;
        struct put_reply put;
        struct delete_reply del;
        struct txn_reply txn;
    };
};

struct lease_reply { /* grant, keepalive and time to live */
    int64_t id;
    int64_t ttl;        /* seconds left; for an unknown lease 0 (keepalive) or -1 (time to live) */
    int64_t granted;    /* time to live: the TTL of the grant */
    struct bytes *keys; /* time to live */
    size_t n_keys;
    bool in_parts; /* all keys came in parts */
};

struct auth_reply {
    bool is_enabled;
    uint64_t revision;
    const char *const *names; /* users, or roles */
    size_t n_names;
    const struct auth_permission *permissions; /* of a role */
    size_t n_permissions;
};

struct lease_list_reply {
    int64_t *ids;
    size_t n;
    bool in_parts; /* all ids came in parts */
};

/* A part of a large reply. The store delivers long lists in parts before the reply itself:
 *   - of a range: its first kvs; the reply has the rest;
 *   - of a delete: all its prevs;
 *   - of a txn: the kvs, prev or prevs of each reply with in_parts set;
 *   - of a time to live: all keys of the lease, as kvs without values;
 *   - of a list of leases: all its ids. */
struct store_part {
    const struct kv *kvs;
    const int64_t *ids; /* instead of kvs */
    size_t n;
    bool prevs;   /* the list is a delete's prevs, not a range's kvs */
    size_t op;    /* txn: index of the list among all lists with in_parts, depth first; else 0 */
    size_t about; /* estimated number of kvs in all parts; at least 1 */
};

/* ---- checks ----
 *
 * They need no keyspace and return 0 or the error that etcd returns, such as DECREE_EEMPTY_KEY. If
 * a request has several errors, the result is the same as etcd's. */

int range_request_check(const struct range_request *r);
int put_request_check(const struct put_request *r);
int delete_request_check(const struct delete_request *r);
int txn_request_check(const struct txn_request *t);

/* True if neither list writes, at any depth. Such a txn needs no entry in the log. */
bool txn_request_is_readonly(const struct txn_request *t);
/* True if both lists consist of serializable ranges, at any depth. */
bool txn_request_is_serializable(const struct txn_request *t);

/* The results of txn_request_check, _is_readonly and _is_serializable. Each visits all nested txns.
 * The limit for `status` is TXN_OPS_CEILING; the caller compares `ops` with its own limit. */
struct txn_summary {
    bool is_known; /* false: the other members mean nothing */
    bool is_readonly, is_serializable;
    int status;
    size_t ops; /* the smallest --max-txn-ops that allows the txn */
};

struct txn_summary txn_request_summarize(const struct txn_request *t);

#endif
