/* The simulator: a whole cluster in one thread, in virtual time.
 *
 * A plan (plan.h) lists faults and client operations with their times. world.c keeps all events in
 * a heap, ordered by virtual time, and gives each event to its part of the simulator. Members run
 * the product's own code (store/raft, mvcc, wal, replica); the files here take the place of disks,
 * network, processes, clients and operators.
 *
 *     plan.h script.c swarm.c      plans: their text form; drawing a plan from a seed
 *     world.c                      events, one run
 *     member.c                     a member's process: start, input, crash, stop
 *     net.c                        links and snapshot streams between members
 *     fault.c damage.c             faults; damage.c changes durable bytes
 *     operator.c                   membership changes, joining
 *     client.c listing.c watch.c   clients, and the record of the replies they got
 *     locker.c                     clients of a lock, and its promises
 *     check.c disk_view.c truth.c  promises that hold after every step
 *     end.c                        promises that hold once the faults are over
 *     history.h                    judges the record of all clients
 *     main.c crew.c shrink.c       the program: many seeds, shrinking of failures
 *
 * To add a fault: name it in SIM_ITEMS (plan.h), carry it out in fault.c or damage.c, draw it in
 * one_fault (swarm.c), and undo it in heal (end.c) if it lasts.
 * To add a promise: call world_fail where it is broken. Use check.c for a promise after every step,
 * end.c for a promise after the faults, history_*.c for a promise about replies. Then show that the
 * check works: add the bug that it guards against to mutants/.
 *
 * Equal plans give equal runs: the rolling hash of all events (`trace` in the output) proves it.
 * Network, disks and each member have random streams of their own, so that one more draw from one
 * stream leaves the others as they are.
 *
 * world_fail ends the run. A failed assertion of the product does the same. A fatal error caused by
 * a disk (its text contains " failed: ") ends only the process of that member. */
#ifndef DECREE_TESTS_SIM_WORLD_H
#define DECREE_TESTS_SIM_WORLD_H

#include <setjmp.h>

#include "chance.h"
#include "history.h"
#include "plan.h"
#include "replica_impl.h"
#include "wal_disk_mem.h"

#define SIM_MS ((uint64_t)1000)
#define SIM_S ((uint64_t)1000000)

struct world;

/* ---- events ---- */

enum event_kind {
    /* at member `to` */
    EVENT_TICK,          /* a heartbeat interval of its clock has passed */
    EVENT_TURN,          /* its loop runs a turn */
    EVENT_DISK,          /* its disk has finished the queued writes */
    EVENT_FRAME,         /* `body` arrives from member `from` */
    EVENT_PACKET,        /* a part of a frame arrives from member `from` */
    EVENT_UNREACHABLE,   /* its connection to `from` broke or dropped a frame */
    EVENT_LINK_LOST,     /* the connection on which `from` sends to it broke */
    EVENT_STREAM_READY,  /* its snapshot stream to `from` takes more */
    EVENT_STREAM_REPLY,  /* `from` answers its snapshot stream with `body` */
    EVENT_STREAM_DOWN,   /* its snapshot stream to `from` broke */
    EVENT_STREAM_FRAME,  /* `body` arrives on the snapshot stream of `from` */
    EVENT_STREAM_CUT,    /* the snapshot stream of `from` ended */
    EVENT_STREAM_RESUME, /* it has room again for the snapshot stream of `from` */
    EVENT_STOPPED,       /* its time to hand over leadership is up: it stops */
    EVENT_REFUSED,       /* `from` refuses it: it was removed from the cluster */
    /* no member */
    EVENT_ITEM,    /* the next item of the plan */
    EVENT_CLIENT,  /* client `to` begins its next operation */
    EVENT_GIVE_UP, /* client `to` waits no longer for its reply */
    EVENT_WATCH,   /* watch `to` checks its progress */
    EVENT_KIND_END,

    /* no events, but inputs for a member (struct input) like those above */
    INPUT_HAND_OVER = EVENT_KIND_END,
    INPUT_SUBMIT,
    INPUT_OPEN,
    INPUT_CLOSE,
};

