/* All services that a turn holds. They have a common goal, and a view of their live keys. */
#ifndef DECREE_AGENT_HOLDS_H
#define DECREE_AGENT_HOLDS_H

#include "held_service.h"
#include "key_view.h"

struct holds {
    /* Given. */
    struct service_set *set;

    /* Found. */
    struct list all;
    struct hold_orders orders;

    /* Private. */
    struct key_view live;
    const struct tree *fixed_keys;
    bool drains_back;  /* the rollback waits for the drains */
    uint64_t began_ms; /* since 1970 */
};

#define holds_for_each(x, holds) list_for_each_entry (x, &(holds)->all, held_service)

void holds_init(struct holds *h, struct service_set *set);
/* Halts the service, unless it is held already. */
struct held_service *holds_add(struct holds *h, const struct service *s, enum hold_role role);
/* NULL unless the turn has held this service. */
struct held_service *holds_find(const struct holds *h, const char *name);

/* The services stage and check their versions, and follow the live keys from now on. fixed_keys:
 * the version has its own values for them; or NULL. Both are borrowed until holds_end. */
void holds_prepare(struct holds *h, const struct host_call *call, const struct tree *fixed_keys);
/* While the services prepare: all of them wait for the longest drain before the first swap, since
 * they may share a program. Returns whether they must still wait. */
bool holds_drain(struct holds *h);
/* The host has passed, and may get requests again. */
void holds_end_drains(struct holds *h);
void holds_swap(struct holds *h);
/* The host announces the instances of the version. */
void holds_announce(struct holds *h);
/* Leads to CHANGES_NONE. */
void holds_end(struct holds *h, enum hold_goal goal, int64_t written_revision);
/* Call it after all news. */
enum changes_state holds_step(struct holds *h);
/* In CHANGES_NONE: the services have their stored inputs again, and the list is empty. */
void holds_finish(struct holds *h);

/* As in struct participant_facts. */
bool holds_are_at_rest(const struct holds *h);
uint64_t holds_settle_ms(const struct holds *h);
void holds_list_undrained(const struct holds *h, struct arena *a, struct call_gaps *ret);
void holds_list_gaps(const struct holds *h, struct arena *a, struct call_gaps *ret);

#endif
