/* The schedule of a job with a calendar, in the key JOB_KEYS NAME JOB_NEXT, and its rules.
 *
 * It holds the next due time. A call of `decree once` before this time does nothing, and each run
 * moves the time on. For a section [job], the agents keep the calendar and the mode in step with
 * their timers. Times are milliseconds since 1970. */
#ifndef DECREE_FLEET_JOB_SCHEDULE_H
#define DECREE_FLEET_JOB_SCHEDULE_H

#include "fleet_json.h"

enum {
    JOB_CALENDAR_SIZE = 256,
    /* A job counts as missed if no run has begun this long after its due time. */
    JOB_LATE_MS = 60 * 1000,
    JOB_REVIEW_MS = 60 * 1000, /* each host with the timer reads the schedule at least so often */
};

enum job_mode { JOB_MODE_NONE, JOB_MODE_ACTIVE, JOB_MODE_SUSPENDED, JOB_MODE_REMOVED, JOB_MODES };

struct job_schedule {
    enum job_mode mode; /* JOB_MODE_NONE: the job has no schedule */
    char on[JOB_CALENDAR_SIZE];
    int64_t next_ms;  /* the next due time; 0 if there is none */
    int64_t since_ms; /* when the job was new, resumed or rescheduled */
    /* When the schedule got its mode; while it is active, each due run renews this time. */
    int64_t written_ms;
};

/* Returns the schedule in a stored text. An invalid text gives JOB_MODE_NONE. */
struct job_schedule job_schedule_parse(struct bytes text);
struct job_schedule job_schedule_of_json(const json_t *json);
/* These return the schedule as JSON and as text. The caller frees the results. */
json_t *job_schedule_json(const struct job_schedule *s);
char *job_schedule_format(const struct job_schedule *s);
/* Returns a new, active schedule with the calendar `on`. */
struct job_schedule job_schedule_begin(const char *on, int64_t now_ms, int64_t next_ms);

/* ---- for `decree once` ---- */

/* Returns whether the holder of the job's lock must run the command: the due time has come, or the
 * newest run was cut short. `run` is the newest run, or NULL.
 *
 * A run from before since_ms is not repeated. A suspension takes effect only after 90 s, so that a
 * host that still has the timer can undo it. A schedule that was written more than an hour in the
 * future comes from a wrong clock, and is due at once. */
bool job_schedule_is_due(const struct job_schedule *s, const json_t *run, int64_t now_ms);
/* Moves the due time on when a run starts. next_ms is the first due time after now_ms. */
void job_schedule_advance(struct job_schedule *s, int64_t now_ms, int64_t next_ms);

/* ---- for agents ---- */

/* The state of a section [job] on this host. A *review* compares it with the stored schedule. */
struct job_timer {
    enum job_mode mode;
    char on[JOB_CALENDAR_SIZE]; /* the calendar; empty unless the timer is active */
    bool was_active; /* the timer was active at some time since the last settled review */
    bool is_changed; /* its mode or its calendar has changed since the last settled review */
    bool is_settled; /* the host knows the live version, and is not testing a change */
};

enum job_review {
    JOB_KEEP,
    JOB_SET_MODE, /* the schedule takes the mode of the timer, and keeps its due time */
    JOB_BEGIN,    /* job_schedule_begin replaces it */
};

/* Returns how the agent must change the stored schedule so that it agrees with the host's timer.
 *
 * An active timer creates a missing schedule at once; all other changes wait for is_settled. Only a
 * changed timer replaces the calendar of an active schedule. A host suspends or removes an active
 * schedule only if its own timer was active. An active timer activates the schedule again. */
enum job_review job_schedule_review(const struct job_schedule *s, const struct job_timer *timer);

#endif
