/* Replies of calls, and the end of calls. */
#include <stdio.h>

#include "audit.h"
#include "denied_hosts.h"
#include "grpc_text.h"
#include "intake.h"
#include "journal.h"
#include "json_proto.h"
#include "lock_call.h"
#include "password_calls.h"
#include "rpc_impl.h"
#include "snapshot_stream.h"
#include "watch_stream.h"

/* ---- the end ---- */

/* Up to 10 s as in etcd, and finer below 5 ms. */
static const uint64_t handling_bounds_us[STORE_HISTOGRAM_BUCKETS] = {250, 500, 1000, 2500, 5000,
    10000, 25000, 50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000, 60000000};

void rpc_count_end(struct exchange *ex, int status)
{
    decree_assert(status >= 0 && status < GRPC_CODES);
    if (rpc_of(ex)->method != NULL) {
        struct method_counters *m = rpc_counters(ex);

        m->handled[status]++;
        m->handling.bounds_us = handling_bounds_us;
        store_histogram_add(&m->handling, (uv_hrtime() - ex->begun_ns) / 1000);
    }
}

static const char *arena_text(struct exchange *ex, struct strbuf *text)
{
    struct bytes copy = arena_copy(&ex->arena, strbuf_bytes(text));

    return copy.data != NULL ? (const char *)copy.data : "out of request memory";
}

static void end_grpc(struct exchange *ex, int status, const char *text)
{
    _cleanup_strbuf_ struct strbuf message = {0};

    ex->h2.grpc_status = status;
    if (text != NULL && *text != '\0') {
        grpc_percent_encode(&message, bytes_str(text));
        ex->h2.grpc_message = arena_text(ex, &message);
    }
    if (!ex->responded) {
        exchange_respond(ex, 200, "application/grpc");
    }
    exchange_done(ex);
}

static void end_json(struct exchange *ex, int status, const char *text, const char *advice)
{
    _cleanup_strbuf_ struct strbuf body = {0};

    if (!ex->responded) {
        if (status == GRPC_OK) {
            exchange_page(ex, 200, "application/json", (struct bytes){0});
            return;
        }
        json_error_body(&body, status, text, advice);
        exchange_page(ex, grpc_statuses[status].http, "application/json", strbuf_bytes(&body));
        return;
    }
    if (status != GRPC_OK) {
        json_stream_error(&body, status, text);
        segq_append(&ex->out, body.data, body.len);
    }
    exchange_done(ex);
}

void rpc_parts_drop(struct exchange *ex)
{
    struct rpc *rpc = rpc_of(ex);

    if (rpc->large) {
        rpc->large = false;
        ex->server->room.large_bytes -= rpc->parts_expected;
        conn_mark_dirty(ex->conn); /* conn_flush begins the next large reply */
    }
    if (ex->conn->room.large == ex) {
        ex->conn->room.large = NULL;
    }
    reply_parts_deinit(&rpc->parts);
    ex->memory.service = 0;
    exchange_count(ex);
}

void rpc_release(struct exchange *ex)
{
    struct rpc *rpc = rpc_of(ex);

    api_call_release(ex, &rpc->call);
    if (rpc->watch != NULL) {
        rpc->watch = watch_stream_free(rpc->watch);
    }
    rpc->snapshot = snapshot_stream_free(rpc->snapshot);
    rpc->query = journal_cancel(rpc->query);
    rpc->lock = lock_call_free(rpc->lock);
    password_call_release(ex);
    rpc->awaits_rights = false;
    arena_deinit(&rpc->message);
    rpc_parts_drop(ex);
}

static void end(struct exchange *ex, int grpc_status, const char *text, const char *advice)
{
    decree_assert(!ex->done);
    rpc_release(ex);
    rpc_count_end(ex, grpc_status);
    if (rpc_of(ex)->json) {
        end_json(ex, grpc_status, text, advice);
    } else {
        end_grpc(ex, grpc_status, text);
    }
}

void rpc_end(struct exchange *ex, int grpc_status, const char *text)
{
    end(ex, grpc_status, text, "");
}

bool rpc_may_have_written(const struct exchange *ex)
{
    if (rpc_of(ex)->lock != NULL) {
        return !ex->is_watch;
    }
    return ex->intake.phase == PHASE_CALLING && !api_call_is_read(&rpc_of(ex)->call);
}

/* etcd's client for Go repeats any call after DEADLINE_EXCEEDED, and jetcd before 0.8.5 after
 * UNAVAILABLE. Neither repeats after UNKNOWN. The store's own timeouts keep etcd's status. */
static int status_of(const struct exchange *ex, int code)
{
    const bool is_write_in_doubt =
        code == DECREE_EREPLY_DROPPED || (code == DECREE_EDEADLINE && rpc_may_have_written(ex));

    return is_write_in_doubt && !rpc_of(ex)->json ? GRPC_UNKNOWN : err_grpc_status(code);
}

