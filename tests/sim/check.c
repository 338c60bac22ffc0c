/* The promises checked after every step of a member: of raft (section numbers are those of the raft
 * paper), of durability, of the applied state, of membership.
 *
 * member.c calls check_member after each input and check_opened after each start; net.c calls
 * check_frame before each message leaves. Each check costs the same however long the run is: an
 * entry is compared once per member, when the member learns of its commit.
 *
 * To add a promise, write a function here and call it from check_member. Its failure begins with
 * the promise's name ("quorum: ..."), by which shrink.c recognises it. */
#include "world.h"

#include "calls.h"
#include "frame_codec.h"
#include "proposals.h"
#include "raft_internal.h"
#include "relays.h"
#include "trust.h"
#include "wal_internal.h"

enum { TERMS_MAX = 1 << 20 };

void check_deinit(struct world *w)
{
    free(w->leaders);
    free(w->log);
    free(w->known);
}

/* The address of list[i]. Grows the list with zeros if necessary. */
static uint64_t *slot(uint64_t **list, size_t *cap, uint64_t i)
{
    if (i >= *cap) {
        size_t n = MAX((size_t)i + 1, *cap * 2 + 16);

        *list = xreallocarray(*list, n, sizeof(**list));
        memset(*list + *cap, 0, (n - *cap) * sizeof(**list));
        *cap = n;
    }
    return &(*list)[i];
}

static struct committed *committed_at(struct world *w, uint64_t index)
{
    if (index >= w->log_cap) {
        size_t n = MAX((size_t)index + 1, w->log_cap * 2 + 64);

        w->log = xreallocarray(w->log, n, sizeof(*w->log));
        memset(w->log + w->log_cap, 0, (n - w->log_cap) * sizeof(*w->log));
        w->log_cap = n;
    }
    return &w->log[index];
}

static uint64_t hash_conf(const struct raft_conf *conf)
{
    uint64_t h = conf->n;

    for (size_t i = 0; i < conf->n; i++) {
        h = splitmix_mix(h ^ splitmix_mix(conf->members[i].id + conf->members[i].learner));
    }
    return h;
}

/* Not bytes_hash, which depends on the seed of the run. The same for voters and relays. */
static uint64_t hash_entry(const struct raft_entry *e)
{
    _cleanup_buf_ struct buf *keyless = relays_payload(e);
    uint64_t h = splitmix_mix((uint64_t)e->type + e->payload->len);
    struct bytes b = buf_bytes(keyless);
    size_t i = 0;
    uint64_t word = 0;

    for (; i + 8 <= b.len; i += 8) {
        memcpy(&word, b.data + i, 8);
        h = (h ^ word) * 0x9e3779b97f4a7c15;
        h ^= h >> 29;
    }
    word = 0;
    memcpy(&word, b.data + i, b.len - i);
    return splitmix_mix(h ^ word);
}

/* A relay has neither a vote nor the key of the CA. All other members have the key. */
static void check_relay(const struct member *m)
{
    const struct store *s = m->replica;
    const struct store_member *self = members_find(&s->members, s->id);
    struct trust_ca ca = trust_ca(s->auth);

    if (self != NULL && self->relay && (members_has_vote(self) || replica_leads(s))) {
        world_fail(m->w, "relay: %s votes or leads", m->name);
    }
    if (self != NULL && ca.generation != 0 && !operator_is_gone(m->w, s->id) &&
        trust_ca_key_is_hidden(&ca) != self->relay) {
        world_fail(m->w, "relay: %s %s the key of the CA", m->name, self->relay ? "has" : "lacks");
    }
}

/* ---- terms, leaders, votes ---- */

static void check_vote(struct member *m, uint64_t term, uint64_t whom)
{
    uint64_t *vote = slot(&m->votes, &m->votes_cap, term);

    if (*vote != 0 && *vote != whom) {
        world_fail(m->w,
            "vote: %s voted for %016" PRIx64 " and for %016" PRIx64 " in term %" PRIu64, m->name,
            *vote, whom, term);
    }
    *vote = whom;
}

