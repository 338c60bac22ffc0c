/* Calls to systemd over D-Bus (org.freedesktop.systemd1(5)). They block, so only helper processes
 * make them: outside.h and unit_job.h. The agent starts a helper like any other command. */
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

/* Prints the text, and ends the process with MANAGER_NO_RESULT. */
_printf_(1, 2) _noreturn_ void manager_give_up(const char *fmt, ...);
/* Returns a connection, the caller's, or gives up. */
sd_bus *manager_connect(void);

#endif
