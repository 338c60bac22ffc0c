#include "unit.h"

#include "api_limits.h"
#include "conn_turns.h"

enum { EACH = 5, TURN_NS = STEPS_TURN_US * 1000 };

TEST(conn_turns, wait_when_the_time_is_used_up_or_others_wait)
{
    struct conn_turns t;
    struct list first, second;

    conn_turns_init(&t);
    list_init(&first);
    list_init(&second);
    assert_true(conn_turns_admit(&t, &first, false));
    t.steps_ns = TURN_NS;
    assert_false(conn_turns_admit(&t, &first, true));
    assert_null(conn_turns_next(&t));
    assert_true(conn_turns_end_iteration(&t));
    assert_false(conn_turns_admit(&t, &second, false));
    assert_ptr_equal(conn_turns_next(&t), &first);
    assert_ptr_equal(conn_turns_next(&t), &second);
    assert_false(conn_turns_end_iteration(&t));
}

TEST(conn_turns, begun_handshakes_go_first_and_nobody_starves)
{
    struct list fresh[EACH], begun[EACH];
    const struct list *const order[] = {&begun[0], &begun[1], &fresh[4], &begun[2], &begun[3],
        &fresh[0], &begun[4], &fresh[3], &fresh[1], &fresh[2], NULL};
    struct conn_turns t;

    conn_turns_init(&t);
    t.steps_ns = TURN_NS;
    for (size_t i = 0; i < EACH; i++) {
        list_init(&fresh[i]);
        list_init(&begun[i]);
        assert_false(conn_turns_admit(&t, &fresh[i], false));
        assert_false(conn_turns_admit(&t, &begun[i], true));
    }
    assert_true(conn_turns_end_iteration(&t));
    for (size_t i = 0; i < ARRAY_SIZE(order); i++) {
        assert_ptr_equal(conn_turns_next(&t), order[i]);
    }
}

static bool is_not(struct list *link, const void *other)
{
    return link != other;
}

TEST(conn_turns, an_address_goes_to_the_back_after_its_turn_of_handshakes)
{
    const uint64_t half_ns = HANDSHAKES_TURN_MS * UINT64_C(500000);

    for (int has_begun = 0; has_begun <= 1; has_begun++) {
        struct list links[3];
        struct conn_turns t;
        const struct list *line = has_begun ? &t.handshakes.begun : &t.handshakes.fresh;

        conn_turns_init(&t);
        t.is_shaking = true;
        for (size_t i = 0; i < ARRAY_SIZE(links); i++) {
            list_init(&links[i]);
            assert_false(conn_turns_admit_handshake(&t, &links[i], has_begun));
        }
        conn_turns_end_shaking(&t, half_ns, is_not, &links[2]);
        assert_false(t.is_shaking);
        assert_ptr_equal(line->next, &links[0]);
        conn_turns_end_shaking(&t, half_ns, is_not, &links[2]);
        conn_turns_end_shaking(&t, half_ns, is_not, &links[1]); /* a new turn has begun */
        assert_ptr_equal(line->next, &links[2]);
        assert_ptr_equal(line->next->next, &links[0]);
        assert_ptr_equal(line->prev, &links[1]);
    }
}

TEST(conn_turns, handshakes_wait_for_the_worker_and_hold_up_nobody_else)
{
    struct list shake = LIST_EMPTY_AT(shake), other = LIST_EMPTY_AT(other);
    struct conn_turns t;

    conn_turns_init(&t);
    assert_true(conn_turns_admit_handshake(&t, &shake, false));
    t.is_shaking = true;
    assert_false(conn_turns_admit_handshake(&t, &shake, false));
    assert_true(conn_turns_admit(&t, &other, false));
    assert_null(conn_turns_next(&t));
    assert_false(conn_turns_end_iteration(&t)); /* the loop may sleep */
    t.is_shaking = false;
    assert_true(conn_turns_end_iteration(&t));
    assert_ptr_equal(conn_turns_next(&t), &shake);
}

TEST(conn_turns, cheap_and_costly_reads_wait_apart)
{
    struct list costly = LIST_EMPTY_AT(costly), cheap = LIST_EMPTY_AT(cheap);
    struct conn_turns t;

    conn_turns_init(&t);
    for (int i = 0; i < 1000; i++) {
        conn_turns_count_read(&t, 10000, false); /* only cheap reads fill the iteration */
    }
    assert_false(conn_turns_let_read(&t, &costly, UINT64_C(1000000000)));
    assert_false(conn_turns_let_read(&t, &cheap, 0));
    t.cheap_ns = UINT64_C(1000000000);
    assert_null(conn_turns_next_cheap(&t));
    assert_ptr_equal(conn_turns_next(&t), &costly);
    assert_true(conn_turns_end_iteration(&t));
    t.steps_ns = UINT64_C(1000000000);
    assert_ptr_equal(conn_turns_next_cheap(&t), &cheap);
    assert_false(conn_turns_end_iteration(&t));
}

TEST_MAIN(UNIT(conn_turns, handshakes_wait_for_the_worker_and_hold_up_nobody_else),
    UNIT(conn_turns, an_address_goes_to_the_back_after_its_turn_of_handshakes),
    UNIT(conn_turns, cheap_and_costly_reads_wait_apart),
    UNIT(conn_turns, wait_when_the_time_is_used_up_or_others_wait),
    UNIT(conn_turns, begun_handshakes_go_first_and_nobody_starves))