struct event {
    uint64_t at_us, sequence;
    enum event_kind kind;
    uint32_t from, to;
    uint64_t life;           /* number of the receiving process; 0 = any */
    uint64_t token;          /* number of the stream, attempt or watch */
    uint64_t from_id, to_id; /* the members' ids when the event was made */
    struct buf *body;
};

struct events {
    struct event *heap; /* owned */
    size_t n, cap;
    uint64_t sequence;
};

/* ---- the durable part of a member's log, read from its disk at each sync ---- */

enum { VIEW_FILES_MAX = 64 };

struct view_file {
    uint64_t number, salt, at; /* the next record begins at byte `at` */
};

struct disk_view {
    uint64_t term, vote;
    bool repairing;
    uint64_t base, base_term; /* index and term of the entry before the first */
    uint64_t reset_at;        /* index of a snapshot which replaced the log since the last check */
    uint64_t *terms;          /* owned; [i] = term of entry base + 1 + i */
    size_t n, cap;
    uint32_t epoch;
    struct view_file files[VIEW_FILES_MAX];
    size_t n_files;
};

struct member;
void view_deinit(struct disk_view *v);
/* Copies the entries of v, not its term and vote. Frees the old content of ret. */
void view_copy_entries(const struct disk_view *v, struct disk_view *ret);
/* A process has opened m's disk: takes over its log as durable. */
void view_open(struct member *m);
static inline uint64_t view_last(const struct disk_view *v)
{
    return v->base + v->n;
}
/* 0 when v does not contain the entry. */
uint64_t view_term_of(const struct disk_view *v, uint64_t index);
/* The newest durable term: from the record of term and vote, or from the last entry. */
uint64_t view_hard_term(const struct disk_view *v);

/* ---- members ---- */

enum member_state {
    MEMBER_DOWN,
    MEMBER_UP,
    MEMBER_REFUSED, /* it found damage made by a fault, and never starts again */
};

struct member {
    struct world *w;
    uint32_t i;
    char name[8];
    uint64_t id, incarnation; /* id 0: it has not joined a cluster yet */
    bool joins;               /* its disk was empty when the cluster existed already */
    bool removed;             /* it has stopped, because it was removed or was never added */
    struct members cluster;   /* owned: --initial-cluster of its last start */
    enum member_state state;
    uint64_t life;         /* counts processes */
    struct store *replica; /* NULL while no process runs */
    struct replica_env env;
    struct chance chance;
    struct wal_mem *mem, *image; /* owned */
    struct disk_view view, lost; /* of its disk now, and of its disk before the damage */
    bool turn_due, disk_due, stopping;
    bool may_refuse;   /* its disk was full or failed once, and may refuse a write */
    size_t disk_takes; /* number of queued requests in the present write */
    bool dying;        /* its process is being ended: ignore its messages and replies */
    bool damaged;      /* its disk lost or changed durable bytes, and it is not repaired yet */
    bool repairing;    /* it has noticed the damage */
    bool forgot;       /* a fault emptied its disk: the other members refuse it */
    uint64_t paused_until, hung_until, slow_until, slow_factor;
    uint64_t clock_permille;

    /* check.c */
    uint64_t *votes; /* owned; [term] = id of the candidate it voted for */
    size_t votes_cap;
    uint64_t checked_commit, checked_applied, max_term;
    uint64_t checked_conf;       /* entry of its newest configuration at the last check */
    struct raft_entry_id acked;  /* the last entry acknowledged to a leader */
    struct raft_entry_id stable; /* the last entry reported as durable by its log */
    bool vouched; /* it was stopped cleanly: its log states how far it was durable, so damage cannot
                   * pass for a torn write */
    int64_t revision;
    struct watcher observer;
};

/* ---- links ---- */

struct stream {
    bool open, paused, full;
    uint64_t life; /* counts the streams of this link */
    size_t on_way;
    uint64_t last_us;
    uint64_t cut_after; /* a fault cuts the stream after this many bytes; 0 = never */
    struct list held;   /* struct held_frame: arrived while the receiver paused */
};

