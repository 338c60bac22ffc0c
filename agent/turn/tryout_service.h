/* Connects the state machine of a tryout (tryout.h), which does no I/O, to the runner and the
 * checkpoint of a real service.
 *
 * Example: for TRYOUT_INSTALL it gives the runner the proposed definition and values, and wakes
 * it. For TRYOUT_RESTORE it restores the checkpoint on a worker thread. */
#ifndef DECREE_AGENT_TRYOUT_SERVICE_H
#define DECREE_AGENT_TRYOUT_SERVICE_H

#include "service_set.h"
#include "tryout.h"

/* The definition and the values that a version has for a service. The pointers are references. */
struct service_version {
    struct service *s;
    struct inputs *values;      /* NULL if nothing is rendered */
    bool is_retired;            /* the version removes the service, and gives up its files */
    struct wanted_paths *paths; /* or NULL */
    enum rollback_kind rollback;
    bool leaves_setups; /* as in struct runner_terms */
};

/* The common orders for all services of a turn; see struct tryout_facts. */
struct tryout_orders {
    enum tryout_goal goal;
    const struct host_call *call;
    int64_t written_revision; /* for GOAL_COMMIT */
    enum tryout_state slowest;
    size_t n_delayed;
    bool awaits_drain;
};

struct checkpoint_job {
    uv_work_t request;
    enum tryout_work work; /* TRYOUT_WAIT if no job is running */
    int64_t revision;
    bool must_stop_units;
    struct err error;
};

struct tryout_service {
    /* The owner of the list uses these two members. */
    struct list link;
    bool is_told; /* the failure of this service has been noted for the turn */

    struct service_entry *entry; /* NULL once the runner is released */
    struct tryout machine;
    struct service_version version;
    /* The values of the files left in place by the previous agent process, or NULL. */
    struct inputs *left;

    /* Private. */
    char *name;           /* owned */
    struct inputs *moved; /* the previous values with newer live keys, for a rollback; or NULL */
    struct checkpoint checkpoint;
    struct change undone;
    struct checkpoint_job job;
    struct service_command stop; /* the command that stops units before a rollback */
};

/* Asks the service to halt, and returns its new tryout. The set's listener is called after each
 * step of the service. */
struct tryout_service *tryout_service_new(
    struct service_set *set, const struct service *s, enum tryout_role role);
/* Takes over the checkpoint of the previous agent process. left_consume has the values in its
 * files, or is NULL. */
void tryout_service_reopen(struct tryout_service *x, struct inputs *left_consume);
/* Returns the values in the installed files, borrowed, or NULL if they are unknown. */
struct inputs *tryout_service_values(const struct tryout_service *x);
/* Sets the version to install, and takes references to its parts. Call this before the
 * installation begins. */
void tryout_service_set_version(struct tryout_service *x, const struct service_version *version);
/* Replaces the version's values after live keys have changed. */
void tryout_service_set_values(struct tryout_service *x, struct inputs *values_consume);
/* Makes a step of the state machine, and starts its work. Returns false if the tryout must wait. */
bool tryout_service_step(struct tryout_service *x, const struct tryout_orders *orders);
/* The runner must be released first, so x->entry is NULL. */
void tryout_service_free(struct tryout_service *x);

#endif
