/* Requests and responses, independent of the version of HTTP.
 *
 * An exchange counts what it holds in the budgets of its connection. If a budget is short, the
 * newest exchange of the largest connection ends. */
#include "exchange.h"

#include "http_server.h"

struct kept_header {
    struct kept_header *next;
    const char *name;
    struct bytes value;
};

enum { ARENA_KEEP_MAX = 8 * 1024, IN_KEEP_MAX = 4 * 1024 };

static void on_deadline(struct deadline *d);
static void on_stream_stall(struct deadline *d);

/* Clears everything except the memory, which is used again. */
static void exchange_reset(struct exchange *ex)
{
    struct arena arena = ex->arena;
    struct strbuf in = ex->in;
    struct segq out = ex->out;

    memset(ex, 0, sizeof(*ex));
    ex->arena = arena;
    ex->in = in;
    ex->out = out;
    list_init(&ex->link);
    list_init(&ex->guarded);
    list_init(&ex->h2.throttled);
    list_init(&ex->memory.backlog_link);
    list_init(&ex->intake.link);
    list_init(&ex->intake.paused);
    deadline_init(&ex->deadline, on_deadline);
    deadline_init(&ex->stall, on_stream_stall);
}

struct exchange *exchange_new(struct conn *conn, const struct transport *transport)
{
    struct http_server *server = conn->server;
    struct exchange *ex;

    if (!list_empty(&server->pool)) {
        ex = list_entry(server->pool.next, struct exchange, link);
        list_del(&ex->link);
        server->n_pool--;
    } else {
        ex = xcalloc(1, sizeof(*ex));
        exchange_reset(ex);
        arena_init(&ex->arena, server->config.arena_bytes_max);
    }
    ex->conn = conn;
    ex->server = server;
    ex->transport = transport;
    exchange_own(ex, STREAM_OWN_BYTES);
    server->n_exchanges++;
    conn->turn_requests++;
    list_add_tail(&conn->exchanges, &ex->link);
    return ex;
}

void exchange_own(struct exchange *ex, size_t bytes)
{
    budget_resize(ex->server->budgets, ex->conn->budget_id, BUDGET_STREAMS, 0, bytes);
    ex->memory.own += bytes;
}

void exchange_hold_place(struct exchange *ex, enum budget kind, bool holds)
{
    unsigned bit = 1u << kind, places = ex->memory.places;

    budget_resize(ex->server->budgets, ex->conn->budget_id, kind, (places & bit) != 0, holds);
    ex->memory.places = holds ? places | bit : places & ~bit;
}

void exchange_count(struct exchange *ex)
{
    struct conn *c = ex->conn;
    size_t in = ex->in.len;
    size_t out = ex->out.held + ex->memory.service;

    conn_hold(c, &c->room.bodies, ex->memory.in, in);
    ex->memory.in = in;
    if (ex->server->room.oversized != ex) {
        conn_hold(c, ex->is_watch ? &c->room.events : &c->room.replies, ex->memory.out, out);
    }
    ex->memory.out = out;
}

bool exchange_take_oversized(struct exchange *ex)
{
    struct conn *c = ex->conn;

    if (ex->server->room.oversized == NULL) {
        conn_hold(c, ex->is_watch ? &c->room.events : &c->room.replies, ex->memory.out, 0);
        ex->server->room.oversized = ex;
    }
    return ex->server->room.oversized == ex;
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
    budget_resize(ex->server->budgets, ex->conn->budget_id, BUDGET_STREAMS, ex->memory.own, 0);
    ex->memory.own = 0;
}

static void destroy(struct exchange *ex)
{
    arena_deinit(&ex->arena);
    strbuf_deinit(&ex->in);
    segq_deinit(&ex->out);
    free(ex);
}

void exchange_free_pool(struct deadline *pool_end)
{
    struct http_server *server = container_of(pool_end, struct http_server, pool_end);

    list_for_each_safe (it, &server->pool) {
        destroy(list_entry(it, struct exchange, link));
    }
    list_init(&server->pool);
    server->n_pool = 0;
}

