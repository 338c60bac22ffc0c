/* A write stays in the list until it is done, so a reader finds the newest contents either there or
 * on the disk. Each job on files flushes the queue first. So no live file changes before the writes
 * that a recovery would need, and no service can queue more than the writes of a single round. */
#include "state_queue.h"

#include <errno.h>
#include <pthread.h>

#include "file.h"
#include "list.h"
#include "log.h"

struct state_write {
    struct list link;
    char *path;             /* owned */
    struct strbuf contents; /* owned */
    bool is_synced;
    int (*work)(const struct state_dir *dir, const char *name); /* in place of a file; or NULL */
};

struct state_queue {
    const struct state_dir *dir;
    uv_loop_t *loop;
    uv_work_t request;
    bool is_requested;
    pthread_mutex_t writer_lock; /* comes first */
    pthread_mutex_t list_lock;   /* never held during I/O */
    struct list writes;
};

/* ---- on a worker thread ---- */

static int perform(const struct state_dir *dir, const struct state_write *w)
{
    const struct bytes contents = strbuf_bytes(&w->contents);

    if (w->work != NULL) {
        return w->work(dir, w->path);
    }
    if (w->is_synced && contents.len > 0) {
        return file_replace_at(dir->fd, w->path, contents, &file_attrs_private, NULL);
    }
    (void)unlinkat(dir->fd, w->path, 0); /* ext4 would flush a truncated file at its close */
    return contents.len > 0 ? file_write_at(dir->fd, w->path, contents) : 0;
}

static struct state_write *first_write(struct state_queue *q)
{
    struct state_write *w;

    (void)pthread_mutex_lock(&q->list_lock);
    w = list_empty(&q->writes) ? NULL : list_entry(q->writes.next, struct state_write, link);
    (void)pthread_mutex_unlock(&q->list_lock);
    return w;
}

void state_queue_flush(const struct state_dir *dir)
{
    struct state_queue *q = dir->queue;

    if (q == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&q->writer_lock);
    for (struct state_write *w; (w = first_write(q)) != NULL;) {
        const int rc = perform(dir, w);

        if (rc < 0) {
            log_warn("cannot update %s in %s, so the next start of the agent may repeat work: %s",
                w->path, dir->path, err_text(rc));
        }
        (void)pthread_mutex_lock(&q->list_lock);
        list_del(&w->link);
        (void)pthread_mutex_unlock(&q->list_lock);
        strbuf_deinit(&w->contents);
        free(w->path);
        free(w);
    }
    (void)pthread_mutex_unlock(&q->writer_lock);
}

static void run(uv_work_t *request)
{
    state_queue_flush(container_of(request, struct state_queue, request)->dir);
}

/* ---- on the loop ---- */

static void request_worker(uv_work_t *request, int status _unused_)
{
    struct state_queue *q = container_of(request, struct state_queue, request);

    q->is_requested = first_write(q) != NULL;
    if (q->is_requested) {
        (void)uv_queue_work(q->loop, request, run, request_worker);
    }
}

static void add(
    struct state_queue *q, const char *path, struct bytes contents, struct state_write how)
{
    struct state_write *w;

    if (q == NULL) {
        return;
    }
    w = xmemdup(&how, sizeof(how));
    w->path = xstrdup(path);
    strbuf_append_bytes(&w->contents, contents);
    (void)pthread_mutex_lock(&q->list_lock);
    list_add_tail(&q->writes, &w->link);
    (void)pthread_mutex_unlock(&q->list_lock);
    if (!q->is_requested) {
        request_worker(&q->request, 0);
    }
}

void state_queue_write(
    const struct state_dir *dir, const char *subdirectory, const char *name, struct bytes contents)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", subdirectory, name);

    add(dir->queue, path, contents, (struct state_write){0});
}

void state_queue_replace(const struct state_dir *dir, const char *name, struct bytes contents)
{
    add(dir->queue, name, contents, (struct state_write){.is_synced = true});
}

void state_queue_call(const struct state_dir *dir,
    int (*work)(const struct state_dir *dir, const char *name), const char *name)
{
    add(dir->queue, name, (struct bytes){0}, (struct state_write){.work = work});
}

bool state_queue_read(
    const struct state_dir *dir, const char *subdirectory, const char *name, struct strbuf *out)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", subdirectory, name);
    const struct state_write *newest = NULL;
    struct state_queue *q = dir->queue;
    const size_t n_before = out->len;

    if (q == NULL) {
        return false;
    }
    (void)pthread_mutex_lock(&q->list_lock);
    list_for_each_entry (w, &q->writes, state_write) {
        newest = strcmp(w->path, path) == 0 ? w : newest;
    }
    if (newest != NULL) {
        strbuf_append_bytes(out, strbuf_bytes(&newest->contents));
    }
    (void)pthread_mutex_unlock(&q->list_lock);
    if (newest != NULL) {
        return out->len > n_before;
    }
    return file_read_at(dir->fd, path, SIZE_MAX / 2, out, NULL) == 0;
}

void state_queue_open(struct state_dir *dir, uv_loop_t *loop)
{
    dir->queue = xmalloc(sizeof(*dir->queue));
    *dir->queue = (struct state_queue){.dir = dir,
        .loop = loop,
        .writer_lock = PTHREAD_MUTEX_INITIALIZER,
        .list_lock = PTHREAD_MUTEX_INITIALIZER};
    list_init(&dir->queue->writes);
}

void state_queue_close(struct state_dir *dir)
{
    state_queue_flush(dir);
    free(TAKE_PTR(dir->queue));
}
