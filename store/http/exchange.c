/* Requests and responses, independent of the version of HTTP.
 *
 * An exchange counts what it holds in the budgets of its connection. If a budget is short, the
 * newest exchange of the largest connection ends. */
#include "exchange.h"

#include "api_impl.h"
#include "login.h"
#include "route.h"
#include "v2.h"

#define METADATA_PREFIX "grpc-metadata-" /* etcd's JSON gateway passes such headers on to gRPC */

enum { ARENA_KEEP_MAX = 8 * 1024, IN_KEEP_MAX = 4 * 1024 };

static void on_deadline(struct deadline *d);
static void on_stream_stall(struct deadline *d);

/* Clears everything except the memory, which is used again. */
static void exchange_reset(struct exchange *ex)
{
    struct arena arena = ex->arena;
    struct strbuf in = ex->in;
    struct segq out = ex->out;
    struct v2_request *v2 = ex->v2;

    memset(ex, 0, sizeof(*ex));
    ex->arena = arena;
    ex->in = in;
    ex->out = out;
    ex->v2 = v2;
    list_init(&ex->link);
    list_init(&ex->guarded);
    list_init(&ex->throttled);
    list_init(&ex->measuring);
    list_init(&ex->backlog_link);
    list_init(&ex->rpc.queue_link);
    list_init(&ex->rpc.paused);
    deadline_init(&ex->deadline, on_deadline);
    deadline_init(&ex->stall, on_stream_stall);
}

struct exchange *exchange_new(struct conn *conn, const struct transport *transport)
{
    struct api *api = conn->api;
    struct exchange *ex;

    if (!list_empty(&api->pool)) {
        ex = list_entry(api->pool.next, struct exchange, link);
        list_del(&ex->link);
        api->n_pool--;
    } else {
        ex = xcalloc(1, sizeof(*ex));
        exchange_reset(ex);
        arena_init(&ex->arena,
            api_message_bytes_max(api) + DECODE_BYTES_EXTRA +
                DECODE_BYTES_PER_OP * api->options.txn_ops_max);
    }
    ex->conn = conn;
    ex->api = api;
    ex->transport = transport;
    exchange_own(ex, STREAM_OWN_BYTES);
    api->n_exchanges++;
    conn->turn_requests++;
    list_add_tail(&conn->exchanges, &ex->link);
    return ex;
}

void exchange_own(struct exchange *ex, size_t bytes)
{
    budget_resize(ex->api->budgets, ex->conn->budget_id, BUDGET_STREAMS, 0, bytes);
    ex->own_bytes += bytes;
}

void exchange_count(struct exchange *ex)
{
    struct conn *c = ex->conn;
    size_t in = ex->in.len > NEW_MEMORY_SLICE_BYTES ? MAX(ex->in.len, ex->in.cap / 2) : ex->in.len;
    size_t out = ex->out.held + ex->rpc.parts.held + ex->service_bytes;

    conn_hold(c, &c->bodies, ex->in_counted, in);
    ex->in_counted = in;
    if (ex->api->oversized != ex) {
        conn_hold(c, ex->is_watch ? &c->events : &c->replies, ex->out_counted, out);
    }
    ex->out_counted = out;
}

bool exchange_take_oversized(struct exchange *ex)
{
    struct conn *c = ex->conn;

    if (ex->api->oversized == NULL) {
        conn_hold(c, ex->is_watch ? &c->events : &c->replies, ex->out_counted, 0);
        ex->api->oversized = ex;
    }
    return ex->api->oversized == ex;
}

static void set_in_len(struct exchange *ex, size_t len)
{
    if (ex->in.len == len) {
        return;
    }
    ex->in.len = len;
    if (len == 0 && (ex->is_watch || ex->in.cap > IN_KEEP_MAX)) {
        strbuf_deinit(&ex->in); /* the exchange may live long: a watch */
    }
    exchange_count(ex);
    if (ex->transport->room != NULL) {
        ex->transport->room(ex->conn);
    }
}

static void give_back_own(struct exchange *ex)
{
    budget_resize(ex->api->budgets, ex->conn->budget_id, BUDGET_STREAMS, ex->own_bytes, 0);
    ex->own_bytes = 0;
}

static void destroy(struct exchange *ex)
{
    arena_deinit(&ex->arena);
    strbuf_deinit(&ex->in);
    segq_deinit(&ex->out);
    v2_request_free(ex->v2);
    free(ex);
}

void exchange_expire_pool(struct deadline *pool_end)
{
    struct api *api = container_of(pool_end, struct api, pool_end);

    api->n_expired = api->n_pool;
}

