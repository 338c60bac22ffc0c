/* The rule for a store that has gone back: a host with a newer site is *ahead*, and keeps its site
 * until the next version. No I/O. */
#ifndef DECREE_AGENT_OLDER_STORE_H
#define DECREE_AGENT_OLDER_STORE_H

#include "site_read.h"

/* The verdict on the last read. Begin with {0}. */
struct older_store {
    /* The newest serial of the host, or 1 for a site without any. 0: the host is not ahead. */
    int64_t held_serial;
};

struct older_store older_store_judge(
    struct older_store last, const struct host_site *own, const struct site_result *read);
/* Gives the read site the bundles of the host. The groups stay those of the store, since the store
 * guards only their keys. */
void older_store_keep_site(const struct host_site *own, struct host_site *read);
/* The same after a refusal by the pin: no bundle of the store stays, and the services keep their
 * groups. */
void older_store_keep_groups(const struct host_site *own, struct host_site *read);

/* The serials are saved in a file of their own, beside the site. */
void older_store_encode(
    struct older_store verdict, const struct host_site *own, struct strbuf *out);
/* Takes any bytes. Gives the groups of `own` their serials. */
struct older_store older_store_decode(struct bytes saved, struct host_site *own);

#endif
