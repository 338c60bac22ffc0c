/* Raft consensus as a pure state machine:
 *
 *     event --raft_step--> state + effects --raft_take_update--> persist / send / apply / read
 *
 * It has no I/O, clock, random source or thread: time arrives as ticks, and every event brings a
 * random number. So the same events have the same effects, byte for byte.
 *
 * The caller steps all waiting events, then takes an update. It starts the update's persist batch
 * and messages together, and reports the completed batch as an event. It may do so several times in
 * a turn. Raft itself holds back each message that depends on a write (votes, acknowledgements)
 * until that write is durable, so the messages of an update may leave at once.
 *
 * Membership is part of the data model: a configuration lists voters and learners, and one type of
 * entry carries it. Pre-vote (thesis 9.6) and check-quorum (thesis 6.2) are always on.
 *
 * Comments cite these sources:
 *     paper        Ongaro, Ousterhout: In Search of an Understandable Consensus Algorithm
 *                  (extended version, 2014)
 *     thesis       Ongaro: Consensus: Bridging Theory and Practice (2014)
 *     Ongaro 2015  "bug in single-server membership changes", raft-dev list, 10 July 2015
 * Numbers such as R8 or F12 name traps and faults in tests/faults.md. */
#ifndef DECREE_STORE_RAFT_RAFT_H
#define DECREE_STORE_RAFT_RAFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "buf.h"

#define RAFT_NONE 0 /* no member, no vote, no leader: ids are never 0 */

/* Outcomes of raft_step. */
enum {
    RAFT_OK = 0,
    /* Proposal or read: no leader is known. Proposal: the leader is handing over leadership, or the
     * member that a forwarded proposal reached does not lead. Transfer: this member does not lead.
     */
    RAFT_NOT_LEADER = 1,
    /* Proposal: uncommitted bytes would pass uncommitted_bytes_max. */
    RAFT_BUSY = 2,
    /* Snapshot install: the log already holds the snapshot's entries, or a newer term has begun.
     * Keep state and log as they are. */
    RAFT_STALE = 3,
    /* Membership change: it changes more than one voter, or the previous change or every entry of
     * the leader's own term is still uncommitted (thesis 4.1, Ongaro 2015). Transfer: the target
     * cannot lead, because it is no voter or is under repair. */
    RAFT_REFUSED = 4,
};

struct raft_entry_id {
    uint64_t term;
    uint64_t index;
};

enum raft_entry_type {
    RAFT_ENTRY_NORMAL = 0, /* payload is the caller's; empty: the first entry of a new leader */
    RAFT_ENTRY_CONF = 1,   /* payload comes from raft_conf_encode */
};

struct raft_entry {
    struct raft_entry_id id; /* ignored in proposals: the leader assigns it */
    enum raft_entry_type type;
    struct buf *payload; /* never NULL; each holder of the entry owns a reference */
};

/* The memory for an entry, as the limits count it: an empty entry is not free. */
static inline size_t raft_entry_bytes(const struct raft_entry *e)
{
    decree_assert(e->payload->refs > 0);
    return e->payload->len + sizeof(*e);
}

/* ---- configuration ---- */

enum { RAFT_MEMBERS_MAX = 31 /* voters and learners; each voter more slows down every write */ };

struct raft_member {
    uint64_t id;
    bool learner;
};

struct raft_conf {
    struct raft_member members[RAFT_MEMBERS_MAX]; /* ascending ids */
    size_t n;
};

/* Appends the payload of a configuration entry to `out`: the members, then `context`, which raft
 * carries but never reads (names, URLs). */
void raft_conf_encode(const struct raft_conf *conf, struct bytes context, struct strbuf *out);
/* Returns 0 or DECREE_EBAD_REQUEST. ret_context may be NULL; it points into b. */
int raft_conf_decode(struct bytes b, struct raft_conf *ret, struct bytes *ret_context);
/* NULL if the configuration does not name this member. */
const struct raft_member *raft_conf_find(const struct raft_conf *conf, uint64_t id);

/* ---- messages ---- */

enum raft_msg_type {
    RAFT_MSG_VOTE = 1,
    RAFT_MSG_VOTE_REPLY,
    RAFT_MSG_PREVOTE,
    RAFT_MSG_PREVOTE_REPLY,
    RAFT_MSG_APPEND,
    RAFT_MSG_APPEND_REPLY,
    RAFT_MSG_HEARTBEAT,
    RAFT_MSG_HEARTBEAT_REPLY,
    RAFT_MSG_PROPOSE,    /* entries for the leader of `term`, from a follower */
    RAFT_MSG_READ,       /* a follower asks the leader for a read index */
    RAFT_MSG_READ_REPLY, /* the read index, or reject: ask again */
    RAFT_MSG_TIMEOUT_NOW,
    RAFT_MSG_REPAIR_ASK, /* raft_repair.c explains the repair messages */
    RAFT_MSG_REPAIR_REPLY,
    RAFT_MSG_REPAIR_GOAL,
    RAFT_MSG_REPAIR_DONE,
    RAFT_MSG_TYPE_END,
};

