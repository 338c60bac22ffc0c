/* The store as its users see it: submit a call and get one reply, watch keys, read a backup. Its
 * users are the API server and the node. store/replica implements it;
 * tests/support/api/fake_store.c is a second implementation, without disk and cluster, for tests of
 * the API server.
 *
 * Everything runs in the loop's thread. No function calls back before it returns. */
#ifndef DECREE_STORE_STORE_H
#define DECREE_STORE_STORE_H

#include <errno.h>

#include "buf.h"
#include "err.h"
#include "histogram.h"
#include "hmap.h"
#include "list.h"
#include "request.h"
#include "watch.h"

struct store;

/* ---- kinds of calls ----
 *
 * docs/internals/changing-the-store.md lists all places that a new kind needs. */

/* What a caller needs while authentication is on. */
enum store_right {
    RIGHT_NONE, /* also for callers without a login */
    RIGHT_USER, /* any user */
    RIGHT_ROOT, /* the role `root` */
    RIGHT_RULE, /* it depends on the request: store/replica/rules/access.c has a rule for the kind
                 */
};

/* X(kind, right) */
#define STORE_KINDS(X)                                                                             \
    X(RANGE, RULE)                                                                                 \
    X(PUT, RULE)                                                                                   \
    X(DELETE, RULE)                                                                                \
    X(TXN, RULE)                                                                                   \
    X(COMPACT, ROOT)                                                                               \
    X(LEASE_GRANT, RULE)                                                                           \
    X(LEASE_REVOKE, RULE)                                                                          \
    X(LEASE_KEEPALIVE, RULE)                                                                       \
    X(LEASE_TTL, RULE)                                                                             \
    X(LEASE_LIST, RULE)                                                                            \
    X(MEMBER_LIST, USER)                                                                           \
    X(STATUS, USER)                                                                                \
    X(MEMBER_ADD, ROOT)     /* uses member.peer_urls and member.learner */                         \
    X(MEMBER_REMOVE, ROOT)  /* member.id */                                                        \
    X(MEMBER_UPDATE, ROOT)  /* member.id and member.peer_urls */                                   \
    X(MEMBER_PROMOTE, ROOT) /* member.id */                                                        \
    X(MOVE_LEADER, ROOT)    /* member.id; DECREE_ENOT_LEADER if this member does not lead */       \
    X(ALARM, RULE)                                                                                 \
    X(HASH, ROOT)        /* of the complete state of this member */                                \
    X(HASH_KV, ROOT)     /* of this member's keys at some revision */                              \
    X(DEFRAGMENT, ROOT)  /* does nothing: the keyspace has no fragments to remove */               \
    X(AUTH, RULE)        /* a change of users or rights */                                         \
    X(AUTH_STATUS, NONE) /* is it on? */                                                           \
    X(USER_GET, RULE)    /* uses auth.name, the roles of a user */                                 \
    X(USER_LIST, ROOT)                                                                             \
    X(ROLE_GET, RULE) /* auth.role, the permissions of a role */                                   \
    X(ROLE_LIST, ROOT)                                                                             \
    /* For an owner that reads store_auth in slices. Calls `part` with an empty part in each turn, \
     * until the owner cancels. Users and roles stay the same from the first part on. */           \
    X(AUTH_VISIT, NONE)

enum store_kind {
#define X(kind, right) STORE_##kind,
    STORE_KINDS(X)
#undef X
        STORE_KIND_END,
};

/* ---- alarms ----
 *
 * An alarm says that a member has no space or differs from the other members. All members know all
 * alarms, since they are entries of the log. */

enum store_alarm_type {
    STORE_ALARM_NONE, /* in requests: any type */
    STORE_ALARM_NOSPACE,
    STORE_ALARM_CORRUPT,
    STORE_ALARM_TYPE_END,
};

struct store_alarm {
    uint64_t member; /* 0: some members differ, but it is unknown which of them is wrong */
    enum store_alarm_type type;
    bool own; /* the member has raised the alarm itself, and clears it when the cause is gone */
};

enum store_alarm_action {
    STORE_ALARM_GET,
    STORE_ALARM_ACTIVATE,
    STORE_ALARM_DEACTIVATE,
    STORE_ALARM_ACTION_END,
};

