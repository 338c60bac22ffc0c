/* A fleet has a letter for each host:
 *
 *     c  is called now      w  waits, and works       x  waits, and fails
 *     h  has passed         r  has just passed        u  is unchanged, and works
 *     f  has failed, and works again                  d  has failed, and stays down
 *     s  has left the apply
 *
 * The result is the order for the called hosts. */
#include "unit.h"

#include "batch_drains.h"

enum { HOSTS_MAX = 8 };

static enum turn_state state_of(char letter)
{
    static const char letters[] = "chrfds";
    static const enum turn_state states[] = {
        TURN_CALLED, TURN_HOLDING, TURN_HOLDING, TURN_FAILED, TURN_FAILED, TURN_SKIPPED};
    const char *at = strchr(letters, letter);

    return at != NULL ? states[at - letters] : TURN_WAITING;
}

static enum drain_order order_in(const char *fleet)
{
    static char *const names[] = {"web/shop"};
    const struct texts shop = {names, 1}, none = {0};
    struct apply_host hosts[HOSTS_MAX], *called[HOSTS_MAX];
    size_t n = 0, n_called = 0;

    for (; fleet[n] != '\0'; n++) {
        const char letter = fleet[n];
        const struct texts changed = letter == 'u' ? none : shop;

        hosts[n] = (struct apply_host){.candidate.services = changed,
            .services = changed,
            .drains = {changed, strchr("xhr", letter) != NULL ? none : shop, letter == 'r'},
            .turn = {.state = state_of(letter), .works_again = letter == 'f'}};
        if (letter == 'c') {
            called[n_called++] = &hosts[n];
        }
    }
    batch_drains_order((struct host_table){hosts, n}, (struct host_list){called, n_called});
    return called[0]->turn.call.drain;
}

TEST(batch_drains, a_host_leaves_while_another_host_is_well)
{
    assert_int_equal(order_in("cw"), DRAIN_LEAVES);
    assert_int_equal(order_in("cu"), DRAIN_LEAVES);
    assert_int_equal(order_in("hrcx"), DRAIN_LEAVES);
    assert_int_equal(order_in("cf"), DRAIN_LEAVES);
}

TEST(batch_drains, the_last_well_host_stays_in)
{
    assert_int_equal(order_in("c"), DRAIN_STAYS);
    assert_int_equal(order_in("cx"), DRAIN_STAYS);
    assert_int_equal(order_in("cds"), DRAIN_STAYS);
    assert_int_equal(order_in("cc"), DRAIN_STAYS);
}

TEST(batch_drains, the_balancer_gets_time_to_take_the_only_other_host_back)
{
    assert_int_equal(order_in("rc"), DRAIN_LEAVES_LATER);
    assert_int_equal(order_in("rccx"), DRAIN_LEAVES_LATER);
    assert_int_equal(order_in("rcw"), DRAIN_LEAVES);
}

TEST_MAIN(UNIT(batch_drains, a_host_leaves_while_another_host_is_well),
    UNIT(batch_drains, the_last_well_host_stays_in),
    UNIT(batch_drains, the_balancer_gets_time_to_take_the_only_other_host_back))
