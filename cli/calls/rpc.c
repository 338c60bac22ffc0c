/* Each call starts a request of the v3 client and runs a private loop until its answer is there. */
#include "rpc.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/signalfd.h>

#include "clock.h"
#include "grpc.h"
#include "plan_keys.h"
#include "replace.h"
#include "rpc_state.h"
#include "tunnel.h"

/* A longer reply is not for printing. */
#define REPLY_BYTES_MAX ((size_t)1 << 30)

/* A healthy member tells its status at once, a dead member never does, and a person waits. */
enum { STATUS_TIMEOUT_MS = 2000 };

struct rpc_stream {
    struct rpc *rpc;
    struct v3_request *request; /* NULL when the stream is over */
    json_t *results;            /* owned; those that have come */
    size_t n_taken;             /* how many of them the caller has */
    char *endpoint;             /* owned */
    struct rpc_answer end;
};

static int new_client(struct rpc *c, const char *endpoints, uint64_t timeout_ms,
    struct v3_client **ret, struct err *reterr)
{
    struct v3_options options = c->options;
    int r;

    options.endpoints = endpoints;
    options.timeout_ms = timeout_ms;
    r = v3_client_new(&c->loop, &options, ret, reterr);
    if (r == 0) {
        *v3_client_fence(*ret) = (struct fence){.key = PLAN_FENCE, .value = ""};
    }
    return r;
}

int rpc_new(const struct v3_options *options, struct rpc **ret, struct err *reterr)
{
    struct rpc *c = xcalloc(1, sizeof(*c));
    int r;

    /* libcurl prepares OpenSSL for TLS, which few requests need. Reading its configuration file and
     * cleaning up at the exit would take longer than the request. */
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT, NULL);
    if (uv_loop_init(&c->loop) < 0) {
        decree_fatal("no event loop can be made");
    }
    c->options = (struct v3_options){.reply_bytes_max = REPLY_BYTES_MAX,
        .separator = "\n  ",
        .timeout_ms = options->timeout_ms,
        .debug = options->debug,
        .shares_connection = options->shares_connection,
        .is_direct = options->is_direct,
        .token = options->token,
        .tls = options->tls};
    c->endpoints = xstrdup(options->endpoints);
    c->signal_fd = -1;
    r = new_client(c, options->endpoints, options->timeout_ms, &c->client, reterr);
    if (r < 0) {
        rpc_free(c);
        return r;
    }
    *ret = c;
    return 0;
}

static void forget_login(struct rpc *c)
{
    if (c->password != NULL) {
        explicit_bzero(c->password, strlen(c->password));
    }
    free(c->password);
    free(c->user);
}

struct rpc *rpc_free(struct rpc *c)
{
    if (c != NULL) {
        rpc_drop_ahead(c);
        for (size_t i = 0; i < c->n_members; i++) {
            v3_client_free(c->members[i].client);
            free(c->members[i].url);
        }
        free(c->members);
        v3_client_free(c->client);
        (void)uv_run(&c->loop, UV_RUN_DEFAULT); /* closes its handles */
        (void)uv_loop_close(&c->loop);
        cleanup_close_(&c->signal_fd);
        forget_login(c);
        free(c->endpoints);
        free(c);
    }
    return NULL;
}

void rpc_set_token(struct rpc *c, const char *token)
{
    c->options.token = token;
    v3_client_set_token(c->client, token);
}

void rpc_set_login(struct rpc *c, const char *user, const char *password, bool is_optional)
{
    forget_login(c);
    c->options.user = c->user = user != NULL ? xstrdup(user) : NULL;
    c->options.password = c->password = user != NULL ? xstrdup(password) : NULL;
    c->options.is_login_optional = is_optional;
    v3_client_set_login(c->client, c->user, c->password, is_optional);
    for (size_t i = 0; i < c->n_members; i++) {
        v3_client_set_login(c->members[i].client, c->user, c->password, is_optional);
    }
}

