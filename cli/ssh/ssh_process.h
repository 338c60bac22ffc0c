/* Starts the user's own ssh, with its configuration, keys and jump hosts, and explains a failure.
 */
#ifndef DECREE_CLI_SSH_PROCESS_H
#define DECREE_CLI_SSH_PROCESS_H

#include <sys/types.h>

#include "buf.h"
#include "err.h"

enum { SSH_FAILED = 255 }; /* the exit code of ssh itself */

struct ssh_spec {
    const char *host;
    const char *const *options; /* NULL-ended */
    const char *command;        /* or NULL */
    int in, out, errors;
    bool has_own_group; /* so Ctrl-C does not reach it */
};

/* Returns 0, or -EINVAL if ssh could take the word for anything but a host. */
int ssh_check_host(const char *host, struct err *reterr);
/* Returns the id of the process, which ends with its parent. */
pid_t ssh_start(const struct ssh_spec *spec);
/* "HOST: cause. Remedy", from the standard error of a failed ssh. The caller's. */
char *ssh_explain(const char *host, const char *errors);
/* Only the cause, safe for a terminal. The caller's. */
char *ssh_find_cause(const char *errors);
bool ssh_rejects_host_key(const char *errors);
/* The same from the standard error of `decree connect`. */
char *ssh_explain_refusal(const char *errors);
/* A new private directory with a path short enough for sockets, the caller's; or NULL. */
char *ssh_make_directory(struct err *reterr);

#endif