void exchange_free(struct exchange *ex)
{
    struct http_server *server = ex->server;

    if (ex->service != NULL) {
        ex->service->gone(ex);
    }
    intake_release(ex);
    free(ex->state);
    free(ex->login.user);
    deadline_drop(&ex->deadline);
    deadline_drop(&ex->stall);
    list_del(&ex->link);
    list_del(&ex->guarded);
    list_del(&ex->h2.throttled);
    list_del(&ex->memory.backlog_link);
    segq_clear(&ex->out);
    exchange_count(ex);
    set_in_len(ex, 0);
    give_back_own(ex);
    server->room.oversized = server->room.oversized != ex ? server->room.oversized : NULL;
    ex->conn->room.n_lost -= ex->memory.has_lost;
    server->n_exchanges--;
    if (server->n_pool >= REQUESTS_POOLED_MAX || server->state == HTTP_CLOSING) {
        destroy(ex);
        return;
    }
    arena_recycle(&ex->arena, ARENA_KEEP_MAX);
    exchange_reset(ex);
    list_add_head(&server->pool, &ex->link);
    server->n_pool++;
    if (list_empty(&server->pool_end.link)) {
        deadline_set(&server->deadlines, &server->pool_end, REQUESTS_POOLED_MS);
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
        return ex->memory.in + ex->memory.out != 0;
    case BUDGET_SNAPSHOTS:
    case BUDGET_PASSWORDS:
        return (ex->memory.places & 1u << kind) != 0;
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
    ex->conn->room.n_lost += !ex->memory.has_lost;
    ex->memory.has_lost = true;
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

void exchange_take_token(struct exchange *ex, struct bytes value)
{
    struct bytes bearer = BYTES_LITERAL("Bearer ");

    if (value.len >= bearer.len &&
        strncasecmp((const char *)value.data, (const char *)bearer.data, bearer.len) == 0) {
        value = bytes_make(value.data + bearer.len, value.len - bearer.len);
    }
    if (ex->login.token.len != 0 && !bytes_eq(ex->login.token, value)) {
        value = BYTES_LITERAL("two"); /* no valid token: nobody can tell which user is meant */
    }
    ex->login.token = arena_copy(&ex->arena, value);
}

void exchange_keep_header(struct exchange *ex, const char *name, struct bytes value)
{
    struct kept_header *h = arena_alloc(&ex->arena, sizeof(*h));

    decree_assert(h != NULL); /* HEADER_BYTES_MAX is far below the arena's limit */
    *h = (struct kept_header){
        ex->kept, name, value.len != 0 ? arena_copy(&ex->arena, value) : BYTES_LITERAL("")};
    ex->kept = h;
}

struct bytes exchange_kept_header(const struct exchange *ex, const char *name)
{
    for (const struct kept_header *h = ex->kept; h != NULL; h = h->next) {
        if (strcmp(h->name, name) == 0) {
            return h->value;
        }
    }
    return (struct bytes){0};
}

void exchange_forget_head(struct exchange *ex)
{
    ex->path = ex->query = ex->host = ex->content_type = ex->login.token = (struct bytes){0};
    ex->kept = NULL;
    arena_deinit(&ex->arena);
}

void exchange_header(struct exchange *ex, struct bytes name, struct bytes value)
{
    if (bytes_eq(name, BYTES_LITERAL(":method"))) {
        ex->verb = verb_of(value);
    } else if (bytes_eq(name, BYTES_LITERAL("content-type"))) {
        ex->content_type = arena_copy(&ex->arena, value);
    } else if (bytes_eq(name, BYTES_LITERAL(":authority")) ||
        bytes_eq(name, BYTES_LITERAL("host"))) {
        ex->host = arena_copy(&ex->arena, value);
    } else if (bytes_eq(name, BYTES_LITERAL("expect"))) {
        ex->expects_continue =
            value.len == 12 && strncasecmp((const char *)value.data, "100-continue", 12) == 0;
    } else {
        ex->server->config.hooks->header(ex, name, value);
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
    ex->is_grpc = ex->h2.stream_id != 0 && bytes_starts_with(ex->content_type, bytes_str(type)) &&
        (ex->content_type.len == strlen(type) ||
            strchr("+; ", ex->content_type.data[strlen(type)]) != NULL);
    deadline_set(&ex->server->deadlines, &ex->deadline, BODY_TIMEOUT_MS);
    ex->service = ex->server->config.hooks->route(ex);
    ex->state = xcalloc(1, ex->service->state_bytes);
    ex->begun_ns = uv_hrtime();
    if (ex->service->rights_changed != NULL) {
        list_add_tail(&ex->server->guarded, &ex->guarded);
    }
    ex->service->start(ex);
}

void exchange_input(struct exchange *ex, struct bytes b)
{
    if (ex->done || ex->service == NULL) {
        return;
    }
    if (ex->in.len == 0) {
        to_tail(ex);
    }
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

/* The request is not complete in time. After the last byte the service may use the deadline for the
 * call's own timeout. */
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

void exchange_recheck(struct exchange *ex)
{
    job_list_add(&ex->server->to_recheck, &ex->guarded);
}

/* From now on the client has a fixed time to read WRITE_STALL_BYTES of the response. An open stream
 * uses `stall`, because `deadline` times the messages from its client. */
static void arm_stall(struct exchange *ex)
{
    struct http_server *server = ex->server;

    ex->out_pulled = 0;
    if (ex->done) {
        deadline_drop(&ex->stall);
        deadline_set(&server->deadlines, &ex->deadline, WRITE_STALL_MS);
    } else {
        deadline_set(&server->deadlines, &ex->stall, server->config.stream_stall_ms);
    }
}

static void on_stream_stall(struct deadline *d)
{
    struct exchange *ex = container_of(d, struct exchange, stall);

    if (!ex->done && ex->out.bytes > 0) { /* an abort, or a loss of rights, may have come first */
        log_info("ends a stream which its client does not read peer=%s limit_ms=%u", ex->conn->peer,
            ex->server->config.stream_stall_ms);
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