void rpc_set_etcd(struct rpc *c)
{
    c->is_etcd = true;
}

bool rpc_is_etcd(const struct rpc *c)
{
    return c->is_etcd;
}

void rpc_guard_token(struct rpc *c)
{
    const char *token = c->options.token;
    const bool can_renew = c->user != NULL && !c->options.is_login_optional;

    /* A JWT has two dots, and etcd's simple token has one. */
    c->has_kept_jwt = !can_renew && token != NULL && strchr(token, '.') != strrchr(token, '.');
}

void rpc_set_foreign(struct rpc *c)
{
    c->is_foreign = true;
}

bool rpc_has_answer(const struct rpc *c)
{
    return c->has_answer;
}

uv_loop_t *rpc_loop(struct rpc *c)
{
    return &c->loop;
}

struct v3_client *rpc_client(struct rpc *c)
{
    return c->client;
}

struct v3_client *rpc_new_client(struct rpc *c, uint64_t timeout_ms)
{
    _cleanup_err_ struct err e = {0};
    struct v3_client *client;

    if (new_client(c, c->endpoints, timeout_ms, &client, &e) < 0) {
        decree_fatal("%s", e.text); /* rpc_new has accepted the same options */
    }
    v3_client_start_at(client, v3_client_position(c->client));
    return client;
}

/* ---- waiting ---- */

void rpc_catch_interrupts(struct rpc *c)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
    struct sigaction before;
    sigset_t set;

    if (c->signal_fd >= 0) {
        return;
    }
    (void)sigemptyset(&set);
    for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
        /* A blocked signal is queued even if it is ignored. Do not block a signal that nohup
         * ignores for us. */
        if (sigaction(signals[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN) {
            (void)sigaddset(&set, signals[i]);
        }
    }
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    c->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    if (c->signal_fd < 0) {
        decree_fatal("signalfd: %s", strerror(errno));
    }
}

void rpc_defer_interrupts(struct rpc *c, bool defers)
{
    c->defers_interrupts = defers;
}

/* Nobody reads the signal, so all later waits end too. */
int rpc_pause(const struct rpc *c, int wait_ms)
{
    struct pollfd p = {.fd = c->signal_fd, .events = POLLIN};

    return poll(&p, 1, wait_ms) > 0 ? RPC_INTERRUPTED : 0;
}

int rpc_wait_loop(struct rpc *c, int fd, int wait_ms)
{
    struct pollfd fds[] = {
        {.fd = fd, .events = POLLIN}, {.fd = uv_backend_fd(&c->loop), .events = POLLIN}};
    int due_ms;

    uv_update_time(&c->loop);
    due_ms = uv_loop_alive(&c->loop) ? uv_backend_timeout(&c->loop) : -1;
    /* As an unsigned number, -1 is the longest time. */
    (void)poll(fds, 2, (int)MIN((unsigned)due_ms, (unsigned)wait_ms));
    (void)uv_run(&c->loop, UV_RUN_NOWAIT);
    return fds[0].revents != 0 ? RPC_INTERRUPTED : 0;
}

void rpc_turn(struct rpc *c, int fd)
{
    (void)rpc_wait_loop(c, fd, -1);
}

int rpc_sleep(struct rpc *c, int wait_ms)
{
    uint64_t now_ms = clock_boot_ms(), until_ms = now_ms + (uint64_t)wait_ms;
    int r = 0;

    for (; r == 0 && now_ms < until_ms; now_ms = clock_boot_ms()) {
        r = rpc_wait_loop(c, c->signal_fd, (int)(until_ms - now_ms));
    }
    return r;
}

int rpc_idle(struct rpc *c, int wait_ms)
{
    rpc_drop_ahead(c);
    return rpc_sleep(c, wait_ms);
}

/* ---- the end of a request ---- */

char *rpc_plain_error(const char *text)
{
    return text_replace(text, "etcdserver: ", "");
}

