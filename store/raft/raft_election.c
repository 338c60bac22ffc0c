/* Terms, votes and roles.
 *
 * A follower that hears no leader for an election timeout first asks all voters whether they would
 * vote for it (pre-vote, thesis 9.6). It takes a new term only if a majority would, so a member
 * returns from isolation without unseating the leader. When the new term and its vote for itself
 * are durable, it asks for real votes and counts its own. Members that hear from a leader ignore
 * both kinds of request, unless that leader itself started the election by a transfer (thesis
 * 3.10).
 *
 * When a leader's process dies, its kernel closes the connections. A follower then gives up the
 * leader without waiting for the timeout, and starts an election within a few ticks. If only one
 * link broke, the other members still hear the leader and refuse the pre-vote.
 *
 * A pre-vote request of a lower term is answered with this member's own term. Otherwise a member
 * with a high term and a short log and a member with a low term and a long log would refuse each
 * other forever (R12). */
#include "buggify.h"
#include "raft_internal.h"

/* After their leader's death, followers start elections at one of these ticks, not all at once. */
enum { LINK_LOST_TICKS = 3 };
/* Before a second try within an election timeout. Followers notice a silent leader up to two ticks
 * apart: by a missed heartbeat, and by the phases of their clocks. */
enum { RETRY_TICKS = 3 };

static void set_term(struct raft *r, uint64_t term, uint64_t vote)
{
    decree_assert(term > r->term);
    r->term = term;
    r->vote = vote;
    r->stable.hard_dirty = true;
    raft_msg_drop_held(r);
}

/* The timeout is drawn from 1 to 1.5 election timeouts, not up to 2 as in the paper (5.2). Two
 * candidates collide only if they start within half a round trip of each other, because pre-vote
 * comes before the vote requests. A wide range would delay every election: with it, a link broken
 * in one direction could keep writes waiting for more than two timeouts. */
static void reset_timer(struct raft *r)
{
    unsigned spread = MAX(r->options.election_ticks / 2, (unsigned)LINK_LOST_TICKS);

    r->election_elapsed = 0;
    r->election_timeout = r->options.election_ticks + r->random % spread;
    decree_assert(r->election_elapsed < r->election_timeout);
}

void raft_set_role(struct raft *r, enum raft_role role, uint64_t leader)
{
    decree_assert((role == RAFT_LEADER) == (leader == r->options.id));
    if (r->leader != leader || r->role == RAFT_LEADER) {
        raft_reads_drop(r);
    }
    r->role = role;
    r->leader = leader;
    r->leader_match = r->commit;
    r->ack_sent = 0;
    r->ack_wanted = false;
    r->by_transfer = false;
    r->transfer_to = RAFT_NONE;
    r->uncommitted_bytes = 0;
    for (size_t i = 0; i < r->n_peers; i++) {
        r->peers[i].ballot = RAFT_BALLOT_NONE;
    }
    reset_timer(r);
}

void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader)
{
    decree_assert(term >= r->term);
    if (term != r->term) {
        set_term(r, term, RAFT_NONE);
    }
    raft_set_role(r, RAFT_FOLLOWER, leader);
}

bool raft_has_lease(const struct raft *r)
{
    decree_assert((r->role == RAFT_LEADER) == (r->leader == r->options.id));
    return r->role == RAFT_LEADER ||
        (r->leader != RAFT_NONE && r->election_elapsed < r->options.election_ticks);
}

/* Asks the voters that have not answered yet. */
static void ask_voters(struct raft *r, enum raft_msg_type type, uint64_t term)
{
    decree_assert(r->role == RAFT_PRECANDIDATE || r->role == RAFT_CANDIDATE);
    for (size_t i = 0; i < r->n_peers; i++) {
        struct raft_msg m = raft_msg_make(r, type, r->peers[i].id);

        if (&r->peers[i] != r->self && !r->peers[i].learner &&
            r->peers[i].ballot == RAFT_BALLOT_NONE) {
            m.term = term;
            m.prev = raft_log_last_id(&r->log);
            m.transfer = r->by_transfer;
            raft_msg_push(r, &m);
        }
    }
}

