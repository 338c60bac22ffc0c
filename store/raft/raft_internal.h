/* Shared by the source files of raft. Only they and their tests include this header.
 *
 * raft_step changes state and sends almost nothing. raft_take_update then derives the consequences
 * once: appends, heartbeats, acknowledgements, the commit index, read rounds, the persist batch. A
 * turn of many events thus costs one message per follower, one count of the quorum and one read
 * round. */
#ifndef DECREE_STORE_RAFT_INTERNAL_H
#define DECREE_STORE_RAFT_INTERNAL_H

#include "raft.h"

/* ---- raft_log.c: the entries in memory ---- */

struct raft_log {
    struct raft_entry *slots; /* owned, with a reference on each payload in [dead, head + n) */
    size_t dead;              /* [dead, head) was compacted and is released by raft_log_reap */
    size_t head, n, cap;
    struct raft_entry_id before; /* the entry before the first: the snapshot's last, or {0, 0} */
};

void raft_log_init(struct raft_log *l, struct raft_entry_id before);
void raft_log_deinit(struct raft_log *l);
static inline uint64_t raft_log_first(const struct raft_log *l)
{
    decree_assert((l->before.index == 0) == (l->before.term == 0));
    return l->before.index + 1;
}
static inline uint64_t raft_log_last(const struct raft_log *l)
{
    decree_assert(l->head + l->n <= l->cap);
    return l->before.index + l->n;
}
/* index must lie in [first, last]. */
static inline struct raft_entry *raft_log_at(const struct raft_log *l, uint64_t index)
{
    decree_assert(index > l->before.index && index <= raft_log_last(l));
    return &l->slots[l->head + (size_t)(index - l->before.index - 1)];
}
/* The term of the entry at index, `before` included; 0 if the log does not know it. */
uint64_t raft_log_term(const struct raft_log *l, uint64_t index);
struct raft_entry_id raft_log_last_id(const struct raft_log *l);
/* Does the log hold the entry id, or is id `before`? */
bool raft_log_has(const struct raft_log *l, struct raft_entry_id id);
/* Takes its own reference on the payload. e->id.index must be last + 1. */
void raft_log_append(struct raft_log *l, const struct raft_entry *e);
/* Drops the entries from index on; index must lie in [first, last]. */
void raft_log_truncate(struct raft_log *l, uint64_t index);
/* Forgets the entries below keep_from (in [first, last + 1]). Their payloads stay until
 * raft_log_reap, because the last update may point to them. */
void raft_log_compact(struct raft_log *l, uint64_t keep_from);
void raft_log_reap(struct raft_log *l);
/* Forgets all entries; the next entry has index before.index + 1. */
void raft_log_reset(struct raft_log *l, struct raft_entry_id before);
/* The last place at or below id.index with a term of at most id.term, and at lowest `before`. A log
 * with the entry id can match this log up to there and no further. */
struct raft_entry_id raft_log_find(const struct raft_log *l, struct raft_entry_id id);

/* ---- raft_stable.c: the durable part of the log, durable term and vote ---- */

struct raft_stable {
    uint64_t index;         /* entries up to here are durable as the log has them */
    uint64_t handed;        /* entries up to here were handed out to be written */
    uint64_t seq, done;     /* last batch handed out; last durable batch */
    uint64_t hard_seq;      /* the batch with the newest term and vote */
    bool hard_dirty;        /* term or vote changed since that batch */
    unsigned stalled_ticks; /* ticks since a batch was last done, while another is under way */
    uint64_t *lasts;        /* owned, never falling: when batch done + 1 + i is durable, entries up
                               to lasts[i] are durable as the log has them */
    size_t cap;
};