/* Says what happened and what to do now. */
static void explain(const struct v3_reply *reply, struct rpc_answer *a)
{
    _cleanup_free_ char *error = rpc_plain_error(reply->error);
    const char *before = "", *after = "";

    if (reply->outcome != V3_UNREACHABLE || a->is_foreign) {
        /* the server's own words */
    } else if (reply->maybe_done && !v3_kind_repeats(a->kind)) {
        after =
            " (the write may have been done all the same: look before you repeat it; decree status "
            "shows whether there is a leader)";
    } else if (strchr(reply->error, '\n') != NULL) {
        before = "none of the endpoints can serve this:\n  ";
    } else if (reply->maybe_done && !reply->answered) {
        after = "; decree status shows whether there is a leader";
    } else if (!reply->answered) {
        before = "no decreed answers at ";
        after = tunnel_is_used() || a->was_reached ? "" : "; is it running? Start decreed, name it with --endpoints, or run decree login";
    }
    err_set(&a->error, (int)reply->outcome, "%s%s%s", before, error, after);
    a->error.cause = reply->code;
}

void rpc_explain_lack(struct rpc_answer *a, int cause)
{
    a->is_lost = false;
    err_set(&a->error, V3_REFUSED, "%s",
        a->lack->text != NULL ? a->lack->text : "etcd has no such call");
    a->error.cause = cause;
}

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct rpc_answer *a = data;

    a->done = true;
    a->is_answered = reply->answered;
    a->is_lost = reply->outcome == V3_UNREACHABLE && !reply->is_unserved;
    a->reply = json_incref(reply->body);
    a->may_be_written = reply->maybe_done && !v3_kind_repeats(a->kind);
    if (reply->outcome != V3_OK) {
        explain(reply, a);
    }
}

static void rpc_answer_deinit(struct rpc_answer *a)
{
    json_decref(a->reply);
    err_clear(&a->error);
}

static int outcome_of(const struct rpc_answer *a, struct err *reterr)
{
    return a->error.code != 0 ? err_copy(reterr, &a->error) : V3_OK;
}

/* ---- requests ---- */

static bool changes_rights(const char *path)
{
    static const char *const changes[] = {"/auth/role/add", "/auth/role/grant", "/auth/role/revoke",
        "/auth/role/delete", "/auth/user/add", "/auth/user/grant", "/auth/user/revoke",
        "/auth/user/delete"};

    return names_find(changes, ARRAY_SIZE(changes), path) >= 0;
}

void rpc_request_repeat(struct rpc_request *q)
{
    struct rpc *c = q->rpc;

    rpc_answer_deinit(&q->answer);
    q->answer = (struct rpc_answer){.kind = q->answer.kind, .is_foreign = c->is_foreign,
        .lack = etcd_lack_of(q->path), .was_reached = c->outlast_ms != 0};
    if (c->is_etcd && q->answer.lack != NULL) {
        q->answer.done = true;
        rpc_explain_lack(&q->answer, q->answer.lack->cause);
        return;
    }
    if (c->has_kept_jwt && changes_rights(q->path)) {
        q->answer.done = true;
        err_set(&q->answer.error, V3_REFUSED,
            "this command must change a role, and etcd would then end the JWT that decree login has "
            "kept. Add --user root, or use a certificate");
        return;
    }
    q->sent_ms = clock_boot_ms();
    q->attempt =
        v3_post(c->client, q->answer.kind, q->path, json_incref(q->body), on_reply, &q->answer);
}

struct rpc_request *rpc_start(
    struct rpc *c, enum v3_kind kind, const char *path, json_t *request_consume)
{
    struct rpc_request *q = xmalloc(sizeof(*q));

    if (c->n_ahead > 0 && read_ahead_is_write(path, request_consume)) {
        rpc_drop_ahead(c);
    }
    c->has_called = true;
    *q = (struct rpc_request){.rpc = c, .path = path, .body = request_consume, .answer.kind = kind};
    rpc_request_repeat(q);
    return q;
}

