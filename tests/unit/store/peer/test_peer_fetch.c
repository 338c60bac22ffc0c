/* A machine that wants to join asks for the table of members. */
#include "peer_end.h"
#include "unit.h"

struct question {
    uv_thread_t thread;
    uint16_t port;
    struct strbuf answer;
    int status;
    bool done;
    uv_async_t wake;
};

static void ask_in_thread(void *data)
{
    struct question *q = data;

    q->status = peer_fetch_members((struct peer_host){.host = "127.0.0.1", .port = q->port}, NULL,
        END_LIMIT_MS, &q->answer, NULL);
    (void)uv_async_send(&q->wake);
}

static void on_answered(uv_async_t *async)
{
    struct question *q = async->data;

    q->done = true;
    uv_close((uv_handle_t *)async, NULL);
}

TEST(peer, a_joining_machine_gets_the_table_of_members)
{
    struct question q = {0};
    struct end a;

    assert_int_equal(uv_loop_init(&end_loop), 0);
    end_init(&a, 1, 7);
    q.port = a.port;
    q.wake.data = &q;
    assert_int_equal(uv_async_init(&end_loop, &q.wake, on_answered), 0);
    assert_int_equal(uv_thread_create(&q.thread, ask_in_thread, &q), 0);
    UNTIL(q.done);
    assert_int_equal(uv_thread_join(&q.thread), 0);
    assert_int_equal(q.status, 0);
    assert_true(bytes_eq(strbuf_bytes(&q.answer), bytes_str("the members")));
    strbuf_deinit(&q.answer);
    end_close(&a);
    end_finish();
}

TEST(peer, a_question_may_be_answered_late_or_never)
{
    struct question q = {0};
    struct end a;

    assert_int_equal(uv_loop_init(&end_loop), 0);
    end_init(&a, 1, 7);
    a.tells_later = true;
    q.port = a.port;
    q.wake.data = &q;
    assert_int_equal(uv_async_init(&end_loop, &q.wake, on_answered), 0);
    assert_int_equal(uv_thread_create(&q.thread, ask_in_thread, &q), 0);
    UNTIL(a.question != 0);
    peers_tell_members(a.peers, a.question + 1, bytes_str("of another one"));
    assert_false(q.done);
    peers_tell_members(a.peers, a.question, bytes_str("the members"));
    UNTIL(q.done);
    peers_tell_members(a.peers, a.question, bytes_str("once more")); /* too late */
    assert_int_equal(uv_thread_join(&q.thread), 0);
    assert_int_equal(q.status, 0);
    assert_true(bytes_eq(strbuf_bytes(&q.answer), bytes_str("the members")));
    strbuf_deinit(&q.answer);
    end_close(&a);
    end_finish();
}

static int parse_answer(const char *text, const char *want)
{
    _cleanup_strbuf_ struct strbuf body = {0};
    int err = peer_fetch_parse(bytes_str(text), &body, NULL);

    assert_true(err < 0 || bytes_eq(strbuf_bytes(&body), bytes_str(want)));
    return err;
}

TEST(peer, an_incomplete_or_invalid_answer_is_refused)
{
    assert_int_equal(parse_answer("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc", "abc"), 0);
    assert_true(parse_answer("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nabc", "") < 0);
    assert_true(parse_answer("HTTP/1.1 404 No\r\nContent-Length: 3\r\n\r\nabc", "") < 0);
    assert_true(parse_answer("", "") < 0);
    assert_true(parse_answer("SSH-2.0-x\r\n", "") < 0);
}

/* The kernel refuses TCP to a multicast address at once, as it does without a route. */
TEST(peer, a_failed_dial_is_reported_with_its_reason)
{
    _cleanup_strbuf_ struct strbuf body = {0};
    _cleanup_err_ struct err e = {0};

    assert_true(peer_fetch_members((struct peer_host){.host = "224.0.0.1", .port = 2380}, NULL,
                    END_LIMIT_MS, &body, &e) < 0);
    assert_string_equal(e.text, "network is unreachable");
}

TEST_MAIN(UNIT(peer, a_failed_dial_is_reported_with_its_reason),
    UNIT(peer, a_joining_machine_gets_the_table_of_members),
    UNIT(peer, a_question_may_be_answered_late_or_never),
    UNIT(peer, an_incomplete_or_invalid_answer_is_refused))
