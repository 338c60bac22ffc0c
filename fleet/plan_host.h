/* A host that a plan concerns, with its answer. Until the host answers, a line of the command
 * stands for its answer. For example, web3 is offline, so its only line is PLAN_SILENT. Pure. */
#ifndef DECREE_FLEET_PLAN_HOST_H
#define DECREE_FLEET_PLAN_HOST_H

#include "host_record.h"
#include "plan_answer.h"
#include "tree.h"

struct plan_host {
    char *name;
    struct plan_answer answer; /* without lines: the host would change nothing */
    bool is_awaited;
    bool is_returning; /* it is awaited, and has said that it is busy with an earlier apply */
    bool is_working;   /* it is awaited, and has said that its checks run */

    /* Only an apply sets these members. The groups and the record are borrowed. */
    bool is_needed; /* it was running when an apply for its group began */
    struct texts groups;
    const struct host_record *record; /* nullptr if its agent has never reported */
};

/* A borrowed list. */
struct plan_hosts {
    struct plan_host *items;
    size_t n;
};

#define plan_hosts_for_each(h, list)                                                               \
    for (struct plan_host * (h) = (list).items; (h) != nullptr && (h) < (list).items + (list).n;   \
        (h)++)

/* Returns whether the host has not answered, is gone, or is paused. */
bool plan_host_is_absent(const struct plan_host *h);
/* Returns any host's line for this service of the site, or nullptr if it changes nowhere. */
const struct plan_line *plan_hosts_find_change(
    struct plan_hosts hosts, const char *group, const char *service);

/* These return whether a scope, or any scope of a service, has a key of the proposal. */
bool plan_concerns_scope(const struct tree *proposal, const char *scope);
bool plan_concerns_service(const struct tree *proposal, const struct service_line *s);

#endif
