/* The log on disk, and the snapshot files beside it.
 *
 * A data directory has mode 0700 and belongs to one process at a time:
 *     LOCK                     locked; holds the process id of its owner
 *     wal/SEQ.seg              segments of the log (wal_segment.h)
 *     snap/TERM-INDEX.snap     complete, verified snapshots (snap_file.h)
 *
 * Each record has checksums and says up to where the log was durable when it was written
 * (wal_record.h). So recovery can tell a torn write, which nobody relied on and which it cuts off,
 * from corruption. After corruption it changes nothing: a member of a cluster continues with what
 * is intact and fetches the rest from the other members (wal_repair); a single member must stop.
 *
 * A thread writes the log, with one write and one fdatasync for all batches that are queued. If a
 * write or an fdatasync fails, the process ends (decree_fatal). It never tries again, because the
 * kernel may have dropped the data and would report success (F8). */
#ifndef DECREE_STORE_WAL_WAL_H
#define DECREE_STORE_WAL_WAL_H

#include <stdbool.h>
#include <stdint.h>

#include "buf.h"
#include "err.h"
#include "list.h"

struct wal;
struct wal_disk; /* wal_disk.h: file operations for the log */

/* Written into a new data directory, and never changed. */
struct wal_identity {
    uint64_t cluster_id;
    uint64_t member_id;
};

struct wal_options {
    const char *dir;      /* created with mode 0700 if it is missing */
    size_t segment_bytes; /* 0 = 64 MiB, at least 16 KiB. The first segments are smaller. */
    /* Called in the log's thread when wal_poll has callbacks to run. May only wake the loop
     * (write to an eventfd). NULL = no threads: wal_poll does all the work (tests, simulator). */
    void (*wake)(void *data);
    void *wake_data;
    struct wal_disk *disk; /* borrowed until wal_close; NULL = the real disk */
    /* 0, or an entry of an intact log: wal_open reports it and all later entries as damage, so that
     * wal_repair removes them. The caller then chooses the repair flag. */
    uint64_t cut_from;
};

struct wal_entry {
    uint64_t index, term;
    uint8_t type;
    struct buf *payload; /* each holder of an entry has one reference */
};

struct wal_snapshot_id {
    uint64_t index, term;
};

/* What wal_open found. The caller owns it. */
struct wal_recovery {
    bool is_new; /* the directory was empty: call wal_create next */
    struct wal_identity identity;
    uint64_t term, vote;
    bool has_snapshot; /* `snapshot` is set: the newest intact snapshot, for snap_reader_open */
    struct wal_snapshot_id snapshot;
    struct wal_entry *entries; /* entries behind the snapshot, without a gap */
    size_t n_entries;
    uint64_t applied;    /* entries up to here were applied, perhaps more (wal_note_applied) */
    uint64_t torn_bytes; /* size of a torn write at the end, which was cut off; usually 0 */
    bool repairing;      /* the repair flag in the log */
    /* Not NULL if the log is corrupt: file, offset and reason. The other members of this struct
     * then hold what is intact: the newest term in any record, the newest intact snapshot, and the
     * entries from there up to the damage. Nothing on disk was changed. Call wal_repair next, or
     * close. */
    char *damage;
    char *passed_over; /* Not NULL if newer snapshots are corrupt: the newest, and the reason. Log
                          it as a warning. */
    struct wal_snapshot_id passed_over_id; /* the id of that snapshot */
};
void wal_recovery_deinit(struct wal_recovery *r);

/* Opens dir and reads the complete log. Returns 0, -EBUSY (another process uses dir), -EACCES
 * (other users own it or can read it), -ENOTSUP (a newer version wrote it), DECREE_ECORRUPT (even
 * the identity of the member is lost) or -errno; reterr says how to go on. Recovered data is
 * durable on return. */
int wal_open(const struct wal_options *options, struct wal **ret, struct wal_recovery *ret_recovery,
    struct err *reterr);
/* Begins the log of a new member. Call it once, if recovery said is_new. Durable on return. */
int wal_create(struct wal *w, struct wal_identity identity, struct err *reterr);
/* Begins a new log after corruption, from the results of wal_open. They set the repair flag; a
 * later hard state clears it. The newest corrupt files stay as *.damaged. A crash at any moment
 * leaves the old log or the new one. */
int wal_repair(struct wal *w, const struct wal_recovery *saved, struct err *reterr);
/* Finishes the current write, and runs the callbacks of all other queued batches with -ECANCELED.
 * Accepts NULL, returns NULL. */
struct wal *wal_close(struct wal *w);

struct wal_append_req;
typedef void (*wal_append_cb)(struct wal_append_req *req, int status);

/* A batch to make durable. The caller embeds it, and keeps it, the entries and a reference on each
 * payload unchanged until cb runs. */
