/* The text of /metrics, for Prometheus. Figures which etcd also has keep its names, so its
 * dashboards and alerts work. */
#ifndef DECREE_STORE_API_METRICS_H
#define DECREE_STORE_API_METRICS_H

#include "v3_api.h"

struct metrics {
    const struct api_env *env;
    const struct v3_counters *calls;
    uint64_t healthy, unhealthy; /* answers of /health */
    uint64_t other_fds;          /* besides the connections of clients, at this uv_now */
    uint64_t counted_ms;
};

void metrics_write(struct metrics *x, struct strbuf *out);

#endif
