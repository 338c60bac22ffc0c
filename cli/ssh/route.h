/* The way to the store through one SSH host, within a keeper. */
#ifndef DECREE_CLI_ROUTE_H
#define DECREE_CLI_ROUTE_H

#include "connect_wire.h"
#include "keeper.h"
#include "ssh_settings.h"

/* The files in the keeper's directory. */
#define ROUTE_FORWARDER "f"     /* the socket of `ssh -D` */
#define ROUTE_REFUSAL "refusal" /* the errors of `decree connect`, if ssh has to forward */

/* The better kind comes later. */
enum route_kind { ROUTE_NONE, ROUTE_FORWARDS, ROUTE_CONNECTS };

/* Begin with the first two members. */
struct route {
    const char *host; /* borrowed */
    bool may_share;   /* the user's shared connection */

    enum route_kind kind;
    struct ssh_settings settings;
    char *master; /* owned; the control socket of the connection */

    /* With ROUTE_CONNECTS. */
    pid_t session; /* its ssh */
    int link_fd;   /* to `decree connect`, after the hello */
    struct connect_hello hello;
};

/* Sets `kind`. After ROUTE_NONE, the file KEEPER_ERRORS has the cause. */
void route_open(struct route *r, struct keeper *k);
/* Lets ssh forward the descriptor to this host and port. Returns the id of the process. */
pid_t route_forward(
    const struct route *r, const struct keeper *k, const char *host, unsigned port, int fd);
/* Leaves a shared connection open. */
void route_close(struct route *r, struct keeper *k);

#endif