struct held_frame {
    struct list link;
    struct buf *body;
};

struct link {
    unsigned cuts; /* number of faults cutting it now */
    bool met;      /* the sender has heard from the receiver, and may dial it without finding it in
                    * its member table */
    uint64_t mean_us, last_us, up_since_us, clogged_until;
    uint64_t lag_us, lagged_until;
    uint64_t busy_until; /* with link_bytes: the last frame has left by then */
    struct stream stream;
};

/* ---- clients and watches ---- */

struct listing;

struct attempt {
    struct store_call call;
    struct world *w; /* NULL: the client has given up */
    uint32_t client, member;
    uint64_t number; /* of the call in the history */
    enum item_kind kind;
    char key[16], *value;    /* owned */
    struct listing *listing; /* owned; NULL unless it reads all keys */
    struct compare compare;
    struct txn_op op;
};

struct client {
    uint32_t member; /* sends its calls there */
    struct attempt *attempt;
    uint64_t life; /* counts attempts */
    int64_t lease, seen_revision;
    bool last_ok;              /* its last call succeeded */
    int64_t mod[SIM_KEYS_MAX]; /* each key's mod_revision, as last seen */
    struct list todo;          /* struct todo */
};

struct todo {
    struct list link;
    struct item item;
};

struct watch {
    struct world *w;
    bool wanted, added, stalled;
    uint32_t member;
    uint64_t life, until_us;
    uint64_t key;
    char text[16];
    size_t number; /* of the watch in the history */
    int64_t next_revision;
    struct watcher watcher;
    struct history_change *changes; /* in `arena`: the parts of a revision so far */
    size_t n_changes;
    struct arena arena;
};

/* ---- changes of the members ---- */

enum { SIM_CHANGES_MAX = 4, SIM_GONE_MAX = 64 };

struct change {
    struct store_call call;
    struct world *w; /* NULL: its member died with the call */
    uint32_t via;
    size_t place; /* in world.changes */
    enum item_kind kind;
    char text[2][24];
    const char *urls[2];
};

/* ---- facts about the cluster, for check.c ---- */

struct committed {
    uint64_t term, hash;
    uint64_t conf_hash;  /* of the configuration with this entry applied */
    uint64_t by_term;    /* term of the committing leader */
    uint64_t state_hash; /* of the keyspace after this entry; 0 = not known yet */
};

struct known {
    uint64_t term, index, hash; /* of an entry sent by a leader; term 0 = free slot */
};

struct truth {
    struct history_change *list; /* owned, with their bytes */
    size_t n, cap;
    uint64_t *at; /* owned: [revision] = number of its first change */
    size_t at_cap;
    int64_t revision; /* newest */
};

#define SIM_COUNTS(X)                                                                              \
    X(frames)                                                                                      \
    X(frames_lost)                                                                                 \
    X(frames_repeated)                                                                             \
    X(ticks)                                                                                       \
    X(turns)                                                                                       \
    X(writes)                                                                                      \
    X(calls)                                                                                       \
    X(reads)                                                                                       \
    X(unknown)                                                                                     \
    X(watch_events)                                                                                \
    X(locks_granted)                                                                               \
    X(lock_waits)                                                                                  \
    X(elections)                                                                                   \
    X(fatals)                                                                                      \
    X(refusals)                                                                                    \
    X(repaired)                                                                                    \
    X(entries_committed)                                                                           \
    X(converged_ms)                                                                                \
    X(changes_refused)                                                                             \
    X(changes_committed)                                                                           \
    X(parts)                                                                                       \
    X(joined)                                                                                      \
    X(stopped_removed)                                                                             \
    X(came_back_removed)

struct counts {
#define X(name) uint64_t name;
    SIM_COUNTS(X)
#undef X
    uint64_t items[ITEM_END]; /* faults and operations with an effect */
};

enum phase { PHASE_LOAD, PHASE_HEALING, PHASE_OVER };