bool exchange_free_expired(struct api *api)
{
    api->n_expired = MIN(api->n_expired, api->n_pool);
    if (api->n_expired > 0) {
        struct exchange *oldest = list_entry(api->pool.prev, struct exchange, link);

        list_del(&oldest->link);
        destroy(oldest);
        api->n_pool--;
        api->n_expired--;
    }
    return api->n_expired > 0;
}

void exchange_free(struct exchange *ex)
{
    struct api *api = ex->api;

    if (ex->service != NULL) {
        ex->service->gone(ex);
    }
    free(ex->user);
    deadline_drop(&ex->deadline);
    deadline_drop(&ex->stall);
    list_del(&ex->link);
    list_del(&ex->rpc.queue_link);
    list_del(&ex->guarded);
    list_del(&ex->throttled);
    list_del(&ex->measuring);
    list_del(&ex->backlog_link);
    segq_clear(&ex->out);
    exchange_count(ex);
    set_in_len(ex, 0);
    give_back_own(ex);
    api->oversized = api->oversized != ex ? api->oversized : NULL;
    ex->conn->n_lost -= ex->has_lost;
    api->n_exchanges--;
    if (api->n_pool >= REQUESTS_POOLED_MAX || api->state == API_CLOSING) {
        destroy(ex);
        return;
    }
    arena_recycle(&ex->arena, ARENA_KEEP_MAX);
    exchange_reset(ex);
    list_add_head(&api->pool, &ex->link);
    api->n_pool++;
    if (list_empty(&api->pool_end.link)) {
        deadline_set(&api->deadlines, &api->pool_end, REQUESTS_POOLED_MS);
    }
}

/* ---- when a budget is short ----
 *
 * conn->exchanges is ordered: an exchange goes to the tail when it begins to hold a body. A search
 * starts there, and moves to the head what it has passed. So it never passes thousands of idle
 * streams again and again. */

static void to_tail(struct exchange *ex)
{
    if (ex->conn->exchanges.prev != &ex->link) {
        list_del(&ex->link);
        list_add_tail(&ex->conn->exchanges, &ex->link);
    }
}

static bool holds(const struct exchange *ex, enum budget kind)
{
    switch (kind) {
    case BUDGET_WAITING:
        return ex->in_counted + ex->out_counted != 0;
    case BUDGET_SNAPSHOTS:
        return ex->rpc.snapshot != NULL;
    case BUDGET_PASSWORDS:
        return ex->rpc.job != NULL;
    default:
        return ex->service != NULL && !ex->done;
    }
}

struct exchange *exchange_newest(struct conn *c, enum budget kind)
{
    struct list *first = NULL;

    while (!list_empty(&c->exchanges) && c->exchanges.prev != first) {
        struct exchange *ex = list_entry(c->exchanges.prev, struct exchange, link);

        if (holds(ex, kind)) {
            return ex;
        }
        first = first != NULL ? first : &ex->link;
        list_del(&ex->link);
        list_add_head(&c->exchanges, &ex->link);
    }
    return NULL;
}

void exchange_lose(struct exchange *ex)
{
    if (ex->done || ex->service->overloaded == NULL) {
        segq_clear(&ex->out);
        exchange_count(ex);
        ex->transport->abort(ex);
    } else {
        ex->service->overloaded(ex);
    }
    set_in_len(ex, 0);
    give_back_own(ex);
    ex->conn->n_lost += !ex->has_lost;
    ex->has_lost = true;
}

/* ---- request ---- */

const char *const http_verb_names[VERB_OTHER] = {"GET", "POST", "HEAD", "PUT", "DELETE"};

static enum http_verb verb_of(struct bytes method)
{
    enum http_verb verb = 0;

    while (verb < VERB_OTHER && !bytes_eq(method, bytes_str(http_verb_names[verb]))) {
        verb++;
    }
    return verb;
}

