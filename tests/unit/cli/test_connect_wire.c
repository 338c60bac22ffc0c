#include "unit.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "socks.h"
#include "ssh_settings.h"
#include "trunk.h"

enum { SEEDS = 200 };

static void append_random(unsigned *seed, size_t n, struct strbuf *out)
{
    for (size_t i = 0; i < n; i++) {
        strbuf_append_char(out, (char)rand_r(seed));
    }
}

TEST(wire, a_hello_is_found_behind_any_noise_and_only_when_complete)
{
    for (unsigned i = 0; i < SEEDS; i++) {
        _cleanup_strbuf_ struct strbuf text = {0};
        struct connect_hello sent = {.name = "web 1"}, found;
        unsigned seed = i;
        size_t end;

        for (int n = rand_r(&seed) % (2 * CONNECT_ENDPOINTS_MAX); n > 0; n--) {
            connect_hello_add_endpoint(&sent, BYTES_LITERAL("store"), (uint16_t)rand_r(&seed));
        }
        append_random(&seed, i, &text);
        connect_hello_write(&sent, &text);
        end = text.len;
        append_random(&seed, i, &text);
        assert_int_equal(connect_hello_parse(bytes_make(text.data, end - 1), &found), 0);
        assert_int_equal(connect_hello_parse(strbuf_bytes(&text), &found), end);
        assert_string_equal(found.name, "web?1");
        assert_memory_equal(found.endpoints, sent.endpoints, sizeof(sent.endpoints));
    }
}

TEST(wire, an_endpoint_allows_its_port_only_on_its_host)
{
    struct connect_hello hello;

    (void)connect_hello_parse(
        BYTES_LITERAL("decree-connect-1 a 2379 store:443 ::1:8443\n"), &hello);
    assert_false(connect_hello_allows(&hello, BYTES_LITERAL("wiki"), 2379));
    assert_true(connect_hello_allows(&hello, BYTES_LITERAL("store"), 443));
    assert_true(connect_hello_allows(&hello, BYTES_LITERAL("::1"), 8443));
    assert_false(connect_hello_allows(&hello, BYTES_LITERAL("wiki"), 443));
    assert_false(connect_hello_allows(&hello, BYTES_LITERAL("store"), 8443));
}

TEST(wire, a_frame_is_read_back_only_when_complete)
{
    struct frame found;

    for (unsigned i = 0; i < SEEDS; i++) {
        _cleanup_strbuf_ struct strbuf payload = {0}, text = {0};
        unsigned seed = i;
        struct frame sent = {
            (uint8_t)i, (uint32_t)rand_r(&seed), .number = (uint32_t)rand_r(&seed)};

        append_random(&seed, i, &payload);
        sent.payload = strbuf_bytes(&payload);
        frame_write(sent, &text);
        for (size_t n = 0; n < text.len; n++) {
            assert_int_equal(frame_parse(bytes_make(text.data, n), &found), 0);
        }
        assert_int_equal(frame_parse(strbuf_bytes(&text), &found), text.len);
        assert_true(found.type == sent.type && found.stream == sent.stream);
        assert_true(found.number == sent.number && bytes_eq(found.payload, sent.payload));
    }
    assert_int_equal(frame_parse(BYTES_LITERAL("GET / HTTP/1.1\r\n"), &found), -EPROTO);
}

TEST(socks, a_random_request_is_read_back_in_its_two_steps)
{
    for (unsigned i = 0; i < SEEDS; i++) {
        _cleanup_strbuf_ struct strbuf text = {0};
        unsigned seed = i;
        const int port = rand_r(&seed) % UINT16_MAX, width = 1 + rand_r(&seed) % UINT8_MAX;
        _cleanup_free_ char *name = xasprintf("%0*u", width, i % 10);
        const struct bytes greeting =
            i % 2 == 0 ? BYTES_LITERAL("\5\2\0\2") : BYTES_LITERAL("\5\1\0");
        struct socks_request found;

        strbuf_append_bytes(&text, greeting);
        strbuf_printf(&text, "\5\1%c\3%c%s%c%c", 0, width, name, port >> 8, port & 0xff);
        for (size_t n = 0; n < text.len; n++) {
            assert_int_equal(socks_parse(bytes_make(text.data, n), &found),
                n < greeting.len ? SOCKS_NEEDS_GREETING : SOCKS_NEEDS_REQUEST);
        }
        assert_int_equal(socks_parse(strbuf_bytes(&text), &found), SOCKS_COMPLETE);
        assert_string_equal(found.host, name);
        assert_true(found.port == port && found.is_tls == (i % 2 == 0));
    }
}

