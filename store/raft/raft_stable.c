/* What is durable: entries, and term and vote.
 *
 * Batches reach the disk in order and complete in order, but the log may be cut while some are
 * under way. A late completion must not vouch for entries that have replaced the written ones (the
 * ABA problem, R29). So a cut lowers what each older batch vouches for: batch 7 wrote entry 5 of
 * term 2 and says nothing about entry 5 of term 3, which batch 9 writes. */
#include "buggify.h"
#include "raft_internal.h"

void raft_stable_init(struct raft_stable *s, uint64_t last)
{
    *s = (struct raft_stable){.index = last, .handed = last};
    decree_assert(!raft_stable_hard_pending(s));
}

void raft_stable_deinit(struct raft_stable *s)
{
    decree_assert(raft_stable_pending(s) <= s->cap);
    free(s->lasts);
    *s = (struct raft_stable){0};
}

void raft_stable_truncate(struct raft_stable *s, uint64_t index)
{
    decree_assert(index > 0);
    s->index = MIN(s->index, index - 1);
    s->handed = MIN(s->handed, index - 1);
    for (size_t i = raft_stable_pending(s); i > 0 && s->lasts[i - 1] >= index; i--) {
        MARK("batch_lowered_by_truncation");
        s->lasts[i - 1] = index - 1;
    }
}

void raft_stable_reset(struct raft_stable *s, uint64_t index)
{
    decree_assert(index > 0);
    raft_stable_truncate(s, 1); /* batches under way vouch for nothing */
    s->index = s->handed = index;
}

uint64_t raft_stable_take(struct raft_stable *s, uint64_t last)
{
    size_t pending = raft_stable_pending(s);

    decree_assert(s->handed <= last);
    if (!s->hard_dirty && s->handed == last) {
        return 0;
    }
    if (pending == 0) {
        s->stalled_ticks = 0;
    }
    s->lasts = xgrow(s->lasts, pending, &s->cap, sizeof(*s->lasts));
    s->lasts[pending] = s->handed = last;
    s->seq++;
    if (s->hard_dirty) {
        s->hard_dirty = false;
        s->hard_seq = s->seq;
    }
    return s->seq;
}

void raft_stable_done(struct raft_stable *s, uint64_t seq)
{
    size_t n;

    decree_assert(seq <= s->seq);
    if (seq <= s->done) {
        return;
    }
    n = (size_t)(seq - s->done);
    s->index = MAX(s->index, s->lasts[n - 1]);
    s->done = seq;
    s->stalled_ticks = 0;
    memmove(s->lasts, s->lasts + n, raft_stable_pending(s) * sizeof(*s->lasts));
    decree_assert(s->index <= s->handed);
}
