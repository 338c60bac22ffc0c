/* The part of a host in the rollouts of a service: applies rollout_rules.h to the store. A
 * cycle asks before it changes files, and tells how each cycle has ended. */
#ifndef DECREE_AGENT_ROLLOUT_H
#define DECREE_AGENT_ROLLOUT_H

#include "mirror.h"
#include "rollout_rules.h"
#include "service.h"
#include "v3.h"

/* ---- all rollouts of an agent ---- */

struct rollouts;

/* All pointers must outlive the rollouts. */
struct rollouts_env {
    uv_loop_t *loop;
    struct v3_client *client;
    const char *host;
    const struct state_dir *dir;
    mirror_reach_cb reach;
    /* The files of this service are not the store's, so the host has no part in its rollouts. */
    bool (*is_apart)(const void *data, const struct service *s);
    void *data;
};

struct rollouts *rollouts_new(const struct rollouts_env *env);
const struct rollouts_env *rollouts_env_of(const struct rollouts *all);
/* The name for the keys of this host, and their lease; 0: there is none at present. A displaced
 * host without a name writes nothing. It is no canary, and follows only what other hosts have
 * proven. */
void rollouts_set_host(struct rollouts *all, const char *name, int64_t lease, bool is_displaced);
/* After all services have left. The loop must run once more. NULL is accepted; returns NULL. */
struct rollouts *rollouts_free(struct rollouts *all);

/* ---- a service ---- */

struct rollout;

/* The answers to rollout_ask. They come later. */
struct rollout_handler {
    /* The host may take the change. */
    void (*on_go)(void *data, enum rollout_role role);
    /* It takes these values instead, and then asks again. */
    void (*on_past)(void *data, struct inputs *past);
    /* Further answers follow. wait is NULL while it is too short to report it. */
    void (*on_wait)(void *data, const struct rollout_wait *wait);
    /* The host is about to become the canary. It may prepare the change, but touches no live file.
     * on_go or on_lost follows, unless rollout_rest comes first. */
    void (*on_claim)(void *data);
    /* The host did not get this turn, and has to ask again. */
    void (*on_lost)(void *data);
    /* The host shall try its refused files again. Also comes at rest. */
    void (*on_retry)(void *data);
    /* rollout_denial has changed. */
    void (*on_rights)(void *data);
    /* What would these values change? Leaves *ret alone if they cannot be rendered. */
    void (*describe)(void *data, struct inputs *past, struct rollout_change *ret);
};

/* Returns the rollout for a new configuration: `old` if it fits, or NULL if the service needs none.
 * all and old may be NULL. s must live until the next call, or until rollout_leave. */
struct rollout *rollout_configure(struct rollouts *all, struct rollout *old,
    const struct service *s, const struct rollout_handler *handler, void *data);
/* No callbacks follow. Removes the keys of the host, later. NULL is accepted; returns NULL. */
struct rollout *rollout_leave(struct rollout *r);
/* The same for a removed service. The last host also deletes the record of the cohort. */
struct rollout *rollout_quit(struct rollout *r);

/* A cycle begins: no answers follow. The host keeps its turn, or its place in the queue. */
void rollout_begin(struct rollout *r);
/* Both take references. `kept` are the values of the files; it may be NULL. */
void rollout_ask(
    struct rollout *r, const struct rollout_wish *wish, struct inputs *newest, struct inputs *kept);
/* The host wants no turn. newest is NULL if it has no values. */
void rollout_rest(
    struct rollout *r, const struct rollout_wish *wish, struct inputs *newest, struct inputs *kept);
/* After on_go or on_past: how the change has ended. It may have no verdict. */
void rollout_tell(struct rollout *r, const struct rollout_verdict *verdict, bool has_files);
/* The result of a control, or of a reload. */
void rollout_set_broken(struct rollout *r, bool is_broken);
/* Whether the compared change restarts a unit that the service only reloads. */
void rollout_set_restarts(struct rollout *r, bool restarts);
/* Causes another answer soon. */
void rollout_wake(struct rollout *r);
/* The values of a service at rest change with this revision. 0: the history is lost. */
void rollout_note_change(struct rollout *r, int64_t revision);

/* Whether other hosts may wait for this host. */
bool rollout_is_awaited(const struct rollout *r);
/* Why the host takes changes without a turn, or NULL. */
const char *rollout_denial(const struct rollout *r);

#endif
