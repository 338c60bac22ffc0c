/* Other programs that a command runs. They share its terminal and its standard error. */
#ifndef DECREE_CLI_CHILD_H
#define DECREE_CLI_CHILD_H

#include <sys/types.h>

#include "err.h"

/* Finds argv[0] in PATH. in and out become its standard input and output. Returns its id, or
 * -ECHILD with a text. */
pid_t child_start(const char *const *argv, int in, int out, struct err *reterr);
/* Returns 0 if the child has ended with 0, or else -ECHILD with a text. */
int child_wait(pid_t pid, const char *name, struct err *reterr);
/* Both. The child's output goes to standard error. */
int child_run(const char *const *argv, struct err *reterr);
#define CHILD_RUN(reterr, ...) child_run((const char *const[]){__VA_ARGS__, NULL}, reterr)

#endif