struct rpc_request *rpc_request_free(struct rpc_request *q)
{
    if (q != NULL) {
        v3_cancel(q->answer.done ? NULL : q->attempt);
        rpc_answer_deinit(&q->answer);
        json_decref(q->body);
        free(q);
    }
    return NULL;
}

void rpc_drop_ahead(struct rpc *c)
{
    for (size_t i = 0; i < c->n_ahead; i++) {
        rpc_request_free(c->ahead[i]);
    }
    free(TAKE_PTR(c->ahead));
    json_decref(TAKE_PTR(c->known));
    c->n_ahead = c->n_settled = 0;
}

void rpc_prefer_grpc(struct rpc *c, bool is_on)
{
    v3_client_prefer_grpc(c->client, is_on);
}

const char *rpc_endpoint(const struct rpc *c)
{
    return v3_client_endpoint(c->client);
}

const char *rpc_endpoints(const struct rpc *c)
{
    return c->endpoints;
}

void rpc_start_at(struct rpc *c, size_t endpoint)
{
    rpc_drop_ahead(c);
    v3_client_start_at(c->client, endpoint);
}

static struct v3_client *client_of_member(
    struct rpc *c, const char *url, uint64_t timeout_ms, struct err *reterr)
{
    struct v3_client *client = NULL;

    for (size_t i = 0; i < c->n_members; i++) {
        if (strcmp(c->members[i].url, url) == 0 && c->members[i].timeout_ms == timeout_ms) {
            v3_client_set_token(c->members[i].client, c->options.token);
            return c->members[i].client;
        }
    }
    if (new_client(c, url, timeout_ms, &client, reterr) == 0) {
        LIST_ADD(c->members, c->n_members) = (struct rpc_member){xstrdup(url), timeout_ms, client};
    }
    return client;
}

struct probe {
    struct v3_request *request;
    json_t *row;
    uint64_t sent_ns; /* 0: the request has ended */
};

static void on_status(void *data, const struct v3_reply *reply)
{
    struct probe *p = data;

    json_object_set_new(p->row, "took_ms", json_real((double)(clock_boot_ns() - p->sent_ns) / 1e6));
    json_object_update_new(
        p->row, json_pack("{s:O*, s:s*}", "status", reply->body, "error", reply->reason));
    if (reply->grpc_code == GRPC_PERMISSION_DENIED) {
        (void)json_object_set_new(p->row, "denied", json_true());
    }
    p->sent_ns = 0;
}

static json_t *ask_each(
    struct rpc *c, const char *path, const json_t *body, const json_t *urls, uint64_t timeout_ms)
{
    _cleanup_free_ struct probe *probes = xcalloc(json_array_size(urls) + 1, sizeof(*probes));
    json_t *rows = json_array();

    timeout_ms = timeout_ms != 0 ? timeout_ms : STATUS_TIMEOUT_MS;
    v3_for_each (url, urls) {
        struct probe *p = &probes[json_array_size(rows)];
        _cleanup_err_ struct err e = {0};
        struct v3_client *client = client_of_member(c, json_string_value(url), timeout_ms, &e);

        *p = (struct probe){.row = json_pack("{s:O}", "endpoint", url), .sent_ns = clock_boot_ns()};
        json_array_append_new(rows, p->row);
        if (client != NULL) {
            p->request = v3_post(client, V3_READ, path, json_deep_copy(body), on_status, p);
        } else {
            on_status(p, &(struct v3_reply){.reason = e.text});
        }
    }
    for (struct probe *p = probes; p->row != NULL; p++) {
        while (p->sent_ns != 0 && rpc_wait_loop(c, c->signal_fd, -1) == 0) {}
        v3_cancel(p->sent_ns != 0 ? p->request : NULL);
    }
    return rows;
}

json_t *rpc_ask_each(struct rpc *c, const char *path, const json_t *urls, uint64_t timeout_ms)
{
    json_auto_t *body = json_object();

    return ask_each(c, path, body, urls, timeout_ms);
}

/* Some releases of etcd tell their status only to root. But each answers a read, also with a
 * denial, only after a majority has confirmed its leader. */
