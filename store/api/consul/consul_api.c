/* The owner of Consul's requests (consul_request.h): it finds the caller, counts the memory, and
 * sends the reply. An attempt counts as one call in the share of its connection; a blocking query
 * that waits counts as none.
 *
 * The caller is the user of a token from ?token, X-Consul-Token or Authorization. Without such a
 * token the rules of v2 hold (login_basic.h). */
#include "consul_api.h"

#include <openssl/rand.h>

#include "audit.h"
#include "clock.h"
#include "consul_route.h"
#include "consul_sweep.h"
#include "consul_wait.h"
#include "digits.h"
#include "login_basic.h"

#define TOKEN_HEADER "x-consul-token"
#define NODE_HEADER "x-decree-node"

struct consul_api {
    struct service service;
    struct api_env *env;
    struct consul consul;
    struct consul_sweep *sweep; /* owned */
    struct deadline tick;
};

struct served {
    struct consul_request request;
    struct exchange *ex;
    struct login_state login;
    struct header headers[5];
    struct digits index, last_contact;
};

static struct served *served_of(struct consul_request *r)
{
    return container_of(r, struct served, request);
}

static struct consul_request *request_of(const struct exchange *ex)
{
    return &((struct served *)ex->state)->request;
}

static void enter_phase(struct exchange *ex, enum phase phase)
{
    if (ex->intake.phase != phase) {
        intake_set_phase(ex, phase);
    }
}

static void drop_reply(struct exchange *ex)
{
    segq_clear(&ex->out);
    ex->memory.service = 0;
    exchange_count(ex);
}

static void release(struct exchange *ex)
{
    consul_request_deinit(request_of(ex));
    login_release(ex);
    enter_phase(ex, PHASE_REPLYING);
    intake_release(ex);
}

/* ---- the caller ---- */

static int identify(struct served *s, struct consul_caller *ret)
{
    struct exchange *ex = s->ex;
    const struct auth *a = store_auth(ret->store);
    const char *param = consul_param(&s->request, "token");
    struct bytes named = param != NULL && param[0] != '\0' ? bytes_str(param)
                                                           : exchange_kept_header(ex, TOKEN_HEADER);
    struct bytes token = named.len != 0 ? named : ex->login.token;
    const char *user = token.len != 0 ? consul_token_user(a, token) : NULL;
    int rc;

    free(TAKE_PTR(ex->login.user)); /* its token may have ended since the last attempt */
    if (user != NULL) {
        ex->login.user = xstrdup(user);
        ret->by = (struct requester){.user = ex->login.user, .auth_revision = auth_revision(a)};
        return 0;
    }
    if (named.len != 0 && auth_is_enabled(a)) {
        return DECREE_EINVALID_TOKEN;
    }
    rc = login_identify_any(ex, &s->login, &ret->by);
    ret->is_guest = s->login.is_guest;
    return rc;
}

static void on_compared(void *data, const char *hash)
{
    if (login_basic_compared(data, hash)) {
        consul_again(request_of(data));
    } else {
        consul_fail(request_of(data), DECREE_EAUTH_FAILED);
    }
}

/* ---- the owner ---- */

static void again(struct consul_request *r)
{
    struct exchange *ex = served_of(r)->ex;
    struct consul_caller caller = {.store = r->consul->store};
    int rc = identify(served_of(r), &caller);

    deadline_drop(&ex->deadline);
    drop_reply(ex);
    enter_phase(ex, PHASE_CALLING);
    if (rc < 0) {
        consul_deny(r, rc);
    } else if (rc == 0) {
        consul_attempt(r, caller);
    } else if (!consul_catch_up(r)) {
        login_basic_compare(ex, on_compared);
    }
}

static bool take(struct consul_request *r)
{
    struct exchange *ex = served_of(r)->ex;
    size_t bytes = ex->out.bytes + consul_memory(r);

    if (bytes > LARGE_REPLY_BYTES_MAX) {
        consul_fail(r, DECREE_ETOO_LARGE);
        return false;
    }
    if (bytes > CONN_BYTES_LOW && !r->has_written && !room_take(ex, bytes)) {
        consul_attempt_end(r);
        consul_wait_end(r); /* its place goes to a request that has room */
        drop_reply(ex);
        room_postpone(ex, bytes, false);
        return false;
    }
    segq_append(&ex->out, r->out.text.data, r->out.text.len);
    strbuf_clear(&r->out.text);
    ex->memory.service = consul_memory(r);
    exchange_count(ex);
    return true;
}

static void begin_wait(struct consul_request *r, uint64_t ms)
{
    struct exchange *ex = served_of(r)->ex;

    drop_reply(ex);
    enter_phase(ex, PHASE_REPLYING);
    exchange_own(ex,
        consul_memory(r) + ex->arena.used + (size_t)CONSUL_WAIT_RANGES_MAX * WATCHER_STORE_BYTES);
    deadline_set(&ex->server->deadlines, &ex->deadline, ms);
}

static void add_header(struct served *s, const char *name, struct bytes value)
{
    decree_assert(s->ex->n_headers < ARRAY_SIZE(s->headers));
    s->headers[s->ex->n_headers++] = (struct header){bytes_str(name), value};
}

static void set_headers(struct served *s, const struct consul_reply *reply)
{
    struct store *store = api_store(s->ex);

    s->ex->headers = s->headers;
    s->ex->allow = reply->allow;
    add_header(s, "X-Content-Type-Options", BYTES_LITERAL("nosniff"));
    if (reply->location != NULL) {
        add_header(s, "Location", arena_copy(&s->ex->arena, bytes_str(reply->location)));
    }
    if (reply->index != 0) {
        add_header(s, "X-Consul-Index", digits_of(&s->index, (uint64_t)reply->index, 10));
        add_header(
            s, "X-Consul-Knownleader", bytes_str(store_has_leader(store) ? "true" : "false"));
        add_header(
            s, "X-Consul-Lastcontact", digits_of(&s->last_contact, store_leaderless_ms(store), 10));
    }
}

