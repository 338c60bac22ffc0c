/* Calls of the gRPC and JSON APIs: from the bytes of a request to its message.
 *
 * A unary request is complete when its last byte is there. It then goes to the store, or waits in
 * conn->intake.queued until the connection may submit it. A stream handles each message as it
 * comes. Errors in the headers are answered after the request's end (PHASE_REFUSED). */
#include <stdio.h>

#include "auth.h"
#include "decode.h"
#include "encode.h"
#include "grpc_text.h"
#include "health.pb-c.h"
#include "intake.h"
#include "journal_call.h"
#include "json_proto.h"
#include "lock_call.h"
#include "login.h"
#include "password_calls.h"
#include "proto_guard.h"
#include "rpc_impl.h"
#include "site_calls.h"
#include "snapshot_stream.h"
#include "trust_calls.h"
#include "watch_stream.h"

/* The client's own timer ends its call. The member waits so much longer, and only frees the calls
 * of silent clients. The margin also covers the cached and rounded clock of the member's timer. */
enum { DEADLINE_MARGIN_MS = 250 };

static void answer_health(struct exchange *ex, const ProtobufCMessage *m)
{
    const Grpc__Health__V1__HealthCheckRequest *request =
        (const Grpc__Health__V1__HealthCheckRequest *)m;
    struct pbw w;

    if (*request->service != '\0') { /* "" asks for the complete server */
        rpc_end(ex, GRPC_NOT_FOUND, "unknown service");
        return;
    }
    pbw_init(&w, 0);
    pbw_u64(&w, 1,
        store_has_leader(api_store(ex))
            ? GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING
            : GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__NOT_SERVING);
    rpc_send(ex, &w);
}

/* Patroni 3 lists the members before it logs in, and never logs in if this fails. But strangers
 * must not learn the members (CVE-2026-33413). So it gets a list with nothing but the URL it has
 * called. */
static bool is_patroni_before_login(struct exchange *ex)
{
    const struct auth *auth = store_auth(api_store(ex));
    struct requester by;

    return rpc_of(ex)->method->call == STORE_MEMBER_LIST &&
        bytes_starts_with(exchange_kept_header(ex, "user-agent"), BYTES_LITERAL(PATRONI)) &&
        ex->host.len != 0 && auth_is_enabled(auth) &&
        (login_identify(ex, &by) < 0 || by.user == NULL || auth_find_user(auth, by.user) == NULL);
}

static void answer_called_url(struct exchange *ex)
{
    _cleanup_free_ char *url = xasprintf("%s://%.*s", ex->conn->tls != NULL ? "https" : "http",
        (int)ex->host.len, (const char *)ex->host.data);
    const char *urls[] = {url};
    struct store_member member = {.name = "", .client_urls = urls, .n_client_urls = 1};
    struct store_reply reply = {.members = {.list = &member, .n = 1}};
    struct pbw w;

    pbw_init(&w, 0);
    encode_reply(&w, STORE_MEMBER_LIST, &reply);
    rpc_send(ex, &w);
}

/* ---- requests ---- */

struct decoding {
    const struct method *method;
    bool is_json;
    unsigned scale; /* a raised --max-txn-ops multiplies the decoders' limits by it */
    struct bytes bytes;
    ProtobufCMessage *message; /* NULL: the bytes are wrong */
    struct store_call *txn;    /* a txn that the worker has converted and checked too, or NULL */
    int status;                /* of gRPC, and its text */
    char text[256];
};

static void reject(struct decoding *d, int status, const char *text)
{
    d->message = NULL;
    d->status = status;
    (void)snprintf(d->text, sizeof(d->text), "%s", text);
}

/* May run in another thread. */
static void decode(struct decoding *d, struct arena *arena)
{
    if (d->is_json) {
        _cleanup_err_ struct err err = {0};
        int r = json_to_proto(d->method->request, d->bytes, d->scale, arena, &d->message, &err);

        if (r < 0) {
            reject(d, err_grpc_status(r), err.text != NULL ? err.text : err_text(r));
        }
        return;
    }
    switch (proto_decode(d->method->request, d->bytes, d->scale, arena, &d->message)) {
    case PROTO_OK:
        break;
    case PROTO_MALFORMED:
        reject(d, GRPC_INTERNAL, "grpc: error unmarshalling request: unexpected EOF");
        break;
    case PROTO_TOO_DEEP:
        reject(d, GRPC_INVALID_ARGUMENT, "request is nested too deeply");
        break;
    case PROTO_TOO_MANY:
        reject(d, err_grpc_status(DECREE_ETOO_MANY_OPS), err_text(DECREE_ETOO_MANY_OPS));
        break;
    }
}

