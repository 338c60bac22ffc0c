#include "unit.h"

#include "job_record.h"

enum { DAY_MS = 24 * 60 * 60 * 1000 };

TEST(job_schedule, a_host_with_the_timer_undoes_a_suspension_before_it_counts)
{
    struct job_schedule s = job_schedule_begin("daily", 0, 1000);
    struct job_timer losing = {.mode = JOB_MODE_SUSPENDED, .is_changed = true, .is_settled = true};
    struct job_timer keeping = {.mode = JOB_MODE_ACTIVE, .on = "daily", .is_settled = true};

    assert_int_equal(job_schedule_review(&s, &losing), JOB_KEEP);
    losing.was_active = true;
    assert_int_equal(job_schedule_review(&s, &losing), JOB_SET_MODE);
    s.mode = JOB_MODE_SUSPENDED;
    assert_true(job_schedule_is_due(&s, NULL, JOB_REVIEW_MS));
    assert_false(job_schedule_is_due(&s, NULL, DAY_MS));
    assert_true(job_status_now(&s, NULL, 0, DAY_MS).is_well);
    assert_int_equal(job_schedule_review(&s, &keeping), JOB_SET_MODE);
    keeping.is_changed = true;
    assert_int_equal(job_schedule_review(&s, &keeping), JOB_BEGIN);
}

TEST(job_schedule, only_a_settled_change_sets_another_calendar)
{
    struct job_schedule s = job_schedule_begin("daily", 0, 1000);
    struct job_timer timer = {.mode = JOB_MODE_ACTIVE, .on = "weekly", .is_changed = true};

    assert_int_equal(job_schedule_review(&s, &timer), JOB_KEEP);
    timer.is_settled = true;
    assert_int_equal(job_schedule_review(&s, &timer), JOB_BEGIN);
    timer.is_changed = false;
    assert_int_equal(job_schedule_review(&s, &timer), JOB_KEEP);
}

TEST(job_schedule, a_schedule_from_a_wrong_clock_costs_no_run)
{
    struct job_schedule s = job_schedule_begin("daily", 9 * DAY_MS, 10 * DAY_MS);

    assert_true(job_schedule_is_due(&s, NULL, DAY_MS));
    job_schedule_advance(&s, DAY_MS, 2 * DAY_MS);
    assert_false(job_schedule_is_due(&s, NULL, DAY_MS));
    assert_true(job_schedule_is_due(&s, NULL, 2 * DAY_MS));
}

TEST(job_schedule, a_new_schedule_takes_over_no_earlier_run)
{
    const struct job_schedule s = job_schedule_begin("daily", 1000, DAY_MS);
    json_auto_t *lost = json_pack("{s:i}", "started_ms", 999);

    assert_false(job_schedule_is_due(&s, lost, 2000));
}

TEST_MAIN(UNIT(job_schedule, a_host_with_the_timer_undoes_a_suspension_before_it_counts),
    UNIT(job_schedule, only_a_settled_change_sets_another_calendar),
    UNIT(job_schedule, a_schedule_from_a_wrong_clock_costs_no_run),
    UNIT(job_schedule, a_new_schedule_takes_over_no_earlier_run))
