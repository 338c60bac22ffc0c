/* Runs the command of --gate beside the waiting of `decree apply`. */
#ifndef DECREE_CLI_GATE_H
#define DECREE_CLI_GATE_H

#include <sys/types.h>

#include "err.h"

/* Runs it under /bin/sh, with DECREE_CANARY and DECREE_VERSION. It has the terminal, so it can ask
 * a person; its output goes to standard error. Returns its process, or -errno. */
pid_t gate_start(const char *command, const char *hosts, int64_t version, struct err *reterr);
/* Returns its exit code as a shell reports it, or -1 while it runs. */
int gate_look(pid_t gate);
void gate_end(pid_t gate);

#endif
