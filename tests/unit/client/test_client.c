/* The rules for choosing an endpoint, with two servers on the same loop. Their answers are fixed
 * texts. */
#include "unit.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "grpc.h"
#include "v3.h"

/* ---- the servers ---- */

/* Beside these a server says "STATUS BODY", or "stream LINES", after which the connection stays
 * open. */
static const char DOWN[] = "nobody listens";
static const char DROP[] = "closes the connection when the request has come";
static const char SILENT[] = "never answers";

#define ERROR(text, code) "{\"error\":\"" text "\",\"message\":\"" text "\",\"code\":" code "}"
#define NO_LEADER "503 " ERROR("etcdserver: no leader", "14")
#define UNHEALTHY                                                                                  \
    "503 {\"error\":\"etcdserver: unhealthy cluster\","                                            \
    "\"message\":\"etcdserver: unhealthy cluster; start m2\",\"code\":14}"
#define TIMED_OUT "503 " ERROR("etcdserver: request timed out", "14")
#define LEARNER "503 " ERROR("etcdserver: rpc not supported for learner", "14")
#define COMPACTED "400 " ERROR("etcdserver: mvcc: required revision has been compacted", "11")
#define CREATED "stream {\"result\":{\"created\":true}}\n"

struct server {
    uv_tcp_t listener;
    char url[40];
    const char *answer;
    unsigned connections, requests;
};

struct connection {
    uv_tcp_t tcp;
    struct server *server;
    char in[4096];
    size_t len;
};

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

static void on_room(uv_handle_t *handle, size_t size _unused_, uv_buf_t *buf)
{
    struct connection *c = handle->data;

    *buf = uv_buf_init(c->in + c->len, (unsigned)(sizeof(c->in) - c->len));
}

static void answer(struct connection *c)
{
    const char *text = c->server->answer;
    const char *body = strchr(text, ' ') + 1;
    _cleanup_free_ char *all = strncmp(text, "stream", 6) == 0
        ? xasprintf("HTTP/1.1 200 OK\r\n\r\n%s", body)
        : xasprintf("HTTP/1.1 %.3s X\r\nContent-Length: %zu\r\n\r\n%s", text, strlen(body), body);
    uv_buf_t out = uv_buf_init(all, (unsigned)strlen(all));

    assert_int_equal(uv_try_write((uv_stream_t *)&c->tcp, &out, 1), strlen(all));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf _unused_)
{
    struct connection *c = stream->data;

    c->len += n > 0 ? (size_t)n : 0;
    if (bytes_starts_with(bytes_make(c->in, c->len), BYTES_LITERAL("PRI"))) {
        n = UV_EOF; /* no HTTP/2 here */
    }
    if (n >= 0 && (c->len == 0 || c->in[c->len - 1] != '}')) {
        return; /* the rest of the request is on its way */
    }
    c->server->requests += n >= 0;
    c->len = 0;
    if (n < 0 || c->server->answer == DROP) {
        uv_close((uv_handle_t *)stream, on_closed);
    } else if (c->server->answer != SILENT) {
        answer(c);
    }
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct connection *c = xcalloc(1, sizeof(*c));

    assert_int_equal(status, 0);
    c->server = listener->data;
    c->server->connections++;
    (void)uv_tcp_init(listener->loop, &c->tcp);
    c->tcp.data = c;
    assert_int_equal(uv_accept(listener, (uv_stream_t *)&c->tcp), 0);
    (void)uv_read_start((uv_stream_t *)&c->tcp, on_room, on_read);
}

struct world {
    uv_loop_t loop;
    struct server servers[2];
    struct v3_client *client;
};

static void server_start(struct server *s, uv_loop_t *loop, const char *says)
{
    struct sockaddr_in address;
    int len = sizeof(address);

    s->answer = says;
    s->listener.data = s;
    (void)uv_ip4_addr("127.0.0.1", 0, &address);
    (void)uv_tcp_init(loop, &s->listener);
    assert_int_equal(uv_tcp_bind(&s->listener, (struct sockaddr *)&address, 0), 0);
    (void)uv_tcp_getsockname(&s->listener, (struct sockaddr *)&address, &len);
    (void)snprintf(s->url, sizeof(s->url), "http://127.0.0.1:%d", ntohs(address.sin_port));
    if (says != DOWN) {
        assert_int_equal(uv_listen((uv_stream_t *)&s->listener, 8, on_connection), 0);
    }
}

