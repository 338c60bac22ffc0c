/* The part of SOCKS 5 (RFC 1928) with which libcurl asks the tunnel for a connection. Pure. */
#ifndef DECREE_CLI_SOCKS_H
#define DECREE_CLI_SOCKS_H

#include "connect_wire.h"

#define SOCKS_NO_LOGIN BYTES_LITERAL("\5\0")                  /* answers the greeting */
#define SOCKS_CONNECTED BYTES_LITERAL("\5\0\0\1\0\0\0\0\0\0") /* answers the request */

enum socks_progress { SOCKS_BAD, SOCKS_NEEDS_GREETING, SOCKS_NEEDS_REQUEST, SOCKS_COMPLETE };

struct socks_request {
    char host[CONNECT_NAME_BYTES_MAX + 1]; /* an IPv6 address has no brackets */
    uint16_t port;
    bool is_tls; /* client/http.c says so by offering a user name */
};

/* Takes all bytes received from the client so far. */
enum socks_progress socks_parse(struct bytes input, struct socks_request *ret);

#endif
