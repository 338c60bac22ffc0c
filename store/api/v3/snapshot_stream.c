/* A job sends blobs until enough output waits, and goes on when the client has read it. */
#include "snapshot_stream.h"

#include "encode.h"
#include "rpc_impl.h"

struct snapshot_stream {
    struct exchange *ex;
    struct store_snapshot *source; /* owned */
    struct deadline stall;
    struct job pump;
    uint64_t end_ms; /* time limit for the complete stream, in uv_now */
    struct strbuf blob;
};

static void on_ended(void *data, int status)
{
    struct snapshot_stream *s = data;

    rpc_fail(s->ex, status); /* frees s */
}

static void on_stall(struct deadline *d)
{
    struct snapshot_stream *s = container_of(d, struct snapshot_stream, stall);

    log_warn("ends a backup: the client reads too slowly left_bytes=%" PRIu64 " peer=%s",
        store_snapshot_left(s->source), s->ex->conn->peer);
    rpc_fail(s->ex, DECREE_EDEADLINE); /* frees s */
}

static void send_blob(struct snapshot_stream *s, struct bytes blob)
{
    struct snapshot_response r = {.header = store_header(api_store(s->ex)),
        .remaining_bytes = store_snapshot_left(s->source),
        .blob = blob};
    struct pbw w;

    pbw_init(&w, blob.len + 128);
    encode_snapshot_response(&w, &r);
    rpc_send(s->ex, &w);
}

static void finish(struct snapshot_stream *s)
{
    uint8_t digest[STORE_SNAPSHOT_DIGEST_BYTES];

    store_snapshot_digest(s->source, digest);
    send_blob(s, bytes_make(digest, sizeof(digest)));
    rpc_end(s->ex, GRPC_OK, NULL); /* frees s */
}

static bool pump(struct job *job)
{
    struct snapshot_stream *s = container_of(job, struct snapshot_stream, pump);
    uint64_t now = uv_now(s->ex->server->loop);
    bool more;

    if (s->ex->done) {
        return false;
    }
    strbuf_clear(&s->blob);
    more = store_snapshot_next(s->source, SNAPSHOT_BLOB_BYTES, &s->blob);
    if (s->blob.len != 0) {
        send_blob(s, strbuf_bytes(&s->blob));
    }
    if (!more) {
        finish(s);
        return false;
    }
    deadline_set(&s->ex->server->deadlines, &s->stall,
        MIN((uint64_t)SNAPSHOT_STALL_MS, s->end_ms > now ? s->end_ms - now : 0));
    return s->ex->out.bytes <= WATCH_OUTPUT_HIGH;
}

void snapshot_stream_start(struct exchange *ex)
{
    struct snapshot_stream *s = xcalloc(1, sizeof(*s));
    int r = store_snapshot_open(api_store(ex), on_ended, s, &s->source);

    if (r < 0) {
        free(s);
        rpc_fail(ex, r);
        return;
    }
    s->ex = ex;
    s->end_ms = uv_now(ex->server->loop) + SNAPSHOT_LAST_MS;
    deadline_init(&s->stall, on_stall);
    job_init(&s->pump, pump);
    rpc_of(ex)->snapshot = s;
    exchange_hold_place(ex, BUDGET_SNAPSHOTS, true);
    log_info(
        "sends a backup bytes=%" PRIu64 " peer=%s", store_snapshot_left(s->source), ex->conn->peer);
    job_start(&s->ex->server->jobs, &s->pump);
}

struct snapshot_stream *snapshot_stream_free(struct snapshot_stream *s)
{
    if (s != NULL) {
        deadline_drop(&s->stall);
        job_cancel(&s->pump);
        exchange_hold_place(s->ex, BUDGET_SNAPSHOTS, false);
        store_snapshot_close(s->source);
        strbuf_deinit(&s->blob);
        free(s);
    }
    return NULL;
}

void snapshot_stream_drained(struct snapshot_stream *s)
{
    job_start(&s->ex->server->jobs, &s->pump);
}
