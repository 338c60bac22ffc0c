#include "unit.h"

#include "backup_record.h"
#include "job_record.h"

static struct job_status status(const char *fields, int64_t holder, int64_t now_ms)
{
    _cleanup_free_ char *text =
        xasprintf("{\"token\":7,\"every_ms\":100,\"slot_ms\":1000,\"started_ms\":1010%s}", fields);
    json_auto_t *run = json_loads(text, 0, NULL);

    assert_non_null(run);
    return job_status_of(run, holder, now_ms);
}

TEST(job_record, only_whole_slots_are_missed)
{
    assert_int_equal(status(",\"exit_code\":0", 0, 1199).n_missed, 0);
    assert_int_equal(status(",\"exit_code\":0", 0, 1200).n_missed, 1);
    assert_true(status(",\"exit_code\":0", 0, 1599).is_well);
    assert_int_equal(status(",\"exit_code\":0", 0, 1600).state, JOB_MISSED);
    assert_int_equal(status(",\"exit_code\":0,\"max_missed\":1", 0, 1200).state, JOB_MISSED);
    assert_true(status(",\"exit_code\":0,\"max_missed\":0", 0, 99999).is_well);
    assert_true(status(",\"exit_code\":0", 0, 5).is_well);
}

TEST(job_record, a_run_without_a_result_lives_with_its_lock)
{
    assert_int_equal(status("", 7, 1110).state, JOB_RUNNING);
    assert_int_equal(status("", 7, 1111).state, JOB_OVERLONG);
    assert_true(status("", 7, 1599).is_well);
    assert_false(status("", 7, 1600).is_well);
    assert_int_equal(status("", 8, 1020).state, JOB_LOST);
    assert_int_equal(status(",\"start_error\":127", 7, 1020).state, JOB_FAILED);
}

TEST(job_record, no_numbers_overflow_and_no_job_recovers_by_waiting)
{
    static const char *const fields[] = {"token", "every_ms", "slot_ms", "started_ms", "took_ms",
        "exit_code", "start_error", "max_missed", "success_ms"};
    static const json_int_t numbers[] = {INT64_MIN, -1, 0, 0, 1, 100, 1000, INT64_MAX};
    unsigned seed = 1;

    for (int n = 0; n < 5000; n++) {
        json_auto_t *run = json_object(), *runs = json_pack("[O]", run);
        int64_t now_ms = rand_r(&seed) % 3000;

        for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
            size_t pick = (size_t)rand_r(&seed) % (ARRAY_SIZE(numbers) + 3);

            if (pick < ARRAY_SIZE(numbers)) {
                json_object_set_new(run, fields[i], json_integer(numbers[pick]));
            }
        }
        assert_true(job_success_ms(runs) >= 0);
        assert_true(
            job_status_of(run, 1, now_ms).is_well >= job_status_of(run, 1, now_ms + 500).is_well);
    }
}

TEST(backup_record, a_long_error_is_cut_and_an_old_failure_ends)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_free_ char *error = xasprintf("\xff%9000s", "x");
    _cleanup_free_ char *text =
        json_take_text(backup_record_json(&(struct backup_record){5, 9, error, 3}));
    struct backup_record read = backup_record_parse(&memory, bytes_str(text));

    assert_int_equal(read.saved_ms, 5);
    assert_int_equal(read.n_plain, 3);
    assert_true(backup_record_has_failed(&read, 86400000));
    assert_false(backup_record_has_failed(&read, INT64_C(3) * 86400000));
    assert_int_equal(backup_record_parse(&memory, BYTES_LITERAL("[")).saved_ms, 0);
}

/* A history has a host and a result for each run, the newest first. The runs start at 9, 8, … */
static int64_t failing_since(const char *history)
{
    json_auto_t *runs = json_array();

    for (int ms = 9; *history != '\0'; history += 2, ms--) {
        json_t *run = json_pack("{s:s#, s:i}", "host", history, 1, "started_ms", ms);

        if (history[1] != '?') {
            json_object_set_new(run, history[1] == '!' ? "start_error" : "exit_code",
                json_integer(history[1] != '+'));
        }
        json_array_append_new(runs, run);
    }
    return job_failing_since_ms(runs);
}

/* + ok, - failed, ! lacks the program, ? lost */
TEST(job_record, a_job_fails_since_the_run_after_its_last_success)
{
    assert_int_equal(failing_since("a-b+a-"), 9);
    assert_int_equal(failing_since("a-b-a+"), 8);
    assert_int_equal(failing_since("a-b?b!a+"), 9);
    assert_int_equal(failing_since("a-b-"), 0);
    assert_int_equal(failing_since("a!b+b-"), 9);
    assert_int_equal(failing_since("a!b+a!b+"), 7);
}

TEST_MAIN(UNIT(job_record, a_job_fails_since_the_run_after_its_last_success),
    UNIT(job_record, only_whole_slots_are_missed),
    UNIT(job_record, a_run_without_a_result_lives_with_its_lock),
    UNIT(job_record, no_numbers_overflow_and_no_job_recovers_by_waiting),
    UNIT(backup_record, a_long_error_is_cut_and_an_old_failure_ends))