/* A message between two members. raft_msg.c lists the meaning of each field for each type. Messages
 * from the network are untrusted: any field may hold any value. raft_step ignores every message
 * that no correct member sends. */
struct raft_msg {
    enum raft_msg_type type;
    uint64_t from, to;
    uint64_t term;
    struct raft_entry_id prev; /* APPEND: entry before the first; votes: the candidate's last;
                                  HEARTBEAT: entry `index`, if its term is still known */
    uint64_t commit;
    uint64_t index;   /* replies: last matching entry, or the refused prev; reads: the read index;
                         HEARTBEAT: the receiver's last acknowledged entry; REPAIR_GOAL: the goal */
    uint64_t context; /* heartbeat: number of the read round (0 = none); reads: the asker's context;
                         repair: the session */
    bool reject;
    bool repairing; /* replies to a leader: the sender is under repair, context = its session */
    bool transfer;  /* vote request after a leadership transfer: ignores leases */
    struct raft_entry_id hint;        /* rejected APPEND: where the follower's log may match */
    const struct raft_entry *entries; /* APPEND, PROPOSE */
    size_t n_entries;
};

/* ---- events ---- */

enum raft_event_type {
    RAFT_EV_TICK,        /* one heartbeat interval has passed */
    RAFT_EV_MSG,         /* msg has arrived; it is borrowed, raft takes references on payloads */
    RAFT_EV_PROPOSE,     /* append these entries, or forward them to the leader */
    RAFT_EV_READ,        /* return a linearizable read index under `context` */
    RAFT_EV_ASK_ALL,     /* leader: find out now which members answer (raft_progress.answers) */
    RAFT_EV_PERSISTED,   /* the batch `seq` and all batches before it are durable */
    RAFT_EV_APPLIED,     /* entries up to `index` have been applied */
    RAFT_EV_UNREACHABLE, /* a send to `peer` failed */
    RAFT_EV_LINK_LOST,   /* `peer` closed or reset the connection on which it sends */
    RAFT_EV_ARRIVING,    /* further bytes of an incomplete message have come from `peer` */
    RAFT_EV_SNAPSHOT_STATUS,  /* a snapshot stream to `peer` ended; ok: it now has `index` */
    RAFT_EV_SNAPSHOT_INSTALL, /* a received snapshot is durable on this disk: continue from it */
    RAFT_EV_TRANSFER,         /* hand leadership over to `peer` */
    RAFT_EV_CAMPAIGN,         /* start an election now (a lone member at its start; tests) */
};

struct raft_event {
    enum raft_event_type type;
    uint32_t random; /* a fresh random number in every event: election timeouts are drawn from it */
    union {
        const struct raft_msg *msg;
        struct {
            const struct raft_entry *list;
            size_t n;
        } propose;
        uint64_t context; /* READ: not 0 and never used before, not even before a restart */
        uint64_t seq;     /* PERSISTED */
        uint64_t index;   /* APPLIED */
        uint64_t peer;    /* UNREACHABLE, LINK_LOST, ARRIVING, TRANSFER */
        struct {
            uint64_t peer, index;
            bool ok;
        } snapshot_status;
        struct {
            struct raft_entry_id id;
            const struct raft_conf *conf;
            uint64_t from, term; /* sender of the snapshot, and its term as leader */
        } install;
    };
};

/* ---- effects ---- */

/* A batch to write in this order: term and vote if they changed, then the entries, which replace
 * everything in the log from the first entry's index on. Report RAFT_EV_PERSISTED when the batch is
 * durable. */
struct raft_persist {
    uint64_t seq; /* 0 = nothing to write; else the previous batch's seq + 1 */
    bool hard_changed;
    uint64_t term, vote;
    bool repairing; /* in one record with term and vote: a crash must not separate them (R2) */
    const struct raft_entry *entries;
    size_t n_entries;
};

struct raft_read_result {
    uint64_t context;
    uint64_t index; /* serve the read when applied >= index */
    bool failed;    /* leadership was lost or not proven: ask again under a fresh context */
};

/* All pointers stay valid until the next raft_step or raft_take_update. To keep an entry longer
 * (the log writer, a link), take a reference on its payload. */
struct raft_update {
    struct raft_persist persist;
    const struct raft_msg *msgs;
    size_t n_msgs;
    uint64_t commit; /* apply every entry up to here; raft_entries() returns them */
    const struct raft_read_result *reads;
    size_t n_reads;
    uint64_t send_snapshot_to[RAFT_MEMBERS_MAX]; /* start a snapshot stream to these members */
    size_t n_send_snapshot;
    bool status_changed; /* role, leader, term or repairing differ from the last update */
};

/* ---- the machine ---- */

