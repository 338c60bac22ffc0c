/* The leader's view of each member, and the messages that follow from it.
 *
 *             append accepted                    appends for [match + 1, next) are on their way,
 *   PROBE ------------------------> REPLICATE    next moves as entries are sent
 *     ^  <------------------------      |
 *     |   rejected, unreachable         | needs entries below the log's first
 *     |                                 v
 *     +------ stream ended ------- SNAPSHOT      gets heartbeats only
 *
 * PROBE sends one append and waits for its answer, or for the answer to a heartbeat, so an absent
 * member costs one message per heartbeat. REPLICATE does not wait, up to a window in messages and
 * bytes, which acknowledgements empty. If a heartbeat is answered while appends are outstanding,
 * the leader sends an empty append behind them (ping). The follower repeats its last
 * acknowledgement, or refuses and says where to continue. So neither a lost append nor a lost
 * answer stops replication. */
#include "buggify.h"
#include "raft_internal.h"

/* ---- the window ---- */

static bool window_is_full(const struct raft *r, const struct raft_window *w)
{
    decree_assert(w->n <= r->options.inflight_msgs_max);
    return w->n >= r->options.inflight_msgs_max || w->bytes >= r->options.inflight_bytes_max ||
        (w->n > 0 && BUGGIFY("window_full"));
}

static void window_add(struct raft_window *w, uint64_t last, size_t bytes)
{
    decree_assert(w->n == 0 || w->list[w->n - 1].last < last);
    w->list = xgrow(w->list, w->n, &w->cap, sizeof(*w->list));
    w->list[w->n++] = (struct raft_inflight){last, bytes};
    w->bytes += bytes;
}

static void window_ack(struct raft_window *w, uint64_t index)
{
    size_t acked = 0;

    while (acked < w->n && w->list[acked].last <= index) {
        w->bytes -= w->list[acked++].bytes;
    }
    if (acked != 0) {
        w->n -= acked;
        memmove(w->list, w->list + acked, w->n * sizeof(*w->list));
    }
    decree_assert((w->n == 0) == (w->bytes == 0));
}

/* ---- the peers ---- */

void raft_peer_reset(struct raft_peer *p, uint64_t next)
{
    struct raft_window window = {.list = p->window.list, .cap = p->window.cap};

    decree_assert(next > 0);
    *p = (struct raft_peer){
        .id = p->id, .learner = p->learner, .state = RAFT_PROBE, .next = next, .window = window};
}

struct raft_peer *raft_peer_find(struct raft *r, uint64_t id)
{
    decree_assert(r->n_peers <= RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < r->n_peers; i++) {
        if (r->peers[i].id == id) {
            return &r->peers[i];
        }
    }
    return NULL;
}

void raft_peers_rebuild(struct raft *r)
{
    const struct raft_conf *conf = &raft_confs_last(&r->confs)->conf;
    struct raft_peer old[RAFT_MEMBERS_MAX];
    size_t n_old = r->n_peers;

    decree_assert(conf->n <= RAFT_MEMBERS_MAX);
    memcpy(old, r->peers, n_old * sizeof(*old));
    for (size_t i = 0; i < conf->n; i++) {
        struct raft_peer *p = &r->peers[i];

        *p = (struct raft_peer){.id = conf->members[i].id, .next = raft_log_last(&r->log) + 1};
        for (size_t j = 0; j < n_old; j++) {
            if (old[j].id == p->id) {
                *p = old[j];
                old[j].window.list = NULL;
            }
        }
        p->learner = conf->members[i].learner;
    }
    for (size_t j = 0; j < n_old; j++) {
        free(old[j].window.list);
    }
    r->n_peers = conf->n;
    r->self = raft_peer_find(r, r->options.id);
    r->quorum_dirty = true;
}

bool raft_peer_is_recent(const struct raft *r, const struct raft_peer *p)
{
    decree_assert(p->heard_at <= r->ticks);
    return p == r->self || r->ticks - p->heard_at < r->options.election_ticks;
}

static bool is_alive(const struct raft *r, const struct raft_peer *p)
{
    return raft_peer_is_recent(r, p) || r->ticks - p->arriving_at < r->options.election_ticks;
}

static bool has_quorum(
    const struct raft *r, bool (*counts)(const struct raft *r, const struct raft_peer *p))
{
    size_t recent = 0;

    decree_assert(r->role == RAFT_LEADER);
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct raft_peer *p = &r->peers[i];

        recent += !p->learner && p->repair == 0 && counts(r, p);
    }
    return raft_quorum_vote(raft_voters(r), recent, 0) == RAFT_VOTE_WON;
}

