#include "unit.h"

#include <stdio.h>

#include "guesses.h"

static const struct budget_owner stranger = {.address = {1}};

/* Of 100 addresses without wrong passwords. A few may share a slot with a guessing address. */
static int count_slowed_others(const struct guesses *g)
{
    int n = 0;

    for (unsigned char i = 0; i < 100; i++) {
        n += guesses_are_many(
            g, (struct guess){&(struct budget_owner){.address = {2, i}}, "root", 0});
    }
    return n;
}

TEST(guesses, a_guessing_address_is_slowed_until_it_stops)
{
    static struct guesses g;
    struct guess x = {&stranger, "root", 0};

    for (int i = 0; i < 5 * GUESSES_MAX; i++) {
        assert_int_equal(guesses_are_many(&g, x), i >= GUESSES_PAIR_MAX);
        guesses_add(&g, x);
    }
    assert_in_range(count_slowed_others(&g), 0, 20);
    x.now_s = 2 * GUESS_FORGET_S;
    assert_false(guesses_are_many(&g, x));
}

TEST(guesses, many_names_do_not_help)
{
    static struct guesses g;
    char name[16];
    struct guess x = {&stranger, name, 0};

    for (int i = 0; i <= GUESSES_MAX; i++) {
        (void)snprintf(name, sizeof(name), "u%d", i);
        assert_int_equal(guesses_are_many(&g, x), i == GUESSES_MAX);
        guesses_add(&g, x);
    }
}

TEST(guesses, many_addresses_do_not_help_and_do_not_slow_the_user)
{
    static struct guesses g;

    for (int i = 0; i < GUESSES_MAX; i++) {
        struct budget_owner address = {.address = {1, (unsigned char)(i % 50)}};

        guesses_add(&g, (struct guess){&address, "root", 0});
    }
    assert_true(guesses_are_many(&g, (struct guess){&stranger, "root", 0}));
    assert_in_range(count_slowed_others(&g), 0, 20);
}

TEST_MAIN(UNIT(guesses, a_guessing_address_is_slowed_until_it_stops),
    UNIT(guesses, many_names_do_not_help),
    UNIT(guesses, many_addresses_do_not_help_and_do_not_slow_the_user))
