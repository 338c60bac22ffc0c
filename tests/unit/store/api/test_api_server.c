/* Parts of the API server which need no client. */
#include "unit.h"

#include <errno.h>

#include "api_env.h"
#include "browser.h"
#include "deadline.h"
#include "h1_body.h"
#include "method.h"
#include "segq.h"

/* ---- segq ---- */

static void drain(struct segq *q, struct strbuf *out, size_t step)
{
    while (q->bytes > 0) {
        uv_buf_t views[3];
        unsigned n = segq_views(q, views, 3);
        size_t left = MIN(step, q->bytes);

        assert_true(n > 0);
        for (unsigned i = 0; i < n && left > 0; i++) {
            size_t part = MIN(left, views[i].len);

            strbuf_append(out, views[i].base, part);
            segq_consume(q, part);
            left -= part;
            n = segq_views(q, views, 3);
            i = UINT32_MAX; /* the queue has changed, so the views are old */
        }
    }
}

TEST(segq, bytes_come_out_in_order)
{
    for (size_t step = 1; step < 5000; step = step * 3 + 1) {
        _cleanup_strbuf_ struct strbuf want = {0}, got = {0};
        struct segq from = {0}, to = {0};

        for (unsigned i = 0; i < 60; i++) {
            size_t n = i * 97 % 3000;
            struct buf *b = buf_new(n);

            memset(b->data, (int)i, n);
            strbuf_append(&want, b->data, n);
            if (i % 3 == 0) {
                segq_append(&from, b->data, n);
                buf_unref(b);
            } else {
                segq_append_buf(&from, b, 0);
            }
            if (i % 5 == 4) {
                segq_move(&to, &from, MIN(from.bytes, step));
            }
        }
        segq_move(&to, &from, from.bytes);
        assert_int_equal(to.bytes, want.len);
        drain(&to, &got, step);
        assert_true(bytes_eq(strbuf_bytes(&want), strbuf_bytes(&got)));
        segq_deinit(&from);
        segq_deinit(&to);
    }
}

static unsigned n_coded;

/* Doubles each byte, 1,500 at a time. */
static size_t code_twice(struct strbuf *out, struct bytes rest)
{
    size_t n = MIN(rest.len, (size_t)1500);

    for (size_t i = 0; i < 2 * n; i++) {
        strbuf_append_char(out, (char)rest.data[i / 2]);
    }
    n_coded++;
    return n;
}

/* Other references to the buffer, as those of the keyspace, make nobody's share smaller. */
TEST(segq, queues_share_the_text_and_the_size_of_a_value)
{
    _cleanup_buf_ struct buf *value = buf_new(15000);
    struct segq event = {0}, watchers[3] = {0}, sockets[3] = {0};

    for (size_t i = 0; i < value->len; i++) {
        value->data[i] = (uint8_t)(i % 251);
    }
    value->refs += 100;
    segq_append_value(&event, value, code_twice, 30000);
    for (size_t i = 0; i < 3; i++) {
        segq_share_all(&watchers[i], &event);
        assert_int_equal(watchers[i].held, 30000 / (i + 1));
    }
    segq_deinit(&event);
    segq_move(&sockets[0], &watchers[0], 10000);
    segq_deinit(&watchers[0]);
    segq_move(&sockets[1], &watchers[1], 20000);
    segq_deinit(&watchers[1]);
    segq_move(&sockets[2], &watchers[2], 30000); /* it makes the last pieces alone */
    assert_int_equal(watchers[2].held, 0);
    segq_deinit(&watchers[2]);
    assert_int_equal(n_coded, 10);
    for (size_t i = 0; i < 3; i++) {
        _cleanup_strbuf_ struct strbuf got = {0};

        drain(&sockets[i], &got, 777);
        assert_int_equal(got.len, 10000 * (i + 1));
        for (size_t at = 0; at < got.len; at++) {
            assert_int_equal(got.data[at], at / 2 % 251);
        }
        segq_deinit(&sockets[i]);
    }
    value->refs -= 100;
    assert_int_equal(value->refs, 1);
}

TEST(segq, a_large_buffer_is_shared_not_copied)
{
    struct buf *b = buf_new(100000);
    struct segq from = {0}, to = {0};
    uv_buf_t view;

    segq_append_buf(&from, buf_ref(b), 10);
    segq_move(&to, &from, 50000);
    assert_int_equal(segq_views(&to, &view, 1), 1);
    assert_ptr_equal(view.base, b->data + 10);
    assert_int_equal(b->refs, 3);
    segq_deinit(&from);
    segq_deinit(&to);
    assert_int_equal(b->refs, 1);
    buf_unref(b);
}

