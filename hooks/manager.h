/* Calls to systemd over D-Bus (org.freedesktop.systemd1(5)). They block, so only helper processes
 * and worker threads make them. The agent starts a helper like any other command. */
#ifndef DECREE_HOOKS_MANAGER_H
#define DECREE_HOOKS_MANAGER_H

#include <systemd/sd-bus.h>

#include "macros.h"

#define MANAGER_NAME "org.freedesktop.systemd1"
#define MANAGER_PATH "/org/freedesktop/systemd1"
#define MANAGER_INTERFACE MANAGER_NAME ".Manager"

/* How a helper ends when it has no result: systemd did not answer, or did not run the job. Commands
 * may use the same status, so the output begins with the text. */
enum { MANAGER_NO_RESULT = 75 };
#define MANAGER_NO_RESULT_TEXT "no result from systemd: "

/* If a unit has failed, the output of a helper ends with this text and the unit's name. */
#define MANAGER_FAILED_UNIT_TEXT "; see journalctl -u "

/* Prints the text, and ends the process with MANAGER_NO_RESULT. */
_printf_(1, 2) _noreturn_ void manager_give_up(const char *fmt, ...);
/* Yields a connection, the caller's. Returns 0 or -errno. */
int manager_open(sd_bus **ret);
/* Likewise, but gives up after an error. */
sd_bus *manager_connect(void);

#endif
