/* The state of the keyspace, and the functions shared by its source files. */
#ifndef DECREE_STORE_MVCC_KEYSPACE_H
#define DECREE_STORE_MVCC_KEYSPACE_H

#include "history.h"
#include "index.h"
#include "lease.h"
#include "mvcc.h"
#include "watch_hub.h"

struct mvcc {
    int64_t revision;
    int64_t compacted;
    struct index index; /* owns the versions */
    /* Every change from revision `compacted` on, and older changes not yet freed. A version leaves
     * the history before it is freed. */
    struct history history;
    uint64_t compact_next; /* history number up to which compaction has come */
    uint64_t bytes;        /* of all versions */
    uint64_t live_bytes;   /* of the newest versions of live keys */
    struct mvcc_counts counts;
    size_t scans;        /* open scans: nothing is freed while there are any */
    struct list readers; /* struct mvcc_reader: versions in use by them are not freed */
    struct lease_table leases;
    struct watch_hub hub;
    void (*changed)(void *data, const struct mvcc_change *c); /* mvcc_observe */
    void *changed_data;
    struct version *unfreed; /* mvcc_free_step: the rest of a key that has left the index */
    bool delivering;         /* inside mvcc_watch_deliver: callbacks may not write */
    bool working;            /* a mvcc_work is under way: the keyspace is between two states */
};

/* The cost of a version besides its own allocation: its places in index and history. */
enum { VERSION_OVERHEAD = 24 };

static inline uint64_t version_cost(const struct version *v)
{
    decree_assert(v->mod > 1); /* it has its revision */
    return version_size(v) + VERSION_OVERHEAD;
}

/* Checks the relations between the parts of the keyspace, in constant time, after each change. */
void keyspace_check(const struct mvcc *m);

/* The newest version of a live key, or NULL. */
static inline struct version *find_live(const struct mvcc *m, struct bytes key)
{
    struct version *v = index_find(&m->index, key);

    decree_assert(v == NULL || !v->superseded);
    return v != NULL && !version_is_tombstone(v) ? v : NULL;
}

/* ---- write.c: changes of one revision ---- */

struct write {
    struct mvcc *m;
    int64_t revision; /* of its changes */
    uint32_t changes;
    bool in_txn;
};

struct write write_begin(struct mvcc *m, bool in_txn);
/* Raises the revision if anything was changed. */
void write_end(struct write *w);
/* The current revision for reads inside the write. */
static inline int64_t write_revision(const struct write *w)
{
    decree_assert(w->revision == w->m->revision + 1);
    return w->changes != 0 ? w->revision : w->m->revision;
}
/* Check for everything that can fail in a put. Nothing is changed. */
int write_check_lease(const struct mvcc *m, int64_t lease);
int write_check_ignored(const struct mvcc *m, const struct put_request *r);
/* The request must have passed both checks. Returns the bytes that it has copied. */
size_t write_put(struct write *w, const struct put_request *r, struct put_reply *ret);
/* The key must be live. */
void write_delete_key(struct write *w, struct bytes key, enum mvcc_action action);

/* ---- range.c: reads ---- */

/* 0, DECREE_EFUTURE_REV or DECREE_ECOMPACTED. */
int range_check_revision(const struct mvcc *m, int64_t revision);
/* Reads a range in one go. `now` is the current revision for the reader: inside a txn it is ahead
 * of m->revision. Returns 0 or DECREE_ETOO_LARGE. */
int range_read(const struct mvcc *m, const struct range_request *r, int64_t now,
    struct arena *arena, struct range_reply *ret);
/* The same for mvcc_reader_next. The keyspace must not change until mvcc_reader_close. */
struct mvcc_reader *range_open(const struct mvcc *m, const struct range_request *r, int64_t now);
/* The approximate number of keys in the reply: older revisions are counted as the current one. */
uint64_t range_expected(const struct mvcc *m, const struct range_request *r);
/* As mvcc_txn_visits, without the weight of a single key. */
struct mvcc_visits range_visits(const struct mvcc *m, const struct range_request *r);
/* The visits that the reader has needed so far to count the keys at an older revision. */
uint64_t range_counting_visits(const struct mvcc_reader *x);
/* The oldest revision used by an open reader; INT64_MAX without readers. */
int64_t range_readers_floor(const struct mvcc *m);

/* ---- scan.c: everything kept as of a revision, for snapshots and hashes ---- */

struct scan {
    struct mvcc *m;
    int64_t revision, compacted; /* compacted: at the opening */
    const struct version *head;  /* newest version of the current key; NULL before the first key */
    const struct version *last;  /* returned last, of the current key; NULL: go to the next key */
    const struct version *back;  /* newer than the revision: go on with its older version */
    bool ended;
};

void scan_open(struct scan *s, struct mvcc *m, int64_t revision);
void scan_close(struct scan *s);
/* The cursor for a slice of the scan. Writes may go on between two slices. */
struct index_cursor scan_resume(const struct scan *s);
/* The next version: keys ascend, and each key goes from its newest version to its oldest. NULL: the
 * current key has no further version, or was too new, or the scan has ended: call again unless
 * s->ended. *ret_new_key: the result is the first version of its key, or a version was skipped. */
const struct version *scan_next(struct scan *s, struct index_cursor *c, bool *ret_new_key);

#endif
