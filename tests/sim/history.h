/* Judges what clients saw of a cluster: linearizable reads and writes, watches, leases, compaction.
 * The simulator and tests of real processes (history_check) share the record and the verdict.
 *
 * A test records each call, each reply and each watch event as it happens, then asks for the
 * verdict (history_check). Every reply of the keyspace carries a revision, so no search for an
 * order is needed. Writes are ordered by their revisions. A read belongs behind the write whose
 * revision it saw. The verdict checks the rest in O(n log n): this order agrees with real time,
 * each read and each watch saw exactly the state in this order, and each change was asked for by a
 * client.
 *
 * The truth is the list of all changes by revision. It comes from a member, or from a watch started
 * at revision 1 before the first compaction.
 *
 * Times come from one monotonic clock, in any unit. Events with equal times count as concurrent, so
 * use a fine unit. All bytes are copied.
 *
 *     history.c          the record
 *     history_verdict.c  the order of the checks
 *     history_calls.c    reads, writes, compactions
 *     history_lease.c    leases
 *     history_watch.c    watches
 *     history_truth.c    lookup in the truth, by revision and by key
 *     history_words.c    violations as text
 *     history_check.c    the program for histories written by tests of real processes
 *
 * To add a promise about replies, add it to the checks of its subject, and to the list at
 * history_check below. */
#ifndef DECREE_TESTS_SIM_HISTORY_H
#define DECREE_TESTS_SIM_HISTORY_H

#include "bytes.h"
#include "err.h"

struct history;

struct history *history_new(void);
struct history *history_free(struct history *h); /* NULL accepted and returned */

/* ---- the truth ---- */

struct history_change {
    int64_t revision; /* changes made by the same write have the same revision */
    bool is_delete;
    struct bytes key, value;
    int64_t lease;   /* of a put: the key's lease, 0 = none */
    bool is_foreign; /* its client is not in the history, even with all_known */
};
/* Adds the next change. Revisions ascend from 2 on, without a gap. */
void history_truth(struct history *h, const struct history_change *c);

/* ---- calls ---- */

enum history_kind {
    HISTORY_PUT, /* key, value, lease; each value occurs once in a history, and identifies its write
                  */
    HISTORY_DELETE, /* key */
    HISTORY_CAS,    /* puts value if the key's mod_revision is `expected`; 0 = if the key does not
                       exist */
    HISTORY_GET,    /* linearizable read of one key */
    HISTORY_GET_STALE, /* serializable read of one key: correct, but perhaps of an old revision */
    HISTORY_GRANT,     /* a lease of ttl */
    HISTORY_REVOKE,
    HISTORY_KEEPALIVE,
    HISTORY_COMPACT, /* expected = the revision */
    HISTORY_KIND_END,
};

struct history_call {
    enum history_kind kind;
    struct bytes key, value;
    int64_t expected;
    int64_t lease;
    uint64_t ttl; /* grant: the requested TTL, in the unit of all times */
};

enum history_outcome {
    HISTORY_OK,      /* success */
    HISTORY_FAILED,  /* a definite refusal: without effect, now and later */
    HISTORY_UNKNOWN, /* timeout, lost connection, new leader: it may take effect, now or later */
};

struct history_reply {
    enum history_outcome outcome;
    int64_t revision; /* OK: the header's */
    bool succeeded;   /* CAS: the compare was true. KEEPALIVE: the lease existed */
    bool found;       /* DELETE, GET: the key existed. GET then has value and mod_revision */
    struct bytes value;
    int64_t mod_revision;
    int64_t lease; /* GRANT: the id of the new lease */
    uint64_t ttl;  /* GRANT, KEEPALIVE: the granted TTL, in the unit of all times */
};

/* Returns the call's number. A call without history_end counts as UNKNOWN. */
size_t history_begin(struct history *h, uint64_t time, const struct history_call *call);
void history_end(struct history *h, size_t call, uint64_t time, const struct history_reply *reply);

/* ---- watches ---- */

struct history_watch {
    struct bytes key, range_end; /* as in etcd: "" = one key, "\0" = all keys from key on */
    /* 0 = the revision after the present revision of the serving member; history_watch_created
     * records it. This member may lag behind, as in etcd. So a client which wants all changes after
     * a write names the revision of its write. */
    int64_t start_revision;
};

size_t history_watch_begin(struct history *h, uint64_t time, const struct history_watch *w);
/* The server has confirmed the watch. A watch without start revision must get all changes after
 * header_revision. Without this call its first event counts as its start. */
void history_watch_created(struct history *h, size_t watch, uint64_t time, int64_t header_revision);
/* One reply with events, its fragments joined. It holds complete revisions in ascending order. */
void history_watch_events(struct history *h, size_t watch, uint64_t time, int64_t header_revision,
    const struct history_change *changes, size_t n);
/* A progress notification: the watch has got all events up to revision. */
void history_watch_progress(struct history *h, size_t watch, int64_t revision);
/* The server ended the watch because it needs compacted revisions; compact_revision > 0. */
void history_watch_compacted(struct history *h, size_t watch, int64_t compact_revision);
/* For the end of a run: by now the watch must have got all events up to revision; 0 = no claim. */
void history_watch_settled(struct history *h, size_t watch, int64_t revision);

/* ---- the verdict ---- */

struct history_rules {
    /* A lease lives for its TTL from the begin of its last successful keepalive. It may expire
     * earlier by this share of the TTL, because clocks run at different rates. */
    unsigned ttl_slack_permille;
    bool all_known; /* the history contains all clients: each change must belong to a call */
};

struct history_summary {
    size_t calls, unknown, reads, writes, watches, events;
};

/* Returns 0 when the history is possible. Otherwise returns an error, with its text in reterr:
 *   DECREE_ECORRUPT  a violation: the broken promise, and the calls, times and revisions against it
 *   -EINVAL          the history is useless, because two calls write the same value
 * ret_summary may be NULL.
 *
 * The promises:
 * - Calls: An OK write is in the truth at its revision, with exactly its effects. A FAILED write is
 *   not in the truth, an UNKNOWN write at most once. Revisions agree with real time: after a call
 *   has ended, every new call sees its revision or a newer one, and every new write a newer one.
 * - Reads: Value, mod_revision and absence are as in the truth at the reply's revision. This holds
 *   for stale reads, for failed compares and for deletes without effect too.
 * - Watches: Events are those of the truth, in order, each once, complete from the start revision
 *   on, and grouped by revision. Headers and progress notifications never run ahead of the events.
 *   The server ends a watch only if the watch needs compacted revisions.
 * - Leases: Ids are unique. The end of a lease deletes all its keys in one write. No keepalive
 * finds a lease after a client has seen its end. No lease ends before its TTL is over.
 * - Compactions: No revision is compacted twice, or before it exists. */
int history_check(const struct history *h, const struct history_rules *rules,
    struct history_summary *ret_summary, struct err *reterr);

#endif
