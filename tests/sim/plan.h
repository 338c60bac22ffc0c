/* A plan: everything decided before a run begins, which is the settings and a schedule of faults
 * and client operations. Each setting and each item is one line of text (script.c).
 *
 * swarm.c draws a plan from a seed, shrink.c removes lines from a failing plan, and scripts/ keeps
 * plans as regression tests. All the rest of a run follows from the plan and from the random
 * streams of its seed (world.h).
 *
 * SIM_SETTINGS and SIM_ITEMS below are the manual of the scripts: each name is a word there. */
#ifndef DECREE_TESTS_SIM_PLAN_H
#define DECREE_TESTS_SIM_PLAN_H

#include "buf.h"
#include "err.h"

enum { SIM_MEMBERS_MAX = 9, SIM_CLIENTS_MAX = 6, SIM_WATCHES_MAX = 8, SIM_KEYS_MAX = 8 };
enum { SIM_LOCKERS_MAX = 5 };

#define SIM_QUOTA_BYTES (UINT64_C(1) << 30) /* never reached; a plan may set less */
/* Enough for the live keys and leases of a run, but not for its history: that must never fill the
 * store. */
#define SIM_QUOTA_LIVE_BYTES UINT64_C(50000)

#define SIM_SETTINGS(X)                                                                            \
    X(seed)    /* of all random streams */                                                         \
    X(members) /* founders of the cluster */                                                       \
    X(spares)  /* more machines, for members added later; 0 = no membership changes */             \
    X(clients)                                                                                     \
    X(keys)                                                                                        \
    X(run_ms) /* how long faults and load last; then everything heals */                           \
    X(heartbeat_ms)                                                                                \
    X(election_ticks)                                                                              \
    X(snapshot_count)                                                                              \
    X(snapshot_keep)                                                                               \
    X(segment_bytes)                                                                               \
    X(quota_bytes)                                                                                 \
    X(history_ms)      /* how long history is kept; 0 = no limit by age */                         \
    X(turn_us)         /* mean delay of a turn after its first input */                            \
    X(latency_us)      /* mean of a link's exponential latency */                                  \
    X(latency_spread)  /* a link's mean is up to this many times latency_us */                     \
    X(fifo)            /* 1 = links keep the order of frames and repeat none, like TCP */          \
    X(link_bytes)      /* a link carries so many bytes of frames in a second; 0 = no limit */      \
    X(loss_permille)   /* chance of losing a frame */                                              \
    X(repeat_permille) /* chance of delivering a frame twice, up to seconds apart */               \
    X(disk_us)         /* mean of a write's exponential duration */                                \
    X(slow_permille)   /* chance of a write to take a hundred times longer */                      \
    X(clock_permille)  /* clocks run up to this much faster or slower */                           \
    X(stream_window)   /* most bytes of a snapshot stream on their way */                          \
    X(client_ms)       /* how long a client waits for a reply */                                   \
    X(value_bytes)                                                                                 \
    X(buggify)   /* 1 = the faults of base/os/buggify.h are on */                                  \
    X(core_mask) /* bits: the members healed at the end; more are added up to a quorum */          \
    X(lose_all)  /* 1 = at the very end all lose power and every unsynced byte */                  \
    X(steady)    /* 1 = a second leader within run_ms counts as a violation */                     \
    X(canary)    /* 1 = a read answered after a kill counts as a violation: tests shrink.c */

struct settings {
#define X(name) uint64_t name;
    SIM_SETTINGS(X)
#undef X
};

/* Name, arguments, effect. An item without any effect at its time is skipped. Durations end by
 * themselves. world.h says how to add a fault. */
