/* What crash_watch.h needs to know of a service unit. Begin with {0}. */
#ifndef DECREE_HOOKS_UNIT_PROPERTIES_H
#define DECREE_HOOKS_UNIT_PROPERTIES_H

#include <systemd/sd-bus.h>

struct unit_properties {
    char *id;        /* owned; its main name, or NULL */
    bool is_running; /* it starts, runs or reloads */
    bool is_starting;
    bool has_failed, has_timed_out, cannot_reload;
    bool is_job; /* a timer starts it */
    bool takes_lock, has_code_of_lost_lock;
};

/* Reads an array of properties, "a{sv}". What the array lacks stays as it is. */
void unit_properties_read(struct unit_properties *p, sd_bus_message *m);

#endif