/* Leader completeness (5.4): every leader has all entries committed in earlier terms. */
static void check_complete(struct member *m, uint64_t term)
{
    struct world *w = m->w;
    const struct raft *r = m->replica->raft;
    uint64_t i = w->commit;

    while (i > 0 && w->log[i].by_term >= term) {
        i--;
    }
    if (i > raft_log_last(&r->log) ||
        (i >= r->log.before.index && i > 0 && raft_log_term(&r->log, i) != w->log[i].term)) {
        world_fail(w,
            "completeness: %s leads term %" PRIu64 " without the committed entry %" PRIu64
            " of term %" PRIu64,
            m->name, term, i, w->log[i].term);
    }
}

/* A leader may still commit its own removal, if this is its newest configuration (thesis 4.2.2). */
static bool may_lead(const struct member *m)
{
    const struct raft_confs *confs = &m->replica->raft->confs;
    const struct raft_conf_at *now = raft_confs_last(confs);
    const struct raft_member *self = raft_conf_find(&now->conf, m->id);

    if (self == NULL) {
        self = raft_conf_find(raft_confs_at(confs, now->index - 1), m->id);
    }
    return self != NULL && !self->learner;
}

/* Election safety (5.2): a leader has the votes of a majority of its own configuration. The votes
 * of damaged and of removed members are lost, and count as granted. */
static void check_elected(struct member *m, uint64_t term)
{
    struct world *w = m->w;
    const struct raft_conf *conf = raft_conf(m->replica->raft);
    size_t voters = 0, granted = 0;

    if (!may_lead(m)) {
        world_fail(w, "leader: %s leads term %" PRIu64 " and is no voter", m->name, term);
    }
    for (size_t i = 0; i < conf->n; i++) {
        uint64_t id = conf->members[i].id;
        size_t slot = operator_slot(w, id);
        const struct member *v = slot < w->n ? &w->members[slot] : NULL;

        if (conf->members[i].learner) {
            continue;
        }
        voters++;
        if (v != NULL && v->id == id) {
            granted += v == m || v->damaged || (term < v->votes_cap && v->votes[term] == m->id);
        } else {
            granted += operator_is_gone(w, id);
        }
    }
    if (granted * 2 <= voters) {
        world_fail(w, "leader: %s leads term %" PRIu64 " with %zu votes of %zu", m->name, term,
            granted, voters);
    }
}

static void check_leader(struct member *m, uint64_t term)
{
    struct world *w = m->w;
    uint64_t *leader = slot(&w->leaders, &w->leaders_cap, term);

    if (*leader == 0) {
        *leader = m->id;
        check_elected(m, term);
        w->counts.elections++;
        world_trace(w, "%s leads term %" PRIu64, m->name, term);
        check_complete(m, term);
        if (w->set.steady != 0 && w->counts.elections > 1 && w->now_us < w->set.run_ms * SIM_MS) {
            world_fail(w, "steady: %s has replaced the leader in term %" PRIu64, m->name, term);
        }
    } else if (*leader != m->id) {
        world_fail(w, "leader: %s and another member lead term %" PRIu64, m->name, term);
    }
}

/* ---- messages claim nothing beyond the disk ---- */

static void check_durable_term(struct member *m, const struct raft_msg *msg)
{
    uint64_t term = msg->term;
    uint64_t durable = view_hard_term(&m->view);

    if (msg->type == RAFT_MSG_PROPOSE || msg->type == RAFT_MSG_READ) {
        return; /* requests: they promise nothing */
    }
    if (msg->type == RAFT_MSG_PREVOTE || (msg->type == RAFT_MSG_PREVOTE_REPLY && !msg->reject)) {
        term =
            msg->type == RAFT_MSG_PREVOTE ? term - 1 : 0; /* pre-votes name a term not begun yet */
    }
    if (term > durable) {
        world_fail(m->w,
            "durable: %s sends message type %d of term %" PRIu64 ", on its disk is term %" PRIu64,
            m->name, (int)msg->type, term, durable);
    }
}

static void check_durable_vote(struct member *m, uint64_t term, uint64_t whom)
{
    if (m->view.term != term || m->view.vote != whom) {
        world_fail(m->w,
            "durable: %s votes in term %" PRIu64 " and its disk has term %" PRIu64
            " vote %016" PRIx64,
            m->name, term, m->view.term, m->view.vote);
    }
}

