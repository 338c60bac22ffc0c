/* Completion for shells, from the tables of commands and flags. packaging/completions runs
 *
 *     decree --complete [WORD…] TYPED
 *
 * with the words before the cursor, without their quotes. Each line of the output is a word that
 * begins with TYPED, possibly with a tab and a description. The shell has to quote the word. Exit
 * code 1 asks the shell to offer files. */
#ifndef DECREE_CLI_COMPLETE_H
#define DECREE_CLI_COMPLETE_H

#include "command_line.h"

#define COMPLETE_WORD "--complete"

/* Prints the completions of the last of n > 0 words, and returns the exit code. If only the store
 * knows the completions, yields a command to run instead; else *ret_command is NULL. The process
 * then has a second to live. */
int complete(int n, char **words, const struct command **ret_command, struct args *ret);

#endif
