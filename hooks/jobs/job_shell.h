/* What is known about the shell line of a job before it runs. */
#ifndef DECREE_HOOKS_JOB_SHELL_H
#define DECREE_HOOKS_JOB_SHELL_H

#include "err.h"

#define JOB_SHELL "/bin/sh"

/* The first command of the line, the caller's: an absolute path, or a name, which may be built into
 * the shell. NULL if that is unclear, or if the line may work without this command. */
char *job_shell_program(const char *line);
/* Lets the shell parse the line, and runs nothing. Blocks. Returns -EINVAL with the words of the
 * shell, or -ENOENT without this shell. */
int job_shell_check(const char *shell, const char *line, struct err *reterr);

#endif
