/* A group's files, cut down to a single host of a single service. A check loads the service for
 * each host with its own files or sections. With the parts of all other hosts, this work would
 * grow with the square of the hosts. */
#ifndef DECREE_CLI_HOST_BUNDLES_H
#define DECREE_CLI_HOST_BUNDLES_H

#include "name_set.h"
#include "services_config.h"
#include "site.h"

/* Begin with the given members. */
struct host_bundles {
    /* Given, and borrowed. */
    const struct site_group *group;
    const struct service *s; /* as loaded for any host */

    /* Private. */
    bool is_split; /* the first call has filled the following members */
    struct name_set hosts;
    struct own_sections *own; /* own[i] belongs to hosts.items[i] */
    struct section_text *sections;
    size_t n_sections;
    size_t *shared; /* the positions of the sections for all hosts */
    size_t n_shared;
    struct config_text *texts; /* of the last bundle */
    struct strbuf definition;  /* likewise */
};

/* Returns the hosts with their own sections or copies in this service. `all` owns the set. */
const struct name_set *host_bundles_names(struct host_bundles *all);
/* Valid until the next call. The lines of the service's file keep their numbers. */
struct config_bundle host_bundles_get(struct host_bundles *all, const char *host);
void host_bundles_deinit(struct host_bundles *all);

#endif