void exchange_header(struct exchange *ex, struct bytes name, struct bytes value)
{
    struct bytes *slot = NULL;
    struct bytes metadata = bytes_starts_with(name, BYTES_LITERAL(METADATA_PREFIX))
        ? bytes_skip(name, strlen(METADATA_PREFIX))
        : name;

    if (bytes_eq(name, BYTES_LITERAL(":method"))) {
        ex->verb = verb_of(value);
    } else if (bytes_eq(name, BYTES_LITERAL("content-type"))) {
        slot = &ex->content_type;
    } else if (bytes_eq(name, BYTES_LITERAL(":authority")) ||
        bytes_eq(name, BYTES_LITERAL("host"))) {
        slot = &ex->host;
    } else if (bytes_eq(name, BYTES_LITERAL("origin"))) {
        ex->is_browser = true;
        slot = &ex->origin;
    } else if (bytes_eq(name, BYTES_LITERAL("sec-fetch-site"))) {
        ex->is_browser = true;
        slot = &ex->fetch_site;
    } else if (bytes_eq(name, BYTES_LITERAL("accept-language"))) {
        ex->is_browser = true;
    } else if (bytes_eq(name, BYTES_LITERAL("user-agent"))) {
        ex->is_browser = ex->is_browser || bytes_starts_with(value, BYTES_LITERAL("Mozilla/"));
        ex->is_patroni = bytes_starts_with(value, BYTES_LITERAL("Patroni/"));
    } else if (bytes_eq(name, BYTES_LITERAL("grpc-timeout"))) {
        slot = &ex->grpc_timeout;
    } else if (bytes_eq(name, BYTES_LITERAL("grpc-encoding"))) {
        slot = &ex->grpc_encoding;
    } else if (bytes_eq(metadata, BYTES_LITERAL("hasleader"))) {
        ex->has_leader = bytes_eq(value, BYTES_LITERAL("true"));
    } else if (bytes_eq(metadata, BYTES_LITERAL("token")) ||
        bytes_eq(metadata, BYTES_LITERAL("authorization"))) {
        login_take_token(ex, value);
    } else if (bytes_eq(name, BYTES_LITERAL("expect"))) {
        ex->expects_continue =
            value.len == 12 && strncasecmp((const char *)value.data, "100-continue", 12) == 0;
    }
    if (slot != NULL) {
        *slot = arena_copy(&ex->arena, value);
    }
}

void exchange_target(struct exchange *ex, struct bytes target)
{
    struct bytes copy = arena_copy(&ex->arena, target);
    const uint8_t *mark = copy.len != 0 ? memchr(copy.data, '?', copy.len) : NULL;

    ex->path = copy;
    if (mark != NULL) {
        ex->path.len = (size_t)(mark - copy.data);
        ex->query = bytes_make(mark + 1, copy.len - ex->path.len - 1);
    }
}

void exchange_route(struct exchange *ex)
{
    const char *type = "application/grpc";

    /* "application/grpc", also with "+proto" or ";…" after it. "application/grpc-web" is another
     * protocol. */
    ex->is_grpc = ex->stream_id != 0 && bytes_starts_with(ex->content_type, bytes_str(type)) &&
        (ex->content_type.len == strlen(type) ||
            strchr("+; ", ex->content_type.data[strlen(type)]) != NULL);
    deadline_set(&ex->api->deadlines, &ex->deadline, BODY_TIMEOUT_MS);
    ex->service = route(ex);
    if (ex->service != &v2_service) {
        v2_request_free(TAKE_PTR(ex->v2)); /* a watch would keep it, and count it nowhere */
    }
    if (ex->service->rights_changed != NULL) {
        list_add_tail(&ex->api->guarded, &ex->guarded);
    }
    ex->service->start(ex);
}

/* A body in single bytes costs as much time as many requests. */
static void count_piece(struct exchange *ex)
{
    struct conn *c = ex->conn;

    if (ex->in_begun && ++c->pieces % PIECES_PER_REQUEST == 0) {
        c->turn_requests++;
    }
    ex->in_begun = true;
}

/* A growing buffer is copied. Before that takes too long, the body gets room for all its bytes. */
static void reserve_rest(struct exchange *ex, size_t more)
{
    size_t len = ex->in.len + more, all = api_message_bytes_max(ex->api) / 3 * 4;

    if (len > ex->in.cap && len > NEW_MEMORY_SLICE_BYTES) {
        all = ex->in_expected >= len ? MIN(ex->in_expected, all) : all;
        (void)strbuf_reserve(&ex->in, MAX(all, len) - ex->in.len);
    }
}

void exchange_input(struct exchange *ex, struct bytes b)
{
    count_piece(ex);
    if (ex->done || ex->service == NULL) {
        return;
    }
    if (ex->in.len == 0) {
        to_tail(ex);
    }
    reserve_rest(ex, b.len);
    strbuf_append_bytes(&ex->in, b);
    exchange_count(ex);
    ex->service->input(ex);
}

void exchange_input_part(struct exchange *ex, struct bytes b, bool is_partial)
{
    if (b.len != 0 || ex->in_partial != is_partial) {
        ex->in_partial = is_partial;
        exchange_input(ex, b);
    }
}

void exchange_input_end(struct exchange *ex)
{
    ex->in_done = true;
    if (!ex->done && ex->service != NULL) {
        ex->service->input(ex);
    }
}