/* The disk holds this entry of m's log, or a snapshot covers it. */
static void check_durable_entry(struct member *m, uint64_t index)
{
    const struct raft *r = m->replica->raft;
    uint64_t term = raft_log_term(&r->log, index);

    if (index <= m->replica->snap_index || index <= m->view.base) {
        return;
    }
    if (term == 0 || view_term_of(&m->view, index) != term) {
        world_fail(m->w,
            "durable: %s acknowledges entry %" PRIu64 " of term %" PRIu64
            ", on its disk is term %" PRIu64 " there and the last entry is %" PRIu64,
            m->name, index, term, view_term_of(&m->view, index), view_last(&m->view));
    }
}

static struct known *known_find(struct world *w, uint64_t term, uint64_t index)
{
    size_t i = (size_t)splitmix_mix(term << 40 ^ index) & (w->known_cap - 1);

    while (w->known[i].term != 0 && (w->known[i].term != term || w->known[i].index != index)) {
        i = (i + 1) & (w->known_cap - 1);
    }
    return &w->known[i];
}

static void known_grow(struct world *w)
{
    struct known *old = w->known;
    size_t n = w->known_cap;

    w->known_cap = MAX(n * 2, (size_t)1024);
    w->known = xcalloc(w->known_cap, sizeof(*w->known));
    for (size_t i = 0; i < n; i++) {
        if (old[i].term != 0) {
            *known_find(w, old[i].term, old[i].index) = old[i];
        }
    }
    free(old);
}

/* Log matching (5.3): entries with equal index and term have equal content. */
static void check_entry(struct member *m, const struct raft_entry *e)
{
    struct world *w = m->w;
    struct known *k;

    if (w->known_n * 2 >= w->known_cap) {
        known_grow(w);
    }
    k = known_find(w, e->id.term, e->id.index);
    if (k->term == 0) {
        *k = (struct known){e->id.term, e->id.index, hash_entry(e)};
        w->known_n++;
    } else if (k->hash != hash_entry(e)) {
        world_fail(w, "matching: %s has another entry %" PRIu64 " of term %" PRIu64, m->name,
            e->id.index, e->id.term);
    }
}

/* ---- commits ---- */

static bool has(const struct disk_view *v, uint64_t index, uint64_t term)
{
    return view_term_of(v, index) == term || v->base > index;
}

/* Does m count for the commit of this entry? Its log before the damage counts, because m may have
 * acknowledged it. Entries received under repair do not count. */
static bool view_has(const struct member *m, uint64_t index, uint64_t term)
{
    return (m->damaged && has(&m->lost, index, term)) ||
        (!m->view.repairing && has(&m->view, index, term));
}

static bool has_quorum(const struct world *w, const struct raft_conf *conf, uint64_t index,
    uint64_t term, size_t *ret_have, size_t *ret_voters)
{
    *ret_have = *ret_voters = 0;
    for (size_t i = 0; i < conf->n; i++) {
        if (conf->members[i].learner) {
            continue;
        }
        (*ret_voters)++;
        for (size_t k = 0; k < w->n; k++) {
            *ret_have +=
                w->members[k].id == conf->members[i].id && view_has(&w->members[k], index, term);
        }
    }
    return *ret_have * 2 > *ret_voters;
}

/* A committed entry is durable on a majority of the leader's newest configuration. If the newest
 * configuration was proposed since the last check, the previous configuration is good enough: one
 * turn may commit entries before and after the proposal. */
static void check_quorum(struct member *m, uint64_t index, uint64_t term)
{
    const struct raft_confs *confs = &m->replica->raft->confs;
    size_t last = confs->n - 1, voters = 0, have = 0;
    bool is_new = last > 0 && confs->list[last].index > m->checked_conf;

    if (!has_quorum(m->w, &confs->list[last].conf, index, term, &have, &voters) &&
        !(is_new && has_quorum(m->w, &confs->list[last - 1].conf, index, term, &have, &voters))) {
        world_fail(m->w,
            "quorum: %s commits entry %" PRIu64 " of term %" PRIu64
            ", durable on %zu of %zu voters",
            m->name, index, term, have, voters);
    }
}