struct store_alarm_request {
    enum store_alarm_action action;
    struct store_alarm alarm;
};

struct store_alarm_reply {
    const struct store_alarm *list;
    size_t n;
};

/* ---- members ---- */

struct store_member {
    uint64_t id;
    const char *name; /* "" until the member has started */
    const char *const *peer_urls;
    size_t n_peer_urls;
    const char *const *client_urls;
    size_t n_client_urls;
    bool learner;         /* as clients see it */
    bool joining;         /* a voter for clients, a learner for raft until the leader promotes it */
    bool relay;           /* a learner that serves all calls, and is never promoted */
    uint64_t incarnation; /* of its data directory (store/node/node_notes.h); 0: not started yet */
};

/* A change of the members. Any member takes the call and passes it to the leader, which makes one
 * change after the other. */
struct store_member_request {
    uint64_t id;
    const char *const *peer_urls;
    size_t n_peer_urls;
    bool learner;
    bool relay; /* counts as a learner too */
};

struct store_members_reply { /* the members after the call */
    const struct store_member *list;
    size_t n;
    const struct store_member *added; /* STORE_MEMBER_ADD: the new member, in list */
};

/* ---- status ---- */

/* The etcd version in /version, /health and Status. Clients parse it to find out which calls exist.
 * kubeadm refuses old patch releases: check its minimum before each release. */
#define STORE_ETCD_VERSION "3.5.24"

struct store_status_reply {
    uint64_t db_size; /* bytes of the keyspace, history included */
    uint64_t leader;  /* 0: none */
    uint64_t raft_index, raft_term, raft_applied;
    bool learner;
    bool repairing; /* the disk lost data: no votes until the other members have sent it */
    bool disk_full; /* the log has no room: no writes until there is room */
    struct store_alarm_reply alarms; /* active alarms */
};

struct store_hash_reply {
    uint32_t hash;
    int64_t compact_revision, hash_revision; /* STORE_HASH_KV */
};

/* ---- replies ---- */

struct store_header {
    uint64_t cluster_id, member_id;
    int64_t revision; /* current revision, or the revision of the write */
    uint64_t raft_term;
    uint64_t raft_index, leader; /* only the v2 API shows them; leader 0: none */
};

struct store_reply {
    struct store_header header;
    union {
        struct range_reply range;
        struct put_reply put;
        struct delete_reply del;
        struct txn_reply txn;
        struct lease_reply lease;
        struct lease_list_reply lease_list;
        struct store_members_reply members; /* all STORE_MEMBER_* */
        struct store_status_reply status;
        struct store_alarm_reply alarms;
        struct store_hash_reply hash;
        struct auth_reply auth;
        struct bytes silent; /* DECREE_EUNHEALTHY: names and ids of the voters without an answer */
    };
};

/* ---- calls ---- */

struct store_call;
struct call_state;

/* Delivers the result: status 0 and the reply, or a negative code (err.h) and NULL. A change of the
 * members that is refused with DECREE_EUNHEALTHY has a reply too (`silent`). The reply is valid
 * during the callback only. The call belongs to its owner again, which may free it or submit
 * it once more. */
typedef void (*store_cb)(struct store_call *call, int status, const struct store_reply *reply);
/* Delivers a part of a large reply, before store_cb. The part is valid during the callback only.
 * Returns false if it has cancelled the call. */
typedef bool (*store_part_cb)(struct store_call *call, const struct store_part *part);

/* Embedded by its owner. The owner sets the first members, and keeps the call and everything it
 * points to unchanged until cb has run or store_cancel has returned. */
struct store_call {
    enum store_kind kind;
    union {
        struct range_request range;
        struct put_request put;
        struct delete_request del;
        struct txn_request txn;
        struct compact_request compact;
        struct lease_grant_request lease_grant;
        struct lease_id_request lease_id;
        struct lease_ttl_request lease_ttl;
        struct {
            bool linearizable;
        } member_list;
        struct store_member_request member;
        struct store_alarm_request alarm;
        struct auth_change auth;
        struct {
            int64_t revision; /* 0: the current revision */
        } hash_kv;
    };
    struct requester by;
    store_cb cb;
    /* NULL: no parts. A large reply then blocks the loop for long, and a long list of leases or of
     * their keys fails with DECREE_ETOO_LARGE. */
    store_part_cb part;
    void *data;        /* for the callbacks */
    const void *owner; /* costly reads of different owners get equal shares; not dereferenced */
    const void *host;  /* the owners of an address have the same host; not dereferenced */
    /* A read: cb does a slice of the owner's long work. A turn answers one such call. A user
     * needs by.is_checked. */
    bool is_slice;
    /* STORE_TXN: optional. The decoder's worker summarizes large txns. */
    struct txn_summary txn_summary;
    size_t bytes_max; /* of its entry in the log; 0: REQUEST_BYTES_MAX */