void raft_stable_init(struct raft_stable *s, uint64_t last);
void raft_stable_deinit(struct raft_stable *s);
/* The number of batches under way. */
static inline size_t raft_stable_pending(const struct raft_stable *s)
{
    decree_assert(s->done <= s->seq);
    return (size_t)(s->seq - s->done);
}
/* Is the current term or vote not durable yet? Until it is, no message may depend on it. */
static inline bool raft_stable_hard_pending(const struct raft_stable *s)
{
    decree_assert(s->hard_seq <= s->seq);
    return s->hard_dirty || s->hard_seq > s->done;
}
/* The log was cut at index: older batches no longer vouch for entries from index on. */
void raft_stable_truncate(struct raft_stable *s, uint64_t index);
/* A durable snapshot at index has replaced the log. */
void raft_stable_reset(struct raft_stable *s, uint64_t index);
/* Begins the next batch, for a log up to last. Returns its number, 0 if there is nothing to
 * write. */
uint64_t raft_stable_take(struct raft_stable *s, uint64_t last);
/* The batches up to seq are durable. */
void raft_stable_done(struct raft_stable *s, uint64_t seq);

/* ---- raft_conf.c: the configurations in the log; quorums ---- */

struct raft_conf_at {
    uint64_t index;
    struct raft_conf conf;
};

struct raft_confs {
    struct raft_conf_at *list; /* owned, by ascending index; list[0].index <= log.before.index */
    size_t n, cap;             /* n >= 1 */
};

void raft_confs_init(struct raft_confs *c, uint64_t index, const struct raft_conf *conf);
void raft_confs_deinit(struct raft_confs *c);
void raft_confs_push(struct raft_confs *c, uint64_t index, const struct raft_conf *conf);
/* Forgets the configurations from index on. */
void raft_confs_truncate(struct raft_confs *c, uint64_t index);
/* Keeps the newest configuration up to index and all later ones. No truncation can bring back the
 * rest. */
void raft_confs_compact(struct raft_confs *c, uint64_t index);
const struct raft_conf_at *raft_confs_last(const struct raft_confs *c);
const struct raft_conf *raft_confs_at(const struct raft_confs *c, uint64_t index);
/* The number of voters in exactly one of the two configurations. */
size_t raft_conf_voters_changed(const struct raft_conf *a, const struct raft_conf *b);

/* The highest value reached by a majority of the n values; 0 when n is 0. Reorders values. */
uint64_t raft_quorum_value(uint64_t *values, size_t n);
enum raft_vote { RAFT_VOTE_OPEN, RAFT_VOTE_WON, RAFT_VOTE_LOST };
enum raft_vote raft_quorum_vote(size_t voters, size_t granted, size_t rejected);

/* ---- raft_progress.c: the leader's view of each member ---- */

struct raft_inflight {
    uint64_t last; /* acknowledged as soon as this entry is */
    size_t bytes;
};

struct raft_window {
    struct raft_inflight *list; /* owned, oldest first; at most inflight_msgs_max */
    size_t n, cap;
    size_t bytes;
};

enum raft_ballot { RAFT_BALLOT_NONE, RAFT_BALLOT_GRANTED, RAFT_BALLOT_REJECTED };
enum raft_answer { RAFT_ANSWER_NONE, RAFT_ANSWER_INTACT, RAFT_ANSWER_REPAIRING };

struct raft_peer {
    uint64_t id;
    bool learner;
    enum raft_ballot ballot; /* its answer in the current election or pre-election */
    uint8_t state;           /* RAFT_PROBE, RAFT_REPLICATE, RAFT_SNAPSHOT */
    bool probe_sent; /* PROBE: an append is on its way; wait for its answer or a heartbeat's */
    bool ping;       /* REPLICATE: send an empty append to find out whether appends were lost */
    bool beat;       /* a heartbeat to this member is due */
    uint64_t match, next;
    uint64_t commit_sent;    /* highest commit index sent to it in an append */
    uint64_t arriving_at; /* tick of the last RAFT_EV_ARRIVING */
    uint64_t heard_at;       /* tick of its last answer in this leadership; 0 = never */
    uint64_t refused_at;     /* tick at which a snapshot stream to it last failed; 0 = never */
    unsigned n_refusals;     /* of a learner: such failures in a row, up to a limit */
    uint64_t read_ack;       /* newest read round confirmed by it */
    uint64_t repair;         /* leader: the session of its repair; 0 = not under repair */
    uint64_t goal;           /* the goal of its repair: the log's end when the leader heard of it */
    uint64_t goal_round;     /* the read round that proves the goal */
    enum raft_answer answer; /* to REPAIR_ASK, while this member is under repair */
    struct raft_window window;
};

