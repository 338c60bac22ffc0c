/* All services that a turn holds. They have a common goal, and a view of their live keys. */
#ifndef DECREE_AGENT_TRYOUTS_H
#define DECREE_AGENT_TRYOUTS_H

#include "key_view.h"
#include "tryout_service.h"

struct tryouts {
    /* Given. */
    struct service_set *set;

    /* Found. */
    struct list all;
    struct tryout_orders orders;

    /* Private. */
    struct key_view live;
    const struct tree *fixed_keys;
    bool drains_back;  /* the rollback waits for the drains */
    uint64_t began_ms; /* since 1970 */
};

#define tryouts_for_each(x, tryouts) list_for_each_entry (x, &(tryouts)->all, tryout_service)

void tryouts_init(struct tryouts *h, struct service_set *set);
/* Halts the service, unless it is held already. */
struct tryout_service *tryouts_add(
    struct tryouts *h, const struct service *s, enum tryout_role role);
/* NULL unless the turn has held this service. */
struct tryout_service *tryouts_find(const struct tryouts *h, const char *name);

/* The services stage and check their versions, and follow the live keys from now on. fixed_keys:
 * the version has its own values for them; or NULL. Both are borrowed until tryouts_end. */
void tryouts_prepare(
    struct tryouts *h, const struct host_call *call, const struct tree *fixed_keys);
/* While the services prepare: all of them wait for the longest drain before the first swap, since
 * they may share a program. Returns whether they must still wait. */
bool tryouts_drain(struct tryouts *h);
/* The host has passed, and may get requests again. */
void tryouts_end_drains(struct tryouts *h);
void tryouts_swap(struct tryouts *h);
/* The host announces the instances of the version. */
void tryouts_announce(struct tryouts *h);
/* Leads to CHANGES_NONE. */
void tryouts_end(struct tryouts *h, enum tryout_goal goal, int64_t written_revision);
/* Call it after all news. */
enum changes_state tryouts_step(struct tryouts *h);
/* In CHANGES_NONE: the services have their stored inputs again, and the list is empty. */
void tryouts_finish(struct tryouts *h);

/* As in struct participant_facts. */
bool tryouts_are_at_rest(const struct tryouts *h);
uint64_t tryouts_settle_ms(const struct tryouts *h);
void tryouts_list_undrained(const struct tryouts *h, struct arena *a, struct call_gaps *ret);
void tryouts_list_gaps(const struct tryouts *h, struct arena *a, struct call_gaps *ret);

#endif