bool raft_peers_quorum_recent(const struct raft *r)
{
    return has_quorum(r, raft_peer_is_recent);
}

bool raft_peers_quorum_alive(const struct raft *r)
{
    return has_quorum(r, is_alive);
}

uint64_t raft_peers_quorum_match(struct raft *r)
{
    uint64_t match[RAFT_MEMBERS_MAX];
    size_t n = 0;

    decree_assert(r->role == RAFT_LEADER);
    for (size_t i = 0; i < r->n_peers; i++) {
        const struct raft_peer *p = &r->peers[i];

        if (!p->learner) {
            match[n++] = p == r->self ? r->stable.index : p->repair == 0 ? p->match : 0;
        }
    }
    return raft_quorum_value(match, n);
}

static void enter(struct raft_peer *p, uint8_t state, uint64_t next)
{
    decree_assert(p->state != RAFT_SNAPSHOT || state == RAFT_PROBE);
    p->state = state;
    p->next = MAX(next, p->match + 1);
    p->probe_sent = false;
    p->ping = false;
    p->window.n = p->window.bytes = 0;
}

/* ---- answers ---- */

static void on_rejected(struct raft *r, struct raft_peer *p, const struct raft_msg *m)
{
    uint64_t meet = raft_log_find(&r->log, m->hint).index;

    if (p->state == RAFT_SNAPSHOT || m->index <= p->match || m->index >= p->next ||
        (p->state == RAFT_PROBE && m->index != p->next - 1)) {
        return; /* an old answer, or no append was sent for it */
    }
    enter(p, RAFT_PROBE, MIN(m->index, meet + 1));
    decree_assert(p->next <= m->index); /* each refusal moves next back, so probing ends */
}

static void on_accepted(struct raft *r, struct raft_peer *p, uint64_t index)
{
    decree_assert(index <= raft_log_last(&r->log));
    if (index > p->match) {
        p->match = index;
        r->quorum_dirty = true;
    }
    p->next = MAX(p->next, p->match + 1);
    window_ack(&p->window, index);
    if (p->state == RAFT_PROBE && index + 1 >= p->next) {
        enter(p, RAFT_REPLICATE, p->match + 1);
    } else if (p->state == RAFT_SNAPSHOT && p->match >= r->log.before.index) {
        enter(p, RAFT_PROBE, p->match + 1);
    }
}

void raft_on_append_reply(struct raft *r, const struct raft_msg *m)
{
    struct raft_peer *p = raft_peer_find(r, m->from);

    decree_assert(p != NULL && p != r->self);
    if (r->role != RAFT_LEADER || !raft_repair_hear(r, p, m)) {
        return;
    }
    p->heard_at = r->ticks;
    if (m->reject) {
        on_rejected(r, p, m);
    } else if (m->index <= raft_log_last(&r->log)) {
        on_accepted(r, p, m->index);
    }
}

void raft_on_heartbeat_reply(struct raft *r, const struct raft_msg *m)
{
    struct raft_peer *p = raft_peer_find(r, m->from);

    decree_assert(p != NULL && p != r->self);
    if (r->role != RAFT_LEADER || !raft_repair_hear(r, p, m)) {
        return;
    }
    p->heard_at = r->ticks;
    if (!m->repairing && m->context > p->read_ack && m->context <= r->reads.nonce) {
        p->read_ack = m->context;
    }
    if (p->state == RAFT_PROBE) {
        /* The member has the probe's entries, but its disk is slow: do not send them again. */
        if (m->index >= p->next && m->index <= raft_log_last(&r->log)) {
            enter(p, RAFT_REPLICATE, m->index + 1);
        }
        p->probe_sent = false;
    } else if (p->state == RAFT_REPLICATE && MIN(m->index, p->match) + 1 < p->next) {
        /* Appends or their answers may be lost, or the member has restarted. */
        MARK("append_asked_for_again");
        p->ping = true;
    }
}

void raft_on_unreachable(struct raft *r, uint64_t peer)
{
    struct raft_peer *p = raft_peer_find(r, peer);

    if (r->role == RAFT_LEADER && p != NULL && p->state == RAFT_REPLICATE) {
        decree_assert(p != r->self);
        enter(p, RAFT_PROBE, p->match + 1);
    }
}

enum { REFUSALS_MAX = 6 /* for a pause of 32 election timeouts */ };

/* match stays until the member answers the next probe. After a failed stream the leader waits for
 * an election timeout before it offers another: a member with a full disk refuses each of them, and
 * heartbeat replies would otherwise restart the stream at once. No majority needs a learner, so its
 * pauses double. */
