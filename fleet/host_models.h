/* Makes the records of healthy hosts from their summaries (host_summary.h). The first record with
 * a pattern becomes the model for all hosts with this pattern. Their records are complete, except
 * for the times in their lines, which are 0. */
#ifndef DECREE_FLEET_HOST_MODELS_H
#define DECREE_FLEET_HOST_MODELS_H

#include "hmap.h"
#include "host_summary.h"

/* Begin with {0}. Records may outlive it. */
struct host_models {
    struct hmap by_pattern;
};

/* As host_record_parse, with `host` as the name. It parses the lines only of a new pattern. */
struct host_record *host_models_parse(struct host_models *m, const char *host, struct bytes text);
/* The caller's. NULL if no model fits. */
struct host_record *host_models_expand(
    const struct host_models *m, const char *host, const struct host_summary *s);
void host_models_deinit(struct host_models *m);

#endif
