/* The catalog as a source of a name server, with the names of Consul. DC is optional:
 *
 *     [TAG.]NAME.service.DC.DOMAIN    the instances that are not critical
 *     _NAME._TAG.service.DC.DOMAIN    the same (RFC 2782); _tcp stands for any tag
 *     NODE.node.DC.DOMAIN             a host; its address has a PTR record
 *     0a000001.addr.DC.DOMAIN         this address, as the target of SRV records */
#ifndef DECREE_DNS_CATALOG_H
#define DECREE_DNS_CATALOG_H

#include "dns_feed.h"

struct dns_catalog {
    struct dns_feed feed;
    struct dns_name datacenter;   /* a single label */
    struct dns_name first_domain; /* for PTR records */
};

/* Uses the options catalog-domains and datacenter. Does nothing if there is no domain. End it with
 * dns_feed_stop. */
int dns_catalog_start(
    struct dns_catalog *c, struct gateway *g, struct dns_server *server, struct err *reterr);
/* A dns_source for a struct dns_catalog. */
void dns_catalog_answer(void *data, struct dns_answer *a);

#endif
