/* The leader: its log, the commit index, proposals, and handing over leadership.
 *
 * The leader sends entries while its own disk still writes them (thesis 10.2.1), and counts itself
 * like any other voter once they are durable. Only entries of its own term commit by counting;
 * older entries commit together with them (paper 5.4.2, R1). So each leadership begins with an
 * empty entry. Until that entry has committed there are no read indexes (R15) and no membership
 * changes (R6). */
#include "buggify.h"
#include "raft_internal.h"

static void append_own(struct raft *r, enum raft_entry_type type, struct buf *payload)
{
    struct raft_entry e = {
        .id = {.term = r->term, .index = raft_log_last(&r->log) + 1},
        .type = type,
        .payload = payload,
    };

    decree_assert(r->role == RAFT_LEADER);
    raft_append_entry(r, &e);
    r->uncommitted_bytes += raft_entry_bytes(&e);
}

void raft_become_leader(struct raft *r)
{
    decree_assert(r->role == RAFT_CANDIDATE && r->vote == r->options.id);
    raft_set_role(r, RAFT_LEADER, r->options.id);
    r->leader_since = r->ticks;
    r->quorum_dirty = true;
    r->beat = false;
    for (size_t i = 0; i < r->n_peers; i++) {
        raft_peer_reset(&r->peers[i], raft_log_last(&r->log) + 1);
    }
    for (uint64_t i = r->commit_handed + 1; i <= raft_log_last(&r->log); i++) {
        r->uncommitted_bytes += raft_entry_bytes(raft_log_at(&r->log, i));
    }
    append_own(r, RAFT_ENTRY_NORMAL, r->empty);
}

/* One change at a time, of at most one voter, and only after an entry of this term has committed.
 * Any two majorities able to decide at the same time then share a member (thesis 4.1, Ongaro 2015,
 * R6). */
static bool may_change_conf(const struct raft *r, const struct buf *payload)
{
    const struct raft_conf_at *now = raft_confs_last(&r->confs);
    struct raft_conf conf;

    decree_assert(r->role == RAFT_LEADER);
    return raft_conf_decode(buf_bytes(payload), &conf, NULL) == 0 && now->index <= r->commit &&
        raft_log_term(&r->log, r->commit) == r->term &&
        raft_conf_voters_changed(&now->conf, &conf) <= 1;
}

/* Appends all proposed entries or none. */
static int accept(struct raft *r, const struct raft_entry *entries, size_t n)
{
    size_t bytes = 0, confs = 0;

    decree_assert(r->role == RAFT_LEADER);
    if (r->transfer_to != RAFT_NONE) {
        return RAFT_NOT_LEADER;
    }
    for (size_t i = 0; i < n; i++) {
        bool is_conf = entries[i].type == RAFT_ENTRY_CONF;

        bytes += raft_entry_bytes(&entries[i]);
        confs += is_conf;
        if (is_conf && (confs > 1 || !may_change_conf(r, entries[i].payload))) {
            return RAFT_REFUSED;
        }
    }
    if (r->uncommitted_bytes != 0 &&
        r->uncommitted_bytes + bytes > r->options.uncommitted_bytes_max) {
        return RAFT_BUSY;
    }
    for (size_t i = 0; i < n; i++) {
        append_own(r, entries[i].type, entries[i].payload);
    }
    return RAFT_OK;
}

int raft_propose(struct raft *r, const struct raft_entry *entries, size_t n)
{
    decree_assert(n > 0);
    if (r->role == RAFT_LEADER) {
        return accept(r, entries, n);
    }
    if (r->leader == RAFT_NONE) {
        return RAFT_NOT_LEADER;
    }
    raft_msg_forward(r, entries, n);
    return RAFT_OK;
}

int raft_on_propose_msg(struct raft *r, const struct raft_msg *m)
{
    decree_assert(m->term == r->term); /* the leadership the proposals were meant for (R33) */
    return r->role == RAFT_LEADER ? accept(r, m->entries, m->n_entries) : RAFT_NOT_LEADER;
}

