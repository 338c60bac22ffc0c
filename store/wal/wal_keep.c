/* The keeper does the slow work, so batches do not wait for it. It prepares the next segment as
 * soon as the current segment has begun, turns old segments into spares, and removes old snapshots.
 * At the start of the log it cleans up after a crash. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "wal_internal.h"

static bool is_no_room(int rc)
{
    decree_assert(rc < 0);
    /* To the log, a quota, a file size limit and a lack of file descriptors are full disks. */
    return rc == -ENOSPC || rc == -EDQUOT || rc == -EFBIG || rc == -EMFILE || rc == -ENFILE;
}

/* ---- segments that leave ---- */

void wal_keep_ask(struct wal *w)
{
    decree_assert(w->current != NULL);
    w->keeper_asked = true;
    (void)pthread_cond_signal(&w->keeper_cond);
}

void wal_keep_drop_segments(struct wal *w)
{
    decree_assert(!list_empty(&w->segments));
    list_for_each_safe (l, &w->segments) {
        struct wal_segment *s = list_entry(l, struct wal_segment, link);

        if (s == w->current || s->max_index >= MAX(w->keep_from, (uint64_t)1)) {
            break;
        }
        list_del(l);
        list_add_tail(&w->dropped, l);
    }
    if (!list_empty(&w->dropped)) {
        wal_keep_ask(w);
    }
}

/* Turns old segments into spares, or removes them if there are enough. Begins with the oldest. If a
 * power cut undoes a part of this, the next start repeats it. */
static void retire(struct wal *w, struct list *dropped)
{
    size_t room;
    int rc;

    (void)pthread_mutex_lock(&w->lock);
    room = WAL_SPARES_MAX - MIN(list_count(&w->spares), (size_t)WAL_SPARES_MAX);
    (void)pthread_mutex_unlock(&w->lock);
    list_for_each_safe (l, dropped) {
        struct wal_segment *s = list_entry(l, struct wal_segment, link);
        bool reuse = room > 0 && s->bytes == w->segment_bytes;

        decree_assert(s->file == NULL);
        rc = reuse ? wal_segment_rename(w->disk, s->seq, WAL_NAME_SEGMENT, WAL_NAME_SPARE)
                   : wal_segment_unlink(w->disk, s->seq, WAL_NAME_SEGMENT);
        if (rc < 0) {
            wal_fatal(w, s->seq, "retirement", rc);
        }
        if (reuse) {
            room--;
        } else {
            (void)wal_segment_free(s);
        }
    }
    rc = w->disk->ops->sync_dir(w->disk, WAL_DIR_LOG);
    if (rc < 0) {
        decree_fatal("fsync of the directory %s/wal failed: %s. This member stops. Check the disk, "
                     "then start the member",
            w->dir, err_text(rc));
    }
    (void)pthread_mutex_lock(&w->lock);
    list_splice_tail(&w->spares, dropped);
    (void)pthread_mutex_unlock(&w->lock);
}

static void remove_snapshots(struct wal *w, struct list *dropped)
{
    list_for_each_safe (l, dropped) {
        struct snap_file *f = list_entry(l, struct snap_file, link);
        char name[SNAP_NAME_MAX];

        decree_assert(f->id.index != 0);
        snap_file_name(name, f->id);
        /* If this fails, the next compaction or start finds the file again. */
        (void)w->disk->ops->unlink(w->disk, WAL_DIR_SNAP, name);
        list_del(l);
        free(f);
    }
}

/* ---- the segment to come ---- */

/* Makes a new file for s. On a nearly full disk, a small segment is better than none. */
static int create(struct wal *w, struct wal_segment *s, const char **ret_step)
{
    uint64_t least = MIN(w->segment_bytes, (size_t)WAL_SEGMENT_BYTES_FIRST);

    decree_assert(s->bytes <= w->segment_bytes);
    for (;;) {
        int rc = wal_segment_create(w->disk, s, (struct bytes){0}, &w->stop_keeper, ret_step);
        uint64_t half = wal_page_floor(s->bytes / 2);

        if ((rc != -ENOSPC && rc != -EDQUOT) || half < least) {
            return rc;
        }
        s->bytes = half;
    }
}

/* Prepares segment seq, from a spare if possible. */
static int prepare(struct wal *w, struct wal_segment *spare_consume, uint64_t seq, uint64_t bytes,
    struct wal_segment **ret)
{
    struct wal_segment *s = wal_segment_new(seq, bytes);
    const char *step = "";
    int rc;

    decree_assert(spare_consume == NULL || spare_consume->bytes == w->segment_bytes);
    s->salt = w->disk->ops->random(w->disk);
    s->owner = w->identity;
    rc = spare_consume != NULL ? wal_segment_reuse(w->disk, spare_consume->seq, s, &step)
                               : create(w, s, &step);
    (void)wal_segment_free(spare_consume);
    if (rc < 0 && rc != -ECANCELED && !is_no_room(rc)) {
        wal_fatal(w, seq, step, rc);
    }
    *ret = rc < 0 ? wal_segment_free(s) : s;
    return rc;
}

