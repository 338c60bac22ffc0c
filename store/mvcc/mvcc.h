/* The keyspace: every key at every kept revision, with leases, history and watchers, in memory.
 *
 * It is pure: no clock (time comes in as milliseconds), no random source, no I/O, one thread. The
 * state after a sequence of writes depends on that sequence alone, so it is equal on every member.
 * Requests and replies mean what they mean in etcd's v3 API; tests/support/mvcc/mvcc_model.c states
 * the same behaviour with plain arrays. */
#ifndef DECREE_STORE_MVCC_MVCC_H
#define DECREE_STORE_MVCC_MVCC_H

#include "buf.h"
#include "err.h"
#include "request.h"
#include "watch.h"

struct mvcc;

struct mvcc *mvcc_new(void);
struct mvcc *mvcc_free(struct mvcc *m);
/* Frees about `records` small versions or leases. Returns NULL when m is gone. Until then m is only
 * good for these two functions. */
struct mvcc *mvcc_free_step(struct mvcc *m, size_t records);

/* The newest revision (1 before the first write) and the newest compacted revision (0 = none). */
int64_t mvcc_revision(const struct mvcc *m);
int64_t mvcc_compacted(const struct mvcc *m);
/* Bytes of leases, keys, values and their bookkeeping: with history, and without it. */
uint64_t mvcc_bytes(const struct mvcc *m);
uint64_t mvcc_live_bytes(const struct mvcc *m);
uint64_t mvcc_keys(const struct mvcc *m);
/* The length of the present value of a key; 0 without the key. Also allowed between two steps. */
size_t mvcc_value_bytes(const struct mvcc *m, struct bytes key);

/* Requests since the keyspace was made or loaded, or since a reset; those of txns too. */
struct mvcc_counts {
    uint64_t ranges; /* compares count as well */
    uint64_t puts, deletes;
    uint64_t txns; /* with more than one operation */
};
struct mvcc_counts mvcc_counts(const struct mvcc *m);
void mvcc_reset_counts(struct mvcc *m);

/* A change of a key, at the moment of the write. */
struct mvcc_change {
    int64_t revision;
    bool existed, exists; /* the key, before and after */
    struct bytes key, old_value, value;
};
/* Reports each later change to `changed`, which must not use the keyspace. NULL ends the reports.
 */
void mvcc_observe(
    struct mvcc *m, void (*changed)(void *data, const struct mvcc_change *c), void *data);

/* ---- small reads and writes ----
 * Requests must have passed their *_request_check. Arrays of a reply come from `arena`; keys and
 * values in it point into the keyspace and stay valid until the next mvcc_compact_step.
 *
 * A negative result answers the client (DECREE_EFUTURE_REV, _ECOMPACTED, _ELEASE_NOT_FOUND,
 * _EKEY_NOT_FOUND) and means that nothing was changed: everything that can fail is checked before
 * the first change. DECREE_ETOO_LARGE: the reply passes the arena's ceiling. Writes need an arena
 * without a ceiling, because the memory of one member must not decide what an entry does. */

int mvcc_range(
    struct mvcc *m, const struct range_request *r, struct arena *arena, struct range_reply *ret);
int mvcc_put(struct mvcc *m, const struct put_request *r, struct put_reply *ret);

/* ---- deletes, txns and ends of leases ----
 * These may touch any number of keys, so they run in steps. From the opening until a step returns 0
 * or less, the keyspace is between two states. Meanwhile it still reports revisions and counts,
 * adds and removes watchers, renews and arms leases, and opens and reads snapshots and hashers.
 * Nothing else may be called. If the work is closed after its first change and before its end, the
 * keyspace is only good for mvcc_watch_move and mvcc_free. */
struct mvcc_work;
struct mvcc_answer {
    bool unwanted; /* no client waits: leave out of the reply whatever is only read */
    /* The reply itself holds at most `own` keys and values in all; 128 bytes count as a key. An
     * operation that does not fit hands its keys and values to `part`, valid during the callback.
     * So do nested txns with their replies, if there are hundreds of operations. NULL: the reply
     * holds everything. */
    void (*part)(void *data, const struct store_part *part);
    /* Is told the visits (mvcc_visits) of a txn's reads in history, and the weight of what its
     * reads copy. After false the rest of the reply is unwanted. NULL: no limit. */
    bool (*may_read)(void *data, uint64_t visits);
    void *data;
    size_t own;
};
/* Request and reply are borrowed until mvcc_work_close; the reply is complete when a step returns
 * 0. A txn may be read-only. The header of a nested txn's reply has no revision, as in etcd. A
 * revoke deletes the keys of the lease in their order and in one revision (in none if there are no
 * keys); `expired` tells watchers the reason. */
