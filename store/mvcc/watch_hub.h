/* Watchers and their states:
 *
 *     CATCHING_UP --has seen all--> SYNCED --its consumer is full--> FULL --resumed--> CATCHING_UP
 *         ^---its group falls behind------'
 *
 * Synced watchers sit in the index and share each event (watch_queue.c). The other watchers read
 * the history, each from its own revision on (watch_replay.c), and end if it is compacted.
 *
 * A delivery has a number of steps, and all limits are multiples of that number. A step takes as
 * long as reading and encoding a small change: a third of a microsecond. */
#ifndef DECREE_STORE_MVCC_WATCH_HUB_H
#define DECREE_STORE_MVCC_WATCH_HUB_H

#include "version.h"
#include "watch_index.h"

struct mvcc;

enum {
    /* Bytes of keys and values in a batch. A batch ends with the revision that reaches the limit. A
     * consumer that reports "full" holds a batch more than it wants, and there may be many such
     * consumers. */
    WATCH_BATCH_BYTES = 256 * 1024,
    WATCH_STEP_BYTES = 256, /* encoded in a step */
    WATCH_CALL_STEPS = 2,   /* for a callback, and for the message that it sends */
    WATCH_INDEX_STEPS = 8,  /* for a group to leave or enter a large index */
};

/* The revisions owed to the members of a detached group: they were in time themselves. */
struct watch_debt {
    int64_t revision;  /* the last that the group has missed */
    uint64_t replayed; /* hub.replayed at that moment */
};

struct watch_hub {
    struct watch_index synced;
    struct list catching_up, full; /* watcher.link */
    uint64_t n_watchers, n_slow;   /* slow: catching up or full */
    struct watcher *telling;       /* the watcher being called; NULL as soon as it is removed */
    struct watch_event **batch;    /* owned array: its events */
    size_t cap_batch;

    /* ---- watch_queue.c ---- */
    uint64_t matched;           /* history number up to which changes are in the queues */
    struct list queues, behind; /* own the queues: of groups in the index, of detached groups */
    struct list shared;         /* the events in the queues, the oldest first */
    size_t n_queued;            /* the lengths of all queues together */
    size_t n_late; /* events put into queues since the last moment without an unmatched change */
    /* The next change has too many groups, which all fall behind. Meanwhile no watcher enters the
     * index, or a client could add groups as fast as they leave. */
    bool is_crowded;
    struct watch_group **found; /* owned array: the groups of a change */
    size_t cap_found;

    /* ---- watch_replay.c ---- */
    struct watcher *reader;     /* reads next, and holds compaction back; may be NULL */
    uint64_t replayed;          /* steps so far */
    struct watch_debt debt;     /* to the reader; all 0: none */
    bool prefers_behind;        /* the next reader comes from a detached group */
    struct watch_event *events; /* owned array: the events of a slice */
    size_t cap_events;
};

void watch_hub_init(struct watch_hub *hub);
/* Remaining watchers belong to their owners and are not touched. */
void watch_hub_deinit(struct watch_hub *hub);
/* Compaction must not free the changes from this revision on, nor the values that they replace. */
int64_t watch_hub_floor(const struct mvcc *m);
/* Call it before the keyspace jumps to `revision`. A watcher that waits for a skipped revision
 * would never learn of the changes before it, so the next delivery ends it as compacted. */
void watch_hub_before_jump(struct mvcc *m, int64_t revision);

/* ---- for the two ways of delivery ---- */

/* is_in_time: compaction has waited, so the previous value is there even if it is compacted. */
struct watch_event watch_event_make(const struct mvcc *m, const struct version *v, bool is_in_time);
void watch_event_deinit(struct watch_event *e);
/* Makes room for n events in hub->batch. */
void watch_hub_reserve(struct watch_hub *hub, size_t n);
void watcher_set_state(struct watch_hub *hub, struct watcher *w, enum watcher_state state);
bool watcher_wants(const struct watcher *w, int64_t revision, bool is_delete);
bool watcher_is_ready(struct watcher *w);
/* Gives w the first n events of hub->batch, which complete `revision`; or, for revision 0, are a
 * part. False: w has been removed. */
bool watcher_tell(struct watch_hub *hub, struct watcher *w, size_t n, int64_t revision);

/* ---- watch_queue.c ---- */

/* Puts new changes into the queues. */
void watch_queues_fill(struct mvcc *m, size_t steps);
void watch_queues_tell(struct mvcc *m, size_t steps);
/* To be called before a synced watcher leaves its group. */
void watch_queue_leave(const struct watcher *w);
/* The first revision that a synced watcher may have missed. */
int64_t watch_queue_missed(const struct mvcc *m, const struct watcher *w);
/* Gives the first queue of hub->behind its turn. Returns a member of the group, or NULL if all
 * members have left. */
struct watcher *watch_queues_next_behind(struct watch_hub *hub, struct watch_debt *ret_debt);
/* The first revision that is not yet delivered to all synced watchers. */
int64_t watch_queues_floor(const struct mvcc *m);
void watch_queues_deinit(struct watch_hub *hub);

/* ---- watch_replay.c ---- */

void watch_replay(struct mvcc *m, size_t steps);

#endif
