/* Writes a snapshot. The loop hands over pieces, and a thread of the writer puts them into a part
 * file:
 *
 *     WRITING --finish--> SEALING: sync, read back, rename, sync the directory --> ENDED: cb, free
 *        |
 *        +------abort---> ABORTING: remove the part file --> ENDED: free
 *
 * If a step fails, the part file is removed, later pieces are dropped, and cb gets the reason.
 *
 * The part file is synced every few MiB, since the log's fdatasync uses the same disk and would
 * have to wait for all of it. Before the rename it is read back from the disk, not from the page
 * cache. So a snapshot with a name was once readable. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "codec.h"
#include "thread.h"
#include "wal_internal.h"

enum { WRITE_CHUNK = 1 << 20, SYNC_EVERY = 8 << 20 };

enum snap_state { SNAP_WRITING, SNAP_SEALING, SNAP_ABORTING, SNAP_ENDED };

struct snap_piece {
    struct list link;
    struct buf *buf;
};

struct snap_writer {
    struct list link; /* in w->snaps_aborting after an abort */
    struct wal *w;
    struct wal_snapshot_id id;
    char part[SNAP_NAME_MAX];
    pthread_t thread;

    /* The thread uses these. */
    struct wal_file *file;
    struct snap_encoder encoder; /* its bytes are not written to the file yet */
    uint64_t written, synced;
    const char *step; /* in progress; for messages */
    char *text;       /* why it failed; the loop reads it after ENDED */

    /* w->lock protects these. */
    pthread_cond_t cond;
    enum snap_state state;
    struct list pieces; /* queued */
    struct list spent;  /* written; the loop drops their references */
    size_t queued;
    int status;

    /* The loop uses these. */
    void (*drained)(void *data);
    void *drained_data;
    snap_writer_cb cb;
    void *cb_data;
};

/* ---- the thread's steps ---- */

/* Keeps the reason and removes the part file. Later pieces are dropped. */
static void fail(struct snap_writer *s, int rc)
{
    struct wal_disk *d = s->w->disk;

    decree_assert(rc < 0 && s->status == 0);
    s->file = wal_file_close(s->file);
    (void)d->ops->unlink(d, WAL_DIR_SNAP, s->part);
    s->text = xasprintf("%s of %s/snap/%s failed: %s", s->step, s->w->dir, s->part, err_text(rc));
    strbuf_deinit(&s->encoder.out);
    (void)pthread_mutex_lock(&s->w->lock);
    s->status = rc;
    (void)pthread_mutex_unlock(&s->w->lock);
}

static int write_chunk(struct snap_writer *s)
{
    struct wal_disk *d = s->w->disk;
    int rc = 0;

    decree_assert(s->encoder.out.len > 0 && s->synced <= s->written);
    if (s->file == NULL) {
        s->step = "creation";
        rc = d->ops->open(d, WAL_DIR_SNAP, s->part, true, &s->file);
    }
    if (rc == 0) {
        s->step = "write";
        rc = wal_file_pwrite(s->file, s->written, strbuf_bytes(&s->encoder.out));
    }
    if (rc == 0) {
        s->written += s->encoder.out.len;
        strbuf_clear(&s->encoder.out);
    }
    if (rc == 0 && s->written - s->synced >= SYNC_EVERY) {
        s->step = "fdatasync";
        rc = wal_file_sync(s->file);
        s->synced = s->written;
    }
    return rc;
}

static int seal(struct snap_writer *s)
{
    struct wal_disk *d = s->w->disk;
    char name[SNAP_NAME_MAX];
    int rc;

    decree_assert(s->state == SNAP_SEALING && list_empty(&s->pieces));
    snap_encode_end(&s->encoder);
    rc = write_chunk(s);
    if (rc == 0) {
        s->step = "fdatasync";
        rc = wal_file_sync(s->file);
    }
    if (rc == 0) {
        s->step = "reading back";
        d->ops->drop_cache(s->file); /* the next read must come from the disk */
        s->file = wal_file_close(s->file);
        rc = snap_verify(d, s->part, s->id, NULL);
    }
    if (rc == 0) {
        s->step = "rename";
        snap_file_name(name, s->id);
        rc = d->ops->rename(d, WAL_DIR_SNAP, s->part, name);
    }
    if (rc == 0) {
        s->step = "sync of the directory";
        rc = d->ops->sync_dir(d, WAL_DIR_SNAP);
    }
    return rc;
}