struct raft;

/* Makes the peers equal to the members in force. Remaining members keep their progress. */
void raft_peers_rebuild(struct raft *r);
struct raft_peer *raft_peer_find(struct raft *r, uint64_t id);
/* Forgets all progress of the member; probing begins at next. */
void raft_peer_reset(struct raft_peer *p, uint64_t next);
/* Has the member answered within the last election timeout? */
bool raft_peer_is_recent(const struct raft *r, const struct raft_peer *p);
/* Has a majority of the voters, this member included, answered within the last election timeout? */
bool raft_peers_quorum_recent(const struct raft *r);
/* The same, but a member also counts while a long message from it is arriving. */
bool raft_peers_quorum_alive(const struct raft *r);
/* The highest index durable on a majority of the voters. */
uint64_t raft_peers_quorum_match(struct raft *r);
void raft_peers_flush(struct raft *r, struct raft_update *ret);
void raft_on_append_reply(struct raft *r, const struct raft_msg *m);
void raft_on_heartbeat_reply(struct raft *r, const struct raft_msg *m);
void raft_on_unreachable(struct raft *r, uint64_t peer);
void raft_on_snapshot_status(struct raft *r, uint64_t peer, uint64_t index, bool ok);

/* ---- raft_read.c: read indexes ---- */

struct raft_read {
    uint64_t context;
    uint64_t from;  /* the asking member; this member's own id for the caller's reads */
    uint64_t round; /* leader: the heartbeat round that proves the read */
    uint64_t index; /* leader: the commit index when that round began */
    uint64_t since; /* follower: tick at which the caller asked */
};

struct raft_reads {
    struct raft_read *list; /* owned; waiting reads, oldest first */
    size_t n, cap;
    size_t begun;   /* the first `begun` reads have a round (leader) or were sent (follower) */
    uint64_t nonce; /* number of the newest round */
    uint64_t asked; /* the round of the last RAFT_EV_ASK_ALL; 0 = none yet */
    struct raft_read_result *results; /* owned; for the next update */
    size_t n_results, results_cap;
};

int raft_on_read(struct raft *r, uint64_t context);
void raft_on_read_msg(struct raft *r, const struct raft_msg *m);
void raft_on_read_reply(struct raft *r, const struct raft_msg *m);
/* Fails all waiting reads, because leadership changed. */
void raft_reads_drop(struct raft *r);
void raft_reads_tick(struct raft *r);
/* Begins a round for the reads of this turn and answers the confirmed reads. */
void raft_reads_flush(struct raft *r);
/* Leader: begins a round without a read. */
void raft_ask_all(struct raft *r);
/* The newest round confirmed by a majority. */
uint64_t raft_reads_confirmed(const struct raft *r);
/* The round for the next heartbeats; 0 if nothing needs a round. */
uint64_t raft_reads_nonce(const struct raft *r);

/* ---- raft_msg.c: checks of incoming messages, outgoing messages ---- */

struct raft_outbox {
    struct raft_msg *msgs; /* owned; may leave with the next update */
    size_t n, cap;
    struct raft_msg *held; /* owned; wait until term and vote are durable */
    size_t n_held, held_cap;
    struct raft_entry *entries; /* owned, payloads referenced; of all PROPOSE messages, in order */
    size_t n_entries, entries_cap;
};

