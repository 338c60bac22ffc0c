/* The end of a run: the promises which hold only after the faults are over.
 *
 * end_run ends all faults and the load. It heals a quorum of the members ("the core", core_mask)
 * and kills the rest. Within SETTLE_S seconds the core must have one leader and equal members;
 * every call must have ended, every watch must have got all events, every lease must have expired,
 * and a write and a compaction must succeed. Then the record of the clients is judged (history.h).
 * At last the members may lose power, and must come back with the same state from their disks
 * (lose_all). */
#include "world.h"

#include "compaction.h"
#include "raft_internal.h"

enum {
    STEP_MS = 20,
    PROBE_MS = 250, /* a log without room checks once a second for new room */
    PROBES_MAX = 20,
    CALM_PART = 30, /* mean latency of healthy disks and links: election timeout / CALM_PART */
    SETTLE_S = 60,  /* far more than a healthy cluster needs, retries of snapshots included */
};

static bool in_core(const struct world *w, size_t i)
{
    return w->set.core_mask >> i & 1;
}

static bool is_there(const struct member *m)
{
    return m->state != MEMBER_REFUSED && !m->forgot;
}

/* Can m help to form a quorum? A member under repair can only if all founders are there, because
 * its repair needs an answer from each of them. */
static bool is_usable(const struct member *m)
{
    const struct world *w = m->w;
    bool all = true;

    for (size_t i = 0; i < w->set.members; i++) {
        all = all && is_there(&w->members[i]);
    }
    return is_there(m) && (all || !m->damaged);
}

/* Adds members to the core until it contains a majority of the voters of conf. */
static void fill_up(struct world *w, const struct raft_conf *conf)
{
    size_t voters = 0, n = 0, slots[RAFT_MEMBERS_MAX];

    for (size_t i = 0; i < conf->n; i++) {
        if (!conf->members[i].learner) {
            slots[voters] = operator_slot(w, conf->members[i].id);
            n += slots[voters] < w->n && in_core(w, slots[voters]);
            voters++;
        }
    }
    for (size_t i = 0; i < voters && n * 2 <= voters; i++) {
        if (slots[i] < w->n && !in_core(w, slots[i]) && is_usable(&w->members[slots[i]])) {
            w->set.core_mask |= UINT64_C(1) << slots[i];
            n++;
        }
    }
}

/* Makes the core a quorum of the committed configuration, and of each uncommitted configuration
 * known in the core, because it may still be committed. */
static void fill_up_all(struct world *w)
{
    fill_up(w, &w->conf);
    for (size_t i = 0; i < w->n; i++) {
        const struct member *m = &w->members[i];

        if (in_core(w, i) && member_is_up(m) && raft_conf_index(m->replica->raft) > w->commit) {
            fill_up(w, raft_conf(m->replica->raft));
        }
    }
}

/* Is i in the committed configuration, or in an uncommitted configuration of a running member? */
static bool is_member(const struct world *w, size_t i)
{
    for (size_t k = 0; k < w->conf.n; k++) {
        if (operator_slot(w, w->conf.members[k].id) == i) {
            return true;
        }
    }
    for (size_t k = 0; k < w->n; k++) {
        const struct member *m = &w->members[k];

        if (member_is_up(m) && w->members[i].id != 0 &&
            raft_conf_index(m->replica->raft) > w->commit &&
            raft_conf_find(raft_conf(m->replica->raft), w->members[i].id) != NULL) {
            return true;
        }
    }
    return false;
}

/* The core: the members chosen by the plan, without unusable members, filled up to a majority. */
static void choose_core(struct world *w)
{
    for (size_t i = 0; i < w->n; i++) {
        if (w->members[i].damaged && is_usable(&w->members[i])) {
            w->set.core_mask = (UINT64_C(1) << w->n) - 1;
        }
    }
    for (size_t i = 0; i < w->n; i++) {
        if (!is_usable(&w->members[i]) || !is_member(w, i)) {
            w->set.core_mask &= ~(UINT64_C(1) << i);
        }
    }
    fill_up_all(w);
}

static void heal_member(struct member *m)
{
    m->hung_until = m->slow_until = 0;
    m->stopping = false;
    if (m->mem != NULL) {
        wal_mem_set_capacity(m->mem, UINT64_MAX);
        wal_mem_fail_at(m->mem, 0, 0);
        wal_mem_fail_sync_at(m->mem, 0, 0);
        wal_mem_die_at(m->mem, 0, 0);
    }
    member_start(m);
}

