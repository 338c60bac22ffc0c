/* A round begins when a service or a file of runs changes, and at the latest after ROUND_MS:
 *
 *     read the disk, on a worker -> get or renew the lease -> for each job: read its key -> write
 *
 * A failure ends the round, and the next round catches up. A host without such jobs has no rounds.
 *
 * The lease is not the lease of the host's name. So the records outlast a restart of the agent, and
 * the agent can abandon a record that it may no longer delete. */
#include "job_publisher.h"

#include "backoff.h"
#include "calendar.h"
#include "clock.h"
#include "grpc.h"
#include "local_job.h"
#include "log.h"
#include "service_job.h"

enum { COLLECT_MS = 50, TTL_S = 60, ROUND_MS = 15 * 1000 };

static const struct backoff retry = {500, ROUND_MS};

struct entry {
    char *name;       /* owned */
    bool has_section; /* a host keeps the timers of a group that it has left */
    struct job_schedule schedule;
    char *record;          /* owned; NULL: the store shall have no record */
    uint64_t review_at_ms; /* by clock_boot_ms; 0 after news */
    bool is_stored;        /* perhaps, with the current lease */
    bool is_unsure;        /* a write may still land, and only a newer write fences it off */
};

struct job_publisher {
    const struct service_set *set;
    const char *state_dir, *host;
    uv_timer_t timer;
    uv_fs_event_t watch;
    int64_t lease; /* 0: none */
    uint64_t renew_at_ms;
    unsigned n_failures;
    bool has_news, is_freed;

    struct entry *entries; /* owned; only the worker uses them while it runs */
    size_t n;
    bool is_in_round;
    struct entry *current;
    struct v3_request *call; /* NULL while `work` runs */
    uv_work_t work;
};

static void begin_round(uv_timer_t *timer);
static void step(struct job_publisher *p);

static void end_round(struct job_publisher *p, uint64_t pause_ms)
{
    p->is_in_round = false;
    p->call = NULL;
    (void)uv_timer_start(&p->timer, begin_round, pause_ms, 0);
}

/* ---- the store ---- */

static void post(struct job_publisher *p, enum v3_kind kind, const char *path, json_t *body_consume,
    v3_reply_cb done)
{
    p->call = v3_post(source_client(p->set->source), kind, path, body_consume, done, p);
}

static json_t *current_key(const struct job_publisher *p)
{
    _cleanup_free_ char *key = xasprintf(JOB_KEYS "%s" JOB_HOSTS "%s", p->current->name, p->host);

    return json_pack("{s:o}", "key", v3_from_bytes(bytes_str(key)));
}

static void drop_lease(struct job_publisher *p)
{
    p->lease = 0;
    for (size_t i = 0; i < p->n; i++) {
        p->entries[i].is_stored = false;
        p->entries[i].review_at_ms = 0;
    }
}

static void fail_round(struct job_publisher *p)
{
    p->renew_at_ms = 0; /* the lease may be gone */
    end_round(p, backoff_ms(&retry, ++p->n_failures));
}

static void on_lease(void *data, const struct v3_reply *reply)
{
    struct job_publisher *p = data;

    if (reply->outcome != V3_OK) {
        fail_round(p);
        return;
    }
    if (p->lease == 0) {
        p->lease = v3_int(reply->body, "ID");
    } else if (v3_int(json_object_get(reply->body, "result"), "TTL") <= 0) {
        drop_lease(p);
    }
    p->renew_at_ms = clock_boot_ms() + ROUND_MS / 2;
    step(p);
}

static void on_reviewed(void *data, const struct v3_reply *reply)
{
    struct job_publisher *p = data;
    struct entry *e = p->current;

    if (reply->outcome == V3_OK) {
        e->is_stored = e->record != NULL;
    } else if (reply->grpc_code != GRPC_PERMISSION_DENIED) {
        e->is_stored = true;
        fail_round(p);
        return;
    } else if (e->is_stored) {
        drop_lease(p);
    } else if (e->record != NULL) {
        log_warn("cannot report the runs of %s: this host needs permission to write " JOB_KEYS
                 "%s/",
            e->name, e->name);
    }
    e->review_at_ms = clock_boot_ms() + JOB_REVIEW_MS;
    step(p);
}

