/* The validation behind catalog.h. */
#ifndef DECREE_BASE_CATALOG_RULES_H
#define DECREE_BASE_CATALOG_RULES_H

#include "catalog.h"

bool catalog_instance_is_valid(const struct catalog_instance *x, struct err *reterr);
bool catalog_node_is_valid(const struct catalog_node *x, struct err *reterr);

#endif
