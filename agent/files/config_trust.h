/* Tells whether strangers could change a file of the configuration. The agent runs its commands, as
 * root on most hosts, so such a file is refused.
 *
 * Strangers are all users but root and the agent's own. A file is safe if they can neither write it
 * nor exchange anything on the way to it, symbolic links included. A file system that is mounted
 * read-only is safe: that is how containers get their configuration. */
#ifndef DECREE_AGENT_CONFIG_TRUST_H
#define DECREE_AGENT_CONFIG_TRUST_H

#include "err.h"

struct config_trust {
    char *dirs[4]; /* owned; the last safe directories; a ring */
    size_t n;      /* in all */
};

/* path is absolute. Returns 0; -EPERM with a command to make it safe; or another -errno. */
int config_trust_check(struct config_trust *t, const char *path, struct err *reterr);
/* The same for a single file, whose path may be relative. 0 if there is no file. */
int config_trust_check_file(const char *path, struct err *reterr);
void config_trust_deinit(struct config_trust *t);

#endif
