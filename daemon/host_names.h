/* The names and addresses by which clients may reach this member, for the certificates that it
 * makes itself. */
#ifndef DECREE_DAEMON_HOST_NAMES_H
#define DECREE_DAEMON_HOST_NAMES_H

#include "options.h"

enum { HOST_NAMES_MAX = 256 };

struct host_names {
    const char *items[HOST_NAMES_MAX]; /* owned */
    size_t n;
};

/* localhost, the host's name, the hosts of all client URLs, and --host-whitelist. 0.0.0.0 stands
 * for the addresses of all interfaces. */
struct host_names host_names_of(const struct options *o);
void host_names_deinit(struct host_names *names);
#define _cleanup_host_names_ _cleanup_(host_names_deinit)

#endif