void raft_on_snapshot_status(struct raft *r, uint64_t peer, uint64_t index, bool ok)
{
    struct raft_peer *p = raft_peer_find(r, peer);

    if (r->role == RAFT_LEADER && p != NULL && p->state == RAFT_SNAPSHOT) {
        decree_assert(p != r->self);
        enter(p, RAFT_PROBE, ok ? MIN(index, raft_log_last(&r->log)) + 1 : 0);
        p->probe_sent = !ok;
        p->refused_at = ok ? p->refused_at : r->ticks;
        p->n_refusals = ok || !p->learner ? 0 : MIN(p->n_refusals + 1, (unsigned)REFUSALS_MAX);
    }
}

/* ---- sending ---- */

static void send_append(struct raft *r, struct raft_peer *p, size_t bytes_max)
{
    struct raft_msg m = raft_msg_make(r, RAFT_MSG_APPEND, p->id);
    uint64_t last = raft_log_last(&r->log);
    uint64_t end = p->next;
    size_t bytes = 0;

    decree_assert(p->next >= raft_log_first(&r->log) && p->next <= last + 1);
    for (; bytes_max != 0 && end <= last; end++) {
        size_t more = MAX(raft_entry_bytes(raft_log_at(&r->log, end)), r->options.entry_bytes_min);

        if (bytes != 0 && (bytes + more > bytes_max || BUGGIFY("append_short"))) {
            break;
        }
        bytes += more;
    }
    m.prev = (struct raft_entry_id){raft_log_term(&r->log, p->next - 1), p->next - 1};
    m.commit = r->commit;
    m.n_entries = (size_t)(end - p->next);
    m.entries = m.n_entries != 0 ? raft_log_at(&r->log, p->next) : NULL;
    raft_msg_push(r, &m);
    p->commit_sent = r->commit;
    if (p->state == RAFT_PROBE) {
        p->probe_sent = true;
    } else if (m.n_entries != 0) {
        p->next = end;
        window_add(&p->window, end - 1, bytes);
    }
}

static void replicate(struct raft *r, struct raft_peer *p)
{
    const struct raft_options *o = &r->options;

    decree_assert(p->state == RAFT_REPLICATE);
    while (p->next <= raft_log_last(&r->log) && !window_is_full(r, &p->window)) {
        send_append(r, p, MIN(o->append_bytes_max, o->inflight_bytes_max - p->window.bytes));
    }
    /* If no entries carry the new commit index, send it alone: followers serve reads and
     * watches. */
    if (p->ping || (p->commit_sent < r->commit && !window_is_full(r, &p->window))) {
        send_append(r, p, 0);
        p->ping = false;
    }
}

static void flush_peer(struct raft *r, struct raft_peer *p, struct raft_update *ret)
{
    if (p->state == RAFT_SNAPSHOT || (p->state == RAFT_PROBE && p->probe_sent)) {
        return;
    }
    if (p->next < raft_log_first(&r->log)) {
        uint64_t pause = (uint64_t)r->options.election_ticks << (MAX(p->n_refusals, 1U) - 1);

        /* Reading a snapshot is expensive, so the member must be there to take it. */
        if (raft_peer_is_recent(r, p) && r->ticks - p->refused_at >= pause) {
            MARK("follower_needs_snapshot");
            decree_assert(ret->n_send_snapshot < RAFT_MEMBERS_MAX);
            enter(p, RAFT_SNAPSHOT, p->next);
            ret->send_snapshot_to[ret->n_send_snapshot++] = p->id;
        }
    } else if (p->state == RAFT_PROBE) {
        send_append(r, p, r->options.append_bytes_max);
    } else {
        replicate(r, p);
    }
}

void raft_peers_flush(struct raft *r, struct raft_update *ret)
{
    decree_assert(r->role == RAFT_LEADER);
    for (size_t i = 0; i < r->n_peers; i++) {
        struct raft_peer *p = &r->peers[i];

        if (p == r->self) {
            continue;
        }
        if (r->beat || p->beat) {
            struct raft_msg m = raft_msg_make(r, RAFT_MSG_HEARTBEAT, p->id);

            m.commit = MIN(p->match, r->commit);
            m.index = p->match;
            m.prev.term = raft_log_term(&r->log, p->match);
            m.prev.index = m.prev.term != 0 ? p->match : 0;
            m.context = raft_reads_nonce(r);
            raft_msg_push(r, &m);
            raft_repair_beat(r, p);
            p->beat = false;
        }
        flush_peer(r, p, ret);
    }
    r->beat = false;
}
