/* The gateway's claim on its node's name. The key CATALOG_ALIVE NODE names the gateway that holds
 * it. A second gateway of the same name writes nothing until that key is gone. */
#ifndef DECREE_GATEWAY_LOCAL_NAME_H
#define DECREE_GATEWAY_LOCAL_NAME_H

#include "catalog_writer.h"
#include "registry.h"

/* All texts are owned. */
struct local_name {
    char *key, *value;
    char *trouble;
};

/* The value is the same after a restart. */
int local_name_init(
    struct local_name *n, const struct registry_node *node, int state_fd, struct err *reterr);
/* A zeroed name is accepted. */
void local_name_deinit(struct local_name *n);
/* Borrows from n. */
struct catalog_guard local_name_guard(const struct local_name *n);

#endif
