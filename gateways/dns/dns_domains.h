/* The domains of a name server, each with its source of records. Pure. */
#ifndef DECREE_DNS_DOMAINS_H
#define DECREE_DNS_DOMAINS_H

#include "dns_answer.h"

/* Sets the rcode and the records. They may depend only on the question, until dns_server_forget. */
typedef void (*dns_source)(void *data, struct dns_answer *a);

struct dns_domain {
    struct dns_name name;
    dns_source source;
    void *data;
};

struct dns_domains {
    struct dns_domain *at; /* owned */
    size_t n;
};

/* The longest domain of the name; or NULL. */
const struct dns_domain *dns_domains_find(const struct dns_domains *all, struct bytes name);
/* Asks the source of the name. An alias or a target in any of the domains gets its addresses. */
void dns_domains_answer(const struct dns_domains *all, struct dns_answer *a);

#endif