enum raft_role { RAFT_FOLLOWER, RAFT_PRECANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

struct raft_options {
    uint64_t id;
    unsigned election_ticks;      /* silent ticks after which a follower gives up its leader */
    unsigned first_ticks;         /* the same after the start; 0: election_ticks */
    unsigned inflight_msgs_max;   /* appends on their way to one follower, and ... */
    size_t inflight_bytes_max;    /* ... their bytes: bounds the memory for a stalled follower */
    size_t entry_bytes_min;       /* a smaller entry counts as this in appends and in flight */
    size_t append_bytes_max;      /* the limit for one append: large messages delay heartbeats */
    size_t uncommitted_bytes_max; /* proposed and not ready to apply: bounds the memory of a leader
                                     that is isolated or writes slowly */
};

/* The state found on disk: term and vote, the snapshot's last entry and configuration (all zero if
 * there is no snapshot), and the log behind it. If a member under repair has lost its snapshot,
 * snapshot_conf may come from the operator instead. */
struct raft_restore {
    uint64_t term, vote;
    bool repairing;   /* the disk lost durable data: see raft_repair.c */
    uint64_t session; /* random: repair sessions count on from here and must never repeat, in no
                         earlier or later life of this member */
    struct raft_entry_id snapshot;
    struct raft_conf snapshot_conf;
    const struct raft_entry *entries; /* borrowed; raft takes references on payloads */
    size_t n_entries;
    uint64_t commit; /* entries up to here are known to be committed; 0 is always right */
};

struct raft;

/* Returns 0 with a new machine, or DECREE_ECORRUPT if the restored state contradicts itself: a gap,
 * falling terms, an unreadable configuration entry. Options are copied. */
int raft_new(
    const struct raft_options *options, const struct raft_restore *restore, struct raft **ret);
struct raft *raft_free(struct raft *r);

/* Takes in an event. Returns RAFT_OK or another outcome above; a message with forwarded proposals
 * has the outcome of a proposal. */
int raft_step(struct raft *r, const struct raft_event *event);
/* Returns the effects of all steps since the last call. */
void raft_take_update(struct raft *r, struct raft_update *ret);

struct raft_status {
    uint64_t id, term, leader; /* leader is RAFT_NONE when unknown */
    enum raft_role role;
    uint64_t commit, applied, last_index, first_index;
    uint64_t stable;     /* last index known to be durable on this disk */
    unsigned disk_ticks; /* ticks since the disk completed a write, while another is under way */
    bool lease_proven;   /* leader: a majority answered within the last election timeout */
    bool handing_over;   /* leader: refuses proposals until another member leads or time is up */
    bool repairing;
    struct {                    /* while repairing */
        uint64_t goal;          /* index to reach; 0 = the leader has not sent it yet */
        uint64_t silent;        /* a silent voter; RAFT_NONE = all have answered */
        size_t damaged, voters; /* voters under repair, this member included; all voters */
    } repair;
};
void raft_status(const struct raft *r, struct raft_status *ret);

struct raft_progress {
    uint64_t id;
    bool learner;
    enum { RAFT_PROBE, RAFT_REPLICATE, RAFT_SNAPSHOT } state;
    uint64_t match, next;
    size_t inflight_msgs;
    bool recent_active; /* has answered within the last election timeout */
    bool answers;       /* has answered since the last RAFT_EV_ASK_ALL, and is not under repair */
    bool repairing;
};
/* The leader's view of the other members. Returns how many it wrote to ret: 0 on a follower. */
size_t raft_progress(const struct raft *r, struct raft_progress ret[RAFT_MEMBERS_MAX]);

/* The configuration in force: the newest in the log, committed or not (thesis 4.1). */
const struct raft_conf *raft_conf(const struct raft *r);
/* The index of its entry, which compaction may have removed from the log. */
uint64_t raft_conf_index(const struct raft *r);
/* The configuration as of `index`, which must not be below the last compaction. A snapshot at
 * `index` carries this configuration and not the one in force, which may still be undone (R8).
 * Valid until the next call that changes r. */
const struct raft_conf *raft_conf_at(const struct raft *r, uint64_t index);

/* Entries [from, to] of the log in memory; both must lie in [first_index, last_index]. Valid until
 * the next raft_step or raft_take_update. */
const struct raft_entry *raft_entries(const struct raft *r, uint64_t from, uint64_t to);
/* The term of the entry at `index`, 0 if unknown. The entry before first_index is still known. */
uint64_t raft_term_of(const struct raft *r, uint64_t index);

/* Forgets the entries below keep_from. The caller has a durable snapshot at `index`, which must be
 * applied; keep_from may be up to index + 1, or lower for the sake of followers a little behind. */
void raft_compact(struct raft *r, uint64_t index, uint64_t keep_from);

/* The first entry of a new cluster, index 1 of term 1. Each founding member writes the same bytes
 * before its first start. The payload comes from raft_conf_encode; no reference is taken. */
struct raft_entry raft_bootstrap_entry(struct buf *payload);

#endif