struct world {
    const struct plan *plan;
    struct settings set;
    enum phase phase;
    uint64_t now_us, steps, hash;
    struct events events;
    size_t next_item;
    struct chance net, disk;
    struct member members[SIM_MEMBERS_MAX];
    size_t n, chosen;
    struct link links[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX];
    uint64_t filtered_until[RAFT_MSG_TYPE_END];
    struct members founders;
    struct change *changes[SIM_CHANGES_MAX];
    struct raft_conf conf;       /* the newest committed configuration… */
    uint64_t conf_index;         /* …and its entry */
    uint64_t gone[SIM_GONE_MAX]; /* ids of members removed, or never to be added */
    size_t n_gone;
    struct client clients[SIM_CLIENTS_MAX];
    struct watch watches[SIM_WATCHES_MAX];
    struct lockers *lockers; /* owned */
    struct history *history;
    uint64_t values; /* counts the values written: each is unique */

    /* check.c */
    uint64_t *leaders; /* owned; [term] = id of its leader */
    size_t leaders_cap;
    struct committed *log; /* owned; [index] */
    size_t log_cap;
    uint64_t commit;
    struct known *known; /* owned; hash table of known_cap slots, a power of two */
    size_t known_n, known_cap;
    struct truth truth;

    struct counts counts;
    bool trace;
    struct member *inside; /* member running the product's code now; NULL = none */
    jmp_buf inside_env, fail_env;
    char fatal[512];
    struct strbuf failure;
};

/* ---- world.c ---- */

struct outcome {
    bool failed;
    char failure[768];
    uint64_t hash, steps, virtual_us;
    struct counts counts;
};
void world_run(const struct plan *plan, bool trace, struct outcome *ret);
/* A promise is broken: ends the run. The text begins with the name of the promise and a colon. */
_noreturn_ _printf_(2, 3) void world_fail(struct world *w, const char *fmt, ...);
_printf_(2, 3) void world_trace(struct world *w, const char *fmt, ...);
/* Adds word to the hash of the run. */
void world_mix(struct world *w, uint64_t word);
/* Adds an event. An event in the past happens now. */
void world_push(struct world *w, struct event e);
/* Runs all events up to at_us. */
void world_run_until(struct world *w, uint64_t at_us);

/* ---- member.c ---- */

void member_init(struct world *w, uint32_t i);
void member_deinit(struct member *m);
static inline bool member_is_up(const struct member *m)
{
    return m->state == MEMBER_UP;
}
/* Its process is dead, although its code still runs: ignore its messages and replies. */
static inline bool member_is_mute(const struct member *m)
{
    return m->dying || m->replica == NULL || wal_mem_is_dead(m->mem);
}
void member_start(struct member *m);
/* Gives a stopped member an empty disk and a new identity. */
void member_renew(struct member *m);
/* keep: how many percent of the unsynced writes survive, or WAL_MEM_KILL (wal_disk_mem.h). */
void member_crash(struct member *m, unsigned keep);
void member_stop(struct member *m);
/* An event for m's present process. */
void member_push(struct member *m, enum event_kind kind, uint64_t at_us);
/* Plans its next heartbeat, by its own clock. */
void member_push_tick(struct member *m);

struct input {
    enum event_kind kind;
    uint64_t from;
    struct bytes body;
    struct store_call *call;
    const struct replica_options *options;
    struct err *err;
    int rc;
};
/* To call after a function of the replica was called directly: plans the next turn, if needed. */
void member_poke(struct member *m);
/* Runs the product's code with this input, then checks the member. False when its process ended. */
bool member_input(struct member *m, struct input *in);

/* ---- net.c ---- */

void net_init(struct world *w);
void net_deinit(struct world *w);
void net_bind(struct member *m); /* sets the network functions of its replica_env */
void net_deliver(struct world *w, struct event *e);
void net_on_gone(struct world *w, uint32_t member, bool silent);
/* Drops all frames on their way from or to the member. */
void net_purge(struct world *w, uint32_t member);
/* m connects to the other members. Members aware of m's removal refuse it, and members that do not
 * know m. */
