/* Runs commands as root on other hosts, with the user's ssh and sudo. */
#ifndef DECREE_CLI_REMOTE_H
#define DECREE_CLI_REMOTE_H

#include <sys/types.h>

#include "buf.h"
#include "err.h"
#include "ssh_settings.h"

/* Begin with the first two members, which are borrowed. */
struct remote {
    const char *host;
    const char *directory; /* of ssh_make_directory */
    const char *sudo;      /* static; the words before a command. NULL until ssh has connected */
    char *password;        /* owned; for sudo, or NULL */
    char *address;         /* owned; at which sshd has taken the connection, or "" */
    char *socket;          /* owned; of the shared connection */
    int hold_fd;           /* keeps that connection open; -1 if ssh has made no socket */
    struct ssh_settings settings;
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

/* The user's login shell reads the command, so it must have only plain words. If the connection
 * has ended, this blocks until ssh has logged in again. */
struct remote_call remote_start(struct remote *r, const char *command, struct bytes input);
/* Waits, and appends both outputs. Returns the exit code. */
int remote_finish(struct remote_call call, struct strbuf *ret_output);

#endif