/* second NULL: the client knows the first server only. */
static void world_init(struct world *w, const char *first, const char *second)
{
    _cleanup_free_ char *endpoints = NULL;

    *w = (struct world){0};
    (void)uv_loop_init(&w->loop);
    server_start(&w->servers[0], &w->loop, first);
    server_start(&w->servers[1], &w->loop, second != NULL ? second : DOWN);
    endpoints = xasprintf("%s,%s", w->servers[0].url, second != NULL ? w->servers[1].url : "");
    /* A busy host needs the full time, except where the test waits for its end. */
    assert_int_equal(
        v3_client_new(&w->loop,
            &(struct v3_options){.endpoints = endpoints, .timeout_ms = first == SILENT ? 200 : 0},
            &w->client, NULL),
        0);
}

static void world_deinit(struct world *w)
{
    v3_client_free(w->client);
    uv_close((uv_handle_t *)&w->servers[0].listener, NULL);
    uv_close((uv_handle_t *)&w->servers[1].listener, NULL);
    (void)uv_run(&w->loop, UV_RUN_DEFAULT); /* connections close when the client's are closed */
    assert_int_equal(uv_loop_close(&w->loop), 0);
}

/* ---- what comes of a request ---- */

struct seen {
    bool done;
    struct v3_reply reply; /* its pointers are gone */
    char error[500];
    unsigned results;
};

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct seen *s = data;

    s->done = true;
    s->reply = *reply;
    (void)snprintf(s->error, sizeof(s->error), "%s", reply->error != NULL ? reply->error : "");
}

static void on_result(void *data, json_t *result _unused_)
{
    ((struct seen *)data)->results++;
}

static struct seen ask(struct world *w, enum v3_kind kind)
{
    struct seen s = {0};

    (void)v3_post(w->client, kind, "/kv/range", json_object(), on_reply, &s);
    assert_false(s.done);
    while (!s.done) {
        (void)uv_run(&w->loop, UV_RUN_ONCE);
    }
    return s;
}

/* ---- the rules ---- */

TEST(client, request_goes_on_as_its_kind_allows)
{
    static const struct {
        const char *first;
        bool write_goes_on;
    } cases[] = {{DOWN, true}, {NO_LEADER, true}, {LEARNER, true}, {"404 no such page", true},
        {DROP, false}, {SILENT, false}, {TIMED_OUT, false}, {"502 bad gateway", false}};

    for (size_t i = 0; i < ARRAY_SIZE(cases) * 2; i++) {
        enum v3_kind kind = i % 2 == 0 ? V3_READ : V3_WRITE;
        bool goes_on = kind == V3_READ || cases[i / 2].write_goes_on;
        struct world w;
        struct seen s;

        world_init(&w, cases[i / 2].first, "200 {}");
        s = ask(&w, kind);
        if (s.reply.outcome != (goes_on ? V3_OK : V3_UNREACHABLE) ||
            w.servers[1].requests != goes_on) {
            fail_msg("%s after: %s", kind == V3_READ ? "read" : "write", cases[i / 2].first);
        }
        assert_true(s.reply.maybe_done == !goes_on && s.error[0] != '\0');
        /* In both cases the next request begins at the other endpoint. */
        assert_string_equal(v3_client_endpoint(w.client), w.servers[1].url);
        assert_int_equal(ask(&w, kind).reply.outcome, V3_OK);
        assert_int_equal(w.servers[1].requests, goes_on + 1);
        world_deinit(&w);
    }
}

TEST(client, refusal_is_final_and_keeps_the_endpoint)
{
    struct world w;
    struct seen s;

    world_init(&w, COMPACTED, "200 {}");
    s = ask(&w, V3_READ);
    assert_int_equal(s.reply.outcome, V3_REFUSED);
    assert_int_equal(s.reply.grpc_code, GRPC_OUT_OF_RANGE);
    assert_string_equal(s.error, "etcdserver: mvcc: required revision has been compacted");
    assert_int_equal(w.servers[1].requests, 0);
    assert_string_equal(v3_client_endpoint(w.client), w.servers[0].url);
    world_deinit(&w);
}

/* The leader refuses a change of the members. Other endpoints would ask the same leader. A backup
 * of another member may succeed. */