static void done(struct consul_request *r)
{
    struct exchange *ex = served_of(r)->ex;
    const struct consul_reply reply = r->reply;

    if (reply.status != 200) {
        segq_clear(&ex->out);
        segq_append(&ex->out, r->out.text.data, r->out.text.len);
    } else if (!take(r)) {
        return;
    }
    if (reply.code != 0) {
        audit_refusal(ex, reply.code, ex->path, (struct bytes){0});
    }
    set_headers(served_of(r), &reply);
    deadline_drop(&ex->deadline);
    release(ex);
    exchange_page(ex, reply.status, reply.content_type, (struct bytes){0});
}

/* ---- the service ---- */

static void start(struct exchange *ex)
{
    static const struct consul_owner owner = {
        .again = again, .take = take, .wait = begin_wait, .done = done};
    struct served *s = ex->state;
    struct consul_request *r = &s->request;

    s->ex = ex;
    consul_request_init(r, &container_of(ex->service, struct consul_api, service)->consul, &owner);
    r->connection = ex->conn;
    r->host = budget_owner(ex->server->budgets, ex->conn->budget_id);
    r->verb = ex->verb != VERB_OTHER ? http_verb_names[ex->verb] : "of this request";
    r->node = exchange_kept_header(ex, NODE_HEADER);
    ex->needs_whole_body = true;
    ex->conn->login.has_password = ex->conn->login.has_password || ex->login.token.len != 0;
    exchange_own(ex, sizeof(*s));
}

static void resume(struct exchange *ex)
{
    struct consul_request *r = request_of(ex);

    if (r->handler != NULL) {
        again(r);
    } else {
        r->body = strbuf_bytes(&ex->in);
        consul_request_start(r, ex->path, ex->query);
    }
}

static void input(struct exchange *ex)
{
    size_t bytes_max = MAX(api_options(ex)->request_bytes_max, (size_t)REQUEST_BYTES_MAX);

    if (ex->in.len > bytes_max) {
        consul_error(request_of(ex), 413, "Request body too large, max size: %zu bytes", bytes_max);
    } else if (ex->in_done && ex->intake.phase == PHASE_RECEIVING) {
        ex->intake.call_bytes = ex->in.len;
        deadline_drop(&ex->deadline); /* the store limits the time of each call */
        if (intake_admits_request(ex)) {
            resume(ex);
        }
    }
}

static bool expired(struct exchange *ex)
{
    consul_wake(request_of(ex));
    return ex->in_done;
}

static void overloaded(struct exchange *ex)
{
    struct consul_request *r = request_of(ex);

    consul_fail(r, r->has_written ? DECREE_EREPLY_DROPPED : DECREE_ETOO_MANY_REQUESTS);
}

static void stop(struct exchange *ex)
{
    consul_wake(request_of(ex));
}

static void gone(struct exchange *ex)
{
    release(ex);
    if (ex->login.token.len != 0) {
        explicit_bzero((void *)ex->login.token.data, ex->login.token.len);
    }
}

/* ---- the API ---- */

void consul_api_take_header(struct exchange *ex, struct bytes name, struct bytes value)
{
    if (bytes_is(name, TOKEN_HEADER)) {
        exchange_keep_header(ex, TOKEN_HEADER, value);
    } else if (bytes_is(name, NODE_HEADER)) {
        exchange_keep_header(ex, NODE_HEADER, value);
    }
}

struct service *consul_api_route(struct consul_api *api, const struct exchange *ex)
{
    bool is_known = api != NULL && bytes_starts_with(ex->path, BYTES_LITERAL(CONSUL_PATH));

    return is_known && !ex->is_websocket ? &api->service : NULL;
}

static void on_tick(struct deadline *tick)
{
    struct consul_api *api = container_of(tick, struct consul_api, tick);

    deadline_set(&api->env->http.deadlines, tick, CONSUL_TICK_MS);
    consul_sweep_tick(api->sweep, clock_wall_ms());
    consul_waits_tick(&api->consul);
}

static void fill_randomly(void *out, size_t n)
{
    if (RAND_bytes(out, (int)n) != 1) {
        decree_fatal("OpenSSL has no random numbers");
    }
}

struct consul_api *consul_api_new(struct api_env *env)
{
    struct consul_api *api;

    if (env->options.consul_datacenter == NULL) {
        return NULL;
    }
    api = xcalloc(1, sizeof(*api));
    api->env = env;
    api->service = (struct service){.state_bytes = sizeof(struct served),
        .start = start,
        .input = input,
        .resume = resume,
        .expired = expired,
        .overloaded = overloaded,
        .stop = stop,
        .gone = gone};
    api->consul = (struct consul){.store = env->store,
        .datacenter = env->options.consul_datacenter,
        .random = fill_randomly,
        .request_bytes_max = env->options.request_bytes_max};
    consul_init(&api->consul, &env->http.jobs);
    api->sweep = consul_sweep_new(&api->consul);
    deadline_init(&api->tick, on_tick);
    deadline_set(&env->http.deadlines, &api->tick, CONSUL_TICK_MS);
    return api;
}

struct consul_api *consul_api_free(struct consul_api *api)
{
    if (api != NULL) {
        deadline_drop(&api->tick);
        consul_sweep_free(api->sweep);
        consul_deinit(&api->consul);
        free(api);
    }
    return NULL;
}
