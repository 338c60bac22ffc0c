#include "notify.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <systemd/sd-daemon.h>

#include "alloc.h"

enum { LOOK_MS = 500, FEEDS_PER_LIMIT = 4 };

static bool is_wanted(void)
{
    return getenv("NOTIFY_SOCKET") != NULL;
}

void notify_status(const char *text)
{
    /* A second line would be a message of its own. */
    (void)sd_notifyf(0, "STATUS=%.*s", (int)strcspn(text, "\r\n"), text);
}

void notify_ready(void)
{
    (void)sd_notify(0, "READY=1");
}

int notify_failure(int error, const char *text, int final_code)
{
    static const int passing[] = {EADDRINUSE, EADDRNOTAVAIL, EHOSTUNREACH, EBUSY, ENOSPC, EDQUOT,
        ENOMEM, ENFILE, EAGAIN, EIO};

    notify_status(text);
    for (size_t i = 0; is_wanted() && i < ARRAY_SIZE(passing); i++) {
        if (error == -passing[i]) {
            return EX_TEMPFAIL;
        }
    }
    return final_code;
}

static void on_timer(uv_timer_t *timer)
{
    struct notifier *n = container_of(timer, struct notifier, timer);
    _cleanup_free_ char *status = n->describe(n->data);
    uint64_t now = uv_now(timer->loop);

    if (n->status == NULL || strcmp(status, n->status) != 0) {
        notify_status(status);
        free(n->status);
        n->status = TAKE_PTR(status);
    }
    if (n->watchdog_ms != 0 && now - n->fed_ms >= n->watchdog_ms / FEEDS_PER_LIMIT) {
        n->fed_ms = now;
        (void)sd_notify(0, "WATCHDOG=1");
    }
}

void notifier_start(struct notifier *n, uv_loop_t *loop, char *(*describe)(void *data), void *data)
{
    uint64_t watchdog_us = 0;

    if (is_wanted()) {
        (void)sd_watchdog_enabled(0, &watchdog_us);
        *n = (struct notifier){
            .describe = describe, .data = data, .watchdog_ms = watchdog_us / 1000};
        (void)uv_timer_init(loop, &n->timer);
        (void)uv_timer_start(&n->timer, on_timer, 0, LOOK_MS);
    }
}

void notifier_stop(struct notifier *n)
{
    if (n->describe != NULL) {
        n->describe = NULL;
        free(TAKE_PTR(n->status));
        uv_close((uv_handle_t *)&n->timer, NULL);
        (void)sd_notify(0, "STOPPING=1\nSTATUS=");
    }
}
