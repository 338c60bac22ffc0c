/* The part of a host in the rollouts of a service: applies rollout_rules.h to the store. A
 * reconciler asks before it changes files, and tells how each cycle has ended. */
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
    int groups_fd; /* STATEDIR/groups: a file for each service, with the name of its last group */
    mirror_reach_cb reach;
    void *data;
};

struct rollouts *rollouts_new(const struct rollouts_env *env);
/* The lease for the keys of this host; 0: there is none at present. */
void rollouts_set_lease(struct rollouts *all, int64_t lease);
/* After all services have left. The loop must run once more. NULL is accepted; returns NULL. */
struct rollouts *rollouts_free(struct rollouts *all);

/* ---- a service ---- */

struct rollout;

struct rollout_wait {
    bool is_held;
    const char *host; /* that this host waits for, or "" */
    const char *why;
};

/* The answers to rollout_ask. They come later. */
struct rollout_handler {
    /* The host may take the change. */
    void (*on_go)(void *data);
    /* It takes these values instead, and then asks again. */
    void (*on_past)(void *data, struct mirror *past_consume, int64_t revision);
    /* Further answers follow. wait is NULL while it is too short to report it. */
    void (*on_wait)(void *data, const struct rollout_wait *wait);
    /* The host is about to become the canary. It may prepare the change, but touches no live file.
     * on_go or on_lost follows, unless rollout_tell comes first. */
    void (*on_claim)(void *data);
    /* The host did not get this turn, and has to ask again. */
    void (*on_lost)(void *data);
};

/* Returns the rollout for a new configuration: `old` if it fits, or NULL if the service needs none.
 * all and old may be NULL. s must live until the next call, or until rollout_leave. */
struct rollout *rollout_configure(struct rollouts *all, struct rollout *old,
    const struct service *s, const struct rollout_handler *handler, void *data);
/* No callbacks follow. Removes the keys of the host, later. NULL is accepted; returns NULL. */
struct rollout *rollout_leave(struct rollout *r);

struct rollout_version rollout_version_of(
    const struct service *s, const struct mirror *m, int64_t revision);
/* Whether the service already works with these values. Then a change is local, and needs no turn.
 */
bool rollout_has_applied(const struct rollout *r, struct rollout_version version);
void rollout_ask(struct rollout *r, const struct rollout_wish *wish);
/* Causes another answer soon. */
void rollout_wake(struct rollout *r);
/* In on_wait: no answers follow. The host keeps its place for the next rollout_ask. */
void rollout_withdraw(struct rollout *r);
void rollout_tell(struct rollout *r, enum rollout_outcome outcome, struct rollout_version version,
    const char *reason);
/* The values of a service at rest change with this revision. 0: the history is lost. */
void rollout_note_change(struct rollout *r, int64_t revision);
/* Whether other hosts may wait for this host. */
bool rollout_is_awaited(const struct rollout *r);
/* 1 for the first canary of a change, up to ROLLOUT_CANARIES_MAX; 0 for other hosts. */
int64_t rollout_canary_number(const struct rollout *r);
/* Whether this host holds a change because its service died of it. */
bool rollout_has_fallen(const struct rollout *r);
/* As in fleet_keys.h; the rollout's. */
const char *rollout_group(const struct rollout *r);
/* Why the host takes changes without a turn, or NULL. */
const char *rollout_denial(const struct rollout *r);

#endif
