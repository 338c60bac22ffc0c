/* A pump: it sends blobs until enough output waits, and goes on when the client has read it. If the
 * next blob takes long to make, the pump pauses for a millisecond after each slice of the work. */
#include "snapshot_stream.h"

#include "api_impl.h"
#include "encode.h"
#include "rpc.h"

enum { BYTE_WEIGHT = 4 /* making a byte, with its SHA-256, takes as long as writing so many */ };

struct snapshot_stream {
    struct exchange *ex;
    struct store_snapshot *source; /* owned */
    struct deadline stall, pause;
    bool is_paused;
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
    struct snapshot_response r = {.header = store_header(s->ex->api->store),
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

/* Output must be left at the end of a turn, so that its drain calls the pump again. */
static bool wants_blob(const struct exchange *ex)
{
    return ex->out.bytes == 0 ||
        (ex->out.bytes <= WATCH_OUTPUT_HIGH && ex->conn->turn_write < WRITE_TURN_BYTES);
}

static void pump(struct snapshot_stream *s)
{
    struct deadlines *deadlines = &s->ex->api->deadlines;
    uint64_t now = uv_now(s->ex->api->loop);
    bool more = true;

    while (more && !s->is_paused && wants_blob(s->ex)) {
        strbuf_clear(&s->blob);
        more = store_snapshot_next(s->source, SNAPSHOT_BLOB_BYTES, &s->blob);
        s->ex->conn->turn_write += BYTE_WEIGHT * s->blob.len;
        if (s->blob.len != 0) {
            send_blob(s, strbuf_bytes(&s->blob));
        } else {
            s->is_paused = true;
            deadline_set(deadlines, &s->pause, 1);
        }
    }
    if (!more) {
        finish(s);
        return;
    }
    deadline_set(deadlines, &s->stall,
        MIN((uint64_t)SNAPSHOT_STALL_MS, s->end_ms > now ? s->end_ms - now : 0));
}

static void on_pause_over(struct deadline *d)
{
    struct snapshot_stream *s = container_of(d, struct snapshot_stream, pause);

    s->is_paused = false;
    pump(s);
}

void snapshot_stream_start(struct exchange *ex)
{
    struct snapshot_stream *s = xcalloc(1, sizeof(*s));
    int r = store_snapshot_open(ex->api->store, on_ended, s, &s->source);

    if (r < 0) {
        free(s);
        rpc_fail(ex, r);
        return;
    }
    s->ex = ex;
    s->end_ms = uv_now(ex->api->loop) + SNAPSHOT_LAST_MS;
    deadline_init(&s->stall, on_stall);
    deadline_init(&s->pause, on_pause_over);
    ex->rpc.snapshot = s;
    budget_resize(ex->api->budgets, ex->conn->budget_id, BUDGET_SNAPSHOTS, 0, 1);
    log_info(
        "sends a backup bytes=%" PRIu64 " peer=%s", store_snapshot_left(s->source), ex->conn->peer);
    pump(s);
}

struct snapshot_stream *snapshot_stream_free(struct snapshot_stream *s)
{
    if (s != NULL) {
        deadline_drop(&s->stall);
        deadline_drop(&s->pause);
        budget_resize(s->ex->api->budgets, s->ex->conn->budget_id, BUDGET_SNAPSHOTS, 1, 0);
        store_snapshot_close(s->source);
        strbuf_deinit(&s->blob);
        free(s);
    }
    return NULL;
}

void snapshot_stream_drained(struct snapshot_stream *s)
{
    pump(s);
}
