/* Answers without a call, for the node and the API servers: identity, progress, members, and the
 * figures for /metrics. */
#include "auth.h"
#include "links.h"
#include "relays.h"

void store_metrics(struct store *s, struct store_metrics *ret)
{
    struct mvcc_counts counts = mvcc_counts(s->mvcc);

    decree_assert(s->applied <= s->commit);
    *ret = (struct store_metrics){
        .has_leader = store_has_leader(s),
        .is_leader = replica_leads(s),
        .is_learner = links_is_learner(s),
        .is_relay = relays_include(s, s->id),
        .repairing = s->status.repairing,
        .proposals_committed = s->commit,
        .proposals_applied = s->applied,
        .db_bytes = mvcc_bytes(s->mvcc),
        .db_live_bytes = mvcc_live_bytes(s->mvcc),
        .quota_bytes = s->o.quota_bytes,
        .keys = mvcc_keys(s->mvcc),
        .leases = mvcc_lease_count(s->mvcc),
        .watchers = mvcc_watch_count(s->mvcc),
        .slow_watchers = mvcc_watch_slow_count(s->mvcc),
        .ranges = counts.ranges,
        .puts = counts.puts,
        .deletes = counts.deletes,
        .txns = counts.txns,
        .revision = mvcc_revision(s->mvcc),
        .compacted_revision = mvcc_compacted(s->mvcc),
    };
    replica_each(s, metrics, s, ret);
    s->env->metrics(s->env->data, ret);
    for (size_t i = 0; i < ret->n_peers; i++) {
        ret->peers[i].is_relay = relays_include(s, ret->peers[i].id);
    }
}

bool replica_is_forcing(const struct store *s)
{
    decree_assert(s->state != REPLICA_FORCING || s->o.force_new_cluster);
    return s->state == REPLICA_FORCING;
}

bool replica_is_new(const struct store *s)
{
    decree_assert(!s->fresh || s->recovered <= 1); /* at most the founding entry */
    return s->fresh;
}

void replica_set_incarnation(struct store *s, uint64_t incarnation)
{
    decree_assert(incarnation != 0);
    s->incarnation = incarnation;
}

uint64_t replica_incarnation(const struct store *s)
{
    return s->incarnation;
}

uint64_t replica_id(const struct store *s)
{
    decree_assert(s->id != RAFT_NONE);
    return s->id;
}

uint64_t replica_cluster_id(const struct store *s)
{
    decree_assert(s->wal != NULL); /* the id comes from the disk */
    return s->cluster_id;
}

const struct members *replica_members(const struct store *s)
{
    decree_assert(s->members.n <= RAFT_MEMBERS_MAX);
    return &s->members;
}

const struct members *replica_links(const struct store *s)
{
    decree_assert(s->links.n <= RAFT_MEMBERS_MAX);
    return &s->links;
}

bool replica_was_removed(const struct store *s)
{
    decree_assert(s->id != RAFT_NONE);
    return members_is_removed(&s->members, s->id);
}

bool store_member_was_removed(struct store *s, uint64_t id)
{
    decree_assert(s->members.removed != NULL || s->members.n_removed == 0);
    return members_is_removed(&s->members, id);
}

bool store_is_learner(struct store *s)
{
    decree_assert(s->links.token != NULL); /* the links have been made */
    return links_is_learner(s);
}

bool replica_leads_now(const struct store *s)
{
    decree_assert(s->status.id == s->id);
    return replica_leads(s);
}

uint64_t replica_hash(const struct store *s)
{
    decree_assert(s->applied <= s->commit);
    return mvcc_hash(s->mvcc, MVCC_HASH_ALL) ^ auth_hash_keyless(s->auth);
}

uint64_t replica_applied(const struct store *s)
{
    decree_assert(s->applied <= s->commit);
    return s->applied;
}

uint64_t replica_snapshot_index(const struct store *s)
{
    decree_assert(s->snap_index <= s->applied);
    return s->snap_index;
}
