/* The records of the catalog as values, with the fields that consul-template gives them. */
#ifndef DECREE_TEMPLATES_CATALOG_VALUES_H
#define DECREE_TEMPLATES_CATALOG_VALUES_H

#include "catalog.h"
#include "render.h"

/* Begin with ok = true. After the first failure, the values are of no use. They are copies. */
struct maker {
    struct render *r;
    bool ok;
};

struct value make_list(struct maker *m, enum value_type type);
void make_append(struct maker *m, struct value list, struct value item);
struct value make_instance(struct maker *m, const struct catalog_instance *x);
/* Name and tags of n instances of a service. */
struct value make_service(struct maker *m, const struct catalog_instance *x, size_t n);
struct value make_node(struct maker *m, const struct catalog_node *node);
/* .Node and .Services. node may be NULL. */
struct value make_node_services(
    struct maker *m, const struct catalog_view *v, const struct catalog_node *node);

/* The name of its health, or "maintenance". */
const char *instance_status(const struct catalog_instance *x);

#endif