/* gRPC clients get no advice: those in Go recognize an error only by etcd's exact text. */
void rpc_fail(struct exchange *ex, int code)
{
    char advice[96] = "";

    audit_failed_call(ex, &rpc_of(ex)->call, code);
    denied_hosts_note(v3_of(ex)->denied, ex, &rpc_of(ex)->call, code);
    if (code == DECREE_ECOMPACTED) {
        (void)snprintf(advice, sizeof(advice), "; the oldest revision left is %" PRId64,
            store_compacted_revision(api_store(ex)));
    } else if (code == DECREE_ENO_SPACE) {
        (void)snprintf(advice, sizeof(advice), "; " NO_SPACE_ADVICE);
    } else if (code == DECREE_ETOO_MANY_OPS) {
        (void)snprintf(advice, sizeof(advice), "; split it, or read large ranges outside of a txn");
    } else if (code == DECREE_EUNHEALTHY) {
        (void)snprintf(advice, sizeof(advice),
            "; this member may lack data: ask another one, or wait until it has a leader");
    }
    end(ex, status_of(ex, code), err_text(code), advice);
}

void rpc_fail_silent(struct exchange *ex, struct bytes silent)
{
    _cleanup_strbuf_ struct strbuf advice = {0};

    decree_assert(silent.len != 0);
    strbuf_append_str(&advice, "; start the silent voters, or replace them: ");
    strbuf_append_bytes(&advice, silent);
    end(ex, err_grpc_status(DECREE_EUNHEALTHY), err_text(DECREE_EUNHEALTHY), strbuf_cstr(&advice));
}

/* ---- messages ---- */

enum { SMALL_MESSAGE_BYTES = 1024 };

static void count_sent(struct exchange *ex, size_t bytes)
{
    rpc_counters(ex)->sent++;
    v3_of(ex)->counters.sent_bytes += bytes;
}

static void send_grpc(struct exchange *ex, struct pbw *w, size_t list_bytes)
{
    size_t len = pbw_size(w) + list_bytes;

    pbw_grpc_prefix(w, len);
    /* Small messages that pile up go into the queue's common buffers. */
    if (list_bytes == 0 && (ex->out.bytes == 0 || len > SMALL_MESSAGE_BYTES)) {
        pbw_move(w, &ex->out);
    } else {
        decree_assert(w->n_values == 0);
        segq_append(&ex->out, pbw_view(w).data, pbw_view(w).len);
        pbw_deinit(w);
    }
    count_sent(ex, len + GRPC_PREFIX_BYTES);
}

static void send_json(struct exchange *ex, struct pbw *w, const char *end)
{
    const struct method *m = rpc_of(ex)->method;
    _cleanup_strbuf_ struct strbuf text = {0};
    size_t before = ex->out.bytes;

    strbuf_append_str(&text, method_streams_replies(m) ? "{\"result\":{" : "{");
    json_fields_from_pbw(m->response, w, &ex->out, &text);
    pbw_deinit(w);
    strbuf_append_str(&text, end);
    segq_append(&ex->out, text.data, text.len);
    count_sent(ex, ex->out.bytes - before);
}

static void respond(struct exchange *ex)
{
    decree_assert(!ex->done);
    if (!ex->responded) {
        exchange_respond(ex, 200, rpc_of(ex)->json ? "application/json" : "application/grpc");
    }
}

/* ex->out has the only reply of the call. */
static void end_unary(struct exchange *ex)
{
    if (rpc_of(ex)->json) {
        rpc_count_end(ex, GRPC_OK);
        rpc_release(ex);
        exchange_page(ex, 200, "application/json", (struct bytes){0});
    } else {
        respond(ex);
        rpc_end(ex, GRPC_OK, NULL);
    }
}

void rpc_send(struct exchange *ex, struct pbw *w)
{
    bool is_stream = method_streams_replies(rpc_of(ex)->method);

    decree_assert(!ex->done);
    if (rpc_of(ex)->json) {
        send_json(ex, w, is_stream ? "}}\n" : "}");
    } else {
        send_grpc(ex, w, 0);
    }
    if (is_stream) {
        respond(ex);
        exchange_wake(ex);
    } else {
        end_unary(ex);
    }
}

void rpc_begin_events(struct exchange *ex, struct pbw *w, size_t bytes)
{
    respond(ex);
    if (rpc_of(ex)->json) {
        send_json(ex, w, ",\"events\":[");
    } else {
        send_grpc(ex, w, bytes);
    }
}

void rpc_end_events(struct exchange *ex)
{
    if (rpc_of(ex)->json) {
        segq_append_str(&ex->out, "]}}\n");
    }
    exchange_wake(ex);
}

/* ---- replies in parts ---- */

void rpc_parts_begin(struct exchange *ex, size_t expected)
{
    struct rpc *rpc = rpc_of(ex);

    decree_assert(!rpc->large);
    reply_parts_init(&rpc->parts, rpc->call.kind, rpc->json ? rpc->method->response : NULL);
    rpc->large = true;
    rpc->parts_expected = expected;
    ex->server->room.large_bytes += expected;
    if (ex->conn->room.large == NULL) {
        ex->conn->room.large = ex;
    }
}

void rpc_parts_add(struct exchange *ex, const struct store_part *part)
{
    reply_parts_add(&rpc_of(ex)->parts, part);
    ex->memory.service = rpc_of(ex)->parts.held;
    exchange_count(ex);
    conn_mark_dirty(ex->conn); /* conn_flush counts it in the budget */
}

void rpc_parts_send(struct exchange *ex, const struct store_reply *reply)
{
    size_t before = ex->out.bytes;

    reply_parts_finish(&rpc_of(ex)->parts, reply, &ex->out);
    ex->memory.service = 0;
    exchange_count(ex);
    count_sent(ex, ex->out.bytes - before);
    end_unary(ex);
}
