/*     waiting --the job before it has ended--> running --> done
 *
 * A cancelled job that is running goes on without its exchange. */
#include "decoder.h"

#include "http_server.h"

struct decode_job *decoder_new_job(struct exchange *ex, struct arena *heir, size_t task_bytes)
{
    struct decode_job *job = xmalloc(sizeof(*job));

    *job = (struct decode_job){
        .body = ex->in, .arena = {.limit = heir->limit}, .ex = ex, .heir = heir};
    job->task = arena_calloc(&job->arena, 1, task_bytes);
    strbuf_init(&ex->in);
    ex->memory.service = job->body.len;
    exchange_count(ex);
    conn_mark_dirty(ex->conn); /* conn_flush opens the windows for further bodies */
    return job;
}

static void job_free(struct decode_job *job)
{
    list_del(&job->link);
    strbuf_deinit(&job->body);
    arena_deinit(&job->arena);
    free(job);
}

static void detach(struct decode_job *job)
{
    struct exchange *ex = TAKE_PTR(job->ex);

    ex->intake.decoding = NULL;
    ex->conn->intake.n_decoding--;
    ex->memory.service = 0;
    exchange_count(ex);
    conn_mark_dirty(ex->conn); /* conn_flush begins the next request */
}

/* Runs in a thread. */
static void run_job(uv_work_t *work)
{
    struct decode_job *job = container_of(work, struct decode_job, work);

    job->run(job);
    strbuf_deinit(&job->body);
}

static void start_next(struct http_server *server);

static void on_decoded(uv_work_t *work, int status _unused_)
{
    struct http_server *server = work->data;
    struct decode_job *job = TAKE_PTR(server->decoder.running);
    struct exchange *ex = job->ex;

    if (ex != NULL) {
        detach(job);
        arena_take_over(job->heir, &job->arena);
        job->done(ex, job->task);
    }
    job_free(job);
    start_next(server);
    http_server_unref(server); /* may free the server */
}

static void start_next(struct http_server *server)
{
    struct decoder *d = &server->decoder;

    if (d->running == NULL && !list_empty(&d->waiting)) {
        d->running = list_entry(d->waiting.next, struct decode_job, link);
        list_del(&d->running->link);
        d->running->work.data = server;
        http_server_ref(server);
        (void)uv_queue_work(server->loop, &d->running->work, run_job, on_decoded);
    }
}

void decoder_start(struct decode_job *job_consume, void (*run)(struct decode_job *job),
    void (*done)(struct exchange *ex, void *task))
{
    struct exchange *ex = job_consume->ex;

    decree_assert(ex->intake.decoding == NULL);
    job_consume->run = run;
    job_consume->done = done;
    ex->intake.decoding = job_consume;
    ex->conn->intake.n_decoding++;
    list_add_tail(&ex->server->decoder.waiting, &job_consume->link);
    intake_set_phase(ex, PHASE_DECODING);
    start_next(ex->server);
}

void decoder_cancel(struct exchange *ex)
{
    struct decode_job *job = ex->intake.decoding;

    if (job != NULL) {
        detach(job);
        if (job != ex->server->decoder.running) {
            job_free(job);
        }
    }
}
