/* The threads of the log, and how batches pass between them and the loop:
 *
 *     wal_append -> queue -> (writer: write, fdatasync) -> done -> wake -> wal_poll -> callback
 *
 * The writer takes all that is queued, up to WAL_BATCH_BYTES_MAX, for one write. Batches that
 * arrive while the disk works go into the next write. If the disk becomes full in the middle,
 * finished batches complete, and the writer tries again with the others. */
#include <errno.h>
#include <string.h>
#include <time.h>

#include "buggify.h"
#include "thread.h"
#include "wal_internal.h"

static void wait_ms(struct wal *w, unsigned ms)
{
    struct timespec t;

    decree_assert(w->wake != NULL && ms > 0);
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    t.tv_nsec += (long)(ms % 1000) * 1000000;
    t.tv_sec += (time_t)(ms / 1000) + t.tv_nsec / 1000000000;
    t.tv_nsec %= 1000000000;
    (void)pthread_cond_timedwait(&w->writer_cond, &w->lock, &t);
}

/* Moves the first request from the queue to `batch`, and more while they are small. Lock held. */
static void take_batch(struct wal *w, struct list *batch)
{
    size_t bytes = 0;

    while (!list_empty(&w->queue)) {
        struct wal_append_req *req = list_entry(w->queue.next, struct wal_append_req, queue_);

        if (bytes > 0 && (bytes + req->bytes_ > WAL_BATCH_BYTES_MAX || BUGGIFY("batch_short"))) {
            break;
        }
        bytes += req->bytes_;
        list_del(&req->queue_);
        list_add_tail(batch, &req->queue_);
    }
    decree_assert(!list_empty(batch));
}

static size_t bytes_of(const struct list *reqs)
{
    size_t bytes = 0;

    list_for_each (l, reqs) {
        bytes += list_entry(l, struct wal_append_req, queue_)->bytes_;
    }
    decree_assert((bytes == 0) == list_empty(reqs));
    return bytes;
}

/* Writes a batch from the queue, which must not be empty. Lock held, except while the disk works.
 */
static int write_one(struct wal *w)
{
    struct list batch = LIST_EMPTY_AT(batch), durable = LIST_EMPTY_AT(durable);
    size_t bytes;
    int rc;

    decree_assert(!list_empty(&w->queue));
    take_batch(w, &batch);
    (void)pthread_mutex_unlock(&w->lock);
    rc = wal_write_batch(w, &batch, &durable);
    bytes = bytes_of(&durable);
    (void)pthread_mutex_lock(&w->lock);
    decree_assert(w->queued_bytes >= bytes);
    w->queued_bytes -= bytes;
    list_splice_tail(&w->done, &durable);
    /* The rest of the batch goes back in front of newer requests. */
    list_splice_head(&w->queue, &batch);
    return rc;
}

/* Wakes the loop if there are finished batches. Lock held, except during the call. */
static void wake_loop(struct wal *w)
{
    decree_assert(w->wake != NULL);
    if (!list_empty(&w->done)) {
        (void)pthread_mutex_unlock(&w->lock);
        w->wake(w->wake_data);
        (void)pthread_mutex_lock(&w->lock);
    }
}

static void *writer_main(void *data)
{
    struct wal *w = data;
    bool confirmed = true; /* a CONFIRM record follows the last batch */
    int rc;

    decree_assert(w->wake != NULL);
    (void)pthread_setname_np(pthread_self(), "wal-writer");
    (void)pthread_mutex_lock(&w->lock);
    while (!w->stopping) {
        if (list_empty(&w->queue)) {
            if (confirmed) {
                (void)pthread_cond_wait(&w->writer_cond, &w->lock);
                continue;
            }
            wait_ms(w, WAL_IDLE_CONFIRM_MS);
            if (list_empty(&w->queue) && !w->stopping) {
                (void)pthread_mutex_unlock(&w->lock);
                wal_write_confirm(w, false);
                (void)pthread_mutex_lock(&w->lock);
                confirmed = true;
            }
            continue;
        }
        confirmed = false;
        rc = write_one(w);
        wake_loop(w);
        if (rc < 0) {
            wal_keep_ask(w);
            if (!w->stopping) {
                wait_ms(w, WAL_RETRY_MS);
            }
        }
    }
    (void)pthread_mutex_unlock(&w->lock);
    return NULL;
}

static void *keeper_main(void *data)
{
    struct wal *w = data;

    decree_assert(w->wake != NULL);
    (void)pthread_setname_np(pthread_self(), "wal-keeper");
    (void)pthread_mutex_lock(&w->lock);
    while (!w->stopping) {
        if (!w->keeper_asked) {
            (void)pthread_cond_wait(&w->keeper_cond, &w->lock);
            continue;
        }
        (void)pthread_mutex_unlock(&w->lock);
        wal_keep_step(w);
        (void)pthread_mutex_lock(&w->lock);
    }
    (void)pthread_mutex_unlock(&w->lock);
    return NULL;
}

void wal_threads_start(struct wal *w)
{
    decree_assert(!w->created && w->current != NULL);
    w->created = true;
    (void)pthread_mutex_lock(&w->lock);
    wal_keep_ask(w);
    (void)pthread_mutex_unlock(&w->lock);
    if (w->wake != NULL) {
        thread_start(&w->writer, writer_main, w);
        thread_start(&w->keeper, keeper_main, w);
    }
}

void wal_threads_stop(struct wal *w)
{
    if (!w->created || w->wake == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&w->lock);
    decree_assert(!w->stopping);
    w->stopping = true;
    atomic_store(&w->stop_keeper, true);
    (void)pthread_cond_signal(&w->writer_cond);
    (void)pthread_cond_signal(&w->keeper_cond);
    (void)pthread_mutex_unlock(&w->lock);
    (void)pthread_join(w->writer, NULL);
    (void)pthread_join(w->keeper, NULL);
}

int wal_await_next(struct wal *w)
{
    int rc = 0;

    if (w->wake == NULL) {
        wal_keep_step(w);
    }
    (void)pthread_mutex_lock(&w->lock);
    while (w->next_state != WAL_NEXT_READY && rc == 0) {
        if (w->stopping) {
            rc = -ECANCELED;
        } else if (w->full && w->next_state == WAL_NEXT_NONE) {
            rc = -ENOSPC;
        } else {
            (void)pthread_cond_wait(&w->writer_cond, &w->lock);
        }
    }
    decree_assert(rc < 0 || w->next != NULL);
    (void)pthread_mutex_unlock(&w->lock);
    return rc;
}

void wal_write_queued(struct wal *w)
{
    bool asked;
    int rc = 0;

    decree_assert(w->wake == NULL);
    (void)pthread_mutex_lock(&w->lock);
    while (!list_empty(&w->queue) && rc == 0) {
        rc = write_one(w);
    }
    asked = w->keeper_asked || rc < 0;
    (void)pthread_mutex_unlock(&w->lock);
    if (asked) {
        wal_keep_step(w);
    }
}
