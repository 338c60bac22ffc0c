/* Reads the state of a systemd unit, and runs jobs for it. All calls block (manager.h). */
#ifndef DECREE_HOOKS_UNIT_BUS_H
#define DECREE_HOOKS_UNIT_BUS_H

#include "err.h"
#include "manager.h"
#include "str_list.h"

#define OF_UNIT MANAGER_NAME ".Unit"
#define OF_SERVICE MANAGER_NAME ".Service"

/* Both are borrowed. The name has its suffix. */
struct unit {
    sd_bus *bus;
    const char *name;
};

/* A property is empty or 0 if the unit lacks it, or after an error. Results are the caller's. */
char *unit_text(struct unit u, const char *interface, const char *name);
bool unit_has(struct unit u, const char *interface, const char *name, const char *value);
struct str_list unit_texts(struct unit u, const char *interface, const char *name);
/* type: D-Bus's letter for a boolean, or for a number of 32 or 64 bits. */
uint64_t unit_number(struct unit u, const char *interface, const char *name, char type);
/* The reply, ready to read a value of this type; NULL after an error. */
sd_bus_message *unit_value(
    struct unit u, const char *interface, const char *name, const char *type);
#define _cleanup_message_ _cleanup_(sd_bus_message_unrefp)

bool unit_is_active(struct unit u);
/* It is inactive or on its way there, and has not failed. */
bool unit_is_stopped(struct unit u);
/* It is stopped, and its Condition…= has not passed. */
bool unit_is_skipped(struct unit u);
bool unit_is_missing(struct unit u);
/* systemd is about to start, stop or reload it. */
bool unit_is_busy(struct unit u);
/* It is inactive or failed, and systemd will not start it again. */
bool unit_has_ended(struct unit u);
bool unit_is_masked(struct unit u);
bool unit_has_processes(struct unit u);
/* The loaded units which match a pattern of fnmatch(3). */
struct str_list unit_list_loaded(sd_bus *bus, const char *pattern);
uint64_t unit_active_since_us(struct unit u);
/* Waits until the unit has been active for a second, and returns false if it is not. After a
 * requested restart, the second begins again. */
bool unit_stays_active(struct unit u);
/* "failed, result exit-code, status 1"; the caller's. */
char *unit_describe_state(struct unit u);
/* Prints the trouble with the unit's state, and exits with 1. */
_noreturn_ void unit_fail(struct unit u, const char *trouble);

/* Also resets the counter of the start limit. */
void unit_reset_failed(struct unit u);

/* state: as `systemctl is-enabled` prints it. */
bool unit_file_is(struct unit u, const char *state);
/* Its own name, or that of the unit for which it is an alias. The caller's. */
char *unit_real_name(struct unit u);
/* Makes the links of [Install]. Returns 0, or -errno with a text. */
int unit_enable(struct unit u, struct err *reterr);
/* Removes them, but leaves the units of Also= enabled. */
void unit_disable(struct unit u);
/* systemd syncs no link. After this call, the results of both functions survive a power cut. */
void unit_sync_links(void);

/* Does not wait for the stop. */
void unit_queue_stop(struct unit u);

struct unit_request {
    const char *unit, *method; /* borrowed; a method such as "RestartUnit" */
    uint32_t job;              /* 0: it is not queued */
    char result[32];           /* as in the signal JobRemoved: "done" for a success */
};

/* Queues all jobs, so that systemd orders them, and waits for their results. Returns -errno with a
 * text if systemd rejects a request, or has no news for timeout_us. The other jobs run anyway, and
 * a further call repeats only the rejected requests. -ENOENT: a required unit is missing. */
int unit_run_jobs(
    sd_bus *bus, struct unit_request *requests, size_t n, uint64_t timeout_us, struct err *reterr);

#endif
