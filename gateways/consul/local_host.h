/* This host in the catalog: its registry on disk, its running checks, and its keys in the store. */
#ifndef DECREE_GATEWAY_LOCAL_HOST_H
#define DECREE_GATEWAY_LOCAL_HOST_H

#include "catalog_writer.h"
#include "local_checks.h"
#include "local_name.h"
#include "mirror.h"
#include "registry.h"

struct local_host {
    bool allows_any_host; /* for checks; its owner sets it */
    struct local_name name;
    struct registry_node node;
    char *address, *id; /* owned; for `node` */
    int state_fd;
    struct registry registry;
    struct local_checks checks;
    struct catalog_writer *writer; /* owned; NULL unless it has started */
    uv_timer_t tick;
    unsigned n_ticks;
    uint64_t doubt_ms; /* the last time without a store, by the loop's clock */
};

/* Uses the options node and address. on_reply follows the writes. */
int local_host_start(struct local_host *h, struct gateway *g, catalog_writer_cb on_reply,
    void *data, struct err *reterr);
/* Takes the host out of the catalog, unless it restarts. Its registry stays on disk. A zeroed host
 * is accepted. */
void local_host_stop(struct local_host *h, bool is_restarting);
/* A request had to be refused for want of a member. So a critical check proves nothing yet. */
void local_host_doubt(struct local_host *h);

/* Checks a changed copy of the registry by the rules of the catalog. */
int local_host_judge(const struct local_host *h, const struct registry *next, struct err *reterr);
/* Saves such a copy, and then takes it. After a failure nothing has changed. */
int local_host_change(struct local_host *h, const struct registry *next, struct err *reterr);
/* This key of the catalog has been written. Deletes the instances of this host that are not
 * registered here, unless another gateway holds the name. */
void local_host_sweep(struct local_host *h, const struct mirror *catalog, struct bytes key);
/* For registration_rules. */
bool local_host_is_own(const void *data, const char *host);

#endif
