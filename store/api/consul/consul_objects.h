/* Nodes, services and checks of a catalog_view in Consul's JSON. */
#ifndef DECREE_STORE_API_CONSUL_OBJECTS_H
#define DECREE_STORE_API_CONSUL_OBJECTS_H

#include "catalog.h"
#include "consul_request.h"

void consul_write_node(struct consul_request *r, const char *name, const struct catalog_node *n);
void consul_write_service(
    struct consul_request *r, const char *name, const struct catalog_instance *x);
/* Node and service in one object, as in /v1/catalog/service. */
void consul_write_flat(struct consul_request *r, const struct catalog_instance *x);

/* Both write elements of a list: the checks with this status, or all for "any". */
void consul_write_node_checks(
    struct consul_request *r, const struct catalog_node *n, bool is_alive, const char *status);
void consul_write_service_checks(
    struct consul_request *r, const struct catalog_instance *x, const char *status);

#endif
