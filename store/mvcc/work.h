/* Changes of any number of keys, done in steps: deletes, txns, ends of leases. mvcc.h states what
 * callers may do between the steps.
 *
 *     delete   deletes the live keys of a range in their order
 *     txn      chooses the branches, checks everything that can fail, then runs the operations
 *     revoke   deletes the keys of the lease in their order
 *
 * Nothing else changes the keyspace between two steps, so versions and cursors stay valid. A step
 * has a budget: each key looked at, compared, sorted or deleted costs 1, and so do
 * WORK_STEP_BYTES that are compared, or WORK_COPY_BYTES that are copied. */
#ifndef DECREE_STORE_MVCC_WORK_H
#define DECREE_STORE_MVCC_WORK_H

#include "keyspace.h"

enum {
    /* Limits of one part of a reply. */
    WORK_PART_KEYS = 1000,
    WORK_PART_BYTES = 128 << 10,
    WORK_STEP_BYTES = 512,
    WORK_COPY_BYTES = 128, /* a copy goes to new memory, whose first use is slow */
};

/* The current delete, alone or in a txn. */
struct deletion {
    bool begun;
    const struct version *last; /* deleted last; NULL: none yet */
    uint64_t left;
};

/* A txn or a nested txn. */
struct txn_level {
    const struct txn_request *request;
    struct txn_reply *reply;
    size_t compares; /* number of compares that were checked and hold */
    bool chosen;     /* reply->succeeded names the branch */
    size_t op;       /* next operation of that branch */
};

struct txn_run {
    bool running;                               /* the plan is complete and checked */
    struct txn_level levels[TXN_DEPTH_MAX + 1]; /* levels[depth - 1] is the innermost */
    size_t depth;
    size_t n_run;                /* operations, without nested txns */
    int read_error;              /* of the first read that the plan refuses */
    struct index_cursor compare; /* next key of a compare over a range ... */
    uint64_t compare_left;       /* ... and the number of keys left; 0 = no such compare */
    struct mvcc_reader *reader;  /* the range that is being read; NULL: none */
};

struct lease_end {
    struct lease *lease; /* NULL: not found */
    bool expired;
};

struct mvcc_work {
    struct mvcc *m;
    int (*step)(struct mvcc_work *w);
    struct write write;
    size_t steps; /* left in this step */

    struct arena *arena; /* for the reply */
    struct mvcc_answer answer;
    size_t own_left; /* of answer.own */
    size_t n_parted; /* replies handed out in parts */
    uint64_t about;  /* expected number of keys and values in the whole reply */
    struct kv *kvs;  /* owned; the part being filled; NULL until needed */

    struct deletion deletion;
    struct { /* a delete on its own */
        const struct delete_request *request;
        struct delete_reply *reply;
    } del;
    struct txn_run txn;
    struct lease_end revoke;
};

/* These return 1 when the step's budget is used up, 0 at the end. */
int work_delete(struct mvcc_work *w, const struct delete_request *r, struct delete_reply *ret);
/* A negative code means that nothing was changed. */
int work_txn(struct mvcc_work *w);
int work_revoke(struct mvcc_work *w);
void txn_enter(struct txn_run *x, const struct txn_request *t, struct txn_reply *reply);

/* Memory for one part. */
struct kv *work_kvs(struct mvcc_work *w);
/* Reserves room for n keys with so many bytes in the reply itself. False: they must be handed out
 * in parts. */
bool work_take_own(struct mvcc_work *w, size_t n, size_t bytes);
/* Hands out the first n of work_kvs as a part of the current reply: a delete's previous values, or
 * the findings of a range. */
void work_give(struct mvcc_work *w, size_t n, bool prevs);

static inline void work_spend(struct mvcc_work *w, size_t steps)
{
    decree_assert(steps > 0);
    w->steps -= MIN(w->steps, steps);
}

#endif
