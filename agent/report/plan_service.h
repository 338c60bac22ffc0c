/* Tries proposed values on one service: renders, compares and checks. It runs beside the service's
 * reconciler, and writes nothing into the directories of the service. */
#ifndef DECREE_AGENT_PLAN_SERVICE_H
#define DECREE_AGENT_PLAN_SERVICE_H

#include <jansson.h>

#include "mirror.h"
#include "service_command.h"
#include "tree.h"

struct plan_service;

struct plan_service_env {
    struct service_command command; /* with its given fields */
    int services_fd;
    /* Borrowed until done, or until the cancel. */
    const struct mirror *values; /* with the proposed values */
    const struct tree *changed;  /* their keys */
    struct bytes marks;          /* of secret keys */
    bool wants_diff;
    bool wants_control; /* see plan_keys.h */
    bool is_new;        /* the definition is proposed too */
    /* Called once, later. answer: an element of "services" (plan_keys.h), borrowed; NULL if no file
     * would change. */
    void (*done)(void *data, json_t *answer, struct bytes diff);
    void *data;
};

/* The result frees itself after done. */
struct plan_service *plan_service_start(
    const struct plan_service_env *env, const struct service *s);
/* Ends a running check. done follows with NULL. */
void plan_service_cancel(struct plan_service *t);
/* Returns an element of "services" for a service that cannot be tried, the caller's. */
json_t *plan_service_untried(const struct service *s, const char *why);

#endif