struct mvcc_work *mvcc_work_delete(struct mvcc *m, const struct delete_request *r,
    struct arena *arena, const struct mvcc_answer *answer, struct delete_reply *ret);
struct mvcc_work *mvcc_work_txn(struct mvcc *m, const struct txn_request *t, struct arena *arena,
    const struct mvcc_answer *answer, struct txn_reply *ret);
/* About how many versions a txn looks at, besides the keys that it deletes. A key that is read has
 * a weight: it counts once more for each 512 bytes of key and value. The weights of old versions
 * and of single keys in nested txns are missing: finding them takes too long. */
struct mvcc_visits {
    uint64_t present; /* of the keys as they are now */
    uint64_t history; /* tombstones and newer versions, if all were in each range that is read */
};
/* Also allowed while other work is under way. */
struct mvcc_visits mvcc_txn_visits(const struct mvcc *m, const struct txn_request *t);
/* The present visits of a range over all keys. */
uint64_t mvcc_all_visits(const struct mvcc *m);
struct mvcc_work *mvcc_work_revoke(struct mvcc *m, int64_t id, bool expired);
/* Looks at, compares, reads or deletes about *steps keys (at least 1) and subtracts them from
 * *steps. Returns 1 if more is to be done, 0 at the end, or a code as above. */
int mvcc_work_step(struct mvcc_work *w, size_t *steps);
struct mvcc_work *mvcc_work_close(struct mvcc_work *w);

/* ---- large reads ----
 * A range as of one revision, in slices. Writes and compaction go on between the slices. */
struct mvcc_reader;
/* The request's bytes are borrowed until mvcc_reader_close. Returns the codes of mvcc_range. */
int mvcc_reader_open(struct mvcc *m, const struct range_request *r, struct mvcc_reader **ret);
/* Reads the present keys of a lease, without values. The lease must have keys. */
struct mvcc_reader *mvcc_reader_open_lease(struct mvcc *m, int64_t id);
/* Looks at no more than *visits versions (at least 1) and subtracts them, and stops after about
 * `bytes` of found keys and values. The findings are in kvs, which has room for *visits. Returns
 * false after the last slice; only then count and `more` of ret are those of the whole reply. */
bool mvcc_reader_next(
    struct mvcc_reader *x, size_t *visits, size_t bytes, struct kv *kvs, struct range_reply *ret);
/* Must be called before the keyspace is freed. */
struct mvcc_reader *mvcc_reader_close(struct mvcc_reader *x);

/* ---- compaction ---- */

/* Makes revisions below `revision` unreadable from now on. DECREE_ECOMPACTED, DECREE_EFUTURE_REV.
 */
int mvcc_compact(struct mvcc *m, int64_t revision);
/* Frees about `records` small versions that compaction made unreachable; true while more are left.
 * Returns false without freeing while a snapshot or hasher is open, or while a range is read at an
 * older revision. Changes that mvcc_watch_deliver still owes to synced watchers stay.
 */
bool mvcc_compact_step(struct mvcc *m, size_t records);
/* The revision up to which memory has been freed. */
int64_t mvcc_compact_done(const struct mvcc *m);
/* The revision at which a compaction gives up about `bytes` of history, and at least one revision;
 * 0 if the current revision is compacted. Takes all changes as equally large. */
int64_t mvcc_compact_goal(const struct mvcc *m, uint64_t bytes);

/* ---- leases ----
 * Log entries grant and revoke leases and attach keys. Deadlines are this member's own memory and
 * count only while it leads. now_ms comes from any clock that never goes back. */

#define LEASE_TTL_MAX_S INT64_C(9000000000) /* etcd's limit, seconds */

/* DECREE_ELEASE_EXISTS, DECREE_ELEASE_TTL_TOO_LARGE. id must not be 0; ttl is stored as given. */
int mvcc_lease_grant(struct mvcc *m, int64_t id, int64_t ttl_s, uint64_t now_ms);
/* Leader only: has the lease's deadline passed? It is still undecided whether the lease is revoked,
 * or renewed by this leader or the next. */
