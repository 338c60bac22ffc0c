/* Repair: a member that lost durable data gets it back from the others.
 *
 * Such a member X may have voted and acknowledged entries that it no longer remembers. Until that
 * can do no harm X is under repair, which is part of its hard state. X does not vote, starts no
 * election, answers no pre-vote, and marks its replies to leaders, so that leaders count them
 * neither for commit nor for reads nor for check-quorum. X takes entries and snapshots from any
 * leader like every follower. X is healed when these three conditions hold at the same time:
 *
 *   1. Every other voter of the configuration in X's log has answered a REPAIR_ASK that X sent
 *      after the damage, and X has adopted the highest of their terms. Some of these voters may be
 *      under repair too: with X, at most as many as the cluster can lose.
 *   2. The leader of X's term has sent a goal: the end of its log at a moment after it knew of this
 *      repair. Since that moment, a majority without any member under repair has confirmed the
 *      leader and holds an entry of the leader's own term.
 *   3. X durably has all of that leader's log up to the goal.
 *
 * X then regards its vote in that term as given away, and is a member like the others.
 *
 * Why this is enough. There are n voters, a majority is q, and X acted correctly before the damage.
 *
 * Entries. Suppose X acknowledged an entry e in term u, and e was or will be committed by counting
 * X. Then q members, X included, acknowledged e. The leader of u knew u, and so did the q members
 * that elected it. At most n - q members are under repair, so one of those q is intact and has
 * answered X. Hence X's term is at least u, and so is the term of the leader L that heals X. If L
 * led in u, its log holds e below the goal. If L's term is higher, q members elected L, and each of
 * them voted before its damage or after it was healed. The majority that elected L and the majority
 * that acknowledged e share a member Z. Z cannot have voted for L before it acknowledged e, because
 * its newer term would have forbidden the acknowledgement. So Z held e when it voted (if Z was
 * healed in between, this same paragraph says that it got e back), and L's log was at least as new
 * as Z's. By induction over the terms from u on, every leader has e: L has it, and X gets it. So no
 * old acknowledgement of X has to be taken back. If X acknowledged an entry that is in no leader's
 * log, the entry is not committed and never will be: the members that could still count it have
 * voted for another leader since.
 *
 * Votes. Suppose X voted for C in term u. If C was elected, X learned u as shown above. If C is
 * still a candidate, C itself knows u, and X has asked C. If C was damaged since, it is no
 * candidate any more. So X's term is at least u. X regards its vote in that term as given away, and
 * never votes in older terms. (A vote request or a vote from before the damage cannot arrive after
 * both its sender and its receiver have restarted, because links end with the processes.)
 *
 * Which voters are asked. X's log may only know old members. But the goal lies below the end of a
 * log whose leader was confirmed by a majority without X, and X follows that log, so X then has
 * that leader's configuration. A candidate C that only a newer configuration names cannot win by
 * X's old vote: any two majorities of successive configurations share a member. Here that member
 * has confirmed L, holds an entry of L's term, and refuses any log that lacks it; and if C's log
 * holds it, it is L's log.
 *
 * A leader can also tell a member that it has lost data. Heartbeats name the last entry that the
 * member acknowledged in this leadership. A member that has less, or another entry at that index,
 * was given an old disk (F19) and begins a repair. */
#include "raft_internal.h"

/* ---- the member under repair ---- */

void raft_repair_begin(struct raft *r)
{
    decree_assert(!raft_is_repairing(r) && r->role != RAFT_LEADER);
    r->repair.session = ++r->repair.sessions;
    r->repair.ask_due = true;
    r->repair.goal = (struct raft_entry_id){0};
    for (size_t i = 0; i < r->n_peers; i++) {
        r->peers[i].answer = RAFT_ANSWER_NONE;
    }
    if (r->role != RAFT_FOLLOWER) {
        raft_become_follower(r, r->term, RAFT_NONE);
    }
    r->stable.hard_dirty = true;
}

void raft_repair_sign(const struct raft *r, struct raft_msg *reply)
{
    decree_assert(reply->type == RAFT_MSG_APPEND_REPLY || reply->type == RAFT_MSG_HEARTBEAT_REPLY);
    if (raft_is_repairing(r)) {
        reply->repairing = true;
        reply->context = r->repair.session;
    }
}

static void ask(struct raft *r)
{
    decree_assert(raft_is_repairing(r));
    for (size_t i = 0; r->repair.ask_due && i < r->n_peers; i++) {
        const struct raft_peer *p = &r->peers[i];

        if (p != r->self && !p->learner && p->answer != RAFT_ANSWER_INTACT) {
            struct raft_msg m = raft_msg_make(r, RAFT_MSG_REPAIR_ASK, p->id);

            m.context = r->repair.session;
            raft_msg_push(r, &m);
        }
    }
    r->repair.ask_due = false;
}

void raft_repair_waits(const struct raft *r, uint64_t *ret_silent, size_t *ret_damaged)
{
    decree_assert(raft_is_repairing(r));
    *ret_silent = RAFT_NONE;
    *ret_damaged = raft_is_voter(r) ? 1 : 0;
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct raft_peer *p = &r->peers[i];

        if (p == r->self || p->learner) {
            continue;
        }
        *ret_damaged += p->answer == RAFT_ANSWER_REPAIRING;
        if (p->answer == RAFT_ANSWER_NONE && *ret_silent == RAFT_NONE) {
            *ret_silent = p->id;
        }
    }
}

