/* What the parts of the log share. Three threads touch a log:
 *
 *   loop     wal_append, wal_poll and the other public calls
 *   writer   takes batches off the queue, writes and syncs them (wal_thread.c, wal_write.c)
 *   keeper   does the slow work that no batch should wait for: prepares the next segment, retires
 *            old segments, removes old snapshots (wal_keep.c)
 *
 * and each snapshot that is being written has its own thread (snap_writer.c). If the options have
 * no `wake`, there are no threads, and wal_poll does the same steps one after the other. Members
 * marked "writer" belong to the writer thread alone once it runs, members marked "loop" to the
 * loop. `lock` protects all others. */
#ifndef DECREE_STORE_WAL_WAL_INTERNAL_H
#define DECREE_STORE_WAL_WAL_INTERNAL_H

#include <pthread.h>

#include "snap_file.h"
#include "wal.h"
#include "wal_disk.h"
#include "wal_recover.h"
#include "wal_segment.h"

enum {
    WAL_BATCH_BYTES_MAX = 4 << 20, /* size of a write; a larger write completes no batch sooner */
    WAL_IDLE_CONFIRM_MS = 50,      /* idle for so long: confirm the last batch (wal_record.h) */
    WAL_RETRY_MS = 1000,           /* time between two attempts to reserve room on a full disk */
    WAL_SPARES_MAX = 2,            /* enough for the next two segments */
    WAL_DAMAGED_FILES_MAX = 4,     /* kept in each directory after repairs */
};
#define WAL_DAMAGED_SUFFIX ".damaged"

enum wal_next_state {
    WAL_NEXT_NONE,      /* the keeper has to prepare the next segment */
    WAL_NEXT_PREPARING, /* the keeper prepares it */
    WAL_NEXT_READY,     /* the writer can take it from `next` */
};

/* The end of the log. `buf` holds the bytes of the current segment from `base`, a page boundary:
 * first the written part of the last page, up to `pos`, then the records of the next write. */
struct wal_tail {
    struct strbuf buf;
    uint64_t salt; /* of the current segment */
    uint64_t base, pos;
    uint64_t durable; /* synced up to here; goes into the next record */
    uint32_t epoch;
    uint64_t confirmed;             /* the applied index in the last CONFIRM record */
    uint64_t last_index, last_term; /* of the last entry, including buf */
    uint64_t term, vote;            /* hard state, including buf */
    bool repairing;                 /* the repair flag */
};

struct wal {
    struct wal_disk *disk;
    struct wal_disk *own_disk; /* the same, if wal_close must free it; else NULL */
    char *dir;                 /* for messages */
    size_t segment_bytes;
    void (*wake)(void *data);
    void *wake_data;
    struct wal_identity identity;
    bool created; /* identity is known and the threads run */

    pthread_mutex_t lock;
    pthread_cond_t writer_cond; /* queue, next segment, stopping */
    pthread_cond_t keeper_cond;
    pthread_t writer, keeper;
    bool stopping;
    atomic_bool stop_keeper; /* as stopping; checked during a long preparation */
    bool keeper_asked;

    struct list queue;    /* wal_append_req: accepted */
    struct list done;     /* wal_append_req: durable, callback due in wal_poll */
    size_t queued_bytes;  /* size on disk of the queue and the batch being written */
    struct list segments; /* wal_segment, ascending; `current` is the last */
    struct wal_segment *current;
    uint64_t current_end; /* end of its records, as last published by the writer */
    enum wal_next_state next_state;
    struct wal_segment *next;
    bool full;                 /* the last preparation found the disk full */
    uint64_t retry_at_ns;      /* while full: no new attempt before this */
    struct list spares;        /* wal_segment without file, durably renamed */
    struct list snaps_dropped; /* snap_file, to be removed by the keeper */
    struct list dropped;       /* wal_segment, to be retired by the keeper */
    uint64_t keep_from;        /* entries below this index are not needed; 0 = all are */
    struct wal_stats stats;

    /* loop */
    struct list snaps;          /* snap_file, ascending */
    struct snap_writer *snap;   /* open writer, or NULL */
    struct list snaps_aborting; /* aborted snap_writers; their threads are not joined yet */
    uint64_t snap_parts;        /* counts writers; keeps the names of part files apart */

    struct wal_tail tail;     /* writer */
    _Atomic uint64_t applied; /* by the loop, for the writer */

    struct wal_salvage salvage; /* between wal_open and wal_repair */
};

/* wal_write.c */
/* Writes and syncs the requests in `reqs`, in order, and moves them to `durable`. Returns 0, or
 * -ENOSPC or -ECANCELED if requests are left in `reqs`. A part of the first of them may be on the
 * disk; writing it again replaces that part. Never write a durable request again: the log may have
 * reached a higher term since. Any other failure ends the process. */
int wal_write_batch(struct wal *w, struct list *reqs, struct list *durable);
/* Continues the log after recovery: writes its end again, then an OPEN record. Durable on return.
 */
int wal_write_open(struct wal *w, const struct wal_found *found, struct err *reterr);
/* Begins a log in segment seq with the contents of `saved`, which is empty for a new member.
 * Durable on return. */
int wal_write_begin(struct wal *w, const struct wal_recovery *saved, uint64_t seq, uint32_t epoch,
    struct err *reterr);
/* Writes a CONFIRM record behind the last batch, if there is none yet; syncs it if asked to. */
void wal_write_confirm(struct wal *w, bool sync);
/* Size of the records of req on disk. */
size_t wal_req_bytes(const struct wal_append_req *req);
/* The reserve: bytes at the end of a segment, kept for hard states while the disk is full. */
uint64_t wal_segment_reserve(const struct wal_segment *s);

/* wal_keep.c */
/* Does all that is due. Lock not held. */
void wal_keep_step(struct wal *w);
/* Makes a step due; without threads, wal_poll does it at its end. Lock held. */
void wal_keep_ask(struct wal *w);
/* At start: turns the segments in `unused` into spares, or into *.damaged files after an
 * interrupted repair. Removes the remains of an interrupted preparation. */
int wal_keep_adopt(struct wal *w, struct list *unused, bool repairing, struct err *reterr);
/* Removes the files with a suffix, except for the `keep` newest. Durable on return, as are all
 * earlier changes to the directory. */
int wal_keep_newest(struct wal_disk *d, enum wal_dir dir, const char *suffix, size_t keep);
/* Takes segments without needed entries out of the log and asks the keeper to retire them. Lock
 * held. */
void wal_keep_drop_segments(struct wal *w);

/* wal_thread.c */
void wal_threads_start(struct wal *w);
/* Lets the writer finish its batch; the queue stays as it is. */
void wal_threads_stop(struct wal *w);
/* Waits for the next segment. Returns 0, -ENOSPC, or -ECANCELED when the log is closing. */
int wal_await_next(struct wal *w);
/* Without threads: writes the queue. */
void wal_write_queued(struct wal *w);

/* snap_writer.c */
/* Does steps, callbacks and joins that are due. In the loop's thread, lock not held. */
void snap_writer_poll(struct wal *w);
/* Aborts or completes all writers and waits for their threads. */
void snap_writer_close_all(struct wal *w);

/* Ends the process after a failed write or sync: data may be lost. */
_noreturn_ void wal_fatal(struct wal *w, uint64_t seq, const char *step, int rc);

#endif
