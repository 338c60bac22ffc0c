/* The public calls of the log. Only wal_open, wal_create, wal_repair and wal_close wait for the
 * disk. */
#include "wal.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "wal_internal.h"
#include "wal_record.h"

void wal_recovery_deinit(struct wal_recovery *r)
{
    decree_assert(r->entries != NULL || r->n_entries == 0);
    for (size_t i = 0; i < r->n_entries; i++) {
        buf_unref(r->entries[i].payload);
    }
    free(r->entries);
    free(r->passed_over);
    free(r->damage);
    *r = (struct wal_recovery){0};
}

/* ---- open ---- */

static struct wal *wal_new(const struct wal_options *o)
{
    struct wal *w = xcalloc(1, sizeof(*w));
    size_t bytes = o->segment_bytes != 0 ? o->segment_bytes : (size_t)WAL_SEGMENT_BYTES_DEFAULT;
    pthread_condattr_t attr;

    w->own_disk = o->disk == NULL ? wal_disk_posix_new() : NULL;
    w->disk = o->disk != NULL ? o->disk : w->own_disk;
    w->dir = xstrdup(o->dir);
    w->segment_bytes = (size_t)wal_page_ceil(MAX(bytes, (size_t)WAL_SEGMENT_BYTES_MIN));
    w->wake = o->wake;
    w->wake_data = o->wake_data;
    (void)pthread_mutex_init(&w->lock, NULL);
    (void)pthread_condattr_init(&attr);
    (void)pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&w->writer_cond, &attr);
    (void)pthread_cond_init(&w->keeper_cond, &attr);
    (void)pthread_condattr_destroy(&attr);
    list_init(&w->queue);
    list_init(&w->done);
    list_init(&w->segments);
    list_init(&w->spares);
    list_init(&w->dropped);
    list_init(&w->snaps);
    list_init(&w->snaps_dropped);
    list_init(&w->snaps_aborting);
    list_init(&w->salvage.segments);
    w->salvage.cut_from = o->cut_from;
    decree_assert(w->segment_bytes % WAL_PAGE_BYTES == 0);
    return w;
}

/* Writes a header page again if its fields came from a copy, before the copies are damaged, too. */
static int mend_headers(struct wal *w, struct list *segments, struct err *reterr)
{
    int rc = 0;

    decree_assert(!w->created);
    list_for_each (l, segments) {
        struct wal_segment *s = list_entry(l, struct wal_segment, link);

        rc = s->header_damaged && rc == 0 ? wal_segment_mend(w->disk, s) : rc;
        if (rc < 0) {
            return err_because(
                reterr, rc, "cannot write the header page again of wal/%016" PRIx64 ".seg", s->seq);
        }
    }
    return rc;
}

/* Reads and checks everything before it changes anything. */
static int open_steps(struct wal *w, struct wal_recovery *rec, struct err *reterr)
{
    _cleanup_(wal_found_deinit) struct wal_found found = {
        .segments = LIST_EMPTY_AT(found.segments), .unused = LIST_EMPTY_AT(found.unused)};
    int rc;

    rc = snap_files_load(w->disk, &w->snaps, rec, reterr);
    if (rc == 0) {
        rc = wal_recover(w->disk, &found, rec, &w->salvage, reterr);
    }
    if (rc == 0 && rec->damage != NULL) {
        return wal_salvage_check(&w->snaps, rec, reterr);
    }
    if (rc == 0) {
        rc = snap_files_tidy(w->disk, reterr);
    }
    if (rc == 0) {
        rc = wal_keep_adopt(w, &found.unused, rec->repairing, reterr);
    }
    if (rc == 0) {
        rc = mend_headers(w, &found.segments, reterr);
    }
    if (rc < 0 || rec->is_new) {
        return rc;
    }
    decree_assert(!list_empty(&found.segments));
    w->current = list_entry(found.segments.prev, struct wal_segment, link);
    list_splice_tail(&w->segments, &found.segments);
    w->identity = rec->identity;
    w->tail.term = rec->term;
    w->tail.vote = rec->vote;
    w->tail.repairing = rec->repairing;
    w->applied = rec->applied;
    rc = wal_write_open(w, &found, reterr);
    if (rc == 0) {
        wal_threads_start(w);
    }
    return rc;
}