static bool all_have_answered(const struct raft *r)
{
    uint64_t silent;
    size_t damaged, voters = raft_voters(r);

    raft_repair_waits(r, &silent, &damaged);
    decree_assert(damaged <= voters);
    return voters != 0 && silent == RAFT_NONE && damaged <= (voters - 1) / 2;
}

static bool is_healed(const struct raft *r)
{
    decree_assert(raft_is_repairing(r) && r->repair.goal.term <= r->term);
    return r->role == RAFT_FOLLOWER && r->leader != RAFT_NONE && r->repair.goal.index != 0 &&
        r->repair.goal.term == r->term && !raft_stable_hard_pending(&r->stable) &&
        MIN(r->leader_match, r->stable.index) >= r->repair.goal.index && all_have_answered(r);
}

static void say_done(struct raft *r, uint64_t session)
{
    struct raft_msg m = raft_msg_make(r, RAFT_MSG_REPAIR_DONE, r->leader);

    decree_assert(session != 0 && !raft_is_repairing(r));
    m.context = session;
    raft_msg_push(r, &m);
}

void raft_repair_flush(struct raft *r)
{
    decree_assert(r->role != RAFT_LEADER);
    if (!raft_is_repairing(r)) {
        return;
    }
    ask(r);
    if (is_healed(r)) {
        uint64_t session = r->repair.session;

        r->repair.session = 0;
        r->vote = r->options.id; /* it votes for no other candidate in this term */
        r->stable.hard_dirty = true;
        say_done(r, session); /* this message leaves when the vote is durable */
    }
}

void raft_on_repair_reply(struct raft *r, const struct raft_msg *m)
{
    struct raft_peer *p = raft_peer_find(r, m->from);

    decree_assert(p != r->self);
    if (!raft_is_repairing(r) || m->context != r->repair.session) {
        return;
    }
    p->answer = m->reject ? RAFT_ANSWER_REPAIRING : RAFT_ANSWER_INTACT;
    if (m->term > r->term) {
        raft_become_follower(r, m->term, RAFT_NONE);
    }
}

void raft_on_repair_goal(struct raft *r, const struct raft_msg *m)
{
    decree_assert(m->term == r->term);
    if (r->role != RAFT_FOLLOWER || r->leader != m->from) {
        return;
    }
    if (!raft_is_repairing(r)) {
        say_done(r, m->context); /* said before, but the message was lost */
    } else if (m->context == r->repair.session) {
        r->repair.goal = (struct raft_entry_id){.term = m->term, .index = m->index};
    }
}

void raft_repair_check_loss(struct raft *r, const struct raft_msg *heartbeat)
{
    struct raft_entry_id acked = heartbeat->prev;
    bool lost = heartbeat->index > raft_log_last(&r->log) ||
        (acked.index >= raft_log_first(&r->log) && !raft_log_has(&r->log, acked));

    decree_assert(r->role == RAFT_FOLLOWER && r->leader == heartbeat->from);
    if (lost && !raft_is_repairing(r)) {
        raft_repair_begin(r);
    }
}

/* ---- all other members ---- */

/* Like every message with a term, the answer waits until this member's term is durable. */
void raft_on_repair_ask(struct raft *r, const struct raft_msg *m)
{
    struct raft_msg reply = raft_msg_make(r, RAFT_MSG_REPAIR_REPLY, m->from);

    decree_assert(m->context != 0);
    reply.reject = raft_is_repairing(r);
    reply.context = m->context;
    raft_msg_push(r, &reply);
}

/* ---- the leader ---- */

bool raft_repair_hear(struct raft *r, struct raft_peer *p, const struct raft_msg *m)
{
    decree_assert(r->role == RAFT_LEADER);
    if (!m->repairing) {
        return p->repair == 0; /* else it predates the damage, or REPAIR_DONE is on its way */
    }
    if (p->repair != m->context) {
        raft_peer_reset(p, raft_log_last(&r->log) + 1);
        p->repair = m->context;
        p->goal = raft_log_last(&r->log);
        p->goal_round = ++r->reads.nonce;
        p->beat = true;
        r->beat = true;
        r->quorum_dirty = true;
    }
    p->heard_at = r->ticks;
    return true;
}

bool raft_repair_is_led(const struct raft *r)
{
    decree_assert(r->role == RAFT_LEADER);
    for (size_t i = 0; i < r->n_peers; i++) {
        if (r->peers[i].repair != 0) {
            return true;
        }
    }
    return false;
}

void raft_repair_beat(struct raft *r, const struct raft_peer *p)
{
    struct raft_msg m = raft_msg_make(r, RAFT_MSG_REPAIR_GOAL, p->id);

    decree_assert(r->role == RAFT_LEADER && p->goal <= raft_log_last(&r->log));
    if (p->repair == 0 || raft_reads_confirmed(r) < p->goal_round ||
        raft_log_term(&r->log, raft_peers_quorum_match(r)) != r->term) {
        return;
    }
    m.context = p->repair;
    m.index = p->goal;
    raft_msg_push(r, &m);
}

void raft_on_repair_done(struct raft *r, const struct raft_msg *m)
{
    struct raft_peer *p = raft_peer_find(r, m->from);

    decree_assert(m->term == r->term && p != r->self);
    if (r->role == RAFT_LEADER && p->repair == m->context) {
        p->repair = 0;
        p->heard_at = r->ticks;
        r->quorum_dirty = true;
    }
}
