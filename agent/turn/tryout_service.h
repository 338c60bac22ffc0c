/* Does the work of tryout.h, with the service's own runner and its checkpoint. */
#ifndef DECREE_AGENT_TRYOUT_SERVICE_H
#define DECREE_AGENT_TRYOUT_SERVICE_H

#include "service_set.h"
#include "tryout.h"

/* A service's part of a version. All are references. */
struct service_version {
    struct service *s;
    struct inputs *values;      /* NULL if nothing is rendered */
    bool is_retired;            /* the version lacks the service, and gives files up */
    struct wanted_paths *paths; /* or NULL */
    enum rollback_kind rollback;
    bool leaves_setups; /* as in struct runner_terms */
};

/* The same for all services of a turn. */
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
    enum tryout_work work; /* TRYOUT_WAIT: none is under way */
    int64_t revision;
    bool must_stop_units;
    struct err error;
};

struct tryout_service {
    /* For its owner. */
    struct list link;
    bool is_told; /* of its failure */

    struct service_entry *entry; /* NULL after the release */
    struct tryout machine;
    struct service_version version;
    struct inputs *left; /* the values in the last agent's files; or NULL */

    /* Private. */
    char *name;           /* owned */
    struct inputs *moved; /* a reference, or NULL */
    struct checkpoint checkpoint;
    struct change undone;
    struct checkpoint_job job;
    struct service_command stop; /* of its units */
};

/* Halts the service. The set's listener hears of all its news. */
struct tryout_service *tryout_service_new(
    struct service_set *set, const struct service *s, enum tryout_role role);
/* Takes over the last agent's checkpoint. */
void tryout_service_reopen(struct tryout_service *x, struct inputs *left_consume);
/* The values in its present files, borrowed; NULL if they are unknown. */
struct inputs *tryout_service_values(const struct tryout_service *x);
/* Before the installation. Takes references. */
void tryout_service_set_version(struct tryout_service *x, const struct service_version *version);
/* The version's values have newer live keys. */
void tryout_service_set_values(struct tryout_service *x, struct inputs *values_consume);
/* Returns whether it has made a step. */
bool tryout_service_step(struct tryout_service *x, const struct tryout_orders *orders);
/* After the release. */
void tryout_service_free(struct tryout_service *x);

#endif
