/* The runs of a job of `decree once`, and their meaning. The status page has the same rules. A
 * *slot* is an interval of "every_ms" in which the job should run once.
 *
 *     JOB_KEYS NAME JOB_HOSTS HOST    with hosts = all: the record of a host (job_host.h)
 *     JOB_KEYS NAME JOB_NEXT          the schedule of a job with a calendar (job_schedule.h)
 *     JOB_KEYS NAME JOB_QUEUE/LEASE   the lock
 *     JOB_KEYS NAME JOB_RUNS          a JSON array, the newest run first
 *
 * A run has "host", "token", "every_ms", "slot_ms" and "started_ms"; later "took_ms"; and
 * "exit_code" unless it was cut short, or "start_error" if its command could not start. It may have
 * "on": its calendar; "max_missed"; "success_ms": the end of the last successful run before it; and
 * "output": the last lines of a failed run. "retries" counts its repetitions.
 *
 * The run of a section [job] has "agent": its host in `decree hosts`. It may have "request": a
 * number from `decree jobs --run`; "aborted"; and "stopped": the names of stopped background
 * processes. "stopped_ms" and "overran_ms" are as in job_set_losses, for the runs before it. */
#ifndef DECREE_FLEET_JOB_RECORD_H
#define DECREE_FLEET_JOB_RECORD_H

#include "job_schedule.h"

#define JOB_KEYS "_decree/locks/jobs/"
#define JOB_KEYS_END "_decree/locks/jobs0"
#define JOB_HOSTS "/hosts/"
#define JOB_NEXT "/next"
#define JOB_QUEUE "/queue"
#define JOB_RUNS "/runs"

/* The unit of a section [job] sets this variable to the name of its job. */
#define JOB_VARIABLE "DECREE_JOB"
/* With hosts = all, it also sets this variable. */
#define JOB_HOSTS_VARIABLE "DECREE_JOB_HOSTS"

enum {
    JOB_RUNS_MAX = 20, /* kept for each job: about 4 KiB */
    JOB_RETRIES_MAX = 100,
    /* The default limit of missed slots; it lets a daily job skip a long weekend. */
    JOB_MISSED_MAX = 5,
};

enum job_state {
    JOB_OK,
    JOB_RUNNING,
    JOB_OVERLONG, /* the run has taken longer than a slot, and goes on */
    JOB_FAILED,
    JOB_LOST,      /* its runner has died */
    JOB_MISSED,    /* the last run was ok, but a due time or too many slots have passed since */
    JOB_SCHEDULED, /* it waits for its first run */
    JOB_SUSPENDED,
    JOB_REMOVED,
    JOB_STATES
};
extern const char *const job_state_names[JOB_STATES];

struct job_status {
    enum job_state state;
    int64_t exit_code;
    int64_t n_missed; /* the number of slots that have ended after the slot of the run */
    int64_t next_ms;  /* the due time of an active job with a calendar, or 0 */
    bool has_calendar;
    bool is_well;
};

/* Returns the state of a single run. `holder` is the lowest create revision in the job's queue, or
 * 0; a run without an exit code is lost unless this is its token. now_ms counts from 1970; pass 0
 * for any run but the newest.
 *
 * A job is well while its run is ok, running or overlong, until it has missed "max_missed" slots.
 * The default is JOB_MISSED_MAX, and 0 means no limit. */
struct job_status job_status_of(const json_t *run, int64_t holder, int64_t now_ms);
/* Returns the status of a whole job, from its schedule and its newest run. Either may be absent. */
struct job_status job_status_now(
    const struct job_schedule *schedule, const json_t *run, int64_t holder, int64_t now_ms);
/* Returns the end of the last successful run, in milliseconds since 1970, or 0. */
int64_t job_success_ms(const json_t *runs);
/* Sets two fields of the object. "stopped_ms" is the start of the newest run after which background
 * processes were stopped. "overran_ms" is the start of the newest run that lasted beyond the next
 * due time. */
void job_set_losses(json_t *object, const json_t *runs);
/* Returns the start of the first failed run after the last success, or 0 if the runs show no such
 * change. Lost and aborted runs are ignored. A "start_error" concerns only its host: the start
 * errors of other hosts are ignored, and only a success on the same host ends such a failure. */
int64_t job_failing_since_ms(const json_t *runs);
/* Returns the newest run with this "request", which is borrowed, or NULL. */
json_t *job_find_request(const json_t *runs, int64_t request);
/* Returns whether `name` is the full name, or the full name without its group. */
bool job_has_name(const char *full_name, const char *name);
/* Returns the job's name in a key, and the rest of the key from its slash on. */
struct bytes job_key_split(struct bytes key, struct bytes *ret_rest);

#endif