/* A committed configuration changes one voter at most, and no removed id comes back. */
static void note_conf(struct member *m, const struct raft_entry *e)
{
    struct world *w = m->w;
    struct raft_conf conf;

    if (e->type != RAFT_ENTRY_CONF || e->id.index == 1) {
        return;
    }
    if (raft_conf_decode(buf_bytes(e->payload), &conf, NULL) < 0 ||
        raft_conf_voters_changed(&w->conf, &conf) > 1) {
        world_fail(w,
            "membership: %s commits the configuration in entry %" PRIu64
            ", which changes more than one voter",
            m->name, e->id.index);
    }
    for (size_t i = 0; i < conf.n; i++) {
        if (operator_is_gone(w, conf.members[i].id)) {
            world_fail(w, "membership: entry %" PRIu64 " makes %016" PRIx64 " a member again",
                e->id.index, conf.members[i].id);
        }
    }
    for (size_t i = 0; i < w->conf.n; i++) {
        if (raft_conf_find(&conf, w->conf.members[i].id) == NULL) {
            decree_assert(w->n_gone < SIM_GONE_MAX);
            w->gone[w->n_gone++] = w->conf.members[i].id;
        }
    }
    w->conf = conf;
    w->conf_index = e->id.index;
    w->counts.changes_committed++;
}

static void note_commit(struct member *m, const struct raft_status *st)
{
    struct world *w = m->w;
    const struct raft *r = m->replica->raft;

    if (st->term >= w->leaders_cap || w->leaders[st->term] != m->id) {
        world_fail(w,
            "commit: %s has committed %" PRIu64 ", but no leader has committed beyond %" PRIu64,
            m->name, st->commit, w->commit);
    }
    if (raft_log_term(&r->log, st->commit) != st->term) {
        world_fail(w,
            "commit: %s, leader of term %" PRIu64 ", commits entry %" PRIu64 " of term %" PRIu64,
            m->name, st->term, st->commit, raft_log_term(&r->log, st->commit));
    }
    check_quorum(m, st->commit, st->term);
    for (uint64_t i = w->commit + 1; i <= st->commit; i++) {
        const struct raft_entry *e = raft_log_at(&r->log, i);
        struct committed *c = committed_at(w, i);

        *c = (struct committed){.term = e->id.term, .hash = hash_entry(e), .by_term = st->term};
        w->counts.entries_committed++;
        note_conf(m, e);
        c->conf_hash = hash_conf(&w->conf);
    }
    w->commit = st->commit;
}

static void check_commit(struct member *m, const struct raft_status *st)
{
    struct world *w = m->w;
    const struct raft *r = m->replica->raft;
    uint64_t before = r->log.before.index;

    if (st->commit < m->checked_commit) {
        world_fail(w, "commit: of %s goes back from %" PRIu64 " to %" PRIu64, m->name,
            m->checked_commit, st->commit);
    }
    if (st->commit > w->commit) {
        note_commit(m, st);
    }
    if (before > m->checked_commit) {
        if (raft_log_term(&r->log, before) != w->log[before].term) {
            world_fail(w,
                "snapshot: of %s at %" PRIu64 " has term %" PRIu64 ", committed was %" PRIu64,
                m->name, before, raft_log_term(&r->log, before), w->log[before].term);
        }
        m->checked_commit = before;
    }
    for (; m->checked_commit < st->commit; m->checked_commit++) {
        uint64_t i = m->checked_commit + 1;
        const struct raft_entry *e = raft_log_at(&r->log, i);

        if (e->id.term != w->log[i].term || hash_entry(e) != w->log[i].hash) {
            world_fail(w,
                "safety: %s committed entry %" PRIu64 " of term %" PRIu64
                ", but another member committed an entry of term %" PRIu64 " there",
                m->name, i, e->id.term, w->log[i].term);
        }
    }
}

/* ---- frames ---- */

/* Followers rely on a commit index from the moment it is sent, even if the leader's process dies
 * before its step is over. So it is checked before the message leaves. */
static void note_commit_sent(struct member *m)
{
    struct raft_status st;

    raft_status(m->replica->raft, &st);
    if (st.commit > m->w->commit) {
        note_commit(m, &st);
    }
}

static void check_message(struct member *m, uint32_t to, const struct raft_msg *msg)
{
    struct world *w = m->w;

    check_durable_term(m, msg);
    switch (msg->type) {
    case RAFT_MSG_VOTE:
        check_vote(m, msg->term, m->id);
        check_durable_vote(m, msg->term, m->id);
        break;
    case RAFT_MSG_VOTE_REPLY:
        if (!msg->reject) {
            check_vote(m, msg->term, w->members[to].id);
            check_durable_vote(m, msg->term, w->members[to].id);
        }
        break;
    case RAFT_MSG_APPEND:
    case RAFT_MSG_HEARTBEAT:
        check_leader(m, msg->term);
        note_commit_sent(m);
        for (size_t i = 0; i < msg->n_entries; i++) {
            check_entry(m, &msg->entries[i]);
        }
        break;
    case RAFT_MSG_APPEND_REPLY:
        if (!msg->reject) {
            check_durable_entry(m, msg->index);
            m->acked = (struct raft_entry_id){
                raft_log_term(&m->replica->raft->log, msg->index), msg->index};
        }
        break;
    default:
        break;
    }
}

