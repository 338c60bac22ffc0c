/* Begins the log anew after corruption, usually with the repair flag set.
 *
 *     old segments 1..n  --prepare n+2 completely--> rename to SEQ.seg --> retire 1..n
 *
 * The new segment holds what wal_open could save: a head with the newest term and the repair flag,
 * then the entries from the snapshot to the damage. Its number leaves a gap, and recovery ignores
 * segments before a gap (wal_recover.c). So one rename, made durable, replaces the old log. After a
 * crash before the rename, the next start finds the old log with its damage. After a crash behind
 * it, the next start finds old files that are not retired yet.
 *
 * Corrupt snapshots, and segments from the first corrupt one on, stay as *.damaged for a person to
 * examine. Only the newest few stay, so that a failing disk does not fill up with them. */
#include <errno.h>
#include <stdio.h>

#include "wal_internal.h"

static int put_snapshots_away(struct wal *w)
{
    int rc = 0;

    decree_assert(list_empty(&w->salvage.segments));
    list_for_each_safe (l, &w->snaps) {
        struct snap_file *f = list_entry(l, struct snap_file, link);
        char name[SNAP_NAME_MAX], damaged[SNAP_NAME_MAX + sizeof(WAL_DAMAGED_SUFFIX)];

        if (f->damaged && rc == 0) {
            snap_file_name(name, f->id);
            (void)snprintf(damaged, sizeof(damaged), "%s" WAL_DAMAGED_SUFFIX, name);
            rc = w->disk->ops->rename(w->disk, WAL_DIR_SNAP, name, damaged);
            list_del(l);
            free(f);
        }
    }
    return rc == 0
        ? wal_keep_newest(w->disk, WAL_DIR_SNAP, WAL_DAMAGED_SUFFIX, WAL_DAMAGED_FILES_MAX)
        : rc;
}

static int put_segments_away(struct wal *w)
{
    struct wal_salvage *v = &w->salvage;
    int rc = 0;

    decree_assert(!w->created && w->current != NULL); /* the new log is durable */
    list_for_each_safe (l, &v->segments) {
        struct wal_segment *s = list_entry(l, struct wal_segment, link);

        if (rc == 0) {
            rc = s->seq >= v->bad_seq
                ? wal_segment_rename(w->disk, s->seq, WAL_NAME_SEGMENT, WAL_NAME_DAMAGED)
                : wal_segment_unlink(w->disk, s->seq, WAL_NAME_SEGMENT);
        }
        (void)wal_segment_free(s);
    }
    return rc == 0
        ? wal_keep_newest(w->disk, WAL_DIR_LOG, WAL_DAMAGED_SUFFIX, WAL_DAMAGED_FILES_MAX)
        : rc;
}

int wal_repair(struct wal *w, const struct wal_recovery *saved, struct err *reterr)
{
    struct wal_salvage *v = &w->salvage;
    struct list none = LIST_EMPTY_AT(none);
    int rc;

    decree_assert(saved->damage != NULL && !list_empty(&v->segments));
    w->identity = saved->identity;
    w->applied = saved->applied;
    rc = snap_files_tidy(w->disk, reterr); /* the new log relies on the name of the snapshot */
    if (rc == 0) {
        rc = wal_keep_adopt(w, &none, true, reterr); /* removes the .prep file of an earlier try */
    }
    if (rc == 0) {
        rc = wal_write_begin(w, saved,
            list_entry(v->segments.prev, struct wal_segment, link)->seq + 2,
            v->epoch + (v->epoch < UINT32_MAX ? 1 : 0), reterr);
    }
    if (rc < 0) {
        return rc;
    }
    rc = put_segments_away(w);
    if (rc == 0) {
        rc = put_snapshots_away(w);
    }
    if (rc < 0) {
        return err_because(reterr, rc, "cannot rename corrupt files in %s", w->dir);
    }
    wal_threads_start(w);
    return 0;
}
