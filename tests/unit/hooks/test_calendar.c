#include "unit.h"

#include <errno.h>

#include "alloc.h"
#include "calendar.h"

#define HOUR_MS INT64_C(3600000)

static int64_t next(const char *calendar, int64_t after_ms)
{
    int64_t ms = -1;

    if (calendar_next("02:30 Europe/Berlin", after_ms, &ms, NULL) != 0) {
        SKIP("needs systemd-analyze 245 and time zones");
    }
    assert_int_equal(calendar_next(calendar, after_ms, &ms, NULL), 0);
    return ms;
}

TEST(calendar, the_default_zone_is_utc)
{
    static const char *const pairs[][2] = {{"daily", "daily UTC"},
        {" Mon..Fri\t 3:30\r\n", "Mon..Fri 3:30 UTC"}, {"daily Asia/Tokyo", "daily Asia/Tokyo"}};

    for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
        _cleanup_free_ char *clean = NULL;

        assert_int_equal(calendar_clean(bytes_str(pairs[i][0]), &clean, NULL), 0);
        assert_string_equal(clean, pairs[i][1]);
    }
}

TEST(calendar, a_clean_text_is_stable_and_stays_text_in_a_unit)
{
    static const char alphabet[] = "aaZZ0011::**--  \n\r\"'\\%$;=\xff";
    unsigned seed = 1, n_clean = 0;

    for (int n = 0; n < 20000; n++) {
        _cleanup_free_ char *clean = NULL, *again = NULL;
        char text[6];

        for (size_t i = 0; i < sizeof(text); i++) {
            text[i] = alphabet[(size_t)rand_r(&seed) % sizeof(alphabet)];
        }
        if (calendar_clean(bytes_make(text, sizeof(text)), &clean, NULL) == 0) {
            assert_null(strpbrk(clean, "\n\r\"'\\%$;=\xff"));
            assert_int_equal(calendar_clean(bytes_str(clean), &again, NULL), 0);
            assert_string_equal(again, clean);
            n_clean++;
        }
    }
    assert_true(n_clean > 100);
}

TEST(calendar, the_repeated_hour_of_autumn_has_one_due_time)
{
    const int64_t first_ms = INT64_C(1792888200000); /* 2026-10-25 02:30 CEST */

    assert_int_equal(next("02:30 Europe/Berlin", first_ms - 1), first_ms);
    for (int64_t ms = first_ms; ms < first_ms + 2 * HOUR_MS; ms += HOUR_MS / 4) {
        assert_int_equal(next("02:30 Europe/Berlin", ms), first_ms + 25 * HOUR_MS);
    }
}

TEST(calendar, systemd_judges_the_text)
{
    int64_t ms;

    assert_int_equal(next("*-02-30 UTC", 0), 0);
    assert_int_equal(next("Mon UTC", 0), 4 * 24 * HOUR_MS);
    assert_int_equal(calendar_next("25:00 UTC", 0, &ms, NULL), -EINVAL);
    assert_int_equal(calendar_next("03:00 Europe/Nowhere", 0, &ms, NULL), -EINVAL);
}

TEST(calendar, a_schedule_of_cron_is_translated_or_has_its_reason)
{
    static const char *const pairs[][2] = {{"30 3 1 * *", "*-*-01 03:30 UTC"},
        {" */20\t9-17 * * SUN-thu Asia/Tokyo\r\n", "Mon..Thu,Sun *-*-* 09..17:00,20,40 Asia/Tokyo"},
        {"@weekly", "Sun *-*-* 00:00 UTC"}, {"@hourly CET", "*-*-* *:00 CET"},
        {"@1800000000", "@1800000000 UTC"}, {"@reboot", "[unit]"}, {"@dayly", "@daily"},
        {"0 3 * *", "five fields"}, {"0 0 L * *", "from 1 to 31"},
        {"0 3 * * * root", "only a time zone"}, {"0 0 3 * * ?", "seconds"},
        {"0 3 * * 1,", "from 0 to 7"}, {"0 22-5 * * *", "write 22-23,0-5"},
        {"5/10 * * * *", "write 5-59/10"}, {"0 0 30 2 *", "never"},
        {"0 3 * * * A\"b", "fits no calendar"}};

    for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
        _cleanup_free_ char *clean = NULL;
        _cleanup_err_ struct err e = {0};

        if (calendar_clean(bytes_str(pairs[i][0]), &clean, &e) == 0) {
            assert_string_equal(clean, pairs[i][1]);
        } else if (strstr(e.text, pairs[i][1]) == NULL) {
            fail_msg("%s: %s", pairs[i][0], e.text);
        }
    }
}

TEST_MAIN(UNIT(calendar, a_schedule_of_cron_is_translated_or_has_its_reason),
    UNIT(calendar, the_default_zone_is_utc),
    UNIT(calendar, a_clean_text_is_stable_and_stays_text_in_a_unit),
    UNIT(calendar, the_repeated_hour_of_autumn_has_one_due_time),
    UNIT(calendar, systemd_judges_the_text))