/* Forgets the messages of the last update. */
void raft_outbox_clear(struct raft_outbox *o);
/* Do the entries continue a log that ends at prev? Terms may rise up to term_max, and payloads must
 * be readable. */
bool raft_entries_are_sane(
    struct raft_entry_id prev, const struct raft_entry *entries, size_t n, uint64_t term_max);
/* Could a correct member have sent m to this member? Handlers rely on the fields of such messages
 * only (see the table in raft_msg.c). */
bool raft_msg_is_sane(const struct raft *r, const struct raft_msg *m);
/* The same for the snapshot of an install event, which comes from the network as well. */
bool raft_install_is_sane(const struct raft *r, const struct raft_event *event);
/* A message of the current term from this member. */
struct raft_msg raft_msg_make(const struct raft *r, enum raft_msg_type type, uint64_t to);
void raft_msg_push(struct raft *r, const struct raft_msg *m);
void raft_msg_forward(struct raft *r, const struct raft_entry *entries, size_t n);
void raft_msg_drop_held(struct raft *r);
void raft_msg_release_held(struct raft *r);
/* Points PROPOSE messages to their entries, once the array of entries no longer moves. */
void raft_msg_bind_entries(struct raft *r);

/* ---- raft_election.c: terms, votes, roles ---- */

/* Changes the role and resets the state of the old role. */
void raft_set_role(struct raft *r, enum raft_role role, uint64_t leader);
/* Follows leader (RAFT_NONE: no leader yet) in term, which is not below the current term. */
void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader);
void raft_campaign(struct raft *r);
/* The peer's side closed its connection. If it led, this member regards the leader as lost. */
void raft_on_link_lost(struct raft *r, uint64_t peer);
void raft_on_arriving(struct raft *r, uint64_t peer);
void raft_election_tick(struct raft *r);
/* Term and vote are durable: a candidate now counts its own vote. */
void raft_election_hard_done(struct raft *r);
void raft_on_vote(struct raft *r, const struct raft_msg *m);
void raft_on_vote_reply(struct raft *r, const struct raft_msg *m);
void raft_on_timeout_now(struct raft *r, const struct raft_msg *m);
/* Has this member heard from a leader within the election timeout? It then ignores vote requests
 * and their terms (thesis 4.2.3, 9.6). */
bool raft_has_lease(const struct raft *r);

/* ---- raft_follower.c ---- */

void raft_on_append(struct raft *r, const struct raft_msg *m);
void raft_on_heartbeat(struct raft *r, const struct raft_msg *m);
int raft_on_install(struct raft *r, const struct raft_event *event);
void raft_follower_flush(struct raft *r);

/* ---- raft_leader.c ---- */

void raft_become_leader(struct raft *r);
int raft_propose(struct raft *r, const struct raft_entry *entries, size_t n);
int raft_on_propose_msg(struct raft *r, const struct raft_msg *m);
int raft_transfer(struct raft *r, uint64_t peer);
void raft_leader_tick(struct raft *r);
void raft_leader_flush(struct raft *r, struct raft_update *ret);

/* ---- raft_repair.c: recovery of a member from lost durable data ---- */

struct raft_repair {
    uint64_t session;          /* of the current repair, never used before; 0 = intact */
    uint64_t sessions;         /* the last session used */
    struct raft_entry_id goal; /* the leader's term and the index to reach; {0, 0} = not known */
    bool ask_due;
};

/* This member has lost durable data. It is under repair from now on, and durably so. */
void raft_repair_begin(struct raft *r);
/* Asks the silent voters again; ends the repair when its conditions hold. */
void raft_repair_flush(struct raft *r);
/* Marks a reply to a leader as not to be counted. */
void raft_repair_sign(const struct raft *r, struct raft_msg *reply);
/* The first silent voter (RAFT_NONE: all have answered), and the number of voters under repair,
 * this member included. */
