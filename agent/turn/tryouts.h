/* The services of a host take a version together, since they may share a program. This module
 * keeps the tryouts (tryout.h) of a turn, gives them a common goal, and feeds them the live
 * keys.
 *
 * Example: a version changes two services. After tryouts_prepare, tryouts_step returns
 * CHANGES_READY once both have passed their checks. Only tryouts_swap lets them write their
 * files. */
#ifndef DECREE_AGENT_TRYOUTS_H
#define DECREE_AGENT_TRYOUTS_H

#include "key_view.h"
#include "tryout_service.h"

struct tryouts {
    /* tryouts_init sets this member. */
    struct service_set *set;

    /* The caller may read these members. */
    struct list all;
    struct tryout_orders orders;

    /* Private. */
    struct key_view live;
    const struct tree *fixed_keys;
    bool drains_back;  /* the rollback waits for the drains */
    bool has_returned; /* the host has passed its tests, and the turn has ended its drains */
    bool is_returning; /* and it waits for its health URL */
    /* The warnings from the ended drains of this turn, with the memory of the texts. */
    struct call_gaps undrained, unproven;
    struct arena memory;
    uint64_t began_ms; /* when the last service was added, in wall time */
};

#define tryouts_for_each(x, tryouts) list_for_each_entry (x, &(tryouts)->all, tryout_service)

void tryouts_init(struct tryouts *h, struct service_set *set);
/* Returns the tryout of this service. If there is none, it adds a tryout, and asks the service
 * to halt. */
struct tryout_service *tryouts_add(
    struct tryouts *h, const struct service *s, enum tryout_role role);
/* Returns the tryout of this service, or NULL. */
struct tryout_service *tryouts_find(const struct tryouts *h, const char *name);

/* Lets the services stage and check their versions, and follow the live keys from now on.
 * fixed_keys lists keys for which the version has its own values, and may be NULL. Both
 * arguments are borrowed until tryouts_end. */
void tryouts_prepare(
    struct tryouts *h, const struct host_call *call, const struct tree *fixed_keys);
/* Drains the services that are ready to swap. All wait for the longest drain before the first
 * swap, since they may share a program. Returns whether they must still wait. */
bool tryouts_drain(struct tryouts *h);
/* Ends the drains, so that the host gets requests again. Returns HEALTH_PENDING until its health
 * URL has passed, and HEALTH_FAILED if it does not; *ret_cause then says why. Call it after each
 * event until then. */
enum health_state tryouts_return(struct tryouts *h, const char **ret_cause);
/* For a late host: as drains_note_gap. */
void tryouts_note_drain_gap(const struct tryouts *h, int64_t revision);
/* Returns what the drain of this turn waits for. */
struct drain_wait tryouts_drain_wait(const struct tryouts *h);
void tryouts_swap(struct tryouts *h);
/* Announces the instances of the new version in the catalog. */
void tryouts_announce(struct tryouts *h);
/* Sets the final goal, such as GOAL_COMMIT. tryouts_step returns CHANGES_NONE when it is
 * reached. */
void tryouts_end(struct tryouts *h, enum tryout_goal goal, int64_t written_revision);
/* Steps all tryouts, and returns the highest of their states in the order of enum changes_state, in
 * which a failure is highest. Call it after each event. */
enum changes_state tryouts_step(struct tryouts *h);
/* Gives the services their stored definitions and values again, and empties the list.
 * tryouts_step must have returned CHANGES_NONE. */
void tryouts_finish(struct tryouts *h);

/* Returns whether all services of the turn have halted, and no removed service is still
 * stopping. */
bool tryouts_are_at_rest(const struct tryouts *h);
/* Returns how long the host must wait after the reloads before it verifies again. */
uint64_t tryouts_settle_ms(const struct tryouts *h);
/* Adds each working service whose drain was skipped to *ret, with the reason. */
void tryouts_list_undrained(const struct tryouts *h, struct arena *a, struct call_gaps *ret);
/* Returns what has become of the command of a restart; RESTART_NOT_DONE in any other turn. */
enum call_restart tryouts_restart(const struct tryouts *h);
/* Returns a service of the turn that takes the whole host out, or "". */
const char *tryouts_drained_service(const struct tryouts *h);
/* Adds to *ret the reasons why new files may not be in effect, such as an unproven reload. */
void tryouts_list_gaps(const struct tryouts *h, struct arena *a, struct call_gaps *ret);

#endif
