/* A client sends its greeting, waits for the answer, and then sends its request. */
#include "socks.h"

#include <arpa/inet.h>

#include "codec.h"

enum { VERSION = 5, METHOD_USER = 2, COMMAND_CONNECT = 1 };
enum { ADDRESS_IPV4 = 1, ADDRESS_NAME = 3, ADDRESS_IPV6 = 4 };

static bool parse_ip(struct dec *d, int family, size_t size, struct socks_request *ret)
{
    const struct bytes address = dec_raw(d, size);

    return !d->bad && inet_ntop(family, address.data, ret->host, sizeof(ret->host)) != NULL;
}

static bool parse_name(struct dec *d, struct socks_request *ret)
{
    const struct bytes name = dec_raw(d, dec_u8(d));

    if (name.len == 0) {
        return false;
    }
    memcpy(ret->host, name.data, name.len);
    return strlen(ret->host) == name.len;
}

static bool parse_host(struct dec *d, struct socks_request *ret)
{
    switch (dec_u8(d)) {
    case ADDRESS_IPV4:
        return parse_ip(d, AF_INET, sizeof(struct in_addr), ret);
    case ADDRESS_IPV6:
        return parse_ip(d, AF_INET6, sizeof(struct in6_addr), ret);
    case ADDRESS_NAME:
        return parse_name(d, ret);
    default:
        return false;
    }
}

static bool parse_request(struct dec *d, struct socks_request *ret)
{
    const uint8_t version = dec_u8(d), command = dec_u8(d);

    (void)dec_u8(d); /* reserved */
    if (version != VERSION || command != COMMAND_CONNECT || !parse_host(d, ret)) {
        return false;
    }
    ret->port = (uint16_t)(dec_u8(d) << 8);
    ret->port |= dec_u8(d);
    return dec_done(d);
}

enum socks_progress socks_parse(struct bytes input, struct socks_request *ret)
{
    struct dec d = dec_make(input);
    const uint8_t version = dec_u8(&d);
    const struct bytes methods = dec_raw(&d, dec_u8(&d));

    if (d.bad) {
        return SOCKS_NEEDS_GREETING;
    }
    if (version != VERSION || methods.len == 0) {
        return SOCKS_BAD;
    }
    *ret = (struct socks_request){.is_tls = memchr(methods.data, METHOD_USER, methods.len) != NULL};
    if (parse_request(&d, ret)) {
        return SOCKS_COMPLETE;
    }
    return d.bad ? SOCKS_NEEDS_REQUEST : SOCKS_BAD;
}
