/* What happens to a connection while a worker has its session. The test keeps the only worker busy,
 * so a loan lasts as long as the test wants. */
#include "unit.h"

#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "api_impl.h"
#include "before_sleep.h"
#include "fake_store.h"
#include "h2_impl.h"

enum { TURNS = 20, TABLE_ROOM = 3 };

static uv_loop_t loop;
static struct store *store;
static struct api *api; /* NULL: it has stopped */
static struct before_sleep before_sleep;
static struct sockaddr_un address = {.sun_family = AF_UNIX};
static uv_sem_t worker_may_go;

static struct {
    int fd;
    nghttp2_session *session;
    unsigned replies, goaways;
    bool has_ended;
} client;

static int on_frame(nghttp2_session *s _unused_, const nghttp2_frame *frame, void *data _unused_)
{
    client.replies += frame->hd.type == NGHTTP2_DATA;
    client.goaways += frame->hd.type == NGHTTP2_GOAWAY;
    return 0;
}

static void turns(void)
{
    for (int i = 0; i < TURNS; i++) {
        const uint8_t *out;
        uint8_t in[4096];
        ssize_t n;

        while ((n = nghttp2_session_mem_send(client.session, &out)) > 0) {
            (void)send(client.fd, out, (size_t)n, MSG_NOSIGNAL);
        }
        (void)uv_run(&loop, UV_RUN_NOWAIT);
        while ((n = recv(client.fd, in, sizeof(in), MSG_DONTWAIT)) > 0) {
            assert_int_equal(nghttp2_session_mem_recv(client.session, in, (size_t)n), n);
        }
        client.has_ended = client.has_ended || n == 0;
    }
}

static ssize_t empty_object(nghttp2_session *s _unused_, int32_t id _unused_, uint8_t *buf,
    size_t max _unused_, uint32_t *flags, nghttp2_data_source *source _unused_, void *data _unused_)
{
    buf[0] = '{';
    buf[1] = '}';
    *flags = NGHTTP2_DATA_FLAG_EOF;
    return 2;
}

static void ask(void)
{
    static uint8_t method[] = ":method", post[] = "POST", path[] = ":path",
                   status[] = "/v3/maintenance/status", scheme[] = ":scheme", http[] = "http";
    const nghttp2_nv headers[] = {{method, post, sizeof(method) - 1, sizeof(post) - 1, 0},
        {path, status, sizeof(path) - 1, sizeof(status) - 1, 0},
        {scheme, http, sizeof(scheme) - 1, sizeof(http) - 1, 0}};

    assert_true(nghttp2_submit_request(client.session, NULL, headers, ARRAY_SIZE(headers),
                    &(nghttp2_data_provider){.read_callback = empty_object}, NULL) > 0);
    turns();
}

static void send_settings(void)
{
    assert_int_equal(nghttp2_submit_settings(client.session, NGHTTP2_FLAG_NONE, NULL, 0), 0);
    turns();
}

static struct conn *the_conn(void)
{
    assert_int_equal(api->n_conns, 1);
    return list_entry(api->conns.next, struct conn, link);
}

static void be_busy(uv_work_t *work _unused_)
{
    uv_sem_wait(&worker_may_go);
}

static void end_loan(void)
{
    uv_sem_post(&worker_may_go);
    while (loop.active_reqs.count > 0) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    turns();
}

static bool flush(void *data _unused_)
{
    return api != NULL && api_flush(api);
}

static void on_stopped(void *data _unused_)
{
    api = NULL;
    before_sleep_close(&before_sleep);
    fake_store_free(store);
}

