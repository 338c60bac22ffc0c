/* Links between members that know each other. */
#include "peer_end.h"
#include "unit.h"

TEST(peer, frames_arrive_in_order_in_both_directions)
{
    struct end a, b;

    ends_open(&a, &b);
    end_knows(&a, &b, 2);
    end_knows(&b, &a, 1);
    UNTIL(end_is_up(&a, 2) && end_is_up(&b, 1));
    for (int i = 0; i < 100; i++) {
        end_send(&a, 2, (size_t)(1 + i * 997), (uint8_t)i);
        end_send(&b, 1, 10, (uint8_t)i);
    }
    peers_flush(a.peers);
    peers_flush(b.peers);
    UNTIL(a.frames == 100 && b.frames == 100);
    assert_int_equal(a.last, 99);
    assert_int_equal(b.last, 99);
    ends_close(&a, &b);
}

TEST(peer, a_lost_link_is_reported_and_restored)
{
    struct end a, b;
    uint16_t port;

    ends_open(&a, &b);
    end_knows(&a, &b, 2);
    end_knows(&b, &a, 1);
    UNTIL(end_is_up(&a, 2) && end_is_up(&b, 1));
    port = b.port;
    assert_int_equal(a.lost, 0);
    end_close(&b);
    UNTIL(a.unreachable > 0 && a.lost > 0);
    assert_int_equal(a.lost, 1);
    assert_false(end_is_up(&a, 2));
    end_send(&a, 2, 10, 1); /* dropped, and reported once */
    a.unreachable = 0;
    peers_report(a.peers);
    peers_report(a.peers);
    assert_int_equal(a.unreachable, 1);
    UNTIL(ends_closing == 0);
    end_init_at(&b, 2, 7, port);
    end_knows(&b, &a, 1);
    UNTIL(end_is_up(&a, 2));
    ends_close(&a, &b);
}

