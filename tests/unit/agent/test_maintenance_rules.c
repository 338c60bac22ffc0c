#include "unit.h"

#include "maintenance_rules.h"

constexpr uint64_t MINUTE_MS = 60'000;

/* Returns the last work other than a mere change of the phase. */
static enum maintenance_work run(struct maintenance_machine *m, struct maintenance_facts f)
{
    enum maintenance_work last = MAINTENANCE_WAIT;

    f.must_stay_out = f.must_stay_out || f.must_leave;
    for (enum maintenance_work w; (w = maintenance_rules_step(m, &f)) != MAINTENANCE_WAIT;) {
        last = w != MAINTENANCE_GO_ON ? w : last;
    }
    return last;
}

TEST(maintenance_rules, a_host_is_surveyed_before_it_leaves_and_tested_before_it_returns)
{
    struct maintenance_machine m = {};
    struct maintenance_facts f = {.must_leave = true, .is_draining = true};

    assert_int_equal(run(&m, f), MAINTENANCE_SURVEY);
    f.is_surveyed = true;
    assert_int_equal(run(&m, f), MAINTENANCE_CLAIM);
    f.is_draining = false;
    assert_int_equal(run(&m, f), MAINTENANCE_SAVE);
    assert_int_equal(run(&m, (struct maintenance_facts){}), MAINTENANCE_WAIT);
    f = (struct maintenance_facts){.must_stay_out = true, .has_passed = true};
    assert_int_equal(run(&m, f), MAINTENANCE_WAIT);
    f.must_stay_out = false;
    assert_int_equal(run(&m, f), MAINTENANCE_RETURN);
    assert_int_equal(m.phase, MAINTENANCE_IN);
}

TEST(maintenance_rules, only_a_host_that_may_stay_in_passes_an_obstacle)
{
    struct maintenance_machine m = {};
    struct maintenance_facts f = {.must_leave = true, .is_surveyed = true, .has_obstacle = true};

    assert_int_equal(run(&m, f), MAINTENANCE_GIVE_UP);
    f.may_stay_in = true;
    assert_int_equal(run(&m, f), MAINTENANCE_WAIT);
    f.now_ms = MINUTE_MS;
    assert_int_equal(run(&m, f), MAINTENANCE_SAVE);
}

TEST(maintenance_rules, a_drain_that_is_called_off_needs_no_test)
{
    struct maintenance_machine m = {.phase = MAINTENANCE_LEAVING};

    assert_int_equal(run(&m, (struct maintenance_facts){.is_draining = true}), MAINTENANCE_RETURN);
}

TEST(maintenance_rules, a_service_must_work_as_well_as_before)
{
    struct comeback_facts f = {.before = FITNESS_WORKS, .is_tested = true, .now = FITNESS_PARTLY};

    assert_int_equal(maintenance_rules_judge(&f), COMEBACK_WAITS);
    f.is_overdue = true;
    assert_int_equal(maintenance_rules_judge(&f), COMEBACK_FAILS);
    f.before = FITNESS_PARTLY;
    assert_int_equal(maintenance_rules_judge(&f), COMEBACK_PASSES);
    f.lacks_version = true;
    assert_int_equal(maintenance_rules_judge(&f), COMEBACK_WAITS);
    f.has_failed_version = true;
    assert_int_equal(maintenance_rules_judge(&f), COMEBACK_FAILS);
    f.before = FITNESS_FAILS;
    assert_int_equal(maintenance_rules_judge(&f), COMEBACK_PASSES);
}

TEST_MAIN(UNIT(maintenance_rules, a_host_is_surveyed_before_it_leaves_and_tested_before_it_returns),
    UNIT(maintenance_rules, only_a_host_that_may_stay_in_passes_an_obstacle),
    UNIT(maintenance_rules, a_drain_that_is_called_off_needs_no_test),
    UNIT(maintenance_rules, a_service_must_work_as_well_as_before))
