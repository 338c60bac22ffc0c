/* The names and addresses by which clients may reach this member, for the certificates that it
 * makes itself. */
#ifndef DECREE_DAEMON_HOST_NAMES_H
#define DECREE_DAEMON_HOST_NAMES_H

#include "options.h"

/* localhost, the host's name, the hosts of all client URLs, and --host-whitelist. 0.0.0.0 stands
 * for the addresses of all interfaces. The list is the caller's. */
struct str_list host_names_of(const struct options *o);

#endif