static void decode_in_thread(struct decode_job *job)
{
    struct decoding *d = job->task;
    struct store_call *call;

    decode(d, &job->arena);
    if (d->message == NULL || d->method->call != STORE_TXN) {
        return;
    }
    /* The search for duplicates sorts the keys of all nested txns. */
    call = arena_calloc(&job->arena, 1, sizeof(*call));
    if (call != NULL && decode_request(STORE_TXN, d->message, &job->arena, call) == 0) {
        call->txn_summary = txn_request_summarize(&call->txn);
        d->txn = call;
    }
}

/* Each field takes a byte at least. */
static bool has_many_fields(const struct decoding *d)
{
    return d->bytes.len > LOOP_JSON_VALUES &&
        (d->is_json
                ? json_check(d->bytes, LOOP_JSON_VALUES, NULL) == DECREE_ETOO_MANY_OPS
                : proto_guard(d->method->request, d->bytes, LOOP_PROTO_FIELDS) == PROTO_TOO_MANY);
}

/* Returns false if the message is too costly for the loop, and a worker has to decode it. */
static bool decode_now(
    struct exchange *ex, struct bytes b, struct arena *arena, struct decoding *ret)
{
    bool may_wait = rpc_of(ex)->method->takes_values && !method_is_stream(rpc_of(ex)->method);

    rpc_counters(ex)->received++;
    v3_of(ex)->counters.received_bytes += b.len;
    ret->method = rpc_of(ex)->method;
    ret->is_json = rpc_of(ex)->json;
    ret->scale = (unsigned)((rpc_ops_max(ex) + TXN_OPS_MAX - 1) / TXN_OPS_MAX);
    ret->bytes = b;
    ret->message = NULL;
    ret->txn = NULL;
    ret->status = GRPC_INTERNAL;
    if (may_wait && b.len > (ret->is_json ? LOOP_JSON_BYTES : LOOP_PROTO_BYTES)) {
        return false;
    }
    if (has_many_fields(ret)) {
        reject(ret, err_grpc_status(DECREE_ETOO_MANY_OPS), err_text(DECREE_ETOO_MANY_OPS));
        return !may_wait;
    }
    decode(ret, arena);
    return true;
}

enum next { NEXT_MORE, NEXT_MESSAGE, NEXT_ENDED };

static size_t message_max(const struct exchange *ex)
{
    size_t bytes = api_message_bytes_max(rpc_bytes_max(ex));

    return !rpc_of(ex)->method->takes_values ? SMALL_MESSAGE_BYTES_MAX
        : rpc_of(ex)->json                   ? bytes / 3 * 4
                                             : bytes;
}

static enum next too_large(struct exchange *ex, size_t bytes, size_t max)
{
    char text[128];

    (void)snprintf(
        text, sizeof(text), "grpc: received message larger than max (%zu vs. %zu)", bytes, max);
    rpc_end(ex, GRPC_RESOURCE_EXHAUSTED, text);
    return NEXT_ENDED;
}

static enum next next_grpc(struct exchange *ex, struct bytes b, struct bytes *ret, size_t *ret_used)
{
    size_t len;

    if (b.len < GRPC_PREFIX_BYTES) {
        return NEXT_MORE;
    }
    len = (size_t)b.data[1] << 24 | (size_t)b.data[2] << 16 | (size_t)b.data[3] << 8 | b.data[4];
    if (b.data[0] != 0) {
        rpc_end(ex, b.data[0] == 1 ? GRPC_INTERNAL : GRPC_UNIMPLEMENTED,
            b.data[0] == 1 ? "grpc: compressed flag set with identity or empty encoding"
                           : "grpc: unexpected payload format");
        return NEXT_ENDED;
    }
    if (len > message_max(ex)) {
        return too_large(ex, len, message_max(ex));
    }
    if (b.len - GRPC_PREFIX_BYTES < len) {
        return NEXT_MORE;
    }
    *ret = bytes_make(b.data + GRPC_PREFIX_BYTES, len);
    *ret_used = GRPC_PREFIX_BYTES + len;
    return NEXT_MESSAGE;
}