void check_frame(struct member *m, uint32_t to, struct bytes body)
{
    struct msg_decoded d;

    if (frame_kind(body) != FRAME_RAFT) {
        return;
    }
    if (msg_decode(body, NULL, &d) < 0) {
        world_fail(m->w, "frame: %s sends a message which cannot be decoded", m->name);
    }
    check_message(m, to, &d.msg);
    msg_decoded_deinit(&d);
}

/* ---- applied state ---- */

/* Members raise the alarm CORRUPT when their states differ: without a damaged disk, a bug. */
static void check_alarms(struct member *m)
{
    struct world *w = m->w;

    if (alarms_count(&m->replica->alarms, STORE_ALARM_CORRUPT) == 0) {
        return;
    }
    for (size_t i = 0; i < w->n; i++) {
        if (w->members[i].damaged) {
            return;
        }
    }
    world_fail(w, "alarm: CORRUPT is active at %s, but no disk was damaged", m->name);
}

static void check_state(struct member *m)
{
    struct world *w = m->w;
    const struct store *s = m->replica;
    int64_t revision = mvcc_revision(s->mvcc);
    struct committed *c;
    uint64_t hash;

    if (revision < m->revision) {
        world_fail(w, "revision: of %s goes back from %" PRId64 " to %" PRId64, m->name,
            m->revision, revision);
    }
    m->revision = revision;
    if (s->applied == m->checked_applied) {
        return;
    }
    m->checked_applied = s->applied;
    c = committed_at(w, s->applied);
    check_relay(m);
    hash = replica_hash(s) | 1;
    if (c->state_hash != 0 && c->state_hash != hash) {
        world_fail(w, "state: of %s differs from another member's at applied %" PRIu64, m->name,
            s->applied);
    }
    c->state_hash = hash;
    if (s->applied != 0 && c->conf_hash != hash_conf(&s->conf)) {
        world_fail(w,
            "membership: %s has applied entry %" PRIu64
            ", but has another configuration than the entry committed",
            m->name, s->applied);
    }
    check_alarms(m);
    world_mix(w, hash);
}

static void check_bounds(struct member *m, const struct raft_status *st)
{
    struct world *w = m->w;
    const struct store *s = m->replica;
    const struct raft *r = s->raft;
    size_t open_confs = 0;

    for (size_t i = 0; i < r->confs.n; i++) {
        open_confs += r->confs.list[i].index > MAX(w->commit, st->commit);
    }
    if (st->role == RAFT_LEADER && open_confs > 1) {
        world_fail(w, "membership: %zu changes are uncommitted at %s", open_confs, m->name);
    }
    if (s->applied > st->commit) {
        world_fail(w, "applied: %s has applied %" PRIu64 " and committed %" PRIu64, m->name,
            s->applied, st->commit);
    }
    if (calls_waiting(s) > SIM_CLIENTS_MAX * 8 + SIM_CHANGES_MAX * 8 ||
        calls_payload_bytes(s) > PROPOSALS_BYTES_MAX || r->out.n_held > 8 * RAFT_MEMBERS_MAX) {
        world_fail(w, "bounds: a queue of %s exceeds its limit", m->name);
    }
}

/* Notices the beginning and the end of m's repair. A repaired member counts like any other. */
static void note_repair(struct member *m)
{
    m->repairing |= raft_is_repairing(m->replica->raft);
    if (m->repairing && !m->view.repairing && !raft_is_repairing(m->replica->raft)) {
        m->damaged = m->repairing = false;
        view_deinit(&m->lost);
        m->w->counts.repaired++;
    }
}