void raft_repair_waits(const struct raft *r, uint64_t *ret_silent, size_t *ret_damaged);
void raft_on_repair_reply(struct raft *r, const struct raft_msg *m);
void raft_on_repair_goal(struct raft *r, const struct raft_msg *m);
/* Begins a repair if this member has acknowledged more than it has, by the leader's heartbeat. */
void raft_repair_check_loss(struct raft *r, const struct raft_msg *heartbeat);

void raft_on_repair_ask(struct raft *r, const struct raft_msg *m);

/* Leader: notes whether the sender of a reply is under repair. False: the reply must not be used.
 */
bool raft_repair_hear(struct raft *r, struct raft_peer *p, const struct raft_msg *m);
/* Leader: is any member under repair? */
bool raft_repair_is_led(const struct raft *r);
/* Leader: sends a member under repair its goal, once the goal is proven. */
void raft_repair_beat(struct raft *r, const struct raft_peer *p);
void raft_on_repair_done(struct raft *r, const struct raft_msg *m);

/* ---- raft.c ---- */

struct raft {
    struct raft_options options;
    uint32_t random; /* of the current event */
    uint64_t ticks;  /* starts at election_ticks: heard_at = 0 is then never recent */

    uint64_t term, vote, leader;
    enum raft_role role;
    unsigned election_elapsed; /* ticks since the leader was heard or the campaign began */
    unsigned election_timeout; /* drawn from 1 to 1.5 times election_ticks; see raft_election.c */
    bool by_transfer;          /* candidate: its vote requests ignore leases */

    struct raft_log log;
    struct raft_stable stable;
    struct raft_confs confs;
    uint64_t commit, commit_handed, applied; /* applied <= commit_handed <= min(commit, stable) */

    /* follower */
    uint64_t leader_match; /* the log equals the leader's up to here; >= commit */
    uint64_t ack_sent;     /* highest index acknowledged in this term */
    bool ack_wanted;       /* an append waits for its acknowledgement */

    /* leader */
    struct raft_peer peers[RAFT_MEMBERS_MAX]; /* the members in force */
    size_t n_peers;
    struct raft_peer *self;  /* this member in peers; NULL when the configuration lacks it */
    bool quorum_dirty;       /* a match moved: count the quorum again */
    bool beat;               /* a heartbeat to all members is due */
    uint64_t leader_since;   /* tick */
    uint64_t transfer_to;    /* RAFT_NONE = no transfer under way */
    uint64_t transfer_since; /* tick */
    bool timeout_now_sent;
    size_t uncommitted_bytes; /* of all entries beyond commit_handed */

    struct raft_repair repair;
    struct raft_reads reads;
    struct raft_outbox out;
    struct buf *empty; /* payload of the first entry of each leadership */
    bool taken;        /* an update was taken since the last step */
    struct {
        uint64_t term, leader;
        enum raft_role role;
        bool repairing;
    } seen; /* in the last update */
};

/* Appends to the log. A configuration is in force from here on (thesis 4.1). */
void raft_append_entry(struct raft *r, const struct raft_entry *e);
/* Cuts the log; the configuration before the cut is in force again. */
void raft_truncate_log(struct raft *r, uint64_t index);
static inline bool raft_is_repairing(const struct raft *r)
{
    decree_assert(r->repair.session == 0 || r->repair.session == r->repair.sessions);
    return r->repair.session != 0;
}
static inline bool raft_is_voter(const struct raft *r)
{
    decree_assert(r->self == NULL || r->self->id == r->options.id);
    return r->self != NULL && !r->self->learner;
}
static inline size_t raft_voters(const struct raft *r)
{
    size_t n = 0;

    decree_assert(r->n_peers <= RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < r->n_peers; i++) {
        n += !r->peers[i].learner;
    }
    return n;
}
static inline bool raft_is_lone_voter(const struct raft *r)
{
    decree_assert(r->self == NULL || r->self < r->peers + r->n_peers);
    return raft_is_voter(r) && raft_voters(r) == 1;
}

#endif
