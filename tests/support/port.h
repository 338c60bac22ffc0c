/* Ports for tests whose servers must know them beforehand, or listen on them a second time. */
#ifndef DECREE_TESTS_PORT_H
#define DECREE_TESTS_PORT_H

#include <netinet/in.h>

#include "unit.h"

/* Returns a free port of 127.0.0.1, to which a socket stays bound until the process ends. So the
 * kernel picks the port for no other socket, but a server with SO_REUSEADDR can listen on it. */
static inline uint16_t reserve_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &len), 0);
    return ntohs(address.sin_port);
}

#endif
