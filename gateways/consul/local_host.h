/* This host in the catalog: its registry on disk, its running checks, and its keys in the store. */
#ifndef DECREE_GATEWAY_LOCAL_HOST_H
#define DECREE_GATEWAY_LOCAL_HOST_H

#include "catalog_writer.h"
#include "local_checks.h"
#include "registry.h"

struct local_host {
    struct registry_node node;
    char *address, *id; /* owned; for `node` */
    int state_fd;
    struct registry registry;
    struct local_checks checks;
    struct catalog_writer *writer; /* owned; NULL unless it has started */
    uv_timer_t tick;
    unsigned n_ticks;
};

/* Uses the options node and address. on_reply follows the writes. */
int local_host_start(struct local_host *h, struct gateway *g, catalog_writer_cb on_reply,
    void *data, struct err *reterr);
/* Takes the host out of the catalog; its registry stays on disk. A zeroed host is accepted. */
void local_host_stop(struct local_host *h);

/* Checks a changed copy of the registry by the rules of the catalog. */
int local_host_judge(const struct local_host *h, const struct registry *next, struct err *reterr);
/* Saves such a copy, and then takes it. After a failure nothing has changed. */
int local_host_change(struct local_host *h, const struct registry *next, struct err *reterr);
/* The store has this key without a lease. Deletes it if it is a forgotten instance of this host. */
void local_host_sweep(struct local_host *h, struct bytes key);
/* For registration_rules. */
bool local_host_is_own(const void *data, const char *host);

#endif
