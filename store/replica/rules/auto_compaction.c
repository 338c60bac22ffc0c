/* The leader proposes a compaction when history is older or larger than it may be (retention.h), or
 * when a member has no room left.
 *
 *     age or number of revisions   looked at in each tick    gives up what is beyond the limit
 *     bytes                        looked at in each turn    gives up the oldest eighth
 *     a member's alarm NOSPACE     looked at in each tick    gives up the older half, until it ends
 *
 * Bytes cannot wait for a tick: a busy store writes some megabytes within that time. Small steps
 * keep the memory of a busy store flat, and leave watchers that are a little behind what they need.
 * The alarm is for members with a smaller quota than the leader's. The options of the present
 * leader count; after a restart, ages are measured anew.
 *
 * Only the first limit spares the last accepted revision of a rollout (fleet_keys.h). Agents write
 * that number, so the member measures its age by itself. Beyond a day, only a rollout that still
 * has hosts counts.
 *
 * The reports of a large fleet fill the share of bytes within a few applies. So the second limit
 * spares the secrets before the last version that has changed any, up to a larger share. */
#include "alarm_rules.h"
#include "fleet_keys.h"
#include "proposals.h"
#include "retention.h"
#include "version_keys.h"

enum {
    SAY_MS = 60 * 1000,    /* between two lines about bytes: a busy store compacts often */
    STEP_PARTS = 8,        /* a compaction for bytes leaves this part of the share free */
    SECRETS_SHARES = 8,    /* half of the free quota */
    DIGITS_MAX = 18,       /* fit in an int64_t */
    ROLLOUT_VISITS = 4096, /* versions of records in one look: less than a millisecond */
    HOST_VISITS = 64,      /* after so many hosts that have left, a rollout counts as having more */
    ROLLOUT_LOOK_MS = 10 * 1000, /* between two looks, while a rollout holds compaction back */
};

struct auto_compaction {
    struct retention retention;
    struct retention keep; /* the limit for rollouts */
    uint64_t look_ms;      /* of the next look at them */
    int64_t asked;         /* revision of the last proposal */
    unsigned ticks;        /* until that proposal counts as lost */
    uint64_t say_ms;
};

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    retention_init(&s->auto_compaction->retention, s->o.retention, replica_now(s));
    retention_init(&s->auto_compaction->keep, (struct retention_rule){.ms = RETENTION_KEEP_MS},
        replica_now(s));
}

/* Waits for the last compaction, and until its memory is free: before that the bytes are not
 * known. */
static bool may_compact(const struct store *s)
{
    const struct auto_compaction *x = s->auto_compaction;
    int64_t compacted = mvcc_compacted(s->mvcc);

    decree_assert(x->ticks <= s->o.election_ticks);
    return s->state == REPLICA_RUNNING && replica_leads(s) && !s->closed &&
        !alarm_rules_stop(s, ENTRY_COMPACT) && (x->asked <= compacted || x->ticks == 0) &&
        mvcc_compact_done(s->mvcc) == compacted;
}

static void compact(struct store *s, int64_t revision)
{
    decree_assert(revision <= mvcc_revision(s->mvcc));
    if (revision > mvcc_compacted(s->mvcc)) {
        s->auto_compaction->asked = revision;
        s->auto_compaction->ticks = s->o.election_ticks;
        proposals_add_own(
            s, &(struct entry){.type = ENTRY_COMPACT, .compact = {.revision = revision}});
    }
}

/* Has a member raised NOSPACE for its own quota? An alarm that a client raised does not end when
 * there is room. */
static bool member_is_full(const struct store *s)
{
    decree_assert(replica_leads(s));
    for (size_t i = 0; i < s->alarms.n; i++) {
        if (s->alarms.list[i].type == STORE_ALARM_NOSPACE && s->alarms.list[i].own) {
            return true;
        }
    }
    return false;
}

static uint64_t history_bytes(const struct store *s)
{
    decree_assert(mvcc_live_bytes(s->mvcc) <= mvcc_bytes(s->mvcc));
    return mvcc_bytes(s->mvcc) - mvcc_live_bytes(s->mvcc);
}

/* The revision that the record of a rollout asks for; 0: none. */
static int64_t kept_by(struct bytes record)
{
    int64_t n = 0;

    if (!bytes_starts_with(record, BYTES_LITERAL(FLEET_KEEP))) {
        return 0;
    }
    for (size_t i = strlen(FLEET_KEEP); i < MIN(record.len, strlen(FLEET_KEEP) + DIGITS_MAX) &&
         record.data[i] >= '0' && record.data[i] <= '9';
         i++) {
        n = n * 10 + (record.data[i] - '0');
    }
    decree_assert(n >= 0);
    return n;
}

static bool has_hosts(struct store *s, struct bytes record_key)
{
    struct bytes group = bytes_make(
        record_key.data + strlen(FLEET_ROLLOUTS), record_key.len - strlen(FLEET_ROLLOUTS));
    _cleanup_free_ char *start = xasprintf(FLEET_TURNS "%.*s/hosts/", (int)group.len, group.data);
    _cleanup_free_ char *end = xasprintf(FLEET_TURNS "%.*s/hosts0", (int)group.len, group.data);
    const struct range_request hosts = {.key = bytes_str(start), .range_end = bytes_str(end)};
    struct kv kvs[HOST_VISITS];
    size_t visits = HOST_VISITS;
    struct mvcc_reader *reader = NULL;
    struct range_reply found = {0};

    if (mvcc_reader_open(s->mvcc, &hosts, &reader) == 0) {
        (void)mvcc_reader_next(reader, &visits, SIZE_MAX, kvs, &found);
        (void)mvcc_reader_close(reader);
    }
    return found.n_kvs > 0 || visits == 0;
}