/* A stream has one JSON value after the other. A unary request is the complete body. */
static enum next next_json(struct exchange *ex, struct bytes b, struct bytes *ret, size_t *ret_used)
{
    struct rpc *rpc = rpc_of(ex);
    enum json_scan_result result;
    size_t used;

    if (!method_is_stream(rpc->method) && b.len > message_max(ex)) {
        return too_large(ex, b.len, message_max(ex));
    }
    if (!method_is_stream(rpc->method)) {
        *ret = b;
        *ret_used = b.len;
        return ex->in_done ? NEXT_MESSAGE : NEXT_MORE;
    }
    result = json_scan(&rpc->scan, bytes_make(b.data + rpc->scanned, b.len - rpc->scanned), &used);
    rpc->scanned = result == JSON_SCAN_VALUE ? rpc->scanned + used : b.len;
    if (rpc->scanned > message_max(ex)) {
        return too_large(ex, rpc->scanned, message_max(ex));
    }
    if (result == JSON_SCAN_VALUE) {
        *ret = bytes_make(b.data, rpc->scanned);
        *ret_used = rpc->scanned;
        rpc->scanned = 0;
        return NEXT_MESSAGE;
    }
    if (!rpc->scan.started) { /* only white space: no message has begun */
        *ret_used = b.len;
        rpc->scanned = 0;
    }
    if (ex->in_done && !json_is_blank(b)) {
        *ret = b; /* no complete value: the parser says what is wrong */
        *ret_used = b.len;
        rpc->scanned = 0;
        return NEXT_MESSAGE;
    }
    return NEXT_MORE;
}

static enum next next_message(struct exchange *ex, size_t from, struct bytes *ret, size_t *ret_used)
{
    struct bytes b = bytes_make(ex->in.data + from, ex->in.len - from);

    return rpc_of(ex)->json ? next_json(ex, b, ret, ret_used) : next_grpc(ex, b, ret, ret_used);
}

/* No byte of a request is missing. Until the next only the client's own timeout limits the call. */
static void arm_timeout(struct exchange *ex)
{
    const uint64_t end_us = rpc_of(ex)->end_us;

    rpc_of(ex)->half_message = false;
    deadline_drop(&ex->deadline);
    if (end_us != 0) {
        const uint64_t now_ms = uv_now(ex->server->loop), end_ms = end_us / 1000;

        deadline_set(&ex->server->deadlines, &ex->deadline,
            MAX(end_ms, now_ms) - now_ms + DEADLINE_MARGIN_MS);
    }
}

static bool has_time_left(const struct exchange *ex)
{
    return rpc_of(ex)->end_us == 0 || uv_hrtime() / 1000 < rpc_of(ex)->end_us;
}

/* Single bytes must not extend the time for a message, so only its first byte sets the deadline. */
static void arm_half_message(struct exchange *ex)
{
    if (!rpc_of(ex)->half_message) {
        rpc_of(ex)->half_message = true;
        deadline_set(&ex->server->deadlines, &ex->deadline, BODY_TIMEOUT_MS);
    }
}

