/* Messages propose commands, as in "see decree hosts". For a user with several logins, each of
 * these hints must lead to the cluster of this command. */
#ifndef DECREE_CLI_HINT_H
#define DECREE_CLI_HINT_H

#include <stdio.h>

#include "cluster_name.h"

/* From now on, hints have --to. */
void hint_set_cluster(const struct cluster_name *name);
/* A message may quote an argument, and a line break in it could pose as a further message. From now
 * on, hint_quote_arguments escapes these words, which it borrows. Its result is the caller's. */
void hint_set_arguments(int argc, char **argv);
char *hint_quote_arguments(const char *message);
/* The caller's. Never pass a user's file or value. */
char *hint_complete(const char *message);
/* As text_printf, with hint_complete. */
_printf_(2, 3) void hint_printf(FILE *to, const char *format, ...);

#endif