int raft_transfer(struct raft *r, uint64_t peer)
{
    const struct raft_peer *p = raft_peer_find(r, peer);

    if (r->role != RAFT_LEADER) {
        return RAFT_NOT_LEADER;
    }
    if (p == NULL || p->learner || p->repair != 0) {
        return RAFT_REFUSED;
    }
    if (peer != r->options.id && peer != r->transfer_to) {
        r->transfer_to = peer;
        r->transfer_since = r->ticks;
        r->timeout_now_sent = false;
    }
    decree_assert(r->transfer_to != r->options.id);
    return RAFT_OK;
}

/* The best member to take over: the reachable voter with the longest log, or RAFT_NONE. */
static uint64_t transfer_target(const struct raft *r)
{
    const struct raft_peer *best = NULL;

    decree_assert(r->role == RAFT_LEADER && r->transfer_to == RAFT_NONE);
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct raft_peer *p = &r->peers[i];

        if (p != r->self && !p->learner && p->repair == 0 && raft_peer_is_recent(r, p) &&
            (best == NULL || p->match > best->match)) {
            best = p;
        }
    }
    return best != NULL ? best->id : RAFT_NONE;
}

/* When the disk has completed no write for an election timeout, the leader asks another member to
 * take over. The transfer needs no write here and takes one round trip, while followers would
 * notice a missing leader only after a timeout. Returns true if the leader must step down instead:
 * there is no target, or half a timeout later this member still leads. */
static bool disk_hangs(struct raft *r)
{
    unsigned limit = r->options.election_ticks;

    decree_assert(r->stable.stalled_ticks == 0 || raft_stable_pending(&r->stable) != 0);
    if (r->stable.stalled_ticks == limit && r->transfer_to == RAFT_NONE) {
        uint64_t to = transfer_target(r);

        return to == RAFT_NONE || raft_transfer(r, to) != RAFT_OK;
    }
    return r->stable.stalled_ticks >= limit + limit / 2;
}

void raft_leader_tick(struct raft *r)
{
    unsigned limit = r->options.election_ticks;
    bool cut_off = r->ticks - r->leader_since >= limit && !raft_peers_quorum_alive(r);

    decree_assert(r->role == RAFT_LEADER);
    if (cut_off || (!raft_is_lone_voter(r) && disk_hangs(r))) {
        /* Another member may be able to reach a majority (F21) or to write to its disk (F12). */
        if (cut_off) {
            MARK("leader_cut_off");
        } else {
            MARK("leader_with_hanging_disk");
        }
        raft_become_follower(r, r->term, RAFT_NONE);
        return;
    }
    r->beat = true;
    if (r->transfer_to != RAFT_NONE && r->ticks - r->transfer_since >= limit) {
        MARK("transfer_given_up");
        r->transfer_to = RAFT_NONE;
    }
}

static void advance_commit(struct raft *r)
{
    uint64_t match = r->quorum_dirty ? raft_peers_quorum_match(r) : 0;

    decree_assert(match <= raft_log_last(&r->log));
    r->quorum_dirty = false;
    if (match <= r->commit) {
        return;
    }
    if (raft_log_term(&r->log, match) != r->term) {
        MARK("quorum_on_older_term");
        return;
    }
    r->commit = match;
}

static void flush_transfer(struct raft *r)
{
    const struct raft_peer *p = raft_peer_find(r, r->transfer_to);

    decree_assert(r->role == RAFT_LEADER && r->transfer_to != r->options.id);
    if (r->transfer_to == RAFT_NONE || r->timeout_now_sent) {
        return;
    }
    if (p == NULL || p->learner || p->repair != 0) {
        r->transfer_to = RAFT_NONE;
    } else if (p->match == raft_log_last(&r->log)) {
        struct raft_msg m = raft_msg_make(r, RAFT_MSG_TIMEOUT_NOW, p->id);

        raft_msg_push(r, &m);
        r->timeout_now_sent = true;
    }
}

void raft_leader_flush(struct raft *r, struct raft_update *ret)
{
    decree_assert(r->role == RAFT_LEADER && r->leader == r->options.id);
    advance_commit(r);
    raft_reads_flush(r);
    raft_peers_flush(r, ret);
    flush_transfer(r);
    if (!raft_is_voter(r) && raft_confs_last(&r->confs)->index <= r->commit) {
        /* The messages above tell the others that this member's removal has committed (thesis
         * 4.2.2). */
        raft_become_follower(r, r->term, RAFT_NONE);
    }
}
