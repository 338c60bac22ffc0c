/* Shared by all parts of a replica: the log, raft, the keyspace, and the progress of each.
 *
 * A part is a single concern: leases, large reads, snapshots to other members. It has a file, a
 * header with the promises of its functions, and a private state. parts.h lists all parts in the
 * order of a turn; turn.c walks this list. To add a part: write its file and header, and enter it
 * in parts.h.
 *
 * The files form layers: no file calls back into a file above it (tests/circles checks this). Data
 * for several layers is a member of struct store. */
#ifndef DECREE_STORE_REPLICA_REPLICA_IMPL_H
#define DECREE_STORE_REPLICA_REPLICA_IMPL_H

#include "alarms.h"
#include "auth.h"
#include "buggify.h"
#include "log.h"
#include "mvcc.h"
#include "parts.h"
#include "raft.h"
#include "replica.h"
#include "wal.h"

/* Work on the keyspace runs in slices of about half a millisecond: heartbeats, votes and other
 * clients must not wait for long. */
enum {
    /* Keys to read or change in a slice of entries or of a txn. A larger entry blocks the keyspace
     * until its end. */
    WORK_STEPS = 300,
    /* Calls to answer or to pass on in a slice. Thousands pile up while there is no leader. */
    SLICE_CALLS = 250,
    /* Keys to read in a slice of a large range. Smaller replies leave in a single piece. */
    RANGE_SLICE_KEYS = 600,
    HASH_SLICE_BYTES = 256 << 10, /* its keys are seldom in the processor's cache */
    /* A reply's own arrays; keys and values stay in the keyspace. A million keys take 72 MiB. */
    READ_ARENA_BYTES_MAX = 256 << 20,
};

/* The hooks of a part. Each hook runs for all parts in the order of parts.h; NULL: nothing to do.
 */
struct replica_part {
    /* The part's state, set by REPLICA_STATE: allocated with zeros before the first init, and freed
     * after the last deinit. */
    size_t state_at, state_bytes;
    /* Options, clock and random source are set; log, raft and keyspace do not exist yet. */
    void (*init)(struct store *s);
    /* A heartbeat interval has passed and the replica is running. */
    void (*tick)(struct store *s);
    /* Raft's role, leader, term or repair flag has changed: s->status is new, *before is old. */
    void (*status)(struct store *s, const struct raft_status *before);
    /* Does a slice of work, once in each turn, after raft. Returns true if it could go on at once,
     * without new input. */
    bool (*turn)(struct store *s);
    /* A received snapshot is about to replace the keyspace (DECREE_ELEADER_CHANGED), or the replica
     * stops (DECREE_ESTOPPED). Closes all readers of the keyspace, and answers their calls with
     * `status`. */
    void (*abort)(struct store *s, int status);
    /* Fills in the part's figures. */
    void (*metrics)(const struct store *s, struct store_metrics *ret);
    /* Frees everything owned by the state. The log is closed, no call is left; raft and keyspace
     * still exist. */
    void (*deinit)(struct store *s);
};

struct store {
    const struct replica_env *env;
    struct replica_options o; /* strings lie in options_arena; options for founding are unset */
    struct arena options_arena;
    const struct replica_part *const *parts; /* ends with NULL */
    /* FOUNDING and FORCING last until the founding entry is durable (founding.h). */
    enum { REPLICA_FOUNDING, REPLICA_FORCING, REPLICA_RUNNING, REPLICA_STOPPED } state;
    bool dirty;         /* there is work for a turn */
    bool flush_due;     /* frames wait in the links for env->flush */
    bool fresh;         /* the data directory was new */
    uint64_t ticked_ms; /* last tick */
    uint64_t id, cluster_id, incarnation;

    struct raft *raft;
    struct wal *wal;
    struct mvcc *mvcc;
    struct raft_status status; /* as of raft's last update; all parts know it */

    uint64_t commit, applied, applied_term;
    uint64_t applied_bytes; /* raft_entry_bytes of all entries applied since the start */
    uint64_t snap_index;    /* of the newest durable snapshot */
    uint64_t recovered;     /* the last entry after the start or a repair, committed or not */
    bool has_caught_up;     /* for good; see store_has_caught_up */
    /* A large entry or txn is at work, over several turns. The keyspace is between two states, or
     * must not change: do not read, write or compact it. */
    bool closed;
    size_t read_keys_left; /* budget for the reads of this turn */
    size_t released_left;  /* calls that read rounds may still release in this turn */

