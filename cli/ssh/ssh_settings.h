/* The user's configuration for a host, as `ssh -G HOST` prints it. Pure. */
#ifndef DECREE_CLI_SSH_SETTINGS_H
#define DECREE_CLI_SSH_SETTINGS_H

#include "buf.h"

/* The texts are owned, and may be NULL. */
struct ssh_settings {
    char *host_name;    /* to which ssh connects */
    char *control_path; /* the socket of the shared connection */
    bool keeps_master;  /* a plain ssh would open the shared connection, and leave it open */
    bool has_connect_timeout;
    bool has_proxy; /* a jump host, or a command */
    bool forks;     /* after the login; an older ssh rejects this option */
};

/* Takes any text. */
struct ssh_settings ssh_settings_parse(struct bytes text);
void ssh_settings_deinit(struct ssh_settings *s);

#endif