    /* ---- set by the store ---- */
    struct list link_;      /* in the list for its state */
    struct list age_;       /* in the list of all calls, the oldest first */
    struct hmap_node node_; /* by id_, while an entry or a question to the leader is under way */
    uint64_t id_;
    uint64_t deadline_ms_;
    uint64_t term_;              /* of the leader to which it was proposed */
    struct buf *payload_;        /* its encoded entry */
    struct mvcc_reader *reader_; /* while a large range is read in slices */
    uint64_t visits_;            /* of a txn, at its admission */
    int64_t revision_;           /* the current revision when that began */
    int64_t ttl_, granted_; /* time to live with keys: from the leader; ttl_ -1: not known yet */
    const struct call_state *state_;
    int status_;
};

/* For a call of the kind STORE_TXN. */
static inline bool store_txn_is_readonly(const struct store_call *call)
{
    return call->txn_summary.is_known ? call->txn_summary.is_readonly
                                      : txn_request_is_readonly(&call->txn);
}

/* Starts the call. cb runs exactly once, later, also if the request is invalid. A call ends after 5
 * s plus twice the election timeout, as in etcd, with the error that names the cause. */
void store_submit(struct store *s, struct store_call *call);
/* Ends the call without a callback. A write may still happen. */
void store_cancel(struct store *s, struct store_call *call);

/* ---- watches (watch.h) ---- */

/* Adds the watcher to this member's keyspace. It stays when the leader sends a newer state. */
void store_watch_add(struct store *s, struct watcher *w);
/* Removes the watcher, which is the owner's again. */
void store_watch_remove(struct store *s, struct watcher *w);
/* The owner of a full watcher has room again. */
void store_watch_resume(struct store *s, struct watcher *w);
/* The revision up to which the watcher has all its events, while further events are on their way. 0
 * if it is full, reads history, or begins in the future. */
int64_t store_watch_progress(struct store *s, const struct watcher *w);
/* Watches cannot begin before this revision. */
int64_t store_compacted_revision(struct store *s);

/* ---- backups ----
 *
 * A store_snapshot is a stream of the bytes of a backup file (store/replica/snapshot/backup.h): the
 * complete state at the revision at which it was opened. Writes go on meanwhile. Compaction frees
 * no memory that an open snapshot needs, so its owner must limit the time. */

/* Open at a time. A cluster makes one or two backups at once. The API server ends one of them when
 * the last place is taken, so that the next client finds room. */
enum { STORE_SNAPSHOTS_MAX = 5 };

struct store_snapshot;

/* `ended` runs at most once, later, if the stream cannot go on: DECREE_ESTOPPED,
 * DECREE_ELEADER_CHANGED if the leader has sent a newer state, or DECREE_ENO_SPACE if the snapshot
 * holds back a compaction and the quota is getting short. Only store_snapshot_close is allowed
 * then. Errors: DECREE_ETOO_MANY_REQUESTS, DECREE_ESTOPPED, DECREE_EUNHEALTHY for a member under
 * repair, or without a leader since its start, DECREE_ECORRUPT_CLUSTER for a member with a CORRUPT
 * alarm.
 */
int store_snapshot_open(struct store *s, void (*ended)(void *data, int status), void *data,
    struct store_snapshot **ret);
/* Appends the next `bytes` bytes to out, fewer at the end. Appends nothing if they take more than
 * a slice of work: call it again in a later loop iteration. Returns false after the last byte. */