int wal_open(const struct wal_options *options, struct wal **ret, struct wal_recovery *ret_recovery,
    struct err *reterr)
{
    struct wal *w = wal_new(options);
    int rc = w->disk->ops->attach(w->disk, w->dir, reterr);

    *ret_recovery = (struct wal_recovery){0};
    if (rc == 0) {
        rc = open_steps(w, ret_recovery, reterr);
        if (rc < 0) {
            err_prefix(reterr, "%s", w->dir);
        }
    } else {
        w->disk = NULL;
    }
    if (rc < 0) {
        wal_recovery_deinit(ret_recovery);
        (void)wal_close(w);
        return rc;
    }
    *ret = w;
    decree_assert(w->created == (!ret_recovery->is_new && ret_recovery->damage == NULL));
    return 0;
}

int wal_create(struct wal *w, struct wal_identity identity, struct err *reterr)
{
    const struct wal_recovery nothing = {0};
    int rc;

    decree_assert(identity.cluster_id != 0 && list_empty(&w->snaps));
    decree_assert(list_empty(&w->salvage.segments)); /* or a corrupt log would be lost */
    w->identity = identity;
    rc = wal_write_begin(w, &nothing, 1, 1, reterr);
    if (rc == 0) {
        wal_threads_start(w);
    }
    return rc;
}

/* ---- close ---- */

static void free_snaps(struct list *head)
{
    list_for_each_safe (l, head) {
        list_del(l);
        free(list_entry(l, struct snap_file, link));
    }
    decree_assert(list_empty(head));
}

static void finish_all(struct list *reqs, int status)
{
    decree_assert(status == 0 || status == -ECANCELED);
    list_for_each_safe (l, reqs) {
        struct wal_append_req *req = list_entry(l, struct wal_append_req, queue_);

        list_del(l);
        if (req->is_reset_) {
            free(req);
        } else {
            req->cb(req, status);
        }
    }
}

struct wal *wal_close(struct wal *w)
{
    if (w == NULL) {
        return NULL;
    }
    snap_writer_close_all(w);
    decree_assert(w->snap == NULL && list_empty(&w->snaps_aborting));
    wal_threads_stop(w);
    finish_all(&w->done, 0);
    finish_all(&w->queue, -ECANCELED);
    if (w->created) {
        wal_write_confirm(w, true);
    }
    (void)wal_segment_free(w->next);
    wal_segments_free(&w->segments);
    wal_segments_free(&w->spares);
    wal_segments_free(&w->dropped);
    wal_segments_free(&w->salvage.segments);
    free_snaps(&w->snaps);
    free_snaps(&w->snaps_dropped);
    strbuf_deinit(&w->tail.buf);
    (void)pthread_cond_destroy(&w->writer_cond);
    (void)pthread_cond_destroy(&w->keeper_cond);
    (void)pthread_mutex_destroy(&w->lock);
    if (w->disk != NULL) {
        w->disk->ops->detach(w->disk);
    }
    (void)wal_disk_posix_free(w->own_disk);
    free(w->dir);
    free(w);
    return NULL;
}

/* ---- appending ---- */

static void enqueue_and_unlock(struct wal *w, struct wal_append_req *req)
{
    decree_assert(w->created && req->bytes_ > 0);
    list_add_tail(&w->queue, &req->queue_);
    w->queued_bytes += req->bytes_;
    (void)pthread_mutex_unlock(&w->lock);
    (void)pthread_cond_signal(&w->writer_cond); /* earlier, the writer would wake only to wait */
}

/* Returns whether a batch of `bytes` bytes may be queued. On a full disk it must end before the
 * reserve of the current segment. Lock held. */
