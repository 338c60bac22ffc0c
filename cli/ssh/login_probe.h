/* Logs in to an SSH host anew, past the user's shared connection, while the command goes on. */
#ifndef DECREE_CLI_LOGIN_PROBE_H
#define DECREE_CLI_LOGIN_PROBE_H

#include "err.h"
#include "route.h"

/* Begin with {0}. */
struct login_probe {
    pid_t pid; /* 0: it does not run */
    int report_fd;
};

/* The texts are owned, and safe for a terminal. */
struct login_result {
    enum route_kind kind;
    char *name;  /* of the host: by `decree connect`, or else by the user's configuration */
    char *cause; /* unless the kind is ROUTE_CONNECTS */
    bool rejects_host_key;
};

/* A host without `decree connect` must forward to the endpoint. ssh may prompt at the terminal.
 * Returns 0 or -errno. */
int login_probe_start(
    struct login_probe *p, const char *host, const char *endpoint, struct err *reterr);
/* Returns false while it runs. */
bool login_probe_look(struct login_probe *p, struct login_result *ret);
void login_probe_end(struct login_probe *p);
void login_result_deinit(struct login_result *r);

#endif
