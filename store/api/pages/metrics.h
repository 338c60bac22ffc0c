/* The text of /metrics, for Prometheus. Figures which etcd also has keep its names, so its
 * dashboards and alerts work. */
#ifndef DECREE_STORE_API_METRICS_H
#define DECREE_STORE_API_METRICS_H

#include <uv.h>

#include "buf.h"

struct api;

/* The open file descriptors of the process. Begins with zeros. */
struct fd_count {
    uint64_t others; /* besides those of clients' connections */
    uint64_t found;  /* by the worker */
    bool is_counting;
    uv_work_t work;
};

/* Appends a part of the text, from 0 on. Each takes some hundred microseconds. Returns true if
 * there is another part. */
bool metrics_write_part(struct api *api, unsigned part, struct strbuf *out);

#endif
