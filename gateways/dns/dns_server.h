/* An authoritative name server on UDP and TCP. Each of its domains has a source of records. A
 * question never waits, and nothing is forwarded. */
#ifndef DECREE_DNS_SERVER_H
#define DECREE_DNS_SERVER_H

#include "dns_domains.h"
#include "gateway.h"

struct dns_server;

struct dns_server *dns_server_new(void);
/* Closes the sockets, so that the sources may go. The loop must run once more. */
void dns_server_close(struct dns_server *s);
/* After dns_server_close. NULL is accepted; returns NULL. */
struct dns_server *dns_server_free(struct dns_server *s);
/* A question goes to the source of the longest domain that fits. */
void dns_server_add(struct dns_server *s, struct bytes domain, dns_source source, void *data);
/* The same for each domain of an option. */
int dns_server_add_option(struct dns_server *s, const struct gateway_options *o, const char *option,
    dns_source source, void *data, struct err *reterr);
int dns_server_listen(
    struct dns_server *s, struct gateway *g, const char *option, struct err *reterr);

/* The addresses at which it listens. A wildcard counts as the address of this host. */
const struct dns_address *dns_server_addresses(const struct dns_server *s, size_t *ret_n);

/* Appends the reply to an untrusted message, or nothing. */
void dns_server_reply(struct dns_server *s, struct bytes message, bool is_tcp, struct strbuf *out);
/* Records have changed. */
void dns_server_forget(struct dns_server *s);
void dns_server_metrics(const struct dns_server *s, struct strbuf *out);

#endif
