/* What is known about the shell line of a job before it runs. */
#ifndef DECREE_HOOKS_JOB_SHELL_H
#define DECREE_HOOKS_JOB_SHELL_H

#include "err.h"

#define JOB_SHELL "/bin/sh"

/* Whether this is the system's sh, dash or bash; NULL is accepted. Any other program may have
 * another syntax, or run the line in spite of -n, so the functions below are not for it. */
bool job_shell_is_known(const char *shell);
/* Whether the word begins with NAME=. */
bool job_shell_is_assignment(const char *word);
/* The first command of the line, the caller's: a path, or a name, which may be built into
 * the shell. NULL if that is unclear, or if the line may work without this command.
 * dir: where the shell starts, or NULL to leave relative paths unclear. */
char *job_shell_program(const char *line, const char *dir);
/* Lets the shell parse the line, and runs nothing. Blocks. Returns -EINVAL with the words of the
 * shell, or -ENOENT without this shell. */
int job_shell_check(const char *shell, const char *line, struct err *reterr);

#endif
