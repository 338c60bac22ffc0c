/* The names of keys, services and nodes in consul-template's notation. */
#ifndef DECREE_TEMPLATES_QUERY_H
#define DECREE_TEMPLATES_QUERY_H

#include "render.h"

/* [tag.]name[@datacenter][~near][|status,…]. The parts point into the text. */
struct query {
    struct bytes tag, name, datacenter, statuses;
};

/* Returns false for a malformed text. */
bool query_parse_service(struct bytes text, struct query *ret);
/* The prefix of its instances in the catalog. The caller's. */
char *query_service_prefix(const struct query *q);
/* name[@datacenter], of a key or a node. Drops a slash in front. */
struct query query_parse_name(struct bytes text);

const char *query_own_datacenter(const struct render *r);
/* Fails for another datacenter. */
bool query_is_local(struct render *r, const struct query *q);

/* The first argument of a function in the source, if that is a string in quotes; else NULL. */
static inline const struct bytes *query_literal(const struct node *identifier)
{
    const struct node *arg = identifier->next;

    return arg != NULL && arg->kind == NODE_STRING ? &arg->u.string : NULL;
}

#endif