static bool fits(const struct wal *w, size_t bytes)
{
    uint64_t end = w->current_end + w->queued_bytes + bytes;

    decree_assert(w->created && bytes >= WAL_RECORD_HEADER_BYTES);
    return !w->full || end + wal_segment_reserve(w->current) <= w->current->bytes;
}

int wal_append(struct wal *w, struct wal_append_req *req)
{
    decree_assert(w->created && req->cb != NULL);
    decree_assert(req->has_hard || req->n_entries > 0);
    req->is_reset_ = false;
    req->bytes_ = wal_req_bytes(req);
    (void)pthread_mutex_lock(&w->lock);
    if (req->n_entries > 0 && !fits(w, req->bytes_)) {
        (void)pthread_mutex_unlock(&w->lock);
        return WAL_FULL;
    }
    enqueue_and_unlock(w, req);
    return 0;
}

bool wal_has_room_for(struct wal *w, size_t n_entries, size_t bytes)
{
    /* A hard state, and the longest padding behind each payload. */
    size_t most = (1 + n_entries) * wal_record_size(0) + n_entries * (WAL_RECORD_ALIGN - 1) + bytes;
    bool room;

    decree_assert(w->created);
    (void)pthread_mutex_lock(&w->lock);
    if (w->full && w->disk->ops->now_ns(w->disk) >= w->retry_at_ns) {
        wal_keep_ask(w);
        if (w->wake == NULL) {
            (void)pthread_mutex_unlock(&w->lock);
            wal_keep_step(w);
            (void)pthread_mutex_lock(&w->lock);
        }
    }
    room = fits(w, most);
    (void)pthread_mutex_unlock(&w->lock);
    return room;
}

void wal_poll(struct wal *w)
{
    struct list done = LIST_EMPTY_AT(done);

    if (!w->created) {
        return;
    }
    if (w->wake == NULL) {
        wal_write_queued(w);
    }
    (void)pthread_mutex_lock(&w->lock);
    decree_assert(w->queued_bytes > 0 || list_empty(&w->queue));
    list_splice_tail(&done, &w->done);
    (void)pthread_mutex_unlock(&w->lock);
    finish_all(&done, 0);
    snap_writer_poll(w);
}

void wal_reset(struct wal *w, struct wal_snapshot_id snapshot)
{
    struct wal_append_req *req = xcalloc(1, sizeof(*req));

    decree_assert(w->created && snap_files_find(&w->snaps, snapshot) != NULL);
    *req =
        (struct wal_append_req){.is_reset_ = true, .term = snapshot.term, .vote = snapshot.index};
    req->bytes_ = wal_req_bytes(req);
    (void)pthread_mutex_lock(&w->lock);
    enqueue_and_unlock(w, req);
}

void wal_compact(struct wal *w, struct wal_snapshot_id snapshot, uint64_t keep_from)
{
    struct snap_file *newest = snap_files_find(&w->snaps, snapshot);

    /* Only a verified snapshot may replace entries of the log (F14). */
    decree_assert(w->created && newest != NULL && keep_from <= snapshot.index + 1);
    (void)pthread_mutex_lock(&w->lock);
    snap_files_prune(&w->snaps, newest, &w->snaps_dropped);
    w->keep_from = MAX(w->keep_from, MIN(keep_from, snap_files_oldest(&w->snaps) + 1));
    wal_keep_drop_segments(w);
    wal_keep_ask(w);
    (void)pthread_mutex_unlock(&w->lock);
}

void wal_note_applied(struct wal *w, uint64_t index)
{
    decree_assert(w->created && index != 0);
    if (index > atomic_load(&w->applied)) { /* after a start, entries are applied again */
        atomic_store(&w->applied, index);
    }
}

void wal_stats(struct wal *w, struct wal_stats *ret)
{
    (void)pthread_mutex_lock(&w->lock);
    *ret = w->stats;
    (void)pthread_mutex_unlock(&w->lock);
    decree_assert(ret->fsync_bucket[0] <= ret->fsyncs);
}