static void prepare_next(struct wal *w)
{
    struct wal_segment *spare = NULL, *next = NULL;
    uint64_t seq, bytes, now = w->disk->ops->now_ns(w->disk);
    int rc;

    (void)pthread_mutex_lock(&w->lock);
    if (w->next_state != WAL_NEXT_NONE || (w->full && now < w->retry_at_ns)) {
        (void)pthread_mutex_unlock(&w->lock);
        return;
    }
    decree_assert(w->next == NULL);
    w->next_state = WAL_NEXT_PREPARING;
    seq = w->current->seq + 1;
    bytes = MIN((uint64_t)w->segment_bytes, 2 * w->current->bytes);
    if (!list_empty(&w->spares)) {
        spare = list_entry(w->spares.next, struct wal_segment, link);
        list_del(&spare->link);
    }
    (void)pthread_mutex_unlock(&w->lock);

    rc = prepare(w, spare, seq, bytes, &next);
    decree_assert((rc < 0) == (next == NULL));

    (void)pthread_mutex_lock(&w->lock);
    w->full = rc < 0;
    w->next_state = rc < 0 ? WAL_NEXT_NONE : WAL_NEXT_READY;
    w->next = next;
    w->retry_at_ns = now + (uint64_t)WAL_RETRY_MS * 1000000u;
    (void)pthread_cond_signal(&w->writer_cond);
    (void)pthread_mutex_unlock(&w->lock);
}

void wal_keep_step(struct wal *w)
{
    struct list dropped = LIST_EMPTY_AT(dropped), snaps = LIST_EMPTY_AT(snaps);

    (void)pthread_mutex_lock(&w->lock);
    w->keeper_asked = false;
    decree_assert(w->current != NULL);
    list_splice_tail(&dropped, &w->dropped);
    list_splice_tail(&snaps, &w->snaps_dropped);
    (void)pthread_mutex_unlock(&w->lock);
    if (!list_empty(&dropped)) {
        retire(w, &dropped);
    }
    remove_snapshots(w, &snaps);
    prepare_next(w);
}

/* ---- at start ---- */

struct names {
    const char *suffix;
    char **list; /* owned */
    size_t n;
};

static void on_name(void *data, const char *name, uint64_t bytes _unused_)
{
    struct names *names = data;
    size_t len = strlen(name), suffix = strlen(names->suffix);

    decree_assert(suffix > 0);
    if (len > suffix && strcmp(name + len - suffix, names->suffix) == 0) {
        LIST_ADD(names->list, names->n) = xstrdup(name);
    }
}

static int compare_names(const void *a, const void *b)
{
    decree_assert(**(char *const *)a != 0 && **(char *const *)b != 0);
    return strcmp(*(char *const *)a, *(char *const *)b);
}

int wal_keep_newest(struct wal_disk *d, enum wal_dir dir, const char *suffix, size_t keep)
{
    struct names names = {.suffix = suffix};
    int rc = d->ops->list(d, dir, on_name, &names);

    decree_assert(suffix[0] == '.');
    if (names.n != 0) {
        qsort(names.list, names.n, sizeof(*names.list), compare_names);
    }
    for (size_t i = 0; i < names.n; i++) {
        if (rc == 0 && i + keep < names.n) {
            rc = d->ops->unlink(d, dir, names.list[i]);
        }
        free(names.list[i]);
    }
    free(names.list);
    return rc == 0 ? d->ops->sync_dir(d, dir) : rc;
}

static void on_spare(void *data, const char *name, uint64_t bytes)
{
    struct list *spares = data;
    uint64_t seq;

    decree_assert(strchr(name, '/') == NULL);
    if (wal_segment_parse(name, &seq) == WAL_NAME_SPARE) {
        list_add_tail(spares, &wal_segment_new(seq, bytes)->link);
    }
}

/* A segment that was prepared and never begun becomes a spare if it has the full size, since its
 * zeros took time. It needs a new salt: a torn write may have left records in it. A segment before
 * a gap (its bytes are 0) had left the log, or belongs to an interrupted repair. */
static int retire_unused(struct wal *w, struct list *unused, bool repairing)
{
    int rc = 0;

    decree_assert(!w->created);
    list_for_each_safe (l, unused) {
        struct wal_segment *s = list_entry(l, struct wal_segment, link);

        if (rc == 0 && s->bytes == 0 && repairing) {
            rc = wal_segment_rename(w->disk, s->seq, WAL_NAME_SEGMENT, WAL_NAME_DAMAGED);
        } else if (rc == 0) {
            rc = s->bytes == w->segment_bytes
                ? wal_segment_rename(w->disk, s->seq, WAL_NAME_SEGMENT, WAL_NAME_SPARE)
                : wal_segment_unlink(w->disk, s->seq, WAL_NAME_SEGMENT);
        }
        (void)wal_segment_free(s);
    }
    return rc;
}

int wal_keep_adopt(struct wal *w, struct list *unused, bool repairing, struct err *reterr)
{
    int rc = retire_unused(w, unused, repairing);
    struct list spares = LIST_EMPTY_AT(spares);

    decree_assert(!w->created && list_empty(&w->spares));
    if (rc == 0) {
        rc = w->disk->ops->list(w->disk, WAL_DIR_LOG, on_spare, &spares);
    }
    list_for_each_safe (l, &spares) {
        struct wal_segment *s = list_entry(l, struct wal_segment, link);

        list_del(l);
        if (s->bytes == w->segment_bytes && list_count(&w->spares) < WAL_SPARES_MAX) {
            list_add_tail(&w->spares, l);
            continue;
        }
        rc = rc == 0 ? wal_segment_unlink(w->disk, s->seq, WAL_NAME_SPARE) : rc;
        (void)wal_segment_free(s);
    }
    if (rc == 0) {
        rc = wal_keep_newest(w->disk, WAL_DIR_LOG, ".prep", 0);
    }
    if (rc == 0) {
        rc = wal_keep_newest(w->disk, WAL_DIR_LOG, WAL_DAMAGED_SUFFIX, WAL_DAMAGED_FILES_MAX);
    }
    if (rc < 0) {
        (void)err_because(reterr, rc, "cannot clean up the directory %s/wal", w->dir);
    }
    return rc;
}
