/* Without a leader, a warning every ten seconds lists the unreachable voters. The figures of
 * heartbeats and appends decide nothing: raft counts ticks. */
#include "leadership.h"

enum { SAY_MS = 10000 };
enum { STARTING_ELECTIONS = 10 }; /* later, clients should try another member at once */

/* With default timeouts, the bounds are dense around one heartbeat and up to an election
 * timeout. */
static const uint64_t gap_bounds_us[STORE_HISTOGRAM_BUCKETS] = {10000, 20000, 50000, 90000, 110000,
    125000, 150000, 200000, 250000, 300000, 400000, 500000, 750000, 1000000, 2000000, 5000000};

struct leadership {
    uint64_t since_ms, changes;
    uint64_t leaderless_since_ms;
    uint64_t said_ms;              /* the last such warning */
    uint64_t sent_ms;              /* last heartbeats of this leadership; 0: none yet */
    uint64_t late;                 /* heartbeats sent too late */
    uint64_t heard_from, heard_ms; /* last message of the leader; RAFT_NONE: none yet */
    struct store_histogram gaps;
    struct store_appends sent, received;
};

uint64_t leadership_since_ms(const struct store *s)
{
    decree_assert(s->leadership->since_ms == 0 || s->leadership->changes > 0);
    return s->leadership->since_ms;
}

void leadership_started(struct store *s)
{
    decree_assert(s->leadership->changes == 0);
    s->leadership->leaderless_since_ms = s->leadership->said_ms = replica_now(s);
}

bool store_has_leader(struct store *s)
{
    decree_assert(s->status.leader == RAFT_NONE || s->status.term != 0);
    return s->status.leader != RAFT_NONE;
}

/* Uncommitted entries at the end of the log may get lost. A member's publication follows all writes
 * from before its first start. */
bool store_has_caught_up(struct store *s)
{
    decree_assert(s->members_assumed || s->applied > 0);
    if (!s->has_caught_up && !s->members_assumed && !s->status.repairing) {
        const struct store_member *self = members_find(&s->members, s->id);

        s->has_caught_up = s->applied >= MIN(s->recovered, replica_raft_now(s).last_index) &&
            self != NULL && (self->incarnation != 0 || s->incarnation == 0);
    }
    return s->has_caught_up;
}

uint64_t store_leaderless_ms(struct store *s)
{
    decree_assert(s->leadership->leaderless_since_ms <= s->leadership->said_ms);
    return store_has_leader(s) ? 0 : replica_now(s) - s->leadership->leaderless_since_ms;
}

bool store_is_starting(struct store *s)
{
    return s->leadership->changes == 0 && !store_has_leader(s) &&
        store_leaderless_ms(s) < STARTING_ELECTIONS * replica_election_ms(s);
}

/* ---- figures ---- */

static void init(struct store *s)
{
    s->leadership->gaps.bounds_us = gap_bounds_us;
}

static void count_append(struct store_appends *sum, const struct raft_msg *m)
{
    decree_assert(m->n_entries == 0 || m->entries != NULL);
    if (m->type == RAFT_MSG_APPEND) {
        sum->n++;
        for (size_t i = 0; i < m->n_entries; i++) {
            sum->bytes += m->entries[i].payload->len;
        }
    }
}

/* As in etcd, a heartbeat is late if it leaves more than two intervals after the last one, received
 * or not. */
void leadership_sent(struct store *s, const struct raft_update *u)
{
    struct leadership *x = s->leadership;
    uint64_t now, took, n = 0;

    for (size_t i = 0; i < u->n_msgs; i++) {
        n += u->msgs[i].type == RAFT_MSG_HEARTBEAT;
        count_append(&x->sent, &u->msgs[i]);
    }
    if (n == 0) {
        if (s->links.n < 2) {
            x->sent_ms = 0; /* there are no followers */
        }
        return;
    }
    now = replica_now(s);
    decree_assert(x->sent_ms <= now);
    took = x->sent_ms != 0 ? now - x->sent_ms : 0;
    x->sent_ms = now;
    if (took > 2 * (uint64_t)s->o.heartbeat_ms) {
        x->late += n;
        log_warn("heartbeats left late: this host or its disk is overloaded members=%" PRIu64
                 " took_ms=%" PRIu64,
            n, took);
    }
}

static bool is_word_of_leader(const struct store *s, const struct raft_msg *m)
{
    decree_assert(m->to == s->id);
    return (m->type == RAFT_MSG_APPEND || m->type == RAFT_MSG_HEARTBEAT) &&
        m->from == s->status.leader && m->term == s->status.term;
}

static void end_gap(struct store *s, uint64_t now)
{
    decree_assert(s->leadership->heard_from != RAFT_NONE && now >= s->leadership->heard_ms);
    store_histogram_add(&s->leadership->gaps, (now - s->leadership->heard_ms) * 1000);
}

