/* The loop and the journal's thread pass a single job back and forth: all queued records, and at
 * most one query. The job and the files belong to the thread from `begin` until `done`, and else to
 * the loop. So adding a record needs no lock.
 *
 * The thread is not from libuv's pool, where a hanging disk would hold up logins and the end of the
 * process. */
#include "journal.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/stat.h>

#include "file.h"
#include "journal_orders.h"
#include "list.h"
#include "log.h"
#include "thread.h"

enum {
    DELAY_MS = 100,            /* records wait so long for more records, */
    BATCH_BYTES = 256 * 1024,  /* or until a queue has this size */
    QUEUE_BYTES_MAX = 8 << 20, /* shared as the disk is; about 0.1 s of the highest load */
    QUERIES_MAX = 64,          /* the last waits for less than a second */
    OWNER_QUERIES_MAX = 4,
    CLOSE_S = 2,
    FORMAT_VERSION = 1,
};

static const struct {
    const char *name;
    unsigned eighths; /* its share */
} sections[JOURNAL_SECTIONS] = {
    [JOURNAL_KEYS] = {"keys", 5},
    [JOURNAL_STATUS] = {"status", 1},
    [JOURNAL_ADMIN] = {"admin", 1},
    [JOURNAL_REFUSALS] = {"refusals", 1},
};

static const struct journal_place nowhere;

struct journal_query {
    struct list link; /* in journal.queries; unlinked in the job */
    const void *owner;
    journal_cb cb; /* NULL: cancelled */
    void *data;
    struct journal_filter filter; /* its keys lie in `keys` */
    struct arena keys;
    struct strbuf found;
    uint64_t cursor;
};

struct queue {
    struct strbuf records;
    bool is_full;               /* the last record is a gap, which stands for all later records */
    struct journal_place known; /* the file had everything up to here at the start */
};

struct file {
    struct journal_ring ring; /* fd is -1 until the file is open */
    int error;                /* of the last write */
    bool owes_gap;            /* an error has lost records */
};

struct job {
    struct strbuf records[JOURNAL_SECTIONS];
    struct journal_place to;
    struct journal_query *query; /* owned, or NULL */
    bool is_last;
};

struct journal {
    char *dir; /* owned */
    uint64_t bytes, fork_index;
    struct journal_place at;
    struct queue queues[JOURNAL_SECTIONS];
    struct list queries; /* owned */
    bool is_dirty;       /* something has changed since the last job began */
    bool is_busy;        /* the thread has the job */
    uv_timer_t delay;
    uv_async_t wake;
    pthread_t thread;
    sem_t begin, done;
    atomic_bool is_closing; /* the loop may be gone */
    struct job job;
    struct file files[JOURNAL_SECTIONS];
};

/* ---- the files ---- */

/* The file `format` has the version of all files beside it. Without this file the version is 1. */
static bool has_newer_format(const struct journal *j)
{
    _cleanup_free_ char *version = file_load(j->dir, "format");

    return version != NULL && strtoul(version, NULL, 10) > FORMAT_VERSION;
}

static int open_file(struct journal *j, enum journal_section section)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", j->dir, sections[section].name);
    struct journal_ring *ring = &j->files[section].ring;
    int fd, err;

    if (has_newer_format(j)) {
        return -EPROTO;
    }
    if (mkdir(j->dir, 0700) < 0 && errno != EEXIST) {
        return -errno;
    }
    fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0) {
        return -errno;
    }
    err = journal_ring_init(ring, fd, j->bytes / 8 * sections[section].eighths);
    if (err == 0 && j->fork_index != 0 && ring->place.index > j->fork_index) {
        _cleanup_strbuf_ struct strbuf gap = {0};

        ring->place = (struct journal_place){.index = j->fork_index};
        journal_gap_encode("a new cluster began here, without some older changes", nowhere, &gap);
        err = journal_ring_append(ring, strbuf_bytes(&gap), nowhere);
    }
    if (err < 0) {
        journal_ring_deinit(ring);
    }
    return err;
}

static void add_error_gap(struct strbuf *out)
{
    journal_gap_encode("the disk was full or has failed", nowhere, out);
}

static void write_file(struct journal *j, enum journal_section section)
{
    struct file *f = &j->files[section];
    struct bytes records = strbuf_bytes(&j->job.records[section]);
    int err = f->ring.fd < 0 ? open_file(j, section) : 0;

    if (err == 0 && f->owes_gap) {
        _cleanup_strbuf_ struct strbuf gap = {0};

        add_error_gap(&gap);
        err = journal_ring_append(&f->ring, strbuf_bytes(&gap), nowhere);
        f->owes_gap = err < 0;
    }
    if (err == 0) {
        err = journal_ring_append(
            &f->ring, records, section != JOURNAL_REFUSALS ? j->job.to : nowhere);
    }
    /* Only these rare records are worth a sync, which competes with the syncs of the log. */
    if (err == 0 && section == JOURNAL_ADMIN && records.len != 0 && fsync(f->ring.fd) < 0) {
        err = -errno;
    }
    if (err == -EPROTO && f->error == 0) {
        log_warn("goes on without the journal, which a newer version of Decree wrote: start that "
                 "version, or move the directory away file=%s/%s",
            j->dir, sections[section].name);
    } else if (err < 0 && f->error == 0) {
        log_warn("cannot write the journal, and goes on without its records: check the disk "
                 "file=%s/%s error=\"%s\"",
            j->dir, sections[section].name, strerror(-err));
    }
    f->error = err;
    f->owes_gap = f->owes_gap || (err < 0 && records.len != 0);
}