/* Lowers the goal to the oldest revision that a rollout needs. Before `oldest` it needs hosts. */
static int64_t spare_rollouts(struct store *s, int64_t goal, int64_t oldest)
{
    const struct range_request all = {
        .key = BYTES_LITERAL(FLEET_ROLLOUTS "/"), .range_end = BYTES_LITERAL(FLEET_ROLLOUTS "0")};
    _cleanup_free_ struct kv *kvs = xcalloc(ROLLOUT_VISITS, sizeof(*kvs));
    size_t visits = ROLLOUT_VISITS;
    struct mvcc_reader *reader = NULL;
    struct range_reply found = {0};
    int err = mvcc_reader_open(s->mvcc, &all, &reader);

    decree_assert(err == 0); /* the present revision is always readable */
    (void)mvcc_reader_next(reader, &visits, SIZE_MAX, kvs, &found);
    for (size_t i = 0; i < found.n_kvs; i++) {
        int64_t kept = kept_by(kvs[i].value);

        if (kept > 0 && kept < goal &&
            (kept >= oldest || (kept >= mvcc_compacted(s->mvcc) && has_hosts(s, kvs[i].key)))) {
            goal = kept;
        }
    }
    (void)mvcc_reader_close(reader);
    return goal;
}

/* Returns the goal that rollouts allow now. */
static int64_t allowed_goal(struct store *s, int64_t goal, int64_t keep_goal)
{
    struct auto_compaction *x = s->auto_compaction;
    int64_t compacted = mvcc_compacted(s->mvcc), allowed;

    if (goal <= compacted || replica_now(s) < x->look_ms) {
        return 0;
    }
    allowed = spare_rollouts(s, goal, MAX(compacted, keep_goal));
    decree_assert(allowed <= goal);
    x->look_ms = allowed < goal ? replica_now(s) + ROLLOUT_LOOK_MS : 0;
    return allowed;
}

static void tick(struct store *s)
{
    struct auto_compaction *x = s->auto_compaction;
    int64_t goal = retention_goal(&x->retention, replica_now(s), mvcc_revision(s->mvcc));
    int64_t keep_goal = retention_goal(&x->keep, replica_now(s), mvcc_revision(s->mvcc));

    decree_assert(goal <= mvcc_revision(s->mvcc));
    x->ticks -= x->ticks > 0;
    if (!may_compact(s)) {
        return;
    }
    goal = allowed_goal(s, goal, keep_goal);
    if (goal > mvcc_compacted(s->mvcc)) {
        log_info("compacting history beyond the limit of --auto-compaction-retention "
                 "revision=%" PRId64,
            goal);
        compact(s, goal);
    } else if (member_is_full(s)) {
        compact(s, mvcc_compact_goal(s->mvcc, history_bytes(s) / 2));
    }
}

/* Lowers the goal to the revision from which a revert takes its secrets. */
static int64_t spare_secrets(struct store *s, int64_t goal)
{
    const struct range_request mark = {.key = BYTES_LITERAL(VERSIONS_SECRETS)};
    _cleanup_arena_ struct arena memory = {0};
    struct range_reply found = {0};

    (void)mvcc_range(s->mvcc, &mark, &memory, &found);
    if (found.n_kvs == 0 || found.kvs[0].mod_revision <= mvcc_compacted(s->mvcc)) {
        return goal;
    }
    return MIN(goal, found.kvs[0].mod_revision - 1);
}

static bool turn(struct store *s)
{
    struct auto_compaction *x = s->auto_compaction;
    uint64_t history = history_bytes(s);
    uint64_t share = retention_bytes_max(s->o.quota_bytes, mvcc_live_bytes(s->mvcc));
    uint64_t max = retention_shares(&s->o.retention) * share;
    int64_t goal_max = INT64_MAX;

    decree_assert(history <= mvcc_bytes(s->mvcc));
    if (history <= max || !may_compact(s)) {
        return false;
    }
    if (history <= SECRETS_SHARES * share) {
        goal_max = spare_secrets(s, goal_max);
    }
    if (goal_max <= mvcc_compacted(s->mvcc)) {
        return false;
    }
    MARK("history_fills_its_share");
    if (replica_now(s) >= x->say_ms) {
        x->say_ms = replica_now(s) + SAY_MS;
        log_at(s->o.retention.is_stated ? LOG_LEVEL_WARN : LOG_LEVEL_INFO,
            "history has filled its share of the quota: compacting its oldest part, now "
            "and whenever it is full again%s bytes=%" PRIu64 " share=%" PRIu64 " quota=%" PRIu64,
            s->o.retention.is_stated ? ". To keep all that --auto-compaction-retention asks for, "
                                       "raise --quota-backend-bytes"
                                     : "",
            history, max, s->o.quota_bytes);
    }
    compact(s, MIN(goal_max, mvcc_compact_goal(s->mvcc, history - max + max / STEP_PARTS)));
    return false;
}

const struct replica_part auto_compaction_part = {
    REPLICA_STATE(auto_compaction), .init = init, .tick = tick, .turn = turn};