bool store_snapshot_next(struct store_snapshot *x, size_t bytes, struct strbuf *out);
/* Estimated number of bytes to come, for progress bars. 0 only at the end. */
uint64_t store_snapshot_left(const struct store_snapshot *x);
enum { STORE_SNAPSHOT_DIGEST_BYTES = 32 };
/* The SHA-256 of the stream, which ends a backup file. Call it once, after the last byte. */
void store_snapshot_digest(struct store_snapshot *x, uint8_t ret[STORE_SNAPSHOT_DIGEST_BYTES]);
/* Returns NULL. */
struct store_snapshot *store_snapshot_close(struct store_snapshot *x);

/* ---- this member's own view, without a call ---- */

struct auth;
/* The users and rights as of the last applied entry. Never NULL; another pointer after the next
 * turn. */
struct auth *store_auth(struct store *s);

/* A serializable read of one key, without a check of rights. *ret is NULL for an absent key, and
 * valid until the store works again. False: only a call can answer now. */
bool store_peek(struct store *s, struct bytes key, struct arena *arena, const struct kv **ret);

bool store_alarm_is_active(struct store *s, enum store_alarm_type type);
/* With the current revision. */
struct store_header store_header(struct store *s);
bool store_member_was_removed(struct store *s, uint64_t id);
bool store_has_leader(struct store *s);
/* Has this member started a moment ago, and not had a leader yet? */
bool store_is_starting(struct store *s);
/* False after a start, as long as keys and rights may be older than those that this member has
 * shown before, or than the member itself. Serializable reads of keys are linearizable then.
 * Nothing else may show keys. Any linearizable read makes it true. */
bool store_has_caught_up(struct store *s);
/* Milliseconds since the last leader was lost, 0 while there is a leader. */
uint64_t store_leaderless_ms(struct store *s);
/* A learner has no vote. It answers only STORE_STATUS and serializable STORE_RANGE, and all other
 * calls with DECREE_ELEARNER. Ask before you add a watcher. False for a relay. */
bool store_is_learner(struct store *s);
/* False after a start until the table of members has the client URLs of this member and of all
 * members linked to it. Clients ask a healthy member for them. */
bool store_urls_are_known(struct store *s);

/* ---- figures for /metrics ---- */

struct store_vitals { /* a member's report about itself, for the status page */
    uint64_t commit;
    uint64_t lag; /* entries which are committed on any member, and not applied on this member */
    uint64_t db_bytes, quota_bytes;
    uint64_t disk_bytes, disk_free_bytes; /* of the data directory's file system; both 0: unknown */
    bool repairing, disk_full;
};

struct store_peer_metrics { /* the link to another member */
    uint64_t id;
    uint64_t sent_bytes, received_bytes, sent_failures;
    struct store_histogram round_trips; /* a value in each second */
    bool active, is_relay;
    bool has_vitals; /* a report came in the last seconds */
    struct store_vitals vitals;
};

struct store_appends { /* raft's append messages, and the bytes of their entries */
    uint64_t n, bytes;
};

struct store_log_metrics { /* since the log was opened */
    uint64_t bytes, fsyncs, fsync_ns;
    uint64_t fsync_bucket[16]; /* syncs of up to 0.001 * 2^i seconds, cumulative */
};

struct store_metrics {
    bool has_leader, is_leader, is_learner, is_relay, repairing, disk_full;
    uint64_t leader_changes, proposals_committed, proposals_applied, proposals_pending,
        proposals_failed;
    uint64_t db_bytes, db_live_bytes, quota_bytes, keys, leases, watchers, slow_watchers;
    uint64_t ranges, puts, deletes, txns; /* that this member has executed: struct mvcc_counts */
    uint64_t slow_applies;                /* entries that took more than 100 ms */
    int64_t revision, compacted_revision;
    uint64_t alarms[STORE_ALARM_TYPE_END];  /* active alarms of each type */
    uint64_t hash_checks, hash_differences; /* comparisons between members, led by this member */
    struct store_log_metrics wal;
    uint64_t heartbeats_late;               /* more than two intervals after the last */
    struct store_histogram heartbeat_gaps;  /* between two messages from the leader */
    struct store_histogram loop_iterations; /* without sleep; bounds_us is NULL without a loop */
    struct store_vitals vitals;
    struct store_appends appends_sent, appends_received;
    uint64_t leader_age_ms; /* since this member has learned of the present leader */
    size_t n_peers;
    struct store_peer_metrics peers[32];
};
void store_metrics(struct store *s, struct store_metrics *ret);

#endif