TEST(peer, a_paused_reader_stops_the_stream)
{
    struct end a, b;
    bool room = true;
    size_t sent = 0;
    struct buf *answer = buf_copy(BYTES_LITERAL("Y"));

    ends_open(&a, &b);
    end_knows(&a, &b, 2);
    end_knows(&b, &a, 1);
    b.verdict = 1; /* pause after the first frame */
    peers_stream_open(a.peers, 2);
    UNTIL(a.ready == 1);
    /* When the socket is full and the reader pauses, the queue must not become empty. */
    while (room || a.ready > 1) {
        a.ready = 1;
        room = peers_stream_send(a.peers, 2, buf_new(64 << 10));
        sent++;
        assert_true(sent < 4096);
        (void)uv_run(&end_loop, UV_RUN_NOWAIT);
    }
    UNTIL(b.stream_frames == 1);
    for (int i = 0; i < 20; i++) {
        (void)uv_run(&end_loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(b.stream_frames, 1);
    b.verdict = 0;
    peers_stream_resume(b.peers, 1);
    UNTIL(b.stream_frames == sent && a.ready > 1);
    peers_stream_answer(b.peers, 1, answer);
    UNTIL(a.replies == 1 && b.cut == 1);
    assert_int_equal(a.last, 'Y');
    ends_close(&a, &b);
}

TEST(peer, a_full_queue_drops_frames)
{
    struct end a, b;
    struct peer_stats stats[PEER_MEMBERS_MAX];

    ends_open(&a, &b);
    end_knows(&a, &b, 2);
    end_knows(&b, &a, 1);
    UNTIL(end_is_up(&a, 2));
    for (int i = 0; i < 64; i++) {
        end_send(&a, 2, 1 << 20, 0); /* the loop does not run, so nobody reads */
        peers_flush(a.peers);
    }
    assert_int_equal(peers_stats(a.peers, stats), 1);
    assert_true(stats[0].sent_failures > 40);
    peers_report(a.peers);
    assert_int_equal(a.unreachable, 1);
    ends_close(&a, &b);
}

static void stop_long_wait(uv_handle_t *handle, void *data _unused_)
{
    uv_timer_t *timer = (uv_timer_t *)handle;

    if (handle->type == UV_TIMER && uv_timer_get_repeat(timer) == 0 &&
        uv_timer_get_due_in(timer) > 50) {
        (void)uv_timer_stop(timer);
    }
}

TEST(peer, a_new_address_takes_effect_at_once)
{
    struct end a, b, dead;
    uint64_t begun;

    ends_open(&a, &b);
    end_init(&dead, 3, 7); /* a member which refuses the connection, at another address */
    end_knows(&b, &a, 1);
    end_knows(&a, &dead, 2);
    begun = clock_boot_ms();
    while (clock_boot_ms() - begun < 1500) {
        (void)uv_run(&end_loop, UV_RUN_ONCE); /* until the back-off is long */
    }
    assert_false(end_is_up(&a, 2));
    end_knows(&a, &b, 2);
    uv_walk(&end_loop, stop_long_wait, NULL); /* a link that waits for its back-off never comes */
    UNTIL(end_is_up(&a, 2));
    end_close(&a);
    end_close(&b);
    end_close(&dead);
    end_finish();
}

static void on_connected(uv_connect_t *request, int status)
{
    (void)request;
    (void)status;
}

/* Two processes say that they are member 2. */
TEST(peer, a_link_that_lives_is_not_replaced)
{
    struct end a, b, claims;

    ends_open(&a, &b);
    end_knows(&a, &b, 2);
    end_knows(&b, &a, 1);
    UNTIL(end_is_up(&b, 1) && end_is_up(&a, 2));
    end_init(&claims, 2, 7);
    end_knows(&claims, &a, 1);
    UNTIL(claims.unreachable >= 3);
    assert_int_equal(a.lost, 0);
    assert_true(end_is_up(&b, 1));
    assert_false(end_is_up(&claims, 1));
    end_close(&b);
    UNTIL(end_is_up(&claims, 1)); /* nobody else is member 2 now */
    end_close(&a);
    end_close(&claims);
    end_finish();
}

/* Nobody listens at the address in the list. */
TEST(peer, a_moved_member_is_reached_where_it_says_it_is)
{
    struct peer_address old = {.id = 2, .n = 1, .at = {{"127.0.0.1", 1, false}}};
    struct peer_host at;
    const char *urls;
    struct end a, b;

    ends_open(&a, &b);
    a.moved = &b;
    peers_set(a.peers, &old, 1);
    peers_set_self(b.peers, "http://here:1", "http://new:1");
    end_knows(&b, &a, 1);
    UNTIL(end_is_up(&a, 2));
    peers_set(a.peers, &old, 1);
    assert_true(peers_moved_to(a.peers, 2, &at, &urls));
    assert_int_equal(at.port, b.port);
    assert_string_equal(urls, "http://new:1");
    peers_stream_open(a.peers, 2);
    UNTIL(a.ready == 1);
    old.at[0].port = 2;
    peers_set(a.peers, &old, 1); /* nobody has tried this address yet */
    assert_false(peers_moved_to(a.peers, 2, &at, &urls));
    ends_close(&a, &b);
}

/* Places for connections are limited. */
TEST(peer, silent_connections_keep_no_member_out)
{
    enum { SILENT = 300 };
    static uv_tcp_t silent[SILENT];
    static uv_connect_t requests[SILENT];
    struct sockaddr_in at;
    struct end a, b;

    ends_open(&a, &b);
    assert_int_equal(uv_ip4_addr("127.0.0.1", a.port, &at), 0);
    for (int i = 0; i < SILENT; i++) {
        assert_int_equal(uv_tcp_init(&end_loop, &silent[i]), 0);
        assert_int_equal(
            uv_tcp_connect(&requests[i], &silent[i], (struct sockaddr *)&at, on_connected), 0);
        (void)uv_run(&end_loop, UV_RUN_NOWAIT);
    }
    end_knows(&a, &b, 2);
    end_knows(&b, &a, 1);
    UNTIL(end_is_up(&b, 1));
    for (int i = 0; i < SILENT; i++) {
        uv_close((uv_handle_t *)&silent[i], NULL);
    }
    ends_close(&a, &b);
}

static int accepted;
static uv_tcp_t accepted_by_nobody[2];

static void on_dialled(uv_stream_t *listener, int status)
{
    uv_tcp_t *conn = &accepted_by_nobody[accepted];

    assert_int_equal(status, 0);
    if (accepted < 2) {
        assert_int_equal(uv_tcp_init(&end_loop, conn), 0);
        assert_int_equal(uv_accept(listener, (uv_stream_t *)conn), 0);
        accepted++;
    }
}

/* The other end hangs, or has forgotten the connection. */
TEST(peer, a_silent_member_is_dialled_again)
{
    struct peer_address address = {.id = 2, .n = 1, .at = {{"127.0.0.1", 0, false}}};
    struct peers_options o = {
        .id = 1, .cluster_id = 7, .incarnation = END_INCARNATION, .version = "0", .hello_ms = 100};
    struct sockaddr_in at;
    int len = sizeof(at);
    struct end a = {.id = 1};
    uv_tcp_t listener;
    uint64_t begun = clock_boot_ms();

    assert_int_equal(uv_loop_init(&end_loop), 0);
    assert_int_equal(uv_ip4_addr("127.0.0.1", 0, &at), 0);
    assert_int_equal(uv_tcp_init(&end_loop, &listener), 0);
    assert_int_equal(uv_tcp_bind(&listener, (const struct sockaddr *)&at, 0), 0);
    assert_int_equal(uv_listen((uv_stream_t *)&listener, 8, on_dialled), 0);
    assert_int_equal(uv_tcp_getsockname(&listener, (struct sockaddr *)&at, &len), 0);
    address.at[0].port = ntohs(at.sin_port);
    a.peers = peers_new(&end_loop, &o, &end_ops, &a);
    peers_set(a.peers, &address, 1);
    UNTIL(accepted == 2);
    assert_true(clock_boot_ms() - begun >= 100);
    for (int i = 0; i < 2; i++) {
        uv_close((uv_handle_t *)&accepted_by_nobody[i], NULL);
    }
    uv_close((uv_handle_t *)&listener, NULL);
    end_close(&a);
    end_finish();
}

TEST_MAIN(UNIT(peer, frames_arrive_in_order_in_both_directions),
    UNIT(peer, a_lost_link_is_reported_and_restored), UNIT(peer, a_paused_reader_stops_the_stream),
    UNIT(peer, a_full_queue_drops_frames), UNIT(peer, a_new_address_takes_effect_at_once),
    UNIT(peer, a_silent_member_is_dialled_again), UNIT(peer, a_link_that_lives_is_not_replaced),
    UNIT(peer, a_moved_member_is_reached_where_it_says_it_is),
    UNIT(peer, silent_connections_keep_no_member_out))
