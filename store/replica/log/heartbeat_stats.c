/* Measures whether this leader sends its heartbeats in time, and how long this follower receives
 * nothing from its leader. Counts appends. These figures decide nothing: raft counts ticks. */
#include "heartbeat_stats.h"

/* With default timeouts, the bounds are dense around one heartbeat and up to an election
 * timeout. */
static const uint64_t gap_bounds_us[STORE_HISTOGRAM_BUCKETS] = {10000, 20000, 50000, 90000, 110000,
    125000, 150000, 200000, 250000, 300000, 400000, 500000, 750000, 1000000, 2000000, 5000000};

struct heartbeat_stats {
    uint64_t sent_ms;              /* last heartbeats of this leadership; 0: none yet */
    uint64_t late;                 /* heartbeats sent too late */
    uint64_t heard_from, heard_ms; /* last message of the leader; RAFT_NONE: none yet */
    struct store_histogram gaps;
    struct store_appends sent, received;
};

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    s->heartbeat_stats->gaps.bounds_us = gap_bounds_us;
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
void heartbeat_stats_sent(struct store *s, const struct raft_update *u)
{
    struct heartbeat_stats *x = s->heartbeat_stats;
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
    decree_assert(
        s->heartbeat_stats->heard_from != RAFT_NONE && now >= s->heartbeat_stats->heard_ms);
    store_histogram_add(&s->heartbeat_stats->gaps, (now - s->heartbeat_stats->heard_ms) * 1000);
}

void heartbeat_stats_heard(struct store *s, const struct raft_msg *m)
{
    struct heartbeat_stats *x = s->heartbeat_stats;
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
static void status(struct store *s, const struct raft_status *before _unused_)
{
    struct heartbeat_stats *x = s->heartbeat_stats;

    decree_assert(x->sent_ms <= replica_now(s));
    if (x->heard_from != RAFT_NONE && x->heard_from != s->status.leader) {
        end_gap(s, replica_now(s));
        x->heard_from = RAFT_NONE;
    }
    if (!replica_leads(s)) {
        x->sent_ms = 0;
    }
}

static void metrics(const struct store *s, struct store_metrics *ret)
{
    ret->heartbeats_late = s->heartbeat_stats->late;
    ret->heartbeat_gaps = s->heartbeat_stats->gaps;
    ret->appends_sent = s->heartbeat_stats->sent;
    ret->appends_received = s->heartbeat_stats->received;
    decree_assert(ret->heartbeat_gaps.bounds_us == gap_bounds_us);
}

const struct replica_part heartbeat_stats_part = {
    REPLICA_STATE(heartbeat_stats), .init = init, .status = status, .metrics = metrics};
