/* A version of a key: one allocation with header, key and value. A value of SHARED_VALUE_BYTES has
 * a buffer of its own. The index points to the newest
 * version of each key, and each version to the next older version. Every version is also in the
 * history until compaction has passed it. Only `prev` and `superseded` change after a write. */
#ifndef DECREE_STORE_MVCC_VERSION_H
#define DECREE_STORE_MVCC_VERSION_H

#include "bytes.h"
#include "list.h"
#include "watch.h"

/* The cause of a change. Each version of a key keeps it, in snapshots too. etcd's v3 API does not
 * show it to clients. */
enum mvcc_action {
    MVCC_ACTION_PUT = 1,
    MVCC_ACTION_DELETE,
    MVCC_ACTION_TXN_PUT,
    MVCC_ACTION_TXN_DELETE,
    MVCC_ACTION_EXPIRE,
    MVCC_ACTION_REVOKE,
};

struct version {
    struct version *prev; /* the next older version, owned; NULL: none, or compacted */
    int64_t mod;          /* revision of the change */
    int64_t create;       /* 0 for a tombstone, and so is version */
    int64_t version;
    uint32_t value_len;
    uint32_t key_len : 24;   /* REQUEST_BYTES_CEILING fits */
    uint32_t action : 4;     /* enum mvcc_action */
    uint32_t superseded : 1; /* a newer version of the key exists */
    uint32_t leased : 1;     /* a struct version_lease lies in front of this struct */
    uint32_t sub;            /* place among the changes of its revision, from 0 */
    uint8_t bytes[];         /* key, then the value or a pointer to its buffer */
};

/* Lies in front of a version with a lease, so that versions without a lease do not pay for it. */
struct version_lease {
    int64_t id;
    struct version *left, *right; /* lease_keys.h, while this version is the newest of its key */
};

_Static_assert(REQUEST_BYTES_CEILING < 1 << 24, "a key length must fit into its bits");
_Static_assert(offsetof(struct version, bytes) == 44, "1,000,000 keys pay for every byte here");
_Static_assert(sizeof(struct version_lease) % _Alignof(struct version) == 0, "no gap between them");

/* Creates a put or a tombstone (empty value, lease 0). The caller sets mod, sub, prev, create and
 * version. shared: the value's buffer as in struct kv, or NULL. */
struct version *version_new(struct bytes key, struct bytes value, struct buf *shared, int64_t lease,
    enum mvcc_action action);
void version_free(struct version *v);
/* Its bytes for the quota, with an allowance for the allocator. A shared value counts in full. */
size_t version_size(const struct version *v);

static inline bool action_is_delete(enum mvcc_action action)
{
    return action != MVCC_ACTION_PUT && action != MVCC_ACTION_TXN_PUT;
}

static inline bool version_is_tombstone(const struct version *v)
{
    decree_assert(v->action != 0);
    return action_is_delete((enum mvcc_action)v->action);
}

static inline struct bytes version_key(const struct version *v)
{
    decree_assert(v->key_len != 0);
    return bytes_make(v->bytes, v->key_len);
}

/* NULL for a small value. */
static inline struct buf *version_shared(const struct version *v)
{
    struct buf *shared = NULL;

    if (v->value_len >= SHARED_VALUE_BYTES) {
        memcpy(&shared, v->bytes + v->key_len, sizeof(struct buf *));
        decree_assert(shared != NULL);
    }
    return shared;
}

static inline struct bytes version_value(const struct version *v)
{
    const struct buf *shared = version_shared(v);

    decree_assert(v->value_len == 0 || !version_is_tombstone(v));
    return bytes_make(shared != NULL ? shared->data : v->bytes + v->key_len, v->value_len);
}

static inline size_t version_bytes(const struct version *v)
{
    decree_assert(v->key_len != 0);
    return (size_t)v->key_len + v->value_len;
}

static inline struct version_lease *version_lease(struct version *v)
{
    decree_assert(v->leased);
    return (struct version_lease *)(void *)v - 1;
}

static inline int64_t version_lease_id(const struct version *v)
{
    decree_assert(!v->leased || !version_is_tombstone(v));
    return v->leased ? ((const struct version_lease *)(const void *)v - 1)->id : 0;
}

struct kv version_kv(const struct version *v);

/* The newest version up to `revision`, from v on; NULL if there is none. */
static inline struct version *version_at(struct version *v, int64_t revision)
{
    decree_assert(revision > 0);
    while (v != NULL && v->mod > revision) {
        v = v->prev;
    }
    return v;
}

#endif