json_t *rpc_statuses(struct rpc *c, const json_t *urls, uint64_t timeout_ms)
{
    json_t *rows = rpc_ask_each(c, "/maintenance/status", urls, timeout_ms);
    json_auto_t *read = json_pack("{s:o}", "key", v3_from_bytes(BYTES_LITERAL("_decree/")));
    json_auto_t *denied = json_array(), *their_urls = json_array(), *answers = NULL;

    v3_for_each (row, rows) {
        if (v3_bool(row, "denied")) {
            (void)json_array_append(denied, row);
            (void)json_array_append(their_urls, json_object_get(row, "endpoint"));
        }
    }
    answers = ask_each(c, "/kv/range", read, their_urls, timeout_ms);
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_t *answer = json_array_get(answers, i);
        const bool has_leader =
            json_object_get(answer, "status") != NULL || v3_bool(answer, "denied");

        (void)json_object_set_new(
            json_array_get(denied, i), "has_leader", json_boolean(has_leader));
    }
    return rows;
}

/* ---- streams ---- */

static void on_result(void *data, json_t *result)
{
    (void)json_array_append(((struct rpc_stream *)data)->results, result);
}

static void on_stream_end(void *data, const struct v3_reply *reply)
{
    struct rpc_stream *s = data;

    s->request = NULL;
    on_reply(&s->end, reply);
}

int rpc_stream_open(struct rpc *c, const char *path, json_t *request_consume,
    struct rpc_stream **ret, struct err *reterr)
{
    struct rpc_stream *s = xcalloc(1, sizeof(*s));
    int r = 0;

    rpc_drop_ahead(c);
    s->rpc = c;
    s->results = json_array();
    s->request = v3_post_stream(c->client, path, request_consume, on_result, on_stream_end, s);
    while (json_array_size(s->results) == 0 && !s->end.done && r == 0) {
        r = rpc_wait_loop(c, c->signal_fd, -1);
    }
    if (json_array_size(s->results) == 0) {
        r = s->end.done ? outcome_of(&s->end, reterr) : err_set(reterr, r, "interrupted");
        rpc_stream_free(s);
        return r;
    }
    s->endpoint = xstrdup(v3_client_endpoint(c->client));
    *ret = s;
    return 0;
}

int rpc_stream_next(struct rpc_stream *s, int wait_ms, json_t **ret, struct err *reterr)
{
    uint64_t deadline = wait_ms < 0 ? UINT64_MAX : clock_boot_ms() + (uint64_t)wait_ms;

    rpc_drop_ahead(s->rpc);
    for (;;) {
        uint64_t now = clock_boot_ms();

        /* Check before each result, since the stream may never pause. */
        if (rpc_pause(s->rpc, 0) != 0) {
            return err_set(reterr, RPC_INTERRUPTED, "interrupted");
        }
        if (s->n_taken < json_array_size(s->results)) {
            *ret = json_incref(json_array_get(s->results, s->n_taken++));
            return V3_OK;
        }
        if (s->end.done) {
            return outcome_of(&s->end, reterr);
        }
        if (now >= deadline) {
            return err_set(reterr, V3_UNREACHABLE, "%s: nothing came in time", s->endpoint);
        }
        /* The loop runs only here, so a fast server waits for the kernel's buffers and does not
         * fill our memory. */
        (void)json_array_clear(s->results);
        s->n_taken = 0;
        (void)rpc_wait_loop(s->rpc, s->rpc->signal_fd, wait_ms < 0 ? -1 : (int)(deadline - now));
    }
}

const char *rpc_stream_endpoint(const struct rpc_stream *s)
{
    return s->endpoint;
}

struct rpc_stream *rpc_stream_free(struct rpc_stream *s)
{
    if (s != NULL) {
        v3_cancel(s->request);
        json_decref(s->results);
        rpc_answer_deinit(&s->end);
        free(s->endpoint);
        free(s);
    }
    return NULL;
}
