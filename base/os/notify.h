/* What a daemon tells systemd (sd_notify(3)). Without systemd all of this has no effect. */
#ifndef DECREE_BASE_NOTIFY_H
#define DECREE_BASE_NOTIFY_H

#include <stdbool.h>
#include <uv.h>

/* Sends the status text when it changes, and feeds the watchdog. Both come from a timer of the
 * loop, so systemd ends a process whose loop hangs. */
struct notifier {
    uv_timer_t timer;
    char *(*describe)(void *data); /* returns the status text, the caller's; NULL: not running */
    void *data;
    char *status; /* owned; as last sent */
    uint64_t watchdog_ms, fed_ms;
};

/* The line that `systemctl status` shows. */
void notify_status(const char *text);
/* Ends `systemctl start`. May be repeated. */
void notify_ready(void);
/* Leaves the reason of a failed start as the status. Returns the exit code: EX_TEMPFAIL if systemd
 * should try again, since `error` (-errno) may pass without a person; else `final_code`. */
int notify_failure(int error, const char *text, int final_code);

void notifier_start(struct notifier *n, uv_loop_t *loop, char *(*describe)(void *data), void *data);
/* Says that the process stops. The loop must run once more. A zeroed notifier is accepted. */
void notifier_stop(struct notifier *n);

#endif
