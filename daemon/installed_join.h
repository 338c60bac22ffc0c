/* --join on a host where systemd runs the installed store and agent. The command starts no daemon
 * of its own: it changes the host's units into a member or an agent of the token's cluster. */
#ifndef DECREE_DAEMON_INSTALLED_JOIN_H
#define DECREE_DAEMON_INSTALLED_JOIN_H

#include "options.h"

/* Is this such a command? Not with directories of its own, and not as the process of a unit. */
bool installed_join_is_meant(const struct options *o, char *const *argv);
/* Blocks until the units run in the new cluster. Returns the exit code. The command may be repeated
 * after a failure or a crash. */
int installed_join_main(struct options *o, char *const *argv);

#endif
