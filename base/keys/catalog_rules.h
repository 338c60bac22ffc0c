/* What the files behind catalog.h share. */
#ifndef DECREE_BASE_CATALOG_RULES_H
#define DECREE_BASE_CATALOG_RULES_H

#include "catalog.h"

bool catalog_instance_is_valid(const struct catalog_instance *x, struct err *reterr);
bool catalog_node_is_valid(const struct catalog_node *x, struct err *reterr);
/* Returns -EINVAL, with the message for a record of n bytes. */
int catalog_too_large(size_t n, struct err *reterr);

/* As catalog_instance_decode and catalog_node_decode. The caller has set x->is_foreign. */
int catalog_instance_read(struct bytes key, struct bytes value, struct arena *arena,
    struct catalog_instance *x, struct err *reterr);
int catalog_node_read(struct bytes key, struct bytes value, struct arena *arena,
    struct catalog_node *x, struct err *reterr);

#endif
