/* Runs a line for `check` or `verify` once on this machine. Blocks. */
#ifndef DECREE_CLI_LINE_TRIAL_H
#define DECREE_CLI_LINE_TRIAL_H

#include "buf.h"

/* The line is a command or a URL. Returns NULL if it passes, and else the reason, the caller's.
 * Appends the output of a command. */
char *line_trial_run(const char *line, bool has_shell, struct strbuf *ret_output);

#endif
