/* A replica: one member's state machine. It joins raft, the log and the keyspace, and has no event
 * loop.
 *
 *     calls (store.h), frames, ticks, disk results --> replica_turn --> log writes, frames, replies
 *
 * Clock, random numbers and links come from `struct replica_env`, so the node (store/node) and the
 * simulator run the same code. All functions run on one thread.
 *
 * The owner first passes on all input (calls, frames, replica_disk, replica_tick), then calls
 * replica_turn once. The turn proposes all new writes as one batch, starts the log write and the
 * messages to other members together, applies committed entries and answers calls. */
#ifndef DECREE_STORE_REPLICA_REPLICA_H
#define DECREE_STORE_REPLICA_REPLICA_H

#include "buf.h"
#include "err.h"
#include "members.h"
#include "raft.h"
#include "retention.h"
#include "store.h"

struct entry;
struct mvcc;
struct mvcc_change;
struct wal_disk;

/* The new address of a member. Valid during the tick or the turn. */
struct replica_place {
    const char *host;
    uint16_t port;
    const char *urls; /* untrusted: the URLs that the member wants in the list, comma-separated */
};

/* Sees the effects of entries, for the journal, and must not change the replica. After a start it
 * sees all entries behind the snapshot again. It never sees the entries inside a snapshot. */
struct replica_observer {
    /* Milliseconds since 1970. New entries carry this time to all members. */
    uint64_t (*wall_ms)(void *data);
    /* Entries from this index on follow. Only here the observer may read the keyspace. */
    void (*begin)(void *data, uint64_t index, struct mvcc *keyspace);
    /* The entry at this index changes a key, or has changed users and rights, or the members. */
    void (*key)(void *data, uint64_t index, const struct entry *e, const struct mvcc_change *c);
    void (*auth)(void *data, uint64_t index, const struct entry *e);
    void (*members)(void *data, uint64_t index, const struct members *now);
    /* Ends each entry, with or without an effect. */
    void (*applied)(void *data, uint64_t index);
};

/* The replica's environment. Each function gets `data`. */
struct replica_env {
    void *data;
    /* Milliseconds of a clock that never goes back, and also runs while the machine is
     * suspended. */
    uint64_t (*now_ms)(void *data);
    uint64_t (*random)(void *data);
    /* There is work: call replica_turn in this iteration of the loop, after all input. */
    void (*wake)(void *data);

    /* Sends a frame in parts to a member, and takes its own references to them. The link may drop a
     * frame, and then calls replica_unreachable. flush: the turn has sent its last frame. */
    void (*send)(void *data, uint64_t to, struct buf *const *parts, size_t n_parts);
    void (*flush)(void *data);
    /* Has the link to `peer` been up without a break since this time? */
    bool (*connected_since)(void *data, uint64_t peer, uint64_t since_ms);
    /* Is `peer` reached at another address than the list has, while the listed ones do not work?
     * For the own id: do the options name other URLs than the list? Then only `urls` is set. */
    bool (*moved_to)(void *data, uint64_t peer, struct replica_place *ret);

    /* A stream carries a snapshot to a member. Each member has one at a time. open:
     * replica_stream_ready or replica_stream_down follows later. send: returns false if the next
     * frame has to wait for replica_stream_ready. close: ends all calls for this stream. */
    void (*stream_open)(void *data, uint64_t to);
    bool (*stream_send)(void *data, uint64_t to, struct buf *frame_consume);
    void (*stream_close)(void *data, uint64_t to);
    /* The incoming stream of a member: sends its only answer, and continues it after
     * REPLICA_STREAM_PAUSE. */
    void (*stream_answer)(void *data, uint64_t from, struct buf *frame_consume);
    void (*stream_resume)(void *data, uint64_t from);

    /* Fills in the figures of the node: peers, vitals and loop_iterations. */
    void (*metrics)(void *data, struct store_metrics *ret);
    /* replica_links has changed. */
    void (*members_changed)(void *data);
    const struct replica_observer *observer; /* NULL: none, and entries carry no time */
};

struct replica_options {
    const char *name;
    const char *data_dir;
    const struct members *founders; /* of a new cluster, including this member; NULL: not given */
    const char *token;              /* must be equal to the token on disk; NULL: not given */
    bool existing;                  /* join the cluster of the founders, do not found it */
    /* Asks the members at the founders' addresses for the list of members, and blocks. Takes the
     * first agreed answer, or else the newest. Returns 0, and the replica owns *ret; or a code with
     * a text. */
    int (*join)(void *data, const struct members *founders, const struct store_member *self,
        struct members_answer *ret, struct err *reterr);
    void *join_data;
    bool force_new_cluster;       /* remove all other members, see force_new_cluster.h */
    const char *const *peer_urls; /* of this member; must be equal to the founders' list */
    size_t n_peer_urls;
    const char *const *client_urls;
    size_t n_client_urls;
    unsigned heartbeat_ms, election_ticks;
    uint64_t snapshot_count, snapshot_keep;
    bool snapshot_by_size; /* a large store takes fewer snapshots than snapshot_count says */
    uint64_t quota_bytes;
    struct retention_rule retention; /* of history */
    /* options of the log */
    size_t segment_bytes;
    struct wal_disk *disk;
    void (*disk_wake)(void *data);
    void *disk_wake_data;
};

