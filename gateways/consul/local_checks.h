/* Runs the checks of a registry, and knows their health. The health outlives a restart for as long
 * as it would have lasted: a TTL, or until the next try would have ended. */
#ifndef DECREE_GATEWAY_LOCAL_CHECKS_H
#define DECREE_GATEWAY_LOCAL_CHECKS_H

#include "gateway.h"
#include "health_probe.h"
#include "hmap.h"

struct local_check {
    struct hmap_node node;
    struct local_checks *all;
    char *id, *output;  /* owned */
    json_t *definition; /* owned */
    enum catalog_status status;
    uint64_t since_ms;           /* of the status, by the loop's clock */
    uint64_t valid_until_ms;     /* by the wall clock, for the next process */
    int64_t successes, failures; /* in a row */
    uv_timer_t ttl;
    struct health_probe *probe; /* owned; or NULL */
    const char **headers;       /* owned; point into the definition */
};

/* `owner` is as in registry.h. */
struct local_checks_owner {
    void (*on_status)(void *data, const char *owner);
    enum health_aim (*may_aim)(void *data, const char *owner, const char *host);
    void *data;
};

struct local_checks {
    uv_loop_t *loop;
    struct v3_http *http; /* owned */
    struct saver *saver;  /* owned */
    json_t *saved;        /* owned; of the last process, until the first definitions */
    struct hmap by_id;    /* owned */
    struct local_checks_owner owner;
};

void local_checks_init(
    struct local_checks *all, struct gateway *g, const struct local_checks_owner *owner);
/* The loop must run once more. */
void local_checks_deinit(struct local_checks *all);
/* Starts and stops checks. A check that stays keeps its health. Does not call on_status. */
void local_checks_define(struct local_checks *all, json_t *definitions);
/* NULL if there is none. */
struct local_check *local_checks_get(const struct local_checks *all, const char *id);
/* For a check with a TTL. */
void local_check_renew(struct local_check *c, enum catalog_status status, const char *output);

#endif