void leadership_heard(struct store *s, const struct raft_msg *m)
{
    struct leadership *x = s->leadership;
    uint64_t now;

    decree_assert(m->to == s->id);
    count_append(&x->received, m);
    if (!is_word_of_leader(s, m)) {
        return;
    }
    now = replica_now(s);
    if (x->heard_from == m->from) {
        end_gap(s, now);
    }
    x->heard_from = m->from;
    x->heard_ms = now;
}

/* Counts the silence before a new election too: it is the most interesting gap. */
static void restart_figures(struct store *s)
{
    struct leadership *x = s->leadership;

    decree_assert(x->sent_ms <= replica_now(s));
    if (x->heard_from != RAFT_NONE && x->heard_from != s->status.leader) {
        end_gap(s, replica_now(s));
        x->heard_from = RAFT_NONE;
    }
    if (!replica_leads(s)) {
        x->sent_ms = 0;
    }
}

/* ---- the log ---- */

static void on_leader_changed(struct store *s, uint64_t leader_before)
{
    struct leadership *x = s->leadership;
    uint64_t now = replica_now(s);
    uint64_t leader = s->status.leader;

    decree_assert(leader != leader_before);
    if (leader == RAFT_NONE) {
        x->leaderless_since_ms = x->said_ms = now;
        log_warn("no leader is known term=%" PRIu64, s->status.term);
        return;
    }
    x->changes++;
    x->since_ms = now;
    log_info("leader is member=%016" PRIx64 " term=%" PRIu64 " without_ms=%" PRIu64, leader,
        s->status.term, leader_before == RAFT_NONE ? now - x->leaderless_since_ms : 0);
}

static void status(struct store *s, const struct raft_status *before)
{
    static const char *const roles[] = {"follower", "pre-candidate", "candidate", "leader"};

    _Static_assert(ARRAY_SIZE(roles) == RAFT_LEADER + 1, "a text for each role");
    decree_assert(before->term <= s->status.term);
    if (before->role != s->status.role) {
        log_info("this member is %s now member=%016" PRIx64 " term=%" PRIu64, roles[s->status.role],
            s->id, s->status.term);
    }
    if (before->leader != s->status.leader) {
        on_leader_changed(s, before->leader);
    }
    restart_figures(s);
}

/* Lists all unreachable voters in *out, and returns the number of all voters. */
static size_t list_unreachable(const struct store *s, struct strbuf *out)
{
    size_t voters = 0;

    decree_assert(out->len == 0);
    for (size_t i = 0; i < s->links.n; i++) {
        const struct store_member *m = &s->links.list[i];

        voters += members_has_vote(m);
        if (members_has_vote(m) && m->id != s->id &&
            !s->env->connected_since(s->env->data, m->id, replica_now(s))) {
            strbuf_printf(out, "%s%s(%016" PRIx64 ")", out->len != 0 ? "," : "", m->name, m->id);
        }
    }
    return voters;
}

static void tick(struct store *s)
{
    _cleanup_strbuf_ struct strbuf unreachable = {0};
    const struct store_member *self = members_find(&s->links, s->id);
    uint64_t now = replica_now(s);
    size_t voters;

    decree_assert(s->leadership->leaderless_since_ms <= now);
    if (s->status.leader != RAFT_NONE || now - s->leadership->said_ms < SAY_MS) {
        return;
    }
    s->leadership->said_ms = now;
    voters = list_unreachable(s, &unreachable);
    log_warn("no leader is known: a majority of the voters must run, be connected, and have intact "
             "data. %s term=%" PRIu64 " for_ms=%" PRIu64
             " voters=%zu unreachable=%s own_url=%s advertised_url=%s",
        unreachable.len != 0
            ? "Start the unreachable ones, or repair the network"
            : "The others must reach this member at own_url, or at advertised_url after a move: "
              "check --listen-peer-urls and --initial-advertise-peer-urls, and read their logs",
        s->status.term, now - s->leadership->leaderless_since_ms, voters,
        unreachable.len != 0 ? strbuf_cstr(&unreachable) : "none",
        self != NULL && self->n_peer_urls > 0 ? self->peer_urls[0] : "none",
        s->o.n_peer_urls > 0 ? s->o.peer_urls[0] : "none");
}

static void metrics(const struct store *s, struct store_metrics *ret)
{
    decree_assert(ret->has_leader == (s->status.leader != RAFT_NONE));
    /* The first leader after a start is no change: a rolling restart must not look like unrest. */
    ret->leader_changes = s->leadership->changes > 0 ? s->leadership->changes - 1 : 0;
    ret->leader_age_ms = ret->has_leader ? replica_now(s) - s->leadership->since_ms : 0;
    ret->heartbeats_late = s->leadership->late;
    ret->heartbeat_gaps = s->leadership->gaps;
    ret->appends_sent = s->leadership->sent;
    ret->appends_received = s->leadership->received;
}

const struct replica_part leadership_part = {
    REPLICA_STATE(leadership), .init = init, .tick = tick, .status = status, .metrics = metrics};
