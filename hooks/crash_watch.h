/* Hears from systemd when a service unit crashes. A clean exit, a requested stop, a lost lock and
 * the job of a timer are no crashes. It never blocks, and does nothing on a host without systemd.
 */
#ifndef DECREE_HOOKS_CRASH_WATCH_H
#define DECREE_HOOKS_CRASH_WATCH_H

#include <uv.h>

struct crash_watch;

/* on_crash gets the name that crash_watch_add has got. */
struct crash_watch *crash_watch_new(
    uv_loop_t *loop, void (*on_crash)(void *data, const char *unit), void *data);
/* The unit need not exist yet. w may be NULL. */
void crash_watch_add(struct crash_watch *w, const char *unit);
/* Whether systemd has said so of an added unit. w may be NULL. */
bool crash_watch_cannot_reload(const struct crash_watch *w, const char *unit);
/* No callback follows. The loop must run once more. NULL is accepted; returns NULL. */
struct crash_watch *crash_watch_free(struct crash_watch *w);

#endif