static uint64_t election_us(const struct world *w)
{
    return w->set.heartbeat_ms * w->set.election_ticks * SIM_MS;
}

static void heal(struct world *w)
{
    uint64_t mask;

    w->phase = PHASE_HEALING;
    net_heal(w, election_us(w) / CALM_PART);
    w->set.slow_permille = 0;
    w->set.disk_us = MIN(w->set.disk_us, election_us(w) / CALM_PART);
    if (operator_may_change(w)) { /* an open change may still need any member */
        w->set.core_mask = (UINT64_C(1) << w->n) - 1;
    }
    do { /* until no further member refuses to start */
        choose_core(w);
        mask = w->set.core_mask;
        for (size_t i = 0; i < w->n; i++) {
            if (in_core(w, i)) {
                heal_member(&w->members[i]);
            }
        }
        choose_core(w);
    } while (w->set.core_mask != mask);
    for (size_t i = 0; i < w->n; i++) {
        if (!in_core(w, i) && is_member(w, i)) {
            member_crash(&w->members[i],
                WAL_MEM_KILL); /* a machine outside the cluster may go on trying to join */
        }
    }
}

/* The leader of all members in the core. NULL if they do not agree on a leader, or need repair. */
static struct member *leader_of_all(struct world *w)
{
    struct member *leader = NULL;
    uint64_t id = 0;

    for (size_t i = 0; i < w->n; i++) {
        struct member *m = &w->members[i];

        if (!in_core(w, i)) {
            continue;
        }
        if (!member_is_up(m) || m->replica->status.leader == RAFT_NONE ||
            (id != 0 && m->replica->status.leader != id)) {
            return NULL;
        }
        if (m->replica->status.repairing) {
            return NULL;
        }
        id = m->replica->status.leader;
        if (replica_leads(m->replica)) {
            leader = m;
        }
    }
    return leader;
}

static bool is_settled(struct world *w)
{
    const struct member *leader = leader_of_all(w);

    if (leader == NULL || leader->replica->commit != raft_log_last(&leader->replica->raft->log)) {
        return false;
    }
    for (size_t i = 0; i < w->n; i++) {
        const struct store *s = w->members[i].replica;

        if (in_core(w, i) &&
            (s->state != REPLICA_RUNNING || s->applied != leader->replica->commit ||
                compaction_is_due(s) || s->applied - s->snap_index >= w->set.snapshot_count)) {
            return false;
        }
    }
    return clients_are_idle(w) && operator_is_idle(w);
}

static void check_ids_committed(struct world *w)
{
    for (size_t i = 0; i < w->n; i++) {
        const struct member *m = &w->members[i];

        if (member_is_up(m) && raft_conf_find(&w->conf, m->id) == NULL &&
            !operator_is_gone(w, m->id)) {
            world_fail(w, "membership: %s runs with an id that was never committed", m->name);
        }
    }
}

static bool has_no_joiner(struct world *w)
{
    for (size_t i = 0; i < w->n; i++) {
        const struct member *m = &w->members[i];
        const struct store_member *self = in_core(w, i) && member_is_up(m)
            ? members_find(replica_members(m->replica), m->id)
            : NULL;

        if (self != NULL && self->joining) {
            return false;
        }
    }
    return is_settled(w);
}

static bool has_no_lease(struct world *w)
{
    return is_settled(w) && mvcc_lease_count(leader_of_all(w)->replica->mvcc) == 0 &&
        watches_behind(w) == 0 && lockers_are_idle(w);
}

static _noreturn_ void fail_to_settle(struct world *w, const char *what)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; i < w->n; i++) {
        const struct member *m = &w->members[i];

        strbuf_printf(&text, " %s%s:", m->name, in_core(w, i) ? "" : " (left out)");
        if (!member_is_up(m)) {
            strbuf_append_str(&text, "down");
            continue;
        }
        strbuf_printf(&text,
            "term=%" PRIu64 ",role=%d,commit=%" PRIu64 ",applied=%" PRIu64 ",last=%" PRIu64
            ",snap=%" PRIu64 ",leases=%" PRIu64,
            m->replica->status.term, (int)m->replica->status.role, m->replica->commit,
            m->replica->applied, raft_log_last(&m->replica->raft->log), m->replica->snap_index,
            mvcc_lease_count(m->replica->mvcc));
        for (size_t k = 0; k < m->replica->raft->n_peers && replica_leads(m->replica); k++) {
            const struct raft_peer *p = &m->replica->raft->peers[k];

            strbuf_printf(&text, " peer(state=%d,match=%" PRIu64 ",next=%" PRIu64 ",sent=%d)",
                (int)p->state, p->match, p->next, (int)p->probe_sent);
        }
    }
    world_fail(w, "liveness: after %d s %s; clients %s, watches behind %zu;%s", SETTLE_S, what,
        clients_are_idle(w) ? "idle" : "waiting", watches_behind(w), strbuf_cstr(&text));
}