bool mvcc_lease_is_due(const struct mvcc *m, int64_t id, uint64_t now_ms);
/* Leader only: grants a full TTL from now and returns 0 with *ret_ttl. DECREE_ELEASE_NOT_FOUND,
 * also for a due lease; DECREE_ENOT_LEADER after mvcc_lease_demote. */
int mvcc_lease_renew(struct mvcc *m, int64_t id, uint64_t now_ms, int64_t *ret_ttl);
/* DECREE_ELEASE_NOT_FOUND. Keys are sorted and come from arena. ttl is the remaining time in whole
 * seconds, or the granted time if this member does not lead. */
int mvcc_lease_info(const struct mvcc *m, int64_t id, uint64_t now_ms, bool keys,
    struct arena *arena, struct lease_reply *ret);
uint64_t mvcc_lease_count(const struct mvcc *m);
/* The first key of the lease that is not before `from`; empty if there is none. An unknown lease
 * has no keys. */
struct bytes mvcc_lease_key_from(const struct mvcc *m, int64_t id, struct bytes from);
uint64_t mvcc_lease_key_count(const struct mvcc *m, int64_t id);

/* Lists the leases that exist at the opening, in slices. Grants and revokes go on between the
 * slices. Several listers may be open. BY_END: the lease that ends first comes first; on a
 * follower, which knows no deadlines, the lease with the shortest TTL. */
struct mvcc_lister;
enum mvcc_lease_order { MVCC_LEASES_BY_ID, MVCC_LEASES_BY_END };
struct lease_item {
    int64_t id, ttl_s;
};
struct mvcc_lister *mvcc_lister_open(struct mvcc *m, enum mvcc_lease_order order);
/* Finds the next lease, and subtracts the work from *steps. False: the steps are used up, or no
 * lease is left. */
bool mvcc_lister_next(struct mvcc_lister *x, size_t *steps, struct lease_item *ret);
size_t mvcc_lister_left(const struct mvcc_lister *x);
/* Must be called before the keyspace is freed. */
struct mvcc_lister *mvcc_lister_close(struct mvcc_lister *x);

/* This member leads from now on. Every lease gets its full TTL plus extend_ms. Deadlines are spread
 * so that at most about 750 fall into the same second. */
void mvcc_lease_promote(struct mvcc *m, uint64_t now_ms, uint64_t extend_ms);
/* Gives out these deadlines, a slice in each call; true while more are left. Until then a lease
 * does not expire. */
bool mvcc_lease_arm(struct mvcc *m, size_t steps);
/* This member no longer leads, so nothing expires here. */
void mvcc_lease_demote(struct mvcc *m);
/* Writes up to max ids of due leases to ids and returns their number. An id comes again after
 * retry_ms unless its lease was revoked or renewed meanwhile. Cheap when no lease is due. It may
 * stop early after many renewed leases: mvcc_lease_next_ms tells. */
size_t mvcc_lease_expired(
    struct mvcc *m, uint64_t now_ms, uint64_t retry_ms, int64_t *ids, size_t max);
/* The next moment at which a lease may expire; UINT64_MAX for never. */
uint64_t mvcc_lease_next_ms(const struct mvcc *m);

/* ---- history and watchers ---- */

/* If start_revision lies in the future, the watcher gets neither older events nor progress. */
void mvcc_watch_add(struct mvcc *m, struct watcher *w);
/* Idempotent. May be called from inside the watcher's callbacks. */
void mvcc_watch_remove(struct watcher *w);
/* The consumer has room again: the watcher catches up in the next deliveries. */
void mvcc_watch_resume(struct watcher *w);
/* The revision up to which a synced watcher has all its events; 0 for other watchers. */
int64_t mvcc_watch_progress(const struct mvcc *m, const struct watcher *w);
/* Has the watcher received everything up to mvcc_revision? Only then may progress be reported. */
bool mvcc_watch_is_synced(const struct mvcc *m, const struct watcher *w);
/* Does a slice of the watchers' work: about `steps` small events for synced watchers, and as many
 * from history. True while work is left: call again next turn. */
bool mvcc_watch_deliver(struct mvcc *m, size_t steps);
uint64_t mvcc_watch_count(const struct mvcc *m);
uint64_t mvcc_watch_slow_count(const struct mvcc *m); /* catching up or full */

/* ---- snapshots ---- */

/* Reads everything kept, history included, as of the current revision. Writes go on between the
 * pieces, and nothing is freed. Several snapshots may be open. */