#define SIM_ITEMS(X)                                                                               \
    X(kill, "member")                   /* SIGKILL: its written bytes survive */                   \
    X(power_cut, "member keep_percent") /* so many percent of its unsynced writes survive */       \
    X(die_at, "member nth_operation keep_percent") /* a power cut during its nth disk operation */ \
    X(start, "member")                                                                             \
    X(stop, "member")                  /* SIGTERM: it hands leadership over, then ends */          \
    X(hand_over, "member")             /* it hands leadership over */                              \
    X(pause, "member for_ms")          /* SIGSTOP, then SIGCONT */                                 \
    X(hang, "member for_ms")           /* its disk finishes no write meanwhile */                  \
    X(slow, "member for_ms factor")    /* its disk takes `factor` times longer */                  \
    X(fail_sync, "member nth_sync")    /* its nth fsync from now on fails */                       \
    X(fail_op, "member nth_operation") /* its nth disk operation from now on fails */              \
    X(full, "member spare_bytes")      /* its disk has room for so many bytes more */              \
    X(room, "member")                  /* its disk has room again */                               \
    X(flip, "member file bit")         /* this and the next two need a stopped member */           \
    X(move_sector, "member file to") /* a write went astray: a record or sector is overwritten */  \
    X(lose, "member records")        /* its newest log records are gone, after a clean stop */     \
    X(wipe, "member")                /* power cut, then an empty disk */                           \
    X(image, "member")               /* copies its disk */                                         \
    X(old_image, "member")           /* power cut, then the copied disk */                         \
    X(cut, "from to")                /* nothing arrives in this direction */                       \
    X(heal, "from to")               /* ends a cut */                                              \
    X(partition, "mask")             /* cuts the members in mask (bits) off from the rest */       \
    X(join, "mask")                  /* ends a partition */                                        \
    X(isolate, "member in_out")      /* 1 = it receives nothing, 2 = it sends nothing, 3 = both */ \
    X(return, "member in_out")       /* ends an isolation */                                       \
    X(clog, "from to for_ms")        /* frames wait until the time is over */                      \
    X(lag, "from to late_ms for_ms") /* each frame is late by late_ms */                           \
    X(filter, "message_type for_ms") /* drops raft messages of this type */                        \
    X(choose, "otherwise")           /* SIM_CHOSEN is now the newest leader, or this member */     \
    X(reset, "from to")              /* breaks the connection */                                   \
    X(stream_cut, "from to after_bytes") /* breaks a snapshot stream */                            \
    X(add, "slot learner via") /* slot: a machine; learner 2: a relay; via: the member asked */    \
    X(promote, "slot via")                                                                         \
    X(remove, "slot via")     /* slot 64 = the leader at that time */                              \
    X(update, "slot via two") /* it gets one peer address, or two */                               \
    X(move_leader, "slot")                                                                         \
    X(users, "what via") /* a change of users or rights, see operator.c */                         \
    X(fresh, "slot")     /* an empty disk, for the machine of a removed member */                  \
    X(put, "client key")                                                                           \
    X(put_leased, "client key") /* with the client's last lease */                                 \
    X(get, "client key")                                                                           \
    X(get_stale, "client key") /* a serializable read */                                           \
    X(list, "client how")      /* reads all keys, in parts; how is odd: inside a txn */            \
    X(del, "client key")                                                                           \
    X(cas, "client key") /* writes if the key is as the client last saw it */                      \
    X(grant, "client ttl_s")                                                                       \
    X(keepalive, "client")                                                                         \
    X(revoke, "client")                                                                            \
    X(compact, "client behind")     /* at the client's last revision minus `behind` */             \
    X(move_client, "client member") /* it sends its next calls to this member */                   \
    X(get_old, "client key behind") /* as of its last revision minus `behind` */                   \
    X(watch, "watch key behind")    /* key 8 = all keys; from `behind` revisions ago */            \
    X(watch_stall, "watch for_ms")  /* it reads no events meanwhile */                             \
    X(lock, "locker member ttl_s")  /* with its lease, or with a new lease */                      \
    X(lock_cancel, "locker call")   /* its first or its second call */                             \
    X(lock_revoke, "locker member") /* its lease */                                                \
    X(unlock, "locker member")      /* if it holds the lock */

enum item_kind {
#define X(name, args) ITEM_##name,
    SIM_ITEMS(X)
#undef X
        ITEM_END,
    ITEM_FIRST_DISK = ITEM_hang,
    ITEM_FIRST_LINK = ITEM_cut,
    ITEM_FIRST_CHANGE = ITEM_add,
    ITEM_FIRST_OP = ITEM_put,
};
enum { ITEM_ARGS = 4 };

/* As an item's member: SIM_CHOSEN is the result of `choose`, SIM_CHOSEN + k the k-th after it. */
enum { SIM_CHOSEN = 100 };
/* As the slot of a membership change: the leader at that time. */
enum { SIM_THE_LEADER = 64 };

struct item {
    uint64_t at_ms;
    enum item_kind kind;
    uint64_t args[ITEM_ARGS];
};

struct plan {
    struct settings set;
    struct item *items; /* owned, by time */
    size_t n, cap;
};

void plan_deinit(struct plan *p);
void plan_copy(const struct plan *p, struct plan *ret);
void plan_add(struct plan *p, struct item item);
/* Sorts the items by time. Items with equal times keep their order. */
void plan_sort(struct plan *p);

/* swarm.c: draws the plan of a seed. */
void plan_draw(uint64_t seed, struct plan *ret);

/* script.c: plans as text. */
const char *item_name(enum item_kind kind);
/* why: a comment for the first line. */
void plan_write(const struct plan *p, const char *why, struct strbuf *out);
/* Errors: DECREE_EBAD_REQUEST; reterr names the line. */
int plan_read(const char *text, struct plan *ret, struct err *reterr);

#endif
