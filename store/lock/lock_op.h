/* Locks and elections, made of calls and watches of the store. docs/reference/guarantees.md has the
 * promises.
 *
 * The queue of NAME consists of the keys NAME/LEASE, in the order of their create revisions. The
 * first key holds the lock, or leads the election. etcd's clients use the same keys. The keys are
 * the only shared state, so waiters on different members need no messages of their own.
 *
 * The code has no loop and no clock: the simulator runs it as the API server does. */
#ifndef DECREE_STORE_LOCK_OP_H
#define DECREE_STORE_LOCK_OP_H

#include "store.h"

enum lock_verb {
    LOCK_LOCK,     /* uses name and lease; ends when its key is the first */
    LOCK_CAMPAIGN, /* the same with a value */
    LOCK_UNLOCK,   /* key */
    LOCK_PROCLAIM, /* key, revision, lease, value */
    LOCK_RESIGN,   /* key, revision */
    LOCK_LEADER,   /* name */
    LOCK_OBSERVE,  /* name; ends only with an error */
};

enum lock_outcome {
    LOCK_KEY_GONE = 1, /* the caller's key was deleted, or its lease has ended */
    LOCK_QUEUE_EMPTY,  /* LOCK_LEADER */
};

struct lock_request {
    enum lock_verb verb;
    struct bytes name, key, value;
    /* NULL, or holds the value. Instead of copying a large value, the operation takes all
     * allocations of this arena. They stay valid until the store's next turn. */
    struct arena *value_memory;
    int64_t lease;     /* 0: a new lease of 60 seconds, without keepalives */
    int64_t revision;  /* the create revision of key */
    const char *user;  /* each step needs this user's rights; NULL: no login */
    const void *owner; /* for store_call.owner */
};

/* Valid during its callback. */
struct lock_reply {
    struct store_header header;
    struct bytes name;
    /* LOCK_LEADER and LOCK_OBSERVE: the first key. Otherwise the caller's key, with lease and
     * create revision only. */
    struct kv kv;
};

/* Callbacks run inside callbacks of the store. They must not cancel the operation. */
struct lock_callbacks {
    /* The end: 0, an enum lock_outcome, or an error of the store. Forget the operation now. */
    void (*done)(void *data, int status, const struct lock_reply *reply);
    /* The operation begins to wait for a change, perhaps not for the first time. Its keys need
     * key_bytes meanwhile. */
    void (*waits)(void *data, size_t key_bytes);
    /* LOCK_OBSERVE: a new leader, or a new value. */
    void (*leader)(void *data, const struct lock_reply *reply);
    /* LOCK_OBSERVE: false stops the news until lock_op_resume. */
    bool (*has_room)(void *data);
};

enum { LOCK_OP_BYTES = 1536 /* memory of an operation, without keys and value */ };

struct locks; /* all operations of a member */
struct lock_op;

struct locks *locks_new(struct store *store);
/* All operations must be done or cancelled. Keys of unfinished leaves end with their leases.
 * Returns NULL. */
struct locks *locks_free(struct locks *l);
/* True while cancelled or failed waiters are deleting their keys. */
bool locks_are_leaving(const struct locks *l);

/* Copies the request. `done` runs once, later, unless the operation is cancelled. */
struct lock_op *lock_op_start(
    struct locks *l, const struct lock_request *r, const struct lock_callbacks *cb, void *data);
/* No callback follows. A waiter leaves its queue in the background. Returns NULL. */
struct lock_op *lock_op_cancel(struct lock_op *op);
void lock_op_resume(struct lock_op *op);
/* Whether the user may go on waiting: 0, the refusal, or AUTH_LATER (auth_check.h). Ask after each
 * change of rights. */
int lock_op_check_rights(const struct lock_op *op);

#endif
