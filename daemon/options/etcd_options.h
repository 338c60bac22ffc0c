/* Options of etcd that Decree does not have. Scripts, charts and containers give them to etcd, and
 * must be able to start decreed in its place. */
#ifndef DECREE_DAEMON_ETCD_OPTIONS_H
#define DECREE_DAEMON_ETCD_OPTIONS_H

#include "err.h"

/* Looks up an option of etcd by its name without dashes. `origin` is the flag, variable or line for
 * messages. Returns 1 for an option that Decree does not need, and logs a warning with the reason.
 * Returns -EINVAL with a text if the start must not go on without it, as with TLS, and 0 for an
 * unknown name. */
int etcd_option_check(const char *name, const char *value, const char *origin, struct err *reterr);

#endif
