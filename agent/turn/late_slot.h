/* Late hosts that return together must not all reload at once. So they queue in the store, with
 * one queue for each group (FLEET_LATE in fleet_keys.h). A slot is this host's place in these
 * queues.
 *
 * Example: three hosts of the group web return. Each puts a key. For the host with the oldest
 * key late_slot_step returns true, and the others wait until it leaves. */
#ifndef DECREE_AGENT_LATE_SLOT_H
#define DECREE_AGENT_LATE_SLOT_H

#include "amount.h"
#include "key_view.h"
#include "reporter.h"

struct late_group {
    char *prefix; /* owned */
    int64_t revision;
    size_t n_hosts;
    struct amount pace; /* the pace of the group's slowest service */
    bool is_forced;     /* no host needs to pass first */
};

struct late_slot {
    struct key_view view;
    struct late_group groups[SITE_HOST_GROUPS_MAX];
    size_t n_groups;
    char *order;          /* owned; the lowest `order` label of the host's services, or NULL */
    char *host;           /* owned; NULL until the host asks for a place */
    int64_t put_revision; /* the revision of this host's keys in the queues; 0: it has none yet */
    json_t *leave;        /* the pending transaction that removes these keys; or NULL */
    struct v3_request *request;
    uv_timer_t timer;
};

void late_slot_init(
    struct late_slot *s, const struct source *source, void (*on_news)(void *data), void *data);
/* Notes that a service of this group needs a place, at this pace. Call this before the first
 * step. */
void late_slot_want(
    struct late_slot *s, const char *group, const struct version_proof *proof, struct amount pace);
/* Notes the `order` label of a service, which may be NULL. Call this before the first step. */
void late_slot_heed_order(struct late_slot *s, const char *order);
/* Returns whether the host may take the version now. Call it after each event. */
bool late_slot_step(struct late_slot *s, struct standing standing);
/* Leaves all queues. If the host has passed, `lease` is its lease, and a key with this lease tells
 * the other late hosts of the success. Otherwise `lease` is 0. */
void late_slot_leave(struct late_slot *s, int64_t lease);
/* The loop must run once more before the struct is freed. */
void late_slot_close(struct late_slot *s);

#endif
