/* Keeps a timer from firing when it starts again. All calls block.
 *
 * A restarted timer forgets when it has fired, and counts from its previous start. So a daily job
 * that has run today would run again at once. Only a timer with Persistent= can be told a later
 * time, by its stamp. The guard therefore makes the timer persistent for this one start, with a
 * drop-in below /run:
 *
 *     timer_guard_begin, daemon-reload, timer_guard_stamp, the start, timer_guard_end,
 * daemon-reload
 */
#ifndef DECREE_HOOKS_TIMER_GUARD_H
#define DECREE_HOOKS_TIMER_GUARD_H

#include "err.h"

/* Returns 0, or -errno with a text. */
[[nodiscard]] int timer_guard_begin(const char *service, const char *timer, struct err *reterr);
/* Lets a persistent timer skip all due times until now. */
void timer_guard_stamp(const char *timer);
/* Removes all drop-ins of the service. Returns whether there was any. */
bool timer_guard_end(const char *service);

#endif