TEST(client, unhealthy_cluster_refuses_a_change_but_not_a_read)
{
    struct world w;
    struct seen s;

    world_init(&w, UNHEALTHY, "200 {}");
    s = ask(&w, V3_WRITE);
    assert_int_equal(s.reply.outcome, V3_REFUSED);
    assert_string_equal(s.error, "etcdserver: unhealthy cluster; start m2");
    assert_int_equal(w.servers[1].requests, 0);
    assert_int_equal(ask(&w, V3_READ).reply.outcome, V3_OK);
    assert_int_equal(w.servers[1].requests, 1);
    world_deinit(&w);
}

TEST(client, each_endpoint_is_asked_once_and_named_with_its_reason)
{
    _cleanup_free_ char *want = NULL;
    struct world w;
    struct seen s;

    world_init(&w, NO_LEADER, DOWN);
    s = ask(&w, V3_WRITE);
    want = xasprintf(
        "%s: etcdserver: no leader; %s: Connection refused", w.servers[0].url, w.servers[1].url);
    assert_int_equal(s.reply.outcome, V3_UNREACHABLE);
    assert_string_equal(s.error, want);
    assert_true(s.reply.answered);
    assert_false(s.reply.maybe_done);
    assert_int_equal(w.servers[0].requests, 1);
    world_deinit(&w);
}

TEST(client, the_only_endpoint_refuses_what_a_learner_cannot_do)
{
    struct world w;

    world_init(&w, LEARNER, NULL);
    assert_int_equal(ask(&w, V3_READ).reply.outcome, V3_REFUSED);
    world_deinit(&w);
}

TEST(client, reads_and_writes_share_a_connection)
{
    struct world w;

    world_init(&w, "200 {}", NULL);
    (void)ask(&w, V3_READ);
    (void)ask(&w, V3_READ);
    assert_int_equal(w.servers[0].connections, 1);
    (void)ask(&w, V3_WRITE);
    assert_int_equal(w.servers[0].connections, 1);
    world_deinit(&w);
}

TEST(client, stream_begins_where_it_is_served_and_stays)
{
    struct seen stream = {0};
    struct world w;

    world_init(&w, SILENT, CREATED);
    (void)v3_post_stream(w.client, "/watch", json_object(), on_result, on_reply, &stream);
    while (stream.results == 0) {
        (void)uv_run(&w.loop, UV_RUN_ONCE);
    }
    w.servers[1].answer = NO_LEADER;
    w.servers[0].answer = "200 {}";
    assert_int_equal(ask(&w, V3_READ).reply.outcome, V3_OK);
    assert_string_equal(v3_client_endpoint(w.client), w.servers[0].url);
    assert_false(stream.done);
    world_deinit(&w);
}

/* ---- watches ---- */

struct follower {
    struct v3_watch *watch;
    char log[200];
    bool over;
};

_printf_(2, 3) static void note(struct follower *f, const char *fmt, ...)
{
    size_t len = strlen(f->log);
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(f->log + len, sizeof(f->log) - len, fmt, ap);
    va_end(ap);
}

static void on_created(void *data)
{
    note(data, "created ");
}

static void on_events(void *data, size_t range, const struct v3_event *events, size_t n)
{
    note(data, "%zu:", range);
    for (size_t i = 0; i < n; i++) {
        note(data, "%s%.*s=%.*s@%d ", events[i].deleted ? "-" : "+", (int)events[i].key.len,
            (const char *)events[i].key.data, (int)events[i].value.len,
            (const char *)events[i].value.data, (int)events[i].mod_revision);
    }
}

static void on_progress(void *data, size_t range, int64_t revision)
{
    note(data, "%zu:progress@%d ", range, (int)revision);
}

static void on_compacted(void *data, int64_t compact_revision)
{
    struct follower *f = data;

    note(f, "compacted@%d", (int)compact_revision);
    f->watch = v3_watch_close(f->watch); /* the next line must not reach us */
    f->over = true;
}

static void on_end(void *data, const char *error)
{
    struct follower *f = data;
    const char *colon = strrchr(error, ':');

    note(f, "%s", colon != NULL ? colon + 2 : error);
    f->watch = v3_watch_close(f->watch);
    f->over = true;
}

static const struct v3_watch_handler watch_handler = {
    on_created, on_events, on_progress, on_compacted, on_end};

