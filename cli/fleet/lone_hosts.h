/* Finds services that seem to have a canary, but share their rollout with no other host. */
#ifndef DECREE_CLI_LONE_HOSTS_H
#define DECREE_CLI_LONE_HOSTS_H

#include "fleet.h"

/* Begin with {0}. All owned. */
struct lone_hosts {
    json_t *sizes;     /* the living hosts of each cohort */
    json_t *namesakes; /* by the name of a service: pairs of a host and its keys */
};

void lone_hosts_count(struct lone_hosts *l, const struct host_record *host);
/* Whether this host is the only counted host of a cohort. Further hosts may end that. */
bool lone_hosts_is_alone(const struct lone_hosts *l, const struct host_record *host);
/* After all hosts are counted. Sets `apart_from` of each such service: the name of another host
 * with a service of this name and some of the same keys. The name belongs to l. */
void lone_hosts_mark(const struct lone_hosts *l, const struct host_record *host);
void lone_hosts_deinit(struct lone_hosts *l);

#endif
