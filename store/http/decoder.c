/*     waiting --the job before it has ended--> running --> done
 *
 * A cancelled job that is running goes on without its exchange. */
#include "decoder.h"

#include "api_impl.h"
#include "rpc_impl.h"

struct decode_job *decoder_new_job(struct exchange *ex, struct arena *heir, size_t task_bytes)
{
    struct decode_job *job = xmalloc(sizeof(*job));

    *job = (struct decode_job){
        .body = ex->in, .arena = {.limit = heir->limit}, .ex = ex, .heir = heir};
    job->task = arena_calloc(&job->arena, 1, task_bytes);
    strbuf_init(&ex->in);
    ex->service_bytes = job->body.len;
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

    ex->rpc.decoding = NULL;
    ex->conn->n_decoding--;
    ex->service_bytes = 0;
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

static void start_next(struct api *api);

static void on_decoded(uv_work_t *work, int status _unused_)
{
    struct api *api = work->data;
    struct decode_job *job = TAKE_PTR(api->decoder.running);
    struct exchange *ex = job->ex;

    if (ex != NULL) {
        detach(job);
        arena_take_over(job->heir, &job->arena);
        job->done(ex, job->task);
    }
    job_free(job);
    start_next(api);
    api_handle_closed(api); /* may free the server */
}

static void start_next(struct api *api)
{
    struct decoder *d = &api->decoder;

    if (d->running == NULL && !list_empty(&d->waiting)) {
        d->running = list_entry(d->waiting.next, struct decode_job, link);
        list_del(&d->running->link);
        d->running->work.data = api;
        api->handles++;
        (void)uv_queue_work(api->loop, &d->running->work, run_job, on_decoded);
    }
}

void decoder_start(struct decode_job *job_consume, void (*run)(struct decode_job *job),
    void (*done)(struct exchange *ex, void *task))
{
    struct exchange *ex = job_consume->ex;

    decree_assert(ex->rpc.decoding == NULL);
    job_consume->run = run;
    job_consume->done = done;
    ex->rpc.decoding = job_consume;
    ex->conn->n_decoding++;
    list_add_tail(&ex->api->decoder.waiting, &job_consume->link);
    rpc_set_state(ex, RPC_DECODING);
    start_next(ex->api);
}

void decoder_cancel(struct exchange *ex)
{
    struct decode_job *job = ex->rpc.decoding;

    if (job != NULL) {
        detach(job);
        if (job != ex->api->decoder.running) {
            job_free(job);
        }
    }
}
