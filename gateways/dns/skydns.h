/* SkyDNS's keys as a source of a name server. */
#ifndef DECREE_SKYDNS_H
#define DECREE_SKYDNS_H

#include "dns_feed.h"
#include "skydns_leases.h"
#include "skydns_records.h"

struct skydns {
    struct dns_feed feed;
    struct skydns_records records;
    struct skydns_leases leases;
};

/* Uses the options domains and prefix. Does nothing if there is no domain. */
int skydns_start(
    struct skydns *s, struct gateway *g, struct dns_server *server, struct err *reterr);
/* A zeroed struct is accepted. The memory must stay until the loop has run once more. */
void skydns_stop(struct skydns *s);

#endif