TEST(segq, queues_that_share_a_buffer_share_its_size)
{
    struct buf *b = buf_new(60000);
    struct segq q[3] = {0}, out = {0};

    for (size_t i = 0; i < ARRAY_SIZE(q); i++) {
        segq_share(&q[i], b, 0, 60000);
    }
    buf_unref(b);
    assert_int_equal(q[0].held, 60000);
    assert_int_equal(q[2].held, 20000);
    segq_deinit(&q[0]);
    segq_deinit(&q[1]);
    segq_move(&out, &q[2], 2000); /* a small part keeps the complete buffer in memory */
    assert_int_equal(segq_memory(&out), 30000);
    segq_deinit(&q[2]);
    assert_int_equal(segq_memory(&out), 60000);
    segq_deinit(&out);
}

TEST(segq, its_front_is_in_one_piece)
{
    static const char text[] = "0123456789";
    struct segq q = {0};
    uint8_t scratch[8];
    struct bytes front;

    segq_append_buf(&q, buf_copy(bytes_make(text, 6)), 2);
    front = segq_front(&q, scratch, sizeof(scratch));
    assert_true(bytes_eq(front, BYTES_LITERAL("2345")) && front.data != scratch); /* no copy */
    segq_append_buf(&q, buf_copy(bytes_make(text, 10)), 6);
    assert_true(bytes_eq(segq_front(&q, scratch, sizeof(scratch)), BYTES_LITERAL("23456789")));
    assert_true(bytes_eq(segq_front(&q, scratch, 5), BYTES_LITERAL("23456")));
    assert_true(bytes_eq(segq_front(&q, scratch, 3), BYTES_LITERAL("234")));
    segq_deinit(&q);
}

TEST(segq, moved_bytes_stay_when_the_source_grows)
{
    char part[1500];
    struct segq from = {0}, to = {0};
    _cleanup_strbuf_ struct strbuf got = {0};

    memset(part, 'a', sizeof(part));
    segq_append(&from, part, sizeof(part));
    segq_move(&to, &from, 1200); /* by reference; the rest of the buffer stays with `from` */
    segq_append(&from, "b", 1);
    assert_int_equal(from.bytes, 301);
    drain(&to, &got, 64);
    assert_int_equal(got.len, 1200);
    assert_null(memchr(got.data, 'b', got.len));
    segq_deinit(&from);
    segq_deinit(&to);
}

TEST(segq, a_line_may_span_buffers)
{
    char part[1500];
    struct segq q = {0};
    size_t text;

    assert_int_equal(segq_line(&q, &text), 0);
    memset(part, 'a', sizeof(part));
    segq_append(&q, part, sizeof(part));
    segq_append(&q, part, sizeof(part));
    assert_int_equal(segq_line(&q, &text), 3000); /* no line feed: all */
    assert_int_equal(text, 3000);
    segq_append_str(&q, "b\nc\n");
    assert_int_equal(segq_line(&q, &text), 3002);
    assert_int_equal(text, 3001);
    segq_consume(&q, 3002);
    assert_int_equal(segq_line(&q, &text), 2);
    segq_deinit(&q);
}

/* ---- deadlines ---- */

struct item {
    struct deadline d;
    uint64_t fired_ms;
};

static uv_loop_t loop;
static struct deadlines deadlines;

static void on_item(struct deadline *d)
{
    container_of(d, struct item, d)->fired_ms = uv_now(&loop);
}