/* Opens the data directory, recovers its state, and founds or checks the cluster. Borrows the
 * options during the call, and env until replica_close. reterr names the problem and the place. */
int replica_open(const struct replica_options *options, const struct replica_env *env,
    struct store **ret, struct err *reterr);
/* Hands leadership to the member with most of the log. A leader does so before it stops, to save
 * the others an election timeout. Returns true if a transfer has begun; it is over when
 * replica_leads_now returns false. */
bool replica_hand_over(struct store *s);
bool replica_leads_now(const struct store *s);
/* Answers all present and future calls with DECREE_ESTOPPED. */
void replica_stop(struct store *s);
/* Frees a stopped replica, after the current write to the disk. Returns NULL. */
struct store *replica_close(struct store *s);

/* Was the data directory new? */
bool replica_is_new(const struct store *s);
/* Is --force-new-cluster under way? Its entry is not durable yet. */
bool replica_is_forcing(const struct store *s);
/* Sets the incarnation of the data directory, never 0. Call it once, before the first
 * replica_tick. */
void replica_set_incarnation(struct store *s, uint64_t incarnation);

/* Is there work for a turn? */
bool replica_is_dirty(const struct store *s);
/* Does a turn. Returns true if there is more work, which needs no further input. */
bool replica_turn(struct store *s);
/* One heartbeat interval has passed. */
void replica_tick(struct store *s);
/* Takes the results of the log's thread. */
void replica_disk(struct store *s);

/* Takes a frame from a member. The link has proved its identity; the body is untrusted. whole:
 * NULL, or a buffer that contains the body, of which the log may keep a reference. */
void replica_frame(struct store *s, uint64_t from, struct bytes body, struct buf *whole);
/* Frames to this member were dropped, or the link to it broke. */
void replica_unreachable(struct store *s, uint64_t peer);
/* The link from this member is gone. */
void replica_link_lost(struct store *s, uint64_t peer);
/* Further bytes of an incomplete frame have come from this member. */
void replica_frame_arriving(struct store *s, uint64_t from);

/* Streams this member sends. */
void replica_stream_ready(struct store *s, uint64_t to); /* open, or drained */
void replica_stream_reply(struct store *s, uint64_t to, struct bytes body);
void replica_stream_down(struct store *s, uint64_t to, const char *why);

/* Streams this member receives. */
enum { REPLICA_STREAM_GO = 0, REPLICA_STREAM_PAUSE = 1, REPLICA_STREAM_CUT = -1 };
int replica_stream_frame(struct store *s, uint64_t from, struct bytes body);
void replica_stream_cut(struct store *s, uint64_t from);

uint64_t replica_id(const struct store *s);
uint64_t replica_incarnation(const struct store *s);
uint64_t replica_cluster_id(const struct store *s);
/* The members as applied here. Valid until the next replica_turn or replica_disk, which may install
 * a snapshot. */
const struct members *replica_members(const struct store *s);
/* The members to connect with. Beside the applied members these are new members of an uncommitted
 * change in the log, and members named by others when this member joined. env->members_changed
 * reports changes. */
const struct members *replica_links(const struct store *s);
/* Does the newest configuration in the log have a single member? It need not be applied yet. */
bool replica_is_alone(const struct store *s);
/* Has this member applied its own removal? Then it must stop, and never start again. */
bool replica_was_removed(const struct store *s);
/* The last entry in the log. */
struct raft_entry_id replica_position(const struct store *s);
/* Does a log which ends at this position contain all that is applied here? Only then can its member
 * know that this member was removed or replaced. */
bool replica_is_behind(const struct store *s, struct raft_entry_id position);
/* An unknown process says that this member has the given incarnation; 0: it names none. Is the
 * process a member from a newer configuration? Only members know incarnations. A member that has
 * not published its incarnation yet, new or a founder, accepts 0: a newer leader cannot know it. */
bool replica_is_known_by(const struct store *s, uint64_t incarnation);
/* Appends the answer to a new member's question for the list of members. agreed: a linearizable
 * read has just succeeded here. Returns false if this member is joining itself, and knows the list
 * only from other members. */
bool replica_join_answer(const struct store *s, bool agreed, struct strbuf *out);
/* The hash of the keyspace. For tests. */
uint64_t replica_hash(const struct store *s);
uint64_t replica_applied(const struct store *s);
/* Index of the newest durable snapshot; 0: there is none. */
uint64_t replica_snapshot_index(const struct store *s);

#endif