/* Writes a piece, or ends the file. Returns false if nothing is due. Lock held, except while the
 * disk works. */
static bool step(struct snap_writer *s)
{
    bool aborting = s->state == SNAP_ABORTING;
    struct snap_piece *p = NULL;
    int rc = 0;

    if (s->state == SNAP_ENDED || (s->state == SNAP_WRITING && list_empty(&s->pieces))) {
        return false;
    }
    if (!aborting && !list_empty(&s->pieces)) {
        p = list_entry(s->pieces.next, struct snap_piece, link);
        list_del(&p->link);
    }
    (void)pthread_mutex_unlock(&s->w->lock);
    if (s->status == 0 && p != NULL) {
        snap_encode_piece(&s->encoder, buf_bytes(p->buf));
        rc = s->encoder.out.len >= WRITE_CHUNK ? write_chunk(s) : 0;
    } else if (s->status == 0) {
        rc = aborting ? -ECANCELED : seal(s);
    }
    if (rc < 0) {
        fail(s, rc);
    }
    (void)pthread_mutex_lock(&s->w->lock);
    if (p != NULL) {
        decree_assert(s->queued >= p->buf->len);
        s->queued -= p->buf->len;
        list_add_tail(&s->spent, &p->link);
    } else {
        s->state = SNAP_ENDED;
    }
    return true;
}

static void *snap_main(void *data)
{
    struct snap_writer *s = data;
    struct wal *w = s->w;
    bool ended = false;

    decree_assert(w->wake != NULL);
    (void)pthread_setname_np(pthread_self(), "wal-snapshot");
    (void)pthread_mutex_lock(&w->lock);
    while (!ended) {
        if (!step(s)) {
            (void)pthread_cond_wait(&s->cond, &w->lock);
            continue;
        }
        ended = s->state == SNAP_ENDED;
        (void)pthread_mutex_unlock(&w->lock);
        w->wake(w->wake_data);
        (void)pthread_mutex_lock(&w->lock);
    }
    (void)pthread_mutex_unlock(&w->lock);
    return NULL;
}

/* ---- the loop's side ---- */

int snap_writer_open(struct wal *w, struct wal_snapshot_id id, struct bytes header,
    struct snap_writer **ret, struct err *reterr)
{
    struct snap_writer *s;

    decree_assert(w->created && id.index != 0 && header.len <= SNAP_PIECE_BYTES_MAX);
    if (w->snap != NULL) {
        return err_set(reterr, -EEXIST, "a snapshot at index %" PRIu64 " is being written already",
            w->snap->id.index);
    }
    s = xcalloc(1, sizeof(*s));
    s->w = w;
    s->id = id;
    s->step = "writing";
    (void)snprintf(s->part, sizeof(s->part), "%016" PRIx64 "-%016" PRIx64 "-%" PRIu64 ".part",
        id.term, id.index, w->snap_parts++);
    list_init(&s->link);
    list_init(&s->pieces);
    list_init(&s->spent);
    (void)pthread_cond_init(&s->cond, NULL);
    snap_open_header(&s->encoder, id, w->identity.cluster_id);
    strbuf_append_bytes(&s->encoder.out, header);
    snap_close_header(&s->encoder);
    w->snap = s;
    if (w->wake != NULL) {
        thread_start(&s->thread, snap_main, s);
    }
    *ret = s;
    return 0;
}

void snap_writer_write(struct snap_writer *s, struct buf *piece)
{
    struct snap_piece *p;

    decree_assert(piece->len <= SNAP_PIECE_BYTES_MAX);
    if (piece->len == 0) {
        return;
    }
    p = xmalloc(sizeof(*p));
    *p = (struct snap_piece){.buf = buf_ref(piece)};
    (void)pthread_mutex_lock(&s->w->lock);
    decree_assert(s->state == SNAP_WRITING);
    list_add_tail(&s->pieces, &p->link);
    s->queued += piece->len;
    (void)pthread_cond_signal(&s->cond);
    (void)pthread_mutex_unlock(&s->w->lock);
}

size_t snap_writer_queued(const struct snap_writer *s)
{
    struct wal *w = s->w;
    size_t n;

    (void)pthread_mutex_lock(&w->lock);
    decree_assert(s->queued > 0 || list_empty(&s->pieces));
    n = s->queued;
    (void)pthread_mutex_unlock(&w->lock);
    return n;
}