TEST(deadline, each_expires_once_unless_dropped)
{
    struct item items[4] = {0};
    uint64_t begin;

    assert_int_equal(uv_loop_init(&loop), 0);
    deadlines_init(&deadlines, &loop);
    begin = uv_now(&loop);
    for (size_t i = 0; i < 4; i++) {
        deadline_init(&items[i].d, on_item);
        deadline_set(&deadlines, &items[i].d, 30 * (i + 1));
    }
    deadline_drop(&items[1].d);
    deadline_set(&deadlines, &items[0].d, 60); /* later than the timer */
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(items[1].fired_ms, 0);
    for (size_t i = 0; i < 4; i++) {
        uint64_t at = i == 0 ? 60 : 30 * (i + 1);

        if (i != 1) {
            assert_true(items[i].fired_ms >= begin + at);
        }
    }
    deadlines_close(&deadlines, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

static size_t n_expired;

static void on_slow_item(struct deadline *d _unused_)
{
    n_expired++;
    uv_sleep(JOBS_RUN_NS / 1000000);
}

TEST(deadline, many_due_deadlines_take_turns_with_the_loop)
{
    struct deadline all[50];

    assert_int_equal(uv_loop_init(&loop), 0);
    deadlines_init(&deadlines, &loop);
    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        deadline_init(&all[i], on_slow_item);
        deadline_set(&deadlines, &all[i], 0);
    }
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    assert_true(n_expired <= 2); /* libuv may run timers before and after its poll */
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(n_expired, ARRAY_SIZE(all));
    deadlines_close(&deadlines, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* ---- routes ---- */

TEST(route, json_paths_lose_their_version)
{
    assert_true(
        bytes_eq(method_json_path(BYTES_LITERAL("/v3/kv/range")), BYTES_LITERAL("/kv/range")));
    assert_true(bytes_eq(method_json_path(BYTES_LITERAL("/v3beta/x")), BYTES_LITERAL("/x")));
    assert_int_equal(method_json_path(BYTES_LITERAL("/v3")).len, 0);
    assert_int_equal(method_json_path(BYTES_LITERAL("/v3x/kv/range")).len, 0);
    assert_int_equal(method_json_path(BYTES_LITERAL("/v2/keys")).len, 0);
}

static int browser(struct api_env *api, const char *host, const char *origin, const char *site)
{
    struct conn plain = {0};
    struct exchange ex = {.server = &api->http, .conn = &plain, .host = bytes_str(host)};
    int status;

    browser_take_header(&ex, BYTES_LITERAL("origin"), bytes_str(origin));
    browser_take_header(&ex, BYTES_LITERAL("sec-fetch-site"), bytes_str(site));
    status = browser_check(&ex);
    exchange_forget_head(&ex);
    return status;
}

TEST(route, browsers_must_come_from_the_same_site)
{
    static const char *const names[] = {"store.example"}, *const any[] = {"*"};
    static const char *const urls[] = {"http://n1.example:2379"};
    struct api_env api = {.options = {.client_urls = urls, .n_client_urls = 1}};
    const struct exchange scraper = {.server = &api.http, .host = BYTES_LITERAL("store.example")};

    assert_int_equal(browser_check(&scraper), 0);
    assert_int_equal(browser(&api, "10.0.0.1:2379", "", "same-origin"), 0);
    assert_int_equal(browser(&api, "[::1]:1", "", "same-origin"), 0);
    assert_int_equal(browser(&api, "localhost", "", ""), 0);
    assert_int_equal(browser(&api, "10.0.0.1:2379", "http://10.0.0.1:2379", ""), 0);
    assert_int_equal(browser(&api, "10.0.0.1:2379", "http://10.0.0.1", ""), 403);
    assert_int_equal(browser(&api, "10.0.0.1:2379", "null", ""), 403);
    assert_int_equal(browser(&api, "10.0.0.1:2379", "", "cross-site"), 403);
    assert_int_equal(browser(&api, "n1.example:2379", "", ""), 0);
    assert_int_equal(browser(&api, "n1.example", "", ""), 0);
    assert_int_equal(browser(&api, "store.example:2379", "", ""), 421);
    assert_int_equal(browser(&api, "", "", ""), 421);
    api.options.host_whitelist = names;
    api.options.n_host_whitelist = 1;
    assert_int_equal(browser(&api, "store.example:2379", "", ""), 0);
    assert_int_equal(browser(&api, "other.example", "", ""), 421);
    api.options.host_whitelist = any;
    assert_int_equal(browser(&api, "other.example", "", ""), 0);
}

TEST(route, pages_of_other_sites_cannot_use_a_browsers_certificate)
{
    struct api_env api = {0};
    struct conn c = {.tls = (struct conn_tls *)&api /* any */};
    struct exchange ex = {.server = &api.http,
        .conn = &c,
        .verb = VERB_POST,
        .content_type = BYTES_LITERAL("application/json"),
        .host = BYTES_LITERAL("10.0.0.1:2379")};

    browser_take_header(&ex, BYTES_LITERAL("user-agent"), BYTES_LITERAL("Mozilla/5.0"));
    assert_int_equal(browser_check(&ex), 0);
    ex.content_type = BYTES_LITERAL("text/plain"); /* a form, sent by any page */
    assert_int_equal(browser_check(&ex), 403);
    browser_take_header(&ex, BYTES_LITERAL("origin"), BYTES_LITERAL("https://10.0.0.1:2379"));
    assert_int_equal(browser_check(&ex), 0);
    browser_take_header(&ex, BYTES_LITERAL("origin"),
        BYTES_LITERAL("http://10.0.0.1:2379")); /* anybody on the way may have written it */
    assert_int_equal(browser_check(&ex), 403);
    c.tls = NULL;
    browser_take_header(&ex, BYTES_LITERAL("origin"),
        BYTES_LITERAL("https://10.0.0.1:2379")); /* through a proxy with TLS */
    assert_int_equal(browser_check(&ex), 0);
    exchange_forget_head(&ex);
}

/* ---- the end of a body ---- */

/* Reads text, which arrives in parts of `step` bytes. Returns the length of the body with its
 * framing, 0 if it is incomplete, or -EBADMSG. */
static ssize_t body_end(const char *text, size_t step, struct strbuf *ret_data)
{
    struct h1_body b = h1_body_make(true, 0);
    size_t at = 0, len = strlen(text);

    for (size_t seen = MIN(step, len);; seen = MIN(seen + step, len)) {
        ssize_t n = 1;

        while (n > 0) {
            struct bytes data;

            n = h1_body_read(&b, bytes_make(text + at, seen - at), &data);
            strbuf_append_bytes(ret_data, data);
            at += n > 0 ? (size_t)n : 0;
            if (b.part == BODY_DONE) {
                return (ssize_t)at;
            }
        }
        if (n < 0 || seen == len) {
            return n;
        }
    }
}

TEST(h1_body, chunks_end_at_the_same_place_in_any_pieces)
{
    static const char text[] = "3\r\nabc\r\n00A;x=\"y\"\r\n0123456789\r\n0\r\nX: y\r\n\r\nGET";

    for (size_t step = 1; step < sizeof(text); step++) {
        _cleanup_strbuf_ struct strbuf data = {0};

        assert_int_equal(body_end(text, step, &data), sizeof(text) - 4);
        assert_string_equal(strbuf_cstr(&data), "abc0123456789");
    }
}

TEST(h1_body, ambiguous_chunks_are_refused)
{
    static const char *const bad[] = {"2;a\nb\r\n{}\r\n0\r\n\r\n", "2\n{}\r\n0\r\n\r\n",
        "2\r\n{}\n0\r\n\r\n", "2\r\n{}x\r\n0\r\n\r\n", "0\r\nX: y\n\n", "0\r\n\n\r\n", "\r\n",
        "+2\r\n{}", "0x2\r\n{}", " 2\r\n{}", "2 \r\n{}", "-1\r\n", "g\r\n", ";a\r\n",
        "1000000000000000\r\n", "2;a\rb\r\n{}"};

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        for (size_t step = 1; step < 20; step++) {
            _cleanup_strbuf_ struct strbuf data = {0};

            if (body_end(bad[i], step, &data) != -EBADMSG) {
                fail_msg("accepted: %s", bad[i]);
            }
        }
    }
}

/* ---- shares of connections ---- */

TEST(share, greedy_connections_leave_room_for_the_next)
{
    struct intake intake = {.shares_calls = true};

    for (intake.n_calling = 1; intake.n_calling < CALLS_TOTAL; intake.n_calling++) {
        size_t share = intake_calls_share(&intake);

        assert_true(share >= 1);
        assert_true((intake.n_calling + 1) * share <= CALLS_TOTAL);
    }
    intake.n_calling = CONNECTIONS_MAX;
    assert_int_equal(intake_calls_share(&intake), 1); /* every connection makes progress */
    intake.shares_calls = false;
    assert_int_equal(intake_calls_share(&intake), SIZE_MAX);
}

TEST_MAIN(UNIT(segq, bytes_come_out_in_order), UNIT(segq, a_large_buffer_is_shared_not_copied),
    UNIT(segq, queues_share_the_text_and_the_size_of_a_value),
    UNIT(segq, queues_that_share_a_buffer_share_its_size), UNIT(segq, a_line_may_span_buffers),
    UNIT(segq, moved_bytes_stay_when_the_source_grows), UNIT(segq, its_front_is_in_one_piece),
    UNIT(deadline, each_expires_once_unless_dropped),
    UNIT(deadline, many_due_deadlines_take_turns_with_the_loop),
    UNIT(route, json_paths_lose_their_version), UNIT(route, browsers_must_come_from_the_same_site),
    UNIT(route, pages_of_other_sites_cannot_use_a_browsers_certificate),
    UNIT(h1_body, chunks_end_at_the_same_place_in_any_pieces),
    UNIT(h1_body, ambiguous_chunks_are_refused),
    UNIT(share, greedy_connections_leave_room_for_the_next))
