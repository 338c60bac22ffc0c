/* The steps of the random driver (mvcc_model.h), by kind. Each step does the same to the keyspace
 * and to the model, and compares the outcomes. */
#ifndef DECREE_TESTS_MVCC_DRIVER_H
#define DECREE_TESTS_MVCC_DRIVER_H

#include "alloc.h"
#include "mvcc_model.h"

enum { WATCHERS = 12, READINGS = 3, KNOWN_HASHES = 64 };

/* The hash of the keys at a revision, compacted at another. */
struct known_hash {
    int64_t revision, compacted;
    uint64_t value;
};

/* A watcher and its next expected event. Its owner frees it when it ends. */
struct probe {
    struct watcher w;
    struct driver *d;
    size_t next;   /* number of the next change: earlier changes were delivered or unwanted */
    int64_t start; /* it wants nothing older */
    bool active, full;
    int64_t in_parts; /* the revision of which it has got a part, or 0 */
};

/* A range read in slices while other steps go on. */
struct reading {
    struct mvcc_reader *reader; /* NULL: none */
    struct range_request r;     /* its revision is the one that is read */
    struct arena arena;         /* of what has been read */
    struct kv kvs[MODEL_KEYS];
    size_t n;
};

struct driver {
    struct model_source *src;
    struct model model;
    struct mvcc *m;
    struct arena arena;
    struct probe probes[WATCHERS];
    struct reading readings[READINGS];
    struct mvcc_snapshot *snapshot;
    struct strbuf piece_log; /* all pieces of the open snapshot */
    uint64_t snapshot_hash;
    bool compacted_since; /* the hash at the opening is then no longer available */
    struct mvcc_hasher *hasher;
    struct known_hash expected; /* of the open hasher */
    struct known_hash hashes[KNOWN_HASHES];
    uint64_t now_ms;
};

/* ---- mvcc_driver_choice.c; arrays and bytes lie in d->arena ---- */

uint32_t driver_pick(struct driver *d, uint32_t n); /* below n */
bool driver_chance(struct driver *d, uint32_t one_in);
struct bytes driver_any_key(struct driver *d);
struct bytes driver_any_end(struct driver *d);
/* A revision for a read: 0, or from just below the compacted revision to just beyond the
 * current. */
int64_t driver_any_revision(struct driver *d);
struct range_request driver_any_range(struct driver *d);
struct put_request driver_any_put(struct driver *d);
struct delete_request driver_any_delete(struct driver *d);
/* depth is 1 for a txn outside of any other. */
struct txn_request *driver_any_txn(struct driver *d, int depth);

/* ---- mvcc_driver_request.c ---- */

void driver_range(struct driver *d);
void driver_put(struct driver *d);
void driver_delete(struct driver *d);
void driver_txn(struct driver *d);
void driver_compact(struct driver *d);
/* Begins to read a range in slices, or reads another slice. */
void driver_slice(struct driver *d);
/* Their keyspace goes away. */
void driver_end_readings(struct driver *d);
void driver_lease(struct driver *d);
void driver_expire(struct driver *d);
void driver_check_lease(struct driver *d, int64_t id);

/* ---- mvcc_driver_watch.c ---- */

void driver_watch(struct driver *d);
void driver_deliver(struct driver *d);
void driver_remove_probe(struct probe *p);

/* ---- mvcc_driver_state.c ---- */

/* Replaces the keyspace by the loaded copy, if the model has the same revision. */
void driver_snapshot(struct driver *d);
void driver_close_snapshot(struct driver *d);
void driver_hash(struct driver *d);
void driver_close_hasher(struct driver *d);

#endif