static bool is_current(const struct job_publisher *p, const json_t *kv)
{
    _cleanup_free_ char *memory = NULL;

    if (p->current->record == NULL) {
        return kv == NULL;
    }
    return v3_int(kv, "lease") == p->lease &&
        bytes_is(v3_bytes(kv, "value", &memory), p->current->record);
}

static void on_written(void *data, const struct v3_reply *reply)
{
    ((struct job_publisher *)data)->current->is_unsure = reply->outcome == V3_UNREACHABLE;
    on_reviewed(data, reply);
}

static json_t *current_operation(const struct job_publisher *p)
{
    json_t *request = current_key(p);

    if (p->current->record == NULL) {
        return json_pack("{s:o}", "request_delete_range", request);
    }
    (void)json_object_set_new(request, "value", v3_from_bytes(bytes_str(p->current->record)));
    (void)json_object_set_new(request, "lease", v3_from_int(p->lease));
    return json_pack("{s:o}", "request_put", request);
}

static void on_record(void *data, const struct v3_reply *reply)
{
    struct job_publisher *p = data;
    const json_t *kv = json_array_get(json_object_get(reply->body, "kvs"), 0);

    if (reply->outcome != V3_OK || (is_current(p, kv) && !p->current->is_unsure)) {
        on_reviewed(p, reply);
        return;
    }
    post(
        p, V3_FENCED, "/kv/txn", json_pack("{s:[o]}", "success", current_operation(p)), on_written);
}

static bool needs_lease(const struct job_publisher *p)
{
    for (size_t i = 0; i < p->n; i++) {
        if (p->entries[i].record != NULL) {
            return p->lease == 0 || clock_boot_ms() >= p->renew_at_ms;
        }
    }
    return false;
}

/* A record is read again from time to time, since a restored store may have an older record. */
static bool needs_review(const struct entry *e)
{
    return e->record != NULL ? clock_boot_ms() >= e->review_at_ms : e->review_at_ms == 0;
}

static void step(struct job_publisher *p)
{
    if (needs_lease(p)) {
        if (p->lease == 0) {
            post(p, V3_HARMLESS, "/lease/grant", json_pack("{s:i}", "TTL", TTL_S), on_lease);
        } else {
            post(p, V3_READ, "/lease/keepalive", json_pack("{s:o}", "ID", v3_from_int(p->lease)),
                on_lease);
        }
        return;
    }
    for (size_t i = 0; i < p->n; i++) {
        if (needs_review(&p->entries[i])) {
            p->current = &p->entries[i];
            post(p, V3_READ, "/kv/range", current_key(p), on_record);
            return;
        }
    }
    p->n_failures = 0;
    end_round(p, p->has_news ? COLLECT_MS : ROUND_MS);
}

/* ---- the disk ---- */

/* Asks systemd only after a change. The caller's, or NULL. */
static char *make_record(const char *state_dir, struct entry *e)
{
    _cleanup_(job_host_deinit) struct job_host h =
        local_job_read((struct local_job){state_dir, e->name}, (int64_t)clock_wall_ms());
    struct job_schedule *s = &h.schedule;

    if (s->mode == JOB_MODE_NONE) {
        return NULL;
    }
    if (s->since_ms == e->schedule.since_ms && strcmp(s->on, e->schedule.on) == 0) {
        s->next_ms = e->schedule.next_ms;
    } else if (calendar_next(s->on, s->since_ms, &s->next_ms, NULL) >= 0) {
        e->schedule = *s;
    }
    return job_host_format(&h);
}

