/* An entry of the log compacts revisions at once (mvcc_compact). This part frees their memory, a
 * slice in each turn. An open reader holds all revisions after its own back, so every close of a
 * reader calls compaction_go_on. Later the pages between the remaining versions go back to the
 * system, also in slices. */
#include "compaction.h"

#include "calls.h"
#include "retention.h"

enum {
    /* An overwritten version counts twice, so a slice frees about as many as apply.c applies. */
    SLICE_STEPS = 30,
    STEP_RECORDS = 20,
    /* Freeing a shared value on glibc's fragmented heap can cost a thousand times as much as usual.
     * So a slice also ends after this time, unless writes have outrun the compaction. */
    SLICE_US = 200,
    LAG_PARTS = 32, /* they have, once the keyspace has grown by this part of history's share */
    TRIM_DELAY_MS = 2000, /* if compactions follow each other, writes soon use the pages again */
};

struct compaction {
    bool due;
    bool is_outrun;       /* stays until all is free: only then can the next compaction begin */
    uint64_t least_bytes; /* of the keyspace since this work began; 0: there is no work */
    uint64_t trim_at_ms;  /* 0: no trim is planned or under way */
    struct list waiting;  /* physical compactions by revision, until the memory is free */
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

static void note_lag(struct store *s)
{
    struct compaction *k = s->compaction;
    uint64_t bytes = mvcc_bytes(s->mvcc);
    uint64_t share = retention_bytes_max(s->o.quota_bytes, mvcc_live_bytes(s->mvcc));

    decree_assert(k->due);
    k->least_bytes = k->least_bytes != 0 ? MIN(k->least_bytes, bytes) : bytes;
    k->is_outrun |= bytes - k->least_bytes > share / LAG_PARTS;
}

/* Returns true if more can be freed now. */
static bool free_slice(struct store *s)
{
    uint64_t end_us = s->env->now_us(s->env->data) + SLICE_US;
    bool is_short = BUGGIFY("compact_slice_short"), more;
    int steps = is_short ? 1 : SLICE_STEPS;

    decree_assert(s->compaction->due);
    do {
        more = mvcc_compact_step(s->mvcc, is_short ? 1 : STEP_RECORDS);
        alloc_sort_freed();
    } while (
        more && --steps > 0 && (s->compaction->is_outrun || s->env->now_us(s->env->data) < end_us));
    return more;
}

static bool trim_is_due(const struct store *s)
{
    decree_assert(s->mvcc != NULL);
    return s->compaction->trim_at_ms != 0 && replica_now(s) >= s->compaction->trim_at_ms;
}

static bool turn(struct store *s)
{
    struct compaction *k = s->compaction;

    decree_assert(mvcc_compact_done(s->mvcc) <= mvcc_compacted(s->mvcc));
    if (s->closed) {
        return false;
    }
    if (!k->due) {
        if (trim_is_due(s) && !mvcc_trim_step(s->mvcc)) {
            k->trim_at_ms = 0;
        }
        return trim_is_due(s);
    }
    note_lag(s);
    k->due = free_slice(s);
    answer_waiting(s);
    if (!k->due && mvcc_compact_done(s->mvcc) == mvcc_compacted(s->mvcc)) {
        k->least_bytes = 0;
        k->is_outrun = false;
        k->trim_at_ms = replica_now(s) + TRIM_DELAY_MS;
        s->env->memory_freed(s->env->data);
    }
    return k->due;
}

static void tick(struct store *s)
{
    struct compaction *k = s->compaction;

    decree_assert(mvcc_compact_done(s->mvcc) <= mvcc_compacted(s->mvcc));
    if (trim_is_due(s)) {
        replica_mark(s);
    }
    /* A busy member may need longer than the time limit of a call. */
    if (k->due) {
        list_for_each (it, &k->waiting) {
            call_extend(s, list_entry(it, struct store_call, link_));
        }
    }
}

const struct replica_part compaction_part = {
    REPLICA_STATE(compaction), .init = init, .turn = turn, .tick = tick};
