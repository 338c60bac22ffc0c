#include "unit.h"

#include "buf.h"
#include "pace.h"

enum { START_MS = 1000, HOUR_MS = 3600 * 1000, STEP_MS = 100 };

TEST(pace, urgent_writes_delay_the_next_write_by_one_pause_at_most)
{
    struct pace p = {0};

    for (int i = 0; i < 100; i++) {
        assert_int_equal(pace_next_write_ms(&p) <= START_MS, i < PACE_WRITES_FREE);
        pace_note_write(&p, START_MS);
    }
    assert_int_equal(pace_next_write_ms(&p), START_MS + PACE_PAUSE_MS);
}

TEST(pace, a_busy_key_leaves_other_keys_rare)
{
    struct pace p = {0};
    int64_t revision = 0;
    unsigned n_rare = 0;

    for (uint64_t now = START_MS; now < HOUR_MS; now += STEP_MS) {
        n_rare += pace_note_change(&p, ++revision, BYTES_LITERAL("/busy"), now);
        if (now % 10000 == 0) {
            assert_true(pace_note_change(&p, ++revision, BYTES_LITERAL("/calm"), now));
        }
    }
    assert_int_equal(n_rare, PACE_KEY_CHANGES_FREE);
}

TEST(pace, ever_new_keys_are_bounded)
{
    struct pace p = {0};
    unsigned n_rare = 0;

    for (uint64_t now = START_MS; now < HOUR_MS; now += STEP_MS) {
        n_rare += pace_note_change(&p, (int64_t)now, bytes_make(&now, sizeof(now)), now);
    }
    assert_in_range(n_rare, PACE_REVISIONS_FREE, PACE_REVISIONS_FREE + HOUR_MS / PACE_PAUSE_MS);
}

TEST_MAIN(UNIT(pace, urgent_writes_delay_the_next_write_by_one_pause_at_most),
    UNIT(pace, a_busy_key_leaves_other_keys_rare), UNIT(pace, ever_new_keys_are_bounded))