/* Executes a decoded request. */
static void run_decoded(struct exchange *ex, void *decoding)
{
    const struct decoding *d = decoding;
    ProtobufCMessage *m = d->message;
    size_t bytes = d->bytes.len;
    int err;

    if (m == NULL) {
        rpc_end(ex, d->status, d->text);
        return;
    }
    exchange_take(ex, ex->in.len);
    err = has_time_left(ex) ? login_check(ex, method_right(rpc_of(ex)->method)) : DECREE_EDEADLINE;
    if (err < 0) {
        rpc_fail(ex, err);
    } else if (rpc_of(ex)->method->kind == METHOD_HEALTH) {
        intake_set_phase(ex, PHASE_REPLYING);
        answer_health(ex, m);
    } else if (rpc_of(ex)->method->kind == METHOD_JOURNAL ||
        rpc_of(ex)->method->kind == METHOD_AUDIT) {
        journal_call(ex, m);
    } else if (rpc_of(ex)->method->kind == METHOD_ROLES) {
        site_roles_call(ex, m);
    } else if (rpc_of(ex)->method->kind == METHOD_EDITS) {
        role_edits_call(ex, m);
    } else if (rpc_of(ex)->method->kind == METHOD_SEALS) {
        seal_call(ex, m);
    } else if (rpc_of(ex)->method->kind == METHOD_LOCK) {
        lock_call_start(ex, m, bytes);
    } else if (rpc_of(ex)->method->kind == METHOD_SNAPSHOT) {
        intake_set_phase(ex, PHASE_REPLYING);
        snapshot_stream_start(ex);
    } else if (rpc_of(ex)->method->kind == METHOD_PASSWORD) {
        password_call(ex, m, bytes);
    } else if (rpc_of(ex)->method->kind == METHOD_JOIN ||
        rpc_of(ex)->method->kind == METHOD_TRUST) {
        trust_call(ex, m, bytes);
    } else if (is_patroni_before_login(ex)) {
        intake_set_phase(ex, PHASE_REPLYING);
        answer_called_url(ex);
    } else if (password_call_would_lock_root_out(ex, m)) {
        rpc_end(ex, GRPC_FAILED_PRECONDITION,
            "root has no password, and could not log in: run decree user passwd root");
    } else if (d->txn != NULL) {
        rpc_of(ex)->call = *d->txn;
        rpc_call_decoded(ex, &ex->arena, bytes);
    } else {
        rpc_call_store(ex, m, &ex->arena, bytes);
    }
}

static void run_unary(struct exchange *ex, struct bytes message)
{
    struct decode_job *job;
    struct decoding d;

    if (decode_now(ex, message, &ex->arena, &d)) {
        if (rpc_of(ex)->method->kind == METHOD_PASSWORD) {
            strbuf_wipe(&ex->in);
        }
        run_decoded(ex, &d);
        return;
    }
    job = decoder_new_job(ex, &ex->arena, sizeof(d));
    *(struct decoding *)job->task = (struct decoding){
        .method = d.method, .is_json = d.is_json, .scale = d.scale, .bytes = d.bytes};
    decoder_start(job, decode_in_thread, run_decoded);
}

static void serve_unary(struct exchange *ex)
{
    struct bytes message;
    size_t used;

    if (ex->intake.phase != PHASE_RECEIVING) {
        if (ex->intake.phase != PHASE_QUEUED) {
            exchange_take(ex, ex->in.len); /* ignore everything after the message */
        }
        return;
    }
    switch (next_message(ex, 0, &message, &used)) {
    case NEXT_ENDED:
        return;
    case NEXT_MORE:
        if (ex->in_done) {
            rpc_end(ex, ex->in.len == 0 ? GRPC_UNKNOWN : GRPC_INTERNAL,
                ex->in.len == 0 ? "EOF" : "unexpected EOF");
        }
        return;
    case NEXT_MESSAGE:
        break;
    }
    arm_timeout(ex);
    if (intake_admits_request(ex)) {
        run_unary(ex, message);
    }
}

static void rpc_resume(struct exchange *ex)
{
    struct bytes message;
    size_t used;

    decree_assert(!ex->done);
    if (ex->intake.phase == PHASE_POSTPONED) {
        rpc_submit(ex);
    } else if (next_message(ex, 0, &message, &used) == NEXT_MESSAGE) {
        run_unary(ex, message);
    }
}

static void serve_message(struct exchange *ex, struct bytes message)
{
    struct rpc *rpc = rpc_of(ex);
    struct decoding d;

    arena_deinit(&rpc->message);
    arena_init(&rpc->message, MESSAGE_BYTES_MAX + DECODE_BYTES_EXTRA);
    (void)decode_now(ex, message, &rpc->message, &d);
    if (d.message == NULL) {
        rpc_end(ex, d.status, d.text);
    } else if (rpc->method->kind == METHOD_WATCH) {
        watch_stream_request(rpc->watch, (const Etcdserverpb__WatchRequest *)d.message);
        arena_deinit(&rpc->message);
    } else {
        rpc_call_store(ex, d.message, &rpc->message, message.len);
    }
}

/* True if the client has ended its side and waits for nothing more. A watch goes on: clients which
 * send a single request and then only read rely on it. */
static bool is_over(const struct exchange *ex)
{
    return ex->in_done && (rpc_of(ex)->watch == NULL || watch_stream_is_empty(rpc_of(ex)->watch));
}

