/* Takes any bytes as the runs or the schedule of a job, and as the record of a backup. */
#include "fuzz.h"

#include "backup_record.h"
#include "job_host.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const int64_t now_ms = INT64_C(1800000000000);
    _cleanup_arena_ struct arena memory = {0};
    json_auto_t *runs = json_loadb((const char *)data, size, 0, NULL);
    struct job_status status = job_status_of(json_array_get(runs, 0), 1, now_ms);
    struct backup_record backup = backup_record_parse(&memory, bytes_make(data, size));
    struct job_schedule schedule = job_schedule_parse(bytes_make(data, size));
    _cleanup_free_ char *text = job_schedule_format(&schedule);
    _cleanup_(job_host_deinit) struct job_host host = job_host_parse(bytes_make(data, size));
    _cleanup_free_ char *record = job_host_format(&host);
    _cleanup_(job_host_deinit) struct job_host again = job_host_parse(bytes_str(record));

    decree_assert(again.holder == host.holder && json_array_size(again.runs) <= JOB_HOST_RUNS_MAX);
    decree_assert(job_schedule_parse(bytes_str(text)).next_ms == schedule.next_ms);
    if (job_status_now(&schedule, NULL, 0, now_ms).state == JOB_MISSED) {
        decree_assert(job_schedule_is_due(&schedule, NULL, now_ms));
    }
    decree_assert(status.n_missed >= 0 && job_success_ms(runs) >= 0);
    decree_assert(job_failing_since_ms(runs) >= 0);
    decree_assert(!status.is_well || status.state <= JOB_OVERLONG);
    decree_assert(!backup_record_has_failed(&backup, now_ms) || backup.error[0] != '\0');
    return 0;
}