static void follow(const char *lines, const char *want)
{
    static const struct v3_range ranges[] = {
        {BYTES_LITERAL("a"), BYTES_LITERAL("b"), 1}, {BYTES_LITERAL("c"), BYTES_LITERAL("d"), 1}};
    struct follower f = {0};
    struct world w;

    world_init(&w, lines, NULL);
    f.watch = v3_watch_open(w.client, ranges, ARRAY_SIZE(ranges), &watch_handler, &f);
    while (!f.over) {
        (void)uv_run(&w.loop, UV_RUN_ONCE);
    }
    assert_string_equal(f.log, want);
    world_deinit(&w);
}

TEST(watch, results_reach_their_callbacks)
{
#define BOTH CREATED "{\"result\":{\"watch_id\":\"1\",\"created\":true}}\n"
    follow(BOTH "{\"result\":{\"events\":[{\"kv\":{\"key\":\"YQ==\",\"value\":\"eA==\",\"mod_"
                "revision\":\"2\"}},"
                "{\"type\":\"DELETE\",\"kv\":{\"key\":\"YWI=\",\"mod_revision\":\"3\"}}]}}\n"
                "{\"result\":{\"watch_id\":\"1\",\"header\":{\"revision\":\"9\"}}}\n"
                "{\"result\":{\"canceled\":true,\"compact_revision\":\"7\"}}\n"
                "{\"result\":{\"created\":true}}\n",
        "created 0:+a=x@2 -ab=@3 1:progress@9 compacted@7");
    follow(CREATED "{\"result\":{\"canceled\":true,\"cancel_reason\":\"enough\"}}\n", "enough");
    follow(BOTH "{\"error\":{\"grpc_code\":14,\"message\":\"etcdserver: no leader\"}}\n",
        "created no leader");
    follow(BOTH "{\"result\":{\"events\":[{\"kv\":{\"key\":\"?\"}}]}}\n",
        "created an event cannot be read");
    follow(BOTH "{\"result\":{\"watch_id\":\"2\"}}\n", "created a result of an unknown watch");
#undef BOTH
}

/* ---- JSON ---- */

TEST(json, numbers_are_read_as_strings_and_as_numbers)
{
    json_t *v = json_loads("{\"s\":\"-5\",\"n\":7,\"u\":\"18446744073709551615\",\"b\":\"AP8=\","
                           "\"x\":\"A\",\"max\":\"9223372036854775807\"}",
        0, NULL);
    _cleanup_strbuf_ struct strbuf out = {0};
    char *memory;
    struct bytes b;

    assert_int_equal(v3_int(v, "s"), -5);
    assert_int_equal(v3_int(v, "n"), 7);
    assert_int_equal(v3_int(v, "max"), 0);
    assert_true(v3_uint(v, "u") == UINT64_MAX);
    assert_int_equal(v3_int(v, "absent"), 0);
    assert_string_equal(v3_text(v, "absent"), "");
    b = v3_bytes(v, "b", &memory);
    assert_true(bytes_eq(b, bytes_make("\0\xff", 2)));
    free(memory);
    assert_int_equal(v3_bytes(v, "x", &memory).len, 0);
    free(memory);
    assert_int_equal(v3_append_bytes(v, "x", &out), -EBADMSG);
    assert_int_equal(v3_append_bytes(v, "n", &out), -EBADMSG);
    assert_int_equal(v3_append_bytes(v, "absent", &out), 0);
    json_decref(v);
    v = v3_from_bytes(bytes_make(NULL, 0));
    assert_string_equal(json_string_value(v), "");
    json_decref(v);
}

TEST_MAIN(UNIT(client, request_goes_on_as_its_kind_allows),
    UNIT(client, refusal_is_final_and_keeps_the_endpoint),
    UNIT(client, unhealthy_cluster_refuses_a_change_but_not_a_read),
    UNIT(client, each_endpoint_is_asked_once_and_named_with_its_reason),
    UNIT(client, the_only_endpoint_refuses_what_a_learner_cannot_do),
    UNIT(client, reads_and_writes_share_a_connection),
    UNIT(client, stream_begins_where_it_is_served_and_stays),
    UNIT(watch, results_reach_their_callbacks),
    UNIT(json, numbers_are_read_as_strings_and_as_numbers))
