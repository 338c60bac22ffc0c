/* The help of decree. packaging/man/generate makes the man page from these texts. */
#ifndef DECREE_CLI_HELP_H
#define DECREE_CLI_HELP_H

#include "command_line.h"

/* Prints the help of a command, or of the program for NULL. */
void help_print(const struct command *command);
/* `decree help WORDS`: explains a command or a group of commands. Returns the exit code. */
int help_explain(int n, char *const *words);

#endif
