#include "unit.h"

#include "name_map.h"

TEST(name_set, keeps_each_name_once_in_the_order_of_insertion)
{
    _cleanup_name_set_ struct name_set set = {0};

    assert_false(name_set_has(&set, "web2"));
    assert_int_equal(name_set_add(&set, "web2"), 0);
    assert_int_equal(name_set_add(&set, "web1"), 1);
    assert_int_equal(name_set_add(&set, "web2"), 0);
    assert_int_equal(set.n, 2);
    assert_string_equal(set.items[0], "web2");
    assert_string_equal(set.items[1], "web1");
    assert_false(name_set_has(&set, "web"));
}

TEST(name_set, keeps_the_positions_while_it_grows)
{
    enum { HOSTS = 10000 };
    _cleanup_name_set_ struct name_set set = {0};

    for (size_t i = 0; i < HOSTS; i++) {
        _cleanup_free_ char *name = xasprintf("web%zu", i);

        name_set_add(&set, name);
    }
    for (size_t i = 0; i < HOSTS; i++) {
        _cleanup_free_ char *name = xasprintf("web%zu", i);
        size_t position = SIZE_MAX;

        assert_true(name_set_find(&set, name, &position));
        assert_int_equal(position, i);
        assert_string_equal(set.items[i], name);
    }
}

TEST(name_set, can_be_used_again_after_deinit)
{
    _cleanup_name_set_ struct name_set set = {0};

    name_set_add(&set, "web1");
    name_set_deinit(&set);
    assert_false(name_set_has(&set, "web1"));
    assert_int_equal(name_set_add(&set, "web2"), 0);
}

TEST(name_map, keeps_the_order_of_keys_and_of_names)
{
    _cleanup_name_map_ struct name_map map = {0};

    name_map_add(&map, "timeout", "web2");
    name_map_add(&map, "disk full", "db1");
    name_map_add(&map, "timeout", "web1");
    assert_int_equal(map.keys.n, 2);
    assert_string_equal(map.keys.items[0], "timeout");
    assert_int_equal(map.lists[0].n, 2);
    assert_string_equal(map.lists[0].items[0], "web2");
    assert_string_equal(map.lists[0].items[1], "web1");
    assert_ptr_equal(name_map_find(&map, "disk full"), &map.lists[1]);
    assert_null(name_map_find(&map, "denied"));
}

TEST(name_map, a_list_may_have_a_name_twice)
{
    _cleanup_name_map_ struct name_map map = {0};

    name_map_add(&map, "timeout", "web1");
    name_map_add(&map, "timeout", "web1");
    assert_int_equal(map.lists[0].n, 2);
}

TEST(names_shorten, counts_the_names_that_do_not_fit)
{
    static const char *const names[] = {"web1", "web2", "web3", "web4", "web5"};
    _cleanup_free_ char *none = names_shorten(names, 0);
    _cleanup_free_ char *four = names_shorten(names, 4);
    _cleanup_free_ char *five = names_shorten(names, 5);

    assert_string_equal(none, "");
    assert_string_equal(four, "web1, web2, web3, web4");
    assert_string_equal(five, "web1, web2, web3 and 2 more");
}

TEST_MAIN(UNIT(name_set, keeps_each_name_once_in_the_order_of_insertion),
    UNIT(name_set, keeps_the_positions_while_it_grows),
    UNIT(name_set, can_be_used_again_after_deinit),
    UNIT(name_map, keeps_the_order_of_keys_and_of_names),
    UNIT(name_map, a_list_may_have_a_name_twice),
    UNIT(names_shorten, counts_the_names_that_do_not_fit))