struct wal_append_req {
    bool has_hard;
    uint64_t term, vote;             /* one record, written if has_hard */
    bool repairing;                  /* the repair flag, in the same record */
    const struct wal_entry *entries; /* replace all entries from the first one's index on */
    size_t n_entries;
    wal_append_cb cb; /* runs in wal_poll, in the order of wal_append; status is 0 or -ECANCELED */
    void *data;
    struct list queue_; /* these three belong to the log */
    size_t bytes_;
    bool is_reset_;
};

enum { WAL_FULL = 1 };

/* Queues a batch; cb runs once, later, never inside this call. Returns WAL_FULL, and takes nothing,
 * if the batch has entries and the disk is full (F10). A batch with only a hard state is always
 * taken: the last part of each segment, 64 KiB in the smallest, is kept for them. Batches that were
 * taken before the disk was found to be full wait for room, and complete when there is some. */
int wal_append(struct wal *w, struct wal_append_req *req);
/* Returns true if the next wal_append takes a batch of n_entries whose payloads have `bytes` bytes
 * together, with or without a hard state. While it returns false, each call makes the log try again
 * to reserve a segment, at most once a second. */
bool wal_has_room_for(struct wal *w, size_t n_entries, size_t bytes);
/* Entries up to `index` are applied, hence committed. The log notes it when it is idle and when it
 * closes, so that nobody cuts these entries off. */
void wal_note_applied(struct wal *w, uint64_t index);
/* Runs the callbacks of finished batches. Call it in the loop's thread. */
void wal_poll(struct wal *w);

/* Forgets entries below keep_from, which is at most snapshot.index + 1; `snapshot` is durable.
 * Retires segments without needed entries. Removes old snapshots, but keeps the previous one and
 * all entries behind it, which replace the newest snapshot if it turns out to be corrupt (F14). */
void wal_compact(struct wal *w, struct wal_snapshot_id snapshot, uint64_t keep_from);
/* Replaces the log by a durable snapshot from the leader: the next entry is index + 1. Takes effect
 * after all earlier appends, and is durable with the next batch. After an earlier crash, recovery
 * finds a snapshot newer than the log, and does the same. */
void wal_reset(struct wal *w, struct wal_snapshot_id snapshot);

/* Counted since the log was opened. */
struct wal_stats {
    uint64_t bytes, fsyncs, fsync_ns_total;
    uint64_t
        fsync_bucket[16]; /* fsyncs of at most 0.001 * 2^i s; cumulative, as Prometheus wants it */
};
void wal_stats(struct wal *w, struct wal_stats *ret);

/* ---- snapshot files ---- */

/* Writes one snapshot beside the log, in its own thread. */
struct snap_writer;
typedef void (*snap_writer_cb)(void *data, int status, const char *text);

/* Begins a snapshot. `header` belongs to the caller's format, and is copied. Returns -EEXIST while
 * another writer is open (F17). */
int snap_writer_open(struct wal *w, struct wal_snapshot_id id, struct bytes header,
    struct snap_writer **ret, struct err *reterr);
/* Queues a piece of at most 64 MiB and takes a reference on it. Skips an empty piece. */
void snap_writer_write(struct snap_writer *s, struct buf *piece);
/* Returns the number of queued bytes. A producer pauses at SNAP_WINDOW_BYTES, and goes on when
 * wal_poll calls `drained`. */
enum { SNAP_WINDOW_BYTES = 4 << 20 };
size_t snap_writer_queued(const struct snap_writer *s);
void snap_writer_on_drain(struct snap_writer *s, void (*drained)(void *data), void *data);
/* Ends the snapshot: syncs the file, reads it back, renames it and syncs the directory. cb runs
 * once, in wal_poll, and s is gone after it. If anything fails, the part file is removed, older
 * snapshots and the log stay as they are, and text gives the reason. */
void snap_writer_finish(struct snap_writer *s, snap_writer_cb cb, void *data);
/* Gives the snapshot up and removes the part file; s is gone, and no callback runs. Not after
 * snap_writer_finish. wal_close does the same to an open writer. */
void snap_writer_abort(struct snap_writer *s);

/* Reads a snapshot piece by piece and checks each piece. */
struct snap_reader;
int snap_reader_open(struct wal *w, struct wal_snapshot_id id, struct snap_reader **ret,
    struct bytes *ret_header, struct err *reterr);
/* Returns the next piece, as it was written; valid until the next call. An empty piece is the end,
 * and the complete file has been checked then. DECREE_ECORRUPT names file and offset. */
int snap_reader_next(struct snap_reader *s, struct bytes *ret, struct err *reterr);
struct snap_reader *snap_reader_close(struct snap_reader *s);

#endif