void net_dial(struct world *w, struct member *m);
void net_reset(struct world *w, uint32_t from, uint32_t to);
/* Ends all faults of the network. Mean latencies are calm_us at most from now on. */
void net_heal(struct world *w, uint64_t calm_us);

/* ---- operator.c ---- */

/* Before m starts: sets its initial cluster. False when no member lists m: it cannot join. */
bool operator_prepare(struct member *m);
/* replica_options.join. */
int operator_on_join(void *data, const struct members *founders, const struct store_member *self,
    struct members_answer *ret, struct err *reterr);
/* Carries out a membership change. Returns false when it has no effect, or none yet. */
bool operator_do(struct world *w, const struct item *x);
bool operator_is_idle(const struct world *w);
/* Could a requested change of the members still be committed? */
bool operator_may_change(const struct world *w);
void operator_on_gone(struct world *w, const struct member *m);
/* m has learned of its removal, and stops. */
void operator_removed(struct member *m);
/* Starts the members listed in a member table, but never started before. */
void operator_start_listed(struct world *w);
/* The machine of a member; w->n when there is none. */
size_t operator_slot(const struct world *w, uint64_t id);
/* Was this member removed? */
bool operator_is_gone(const struct world *w, uint64_t id);

/* ---- fault.c, damage.c, client.c, watch.c ---- */

void fault_do(struct world *w, const struct item *x);
/* Damages m's disk. False when Decree does not promise to survive it, or when nothing changed. */
bool damage_do(struct member *m, const struct item *x);
/* The member named by an item's argument: a number, or SIM_CHOSEN + k. */
static inline uint32_t member_named(const struct world *w, uint64_t name)
{
    return (uint32_t)(name < SIM_CHOSEN ? name % w->n : (w->chosen + name - SIM_CHOSEN) % w->n);
}
void clients_init(struct world *w);
void clients_deinit(struct world *w);
void client_do(struct world *w, const struct item *x);
void client_step(struct world *w, const struct event *e);
void client_give_up(struct world *w, const struct event *e);
/* m's process ended: the outcome of its open calls is unknown. */
void clients_on_gone(struct world *w, const struct member *m);
bool clients_are_idle(const struct world *w);

/* listing.c: a read of all keys */
void listing_ask(struct attempt *a, bool in_txn);
uint64_t listing_begin(struct attempt *a); /* returns its number in the history */
void listing_last(struct attempt *a, const struct store_reply *reply);
void listing_end(struct attempt *a, const struct history_reply *reply);
void listing_free(struct listing *l);

void watch_do(struct world *w, const struct item *x);
void watch_step(struct world *w, const struct event *e);
void watches_on_gone(struct world *w, const struct member *m);
/* The number of watches still waiting for events. */
size_t watches_behind(struct world *w);
/* Tells the verdict: by now every watch must have got all events. */
void watches_settle(struct world *w);

/* ---- locker.c ---- */

struct lockers *lockers_new(void);
void lockers_free(struct lockers *l);
void locker_do(struct world *w, const struct item *item);
void lockers_on_gone(struct world *w, const struct member *m);
bool lockers_are_idle(const struct world *w);
/* Is this a key of the lock's queue? */
bool lockers_own(struct bytes key);
/* A new change of the truth. */
void lockers_on_change(struct world *w, const struct watch_event *e);
void lockers_judge(struct world *w);

/* ---- check.c ---- */

void check_deinit(struct world *w);
/* m's process has opened its disk: is everything durable still there? */
void check_opened(struct member *m);
/* After each step of m. */
void check_member(struct member *m);
/* Before m sends body to member `to`. */
void check_frame(struct member *m, uint32_t to, struct bytes body);
/* At the end: the members in mask (bits) have equal keyspaces and configurations. */
void check_equal(struct world *w, uint64_t mask);

/* ---- truth.c ---- */

/* From now on m's changes are compared with the truth, and new changes become part of it. */
void truth_observe(struct member *m);
void truth_deinit(struct truth *t);
struct history_change change_of(const struct watch_event *e);

/* ---- end.c ---- */

void end_run(struct world *w);

#endif
