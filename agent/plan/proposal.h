/* Reads what the open plan proposes for this host: its services, and their values with the proposed
 * values laid over them (plan_keys.h). */
#ifndef DECREE_AGENT_PROPOSAL_H
#define DECREE_AGENT_PROPOSAL_H

#include "plan_answer.h"
#include "service_set.h"

/* All pointers must outlive the proposal. */
struct proposal_env {
    struct service_set *set;
    int64_t number, lease; /* of the plan */
    bool has_site;         /* there are proposed bundles */
    bool (*is_wanted)(void *data, const struct service *s, bool is_new);
    /* A wrong or denied service. */
    void (*on_fault)(void *data, const struct plan_line *line);
    /* Called once, later. failure: why the proposal cannot be read; else NULL. A silent store is
     * asked again and again. */
    void (*done)(void *data, const char *failure);
    void *data;
    bool joins; /* the host counts the group of its trial */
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
    struct mirror *values;
    struct tree changed;   /* the keys, sorted */
    struct host_site site; /* empty without proposed bundles */
    struct buf *given_up;  /* or NULL */
    json_t *reader;        /* SITE_PROPOSED_READER; or NULL */
    char **leaving;        /* the present services that the proposal lacks */
    size_t n_leaving;

    /* Private. */
    struct proposal_env env;
    void (*next)(struct proposal *p);
    uv_timer_t timer;
    struct v3_request *request;
    struct sync *sync;
    struct site_read *read;
    struct host_site joined; /* with env.joins, in the place of the present site */
    int64_t site_revision;   /* of the site for which the bundles are fetched */
    struct tree supplied;    /* see site_proposal.h */
    size_t n_overlaid;       /* regions */
};

struct proposal *proposal_read(const struct proposal_env *env);
/* No callback follows. Also allowed in `done`. NULL is accepted; returns NULL. */
struct proposal *proposal_free(struct proposal *p);

#endif