static void become_precandidate(struct raft *r)
{
    decree_assert(r->role != RAFT_LEADER && !raft_is_repairing(r));
    raft_set_role(r, RAFT_PRECANDIDATE, RAFT_NONE);
    if (r->self != NULL) {
        r->self->ballot = RAFT_BALLOT_GRANTED;
    }
    ask_voters(r, RAFT_MSG_PREVOTE, r->term + 1);
}

static void become_candidate(struct raft *r, bool by_transfer)
{
    decree_assert(r->role != RAFT_LEADER && !raft_is_repairing(r));
    set_term(r, r->term + 1, r->options.id);
    raft_set_role(r, RAFT_CANDIDATE, RAFT_NONE);
    r->by_transfer = by_transfer;
    ask_voters(r, RAFT_MSG_VOTE, r->term);
}

static void count_ballots(struct raft *r)
{
    size_t voters = 0, granted = 0, rejected = 0;

    decree_assert(r->role == RAFT_PRECANDIDATE || r->role == RAFT_CANDIDATE);
    for (size_t i = 0; i < r->n_peers; i++) {
        if (!r->peers[i].learner) {
            voters++;
            granted += r->peers[i].ballot == RAFT_BALLOT_GRANTED;
            rejected += r->peers[i].ballot == RAFT_BALLOT_REJECTED;
        }
    }
    switch (raft_quorum_vote(voters, granted, rejected)) {
    case RAFT_VOTE_WON:
        if (r->role == RAFT_PRECANDIDATE) {
            become_candidate(r, false);
        } else {
            raft_become_leader(r);
        }
        break;
    case RAFT_VOTE_LOST:
        MARK("election_lost");
        raft_become_follower(r, r->term, RAFT_NONE);
        break;
    case RAFT_VOTE_OPEN:
        break;
    }
}

/* Voters may start an election. So may a member whose own removal is the newest configuration in
 * its log and not known to be committed: with two members left, perhaps no other member can finish
 * the removal (thesis 4.2.2). Its vote for itself counts only if the configuration in force counts
 * it. */
static bool may_campaign(const struct raft *r)
{
    const struct raft_conf_at *now = raft_confs_last(&r->confs);
    const struct raft_member *m = NULL;

    decree_assert(r->role != RAFT_LEADER);
    if (now->index > r->commit) {
        m = raft_conf_find(raft_confs_at(&r->confs, now->index - 1), r->options.id);
    }
    return !raft_is_repairing(r) && (raft_is_voter(r) || (m != NULL && !m->learner));
}

void raft_campaign(struct raft *r)
{
    bool is_alone = raft_is_lone_voter(r);

    if (r->role == RAFT_LEADER || !may_campaign(r) || (is_alone && r->role == RAFT_CANDIDATE)) {
        return;
    }
    if (is_alone) {
        become_candidate(r, false); /* it leads as soon as its own vote is durable */
    } else {
        become_precandidate(r);
    }
    decree_assert(r->role != RAFT_FOLLOWER && r->leader == RAFT_NONE);
}

void raft_on_link_lost(struct raft *r, uint64_t peer)
{
    if (r->role == RAFT_FOLLOWER && r->leader == peer && peer != RAFT_NONE) {
        raft_become_follower(r, r->term, RAFT_NONE);
        MARK("leader_let_go_by_lost_link");
        r->election_timeout = 1 + r->random % LINK_LOST_TICKS;
        decree_assert(r->election_elapsed < r->election_timeout);
    }
}

/* On a slow link, heartbeats and their answers wait behind a large entry, so its bytes count as a
 * sign of life. A follower repeats its last acknowledgement at each tick in place of the answers.
 * Bytes carry no term: they keep a leader from stepping down, but never prove its lease. */
void raft_on_arriving(struct raft *r, uint64_t peer)
{
    struct raft_peer *p = raft_peer_find(r, peer);

    if (r->role == RAFT_LEADER) {
        if (p != NULL) {
            p->arriving_at = r->ticks;
        }
        return;
    }
    if (peer != RAFT_NONE && peer == r->leader && r->election_elapsed > 0) {
        decree_assert(r->role == RAFT_FOLLOWER);
        r->election_elapsed = 0;
        r->ack_wanted = true;
        r->ack_sent = 0;
    }
}

