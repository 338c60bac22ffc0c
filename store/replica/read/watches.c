/* Watchers get their events at the end of a turn, after the replies, a slice in each turn. */
#include "watches.h"

enum {
    SLICE_STEPS = 250,
    FREE_SLICE_RECORDS = 400,
    PUT_STEPS_MAX = 600 /* a step for each new put, so that watchers keep up with writers */
};

struct watches {
    bool due;
    uint64_t puts;     /* of the keyspace, at the last slice */
    struct mvcc **old; /* owned array, and owned keyspaces */
    size_t n_old, cap_old;
    size_t n_deserted; /* the first old keyspaces: their watchers have moved */
};

void watches_deliver(struct store *s)
{
    decree_assert(s->applied <= s->commit);
    s->watches->due = true;
}

void store_watch_add(struct store *s, struct watcher *w)
{
    mvcc_watch_add(s->mvcc, w);
    s->watches->due = true;
    replica_mark(s);
    decree_assert(w->state == WATCHER_SYNCED || w->state == WATCHER_CATCHING_UP);
}

void store_watch_remove(struct store *s _unused_, struct watcher *w)
{
    mvcc_watch_remove(w);
    decree_assert(w->state == WATCHER_IDLE);
}

void store_watch_resume(struct store *s, struct watcher *w)
{
    mvcc_watch_resume(w);
    s->watches->due = true;
    replica_mark(s);
    decree_assert(w->state != WATCHER_FULL);
}

int64_t store_watch_progress(struct store *s, const struct watcher *w)
{
    decree_assert(s->mvcc != NULL);
    return mvcc_watch_progress(s->mvcc, w);
}

int64_t store_compacted_revision(struct store *s)
{
    decree_assert(s->mvcc != NULL);
    return mvcc_compacted(s->mvcc);
}

void watches_leave_keyspace(struct store *s, struct mvcc *m_consume)
{
    struct watches *x = s->watches;

    if (m_consume != NULL) {
        decree_assert(m_consume != s->mvcc);
        x->old = xgrow(x->old, x->n_old, &x->cap_old, sizeof(struct mvcc *));
        x->old[x->n_old++] = m_consume;
        replica_mark(s);
    }
}

/* The oldest keyspace comes first, since its watchers have waited longest. */
static bool step_old_keyspaces(struct store *s)
{
    struct watches *x = s->watches;

    decree_assert(x->n_deserted <= x->n_old);
    if (x->n_deserted < x->n_old) {
        size_t steps = BUGGIFY("move_slice_short") ? 1 : SLICE_STEPS;

        x->n_deserted += !mvcc_watch_move(x->old[x->n_deserted], s->mvcc, steps);
        watches_deliver(s);
    } else if (x->n_old > 0) {
        if (mvcc_free_step(x->old[x->n_old - 1], FREE_SLICE_RECORDS) == NULL) {
            x->n_deserted = --x->n_old;
        }
    }
    return x->n_old > 0;
}

static void add_metrics(const struct store *s, struct store_metrics *ret)
{
    const struct watches *x = s->watches;

    decree_assert(ret->slow_watchers <= ret->watchers);
    for (size_t i = x->n_deserted; i < x->n_old; i++) {
        ret->watchers += mvcc_watch_count(x->old[i]);
        ret->slow_watchers += mvcc_watch_count(x->old[i]);
    }
}

static void deinit(struct store *s)
{
    struct watches *x = s->watches;

    decree_assert(x->n_old <= x->cap_old);
    while (x->n_old > 0) {
        mvcc_free(x->old[--x->n_old]);
    }
    free(x->old);
}

/* A callback may add or resume a watcher; its events come in the next turn. */
static bool turn(struct store *s)
{
    struct watches *x = s->watches;
    bool has_old = step_old_keyspaces(s);

    decree_assert(mvcc_watch_slow_count(s->mvcc) <= mvcc_watch_count(s->mvcc));
    if (x->due && !s->closed) {
        uint64_t puts = mvcc_counts(s->mvcc).puts;
        size_t steps = SLICE_STEPS + (size_t)MIN(puts - x->puts, (uint64_t)PUT_STEPS_MAX);

        x->puts = puts;
        x->due = false;
        x->due = mvcc_watch_deliver(s->mvcc, BUGGIFY("watch_slice_short") ? 1 : steps) || x->due;
    }
    return has_old || (x->due && !s->closed);
}

const struct replica_part watches_part = {REPLICA_STATE(watches), .init = watches_deliver,
    .turn = turn, .metrics = add_metrics, .deinit = deinit};
