/* A job is a command that runs on a calendar, on one host of a group or on each. A timer of systemd
 * starts `decree once` on all hosts. The host that gets the job's lock runs the command, and notes
 * the run in the store. The files once_*.c do that, and share this header. The files job_*.c read
 * these notes, or ask a host for a further run. Outcomes are those of lock.h. */
#ifndef DECREE_CLI_ONCE_JOB_H
#define DECREE_CLI_ONCE_JOB_H

#include "clock.h"
#include "lock.h"
#include "once_calendar.h"
#include "slot.h"

/* Zeroed unless the unit of a section [job] has made the call. */
struct job_section {
    char *unit;  /* owned */
    char *agent; /* owned: the name in `decree hosts` */
    const char *state_dir;
    bool is_paused;
    bool is_local;    /* hosts = all: the call needs no lock and no store */
    bool had_timer;   /* at the start of the call */
    int64_t request;  /* of `decree jobs --run`, or 0 */
    int64_t moved_ms; /* a due time that came before its calendar was live, or 0 */
    uint64_t timeout_ms;
};

struct job {
    struct lock lock;
    const char *name;
    char *const *argv;
    struct run_as as;
    int64_t every_ms, max_missed, n_retries;
    bool runs_again, reports_output;
    bool has_slots;
    bool lacks_login;
    struct job_section section;
    struct once_calendar calendar; /* unless it has slots */
    json_t *schedule_key;          /* owned */
    int64_t schedule_revision;
    struct strbuf output; /* its last lines */
    uint64_t called_ms;   /* by clock_boot_ms */
    int64_t boot_time_ms; /* plus clock_boot_ms: the corrected time since 1970 */
    struct slot slot;
    json_t *key, *runs;      /* owned */
    int64_t mod_revision;    /* of the runs */
    int64_t unstarted_token; /* of a run that this call may have recorded, and has not begun */
};

static inline int64_t job_now_ms(const struct job *j)
{
    return j->boot_time_ms + (int64_t)clock_boot_ms();
}

static inline bool job_is_section(const struct job *j)
{
    return j->section.unit != NULL;
}

/* ---- once_turn.c ---- */

/* Returns 0 with the lock and a recorded start, or CMD_SAID_NO if no run is due. */
int once_take_turn(struct job *j, struct err *reterr);
/* Readies the job for another once_take_turn. */
void once_leave_queue(struct job *j);
/* Stores the newest run again, while the lock is held. */
int once_update_run(struct job *j, json_t *run, struct err *reterr);

/* ---- once_run.c ---- */

/* Writes the runs of a job with hosts = all to the disk, or prints a warning. */
void once_save_runs(const struct job *j);
/* Runs the command with its retries, and records the result. */
int once_run(struct job *j, struct guard_result *ret, struct err *reterr);

/* ---- once_local.c ---- */

/* once_section_run for a job with hosts = all. */
int once_local_run(struct job *j, struct guard_result *ret, struct err *reterr);

/* ---- once_section.c ---- */

/* After the calendar is read: sets the lease, the timeout and the facts about this host. */
void once_section_init(struct job *j, const struct cli *cli);
void once_section_deinit(struct job_section *s);
/* Takes the turn and runs the command, as often as that is needed. */
int once_section_run(struct job *j, struct guard_result *ret, struct err *reterr);

#endif
