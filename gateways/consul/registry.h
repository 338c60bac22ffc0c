/* The services and checks that are registered on this host, without their health. Pure.
 *
 * A change works on a copy, which shares all unchanged definitions. An "owner" is the id of a
 * service, or "" for the node: each owner has a record in the catalog, with its checks. */
#ifndef DECREE_GATEWAY_REGISTRY_H
#define DECREE_GATEWAY_REGISTRY_H

#include "catalog.h"
#include "v3.h"

enum { REGISTRY_SERVICES_MAX = 1024, REGISTRY_CHECKS_MAX = 2048 }; /* each change saves all */

struct registry {
    json_t *services; /* owned; by id, as agent/services shows them */
    json_t *checks;   /* owned; by id, as registration.c makes them */
};

struct registry_node {
    const char *name, *address, *id;
};

struct registry registry_copy(const struct registry *r);
void registry_deinit(struct registry *r);
#define _cleanup_registry_ _cleanup_(registry_deinit)

void registry_remove_checks(struct registry *r, const char *owner);
void registry_remove_service(struct registry *r, const char *id);
/* reason NULL ends the maintenance. */
void registry_set_maintenance(struct registry *r, const char *owner, const char *reason);
/* The owners whose definitions are not shared, as the keys of an object, the caller's. */
json_t *registry_changed_owners(const struct registry *a, const struct registry *b);

/* Fills in the status and the output of a check. */
typedef void (*registry_health)(const void *data, struct catalog_check *check);

/* The key of the owner's record, the caller's; NULL for an unknown service. */
char *registry_key(const struct registry *r, const char *node, const char *owner);
/* Appends the record of a known owner. Without `health` it only shows that the record is valid. */
int registry_encode(const struct registry *r, const struct registry_node *node, const char *owner,
    registry_health health, const void *data, struct strbuf *out, struct err *reterr);

#endif
