/* A slice is a span on the clock, since the cost of a request is known only after it is decoded.
 * The request that begins last may exceed the slice. */
#include "intake.h"

#include <assert.h>

#include "conn.h"
#include "http_server.h"

/* ---- time ---- */

void intake_begin_slice(struct conn *c)
{
    decree_assert(c->server->intake.slice_begin_ns == 0);
    c->server->intake.slice_begin_ns = uv_hrtime();
}

void intake_end_slice(struct conn *c)
{
    c->intake.slice_ns = uv_hrtime() - c->server->intake.slice_begin_ns;
    c->server->intake.slice_begin_ns = 0;
    c->server->intake.used_ns += c->intake.slice_ns;
}

static bool has_time(const struct http_server *server)
{
    return server->intake.slice_begin_ns != 0 &&
        uv_hrtime() - server->intake.slice_begin_ns < SLICE_US * UINT64_C(1000);
}

/* ---- calls in the store ---- */

void intake_set_shares(struct http_server *server, bool may_share)
{
    struct intake *intake = &server->intake;
    bool shared = intake->shares_calls;

    intake->shares_calls = may_share && intake->contended_ms != 0 &&
        uv_now(server->loop) - intake->contended_ms < (uint64_t)CALLS_COMPANY_MS;
    if (shared && !intake->shares_calls) {
        list_for_each (it, &server->conns) {
            conn_mark_dirty(list_entry(it, struct conn, link)); /* for its queued requests */
        }
    }
}

size_t intake_calls_share(const struct intake *intake)
{
    return intake->shares_calls ? MAX((size_t)CALLS_TOTAL / (intake->n_calling + 1), (size_t)1)
                                : SIZE_MAX;
}

static bool may_call(const struct conn *c)
{
    return c->intake.n_calls < intake_calls_share(&c->server->intake) &&
        c->intake.call_bytes <= CALL_BYTES_CONN_MAX && c->intake.n_decoding == 0 &&
        !conn_is_full(c);
}

void intake_call_begins(struct conn *c, size_t bytes)
{
    c->server->intake.n_calling += c->intake.n_calls == 0;
    c->server->intake.n_calls++;
    c->intake.n_calls++;
    c->intake.call_bytes += bytes;
    if (c->server->intake.n_calling > 1) {
        c->server->intake.contended_ms = uv_now(c->server->loop);
    }
}

void intake_call_ends(struct conn *c, size_t bytes)
{
    c->intake.call_bytes -= bytes;
    c->intake.n_calls--;
    c->server->intake.n_calls--;
    c->server->intake.n_calling -= c->intake.n_calls == 0;
    if (!list_empty(&c->intake.queued)) {
        conn_mark_dirty(c); /* conn_flush submits the next request */
    }
}

void intake_set_phase(struct exchange *ex, enum phase phase)
{
    static const char *const names[] = {"receiving", "refused", "queued", "decoding", "hashing",
        "calling", "postponed", "replying"};

    static_assert(ARRAY_SIZE(names) == PHASES, "a name for every phase");
    decree_assert(ex->intake.phase != phase);
    log_debug("call is %s was=%s method=%s peer=%s", names[phase], names[ex->intake.phase],
        ex->login.action != NULL ? ex->login.action : "unknown", ex->conn->peer);
    if (ex->intake.phase == PHASE_CALLING) {
        intake_call_ends(ex->conn, ex->intake.call_bytes);
    }
    ex->intake.phase = phase;
    if (phase == PHASE_CALLING) {
        intake_call_begins(ex->conn, ex->intake.call_bytes);
    }
}

void intake_release(struct exchange *ex)
{
    decoder_cancel(ex);
    list_del(&ex->intake.link);
    list_del(&ex->intake.paused);
    ex->memory.service = 0;
}

/* ---- waiting ---- */

bool intake_admits_request(struct exchange *ex)
{
    struct conn *c = ex->conn;

    if (list_empty(&c->intake.queued) && list_empty(&c->intake.paused) && may_call(c) &&
        has_time(c->server)) {
        return true;
    }
    intake_set_phase(ex, PHASE_QUEUED);
    list_add_tail(&c->intake.queued, &ex->intake.link);
    conn_mark_dirty(c);
    return false;
}

bool intake_admits_message(struct exchange *ex)
{
    if (has_time(ex->server)) {
        return true;
    }
    if (list_empty(&ex->intake.paused)) {
        list_add_tail(&ex->conn->intake.paused, &ex->intake.paused);
    }
    conn_mark_dirty(ex->conn);
    return false;
}

static bool has_request(const struct conn *c)
{
    return !list_empty(&c->intake.queued) && may_call(c);
}

bool intake_is_behind(const struct conn *c)
{
    return has_request(c) || !list_empty(&c->intake.paused);
}

bool intake_wants_input(const struct conn *c)
{
    return c->intake.slice_ns < SLICE_US * UINT64_C(1000) || !intake_is_behind(c);
}

static void resume_first(struct list *queue)
{
    struct exchange *ex = list_entry(queue->next, struct exchange, intake.link);

    list_del(&ex->intake.link);
    ex->service->resume(ex);
}

/* Submits up to half of the connection's calls in an iteration, and the other half in the next.
 * Then the disk writes one half while the processor answers the other. If all calls went at once,
 * disk and processor would wait for each other.
 *
 * Streams come first, since they carry the keepalives of leases. */
void intake_catch_up(struct conn *c)
{
    size_t left = MAX(intake_calls_share(&c->server->intake) / 2, (size_t)1);

    while (!list_empty(&c->intake.paused) && has_time(c->server)) {
        struct exchange *ex = list_entry(c->intake.paused.next, struct exchange, intake.paused);

        list_del(&ex->intake.paused);
        ex->service->input(ex);
    }
    for (; left > 0 && has_request(c) && has_time(c->server); left--) {
        resume_first(&c->intake.queued);
    }
    if (intake_is_behind(c)) {
        conn_mark_dirty(c);
    }
}

/* The replies come in later iterations. Until then each counts as much as the largest reply without
 * room so far, so not all reads start at once. */
void intake_retry_reads(struct conn *c)
{
    size_t expected = c->room.replies;

    while (c->room.large == NULL && list_empty(&c->room.link) && !list_empty(&c->intake.waiting) &&
        expected <= room_conn_high(c->server) && c->intake.call_bytes <= CALL_BYTES_CONN_MAX) {
        resume_first(&c->intake.waiting);
        expected += MAX(c->room.postponed_bytes, (size_t)READ_BUFFER_BYTES);
    }
}
