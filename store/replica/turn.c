/* A turn of the replica, and all input between two turns.
 *
 *     admit calls
 *     up to ROUNDS_MAX times, while there is news:
 *         give raft all waiting work -> take raft's update -> start log writes and sends
 *         -> apply entries -> release reads
 *     do a slice of work for each part
 *     flush the links
 *
 * Replies and events go to the API server during the turn, which sends them after it (api_flush).
 *
 * An update is valid until the next raft_step or raft_take_update, so use it up before either.
 * Callbacks of calls and watchers never step raft: they only submit and cancel. */
#include "admission.h"
#include "apply.h"
#include "calls.h"
#include "consistency_check.h"
#include "forwarded_calls.h"
#include "frame_codec.h"
#include "lease_clock.h"
#include "links.h"
#include "log_writes.h"
#include "membership.h"
#include "proposals.h"
#include "raft_frames.h"
#include "read_rounds.h"
#include "reads.h"
#include "snapshot_send.h"

enum {
    /* Rounds with raft in a turn: the read of a lone member takes two, a new configuration three.
       The next turn does the rest. */
    ROUNDS_MAX = 8,
    READ_TURN_KEYS = 3000, /* for the reads of a turn: less than a millisecond */
};

/* ---- raft ---- */

static void on_status(struct store *s)
{
    struct raft_status before = s->status;

    raft_status(s->raft, &s->status);
    decree_assert(before.term <= s->status.term);
    replica_each(s, status, s, &before);
    replica_mark(s);
}

/* Carries out raft's update. Returns true if there was anything in it. */
static bool take_update(struct store *s)
{
    struct raft_update u;
    bool any;

    raft_take_update(s->raft, &u);
    any = u.persist.seq != 0 || u.n_msgs != 0 || u.n_reads != 0 || u.n_send_snapshot != 0 ||
        u.commit > s->commit || u.status_changed;
    if (u.persist.seq != 0) {
        log_writes_add(s, &u.persist);
    }
    raft_frames_send(s, &u);
    s->commit = MAX(s->commit, u.commit);
    decree_assert(s->applied <= s->commit);
    for (size_t i = 0; i < u.n_reads; i++) {
        read_rounds_result(s, &u.reads[i]);
    }
    for (size_t i = 0; i < u.n_send_snapshot; i++) {
        snapshot_send_start(s, u.send_snapshot_to[i]);
    }
    if (u.status_changed) {
        on_status(s);
    }
    return any;
}

static void step_raft(struct store *s)
{
    decree_assert(s->state == REPLICA_RUNNING);
    for (int i = 0; i < ROUNDS_MAX; i++) {
        uint64_t applied = s->applied;

        proposals_step(s);
        membership_step(s);
        read_rounds_begin(s);
        links_update(s); /* before the first message to a new member */
        if (!take_update(s) && s->commit <= s->applied) {
            reads_release(s); /* their round may have ended while the keyspace was closed */
            return;
        }
        apply_committed(s);
        reads_release(s);
        if (s->closed || (s->applied != applied && s->commit > s->applied)) {
            break; /* a slice is done: other work first */
        }
    }
    replica_mark(s);
}

/* ---- the turn ---- */

bool replica_is_dirty(const struct store *s)
{
    decree_assert(s->raft != NULL);
    return s->dirty;
}

bool replica_turn(struct store *s)
{
    bool more = false;

    decree_assert(s->applied <= s->commit);
    s->dirty = false;
    s->read_keys_left = READ_TURN_KEYS;
    s->released_left = replica_slice_calls();
    admission_step(s);
    if (s->state == REPLICA_RUNNING) {
        step_raft(s);
        links_update(s);
        more = s->commit > s->applied;
    }
    for (const struct replica_part *const *p = s->parts; *p != NULL; p++) {
        if ((*p)->turn != NULL) {
            more = (*p)->turn(s) || more;
        }
    }
    replica_flush(s);
    return more || s->dirty || (s->closed && s->state == REPLICA_RUNNING);
}

/* ---- time ---- */

/* A stopped or suspended process counts no ticks. After an election timeout without ticks, another
 * member may lead, this leader's proofs of leadership are void, and no keepalive got through. So
 * the leader gives all leases their full time again. Then it counts an election timeout of ticks at
 * once, which makes it step down. A lone member stays leader (F29). */
static void make_up_for_standstill(struct store *s)
{
    uint64_t now = replica_now(s), gap = now - s->ticked_ms;

    decree_assert(now >= s->ticked_ms);
    s->ticked_ms = now;
    if (!replica_leads(s) || gap < replica_election_ms(s)) {
        return;
    }
    log_warn("this leader's process stood still: leases get their full time again, and it steps "
             "down if there are other members took_ms=%" PRIu64,
        gap);
    lease_clock_extend(s);
    for (unsigned i = 0; i < s->o.election_ticks; i++) {
        (void)replica_step(s, &(struct raft_event){.type = RAFT_EV_TICK});
    }
}

void replica_tick(struct store *s)
{
    decree_assert(s->snap_index <= s->applied && s->applied <= s->commit);
    calls_expire(s);
    if (s->state != REPLICA_RUNNING) {
        return;
    }
    make_up_for_standstill(s);
    (void)replica_step(s, &(struct raft_event){.type = RAFT_EV_TICK});
    replica_each(s, tick, s);
    replica_mark(s);
}

/* ---- what comes in ---- */

void replica_disk(struct store *s)
{
    wal_poll(s->wal);
    decree_assert(s->snap_index <= s->applied); /* also with a new snapshot */
}

void replica_frame(struct store *s, uint64_t from, struct bytes body, struct buf *whole)
{
    decree_assert(body.data != NULL || body.len == 0);
    if (s->state != REPLICA_RUNNING) {
        return;
    }
    switch (frame_kind(body)) {
    case FRAME_RAFT:
        raft_frames_take(s, from, body, whole);
        break;
    case FRAME_CALL:
        forwarded_calls_on_call(s, from, body);
        break;
    case FRAME_ANSWER:
        forwarded_calls_on_answer(s, from, body);
        break;
    case FRAME_HASH_ASK:
        consistency_check_on_ask(s, from, body);
        break;
    case FRAME_HASH_ANSWER:
        consistency_check_on_answer(s, from, body);
        break;
    default:
        log_debug("frame of an unknown kind dropped from=%016" PRIx64, from);
        break;
    }
}

void replica_unreachable(struct store *s, uint64_t peer)
{
    decree_assert(s->raft != NULL);
    if (s->state == REPLICA_RUNNING) {
        (void)replica_step(s, &(struct raft_event){.type = RAFT_EV_UNREACHABLE, .peer = peer});
        if (peer == s->status.leader) {
            proposals_doubt(s);
        }
        replica_mark(s);
    }
}

void replica_frame_arriving(struct store *s, uint64_t from)
{
    decree_assert(s->raft != NULL);
    if (s->state == REPLICA_RUNNING) {
        (void)replica_step(s, &(struct raft_event){.type = RAFT_EV_ARRIVING, .peer = from});
        replica_mark(s);
    }
}

void replica_link_lost(struct store *s, uint64_t peer)
{
    decree_assert(s->raft != NULL);
    if (s->state == REPLICA_RUNNING) {
        (void)replica_step(s, &(struct raft_event){.type = RAFT_EV_LINK_LOST, .peer = peer});
        replica_mark(s);
    }
}