struct mvcc_snapshot;
struct mvcc_snapshot *mvcc_snapshot_open(struct mvcc *m);
/* Appends about `bytes` to out, or fewer, even none, while it sorts leases or skips keys. The last
 * piece comes with true; false: nothing was left. */
bool mvcc_snapshot_next(struct mvcc_snapshot *s, size_t bytes, struct strbuf *out);
/* The approximate size of the whole snapshot, for progress bars. */
uint64_t mvcc_snapshot_size(const struct mvcc_snapshot *s);
struct mvcc_snapshot *mvcc_snapshot_close(struct mvcc_snapshot *s);

/* Turns a snapshot back into a keyspace: feed every piece in order, then finish. The bytes are
 * untrusted: DECREE_ECORRUPT comes with the reason. finish returns a keyspace owned by the caller,
 * without watchers and with leases as on a follower. */
struct mvcc_loader;
struct mvcc_loader *mvcc_loader_new(void);
int mvcc_loader_feed(struct mvcc_loader *l, struct bytes piece, struct err *reterr);
/* Optional, between the last piece and finish: does a slice of the work of finish, about `steps`
 * versions. Returns true while work is left. Errors are left to finish. */
bool mvcc_loader_sort(struct mvcc_loader *l, size_t steps);
int mvcc_loader_finish(struct mvcc_loader *l, struct mvcc **ret, struct err *reterr);
struct mvcc_loader *mvcc_loader_free(struct mvcc_loader *l);
/* Frees the loader, and leaves the loaded part to the caller, for mvcc_free_step. NULL: finish has
 * taken it. */
struct mvcc *mvcc_loader_abandon(struct mvcc_loader *l_consume);
/* Moves watchers to a keyspace that replaces `from`, after a snapshot was installed. `steps` are as
 * for mvcc_watch_deliver. Returns true while work is left. A watcher gets nothing until it has
 * moved. Watchers that need compacted revisions of `to` end; no watcher goes back in time. */
bool mvcc_watch_move(struct mvcc *from, struct mvcc *to, size_t steps);

/* ---- hashes ---- */

/* KEYS: all kept versions of all keys as of a revision. Equal on members that have reached the
 * revision and are compacted at the same revision, whatever their past. ALL: the current keyspace
 * with its leases. Equal on members with equal applied index. */
enum mvcc_hash_of { MVCC_HASH_KEYS, MVCC_HASH_ALL };

/* Computes a hash in slices. Writes go on between them, and nothing is freed. Revision 0 means the
 * current revision, and so does ALL. DECREE_EFUTURE_REV, DECREE_ECOMPACTED. */
struct mvcc_hasher;
int mvcc_hasher_open(
    struct mvcc *m, enum mvcc_hash_of of, int64_t revision, struct mvcc_hasher **ret);
/* Hashes about `bytes` bytes, at least one; true while more are left. */
bool mvcc_hasher_step(struct mvcc_hasher *h, size_t bytes);
int64_t mvcc_hasher_revision(const struct mvcc_hasher *h);
int64_t mvcc_hasher_compacted(const struct mvcc_hasher *h); /* at the opening */
/* Only after the last step. */
uint64_t mvcc_hasher_value(const struct mvcc_hasher *h);
/* Folds a hash into etcd's 32-bit fields. */
static inline uint32_t mvcc_hash_short(uint64_t value)
{
    return (uint32_t)(value ^ value >> 32);
}
struct mvcc_hasher *mvcc_hasher_close(struct mvcc_hasher *h);

/* A hash of the current revision, without slices. */
uint64_t mvcc_hash(struct mvcc *m, enum mvcc_hash_of of);

/* ---- after a restore or an import ---- */

/* Jumps to a later revision, and compacts there as mvcc_compact does. DECREE_ECOMPACTED if the
 * store has reached the revision already, DECREE_EFUTURE_REV if too few revisions would be left. */
int mvcc_raise(struct mvcc *m, int64_t revision);
/* The limit for revisions and versions: never reached by counting, and far from an overflow. */
#define MVCC_REVISION_MAX (INT64_MAX / 2)
#define MVCC_RAISE_MAX (MVCC_REVISION_MAX / 2)

/* Raises the revision by `by` and compacts there. A client that saw a later state than the restored
 * backup then gets "compacted" and reads again, instead of waiting for revisions with other
 * content. DECREE_EFUTURE_REV if revisions would run out. */
int mvcc_advance(struct mvcc *m, int64_t by);

#endif