    /* The rest of the replicated state, as of `applied`. Snapshots contain it. */
    struct raft_conf conf;
    struct members members;
    struct alarms alarms;
    struct auth *auth;    /* owned; access.h */
    bool members_assumed; /* no applied entry has named the members yet */
    bool members_moved;   /* `links` must be updated */

    struct members links;  /* the members to connect with, see links.h */
    struct members joined; /* the cluster's answer to this joining member */

/* The state of each part, known to its file only. */
#define X(name) struct name *name;
    REPLICA_PARTS(X)
#undef X
};

#define X(name) extern const struct replica_part name##_part;
REPLICA_PARTS(X)
#undef X

/* The member `name` of struct store points to the part's `struct name`. */
#define REPLICA_STATE(name)                                                                        \
    .state_at = offsetof(struct store, name), .state_bytes = sizeof(struct name)

/* Runs a hook of all parts: replica_each(s, tick, s). */
#define replica_each(s, hook, ...)                                                                 \
    for (const struct replica_part *const *part_ = (s)->parts; *part_ != NULL; part_++) {          \
        if ((*part_)->hook != NULL) {                                                              \
            (*part_)->hook(__VA_ARGS__);                                                           \
        }                                                                                          \
    }

static inline uint64_t replica_now(const struct store *s)
{
    decree_assert(s->env->now_ms != NULL);
    return s->env->now_ms(s->env->data);
}

/* The time for a new entry. */
static inline uint64_t replica_stamp(const struct store *s)
{
    decree_assert(s->env->observer == NULL || s->env->observer->wall_ms != NULL);
    return s->env->observer != NULL ? s->env->observer->wall_ms(s->env->data) : 0;
}

static inline uint64_t replica_random(const struct store *s)
{
    decree_assert(s->env->random != NULL);
    return s->env->random(s->env->data);
}

static inline bool replica_leads(const struct store *s)
{
    decree_assert(s->status.role != RAFT_LEADER || s->status.leader == s->id);
    return s->status.role == RAFT_LEADER;
}

/* Raft's status at this moment. s->status is older until raft's next update. */
static inline struct raft_status replica_raft_now(const struct store *s)
{
    struct raft_status now;

    raft_status(s->raft, &now);
    decree_assert(now.term >= s->status.term);
    return now;
}

/* Borrows the payload. */
static inline struct raft_entry replica_entry_of(const struct wal_entry *e)
{
    decree_assert(e->index != 0 && e->term != 0); /* recovery refuses other entries */
    return (struct raft_entry){.id = {.term = e->term, .index = e->index},
        .type = (enum raft_entry_type)e->type,
        .payload = e->payload};
}

static inline size_t replica_work_steps(void)
{
    return BUGGIFY("work_step_short") ? 1 : WORK_STEPS;
}

static inline size_t replica_slice_calls(void)
{
    return BUGGIFY("call_slice_short") ? 1 : SLICE_CALLS;
}

/* Keys and values in the final reply to a call with parts; all other keys leave before it. */
static inline size_t replica_own_keys(void)
{
    return BUGGIFY("reply_all_in_parts") ? 0 : RANGE_SLICE_KEYS;
}

/* Takes keys, and the bytes of a reply, off the budget for the reads of this turn. */
static inline void replica_count_read(struct store *s, size_t keys, size_t bytes)
{
    decree_assert(keys < SIZE_MAX / 2);
    s->read_keys_left -= MIN(s->read_keys_left, keys + bytes / 128);
}

/* Does a CORRUPT alarm name this member, since its data differs from the majority's? */
static inline bool replica_is_suspect(const struct store *s, uint64_t member)
{
    decree_assert(s->alarms.n <= ALARMS_MAX);
    return alarms_find(&s->alarms, member, STORE_ALARM_CORRUPT) != NULL;
}

/* Asks for another turn. */
void replica_mark(struct store *s);
/* Steps raft with a new random number in *event, and returns raft_step's result. Do not call it
 * inside a callback of a call or a watcher, nor while an update of raft is in use: the step
 * invalidates its pointers. */
int replica_step(struct store *s, struct raft_event *event);
/* Queues a frame; it leaves at the end of the turn. The link may drop it. */
void replica_send_frame(struct store *s, uint64_t to, struct buf *frame_consume);
/* Sends the queued frames now. */
void replica_flush(struct store *s);
/* Runs the abort hook of all parts. */
void replica_abort(struct store *s, int status);
uint64_t replica_election_ms(const struct store *s);

#endif
