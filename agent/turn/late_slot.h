/* The place of a late host among the late hosts of its groups (FLEET_LATE in fleet_keys.h). */
#ifndef DECREE_AGENT_LATE_SLOT_H
#define DECREE_AGENT_LATE_SLOT_H

#include "amount.h"
#include "key_view.h"
#include "reporter.h"

struct late_group {
    char *prefix; /* owned */
    int64_t revision;
    size_t n_hosts;
    struct amount pace; /* of its slowest service */
    bool is_forced;     /* no host needs to pass first */
};

struct late_slot {
    struct key_view view;
    struct late_group groups[SITE_HOST_GROUPS_MAX];
    size_t n_groups;
    char *order;          /* owned; the first label of its services, or NULL */
    char *host;           /* owned; NULL until it asks for a place */
    int64_t put_revision; /* of its keys; 0: it has none yet */
    json_t *leave;        /* the pending transaction; or NULL */
    struct v3_request *request;
    uv_timer_t timer;
};

void late_slot_init(
    struct late_slot *s, const struct source *source, void (*on_news)(void *data), void *data);
/* Before the first step: a service of this group needs a place, at this pace. */
void late_slot_want(
    struct late_slot *s, const char *group, const struct version_proof *proof, struct amount pace);
/* Likewise. order may be NULL. */
void late_slot_heed_order(struct late_slot *s, const char *order);
/* Returns whether the host may take the version now. Call it after all news. */
bool late_slot_step(struct late_slot *s, struct standing standing);
/* Gives any place up. lease: of a host that has passed; else 0. */
void late_slot_leave(struct late_slot *s, int64_t lease);
/* The loop must run once more. */
void late_slot_close(struct late_slot *s);

#endif
