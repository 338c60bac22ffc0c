/* Limits the log in memory. Its entries serve members that are a little behind; a member that is
 * further behind gets a snapshot. Nothing else reads applied entries, and a restart reads them from
 * disk. So this limit does not depend on the snapshots on disk. */

#include "snapshot_send.h"

enum {
    BYTES_MAX = 32 << 20,
    SLICE_ENTRIES = 20000, /* in a turn: more than apply.c applies in it */
};

struct log_memory {
    uint64_t applied;    /* after the last turn: the simulator looks at new entries between turns */
    uint64_t gone_bytes; /* of s->applied_bytes, those of entries that left memory */
};

/* A member without others keeps some entries for the first member that will join it. */
static uint64_t entries_max(const struct store *s)
{
    decree_assert(s->o.snapshot_count > 0);
    return s->o.snapshot_keep + (s->members.n > 1 ? s->o.snapshot_count : 0);
}

static bool turn(struct store *s)
{
    struct log_memory *x = s->log_memory;
    struct raft_status now = replica_raft_now(s);
    /* Members that are being sent a snapshot need all entries after theirs. */
    uint64_t end = MIN(MIN(x->applied, now.stable), snapshot_send_floor(s));
    uint64_t keep = now.first_index;

    decree_assert(x->gone_bytes <= s->applied_bytes);
    end = MIN(end, keep + SLICE_ENTRIES - 1);
    while (keep <= end &&
        (s->applied - keep >= entries_max(s) || s->applied_bytes - x->gone_bytes > BYTES_MAX)) {
        x->gone_bytes += raft_entry_bytes(raft_entries(s->raft, keep, keep));
        keep++;
    }
    if (keep > now.first_index) {
        raft_compact(s->raft, s->applied, keep);
    }
    x->applied = s->applied;
    return false;
}

/* A received snapshot replaces all applied entries. */
static void abort_cut(struct store *s, int status)
{
    decree_assert(status < 0 && s->log_memory->gone_bytes <= s->applied_bytes);
    s->log_memory->gone_bytes = s->applied_bytes;
}

const struct replica_part log_memory_part = {
    REPLICA_STATE(log_memory), .turn = turn, .abort = abort_cut};
