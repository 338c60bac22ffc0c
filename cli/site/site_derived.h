/* The keys that an apply derives for templates (SITE_DERIVED): shapes, and the hosts of groups. */
#ifndef DECREE_CLI_SITE_DERIVED_H
#define DECREE_CLI_SITE_DERIVED_H

#include "site.h"

struct roster_host {
    const char *name, *address, *labels; /* without an address, the name stands for it */
};

/* A roster is a tree. Sort it after the last host. */
void roster_add(struct tree *roster, const char *group, struct roster_host h);

/* Adds the keys, and sorts. */
void site_derive(const struct site *s, const struct tree *roster, struct tree *ret);
bool site_is_derived(struct bytes key);
/* The host for which a scope with SITE_HOST_WORD covers this key, the caller's; or NULL. */
char *site_host_of_key(const char *scope, const char *key);

#endif
