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

TEST(newcomers, cheap_and_costly_reads_wait_apart)
{
    struct list costly = LIST_EMPTY_AT(costly), cheap = LIST_EMPTY_AT(cheap);
    struct newcomers n;

    newcomers_init(&n);
    for (int i = 0; i < 1000; i++) {
        newcomers_count_read(&n, 10000, false); /* only cheap reads fill the iteration */
    }
    assert_false(newcomers_let_read(&n, &costly, UINT64_C(1000000000)));
    assert_false(newcomers_let_read(&n, &cheap, 0));
    n.cheap_ns = UINT64_C(1000000000);
    assert_null(newcomers_next_cheap(&n));
    assert_ptr_equal(newcomers_next(&n), &costly);
    assert_true(newcomers_end_turn(&n));
    n.turn_ns = UINT64_C(1000000000);
    assert_ptr_equal(newcomers_next_cheap(&n), &cheap);
    assert_false(newcomers_end_turn(&n));
}

TEST_MAIN(UNIT(newcomers, cheap_and_costly_reads_wait_apart),
    UNIT(newcomers, wait_when_the_time_is_used_up_or_others_wait),
    UNIT(newcomers, begun_handshakes_go_first_and_nobody_starves))
