/* The table shows only the newest run, and a scheduler may lose a task once in a day. */
#include "job_losses.h"

#include "clock.h"
#include "fleet_json.h"
#include "table.h"
#include "v3.h"

static const int64_t shown_ms = INT64_C(7) * 24 * 60 * 60 * 1000;

/* Takes the newest row of each job. */
static void print_kind(const json_t *rows, const char *field, const char *sentence)
{
    json_auto_t *newest = json_object();
    const json_t *row;
    const char *job;

    v3_for_each (run, rows) {
        const int64_t at_ms = field_count(run, field);
        const json_t *known = json_object_get(newest, v3_text(run, "job"));

        if (at_ms > (int64_t)clock_wall_ms() - shown_ms && at_ms > field_count(known, field)) {
            (void)json_object_set(newest, v3_text(run, "job"), (json_t *)run);
        }
    }
    json_object_foreach(newest, job, row)
    {
        text_printf(
            stdout, "%s: the run of %s %s\n", job, text_time(v3_uint(row, field)).text, sentence);
    }
}

void job_losses_print(const json_t *rows)
{
    print_kind(rows, "stopped_ms", "has left processes, which were stopped");
    print_kind(rows, "overran_ms", "has outlasted the next due time, and runs do not overlap");
}