static bool are_equal(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static void read_disk(uv_work_t *work)
{
    struct job_publisher *p = container_of(work, struct job_publisher, work);

    for (struct entry *e = p->entries; e < p->entries + p->n; e++) {
        _cleanup_free_ char *before = e->record;

        e->record = e->has_section ? make_record(p->state_dir, e) : NULL;
        if (!are_equal(before, e->record)) {
            e->review_at_ms = 0;
        }
    }
}

static void on_timer_closed(uv_handle_t *timer)
{
    struct job_publisher *p = timer->data;

    for (size_t i = 0; i < p->n; i++) {
        free(p->entries[i].name);
        free(p->entries[i].record);
    }
    free(p->entries);
    free(p);
}

static void on_watch_closed(uv_handle_t *watch)
{
    struct job_publisher *p = watch->data;

    uv_close((uv_handle_t *)&p->timer, on_timer_closed);
}

static void on_disk_read(uv_work_t *work, int status _unused_)
{
    struct job_publisher *p = container_of(work, struct job_publisher, work);

    if (p->is_freed) {
        uv_close((uv_handle_t *)&p->watch, on_watch_closed);
    } else {
        step(p);
    }
}

/* ---- rounds ---- */

/* A known job stays even if its section loses hosts = all: the host may refuse this version. */
static void note_section(struct job_publisher *p, const struct service_job *job)
{
    for (size_t i = 0; i < p->n; i++) {
        if (strcmp(p->entries[i].name, job->name) == 0) {
            p->entries[i].has_section = true;
            return;
        }
    }
    if (job->is_on_all_hosts) {
        LIST_ADD(p->entries, p->n) =
            (struct entry){.name = xstrdup(job->name), .has_section = true};
    }
}

static void list_jobs(struct job_publisher *p)
{
    size_t n_kept = 0;

    for (size_t i = 0; i < p->n; i++) {
        struct entry e = p->entries[i];

        if (!e.has_section && !needs_review(&e)) {
            decree_assert(e.record == NULL);
            free(e.name);
            continue;
        }
        e.has_section = false;
        p->entries[n_kept++] = e;
    }
    p->n = n_kept;
    service_set_for_each (service, p->set) {
        const struct service *s = service->feed->s;

        for (size_t i = 0; i < s->n_files; i++) {
            if (service_job_is_timer(&s->files[i])) {
                note_section(p, s->files[i].job);
            }
        }
    }
}

static void on_file(
    uv_fs_event_t *watch, const char *name _unused_, int events _unused_, int status _unused_)
{
    job_publisher_wake(watch->data);
}

static void begin_round(uv_timer_t *timer)
{
    struct job_publisher *p = timer->data;

    p->has_news = false;
    list_jobs(p);
    if (p->n == 0) {
        return;
    }
    if (!uv_is_active((uv_handle_t *)&p->watch)) {
        _cleanup_free_ char *directory = local_job_directory(p->state_dir);

        (void)uv_fs_event_start(&p->watch, on_file, directory, 0);
    }
    p->is_in_round = true;
    (void)uv_queue_work(timer->loop, &p->work, read_disk, on_disk_read);
}

struct job_publisher *job_publisher_new(
    const struct service_set *set, const struct state_dir *dir, const char *host)
{
    struct job_publisher *p = xmalloc(sizeof(*p));

    *p = (struct job_publisher){.set = set, .state_dir = dir->path, .host = host};
    (void)uv_timer_init(set->runners.command.loop, &p->timer);
    (void)uv_fs_event_init(p->timer.loop, &p->watch);
    p->timer.data = p->watch.data = p;
    return p;
}

void job_publisher_wake(struct job_publisher *p)
{
    if (!p->is_in_round && !p->has_news) {
        (void)uv_timer_start(&p->timer, begin_round, COLLECT_MS, 0);
    }
    p->has_news = true;
}

struct job_publisher *job_publisher_free(struct job_publisher *p)
{
    if (p == NULL) {
        return NULL;
    }
    p->is_freed = true;
    (void)uv_timer_stop(&p->timer);
    if (!p->is_in_round || p->call != NULL) {
        v3_cancel(p->call);
        uv_close((uv_handle_t *)&p->watch, on_watch_closed);
    }
    return NULL;
}