TEST(socks, addresses_become_text_and_other_commands_fail)
{
    struct socks_request found;

    (void)socks_parse(BYTES_LITERAL("\5\1\0\5\1\0\1\177\0\0\1\11\113"), &found);
    assert_string_equal(found.host, "127.0.0.1");
    (void)socks_parse(
        BYTES_LITERAL("\5\1\0\5\1\0\4\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\11\113"), &found);
    assert_string_equal(found.host, "::1");
    assert_int_equal(socks_parse(BYTES_LITERAL("\5\1\0\5\2\0\1\177\0\0\1\0\1"), &found), SOCKS_BAD);
    assert_int_equal(socks_parse(BYTES_LITERAL("\4\1\0"), &found), SOCKS_BAD);
}

TEST(settings, only_an_automatic_and_lasting_master_is_kept)
{
    static const char *const masters[] = {"auto", "false", "true", "autoask"};
    static const char *const persists[] = {"no", "yes", "600"};

    for (unsigned i = 0; i < SEEDS; i++) {
        unsigned seed = i;
        const int master = rand_r(&seed) % 4, persist = rand_r(&seed) % 3;
        const bool has_path = rand_r(&seed) % 2 == 0, has_timeout = rand_r(&seed) % 2 == 0;
        _cleanup_free_ char *text =
            xasprintf("hostname web1\ncontrolmaster %s\n%scontrolpersist %s\nconnecttimeout %s\n",
                masters[master], has_path ? "controlpath /a b\n" : "", persists[persist],
                has_timeout ? "30" : "none");
        struct ssh_settings s = ssh_settings_parse(bytes_str(text));

        assert_string_equal(s.host_name, "web1");
        assert_true(has_path ? strcmp(s.control_path, "/a b") == 0 : s.control_path == NULL);
        assert_int_equal(s.keeps_master, has_path && master == 0 && persist > 0);
        assert_int_equal(s.has_connect_timeout, has_timeout);
        ssh_settings_deinit(&s);
    }
}

/* ---- two ends of a link ---- */

struct ends {
    int near, far;
};

static struct ends make_ends(void)
{
    int fds[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    return (struct ends){fds[0], fds[1]};
}

/* Returns the sockets of the two programs that talk through the stream. */
static struct ends add_stream(struct trunk *near, struct trunk *far, uint32_t id)
{
    const struct ends a = make_ends(), b = make_ends();

    assert_non_null(trunk_add(near, id, a.far));
    assert_non_null(trunk_add(far, id, b.near));
    return (struct ends){a.near, b.far};
}

static void turn_both(struct trunk *near, struct trunk *far)
{
    assert_int_equal(trunk_turn(near, NULL, 0, 0), 0);
    assert_int_equal(trunk_turn(far, NULL, 0, 0), 0);
}

TEST(trunk, a_slow_reader_stops_only_its_own_stream_and_loses_nothing)
{
    enum { TURNS = 1000, CHUNK = 64 * 1024 };
    const struct ends link = make_ends();
    struct trunk near = {link.near, .out_fd = link.near}, far = {link.far, .out_fd = link.far};
    const struct ends slow = add_stream(&near, &far, 1), fast = add_stream(&near, &far, 2);
    _cleanup_strbuf_ struct strbuf sent = {0}, received = {0};
    unsigned seed = 1;
    size_t n_sent = 0;
    ssize_t n;
    char word[8];

    append_random(&seed, 2 * (size_t)CONNECT_WINDOW_BYTES, &sent);
    for (int i = 0; i < TURNS; i++) {
        n = write(slow.near, sent.data + n_sent, sent.len - n_sent);
        n_sent += n > 0 ? (size_t)n : 0;
        turn_both(&near, &far);
    }
    assert_true(n_sent > CONNECT_WINDOW_BYTES && n_sent < sent.len);
    assert_int_equal(write(fast.near, "hi", 2), 2);
    turn_both(&near, &far);
    turn_both(&near, &far);
    assert_int_equal(read(fast.far, word, sizeof(word)), 2);

    (void)close(slow.near);
    for (int i = 0; (n = read(slow.far, strbuf_reserve(&received, CHUNK), CHUNK)) != 0; i++) {
        assert_true(i < TURNS);
        received.len += n > 0 ? (size_t)n : 0;
        turn_both(&near, &far);
    }
    assert_true(bytes_eq(strbuf_bytes(&received), bytes_make(sent.data, n_sent)));
    assert_true(near.n_streams == 1 && far.n_streams == 1);
    (void)close(link.near);
    assert_int_equal(trunk_turn(&far, NULL, 0, 0), -EPIPE);
    trunk_deinit(&near);
    trunk_deinit(&far);
}

TEST_MAIN(UNIT(wire, a_hello_is_found_behind_any_noise_and_only_when_complete),
    UNIT(wire, an_endpoint_allows_its_port_only_on_its_host),
    UNIT(wire, a_frame_is_read_back_only_when_complete),
    UNIT(socks, a_random_request_is_read_back_in_its_two_steps),
    UNIT(socks, addresses_become_text_and_other_commands_fail),
    UNIT(settings, only_an_automatic_and_lasting_master_is_kept),
    UNIT(trunk, a_slow_reader_stops_only_its_own_stream_and_loses_nothing))
