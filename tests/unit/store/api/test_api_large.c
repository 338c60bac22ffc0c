/* Large replies, through a real API server on a unix socket. */
#include "unit.h"

#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "api.h"
#include "api_env.h"
#include "before_sleep.h"
#include "fake_store.h"
#include "grpc.h"
#include "method.h"

enum { KEYS = 20, PART_KVS = 3, TURNS_MAX = 1000, LARGE_VALUE = 80000 };

static uv_loop_t loop;
static struct store *store;
static struct api *api;
static struct before_sleep before_sleep;
static struct sockaddr_un address = {.sun_family = AF_UNIX};

static int connect_to_it(void)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

static void ask(int fd, const char *path, const char *body)
{
    _cleanup_free_ char *text = xasprintf("POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\n"
                                          "Connection: close\r\n\r\n%s",
        path, strlen(body), body);

    assert_int_equal(send(fd, text, strlen(text), MSG_NOSIGNAL), (ssize_t)strlen(text));
}

/* Reads the available bytes. Returns false at the end of the response. */
static bool take(int fd, struct strbuf *answer)
{
    char part[4096];
    ssize_t n = recv(fd, part, sizeof(part), MSG_DONTWAIT);

    if (n > 0) {
        strbuf_append(answer, part, (size_t)n);
    }
    return n != 0;
}

/* Returns the body of the complete response, after a check of its status. */
static const char *answer_of(int fd, int status, struct strbuf *answer)
{
    _cleanup_free_ char *line = xasprintf("HTTP/1.1 %d ", status);
    const char *body;

    for (int i = 0; i < TURNS_MAX && take(fd, answer); i++) {
        (void)uv_run(&loop, api_http(api)->decoder.running != NULL ? UV_RUN_ONCE : UV_RUN_NOWAIT);
    }
    (void)close(fd);
    body = strstr(strbuf_cstr(answer), "\r\n\r\n");
    assert_non_null(body);
    assert_memory_equal(answer->data, line, strlen(line));
    return body + 4;
}

static const char *call(const char *path, const char *body, int status, struct strbuf *answer)
{
    int fd = connect_to_it();

    ask(fd, path, body);
    return answer_of(fd, status, answer);
}

static void turns(int n)
{
    while (n-- > 0) {
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
}

static void fill(void)
{
    for (int i = 0; i < KEYS; i++) {
        _cleanup_strbuf_ struct strbuf answer = {0};
        char body[100];

        /* "a" and two more bytes */
        (void)snprintf(body, sizeof(body), "{\"key\":\"YWF%c\",\"value\":\"YW%c=\"}", 'A' + i,
            'A' + 4 * (i % 4));
        (void)call("/v3/kv/put", body, 200, &answer);
    }
}

static bool flush(void *data)
{
    (void)data;
    return api_flush(api);
}

static int start(void **state)
{
    _cleanup_err_ struct err err = {0};
    _cleanup_free_ char *url = NULL;
    struct bound_socket socket;

    (void)state;
    log_set_level(LOG_LEVEL_WARN);
    assert_int_equal(uv_loop_init(&loop), 0);
    store = fake_store_new(&loop);
    api = api_new(&loop, store, NULL);
    before_sleep_start(&before_sleep, &loop, flush, NULL);
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "/tmp/decree-test-large-%d.sock",
        (int)getpid());
    url = xasprintf("unix://%s", address.sun_path);
    assert_int_equal(bound_socket_open(url, ADDRESS_CLIENT_URL, &socket, &err), 0);
    assert_int_equal(api_listen(api, &socket, API_ALL, &err), 0);
    fill();
    fake_store_set_part_kvs(store, PART_KVS);
    return 0;
}

static void on_stopped(void *data)
{
    (void)data;
    before_sleep_close(&before_sleep);
    fake_store_free(store);
}

static int stop(void **state)
{
    (void)state;
    turns(10);
    assert_int_equal(api_http(api)->n_exchanges + api_http(api)->room.large_bytes, 0);
    api_stop(api, on_stopped, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)unlink(address.sun_path);
    return uv_loop_close(&loop);
}

/* "a" to "z" */
#define ALL_KEYS "\"key\":\"YQ==\",\"range_end\":\"eg==\""
#define READING_TXN                                                                                \
    "{\"success\":[{\"request_range\":{" ALL_KEYS "}},"                                            \
    "{\"request_txn\":{\"success\":[{\"request_range\":{" ALL_KEYS                                 \
    ",\"sort_order\":\"DESCEND\",\"limit\":\"7\"}}]}},"                                            \
    "{\"request_range\":{" ALL_KEYS ",\"count_only\":true}}]}"
#define DELETE "{" ALL_KEYS ",\"prev_kv\":true}"
#define DELETING_TXN                                                                               \
    "{\"success\":[{\"request_range\":{" ALL_KEYS "}},{\"request_delete_range\":" DELETE "}]}"

static bool keys_are_there(void)
{
    _cleanup_strbuf_ struct strbuf answer = {0};

    return strstr(call("/v3/kv/range", "{" ALL_KEYS "}", 200, &answer), "\"kvs\"") != NULL;
}

static size_t count(const char *in, const char *what)
{
    size_t n = 0;

    for (const char *at = in; (at = strstr(at, what)) != NULL; at++) {
        n++;
    }
    return n;
}

/* ---- replies in parts ---- */

TEST(large, a_txn_reply_in_parts_equals_the_complete_reply)
{
    _cleanup_strbuf_ struct strbuf parts = {0}, whole = {0};
    const char *a = call("/v3/kv/txn", READING_TXN, 200, &parts), *b;

    fake_store_set_part_kvs(store, 0);
    b = call("/v3/kv/txn", READING_TXN, 200, &whole);
    assert_string_equal(a, b);
    assert_int_equal(count(a, "\"key\""), KEYS + 7);
}

