/* A UDP socket that answers each datagram at once, from the address that was asked. */
#ifndef DECREE_DNS_UDP_H
#define DECREE_DNS_UDP_H

#include <uv.h>

#include "buf.h"

struct dns_udp;

/* Appends the reply, or nothing. */
typedef void (*dns_udp_cb)(void *data, struct bytes query, struct strbuf *out);

/* Takes fd over. */
struct dns_udp *dns_udp_new(uv_loop_t *loop, int fd, dns_udp_cb on_query, void *data);
/* The loop must run once more. */
void dns_udp_free(struct dns_udp *u);

#endif
