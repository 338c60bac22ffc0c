/* Runs commands as root on other hosts, with the user's ssh and sudo. */
#ifndef DECREE_CLI_REMOTE_H
#define DECREE_CLI_REMOTE_H

#include <sys/types.h>

#include "buf.h"
#include "err.h"

/* Begin with the first two members, which are borrowed. */
struct remote {
    const char *host;
    const char *directory; /* of ssh_make_directory */
    const char *sudo;      /* static; the words before a command. NULL until ssh has connected */
    char *password;        /* owned; for sudo, or NULL */
    char *address;         /* owned; at which sshd has taken the connection, or "" */
};

/* A running command. */
struct remote_call {
    pid_t pid;
    int output_fd;
};

/* Connects, and finds the way to root. Tries the password, which may be NULL, and then asks a
 * terminal. Returns 0, or -EINVAL with the remedy. */
int remote_open(struct remote *r, const char *password, struct err *reterr);
/* Also after a failure. */
void remote_close(struct remote *r);

/* The user's login shell reads the command, so it must have only plain words. */
struct remote_call remote_start(const struct remote *r, const char *command, struct bytes input);
/* Waits, and appends both outputs. Returns the exit code. */
int remote_finish(struct remote_call call, struct strbuf *ret_output);
/* The name or address that ssh connects to, by the user's configuration. The caller's. */
char *remote_host_name(const struct remote *r);

#endif