void exchange_take(struct exchange *ex, size_t n)
{
    decree_assert(n <= ex->in.len);
    if (n != 0 && n < ex->in.len) {
        memmove(ex->in.data, ex->in.data + n, ex->in.len - n);
    }
    set_in_len(ex, ex->in.len - n);
}

/* The request is not complete in time. After the last byte rpc.c uses the deadline for the call's
 * own timeout. */
static void on_deadline(struct deadline *d)
{
    struct exchange *ex = container_of(d, struct exchange, deadline);

    if (ex->done) {
        /* The client does not end its request, or it does not read the response. */
        ex->transport->abort(ex);
        return;
    }
    if (ex->service != NULL && ex->service->expired != NULL && ex->service->expired(ex)) {
        return;
    }
    log_info("ends a request which was not complete in time peer=%s limit_ms=%d", ex->conn->peer,
        ex->service != NULL ? BODY_TIMEOUT_MS : HEADER_TIMEOUT_MS);
    ex->transport->abort(ex);
}

/* ---- response ---- */

void exchange_respond(struct exchange *ex, int status, const char *content_type)
{
    decree_assert(!ex->responded);
    ex->responded = true;
    ex->status = status;
    ex->content_type_out = content_type;
    ex->transport->respond(ex);
}

void exchange_doubt(struct exchange *ex)
{
    list_del(&ex->guarded);
    list_add_tail(&ex->api->doubted, &ex->guarded);
}

/* From now on the client has a fixed time to read WRITE_STALL_BYTES of the response. An open stream
 * uses `stall`, because `deadline` times the messages from its client. */
static void arm_stall(struct exchange *ex)
{
    struct api *api = ex->api;

    ex->out_pulled = 0;
    if (ex->done) {
        deadline_drop(&ex->stall);
        deadline_set(&api->deadlines, &ex->deadline, WRITE_STALL_MS);
    } else {
        deadline_set(&api->deadlines, &ex->stall, api->options.stream_stall_ms);
    }
}

static void on_stream_stall(struct deadline *d)
{
    struct exchange *ex = container_of(d, struct exchange, stall);

    if (!ex->done && ex->out.bytes > 0) { /* an abort, or a loss of rights, may have come first */
        log_info("ends a stream which its client does not read peer=%s limit_ms=%u", ex->conn->peer,
            ex->api->options.stream_stall_ms);
        exchange_lose(ex);
    }
}

void exchange_wake(struct exchange *ex)
{
    if (!ex->done && ex->out.bytes > 0 && list_empty(&ex->stall.link)) {
        arm_stall(ex);
    }
    exchange_count(ex);
    ex->transport->wake(ex);
}

bool exchange_can_pull(struct exchange *ex)
{
    if (ex->out.n_estimates == 0) {
        return true;
    }
    ex->conn->turn_write = WRITE_TURN_BYTES; /* conn_flush comes back in the next iteration */
    ex->conn->has_escaped = true;
    conn_mark_dirty(ex->conn);
    (void)segq_measure(&ex->out);
    return false;
}

void exchange_pull(struct exchange *ex, size_t n)
{
    size_t coded = segq_move(&ex->conn->out, &ex->out, n);

    if (coded != 0 && ex->service == &v2_service) { /* its escapes take longer than their write */
        ex->conn->turn_write += 2 * coded;
        ex->conn->has_escaped = true;
    }
}

static void set_done(struct exchange *ex)
{
    ex->done = true;
    arm_stall(ex);
    set_in_len(ex, 0);
}

void exchange_done(struct exchange *ex)
{
    decree_assert(!ex->done && ex->responded);
    set_done(ex);
    exchange_wake(ex);
}

void exchange_page(struct exchange *ex, int status, const char *content_type, struct bytes body)
{
    segq_append(&ex->out, body.data, body.len);
    exchange_count(ex);
    set_done(ex);
    exchange_respond(ex, status, content_type);
}

void exchange_pulled(struct exchange *ex, size_t n)
{
    exchange_count(ex);
    if (ex->is_watch && ex->out.bytes == 0) {
        segq_deinit(&ex->out); /* the next event may come in a month */
    }
    ex->out_pulled += n;
    if (!ex->done && ex->out.bytes == 0) {
        deadline_drop(&ex->stall);
    } else if (ex->out_pulled >= WRITE_STALL_BYTES) {
        arm_stall(ex);
    }
    if (!ex->done && ex->out.bytes <= WATCH_OUTPUT_LOW && ex->service->drained != NULL) {
        ex->service->drained(ex);
    }
}
