/* Records of the catalog, and the health in a view. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "catalog.h"

static int add(struct catalog_view *v, const char *key, const char *value, struct err *reterr)
{
    return catalog_view_add(
        v, bytes_str(key), bytes_str(value), (struct catalog_revisions){0}, reterr);
}

static void a_bad_record_is_left_out_with_its_cause(void **state _unused_)
{
    static const char *const rows[][3] = {
        {"web/n/i", "[]", "not a JSON object"},
        {"web/n/i", "{\"service\":\"db\"}", "differs"},
        {"web/n/i;", "{\"service\":\"web\"}", "service id"},
        {"web//i", "{\"service\":\"web\"}", "node name"},
        {"web/n/i", "{\"service\":\"web\",\"port\":65536}", "port"},
        {"web/n/i", "{\"service\":\"web\",\"leased\":true}", "address"},
        {"web/n/i", "{\"service\":\"web\",\"address\":\"0.0.0.0\"}", "address"},
        {"web/n/i", "{\"service\":\"web\",\"address\":\"10.0.0.256\"}", "address"},
        {"web/n/i", "{\"service\":\"web\",\"address\":\"a:80\"}", "address"},
        {"web/n/i", "{\"service\":\"web\",\"tags\":[\"a\\nb\"]}", "tag \"a\\nb\""},
    };
    _cleanup_(catalog_view_deinit) struct catalog_view v = {0};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_free_ char *key = xasprintf(CATALOG_SERVICES "%s", rows[i][0]);
        _cleanup_err_ struct err e = {0};

        assert_int_equal(add(&v, key, rows[i][1], &e), -EINVAL);
        assert_non_null(strstr(e.text, rows[i][2]));
    }
    assert_int_equal(v.n_instances, 0);
}

static void health_is_the_worst_of_instance_and_node(void **state _unused_)
{
    static const char *const plain = "{\"service\":\"web\"}";
    static const char *const leased = "{\"service\":\"web\",\"leased\":true,\"address\":\"::1\"}";
    _cleanup_(catalog_view_deinit) struct catalog_view v = {0};

    add(&v, CATALOG_SERVICES "web/dead/1", plain, NULL);
    add(&v, CATALOG_SERVICES "web/dead/2", leased, NULL);
    add(&v, CATALOG_SERVICES "web/sick/1", plain, NULL);
    add(&v, CATALOG_SERVICES "web/unknown/1", plain, NULL);
    add(&v, CATALOG_NODES "dead", "{\"address\":\"d\"}", NULL);
    add(&v, CATALOG_NODES "sick", "{\"address\":\"s\",\"checks\":[{\"status\":\"warning\"}]}",
        NULL);
    add(&v, CATALOG_ALIVE "sick", "", NULL);
    catalog_view_finish(&v);
    assert_int_equal(v.n_instances, 3);
    assert_int_equal(v.instances[0].health, CATALOG_CRITICAL);
    assert_int_equal(v.instances[1].health, CATALOG_PASSING);
    assert_int_equal(v.instances[2].health, CATALOG_WARNING);
    assert_string_equal(catalog_instance_address(&v.instances[2]), "s");
}

static void a_random_tag_is_refused_or_comes_back(void **state _unused_)
{
    static const char *const pieces[] = {"a", " ", "\"", "\\", "\xc3\xa9", "`", "\n", "\xff"};
    enum { GOOD_PIECES = 6 };
    unsigned seed = 41;

    for (int round = 0; round < 500; round++) {
        _cleanup_strbuf_ struct strbuf tag = {0}, record = {0};
        _cleanup_arena_ struct arena arena = {0};
        const char *tags[1];
        struct catalog_instance x = {
            .service = "Web", .node = "n", .id = "a/b", .tags = tags, .n_tags = 1};
        _cleanup_free_ char *key = catalog_instance_key(&x);
        bool is_good = true;

        for (int n = rand_r(&seed) % 6; n > 0; n--) {
            size_t i = (size_t)rand_r(&seed) % ARRAY_SIZE(pieces);

            strbuf_append_str(&tag, pieces[i]);
            is_good = is_good && i < GOOD_PIECES;
        }
        tags[0] = strbuf_cstr(&tag);
        assert_int_equal(catalog_instance_encode(&x, &record, NULL) == 0, is_good);
        if (is_good) {
            assert_int_equal(
                catalog_instance_decode(bytes_str(key), strbuf_bytes(&record), &arena, &x, NULL),
                0);
            assert_string_equal(x.tags[0], tags[0]);
            assert_string_equal(x.id, "a/b");
        }
    }
}

static void an_address_with_its_port_has_brackets_for_ipv6(void **state _unused_)
{
    static const char *const rows[][2] = {
        {"10.0.0.1", "10.0.0.1:80"}, {"2001:db8::1", "[2001:db8::1]:80"}, {"", "node.example:80"}};
    const struct catalog_node node = {.address = "node.example"};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_free_ char *text = catalog_instance_address_port(
            &(struct catalog_instance){.address = rows[i][0], .port = 80, .host = &node});

        assert_string_equal(text, rows[i][1]);
    }
}

static void only_a_foreign_view_takes_a_record_against_the_rules(void **state _unused_)
{
    const struct catalog_instance x = {
        .service = "web", .node = "a/b c", .id = "#[1]", .is_foreign = true};
    _cleanup_(catalog_view_deinit) struct catalog_view own = {0}, foreign = {.is_foreign = true};
    _cleanup_free_ char *key = catalog_instance_key(&x);
    _cleanup_strbuf_ struct strbuf record = {0};

    assert_int_equal(catalog_instance_encode(&x, &record, NULL), 0);
    assert_int_equal(add(&own, key, strbuf_cstr(&record), NULL), -EINVAL);
    assert_int_equal(add(&foreign, key, strbuf_cstr(&record), NULL), 0);
    assert_string_equal(foreign.instances[0].node, x.node);
    assert_string_equal(foreign.instances[0].id, x.id);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bad_record_is_left_out_with_its_cause),
        cmocka_unit_test(health_is_the_worst_of_instance_and_node),
        cmocka_unit_test(a_random_tag_is_refused_or_comes_back),
        cmocka_unit_test(an_address_with_its_port_has_brackets_for_ipv6),
        cmocka_unit_test(only_a_foreign_view_takes_a_record_against_the_rules),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
