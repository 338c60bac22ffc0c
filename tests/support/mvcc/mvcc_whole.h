/* Deletes, txns ends of leases and lists of leases in a single step, for tests unrelated to steps.
 */
#ifndef DECREE_TESTS_MVCC_WHOLE_H
#define DECREE_TESTS_MVCC_WHOLE_H

#include "mvcc.h"

static inline int whole_run(struct mvcc_work *w)
{
    size_t steps = SIZE_MAX;
    int r = mvcc_work_step(w, &steps);

    decree_assert(r <= 0);
    mvcc_work_close(w);
    return r;
}

static inline int whole_delete(
    struct mvcc *m, const struct delete_request *r, struct arena *arena, struct delete_reply *ret)
{
    return whole_run(mvcc_work_delete(m, r, arena, &(struct mvcc_answer){0}, ret));
}

static inline int whole_txn(
    struct mvcc *m, const struct txn_request *t, struct arena *arena, struct txn_reply *ret)
{
    return whole_run(mvcc_work_txn(m, t, arena, &(struct mvcc_answer){0}, ret));
}

static inline int whole_revoke(struct mvcc *m, int64_t id, bool expired)
{
    return whole_run(mvcc_work_revoke(m, id, expired));
}

static inline void whole_lease_list(
    struct mvcc *m, struct arena *arena, struct lease_list_reply *ret)
{
    struct mvcc_lister *x = mvcc_lister_open(m, MVCC_LEASES_BY_END);
    size_t steps = SIZE_MAX;

    *ret = (struct lease_list_reply){
        .ids = arena_alloc(arena, mvcc_lister_left(x) * sizeof(*ret->ids))};
    for (struct lease_item l; mvcc_lister_next(x, &steps, &l);) {
        ret->ids[ret->n++] = l.id;
    }
    mvcc_lister_close(x);
}

static inline void whole_promote(struct mvcc *m, uint64_t now_ms, uint64_t extend_ms)
{
    mvcc_lease_promote(m, now_ms, extend_ms);
    while (mvcc_lease_arm(m, 100)) {}
}

#endif
