/* Tells daemons from units that end by themselves. All calls block (unit_bus.h). */
#ifndef DECREE_HOOKS_UNIT_KIND_H
#define DECREE_HOOKS_UNIT_KIND_H

#include "unit_bus.h"

/* It has Type=oneshot, and is inactive again after its work. */
bool unit_is_oneshot(struct unit u);
bool unit_has_timer(struct unit u);
/* A timer starts it for some work. A daemon whose timer only delays its start is no job. */
bool unit_is_job(struct unit u);
/* How long ago it has last begun to start, or has last ended; 0: not since systemd has loaded it.
 */
uint64_t unit_start_age_us(struct unit u);
uint64_t unit_end_age_us(struct unit u);
/* Whether the unit reads any of these files by EnvironmentFile=. */
bool unit_reads_environment(struct unit u, const struct str_list *paths);
/* Its end is no sign of trouble: something starts it on demand, or it is no daemon. */
bool unit_may_end(struct unit u);
/* Whether `reload-or-restart` would interrupt it. */
bool unit_restarts_to_reload(struct unit u);
/* It is a daemon, and somebody has stopped it, or has not started it. */
bool unit_is_stopped_daemon(struct unit u);

#endif
