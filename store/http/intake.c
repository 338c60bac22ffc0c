/* A slice is a span on the clock, since the cost of a request is known only after it is decoded.
 * The request that begins last may exceed the slice. */
#include "intake.h"

#include "api_impl.h"
#include "conn.h"
#include "rpc_impl.h"

/* ---- time ---- */

void intake_begin_slice(struct conn *c)
{
    decree_assert(c->api->slice_begin_ns == 0);
    c->api->slice_begin_ns = uv_hrtime();
}

uint64_t intake_end_slice(struct conn *c)
{
    c->slice_ns = uv_hrtime() - c->api->slice_begin_ns;
    c->api->slice_begin_ns = 0;
    return c->slice_ns;
}

static bool has_time(const struct api *api)
{
    return api->slice_begin_ns != 0 &&
        uv_hrtime() - api->slice_begin_ns < SLICE_US * UINT64_C(1000);
}

/* ---- calls in the store ---- */

static bool may_call(const struct conn *c)
{
    return c->n_calls < api_calls_share(c->api) && c->call_bytes <= CALL_BYTES_CONN_MAX &&
        c->n_decoding == 0 && !conn_is_full(c);
}

void intake_call_begins(struct conn *c, size_t bytes)
{
    c->api->n_calling += c->n_calls == 0;
    c->api->n_calls++;
    c->n_calls++;
    c->call_bytes += bytes;
    if (c->api->n_calling > 1) {
        c->api->company_ms = uv_now(c->api->loop);
    }
}

void intake_call_ends(struct conn *c, size_t bytes)
{
    c->call_bytes -= bytes;
    c->n_calls--;
    c->api->n_calls--;
    c->api->n_calling -= c->n_calls == 0;
    if (!list_empty(&c->queued)) {
        conn_mark_dirty(c); /* conn_flush submits the next request */
    }
}

/* ---- waiting ---- */

bool intake_admits_request(struct exchange *ex)
{
    struct conn *c = ex->conn;

    if (list_empty(&c->queued) && list_empty(&c->paused) && may_call(c) && has_time(c->api)) {
        return true;
    }
    rpc_set_state(ex, RPC_QUEUED);
    list_add_tail(&c->queued, &ex->rpc.queue_link);
    conn_mark_dirty(c);
    return false;
}

bool intake_admits_message(struct exchange *ex)
{
    if (has_time(ex->api)) {
        return true;
    }
    if (list_empty(&ex->rpc.paused)) {
        list_add_tail(&ex->conn->paused, &ex->rpc.paused);
    }
    conn_mark_dirty(ex->conn);
    return false;
}

static bool has_request(const struct conn *c)
{
    return !list_empty(&c->queued) && may_call(c);
}

bool intake_is_behind(const struct conn *c)
{
    return has_request(c) || !list_empty(&c->paused);
}

bool intake_wants_input(const struct conn *c)
{
    return c->slice_ns < SLICE_US * UINT64_C(1000) || !intake_is_behind(c);
}

static void resume_first(struct list *queue)
{
    struct exchange *ex = list_entry(queue->next, struct exchange, rpc.queue_link);

    ex->service->resume(ex);
}

/* Submits up to half of the connection's calls in an iteration, and the other half in the next.
 * Then the disk writes one half while the processor answers the other. If all calls went at once,
 * disk and processor would wait for each other.
 *
 * Streams come first, since they carry the keepalives of leases. */
void intake_catch_up(struct conn *c)
{
    size_t left = MAX(api_calls_share(c->api) / 2, (size_t)1);

    while (!list_empty(&c->paused) && has_time(c->api)) {
        struct exchange *ex = list_entry(c->paused.next, struct exchange, rpc.paused);

        list_del(&ex->rpc.paused);
        ex->service->input(ex);
    }
    for (; left > 0 && has_request(c) && has_time(c->api); left--) {
        resume_first(&c->queued);
    }
    if (intake_is_behind(c)) {
        conn_mark_dirty(c);
    }
}

/* The replies come in later iterations. Until then each counts as much as the largest reply without
 * room so far, so not all reads start at once. */
void intake_retry_reads(struct conn *c)
{
    size_t expected = c->replies;

    while (c->large == NULL && list_empty(&c->room) && !list_empty(&c->waiting) &&
        expected <= api_conn_high(c->api) && c->call_bytes <= CALL_BYTES_CONN_MAX) {
        resume_first(&c->waiting);
        expected += MAX(c->postponed_bytes, (size_t)READ_BUFFER_BYTES);
    }
}
