/* The catalog as a source of a name server, with the names of Consul. DC is optional:
 *
 *     [TAG.]NAME.service.DC.DOMAIN    the instances that are not critical
 *     _NAME._TAG.service.DC.DOMAIN    the same (RFC 2782); _tcp stands for any tag
 *     NODE.node.DC.DOMAIN             a host; its address has a PTR record
 *     0a000001.addr.DC.DOMAIN         this address, as the target of SRV records
 *     ns.DOMAIN                       this server, for the NS record of the domain */
#ifndef DECREE_DNS_CATALOG_H
#define DECREE_DNS_CATALOG_H

#include "dns_feed.h"
#include "dns_index.h"

#define DNS_CATALOG_KEEP_SILENT_OPTION                                                             \
    {"keep-silent", "yes|no", "yes",                                                               \
        "if three or more instances fall silent together and none is left, DNS names them "        \
        "for up to an hour"}

struct dns_catalog {
    /* The owner may set these two first. entry is NULL if the key is gone. */
    void (*on_key)(void *data, struct bytes key, const struct mirror_entry *entry);
    void *data;

    struct dns_feed feed;
    struct dns_index index;
    struct dns_name datacenter;   /* a single label */
    struct dns_name first_domain; /* for PTR records */
    struct saver *saver;          /* owned; of the last good lists */
    uv_timer_t timer;
};

/* Uses the options catalog-domains, datacenter and keep-silent. Does nothing if there is no domain.
 */
int dns_catalog_start(
    struct dns_catalog *c, struct gateway *g, struct dns_server *server, struct err *reterr);
/* A zeroed catalog is accepted. The memory must stay until the loop has run once more. */
void dns_catalog_stop(struct dns_catalog *c);
void dns_catalog_metrics(const struct dns_catalog *c, struct strbuf *out);
/* Two dns_sources for a struct dns_catalog. The second gets all names outside of the domains. */
void dns_catalog_answer(void *data, struct dns_answer *a);
void dns_catalog_answer_reverse(void *data, struct dns_answer *a);

#endif
