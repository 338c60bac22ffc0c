#include <stdio.h>

#include "acceptor.h"
#include "list.h"
#include "port.h"

enum { CLIENTS = 100 };

struct server {
    struct acceptor acceptor;
    uv_loop_t loop;
    uv_tcp_t connections[CLIENTS];
    int clients[CLIENTS];
    size_t n;
    bool is_closed;
};

static void on_accept(struct acceptor *a)
{
    struct server *s = container_of(a, struct server, acceptor);
    uv_tcp_t *c = &s->connections[s->n++];

    assert_int_equal(uv_tcp_init(&s->loop, c), 0);
    assert_int_equal(uv_accept(&a->stream, (uv_stream_t *)c), 0);
    uv_close((uv_handle_t *)c, NULL);
}

static void on_closed(struct acceptor *a)
{
    container_of(a, struct server, acceptor)->is_closed = true;
}

/* All clients wait in the kernel's queue afterwards. */
static void start(struct server *s)
{
    struct sockaddr_in address;
    struct bound_socket bound;
    uint16_t port = reserve_port();
    char url[32];

    *s = (struct server){.acceptor = {.accept = on_accept, .closed = on_closed}};
    (void)snprintf(url, sizeof(url), "http://127.0.0.1:%u", port);
    assert_int_equal(uv_loop_init(&s->loop), 0);
    assert_int_equal(bound_socket_open(url, ADDRESS_CLIENT_URL, &bound, NULL), 0);
    assert_int_equal(acceptor_start(&s->acceptor, &s->loop, &bound), 0);
    bound_socket_close(&bound);
    assert_int_equal(uv_ip4_addr("127.0.0.1", port, &address), 0);
    for (size_t i = 0; i < CLIENTS; i++) {
        s->clients[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(s->clients[i], (struct sockaddr *)&address, sizeof(address)), 0);
    }
}

static void stop(struct server *s)
{
    acceptor_close(&s->acceptor);
    assert_int_equal(uv_run(&s->loop, UV_RUN_DEFAULT), 0);
    assert_true(s->is_closed);
    assert_int_equal(uv_loop_close(&s->loop), 0);
    for (size_t i = 0; i < CLIENTS; i++) {
        close(s->clients[i]);
    }
}

TEST(acceptor, a_crowd_comes_in_over_several_iterations)
{
    struct server s;

    start(&s);
    while (s.n < CLIENTS) {
        size_t before = s.n;

        (void)uv_run(&s.loop, UV_RUN_ONCE);
        /* With the libuv of Debian 13, an iteration may only begin the pause. */
        assert_in_range(s.n - before, 0, CLIENTS / 3);
    }
    stop(&s);
}

TEST(acceptor, nobody_comes_in_after_the_close)
{
    struct server s;
    size_t n;

    start(&s);
    (void)uv_run(&s.loop, UV_RUN_ONCE);
    n = s.n;
    stop(&s);
    assert_int_equal(s.n, n);
}

TEST_MAIN(UNIT(acceptor, a_crowd_comes_in_over_several_iterations),
    UNIT(acceptor, nobody_comes_in_after_the_close))
