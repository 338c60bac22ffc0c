/* Reading the full record of each host is slow in a large fleet. This module makes the records
 * of healthy hosts from their summaries (host_summary.h). The first record with a pattern
 * becomes the model for all hosts with this pattern. For example, the record of web1 and 999
 * summaries give the records of 1,000 equal hosts. These records are complete, except that the
 * times in their lines are 0. */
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
/* Returns the record of the host, which the caller frees, or NULL if no model fits the summary. */
struct host_record *host_models_expand(
    const struct host_models *m, const char *host, const struct host_summary *s);
void host_models_deinit(struct host_models *m);

#endif
