#include "unit.h"

#include "handshake_queue.h"
#include "http_limits.h"

enum { EACH = 5 };

TEST(handshake_queue, begun_handshakes_go_first_and_nobody_starves)
{
    struct list fresh[EACH], begun[EACH];
    const struct list *const order[] = {&begun[0], &begun[1], &fresh[4], &begun[2], &begun[3],
        &fresh[0], &begun[4], &fresh[3], &fresh[1], &fresh[2], NULL};
    struct handshake_queue t;

    handshake_queue_init(&t);
    t.is_working = true;
    for (size_t i = 0; i < EACH; i++) {
        list_init(&fresh[i]);
        list_init(&begun[i]);
        assert_false(handshake_queue_admit(&t, &fresh[i], false));
        assert_false(handshake_queue_admit(&t, &begun[i], true));
    }
    t.is_working = false;
    for (size_t i = 0; i < ARRAY_SIZE(order); i++) {
        assert_ptr_equal(handshake_queue_next(&t), order[i]);
    }
}

static bool is_not(struct list *link, const void *other)
{
    return link != other;
}

TEST(handshake_queue, an_address_goes_to_the_back_after_its_turn_of_handshakes)
{
    const uint64_t half_ns = HANDSHAKES_TURN_MS * UINT64_C(500000);

    for (int has_begun = 0; has_begun <= 1; has_begun++) {
        struct list links[3];
        struct handshake_queue t;
        const struct list *line = has_begun ? &t.begun : &t.fresh;

        handshake_queue_init(&t);
        t.is_working = true;
        for (size_t i = 0; i < ARRAY_SIZE(links); i++) {
            list_init(&links[i]);
            assert_false(handshake_queue_admit(&t, &links[i], has_begun));
        }
        handshake_queue_end_step(&t, half_ns, is_not, &links[2]);
        assert_false(t.is_working);
        assert_ptr_equal(line->next, &links[0]);
        handshake_queue_end_step(&t, half_ns, is_not, &links[2]);
        handshake_queue_end_step(&t, half_ns, is_not, &links[1]); /* a new turn has begun */
        assert_ptr_equal(line->next, &links[2]);
        assert_ptr_equal(line->next->next, &links[0]);
        assert_ptr_equal(line->prev, &links[1]);
    }
}

TEST(handshake_queue, handshakes_wait_for_the_worker)
{
    struct list shake = LIST_EMPTY_AT(shake);
    struct handshake_queue t;

    handshake_queue_init(&t);
    assert_true(handshake_queue_admit(&t, &shake, false));
    t.is_working = true;
    assert_false(handshake_queue_admit(&t, &shake, false));
    assert_null(handshake_queue_next(&t));
    t.is_working = false;
    assert_ptr_equal(handshake_queue_next(&t), &shake);
}

TEST_MAIN(UNIT(handshake_queue, handshakes_wait_for_the_worker),
    UNIT(handshake_queue, an_address_goes_to_the_back_after_its_turn_of_handshakes),
    UNIT(handshake_queue, begun_handshakes_go_first_and_nobody_starves))
