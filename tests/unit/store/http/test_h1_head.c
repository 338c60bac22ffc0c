#include "unit.h"

#include <ctype.h>
#include <errno.h>

#include "buf.h"
#include "h1_head.h"

#define GET "GET / HTTP/1.1\r\nHost: x\r\n"

static struct h1_head head;

static ssize_t read_bytes(struct bytes b)
{
    static uint8_t text[HEADER_BYTES_MAX];

    return h1_head_read(memcpy(text, b.data, b.len), b.len, &head);
}

TEST(h1_head, is_complete_only_with_its_empty_line)
{
    const char text[] =
        "PUT /a?b HTTP/1.1\r\nHOST:\t x : y \r\nB:\r\nContent-Length: 04\r\n\r\nbody";

    for (size_t n = 0; n < sizeof(text); n++) {
        assert_int_equal(
            read_bytes(bytes_make(text, n)), n < strlen(text) - 4 ? 0 : strlen(text) - 4);
    }
    assert_true(bytes_is(head.method, "PUT") && bytes_is(head.target, "/a?b"));
    assert_true(bytes_is(head.fields[0].name, "host") && bytes_is(head.fields[0].value, "x : y"));
    assert_true(head.n_fields == 3 && head.fields[1].value.len == 0 && head.body.left == 4);
}

TEST(h1_head, takes_absolute_targets_and_blanks_before_extensions)
{
    struct h1_body body = h1_body_make(true, 0);
    struct bytes data;

    assert_true(read_bytes(bytes_str("GET HTTP://y:1/a?b HTTP/1.1\r\nHost: x\r\n\r\n")) > 0);
    assert_true(bytes_is(head.target, "/a?b") && bytes_is(head.fields[0].value, "y:1"));
    assert_true(read_bytes(bytes_str("GET https://[::1] HTTP/1.0\r\n\r\n")) > 0);
    assert_true(bytes_is(head.target, "/"));
    assert_int_equal(h1_body_read(&body, bytes_str("a \t;x\r\n"), &data), 7);
    assert_int_equal(body.left, 10);
}

TEST(h1_head, only_strict_heads_pass)
{
    static const char *const bad[] = {"GET / HTTP/1.0\n", GET "A: b\n", GET "A: b\r\n c",
        GET "A: b\r\n\tc", GET "A: b\rc", GET "A : b", GET "A b", GET "A\r\nB: c", GET ": b",
        GET "Host: x", "GET / HTTP/1.1", "GET / HTTP/2.0", "GET /", "GET  / HTTP/1.0",
        " / HTTP/1.0", "GET / HTTP/1.0 ", "GET /\t HTTP/1.0", "GET ftp://x/ HTTP/1.0",
        "GET http:/// HTTP/1.0", "GET http://u@x/ HTTP/1.0", "CONNECT / HTTP/1.0", "G(T / HTTP/1.0",
        GET "Content-Length:", GET "Content-Length: +1", GET "Content-Length: 1 1",
        GET "Content-Length: 18446744073709551617", GET "Content-Length: 1\r\nContent-Length: 1",
        GET "Content-Length: 1\r\nTransfer-Encoding: chunked",
        GET "Transfer-Encoding: chunked\r\nContent-Length: 1",
        GET "Transfer-Encoding: gzip, chunked", "GET / HTTP/1.0\r\nTransfer-Encoding: chunked"};

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        _cleanup_free_ char *text = xasprintf("%s\r\n\r\n", bad[i]);

        if (read_bytes(bytes_str(text)) != -EBADMSG) {
            fail_msg("passed: %s", bad[i]);
        }
    }
}

TEST(h1_head, each_byte_is_judged_at_each_place)
{
    for (int c = 0; c < 256; c++) {
        bool is_token = isalnum(c) || (c != 0 && strchr("!#$%&'*+-.^_`|~", c) != NULL);

        for (size_t at = 0; at < 40; at += at == 0 ? 2 : 1) {
            char text[] = GET "n:vvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvv\r\n\r\n";
            bool is_valid = at == 0 ? is_token : c == '\t' || !iscntrl(c);

            text[strlen(GET) + at] = (char)c;
            assert_int_equal(read_bytes(BYTES_LITERAL(text)) > 0, is_valid);
            assert_true(!is_valid || at > 0 || head.fields[1].name.data[0] == tolower(c));
        }
    }
}

TEST(h1_head, version_and_options_decide_about_the_connection)
{
    assert_true(read_bytes(bytes_str(GET "\r\n")) > 0 && head.keeps_alive && !head.asks_upgrade);
    assert_true(
        read_bytes(bytes_str(GET "Connection: TE, Close\r\n\r\n")) > 0 && !head.keeps_alive);
    assert_true(read_bytes(bytes_str("GET / HTTP/1.0\r\n\r\n")) > 0 && !head.keeps_alive);
    assert_true(
        read_bytes(bytes_str("GET / HTTP/1.0\r\nConnection: keep-alive,Upgrade\r\n\r\n")) > 0);
    assert_true(head.keeps_alive && head.asks_upgrade);
}

TEST(h1_head, headers_are_limited)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_append_str(&text, GET);
    for (int n = 1; n <= HEADERS_MAX; n++) {
        assert_int_equal(read_bytes(strbuf_bytes(&text)), 0);
        strbuf_append_str(&text, "a:\r\n");
    }
    assert_int_equal(read_bytes(strbuf_bytes(&text)), -EBADMSG);
}

TEST_MAIN(UNIT(h1_head, takes_absolute_targets_and_blanks_before_extensions),
    UNIT(h1_head, is_complete_only_with_its_empty_line), UNIT(h1_head, only_strict_heads_pass),
    UNIT(h1_head, each_byte_is_judged_at_each_place),
    UNIT(h1_head, version_and_options_decide_about_the_connection),
    UNIT(h1_head, headers_are_limited))
