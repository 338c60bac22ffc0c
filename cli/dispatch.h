/* From the words of a command line to its command. */
#ifndef DECREE_CLI_DISPATCH_H
#define DECREE_CLI_DISPATCH_H

#include "command_line.h"

/* Reads argv[1..argc), and moves its words to the front. Returns 0 with the command and its
 * arguments; *ret_command is NULL for --help alone. Returns -EINVAL with a text that names the
 * wrong word and a similar word, if there is one. */
int command_line_parse(int argc, char **argv, const struct command **ret_command, struct args *ret,
    struct err *reterr);
/* After a usage error: names the command that the user may have meant. command may be NULL. */
void command_advise(const struct command *command, int exit_code);

#endif
