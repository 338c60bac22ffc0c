#include "unit.h"

#include "macros.h"
#include "slot.h"

#define MINUTE INT64_C(60000)
#define HOUR (60 * MINUTE)
#define YEAR (365 * 24 * HOUR)
#define NOON (50 * YEAR + 12 * HOUR)

static bool is_due(int64_t time_ms, int64_t latest_ms, bool has_result)
{
    return slot_is_due(slot_at(time_ms, HOUR), (struct slot_run){latest_ms, has_result});
}

TEST(slot, an_early_timer_means_the_next_slot)
{
    assert_true(slot_at(NOON, HOUR).start_ms == NOON);
    assert_true(slot_at(NOON - 1000, HOUR).start_ms == NOON);
    assert_true(slot_at(NOON - MINUTE, HOUR).end_ms == NOON);
    assert_true(slot_at(NOON - 100, 1000).end_ms == NOON);
}

TEST(slot, only_a_dead_run_of_the_same_slot_is_repeated)
{
    assert_true(is_due(NOON, 0, false));
    assert_true(is_due(NOON, NOON - HOUR, true));
    assert_true(is_due(NOON, NOON, false));
    assert_false(is_due(NOON, NOON, true));
    assert_false(is_due(NOON, NOON + HOUR, false));
    assert_false(is_due(NOON, NOON + 10 * MINUTE, true)); /* --every was 10m */
}

TEST(slot, a_run_in_the_far_future_stops_nothing)
{
    assert_true(is_due(NOON, NOON + YEAR, true));
}

TEST(slot, the_majority_of_clocks_counts)
{
    assert_true(slot_clock_correction(NULL, 0, HOUR) == 0);
    assert_true(slot_clock_correction((int64_t[]){9 * MINUTE}, 1, HOUR) == 0);
    assert_true(slot_clock_correction((int64_t[]){9 * MINUTE}, 1, MINUTE) == 9 * MINUTE);
    assert_true(slot_clock_correction((int64_t[]){1, YEAR, 2}, 3, HOUR) == 0);
    assert_true(slot_clock_correction((int64_t[]){-YEAR, 0, -YEAR}, 3, HOUR) == -YEAR);
    assert_true(slot_clock_correction((int64_t[]){YEAR, 1}, 2, HOUR) == 0);
    assert_true(slot_clock_correction((int64_t[]){-YEAR, -1}, 2, HOUR) == 0);
}

/* Cron fires at the borders of each host's own clock. The first host dies after half of the time.
 * Each run must serve the slot after the previous run. */
static void play(const int64_t skews_ms[2], int64_t every_ms)
{
    struct slot_run latest = {0};
    int64_t end_ms = NOON + 10 * every_ms;

    for (int64_t now = NOON; now < end_ms; now += 10000) {
        for (size_t host = now < NOON + 5 * every_ms ? 0 : 1; host < 2; host++) {
            int64_t own = now + skews_ms[host], offset = -skews_ms[host];
            struct slot slot;

            if (own % every_ms != 0) {
                continue;
            }
            slot = slot_at(own + slot_clock_correction(&offset, 1, every_ms), every_ms);
            if (slot_is_due(slot, latest)) {
                assert_true(latest.slot_ms == 0 || slot.start_ms == latest.slot_ms + every_ms);
                latest = (struct slot_run){slot.start_ms, true};
            }
        }
    }
    assert_true(latest.slot_ms == end_ms - every_ms || latest.slot_ms == end_ms);
}

TEST(slot, any_two_clocks_serve_each_slot_once)
{
    static const int64_t skews_ms[] = {0, 10000, -10000, 200000, -200000, 14 * MINUTE, -14 * MINUTE,
        40 * MINUTE, HOUR, -HOUR, YEAR + 7 * MINUTE, -49 * YEAR};

    for (size_t a = 0; a < ARRAY_SIZE(skews_ms); a++) {
        for (size_t b = 0; b < ARRAY_SIZE(skews_ms); b++) {
            play((int64_t[]){skews_ms[a], skews_ms[b]}, MINUTE);
            play((int64_t[]){skews_ms[a], skews_ms[b]}, HOUR);
        }
    }
}

TEST_MAIN(UNIT(slot, an_early_timer_means_the_next_slot),
    UNIT(slot, only_a_dead_run_of_the_same_slot_is_repeated),
    UNIT(slot, a_run_in_the_far_future_stops_nothing), UNIT(slot, the_majority_of_clocks_counts),
    UNIT(slot, any_two_clocks_serve_each_slot_once))
