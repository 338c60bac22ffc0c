/* An entry of the log compacts revisions at once (mvcc_compact). This part frees their memory, a
 * slice in each turn. An open reader holds all revisions after its own back, so every close of a
 * reader calls compaction_go_on. */
#include "compaction.h"

#include "calls.h"

/* A slice is short, since glibc may need 0.1 ms to sort a large free block. Writes make the next
 * slices longer, so that compaction keeps up with them. An overwritten version counts twice, so the
 * longest slice frees about as many as apply.c applies. */
enum { SLICE_RECORDS_MIN = 128, SLICE_RECORDS_MAX = 600 };

struct compaction {
    bool due;
    uint64_t paid;       /* mvcc_counts.records, as far as slices have made up for them */
    struct list waiting; /* physical compactions, until the memory is free */
};

static const struct call_state compacting;

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->compaction->waiting);
}

void compaction_go_on(struct store *s)
{
    decree_assert(mvcc_compact_done(s->mvcc) <= mvcc_compacted(s->mvcc));
    if (mvcc_compact_done(s->mvcc) < mvcc_compacted(s->mvcc)) {
        s->compaction->due = true;
        replica_mark(s);
    }
}

void compaction_wait(struct store *s, struct store_call *c)
{
    decree_assert(c->kind == STORE_COMPACT && c->compact.physical);
    call_move(s, c, &compacting, &s->compaction->waiting);
}

bool compaction_is_due(const struct store *s)
{
    decree_assert(s->state == REPLICA_RUNNING);
    return s->compaction->due;
}

static void answer_waiting(struct store *s)
{
    struct store_call *c;
    struct list now = LIST_EMPTY_AT(now);

    decree_assert(!s->compaction->due);
    list_splice_tail(&now, &s->compaction->waiting);
    while ((c = call_first(&now)) != NULL) {
        struct store_reply reply = {0};

        if (mvcc_compact_done(s->mvcc) >= c->compact.revision) {
            call_answer(s, c, 0, &reply);
        } else {
            compaction_wait(s, c);
        }
    }
}

static bool turn(struct store *s)
{
    struct compaction *k = s->compaction;
    uint64_t written = mvcc_counts(s->mvcc).records;
    size_t extra;

    decree_assert(mvcc_compact_done(s->mvcc) <= mvcc_compacted(s->mvcc));
    if (!k->due || k->paid > written) { /* a new keyspace counts from 0 */
        k->paid = written;
    }
    if (!k->due || s->closed) {
        return false;
    }
    extra = (size_t)MIN(written - k->paid, (uint64_t)(SLICE_RECORDS_MAX - SLICE_RECORDS_MIN));
    k->paid += extra;
    k->due =
        mvcc_compact_step(s->mvcc, BUGGIFY("compact_slice_short") ? 1 : SLICE_RECORDS_MIN + extra);
    alloc_sort_freed();
    if (!k->due) {
        answer_waiting(s);
        if (mvcc_compact_done(s->mvcc) == mvcc_compacted(s->mvcc)) {
            s->env->memory_freed(s->env->data);
        }
    }
    return k->due;
}

const struct replica_part compaction_part = {REPLICA_STATE(compaction), .init = init, .turn = turn};
