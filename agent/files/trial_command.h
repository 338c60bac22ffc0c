/* The command of a trial (trial.h), after the mounts. */
#ifndef DECREE_AGENT_TRIAL_COMMAND_H
#define DECREE_AGENT_TRIAL_COMMAND_H

#include "trial_mounts.h"

/* From now on, chown succeeds without any effect, in this process and its children. Does nothing
 * on a kernel without seccomp. */
void trial_command_disarm_chown(void);
/* Returns a descriptor for trial_command_run; -1 if the files cannot be watched. */
int trial_command_watch(const struct trial_place *places, size_t n);
/* Ends this process with the command's exit status, or by its signal. */
int trial_command_run(char **argv, int watch);

#endif