static void search_file(const struct journal *j, struct journal_query *q)
{
    const struct file *f = &j->files[q->filter.section];

    if (q->filter.cursor == 0 && (f->owes_gap || f->ring.fd < 0)) {
        add_error_gap(&q->found);
    }
    q->cursor = q->filter.section == JOURNAL_STATUS
        ? journal_search_with_orders(&f->ring, &j->files[JOURNAL_ADMIN].ring, &q->filter, &q->found)
        : journal_search(&f->ring, &q->filter, &q->found);
}

static void *work(void *data)
{
    struct journal *j = data;
    bool is_last = false;

    while (!is_last) {
        if (sem_wait(&j->begin) < 0) {
            continue;
        }
        for (enum journal_section s = 0; s < JOURNAL_SECTIONS; s++) {
            write_file(j, s);
        }
        if (j->job.query != NULL) {
            search_file(j, j->job.query);
        }
        is_last = j->job.is_last;
        (void)sem_post(&j->done);
        if (!atomic_load(&j->is_closing)) {
            (void)uv_async_send(&j->wake);
        }
    }
    return NULL;
}

/* ---- the job ---- */

static void query_free(struct journal_query *q)
{
    list_del(&q->link);
    arena_deinit(&q->keys);
    strbuf_deinit(&q->found);
    free(q);
}

static void begin_job(struct journal *j)
{
    if (j->is_busy) {
        return; /* on_wake comes back to it */
    }
    for (size_t s = 0; s < JOURNAL_SECTIONS; s++) {
        struct strbuf empty = j->job.records[s];

        j->job.records[s] = j->queues[s].records;
        j->queues[s].records = empty;
        j->queues[s].is_full = false;
    }
    j->job.to = j->at;
    if (!list_empty(&j->queries)) {
        j->job.query = list_entry(j->queries.next, struct journal_query, link);
        list_del(&j->job.query->link);
    }
    (void)uv_timer_stop(&j->delay);
    j->is_dirty = false;
    j->is_busy = true;
    (void)sem_post(&j->begin);
}

static void end_job(struct journal *j)
{
    struct journal_query *q = TAKE_PTR(j->job.query);

    for (size_t s = 0; s < JOURNAL_SECTIONS; s++) {
        struct strbuf *records = &j->job.records[s];

        if (records->cap > BATCH_BYTES && records->len < BATCH_BYTES / 2) {
            strbuf_deinit(records); /* the load is over */
        }
        strbuf_clear(records);
    }
    j->is_busy = false;
    if (q != NULL) {
        if (q->cb != NULL) {
            q->cb(q->data, strbuf_bytes(&q->found), q->cursor);
        }
        query_free(q);
    }
}

static void on_wake(uv_async_t *wake)
{
    struct journal *j = wake->data;

    if (sem_trywait(&j->done) < 0) {
        return;
    }
    end_job(j);
    if (!list_empty(&j->queries) || (j->is_dirty && !uv_is_active((uv_handle_t *)&j->delay))) {
        begin_job(j);
    }
}

static void on_delay(uv_timer_t *delay)
{
    begin_job(delay->data);
}

static void mark_dirty(struct journal *j)
{
    if (!j->is_dirty) {
        j->is_dirty = true;
        (void)uv_timer_start(&j->delay, on_delay, DELAY_MS, 0);
    }
}

/* ---- writing ---- */

void journal_expect(struct journal *j, uint64_t index)
{
    if (index == j->at.index) {
        return;
    }
    decree_assert(index > j->at.index);
    j->at = (struct journal_place){.index = index};
    /* After a usual start the files are beyond this place, and do not take the gap. */
    for (size_t s = 0; s < JOURNAL_SECTIONS; s++) {
        if (s != JOURNAL_REFUSALS && !j->queues[s].is_full) {
            journal_gap_encode("this member went on from a snapshot", j->at, &j->queues[s].records);
        }
    }
    mark_dirty(j);
}

void journal_applied(struct journal *j, uint64_t index)
{
    journal_expect(j, index);
    j->at = (struct journal_place){.index = index + 1};
    mark_dirty(j);
}

static void enqueue(
    struct journal *j, enum journal_section section, uint64_t index, const struct journal_record *r)
{
    struct queue *q = &j->queues[section];
    size_t share = (size_t)QUEUE_BYTES_MAX / 8 * sections[section].eighths;

