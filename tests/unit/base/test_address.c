#include "unit.h"

#include <stdbool.h>
#include <string.h>

#include "address.h"
#include "alloc.h"

static const char *const use_names[] = {"endpoint", "client URL", "peer URL"};

/* allowed[use] says whether this use takes the text. */
struct good {
    const char *text, *host, *path;
    uint16_t port;
    bool allowed[3];
};

TEST(address, each_use_takes_its_forms)
{
    static const struct good good[] = {
        {"http://127.0.0.1:2379", "127.0.0.1", NULL, 2379, {true, true, true}},
        {"http://h.example:1", "h.example", NULL, 1, {true, true, true}},
        {"http://[::1]:65535", "::1", NULL, 65535, {true, true, true}},
        {"http://[fe80::1%eth0]:1", "fe80::1%eth0", NULL, 1, {true, true, true}},
        {"http://h:1/", "h", NULL, 1, {true, true, false}},
        {"https://h:1", "h", NULL, 1, {true, true, true}},
        {"https://[::1]:1/", "::1", NULL, 1, {true, true, false}},
        {"unix:///run/a.sock", NULL, "/run/a.sock", 0, {true, true, false}},
        {"127.0.0.1:2379", "127.0.0.1", NULL, 2379, {true, false, false}},
        {"[::1]:2379", "::1", NULL, 2379, {true, false, false}},
    };

    for (size_t i = 0; i < ARRAY_SIZE(good) * 3; i++) {
        const struct good *g = &good[i / 3];
        enum address_use use = (enum address_use)(i % 3);
        _cleanup_address_ struct address a;
        int r = address_parse(g->text, use, &a, NULL);

        if (r != (g->allowed[use] ? 0 : DECREE_EINVALID_CONFIG)) {
            fail_msg("%s as %s: %d", g->text, use_names[use], r);
        }
        if (r == 0) {
            assert_int_equal(a.port, g->port);
            assert_string_equal(
                g->host != NULL ? a.host : a.path, g->host != NULL ? g->host : g->path);
            assert_true((a.host == NULL) != (a.path == NULL));
            assert_int_equal(a.is_tls, strncmp(g->text, "https:", 6) == 0);
        }
    }
}

TEST(address, anything_else_is_refused_for_every_use)
{
    static const char *const bad[] = {"", "h", ":1", "h:", "h:x", "http://", "http://h",
        "http://h:", "http://:1", "http://h:0", "http://h:65536", "http://h:99999999999",
        "http://h:1//", "http://h:1/v3", "http://h:1?x", "http://h:+1", "http://::1:1",
        "http://[::1]", "http://[]:1", "http://[[]]:1", "http://a b:1", "http://a,b:1",
        "http://a=b:1", "http://a\r\nX: y:1", "http://\xc3\xa4:1", "https://h", "ftp://h:1",
        "HTTP://h:1", "unix://run/x", "unix://"};

    for (size_t i = 0; i < ARRAY_SIZE(bad) * 3; i++) {
        _cleanup_err_ struct err e = {0};
        struct address a;

        if (address_parse(bad[i / 3], (enum address_use)(i % 3), &a, &e) !=
            DECREE_EINVALID_CONFIG) {
            fail_msg("accepted as %s: %s", use_names[i % 3], bad[i / 3]);
        }
        assert_null(a.host);
        assert_null(a.path);
        assert_non_null(strstr(e.text, bad[i / 3]));
    }
}

TEST(address, message_says_what_is_wrong_and_what_is_right)
{
    static const struct {
        const char *text;
        enum address_use use;
        const char *message;
    } cases[] = {
        {"h:1", ADDRESS_CLIENT_URL,
            "\"h:1\" cannot be used: it must begin with http://; write for example "
            "http://127.0.0.1:2379 or unix:///run/decree/client.sock"},
        {"http://user:secret@h:1", ADDRESS_CLIENT_URL,
            "\"…@h:1\" cannot be used: a user or a password cannot be a part of it; write for "
            "example http://127.0.0.1:2379 or unix:///run/decree/client.sock"},
        {"http://h:1/v3", ADDRESS_PEER_URL,
            "\"http://h:1/v3\" cannot be used: a path cannot follow the port; write for example "
            "http://10.0.0.1:2380"},
        {"http://h", ADDRESS_PEER_URL,
            "\"http://h\" cannot be used: it must end with a port from 1 to 65535; write for "
            "example http://10.0.0.1:2380"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_err_ struct err e = {0};
        struct address a;

        assert_int_equal(
            address_parse(cases[i].text, cases[i].use, &a, &e), DECREE_EINVALID_CONFIG);
        assert_string_equal(e.text, cases[i].message);
    }
}

TEST(address, socket_path_must_fit_the_kernels_structure)
{
    char text[7 + 109] = "unix:///";
    struct address a;

    memset(text + 8, 'x', 107);
    assert_int_equal(
        address_parse(text, ADDRESS_ENDPOINT, &a, NULL), DECREE_EINVALID_CONFIG); /* 108 bytes */
    text[7 + 107] = '\0';
    assert_int_equal(address_parse(text, ADDRESS_ENDPOINT, &a, NULL), 0);
    address_deinit(&a);
}

TEST(address, an_address_of_all_interfaces_is_known_in_every_spelling)
{
    static const struct {
        const char *text;
        bool any;
    } cases[] = {{"http://0.0.0.0:1", true}, {"http://[::]:1", true}, {"http://[0:0::0]:1", true},
        {"http://10.0.0.0:1", false}, {"http://[::1]:1", false}, {"http://localhost:1", false},
        {"unix:///a", false}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_address_ struct address a;

        assert_int_equal(address_parse(cases[i].text, ADDRESS_CLIENT_URL, &a, NULL), 0);
        assert_int_equal(address_is_any(&a), cases[i].any);
    }
}

TEST(address, a_slash_is_dropped_from_a_url_only)
{
    char url[] = "http://h:1/", tls[] = "https://h:1/", path[] = "unix:///run/",
         scheme[] = "http://";

    address_drop_slash(url);
    address_drop_slash(tls);
    address_drop_slash(path);
    address_drop_slash(scheme);
    assert_string_equal(url, "http://h:1");
    assert_string_equal(tls, "https://h:1");
    assert_string_equal(path, "unix:///run/");
    assert_string_equal(scheme, "http://");
}

TEST_MAIN(UNIT(address, each_use_takes_its_forms),
    UNIT(address, anything_else_is_refused_for_every_use),
    UNIT(address, message_says_what_is_wrong_and_what_is_right),
    UNIT(address, socket_path_must_fit_the_kernels_structure),
    UNIT(address, an_address_of_all_interfaces_is_known_in_every_spelling),
    UNIT(address, a_slash_is_dropped_from_a_url_only))
