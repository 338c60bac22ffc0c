/* What services and templates know about their host. */
#ifndef DECREE_AGENT_HOST_FACTS_H
#define DECREE_AGENT_HOST_FACTS_H

#include "bytes.h"
#include "err.h"

/* A check without a cluster makes up a host, and a member for each group in a template. */
#define SITE_ANY_HOST "NAME-OF-THE-HOST"
#define SITE_ANY_MEMBER "HOST"

/* A NULL text counts as empty. */
struct host_facts {
    const char *name;
    const char *address;       /* empty: that of the default route */
    const char *labels;        /* "a=b,c=d" */
    const char *const *groups; /* in the order in which their values count */
    size_t n_groups;
    const char *datacenter; /* of a Consul; empty: "dc1" */
    const char *stamp_key;  /* state_dir.h; borrowed also by a copy, since it may be filled later */
    const char *state_dir;  /* of the agent; borrowed likewise. NULL: the usual directory */
};

/* Returns a single block for free(), without NULL texts. */
struct host_facts *host_facts_copy(const struct host_facts *h);
/* Of a copy. Valid within this process. */
uint64_t host_facts_hash(const struct host_facts *h);

#endif