    if (index != 0 && !journal_place_is_after(j->at, q->known)) {
        return;
    }
    if (q->records.len < share) {
        journal_record_encode(r, index != 0 ? j->at : nowhere, &q->records);
    } else if (!q->is_full) {
        q->is_full = true;
        journal_gap_encode("the disk was too slow", nowhere, &q->records);
        log_warn("the journal drops records, since its disk is too slow file=%s/%s", j->dir,
            sections[section].name);
    }
    mark_dirty(j);
    if (q->records.len >= BATCH_BYTES) {
        begin_job(j);
    }
    /* The thread is still busy. A queue that grew step by step would copy megabytes at once. */
    if (q->records.len >= BATCH_BYTES && q->records.cap < share) {
        (void)strbuf_reserve(&q->records, share - q->records.len + 2 * JOURNAL_RECORD_BYTES_MAX);
    }
}

void journal_add(
    struct journal *j, enum journal_section section, uint64_t index, const struct journal_record *r)
{
    if (index != 0) {
        journal_expect(j, index);
        j->at.step++;
    }
    enqueue(j, section, index, r);
    if (section == JOURNAL_STATUS && journal_is_order(r->fields[JOURNAL_KEY])) {
        enqueue(j, JOURNAL_ADMIN, index, r);
    }
}

/* ---- reading ---- */

struct journal_query *journal_ask(struct journal *j, const struct journal_filter *filter,
    const void *owner, journal_cb cb, void *data)
{
    struct journal_query *q;
    size_t all = 0, own = 0;

    list_for_each (it, &j->queries) {
        all++;
        own += list_entry(it, struct journal_query, link)->owner == owner;
    }
    if (all >= QUERIES_MAX || own >= OWNER_QUERIES_MAX) {
        return NULL;
    }
    q = xmalloc(sizeof(*q));
    *q = (struct journal_query){.owner = owner, .cb = cb, .data = data, .filter = *filter};
    q->filter.key = arena_copy(&q->keys, filter->key);
    q->filter.range_end = arena_copy(&q->keys, filter->range_end);
    list_add_tail(&j->queries, &q->link);
    begin_job(j);
    return q;
}

struct journal_query *journal_cancel(struct journal_query *q)
{
    if (q != NULL && list_empty(&q->link)) {
        q->cb = NULL; /* the thread has it */
    } else if (q != NULL) {
        query_free(q);
    }
    return NULL;
}

/* ---- opening and closing ---- */

struct journal *journal_open(uv_loop_t *loop, const struct journal_options *options)
{
    struct journal *j = xcalloc(1, sizeof(*j));

    j->dir = xasprintf("%s/journal", options->data_dir);
    j->bytes = MAX(options->bytes, (uint64_t)JOURNAL_BYTES_MIN);
    j->fork_index = options->fork_index;
    j->at.index = 1;
    list_init(&j->queries);
    for (enum journal_section s = 0; s < JOURNAL_SECTIONS; s++) {
        j->files[s].ring.fd = -1;
        write_file(j, s); /* opens it */
        j->queues[s].known = j->files[s].ring.place;
    }
    (void)uv_timer_init(loop, &j->delay);
    if (uv_async_init(loop, &j->wake, on_wake) < 0) {
        decree_fatal("no descriptor is left for waking the loop");
    }
    j->delay.data = j->wake.data = j;
    (void)sem_init(&j->begin, 0, 0);
    (void)sem_init(&j->done, 0, 0);
    thread_start(&j->thread, work, j);
    return j;
}

static void on_wake_closed(uv_handle_t *wake)
{
    struct journal *j = wake->data;

    for (size_t s = 0; s < JOURNAL_SECTIONS; s++) {
        strbuf_deinit(&j->queues[s].records);
        strbuf_deinit(&j->job.records[s]);
        journal_ring_deinit(&j->files[s].ring);
    }
    (void)sem_destroy(&j->begin);
    (void)sem_destroy(&j->done);
    free(j->dir);
    free(j);
}

static void on_delay_closed(uv_handle_t *delay)
{
    struct journal *j = delay->data;

    uv_close((uv_handle_t *)&j->wake, on_wake_closed);
}

static bool wait_for_job(struct journal *j, const struct timespec *limit)
{
    while (j->is_busy) {
        if (sem_timedwait(&j->done, limit) == 0) {
            end_job(j);
        } else if (errno != EINTR) {
            return false;
        }
    }
    return true;
}

struct journal *journal_close(struct journal *j)
{
    struct timespec limit;

    if (j == NULL) {
        return NULL;
    }
    decree_assert(list_empty(&j->queries));
    (void)clock_gettime(CLOCK_REALTIME, &limit);
    limit.tv_sec += CLOSE_S;
    atomic_store(&j->is_closing, true);
    if (wait_for_job(j, &limit)) {
        j->job.is_last = true;
        begin_job(j);
    }
    if (wait_for_job(j, &limit)) {
        (void)pthread_join(j->thread, NULL);
        uv_close((uv_handle_t *)&j->delay, on_delay_closed);
    } else { /* the thread keeps the memory until the process ends */
        log_warn(
            "stops without the last records of the journal, since its disk hangs dir=%s", j->dir);
        (void)pthread_detach(j->thread);
        uv_close((uv_handle_t *)&j->delay, NULL);
        uv_close((uv_handle_t *)&j->wake, NULL);
    }
    return NULL;
}
