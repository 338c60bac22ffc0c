#include "unit.h"

#include "api_limits.h"
#include "newcomers.h"

enum { EACH = 5, TURN_NS = NEWCOMERS_TURN_US * 1000 };

TEST(newcomers, wait_when_the_time_is_used_up_or_others_wait)
{
    struct newcomers n;
    struct list first, second;

    newcomers_init(&n);
    list_init(&first);
    list_init(&second);
    assert_true(newcomers_admit(&n, &first, false));
    n.turn_ns = TURN_NS;
    assert_false(newcomers_admit(&n, &first, true));
    assert_null(newcomers_next(&n));
    assert_true(newcomers_end_turn(&n));
    assert_false(newcomers_admit(&n, &second, false));
    assert_ptr_equal(newcomers_next(&n), &first);
    assert_ptr_equal(newcomers_next(&n), &second);
    assert_false(newcomers_end_turn(&n));
}

TEST(newcomers, begun_handshakes_go_first_and_nobody_starves)
{
    struct list fresh[EACH], begun[EACH];
    const struct list *const order[] = {&begun[0], &begun[1], &fresh[4], &begun[2], &begun[3],
        &fresh[0], &begun[4], &fresh[3], &fresh[1], &fresh[2], NULL};
    struct newcomers n;

    newcomers_init(&n);
    n.turn_ns = TURN_NS;
    for (size_t i = 0; i < EACH; i++) {
        list_init(&fresh[i]);
        list_init(&begun[i]);
        assert_false(newcomers_admit(&n, &fresh[i], false));
        assert_false(newcomers_admit(&n, &begun[i], true));
    }
    assert_true(newcomers_end_turn(&n));
    for (size_t i = 0; i < ARRAY_SIZE(order); i++) {
        assert_ptr_equal(newcomers_next(&n), order[i]);
    }
}

TEST(newcomers, cheap_reads_that_come_back_starve_no_other_connection)
{
    struct list cheap[3], costly = LIST_EMPTY_AT(costly);
    bool is_served[ARRAY_SIZE(cheap) + 1] = {0};
    struct newcomers n;

    newcomers_init(&n);
    newcomers_count_read(&n, UINT64_C(1000000000), false);
    assert_false(newcomers_let_read(&n, &costly, UINT64_C(1000000000)));
    for (size_t i = 0; i < ARRAY_SIZE(cheap); i++) {
        list_init(&cheap[i]);
        assert_false(newcomers_let_read(&n, &cheap[i], 0));
    }
    for (int turn = 0; turn < 20; turn++) {
        struct list *link = newcomers_next(&n);

        is_served[link == &costly ? ARRAY_SIZE(cheap) : (size_t)(link - cheap)] = true;
        assert_false(newcomers_let_read(&n, link, 0));
    }
    for (size_t i = 0; i < ARRAY_SIZE(is_served); i++) {
        assert_true(is_served[i]);
    }
}

TEST_MAIN(UNIT(newcomers, cheap_reads_that_come_back_starve_no_other_connection),
    UNIT(newcomers, wait_when_the_time_is_used_up_or_others_wait),
    UNIT(newcomers, begun_handshakes_go_first_and_nobody_starves))
