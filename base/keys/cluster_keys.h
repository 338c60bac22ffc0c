/* The name of a cluster, from `decree site cluster`. Each user may read it. It lies outside
 * SITE_KEYS, so the role of deployers cannot change it. */
#ifndef DECREE_BASE_CLUSTER_KEYS_H
#define DECREE_BASE_CLUSTER_KEYS_H

#define CLUSTER_NAME_KEY "_decree/cluster/name"

#endif
