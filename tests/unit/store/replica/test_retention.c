/* The limits of history. The revision rises with the time, so a revision tells its age. */
#include "unit.h"

#include <stdbool.h>

#include "macros.h"
#include "retention.h"

#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)

/* Time of the first call, as no clock begins at 0. */
#define START UINT64_C(123456789)

/* The revision becomes r at START + (r - 1) * unit_ms. */
struct run {
    struct retention r;
    uint64_t now, unit_ms;
    int64_t goal;
};

static struct run begin(struct retention_rule rule, uint64_t unit_ms)
{
    struct run x = {.now = START, .unit_ms = unit_ms};

    retention_init(&x.r, rule, START);
    return x;
}

static bool moves(struct run *x, uint64_t ms)
{
    int64_t before = x->goal;

    x->now += ms;
    x->goal = retention_goal(&x->r, x->now, (int64_t)((x->now - START) / x->unit_ms) + 1);
    assert_true(x->goal >= before);
    return x->goal != before;
}

TEST(retention, without_a_limit_nothing_is_given_up)
{
    struct run x = begin((struct retention_rule){0}, SECOND);

    for (int i = 0; i < 1000; i++) {
        assert_false(moves(&x, HOUR));
    }
}

TEST(retention, an_hour_is_kept_and_more_goes_each_hour)
{
    struct run x = begin((struct retention_rule){.ms = HOUR}, MINUTE);

    (void)moves(&x, 0);
    for (uint64_t s = 1; s <= 10 * 3600; s++) {
        bool moved = moves(&x, SECOND);

        assert_int_equal(moved, s % 3600 == 0);
        if (moved) { /* the revision of an hour ago */
            assert_int_equal(x.goal, s / 60 - 60 + 1);
        }
    }
}

TEST(retention, a_day_is_kept_and_more_goes_each_hour)
{
    struct run x = begin((struct retention_rule){.ms = 24 * HOUR}, MINUTE);

    (void)moves(&x, 0);
    for (uint64_t m = 1; m <= 72 * 60; m++) {
        assert_int_equal(moves(&x, MINUTE), m >= 24 * 60 && m % 60 == 0);
    }
    assert_int_equal(x.goal, 48 * 60 + 1);
}

/* All ages from milliseconds to a century, with ticks of many lengths, and pauses of the process.
 */
TEST(retention, nothing_younger_than_the_limit_goes_and_little_that_is_older_stays)
{
    for (uint64_t ms = 10; ms < 100 * 365 * 24 * HOUR; ms = ms * 17 / 10) {
        uint64_t interval = MIN(ms, HOUR);

        for (uint64_t tick = MAX(interval / 100, UINT64_C(1)); tick <= interval / 10; tick *= 2) {
            struct run x = begin((struct retention_rule){.ms = ms}, 1);
            uint64_t step = MAX(tick, ms / 2000), gap = MAX(interval / 10, ms / 500) + 2 * step;

            for (int i = 0; i < 10000; i++) {
                uint64_t age, pause = i == 5000 ? 3 * ms : 0;

                (void)moves(&x, step + pause);
                age = x.now - START - (uint64_t)x.goal + 1;
                assert_true(x.goal == 0 || age >= ms);
                if (x.now - START > ms + interval + gap && (i < 5000 || i > 9000)) {
                    assert_true(x.goal != 0 && age <= ms + interval + gap);
                }
            }
        }
    }
}

TEST(retention, a_number_of_revisions_is_checked_every_five_minutes)
{
    struct run x = begin((struct retention_rule){.revisions = 1000}, SECOND);

    for (uint64_t s = 1; s <= 7200; s++) {
        bool moved = moves(&x, SECOND);

        assert_int_equal(moved, s >= 1000 && s % 300 == 0);
        if (moved) {
            assert_int_equal(x.goal, s + 1 - 1000);
        }
    }
}

TEST(retention, bytes_of_history_shrink_as_live_keys_grow)
{
    assert_int_equal(retention_bytes_max(1000, 0), 62);
    assert_int_equal(retention_bytes_max(1000, 600), 25);
    assert_int_equal(retention_bytes_max(1000, 1000), 0);
    assert_int_equal(retention_bytes_max(1000, UINT64_MAX), 0);
    assert_true(retention_bytes_max(UINT64_MAX, 0) == UINT64_MAX / 16);
    for (uint64_t live = 0; live <= 1000; live++) {
        assert_true(live + 16 * retention_bytes_max(1000, live) <= 1000);
    }
}

TEST(retention, the_limit_by_age_leaves_the_least_number_of_revisions)
{
    struct run x = begin((struct retention_rule){.ms = HOUR, .revisions_min = 1000}, MINUTE);

    for (int64_t revision = 2; revision < 2000; revision++) {
        (void)moves(&x, MINUTE);
        assert_in_range(x.goal, MAX(revision - 1060, (int64_t)0), MAX(revision - 1000, (int64_t)0));
    }
}

TEST_MAIN(UNIT(retention, the_limit_by_age_leaves_the_least_number_of_revisions),
    UNIT(retention, without_a_limit_nothing_is_given_up),
    UNIT(retention, an_hour_is_kept_and_more_goes_each_hour),
    UNIT(retention, a_day_is_kept_and_more_goes_each_hour),
    UNIT(retention, nothing_younger_than_the_limit_goes_and_little_that_is_older_stays),
    UNIT(retention, a_number_of_revisions_is_checked_every_five_minutes),
    UNIT(retention, bytes_of_history_shrink_as_live_keys_grow))
