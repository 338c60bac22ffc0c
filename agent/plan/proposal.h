/* Reads what the open plan proposes for this host: its services, and their values with the proposed
 * values laid over them (plan_keys.h). */
#ifndef DECREE_AGENT_PROPOSAL_H
#define DECREE_AGENT_PROPOSAL_H

#include "mirror_update.h"
#include "plan_answer.h"
#include "proposal_rules.h"
#include "service_set.h"

/* Its functions are called later. */
struct proposal_handler {
    bool (*is_wanted)(void *data, const struct service *s, bool is_new);
    /* A wrong or denied service. */
    void (*on_fault)(void *data, const struct plan_line *line);
    /* Once for each read. failure: why the host may not read the proposal; else NULL. A silent
     * store is asked again and again. */
    void (*done)(void *data, const char *failure);
    void *data;
};

struct proposal_env {
    struct service_set *set;
    int64_t number, lease;     /* of the plan */
    bool has_site;             /* there are proposed bundles */
    bool lacks_values;         /* no values are proposed */
    struct texts secret_roles; /* as in struct plan_question; it is copied */
    bool joins;                /* the host counts the group of its trial */
    struct proposal_handler handler;
};

struct proposed_service {
    struct service *s; /* a reference */
    bool is_new;       /* the host has no such definition yet */
    bool is_retired;   /* the proposal lacks it, and gives files up */
};

struct proposal {
    /* Found. All owned. */
    struct proposed_service *services;
    size_t n;
    struct mirror *values;      /* the caller may take it */
    int64_t revision;           /* of the stored values in it; the proposed values have the next */
    struct tree changed;        /* the keys, sorted */
    struct host_site site;      /* empty without proposed bundles */
    struct wanted_paths *paths; /* a reference, or NULL */
    json_t *reader;             /* SITE_PROPOSED_READER; or NULL */
    char **leaving;             /* present services which go, or give a file to another service */
    size_t n_leaving;
    bool is_refused; /* by the pin, or since it cannot be read; it has no services then */

    /* Private. */
    struct proposal_env env;
    int64_t groups_revision; /* as in struct host_site, when the read began */
    bool is_for_plan;        /* its signer has not agreed to install it */
    int64_t serial;          /* of its statement, or of the pin when the read began */
    void (*next)(struct proposal *p);
    uv_timer_t timer;
    struct v3_request *request;
    struct mirror_update update;
    struct sync *sync;
    struct site_read *read;
    bool has_failed;      /* a read of the site */
    bool was_denied;      /* a read of the values */
    struct tree proposed; /* the values in the first n_fetched regions of the mirror */
    size_t n_fetched;
    struct str_list secret_roles;
    unsigned n_errors; /* of the store */
};

struct proposal *proposal_read(const struct proposal_env *env);
/* After `done`: whether the host still has the groups for which it was read. */
bool proposal_is_current(const struct proposal *p);
/* After `done`: false if it is signed only for a plan, or the pin has a newer version by now. */
bool proposal_may_install(const struct proposal *p);
/* After `done`: reads the stored values anew, and keeps the services and the proposed values. */
void proposal_read_again(struct proposal *p, struct proposal_handler handler);
/* No callback follows. Also allowed in `done`. NULL is accepted; returns NULL. */
struct proposal *proposal_free(struct proposal *p);

#endif
