/* Sockets that are bound to an address. A store binds all its addresses before it writes anything,
 * so a port in use costs no data directory. TCP sockets do not listen yet: until the owner listens,
 * clients are refused at once, and try another member. Clients of a unix socket, such as the host's
 * agent, have no other member and wait. */
#ifndef DECREE_BASE_BOUND_SOCKET_H
#define DECREE_BASE_BOUND_SOCKET_H

#include "address.h"

struct bound_socket {
    int fd;     /* -1: none, or handed on */
    char *url;  /* owned; for messages */
    char *path; /* owned; the file of a unix socket; NULL: TCP */
};

/* Binds http://HOST:PORT or unix:///PATH. Looking up a name blocks. A socket file gets mode 0660
 * and replaces a file that no process serves. Returns 0, or DECREE_EINVALID_CONFIG, -EADDRINUSE,
 * -EADDRNOTAVAIL, -EACCES, …, with a text that names the URL. */
int bound_socket_open(
    const char *url, enum address_use use, struct bound_socket *ret, struct err *reterr);
/* Closes the socket and removes its file. */
void bound_socket_close(struct bound_socket *s);

#endif
