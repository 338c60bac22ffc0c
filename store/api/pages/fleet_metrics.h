/* Figures about hosts, backups and jobs for /metrics, from their records (fleet_keys.h). */
#ifndef DECREE_STORE_API_FLEET_METRICS_H
#define DECREE_STORE_API_FLEET_METRICS_H

#include <stdbool.h>
#include <stddef.h>

#include "buf.h"
#include "job_metrics.h"
#include "update_counts.h"

enum {
    FLEET_STATES_MAX = 32, /* more than the agent has; the last place is for "more" */
    FLEET_STATE_LEN_MAX = 24,
    FLEET_TROUBLES_MAX = 100, /* series with a host and a service: enough for a person to read */
};

/* Start with {.now_ms = wall time}. */
struct fleet_metrics {
    uint64_t now_ms;
    size_t n_hosts, n_alive, n_denied;
    struct {
        char name[FLEET_STATE_LEN_MAX];
        uint64_t n; /* services */
    } states[FLEET_STATES_MAX];
    uint64_t n_unhealthy; /* services */
    struct update_counts updates;
    size_t n_paused;
    int64_t paused_since_ms; /* of the oldest pause */
    size_t n_troubles;
    size_t n_broken;   /* lines of services; after FLEET_TROUBLES_MAX no more are parsed */
    int64_t backup_ms; /* the newest backup of any member */
    size_t n_failed_backups;
    struct job_metrics jobs;
    struct strbuf
        alive;         /* the names so far, each with a line break; they come before the records */
    size_t alive_seen; /* bytes of it */
    struct strbuf absent; /* the series of silent and paused hosts */
    size_t n_absent;
    struct strbuf drained; /* the series of hosts that are out of their balancers */
    size_t n_drained;
    struct strbuf rebooting; /* the series of hosts that hold back other reboots */
    size_t n_rebooting;
};

void fleet_metrics_deinit(struct fleet_metrics *m);

/* The range with all keys that fleet_metrics_add wants. */
struct range_request fleet_metrics_range(void);
/* Counts these keys, and appends the series of services that are not ok. */
void fleet_metrics_add(struct fleet_metrics *m, const struct kv *kvs, size_t n, struct strbuf *out);
/* Appends the counts. */
void fleet_metrics_write(const struct fleet_metrics *m, struct strbuf *out);

#endif
