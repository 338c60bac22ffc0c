#include "unit.h"

#include "alloc.h"
#include "duration.h"

static const struct duration_rule any = {.max_ms = UINT64_MAX - 1};

TEST(duration, numbers_with_units_add_up)
{
    static const struct {
        const char *text;
        uint64_t ms;
    } good[] = {{"0", 0}, {"000", 0}, {"0s", 0}, {"500ms", 500}, {"2s", 2000}, {"2m", 120000},
        {"1h", 3600000}, {"7d", 604800000}, {"1.5d1h", 133200000}, {"1m30s", 90000},
        {"1h1m1s1ms", 3661001}, {"30s1m", 90000}, {"1s1s", 2000}, {"007s", 7000}, {"1.5s", 1500},
        {"1.25h", 4500000}, {"0.5s250ms", 750}, {"1.s", 1000}, {"0.9999ms", 0}, {"0.000009h", 32},
        {"1.0000000000000000009h", 3600000}, {"18446744073709551614ms", UINT64_MAX - 1}};

    for (size_t i = 0; i < ARRAY_SIZE(good); i++) {
        uint64_t ms = 1;

        assert_int_equal(duration_parse(good[i].text, &any, &ms, NULL), 0);
        assert_true(ms == good[i].ms);
    }
}

TEST(duration, anything_else_is_refused_and_changes_nothing)
{
    static const char *const bad[] = {"", " ", "s", "ms", "soon", "-1s", "+1s", " 1s", "1s ", "1 s",
        "5w", "2S", "1M", "1us", "1mss", "1m30", "30 1m", ".5s", "1..5s", "1.5", "1e3s", "0x1s",
        "1,5s", "nan", "inf"};

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        _cleanup_err_ struct err e = {0};
        _cleanup_free_ char *want =
            xasprintf("\"%s\" is not a duration; write for example 500ms, 2s or 1m30s", bad[i]);
        uint64_t ms = 7;

        assert_int_equal(duration_parse(bad[i], &any, &ms, &e), DECREE_EINVALID_CONFIG);
        assert_string_equal(e.text, want);
        assert_true(ms == 7);
    }
}

TEST(duration, bare_number_has_the_unit_that_the_caller_names_or_none)
{
    static const struct duration_rule ms_rule = {.max_ms = 5000, .bare_ms = 1};
    static const struct duration_rule s_rule = {.max_ms = 5000, .bare_ms = 1000};
    _cleanup_err_ struct err e = {0};
    uint64_t ms = 0;

    assert_int_equal(duration_parse("5", &ms_rule, &ms, NULL), 0);
    assert_true(ms == 5);
    assert_int_equal(duration_parse("5", &s_rule, &ms, NULL), 0);
    assert_true(ms == 5000);
    assert_int_equal(duration_parse("1m30", &s_rule, &ms, NULL), DECREE_EINVALID_CONFIG);
    assert_int_equal(duration_parse("5", &any, &ms, &e), DECREE_EINVALID_CONFIG);
    assert_string_equal(e.text, "\"5\" has no unit; write 5ms, 5s, 5m or 5h");
}

TEST(duration, limits_are_allowed_and_what_overflows_is_outside)
{
    static const struct duration_rule rule = {.min_ms = 10, .max_ms = 90000, .bare_ms = 1000};
    static const char *const outside[] = {"0", "9ms", "1m30s1ms", "91", "25h",
        "18446744073709551615ms", "18446744073709551616ms", "18446744073709551616",
        "18446744073709551615", "99999999999999999999999999h", "5124095576031h",
        "18446744073709551615ms10ms", "18446744073709551600ms26ms"};
    _cleanup_err_ struct err e = {0};
    uint64_t ms = 0;

    assert_int_equal(duration_parse("10ms", &rule, &ms, NULL), 0);
    assert_int_equal(duration_parse("1m30s", &rule, &ms, NULL), 0);
    for (size_t i = 0; i < ARRAY_SIZE(outside); i++) {
        _cleanup_free_ char *want = xasprintf("\"%s\" is outside 10ms to 90s", outside[i]);

        assert_int_equal(duration_parse(outside[i], &rule, &ms, &e), DECREE_EINVALID_CONFIG);
        assert_string_equal(e.text, want);
    }
}

TEST_MAIN(UNIT(duration, numbers_with_units_add_up),
    UNIT(duration, anything_else_is_refused_and_changes_nothing),
    UNIT(duration, bare_number_has_the_unit_that_the_caller_names_or_none),
    UNIT(duration, limits_are_allowed_and_what_overflows_is_outside))
