/* Takes the host out for `decree pause --drain` and for a reboot, and lets it in again when its
 * services work. maintenance_rules.h decides. For a reboot, the agent does its part of each phase
 * of the routine (fleet/reboot_routine.h):
 *
 *     checking    it waits for the end of its turn in an apply, and runs all checks
 *     draining    it leaves its balancers, and then holds the host as a pause does
 *     verifying   it takes a missed version, tests its services, and returns
 *
 * All functions but maintenance_new accept nullptr, for an agent without drains. */
#ifndef DECREE_AGENT_MAINTENANCE_H
#define DECREE_AGENT_MAINTENANCE_H

#include "host_pause.h"
#include "reboot_record.h"
#include "service_set.h"

struct maintenance;

struct maintenance_env {
    struct service_set *set; /* it must have the drain of a host */
    struct host_pause *pause;
    bool (*is_in_turn)(void *data);
    bool (*is_at_rest)(void *data); /* as in struct host_pause */
    void (*on_news)(void *data);    /* the result of a function below has changed */
    void *data;
};

/* Call this before the services start. It takes over the drain of an earlier agent process. */
struct maintenance *maintenance_new(const struct maintenance_env *env);
/* No callback follows, and the host stays as it is. The questions below keep their answers. */
void maintenance_stop(struct maintenance *m);
/* The loop must run once more. Returns nullptr. */
struct maintenance *maintenance_free(struct maintenance *m);

/* Says that the pause has changed. */
void maintenance_wake(struct maintenance *m);
/* Takes an order to reboot from the store. It may be old. */
void maintenance_offer_reboot(struct maintenance *m, const char *group, int64_t since_ms);
/* The callback judge_drain of struct host_pause. */
enum pause_drain maintenance_judge_pause(struct maintenance *m, const char **ret_trouble);

/* Returns the pause in which a reboot holds the host, which may be unset. */
struct operator_hold maintenance_hold(const struct maintenance *m);
/* Returns whether the host's instances must stay out of the catalog. */
bool maintenance_hides_instances(const struct maintenance *m);
/* The texts are valid until the loop runs. */
struct reboot_state maintenance_reboot(const struct maintenance *m);

#endif