/* Starts dead members again, as a supervisor does: the remains of an earlier failed write may end a
 * process once more. A member dying again and again keeps the run from settling, which is a
 * failure. */
static void restart(struct world *w)
{
    uint64_t mask;

    for (size_t i = 0; i < w->n; i++) {
        if (in_core(w, i) && !is_member(w, i)) {
            w->set.core_mask &= ~(UINT64_C(1) << i);
        }
    }
    mask = w->set.core_mask;
    /* A message sent before the faults ended may bring another uncommitted configuration into the
     * core, and its quorum may need more members. */
    fill_up_all(w);
    for (size_t i = 0; i < w->n; i++) {
        if (in_core(w, i) && !(mask >> i & 1)) {
            heal_member(&w->members[i]);
        } else if (in_core(w, i)) {
            member_start(&w->members[i]);
        }
    }
    if (w->set.spares != 0) {
        operator_start_listed(w);
    }
}

static void settle(struct world *w, bool (*is_done)(struct world *), const char *what)
{
    uint64_t end = w->now_us + SETTLE_S * SIM_S;

    while (!is_done(w)) {
        if (w->now_us >= end) {
            fail_to_settle(w, what);
        }
        world_run_until(w, w->now_us + STEP_MS * SIM_MS);
        restart(w);
    }
}

/* A write and a compaction must succeed. */
static void probe(struct world *w)
{
    for (int tries = 0;; tries++) {
        w->clients[0].last_ok = false;
        client_do(w, &(struct item){.kind = ITEM_put});
        settle(w, is_settled, "a write was not answered");
        if (w->clients[0].last_ok || w->set.quota_bytes < SIM_QUOTA_LIVE_BYTES) {
            break;
        }
        if (tries == PROBES_MAX) {
            fail_to_settle(w, "writes still fail");
        }
        world_run_until(w, w->now_us + PROBE_MS * SIM_MS);
    }
    client_do(w, &(struct item){.kind = ITEM_compact});
    settle(w, is_settled, "a compaction was not answered");
}

static void judge(struct world *w)
{
    _cleanup_err_ struct err err = {0};
    const struct history_rules rules = {
        .ttl_slack_permille = (unsigned)w->set.clock_permille + 10, .all_known = true};

    watches_settle(w);
    lockers_judge(w);
    if (history_check(w->history, &rules, NULL, &err) < 0) {
        world_fail(w, "history: %s", err.text);
    }
}

/* All members lose power, with every unsynced write, and must come back to the same state. */
static void lose_all(struct world *w)
{
    int64_t revision = w->truth.revision;

    for (size_t i = 0; i < w->n; i++) {
        member_crash(&w->members[i], 0);
    }
    for (size_t i = 0; i < w->n; i++) {
        if (in_core(w, i)) {
            member_start(&w->members[i]);
        }
    }
    settle(w, is_settled, "the members have not come back from their disks");
    check_equal(w, w->set.core_mask);
    if (mvcc_revision(leader_of_all(w)->replica->mvcc) != revision ||
        w->truth.revision != revision) {
        world_fail(w, "replay: from revision %" PRId64 " the disks came back with %" PRId64,
            revision, mvcc_revision(leader_of_all(w)->replica->mvcc));
    }
}

/* Ends the removed members which cannot learn of their removal. Until now they were allowed to
 * disturb the cluster. A watch at such a member would wait for ever. */
static void end_removed(struct world *w)
{
    for (size_t i = 0; i < w->n; i++) {
        if (!in_core(w, i)) {
            member_crash(&w->members[i], WAL_MEM_KILL);
        }
    }
}

void end_run(struct world *w)
{
    uint64_t begun = w->now_us;

    heal(w);
    settle(w, is_settled, "the members do not agree");
    settle(w, has_no_joiner, "an added voter runs, but is not promoted");
    check_ids_committed(w);
    end_removed(w);
    w->counts.converged_ms = (w->now_us - begun) / SIM_MS;
    settle(w, has_no_lease, "leases, watches or waiters for the lock are left over");
    probe(w);
    check_equal(w, w->set.core_mask);
    judge(w);
    if (w->set.lose_all != 0) {
        lose_all(w);
    }
    w->phase = PHASE_OVER;
}