void raft_election_tick(struct raft *r)
{
    decree_assert(r->role != RAFT_LEADER);
    r->election_elapsed++;
    if (!raft_is_lone_voter(r) && r->election_elapsed < r->election_timeout) {
        /* A voter may have heard the leader a moment later than this member, and have ignored the
         * request. If the voter's log is shorter, no other member can win (F22). */
        if (r->role == RAFT_PRECANDIDATE && r->election_elapsed == RETRY_TICKS) {
            ask_voters(r, RAFT_MSG_PREVOTE, r->term + 1);
        }
        return;
    }
    /* While its disk hangs, this member can neither vote for itself durably nor lead (F12). */
    if (may_campaign(r) && r->stable.stalled_ticks < r->options.election_ticks) {
        raft_campaign(r);
    } else if (r->role != RAFT_FOLLOWER || r->leader != RAFT_NONE) {
        raft_become_follower(r, r->term, RAFT_NONE);
    }
}

void raft_election_hard_done(struct raft *r)
{
    decree_assert(!raft_stable_hard_pending(&r->stable));
    if (r->role == RAFT_CANDIDATE && r->self != NULL && r->self->ballot == RAFT_BALLOT_NONE) {
        r->self->ballot = RAFT_BALLOT_GRANTED;
        count_ballots(r);
    }
}

static bool is_up_to_date(const struct raft *r, struct raft_entry_id theirs)
{
    struct raft_entry_id ours = raft_log_last_id(&r->log);

    decree_assert((theirs.index == 0) == (theirs.term == 0)); /* raft_msg_is_sane */
    return theirs.term > ours.term || (theirs.term == ours.term && theirs.index >= ours.index);
}

/* m is a VOTE of the current term, or a PREVOTE of the current or a higher term. A learner answers
 * too: an entry still on its way may have made it a voter, and a majority may depend on it. Members
 * that know it as a learner neither ask it nor count its vote. */
void raft_on_vote(struct raft *r, const struct raft_msg *m)
{
    bool pre = m->type == RAFT_MSG_PREVOTE;
    bool is_free = r->vote == m->from || (r->vote == RAFT_NONE && r->leader == RAFT_NONE);
    bool grant = (is_free || (pre && m->term > r->term)) && is_up_to_date(r, m->prev);
    struct raft_msg reply =
        raft_msg_make(r, pre ? RAFT_MSG_PREVOTE_REPLY : RAFT_MSG_VOTE_REPLY, m->from);

    decree_assert(m->term == r->term || (pre && m->term > r->term));
    if (raft_is_repairing(r) || (raft_has_lease(r) && (pre || !m->transfer))) {
        return;
    }
    if (grant && pre) {
        reply.term = m->term;
    } else if (grant) {
        r->stable.hard_dirty |= r->vote != m->from;
        r->vote = m->from;
        r->election_elapsed = 0;
    } else if (!pre && r->role == RAFT_CANDIDATE && m->from < r->options.id) {
        /* Two candidates may have split the vote. The higher id tries again early (F22). */
        r->election_timeout = MIN(r->election_timeout, r->election_elapsed + RETRY_TICKS);
    }
    reply.reject = !grant;
    raft_msg_push(r, &reply);
}

void raft_on_vote_reply(struct raft *r, const struct raft_msg *m)
{
    struct raft_peer *p = raft_peer_find(r, m->from);
    bool pre = m->type == RAFT_MSG_PREVOTE_REPLY;

    decree_assert(p != r->self && m->term >= r->term);
    if (r->role != (pre ? RAFT_PRECANDIDATE : RAFT_CANDIDATE) ||
        m->term != r->term + (pre && !m->reject)) {
        return;
    }
    /* No vote request leaves before this member's own vote is durable. So this reply answers a
     * request from before a crash, which the disk has forgotten, or it is forged. */
    if (!pre && raft_stable_hard_pending(&r->stable)) {
        return;
    }
    if (p->ballot == RAFT_BALLOT_NONE) {
        p->ballot = m->reject ? RAFT_BALLOT_REJECTED : RAFT_BALLOT_GRANTED;
        count_ballots(r);
    }
}

void raft_on_timeout_now(struct raft *r, const struct raft_msg *m)
{
    decree_assert(m->term == r->term);
    if (r->role == RAFT_FOLLOWER && r->leader == m->from && may_campaign(r)) {
        MARK("election_by_transfer");
        become_candidate(r, true);
    }
}
