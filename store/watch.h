/* A watcher gets the changes of a set of keys, in order and without gaps. The API server owns
 * watchers and adds them with store_watch_add; the keyspace (store/mvcc/watch_hub.c) calls them.
 * docs/reference/guarantees.md lists what a watch promises. */
#ifndef DECREE_STORE_WATCH_H
#define DECREE_STORE_WATCH_H

#include "buf.h"
#include "list.h"
#include "request.h"

enum { WATCH_ENCODINGS = 4 /* gRPC and JSON, each with and without prev_kv */ };

/* The first member of a struct that only the watchers know. */
struct watch_forms {
    void (*free)(struct watch_forms *forms);
};

/* A change of a key. Its synced watchers share the event. It is valid during a callback only. */
struct watch_event {
    bool is_delete;
    bool is_expiry; /* a delete, because the time of the key's lease is over */
    struct kv kv;   /* of a delete: only key and mod_revision */
    bool has_prev;  /* false for a new key, and if compaction has removed the previous version */
    struct kv prev;
    /* Encoded forms, NULL until a watcher needs them. The first watcher sets a form and all others
     * use it. Freed with the event. */
    struct buf *encoded[WATCH_ENCODINGS];
    struct watch_forms *large; /* the same for an event with a shared value */
};

enum watch_end {
    WATCH_COMPACTED = 1, /* compaction has removed revisions before the watcher saw them */
};

struct mvcc;
struct watcher;

/* Callbacks of a watcher. They run only while the replica takes a turn, never inside a call of
 * store_watch_*. */
struct watch_ops {
    /* New events: n >= 1, complete revisions up to and including `revision`, in order. Returns
     * false if the watcher has no more room. It then gets nothing until store_watch_resume, and
     * after it the missed events from history. */
    bool (*events)(
        struct watcher *w, struct watch_event *const *events, size_t n, int64_t revision);
    /* A revision that is too large for a slice comes over several turns: n >= 1 of its events, in
     * order. The next call of `events` brings the rest and no later revision; its n may be 0. After
     * false, the watcher goes on at the same place. After true, no other watcher gets a part before
     * this revision is complete. NULL: revisions come in one piece, which may block the loop. */
    bool (*part)(struct watcher *w, struct watch_event *const *events, size_t n);
    /* The watch has ended. The watcher is removed already and belongs to its owner. */
    void (*end)(struct watcher *w, enum watch_end why);
    /* Asked before events are prepared. False: the watcher has no room, as above. NULL: there is
     * always room. Not asked between the parts of a revision. May be asked again after false. */
    bool (*ready)(struct watcher *w);
    /* The same, when the next events from history are known. is_part: any number may follow. */
    bool (*takes)(struct watcher *w, const struct watch_event *events, size_t n, bool is_part);
    /* False: history may leave out the changes of this key. NULL: it leaves out none. */
    bool (*needs)(const struct watcher *w, struct bytes key);
};

enum watcher_state { WATCHER_IDLE, WATCHER_SYNCED, WATCHER_CATCHING_UP, WATCHER_FULL };

/* The store's memory for a watcher with a range of its own and a waiting event, besides a copy of
 * its keys: a group, a queue, their tables, and the headers of their blocks. */
enum { WATCHER_STORE_BYTES = 384 };

/* Embedded by its owner, which sets the first members before it adds the watcher. */
struct watcher {
    struct bytes key, range_end; /* borrowed until the watcher is removed; key must not be empty */
    int64_t start_revision;      /* first revision to see; 0: the next revision */
    const struct watch_ops *ops;
    bool no_put, no_delete; /* leave out these events */
    bool prev_kv;           /* the watcher needs watch_event.prev */
    /* It shares no encoded form. Only few such watchers get large events in a turn, so that the
     * budgets count their copies in time. */
    bool copies;

    /* ---- set by the keyspace ---- */
    bool has_parts; /* it has got a part of next_revision */
    enum watcher_state state;
    struct mvcc *keyspace;     /* after a snapshot, the old one until the watcher has moved */
    int64_t next_revision;     /* all earlier revisions are delivered */
    uint64_t changes_read;     /* of next_revision, while that comes in parts */
    struct watch_group *group; /* WATCHER_SYNCED: all watchers of the same range */
    struct list link;          /* in the group, else in the list for its state */
};

#endif