void check_member(struct member *m)
{
    struct raft_status st;

    if (m->replica->state != REPLICA_RUNNING) {
        return;
    }
    raft_status(m->replica->raft, &st);
    if (st.term < m->max_term) {
        world_fail(m->w, "term: of %s goes back from %" PRIu64 " to %" PRIu64, m->name, m->max_term,
            st.term);
    }
    m->max_term = st.term;
    note_repair(m);
    if (st.role == RAFT_LEADER) {
        check_leader(m, st.term);
    }
    m->stable = (struct raft_entry_id){raft_log_term(&m->replica->raft->log, st.stable), st.stable};
    m->view.reset_at = 0;
    check_commit(m, &st);
    check_state(m);
    check_bounds(m, &st);
    m->checked_conf = raft_conf_index(m->replica->raft);
    if (m->observer.ops == NULL) {
        truth_observe(m);
        member_poke(m);
    }
}

/* ---- restarts ---- */

/* Did the disk fail while a snapshot of a different log replaced m's own log? Then m may have lost
 * its old entries behind the snapshot. */
static bool was_reset(const struct disk_view *v, const struct raft_entry_id *snapshot)
{
    return snapshot->index != 0 &&
        (v->reset_at == snapshot->index ||
            (snapshot->index > v->base && view_term_of(v, snapshot->index) != snapshot->term));
}

/* After a restart everything durable is back: term and vote as on the disk, entries up to the last
 * one reported as durable to the replica. (The disk may have held more entries: a batch which met a
 * full disk is written again from its beginning.) */
static void check_recovered(struct member *m, const struct raft *r)
{
    struct world *w = m->w;
    const struct disk_view *v = &m->view;
    uint64_t last = raft_log_last(&r->log);
    struct raft_entry_id acked = m->acked, stable = m->stable;

    if (r->term < v->term || (r->term == v->term && v->vote != 0 && r->vote != v->vote)) {
        world_fail(w,
            "recovery: %s comes back with term %" PRIu64 " vote %016" PRIx64
            ", durable was term %" PRIu64 " vote %016" PRIx64,
            m->name, r->term, r->vote, v->term, v->vote);
    }
    if (stable.index > r->log.before.index && was_reset(v, &r->log.before)) {
        stable = (struct raft_entry_id){0};
    }
    if (stable.index > last ||
        (stable.index >= r->log.before.index &&
            raft_log_term(&r->log, stable.index) < stable.term)) {
        world_fail(w,
            "recovery: %s comes back with entries up to %" PRIu64 ", durable was %" PRIu64
            " of term %" PRIu64,
            m->name, last, stable.index, stable.term);
    }
    if (acked.index != 0 && acked.index <= w->commit && w->log[acked.index].term == acked.term &&
        (acked.index > last ||
            (acked.index >= r->log.before.index &&
                raft_log_term(&r->log, acked.index) != acked.term))) {
        world_fail(w, "recovery: %s has acknowledged the committed entry %" PRIu64 " and lost it",
            m->name, acked.index);
    }
}

void check_opened(struct member *m)
{
    const struct raft *r = m->replica->raft;

    if (!m->damaged || (m->vouched && !m->forgot && !raft_is_repairing(r))) {
        check_recovered(m, r);
    } else {
        m->acked =
            (struct raft_entry_id){0}; /* perhaps lost: the damage may look like a torn write */
    }
    m->repairing = raft_is_repairing(r); /* false: the leader has to notice the damage again */
    m->vouched = false;
    m->stable = (struct raft_entry_id){0};
    m->view.reset_at = 0;
    m->checked_commit = 0;
    m->checked_applied = 0;
    m->checked_conf = raft_conf_index(r);
    m->max_term = r->term;
    m->revision = 0;
}

/* ---- at the end ---- */

void check_equal(struct world *w, uint64_t mask)
{
    const struct member *first = NULL;

    for (size_t i = 0; i < w->n; i++) {
        const struct member *m = &w->members[i];

        if ((mask >> i & 1) == 0) {
            continue;
        }
        if (first != NULL && replica_applied(m->replica) == replica_applied(first->replica) &&
            replica_hash(m->replica) != replica_hash(first->replica)) {
            world_fail(w, "state: %s and %s differ at applied %" PRIu64, first->name, m->name,
                replica_applied(m->replica));
        }
        if (m->replica->conf.n != w->conf.n ||
            raft_conf_voters_changed(&m->replica->conf, &w->conf) != 0 ||
            raft_conf_find(&w->conf, m->id) == NULL) {
            world_fail(w, "membership: %s has another configuration than the cluster", m->name);
        }
        first = m;
    }
}
