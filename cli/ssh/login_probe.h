/* Logs in to an SSH host anew, past the user's shared connection, while the command goes on.
 * If the script for macOS runs the command, the script logs in (script_login.h). */
#ifndef DECREE_CLI_LOGIN_PROBE_H
#define DECREE_CLI_LOGIN_PROBE_H

#include "err.h"
#include "route.h"

/* Begin with {0}. */
struct login_probe {
    pid_t pid; /* 0: no keeper runs */
    int report_fd;
    uint64_t script_deadline_ms; /* for the answer of the script */
};

/* The texts are owned, and safe for a terminal. */
struct login_result {
    enum route_kind kind;
    char *name;  /* of the host: by `decree connect`, or else by the user's configuration */
    char *cause; /* unless the kind is ROUTE_CONNECTS */
    bool rejects_host_key;
    bool is_cut_off; /* the script has not answered, so its open connection is lost too */
};

/* Returns the user's SSH hosts with commas between, or "". The caller frees the text. */
char *login_probe_hosts(void);

/* A host without `decree connect` must forward to the endpoint. ssh may prompt at the terminal.
 * Returns 0 or -errno. */
int login_probe_start(
    struct login_probe *p, const char *host, const char *endpoint, struct err *reterr);
/* Returns false while it runs. */
bool login_probe_look(struct login_probe *p, struct login_result *ret);
void login_probe_end(struct login_probe *p);
void login_result_deinit(struct login_result *r);

#endif
