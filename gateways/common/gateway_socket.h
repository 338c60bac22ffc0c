/* The sockets on which a gateway listens: from systemd, or bound as an option says. */
#ifndef DECREE_GATEWAY_SOCKET_H
#define DECREE_GATEWAY_SOCKET_H

#include <sys/socket.h>

#include "gateway_options.h"

enum { GATEWAY_SOCKETS_MAX = 16 }; /* of an option and a type; more is a mistake */

struct gateway_sockets {
    int fds[GATEWAY_SOCKETS_MAX];
    size_t n;
};

/* Opens a socket for each HOST:PORT of the option. type is SOCK_STREAM or SOCK_DGRAM. If systemd
 * has passed sockets with FileDescriptorName=OPTION, they replace the option's addresses. The
 * sockets listen, do not block, and are the caller's. After a failure there are none. */
int gateway_sockets_open(const struct gateway_options *o, const char *option, int type,
    struct gateway_sockets *ret, struct err *reterr);

#endif
