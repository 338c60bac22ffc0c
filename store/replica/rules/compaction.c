/* An entry of the log compacts revisions at once (mvcc_compact). This part frees their memory, a
 * slice in each turn. An open reader holds all revisions after its own back, so every close of a
 * reader calls compaction_go_on. */
#include "compaction.h"

#include "calls.h"

/* An overwritten version counts twice. A slice must free more than apply.c applies in a turn. */
enum { SLICE_RECORDS = 1000 };

struct compaction {
    bool due;
    struct list waiting; /* physical compactions by revision, until the memory is free */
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

    decree_assert(!s->closed);
    while ((c = call_first(&s->compaction->waiting)) != NULL &&
        mvcc_compact_done(s->mvcc) >= c->compact.revision) {
        call_answer(s, c, 0, &(struct store_reply){0});
    }
}

static bool turn(struct store *s)
{
    struct compaction *k = s->compaction;

    decree_assert(mvcc_compact_done(s->mvcc) <= mvcc_compacted(s->mvcc));
    if (s->closed || !k->due) {
        return false;
    }
    k->due = mvcc_compact_step(s->mvcc, BUGGIFY("compact_slice_short") ? 1 : SLICE_RECORDS);
    answer_waiting(s);
    return k->due;
}

static void tick(struct store *s)
{
    struct compaction *k = s->compaction;

    decree_assert(mvcc_compact_done(s->mvcc) <= mvcc_compacted(s->mvcc));
    /* A busy member may need longer than the time limit of a call. */
    if (k->due) {
        list_for_each (it, &k->waiting) {
            call_extend(s, list_entry(it, struct store_call, link_));
        }
    }
}

const struct replica_part compaction_part = {
    REPLICA_STATE(compaction), .init = init, .turn = turn, .tick = tick};
