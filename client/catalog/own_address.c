/* To connect a UDP socket sends nothing, but lets the kernel choose the source address. */
#include "own_address.h"

#include <netdb.h>

#include "address.h"

static char *source_towards(const char *host)
{
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST}, *found;
    _cleanup_close_ int fd = -1;
    char text[NI_MAXHOST];
    bool is_known;

    if (getaddrinfo(host, "1", &hints, &found) != 0) {
        return NULL;
    }
    fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    is_known = fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) == 0 &&
        getsockname(fd, found->ai_addr, &found->ai_addrlen) == 0 &&
        getnameinfo(
            found->ai_addr, found->ai_addrlen, text, sizeof(text), NULL, 0, NI_NUMERICHOST) == 0;
    freeaddrinfo(found);
    return is_known ? xstrdup(text) : NULL;
}

char *own_address(const char *endpoint)
{
    _cleanup_address_ struct address a = {0};
    bool is_remote = address_parse(endpoint, ADDRESS_ENDPOINT, &a, NULL) == 0 && a.host != NULL &&
        !address_is_loopback(&a) && !address_is_any(&a);
    char *found = is_remote && address_is_ip(a.host) ? source_towards(a.host) : address_of_host();

    return found != NULL || is_remote ? found : xstrdup(OWN_ADDRESS_LOOPBACK);
}
