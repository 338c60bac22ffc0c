#include "manager.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* systemd answers no call during a daemon-reload, whose generators alone may take 90 s. The default
 * of sd-bus is 25 s. */
#define CALL_TIMEOUT_US (UINT64_C(300) * 1000 * 1000)

void manager_give_up(const char *fmt, ...)
{
    va_list ap;

    (void)fputs(MANAGER_NO_RESULT_TEXT, stderr);
    va_start(ap, fmt);
    (void)vfprintf(stderr, fmt, ap);
    va_end(ap);
    _exit(MANAGER_NO_RESULT);
}

/* Root talks to systemd directly, as systemctl does: many servers have no D-Bus daemon. */
int manager_open(sd_bus **ret)
{
    sd_bus *bus = NULL;
    int rc = sd_bus_new(&bus);

    rc = rc >= 0 ? sd_bus_set_address(bus, "unix:path=/run/systemd/private") : rc;
    if (rc < 0 || geteuid() != 0 || sd_bus_start(bus) < 0) {
        bus = sd_bus_unref(bus);
        rc = sd_bus_open_system(&bus);
    }
    if (rc >= 0) {
        (void)sd_bus_set_method_call_timeout(bus, CALL_TIMEOUT_US);
    }
    *ret = bus;
    return MIN(rc, 0);
}

sd_bus *manager_connect(void)
{
    sd_bus *bus = NULL;
    const int rc = manager_open(&bus);

    if (rc < 0) {
        manager_give_up("cannot connect: %s. Does this host run systemd?", strerror(-rc));
    }
    return bus;
}
