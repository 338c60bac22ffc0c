/* The part of `decree once --on`: joins the job's schedule with the answers of systemd. Times are
 * milliseconds since 1970. Each function returns 0, or -EINVAL with a text. */
#ifndef DECREE_CLI_ONCE_CALENDAR_H
#define DECREE_CLI_ONCE_CALENDAR_H

#include "err.h"
#include "job_schedule.h"

struct once_calendar {
    char *on;          /* owned; NULL without --on */
    int64_t period_ms; /* between the next two due times */
    int64_t wait_ms;   /* from the call to the next due time, when another call follows */
    bool obeys;        /* the call leaves the calendar and the mode of a schedule alone */
    struct job_schedule schedule;
};

/* on may be NULL. */
int once_calendar_init(struct once_calendar *c, const char *on, int64_t now_ms, struct err *reterr);
/* Takes the stored schedule, or makes a schedule for a new calendar. run: the newest, or NULL. */
int once_calendar_read(struct once_calendar *c, struct bytes stored, const json_t *run,
    int64_t now_ms, struct err *reterr);
/* Moves the schedule on, and completes the record of the new run. */
int once_calendar_start(struct once_calendar *c, json_t *run, struct err *reterr);
/* Says why the call has run nothing. */
void once_calendar_explain(const struct once_calendar *c, const char *name);

#endif