TEST(large, a_delete_reply_in_parts_has_all_deleted_keys)
{
    _cleanup_strbuf_ struct strbuf answer = {0};
    const char *body = call("/v3/kv/deleterange", DELETE, 200, &answer);

    assert_int_equal(count(body, "\"key\""), KEYS);
    assert_int_equal(count(body, "\"prev_kvs\":[{"), 1);
    assert_int_equal(count(body, "\"deleted\":\"20\""), 1);
    assert_false(keys_are_there());
}

TEST(large, a_client_that_disconnects_leaves_nothing_behind)
{
    int fd = connect_to_it();

    ask(fd, "/v3/kv/txn", DELETING_TXN);
    for (int i = 0; i < TURNS_MAX && api_http(api)->room.large_bytes == 0; i++) {
        turns(1);
    }
    assert_true(api_http(api)->room.large_bytes > 0 && api_http(api)->room.held > 0);
    (void)close(fd);
    turns(3);
    assert_int_equal(api_http(api)->room.large_bytes, 0);
    assert_int_equal(
        api_http(api)->room.held + budget_total(api_http(api)->budgets, BUDGET_WAITING), 0);
    assert_int_equal(fake_store_calls(store), 0);
    assert_false(keys_are_there());
}

/* ---- no room for a reply ---- */

/* Other clients hold everything that they may, an oversized reply too. */
static struct exchange other;

static void others(bool hold)
{
    api_http(api)->room.oversized = hold ? &other : NULL;
    api_http(api)->room.large_bytes = hold ? WAITING_BYTES_MAX : 0;
}

/* Makes the reply to READING_TXN large enough to need room. */
static void put_large_value(void)
{
    _cleanup_strbuf_ struct strbuf answer = {0}, body = {0};

    strbuf_append_str(&body, "{\"key\":\"YQ==\",\"value\":\"");
    memset(strbuf_reserve(&body, LARGE_VALUE), 'A', LARGE_VALUE);
    body.len += LARGE_VALUE;
    strbuf_append_str(&body, "\"}");
    (void)call("/v3/kv/put", strbuf_cstr(&body), 200, &answer);
}

TEST(large, a_large_read_is_postponed_and_repeated)
{
    _cleanup_strbuf_ struct strbuf answer = {0}, second = {0};
    int fd;

    put_large_value();
    fd = connect_to_it();
    others(true);
    ask(fd, "/v3/kv/txn", READING_TXN);
    for (int i = 0; i < TURNS_MAX && list_empty(&api_http(api)->room.waiting); i++) {
        turns(1);
    }
    assert_false(list_empty(&api_http(api)->room.waiting));
    assert_int_equal(fake_store_calls(store), 0);
    /* A small reply always finds room. */
    (void)call("/v3/kv/range", "{\"key\":\"YWFB\"}", 200, &second);
    assert_false(list_empty(&api_http(api)->room.waiting));
    others(false);
    assert_int_equal(count(answer_of(fd, 200, &answer), "\"key\""), KEYS + 1 + 7);
}

TEST(large, a_large_write_is_never_postponed)
{
    _cleanup_strbuf_ struct strbuf answer = {0};
    const char *body;

    put_large_value();
    others(true);
    body = call("/v3/kv/txn", DELETING_TXN, 200, &answer);
    others(false);
    assert_int_equal(count(body, "\"key\""), 2 * (KEYS + 1));
    assert_int_equal(count(body, "\"kvs\":[{"), 1);
    assert_int_equal(count(body, "\"prev_kvs\":[{"), 1);
    assert_false(keys_are_there());
}

/* A call whose reply exceeds the budget of all replies. */
static const char *call_squeezed(
    const char *path, const char *body, int status, struct strbuf *answer)
{
    size_t limits[BUDGETS] = {10, LARGE_VALUE / 2, SIZE_MAX, 1};
    const char *got;

    put_large_value();
    turns(10);
    assert_int_equal(api_http(api)->n_conns, 0);
    (void)budgets_free(api_http(api)->budgets);
    api_http(api)->budgets = budgets_new(limits);
    got = call(path, body, status, answer);
    assert_int_equal(api_http(api)->room.large_bytes, 0);
    assert_int_equal(api_http(api)->counters.refused_requests, 1);
    return got;
}

TEST(large, a_large_write_without_room_has_an_unknown_outcome)
{
    _cleanup_strbuf_ struct strbuf answer = {0};

    assert_non_null(strstr(call_squeezed("/v3/kv/deleterange", DELETE, 503, &answer),
        err_text(DECREE_EREPLY_DROPPED)));
    assert_false(keys_are_there());
}

TEST(large, a_read_without_room_is_refused)
{
    _cleanup_strbuf_ struct strbuf answer = {0};

    assert_non_null(strstr(call_squeezed("/v3/kv/txn", READING_TXN, 429, &answer),
        err_text(DECREE_ETOO_MANY_REQUESTS)));
}

#define UNIT_API(claim)                                                                            \
    {                                                                                              \
        "large: " #claim, large__##claim, start, stop, NULL                                        \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {UNIT_API(a_txn_reply_in_parts_equals_the_complete_reply),
        UNIT_API(a_delete_reply_in_parts_has_all_deleted_keys),
        UNIT_API(a_client_that_disconnects_leaves_nothing_behind),
        UNIT_API(a_large_read_is_postponed_and_repeated),
        UNIT_API(a_large_write_is_never_postponed),
        UNIT_API(a_large_write_without_room_has_an_unknown_outcome),
        UNIT_API(a_read_without_room_is_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
