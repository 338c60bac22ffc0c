#include "unit.h"

#include <string.h>

#include "endpoints.h"

/* A reply of the cluster 7 with these members' client URLs. */
static json_t *members(const char *const *urls, size_t n)
{
    json_t *list = json_array();

    for (size_t i = 0; i < n; i++) {
        (void)json_array_append_new(list, json_pack("{s:[s]}", "clientURLs", urls[i]));
    }
    return json_pack("{s:{s:s}, s:o}", "header", "cluster_id", "7", "members", list);
}

/* Follows the members, and compares the endpoints with `wanted`, which begins with the current one.
 */
static void expect_following(const char *given, size_t current, const char *const *urls, size_t n,
    const char *wanted, bool changes)
{
    struct endpoints e = {0};
    json_t *reply = members(urls, n);
    _cleanup_strbuf_ struct strbuf got = {0};
    char *text;

    assert_int_equal(endpoints_add(&e, given, NULL), 0);
    e.current = current;
    text = endpoints_follow(&e, reply, given);
    assert_int_equal(text != NULL, changes);
    free(text);
    text = endpoints_follow(&e, reply, given);
    assert_null(text); /* the second time there is nothing new */
    for (size_t i = 0; i < e.n; i++) {
        strbuf_printf(&got, "%s%s", i > 0 ? " " : "", e.list[(e.current + i) % e.n]->text);
    }
    assert_string_equal(strbuf_cstr(&got), wanted);
    endpoints_deinit(&e);
    json_decref(reply);
}

#define FOLLOWING(given, current, wanted, changes, ...)                                            \
    expect_following(given, current, (const char *const[]){__VA_ARGS__},                           \
        ARRAY_SIZE(((const char *const[]){__VA_ARGS__})), wanted, changes)

TEST(endpoints, members_come_first_and_the_given_ones_stay)
{
    FOLLOWING("10.0.0.1:1,10.0.0.2:1", 0, "10.0.0.1:1 http://10.0.0.3:1 10.0.0.2:1", true,
        "http://10.0.0.1:1", "http://10.0.0.3:1");
    FOLLOWING("http://a:1", 0, "http://a:1 http://10.0.0.1:1", true, "http://10.0.0.1:1");
}

TEST(endpoints, a_proxy_and_a_socket_are_not_left)
{
    FOLLOWING("10.0.0.9:1", 0, "10.0.0.9:1", false, "http://10.0.0.1:1");
    FOLLOWING("unix:///s", 0, "unix:///s", false, "http://localhost:80");
}

TEST(endpoints, loopback_addresses_are_for_this_host_only)
{
    FOLLOWING("10.0.0.1:1", 0, "10.0.0.1:1", false, "http://10.0.0.1:1", "http://127.0.0.1:1");
    FOLLOWING("127.0.0.1:1", 0, "127.0.0.1:1 http://127.0.0.1:2", true, "http://127.0.0.1:1",
        "http://127.0.0.1:2");
}

TEST(endpoints, tls_is_neither_left_nor_begun)
{
    FOLLOWING("https://10.0.0.1:1", 0, "https://10.0.0.1:1 https://10.0.0.2:1", true,
        "https://10.0.0.1:1", "http://10.0.0.3:1", "https://10.0.0.2:1", "https://127.0.0.1:1");
    FOLLOWING("10.0.0.1:1", 0, "10.0.0.1:1", false, "http://10.0.0.1:1", "https://10.0.0.2:1");
}

TEST(endpoints, a_learned_endpoint_may_not_change_its_cluster)
{
    static const char *const urls[] = {"http://10.0.0.1:1", "http://10.0.0.2:1"};
    struct endpoints e = {0};
    json_t *reply = members(urls, 2), *other;

    assert_int_equal(endpoints_add(&e, urls[0], NULL), 0);
    free(endpoints_follow(&e, reply, urls[0]));
    other = json_pack("{s:{s:s}}", "header", "cluster_id", "8");
    assert_int_equal(e.n, 2);
    assert_false(endpoint_is_foreign(e.list[1], reply));
    assert_true(endpoint_is_foreign(e.list[1], other));
    assert_false(endpoint_is_foreign(e.list[0], other)); /* a person has named it */
    endpoints_deinit(&e);
    json_decref(reply);
    json_decref(other);
}

TEST(endpoints, an_endpoint_stays_for_the_requests_that_use_it)
{
    struct endpoints e = {0};
    struct endpoint *used;

    assert_int_equal(endpoints_add(&e, "a:1,b:1", NULL), 0);
    used = endpoint_ref(e.list[0]);
    assert_ptr_equal(endpoints_next(&e, used), e.list[1]);
    endpoints_deinit(&e);
    assert_int_equal(endpoints_add(&e, "c:1,d:1", NULL), 0);
    assert_ptr_equal(endpoints_next(&e, used), e.list[0]);
    assert_string_equal(used->text, "a:1");
    endpoint_unref(used);
    endpoints_deinit(&e);
}

TEST(endpoints, the_hosts_of_failed_relays_go_to_all_members)
{
    static const char *const urls[] = {
        "http://10.0.0.1:1", "http://10.0.0.2:1", "http://10.0.0.3:1"};
    json_auto_t *reply = members(urls, ARRAY_SIZE(urls));
    struct endpoints relays = {0};
    size_t at_first_relay = 0, at_member[ARRAY_SIZE(urls)] = {0};

    assert_int_equal(endpoints_add(&relays, "http://10.1.0.1:1,http://10.1.0.2:1", NULL), 0);
    for (uint32_t host = 0; host < 600; host++) {
        struct endpoints e = {0};

        assert_int_equal(endpoints_add(&e, urls[0], NULL), 0);
        endpoints_prefer(&e, &relays, host);
        free(endpoints_follow(&e, reply, urls[0]));
        assert_null(endpoints_follow(&e, reply, urls[0]));
        at_first_relay += e.list[e.current] == relays.list[0];
        for (size_t i = 0; i < relays.n; i++) {
            assert_true(e.list[e.current]->is_relay);
            endpoints_leave(&e, e.list[e.current]);
        }
        for (size_t i = 0; i < ARRAY_SIZE(urls); i++) {
            at_member[i] += strcmp(e.list[e.current]->text, urls[i]) == 0;
        }
        endpoints_deinit(&e);
    }
    assert_in_range(at_first_relay, 250, 350);
    for (size_t i = 0; i < ARRAY_SIZE(urls); i++) {
        assert_in_range(at_member[i], 150, 250);
    }
    endpoints_deinit(&relays);
}

TEST_MAIN(UNIT(endpoints, the_hosts_of_failed_relays_go_to_all_members),
    UNIT(endpoints, members_come_first_and_the_given_ones_stay),
    UNIT(endpoints, a_proxy_and_a_socket_are_not_left),
    UNIT(endpoints, loopback_addresses_are_for_this_host_only),
    UNIT(endpoints, tls_is_neither_left_nor_begun),
    UNIT(endpoints, a_learned_endpoint_may_not_change_its_cluster),
    UNIT(endpoints, an_endpoint_stays_for_the_requests_that_use_it))
