/* How much history is kept. Pure: time, revisions and bytes go in, the revision for the next
 * compaction comes out.
 *
 * The limits by age and by number follow etcd 3.5 (--auto-compaction-mode), with its intervals. The
 * limit by bytes is Decree's own, because history is memory here. */
#ifndef DECREE_STORE_REPLICA_RETENTION_H
#define DECREE_STORE_REPLICA_RETENTION_H

#include <stdbool.h>
#include <stdint.h>

enum {
    /* Age is measured with samples of the revision. 50 hours of etcd's samples fit; for longer ages
     * the samples are further apart. */
    RETENTION_SAMPLES = 512,
    /* History may take this part of the quota that live keys and leases leave free: 128 MiB by
     * default, or half a minute of 10,000 small writes a second. Snapshots contain it too, and busy
     * members write one every few seconds, so more history would cost more disk writes than the
     * log. The rest takes the writes that arrive while a snapshot holds compaction back. */
    RETENTION_SHARE = 16,
    /* A retention that the operator has stated may take so many shares: three quarters. */
    RETENTION_STATED_SHARES = 12,
    /* A rollout without hosts keeps its last accepted revision for so long. Ages are looked at each
     * hour, and samples are minutes apart, so the revision goes within a day. */
    RETENTION_KEEP_MS = (22 * 60 + 45) * 60 * 1000,
};

/* At most one of the first two is set; 0 = no limit. */
struct retention_rule {
    uint64_t ms;            /* keep revisions that were current within this time (mode periodic) */
    uint64_t revisions;     /* keep so many revisions before the current revision (mode revision) */
    uint64_t revisions_min; /* the limit by age leaves so many revisions */
    bool is_stated;         /* by the operator */
};

struct retention {
    struct retention_rule rule;
    uint64_t run_ms; /* the next look at the limit */
    int64_t goal;
    struct retention_sample {
        uint64_t ms;
        int64_t revision;
    } samples[RETENTION_SAMPLES]; /* a ring */
    uint64_t first, end;          /* numbers of the first sample and of the next sample */
};

void retention_init(struct retention *r, struct retention_rule rule, uint64_t now_ms);
/* Takes note of the time and of the current revision; call it at least ten times in rule.ms.
 * Returns the revision at which the keyspace should be compacted by now, 0 for none. It never
 * falls. */
int64_t retention_goal(struct retention *r, uint64_t now_ms, int64_t revision);

/* A share of history, in bytes. */
static inline uint64_t retention_bytes_max(uint64_t quota_bytes, uint64_t live_bytes)
{
    return live_bytes < quota_bytes ? (quota_bytes - live_bytes) / RETENTION_SHARE : 0;
}

/* How many times retention_bytes_max the rule may take. */
static inline uint64_t retention_shares(const struct retention_rule *rule)
{
    return rule->is_stated ? RETENTION_STATED_SHARES : 1;
}

#endif
