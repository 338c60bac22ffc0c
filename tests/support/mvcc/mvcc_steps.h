/* Deletes, txns and ends of leases in random steps. Replies in parts are put together again, so the
 * result must equal that of a single step. */
#ifndef DECREE_TESTS_MVCC_STEPS_H
#define DECREE_TESTS_MVCC_STEPS_H

#include "mvcc.h"

struct steps {
    uint32_t (*pick)(void *data, uint32_t n); /* any number below n */
    void (*between)(void *data);              /* called between two steps; may be NULL */
    void *data;
};

/* Like the functions of mvcc_whole.h. Parts of replies lie in the arena. */
int steps_delete(const struct steps *x, struct mvcc *m, const struct delete_request *r,
    struct arena *arena, struct delete_reply *ret);
int steps_txn(const struct steps *x, struct mvcc *m, const struct txn_request *t,
    struct arena *arena, struct txn_reply *ret);
int steps_revoke(const struct steps *x, struct mvcc *m, int64_t id, bool expired);

#endif
