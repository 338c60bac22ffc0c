/* The addresses of a member: the sockets it listens on, and the URLs by which others reach it. */
#ifndef DECREE_DAEMON_ADDRESSES_H
#define DECREE_DAEMON_ADDRESSES_H

#include "bound_socket.h"
#include "options.h"

struct addresses {
    /* For clients, then for metrics, then for other members: a socket for each URL. */
    struct bound_socket sockets[3 * OPTION_ITEMS_MAX];
    size_t n_sockets;
    /* Advertised. peer_urls is empty if --initial-cluster alone names this member's URLs. */
    struct str_list client_urls, peer_urls;
    char *routed_peer_url;     /* owned, optional; see node_options */
    struct bound_socket agent; /* fd -1: addresses_open_inside has not bound it yet */
};

/* Binds all sockets outside the data directory, and finds out what to advertise. Writes nothing
 * into the data directory. Returns 0, or a negative code with a text that names option and URL. The
 * caller calls addresses_close in both cases. */
int addresses_open(const struct options *o, struct addresses *ret, struct err *reterr);
/* Binds the sockets in the data directory, which must exist now. The agent's socket may stay at fd
 * -1: its default path can be too long. */
int addresses_open_inside(const struct options *o, struct addresses *a, struct err *reterr);
/* The part of addresses_open which finds the advertised URLs. Binds nothing. */
int addresses_advertise(const struct options *o, struct addresses *a, struct err *reterr);
/* Closes the sockets that nobody has taken over. */
void addresses_close(struct addresses *a);

#endif
