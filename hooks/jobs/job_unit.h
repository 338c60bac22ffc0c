/* Reads the units of a section [job], which agent/config/service_job.c writes. */
#ifndef DECREE_HOOKS_JOB_UNIT_H
#define DECREE_HOOKS_JOB_UNIT_H

#include "bytes.h"

#define JOB_LINE_NAME "X-Decree-Job="
#define JOB_LINE_CALENDAR "OnCalendar="
#define JOB_LINE_HOSTS "X-Decree-Hosts=" /* only with hosts = all */
#define JOB_LINE_ON "X-Decree-On="       /* only if OnCalendar= has another name for the zone */
#define JOB_LINE_CRON "X-Decree-Cron="   /* only if the calendar is a translation */

/* All results are the caller's. */

/* "invoices.timer" for the job "web.invoices" and the kind ".timer". */
char *job_unit_name(const char *job, const char *kind);
/* Whether this host has the timer of the job. Blocks. */
bool job_unit_has_timer(const char *job);
/* The rest of the line with this start, or NULL. */
char *job_unit_find(struct bytes text, const char *start);
/* The same for an installed unit. Blocks. */
char *job_unit_read(const char *unit, const char *start);
/* The calendar of a timer as the store knows it, or NULL. */
char *job_unit_find_calendar(struct bytes timer);
/* The same for an installed timer. Blocks. */
char *job_unit_read_calendar(const char *timer);

#endif
