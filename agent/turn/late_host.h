/* A late host has missed an apply, and no command calls it any more. This module gives it a turn
 * of its own, in which it installs and verifies the version as the other hosts did.
 *
 *     services wait at the gate -> read the version's values -> wait for a slot -> the turn
 *
 * After a failure it tries again with the next version, after a put, and when an operator asks.
 *
 * Example: ten hosts return from an outage. The first takes the version alone. When it has
 * passed, the other nine follow at the pace of their services. */
#ifndef DECREE_AGENT_LATE_HOST_H
#define DECREE_AGENT_LATE_HOST_H

#include "late_gate.h"
#include "late_slot.h"
#include "turn_failure.h"

struct late_host {
    struct late_gate gate;
    /* the host's name and lease in the store; the caller keeps them up to date */
    struct standing standing;

    /* late_host_begin sets these members: the host's call to itself, and the revision of the
     * values to install. */
    struct host_call call;
    int64_t revision; /* the store's revision */

    /* Private. */
    struct late_slot slot;
    struct key_view written;  /* the values at the version's revision */
    int64_t version_revision; /* the version to which `slot` and `written` belong */
    int64_t seen_revision;    /* the store's revision when the turn began */
    /* a put may correct this host's failure, so the turn takes the newest values */
    bool takes_puts;
};

void late_host_init(
    struct late_host *l, struct service_set *set, void (*on_news)(void *data), void *data);
/* Returns whether the host's own turn may begin. Call it after each event while the host has no
 * turn. */
bool late_host_step(struct late_host *l);
/* Adds a tryout for each waiting or removed service. Call this right after late_host_step has
 * returned true. */
void late_host_begin(struct late_host *l, struct tryouts *tryouts);
/* Returns whether a newer version was written since the last late_host_step. */
bool late_host_is_outdated(const struct late_host *l);
/* Gives up the host's place in the queue, and records a failure of the turn. Call this after
 * tryouts_finish. */
void late_host_end(
    struct late_host *l, enum call_result result, const struct turn_failure *failure);
/* Gives up the host's place in the queue of late hosts. late_host_step may queue it again. */
void late_host_stand_back(struct late_host *l);
/* The loop must run once more before the struct is freed. */
void late_host_close(struct late_host *l);

#endif
