/* The oldest keyspace comes first, since its watchers have waited longest. */
#include "old_keyspaces.h"

#include "watches.h"

enum { MOVE_SLICE_STEPS = 250, FREE_SLICE_RECORDS = 400 };

struct old_keyspaces {
    struct mvcc **all; /* owned array, and owned keyspaces */
    size_t n, cap;
    size_t n_deserted; /* the first ones: their watchers have moved */
};

void old_keyspaces_add(struct store *s, struct mvcc *m_consume)
{
    struct old_keyspaces *x = s->old_keyspaces;

    if (m_consume != NULL) {
        decree_assert(m_consume != s->mvcc);
        x->all = xgrow(x->all, x->n, &x->cap, sizeof(struct mvcc *));
        x->all[x->n++] = m_consume;
        replica_mark(s);
    }
}

static bool turn(struct store *s)
{
    struct old_keyspaces *x = s->old_keyspaces;

    decree_assert(x->n_deserted <= x->n);
    if (x->n_deserted < x->n) {
        size_t steps = BUGGIFY("move_slice_short") ? 1 : MOVE_SLICE_STEPS;

        x->n_deserted += !mvcc_watch_move(x->all[x->n_deserted], s->mvcc, steps);
        watches_deliver(s);
    } else if (x->n > 0) {
        if (mvcc_free_step(x->all[x->n - 1], FREE_SLICE_RECORDS) == NULL) {
            x->n_deserted = --x->n;
        }
    }
    return x->n > 0;
}

static void add_metrics(const struct store *s, struct store_metrics *ret)
{
    const struct old_keyspaces *x = s->old_keyspaces;

    decree_assert(ret->slow_watchers <= ret->watchers);
    for (size_t i = x->n_deserted; i < x->n; i++) {
        ret->watchers += mvcc_watch_count(x->all[i]);
        ret->slow_watchers += mvcc_watch_count(x->all[i]);
    }
}

static void deinit(struct store *s)
{
    struct old_keyspaces *x = s->old_keyspaces;

    decree_assert(x->n <= x->cap);
    while (x->n > 0) {
        mvcc_free(x->all[--x->n]);
    }
    free(x->all);
}

const struct replica_part old_keyspaces_part = {
    REPLICA_STATE(old_keyspaces), .turn = turn, .metrics = add_metrics, .deinit = deinit};
