/* What a change of a timer's file means for its job. Pure; systemd.timer(5) has the settings.
 *
 * Decree lets a changed timer skip the due times that lie in the past (timer_guard.h). That cannot
 * help a timer which counts from an event. For example, a job ran three hours ago, and its
 * OnUnitActiveSec= goes from 1d to 1h. The job is then overdue, and the plan says so. */
#ifndef DECREE_HOOKS_TIMER_RULES_H
#define DECREE_HOOKS_TIMER_RULES_H

#include "unit_file.h"

/* Whether the files differ in a setting On…=, which names due times. */
bool timer_has_new_schedule(const struct unit_file *before, const struct unit_file *after);

/* An age is 0 if the event has not happened. */
struct timer_facts {
    bool has_run; /* the timer has been active since the boot */
    uint64_t boot_age_us, job_start_age_us, job_end_age_us;
};

/* Returns the setting with which a started or changed timer fires although no new due time has
 * come, such as "OnBootSec=5min". The caller frees it. Returns nullptr without such a setting. */
char *timer_early_setting(const struct unit_file *timer, const struct timer_facts *f);

#endif