/* Handles all complete messages. A keepalive waits for the reply to the previous message. All
 * streams wait if the client does not read its replies. */
static void serve_stream(struct exchange *ex)
{
    size_t used = 0;
    bool waits_for_client = false;

    while (!ex->done && ex->intake.phase != PHASE_CALLING && ex->out.bytes <= WATCH_OUTPUT_HIGH) {
        struct bytes message;
        size_t n = 0;
        enum next next;

        if (used < ex->in.len && !intake_admits_message(ex)) {
            waits_for_client = used == 0 && rpc_of(ex)->half_message; /* its deadline stays */
            break;
        }
        if (used < ex->in.len && rpc_of(ex)->watch != NULL && !login_prepare(ex)) {
            continue; /* for a new watch */
        }
        next = next_message(ex, used, &message, &n);
        used += n;
        if (next == NEXT_MESSAGE) {
            serve_message(ex, message);
            continue;
        }
        if (next == NEXT_MORE && is_over(ex)) {
            rpc_end(ex, GRPC_OK, NULL);
        }
        waits_for_client = !ex->in_done;
        break;
    }
    if (ex->done) {
        return;
    }
    exchange_take(ex, used);
    if (ex->in.len > MESSAGE_BYTES_MAX) {
        (void)too_large(ex, ex->in.len, MESSAGE_BYTES_MAX);
    } else if (waits_for_client && (ex->in.len != 0 || ex->in_partial)) {
        arm_half_message(ex);
    } else if (rpc_of(ex)->half_message) {
        arm_timeout(ex);
    }
}

/* ---- the service ---- */

/* Refuses a call because of its headers. The response comes after the request's end, since some
 * clients lose an earlier response. A stream may have no end, so LINGER_MS limits the wait. */
static void refuse(struct exchange *ex, int status, const char *text)
{
    struct bytes copy = arena_copy(&ex->arena, bytes_str(text));

    intake_set_phase(ex, PHASE_REFUSED);
    rpc_of(ex)->refusal = status;
    rpc_of(ex)->refusal_text = copy.data != NULL ? (const char *)copy.data : "";
    deadline_set(&ex->server->deadlines, &ex->deadline, LINGER_MS);
}

/* Refuses an unknown path, with the errors of grpc-go. */
static void refuse_path(struct exchange *ex, struct bytes path)
{
    const uint8_t *slash = NULL;
    _cleanup_strbuf_ struct strbuf text = {0};
    struct bytes service;

    if (path.len > 1 && path.data[0] == '/') {
        slash = memrchr(path.data + 1, '/', path.len - 1);
    }
    if (slash == NULL) {
        strbuf_printf(
            &text, "malformed method name: \"%.*s\"", (int)path.len, (const char *)path.data);
        refuse(ex, GRPC_RESOURCE_EXHAUSTED, strbuf_cstr(&text)); /* the same odd code as grpc-go */
        return;
    }
    service = bytes_make(path.data + 1, (size_t)(slash - path.data - 1));
    if (method_service_exists(service)) {
        size_t len = path.len - service.len - 2;

        strbuf_printf(&text, "unknown method %.*s for service ", (int)len, (const char *)slash + 1);
    } else {
        strbuf_append_str(&text, "unknown service ");
    }
    strbuf_append_bytes(&text, service);
    refuse(ex, GRPC_UNIMPLEMENTED, strbuf_cstr(&text));
}

/* Returns false if the call is refused. */
static bool check_encoding(struct exchange *ex)
{
    struct bytes encoding = exchange_kept_header(ex, "grpc-encoding");
    _cleanup_strbuf_ struct strbuf text = {0};

    if (encoding.len == 0 || bytes_eq(encoding, BYTES_LITERAL("identity"))) {
        return true;
    }
    strbuf_printf(&text, "grpc: Decompressor is not installed for grpc-encoding \"%.*s\"",
        (int)encoding.len, (const char *)encoding.data);
    refuse(ex, GRPC_UNIMPLEMENTED, strbuf_cstr(&text));
    return false;
}

