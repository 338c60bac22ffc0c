#include "unit.h"

#include <stdcountof.h>

#include "timer_rules.h"
#include "unit_rules.h"

#define DAILY "[Timer]\nOnCalendar=daily\n"
#define WEEKLY "[Timer]\nOnCalendar=weekly\n"
#define OWNED "[Install]\nWantedBy=timers.target\n# Decree manages this unit.\n"

constexpr uint64_t HOUR_US = UINT64_C(3600) * 1000 * 1000;

static enum unit_run run_of(const char *before, const char *after)
{
    struct unit_facts f = {"a.timer", "a.timer", unit_file_parse(bytes_str(before)),
        unit_file_parse(bytes_str(after)), .should_run = true};
    const enum unit_run run = unit_rules_task(&f).run;

    unit_file_deinit(&f.before);
    unit_file_deinit(&f.after);
    return run;
}

TEST(timer_rules, only_a_new_schedule_pauses_an_active_timer)
{
    assert_int_equal(run_of(DAILY OWNED, "# Invoices\n" DAILY OWNED), RUN_START);
    assert_int_equal(run_of(DAILY OWNED, "[Unit]\nOnFailure=a.service\n" DAILY OWNED), RUN_START);
    assert_int_equal(run_of(DAILY OWNED, WEEKLY OWNED), RUN_RESTART);
    assert_int_equal(run_of(DAILY OWNED, DAILY " OnBootSec = 1h\n" OWNED), RUN_RESTART);
    assert_int_equal(run_of(DAILY, "# Invoices\n" DAILY), RUN_NOTHING);
    assert_int_equal(run_of(DAILY, WEEKLY), RUN_RESTART);
    assert_int_equal(run_of(DAILY OWNED, WEEKLY "# Decree manages this unit.\n"), RUN_STOP);
}

/* The host has been up for five hours. If the timer has run, its job has run from three hours ago
 * until two hours ago. */
TEST(timer_rules, a_span_that_has_passed_fires_early)
{
    static const struct {
        const char *text;
        bool has_run, fires;
    } rows[] = {{"OnCalendar=1", false, false}, {"OnBootSec=15min", false, true},
        {"OnStartupSec = 4h 59m", false, true}, {"OnBootSec=4h61min", false, false},
        {"OnBootSec=15min", true, false}, {"OnBootSec=15min\nOnCalendar=", false, false},
        {"OnBootSec=soon", false, false}, {"OnBootSec=1 parsec", false, false},
        {"OnActiveSec=10", false, true}, {"OnActiveSec=1d", false, false},
        {"OnActiveSec=1d", true, true}, {"OnUnitActiveSec=2.5h", true, true},
        {"OnUnitActiveSec=1M", true, false}, {"OnUnitActiveSec=1s", false, false},
        {"OnUnitInactiveSec=2.5h", true, false}, {"OnUnitInactiveSec=1 hour", true, true}};

    for (size_t i = 0; i < countof(rows); i++) {
        _cleanup_(unit_file_deinit) struct unit_file file =
            unit_file_parse(bytes_str(rows[i].text));
        const struct timer_facts fresh = {.boot_age_us = 5 * HOUR_US};
        const struct timer_facts used = {true, 5 * HOUR_US, 3 * HOUR_US, 2 * HOUR_US};
        _cleanup_free_ char *setting = timer_early_setting(&file, rows[i].has_run ? &used : &fresh);

        if ((setting != nullptr) != rows[i].fires) {
            fail_msg("%s", rows[i].text);
        }
    }
}

TEST_MAIN(UNIT(timer_rules, only_a_new_schedule_pauses_an_active_timer),
    UNIT(timer_rules, a_span_that_has_passed_fires_early))