static void connect_client(void)
{
    nghttp2_session_callbacks *callbacks;

    memset(&client, 0, sizeof(client));
    client.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(client.fd, (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(nghttp2_session_callbacks_new(&callbacks), 0);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    assert_int_equal(nghttp2_session_client_new(&client.session, callbacks, NULL), 0);
    nghttp2_session_callbacks_del(callbacks);
    send_settings();
}

/* Leaves a call in the store. */
static int start(void **state _unused_)
{
    static uv_work_t busy;
    _cleanup_err_ struct err err = {0};
    _cleanup_free_ char *url = NULL;
    struct bound_socket socket;

    log_set_level(LOG_LEVEL_WARN);
    assert_int_equal(setenv("UV_THREADPOOL_SIZE", "1", 1), 0);
    assert_int_equal(uv_loop_init(&loop), 0);
    store = fake_store_new(&loop);
    api = api_new(&loop, store, NULL);
    api->h2_streams_loop = 0;
    before_sleep_start(&before_sleep, &loop, flush, NULL);
    (void)snprintf(
        address.sun_path, sizeof(address.sun_path), "/tmp/decree-test-loan-%d.sock", (int)getpid());
    url = xasprintf("unix://%s", address.sun_path);
    assert_int_equal(bound_socket_open(url, ADDRESS_CLIENT_URL, &socket, &err), 0);
    assert_int_equal(api_listen(api, &socket, API_ALL, &err), 0);
    assert_int_equal(uv_sem_init(&worker_may_go, 0), 0);
    assert_int_equal(uv_queue_work(&loop, &busy, be_busy, NULL), 0);
    connect_client();
    fake_store_hold(store, true);
    ask();
    assert_int_equal(fake_store_calls(store), 1);
    return 0;
}

static int stop(void **state _unused_)
{
    nghttp2_session_del(client.session);
    (void)close(client.fd);
    if (api != NULL && api->state == API_RUNNING) {
        api_stop(api, on_stopped, NULL);
    }
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    uv_sem_destroy(&worker_may_go);
    (void)unlink(address.sun_path);
    return uv_loop_close(&loop);
}

static void begin_loan(void)
{
    send_settings();
    assert_non_null(the_conn()->h2->loan);
}

TEST(h2_loan, replies_and_requests_wait_for_its_end)
{
    begin_loan();
    fake_store_hold(store, false);
    ask();
    assert_int_equal(fake_store_calls(store), 0);
    assert_int_equal(client.replies, 0);
    end_loan();
    assert_int_equal(client.replies, 2);
}

TEST(h2_loan, a_stream_that_the_worker_has_opened_is_served)
{
    for (int i = 0; i < TABLE_ROOM; i++) {
        assert_null(the_conn()->h2->loan);
        ask();
    }
    assert_non_null(the_conn()->h2->loan);
    fake_store_hold(store, false);
    end_loan();
    assert_int_equal(client.replies, TABLE_ROOM + 1);
}

TEST(h2_loan, the_table_that_it_has_enlarged_counts_until_the_connection_ends)
{
    for (int i = 0; i < TABLE_ROOM; i++) {
        ask();
    }
    fake_store_hold(store, false);
    end_loan();
    ask();
    assert_int_equal(api->n_exchanges, 0);
    assert_int_equal(budget_total(api->budgets, BUDGET_STREAMS), (TABLE_ROOM + 1) * H2_TABLE_BYTES);
    conn_close(the_conn());
    assert_int_equal(budget_total(api->budgets, BUDGET_STREAMS), 0);
}

TEST(h2_loan, the_connection_may_end)
{
    begin_loan();
    fake_store_hold(store, false);
    turns();
    conn_close(the_conn());
    turns();
    assert_true(client.has_ended);
    assert_int_equal(api->n_conns + api->n_exchanges, 0);
    end_loan();
}

TEST(h2_loan, a_stop_says_goodbye_after_it)
{
    begin_loan();
    api_stop(api, on_stopped, NULL);
    fake_store_hold(store, false);
    turns();
    assert_int_equal(client.goaways, 0);
    end_loan();
    assert_int_equal(client.goaways, 1);
    assert_int_equal(client.replies, 1);
}

TEST(h2_loan, the_server_is_freed_after_it)
{
    begin_loan();
    api_stop(api, on_stopped, NULL);
    conn_close(the_conn());
    turns();
    assert_true(api != NULL && api->state == API_CLOSING);
    end_loan();
    assert_null(api);
}

#define LOAN(claim)                                                                                \
    {                                                                                              \
        "h2_loan: " #claim, h2_loan__##claim, start, stop, NULL                                    \
    }
TEST_MAIN(LOAN(replies_and_requests_wait_for_its_end),
    LOAN(a_stream_that_the_worker_has_opened_is_served),
    LOAN(the_table_that_it_has_enlarged_counts_until_the_connection_ends),
    LOAN(the_connection_may_end), LOAN(a_stop_says_goodbye_after_it),
    LOAN(the_server_is_freed_after_it))