void rpc_start_stream(struct exchange *ex)
{
    struct rpc *rpc = rpc_of(ex);

    arm_timeout(ex);
    login_keep(ex);
    if (rpc->method->kind == METHOD_WATCH) {
        list_del(&ex->guarded); /* v3_check_watches takes over */
        ex->is_watch = true;
        rpc->watch = watch_stream_new(ex);
    }
    if (rpc->needs_leader) {
        struct v3 *v3 = v3_of(ex);

        list_add_tail(&v3->leader_streams, &ex->intake.link);
        if (list_empty(&v3->leader_check.link)) {
            deadline_set(
                &ex->server->deadlines, &v3->leader_check, api_options(ex)->leaderless_ms / 3);
        }
    }
    exchange_forget_head(ex);
}

static void on_caught_up(
    struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = rpc_exchange(call);

    intake_set_phase(ex, PHASE_RECEIVING);
    if (status < 0) {
        rpc_fail(ex, status);
        return;
    }
    rpc_start_stream(ex);
    serve_stream(ex);
}

/* A stream recognizes its user only once, and a watch would take old changes for new ones. */
static void start_stream_later(struct exchange *ex)
{
    arm_timeout(ex);
    rpc_of(ex)->call = (struct store_call){.kind = STORE_AUTH_STATUS, .cb = on_caught_up};
    api_call_submit(ex, &rpc_of(ex)->call);
}

static void rpc_start(struct exchange *ex)
{
    struct rpc *rpc = rpc_of(ex);
    struct bytes timeout = exchange_kept_header(ex, "grpc-timeout");
    int64_t timeout_us;
    bool lacks_leader;

    rpc->ex = ex;
    rpc->json = !ex->is_grpc;
    rpc->needs_leader = bytes_is(exchange_kept_header(ex, "hasleader"), "true");
    rpc->method =
        rpc->json ? method_by_json_path(method_json_path(ex->path)) : method_by_grpc_path(ex->path);
    if (rpc->method == NULL) {
        refuse_path(
            ex, rpc->json ? bytes_str(method_absent(method_json_path(ex->path))) : ex->path);
        return;
    }
    rpc_counters(ex)->started++;
    ex->login.action = rpc->method->name;
    rpc->has_ceilings = rpc->method->takes_version && site_caller_deploys(ex);
    if (rpc->has_ceilings) {
        ex->arena.limit = MAX(ex->arena.limit, (size_t)VERSION_DECODE_BYTES_MAX);
    }
    ex->needs_whole_body = !method_is_stream(rpc->method);
    ex->conn->login.has_password =
        ex->conn->login.has_password || rpc->method->kind == METHOD_PASSWORD;
    if (!check_encoding(ex)) {
        return;
    }
    timeout_us = timeout.len != 0 ? grpc_timeout_us(timeout) : 0;
    if (timeout_us < 0) {
        refuse(ex, GRPC_INTERNAL, "malformed grpc-timeout");
        return;
    }
    rpc->end_us = timeout.len != 0 ? ex->begun_ns / 1000 + (uint64_t)timeout_us : 0;
    if (method_is_stream(rpc->method) && store_is_learner(api_store(ex))) {
        refuse(ex, err_grpc_status(DECREE_ELEARNER), err_text(DECREE_ELEARNER));
        return;
    }
    /* Go's client gives a watch up at "no leader". etcd answers nobody before its first leader. */
    lacks_leader = rpc->needs_leader && !store_has_leader(api_store(ex));
    if (lacks_leader && !store_is_starting(api_store(ex))) {
        refuse(ex, err_grpc_status(DECREE_ENO_LEADER), err_text(DECREE_ENO_LEADER));
        return;
    }
    if (method_is_stream(rpc->method) && !lacks_leader && store_has_caught_up(api_store(ex))) {
        rpc_start_stream(ex);
    } else if (method_is_stream(rpc->method)) {
        start_stream_later(ex);
    }
}

static void rpc_input(struct exchange *ex)
{
    if (ex->intake.phase == PHASE_REFUSED) {
        exchange_take(ex, ex->in.len);
        if (ex->in_done) {
            rpc_end(ex, rpc_of(ex)->refusal, rpc_of(ex)->refusal_text);
        }
        return;
    }
    if (method_is_stream(rpc_of(ex)->method)) {
        serve_stream(ex);
    } else {
        serve_unary(ex);
    }
}