void snap_writer_on_drain(struct snap_writer *s, void (*drained)(void *data), void *data)
{
    decree_assert(s->w->snap == s && s->cb == NULL);
    s->drained = drained;
    s->drained_data = data;
}

static void set_state(struct snap_writer *s, enum snap_state state)
{
    (void)pthread_mutex_lock(&s->w->lock);
    decree_assert(s->state == SNAP_WRITING);
    s->state = state;
    (void)pthread_cond_signal(&s->cond);
    (void)pthread_mutex_unlock(&s->w->lock);
}

void snap_writer_finish(struct snap_writer *s, snap_writer_cb cb, void *data)
{
    decree_assert(cb != NULL && s->cb == NULL);
    s->cb = cb;
    s->cb_data = data;
    set_state(s, SNAP_SEALING);
}

void snap_writer_abort(struct snap_writer *s)
{
    struct wal *w = s->w;

    decree_assert(w->snap == s);
    w->snap = NULL;
    list_add_tail(&w->snaps_aborting, &s->link);
    set_state(s, SNAP_ABORTING);
}

static void release(struct list *pieces)
{
    list_for_each_safe (l, pieces) {
        struct snap_piece *p = list_entry(l, struct snap_piece, link);

        decree_assert(p->buf->refs > 0);
        list_del(l);
        buf_unref(p->buf);
        free(p);
    }
}

/* Waits for the thread, which has ended or ends soon. */
static void join(struct snap_writer *s)
{
    if (s->w->wake != NULL) {
        (void)pthread_join(s->thread, NULL);
    }
    decree_assert(s->state == SNAP_ENDED);
}

static void writer_free(struct snap_writer *s)
{
    decree_assert(s->w->snap != s && list_empty(&s->link));
    release(&s->pieces);
    release(&s->spent);
    (void)wal_file_close(s->file);
    (void)pthread_cond_destroy(&s->cond);
    strbuf_deinit(&s->encoder.out);
    free(s->text);
    free(s);
}

/* Frees written pieces and returns the state. Without threads, does the work first. */
static enum snap_state collect(struct snap_writer *s, bool *ret_drained)
{
    struct list spent = LIST_EMPTY_AT(spent);
    enum snap_state state;

    (void)pthread_mutex_lock(&s->w->lock);
    while (s->w->wake == NULL && step(s)) {}
    list_splice_tail(&spent, &s->spent);
    decree_assert(s->queued > 0 || list_empty(&s->pieces));
    state = s->state;
    *ret_drained = !list_empty(&spent) && s->queued <= SNAP_WINDOW_BYTES / 2;
    (void)pthread_mutex_unlock(&s->w->lock);
    release(&spent);
    return state;
}

static void complete(struct wal *w, struct snap_writer *s)
{
    _cleanup_free_ char *text = NULL;
    snap_writer_cb cb = s->cb;
    void *data = s->cb_data;
    int status;

    join(s);
    decree_assert(s->state == SNAP_ENDED && cb != NULL);
    status = s->status;
    text = TAKE_PTR(s->text);
    w->snap = NULL;
    if (status == 0) {
        snap_files_add(&w->snaps, s->id);
    }
    writer_free(s);
    cb(data, status, text);
}

void snap_writer_poll(struct wal *w)
{
    struct snap_writer *s = w->snap;
    bool drained;

    decree_assert(s == NULL || list_empty(&s->link));
    list_for_each_safe (l, &w->snaps_aborting) {
        struct snap_writer *gone = list_entry(l, struct snap_writer, link);

        if (collect(gone, &drained) == SNAP_ENDED) {
            list_del(l);
            join(gone);
            writer_free(gone);
        }
    }
    if (s == NULL) {
        return;
    }
    if (collect(s, &drained) == SNAP_ENDED) {
        complete(w, s);
    } else if (drained && s->drained != NULL) {
        s->drained(s->drained_data);
    }
}

void snap_writer_close_all(struct wal *w)
{
    bool drained;

    if (w->snap != NULL && w->snap->cb == NULL) {
        snap_writer_abort(w->snap);
    }
    list_for_each_safe (l, &w->snaps_aborting) {
        struct snap_writer *gone = list_entry(l, struct snap_writer, link);

        list_del(l);
        (void)collect(gone, &drained);
        join(gone);
        decree_assert(gone->state == SNAP_ENDED);
        writer_free(gone);
    }
    if (w->snap != NULL) {
        (void)collect(w->snap, &drained);
        complete(w, w->snap);
    }
}
