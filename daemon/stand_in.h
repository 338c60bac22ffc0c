/* What the agent needs in the place of confd or of consul-template. */
#ifndef DECREE_DAEMON_STAND_IN_H
#define DECREE_DAEMON_STAND_IN_H

#include "consul_source.h"
#include "ct_settings.h"

/* Prepares the process. name is static. */
void stand_in_begin(const char *name);
/* Makes a state directory for the program of this name. Each `instance` has its own, since several
 * may run at once; NULL is the usual instance. The caller's. */
char *stand_in_state_dir(const char *name, const char *instance);
/* Borrows the texts. */
struct consul_options stand_in_consul(const struct ct_block *top);

#endif