static void rpc_drained(struct exchange *ex)
{
    if (rpc_of(ex)->watch != NULL) {
        watch_stream_drained(rpc_of(ex)->watch);
    }
    if (rpc_of(ex)->lock != NULL) {
        lock_call_drained(rpc_of(ex)->lock);
    }
    if (rpc_of(ex)->snapshot != NULL) {
        snapshot_stream_drained(rpc_of(ex)->snapshot);
        return;
    }
    if ((ex->in.len != 0 || ex->in_done) && ex->intake.phase != PHASE_REFUSED &&
        method_is_stream(rpc_of(ex)->method)) {
        serve_stream(ex);
    }
}

static bool rpc_expired(struct exchange *ex)
{
    if (ex->intake.phase == PHASE_REFUSED) {
        rpc_end(ex, rpc_of(ex)->refusal, rpc_of(ex)->refusal_text);
        return true;
    }
    if (ex->intake.phase == PHASE_RECEIVING &&
        (rpc_of(ex)->half_message || !method_is_stream(rpc_of(ex)->method))) {
        rpc_release(ex); /* the stream closes later, and its watches must not send until then */
        rpc_count_end(ex, GRPC_CANCELED);
        return false;
    }
    rpc_fail(ex, DECREE_EDEADLINE);
    return true;
}

static void rpc_gone(struct exchange *ex)
{
    if (!ex->done) {
        rpc_count_end(ex, GRPC_CANCELED);
    }
    rpc_release(ex);
}

static void rpc_overloaded(struct exchange *ex)
{
    if (ex->intake.phase == PHASE_REFUSED) {
        rpc_end(ex, rpc_of(ex)->refusal, rpc_of(ex)->refusal_text);
    } else {
        /* If more bytes arrive behind a write in the store, the write may have happened. */
        rpc_fail(ex, rpc_may_have_written(ex) ? DECREE_EREPLY_DROPPED : DECREE_ETOO_MANY_REQUESTS);
    }
}

/* Ends a waiter or observer that is not allowed any more. */
static void check_lock(struct exchange *ex)
{
    int err = login_prepare(ex) ? lock_call_check_rights(rpc_of(ex)->lock) : AUTH_LATER;

    if (err == AUTH_LATER) {
        exchange_recheck(ex);
    } else if (err < 0 && ex->out.bytes == 0) {
        rpc_fail(ex, err);
    } else if (err < 0) {
        rpc_cut_off(ex);
    } else {
        lock_call_drained(rpc_of(ex)->lock); /* its right may have been gone for a moment */
    }
}

static void rights_changed(struct exchange *ex)
{
    if (rpc_of(ex)->awaits_rights) {
        journal_call_search(ex);
    } else if (lock_call_waits(rpc_of(ex)->lock)) {
        check_lock(ex);
    }
}

/* A unary request is complete with its first message. What comes behind it has no meaning. A
 * refused stream gets its error then, and so does a stream after a message with half a value. */
static bool websocket_ends(struct exchange *ex, struct bytes piece, bool ends_message)
{
    struct json_scan *scan = &rpc_of(ex)->websocket_scan;
    size_t used;

    if (ex->intake.phase == PHASE_REFUSED || !method_is_stream(rpc_of(ex)->method)) {
        return ends_message;
    }
    while (piece.len > 0 && json_scan(scan, piece, &used) == JSON_SCAN_VALUE) {
        piece = bytes_skip(piece, used);
    }
    return ends_message && scan->started;
}

const struct service rpc_service = {
    .state_bytes = sizeof(struct rpc),
    .start = rpc_start,
    .input = rpc_input,
    .drained = rpc_drained,
    .expired = rpc_expired,
    .overloaded = rpc_overloaded,
    .resume = rpc_resume,
    .stop = rpc_stop_stream,
    .rights_changed = rights_changed,
    .websocket_ends = websocket_ends,
    .gone = rpc_gone,
};

void rpc_stop_stream(struct exchange *ex)
{
    if (!ex->done && rpc_of(ex)->method != NULL &&
        (method_is_stream(rpc_of(ex)->method) || lock_call_waits(rpc_of(ex)->lock))) {
        rpc_fail(ex, DECREE_ESTOPPED);
    }
}

void rpc_cut_off(struct exchange *ex)
{
    rpc_release(ex);
    rpc_count_end(ex, GRPC_PERMISSION_DENIED);
    segq_clear(&ex->out);
    exchange_count(ex);
    ex->transport->abort(ex);
}
