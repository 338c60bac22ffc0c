/* Watchers get their events at the end of a turn, after the replies, a slice in each turn. */
#include "watches.h"

enum {
    SLICE_STEPS = 250,
    PUT_STEPS_MAX = 600 /* a step for each new put, so that watchers keep up with writers */
};

struct watches {
    bool due;
    uint64_t puts; /* of the keyspace, at the last slice */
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

/* A callback may add or resume a watcher; its events come in the next turn. */
static bool turn(struct store *s)
{
    struct watches *x = s->watches;

    decree_assert(mvcc_watch_slow_count(s->mvcc) <= mvcc_watch_count(s->mvcc));
    if (x->due && !s->closed) {
        uint64_t puts = mvcc_counts(s->mvcc).puts;
        size_t steps = SLICE_STEPS + (size_t)MIN(puts - x->puts, (uint64_t)PUT_STEPS_MAX);

        x->puts = puts;
        x->due = false;
        x->due = mvcc_watch_deliver(s->mvcc, BUGGIFY("watch_slice_short") ? 1 : steps) || x->due;
    }
    return x->due && !s->closed;
}

const struct replica_part watches_part = {
    REPLICA_STATE(watches), .init = watches_deliver, .turn = turn};
