/* Gives a late host a turn of its own, in which it takes a tested version as the other hosts did.
 *
 *     services wait at the gate -> read the version's values -> wait for a slot -> the turn
 *
 * After a failure it tries again with the next version, after a put, and when an operator asks. */
#ifndef DECREE_AGENT_LATE_HOST_H
#define DECREE_AGENT_LATE_HOST_H

#include "late_gate.h"
#include "late_slot.h"
#include "turn_failure.h"

struct late_host {
    struct late_gate gate;
    struct standing standing; /* the caller keeps it up to date */

    /* Found, for the turn. */
    struct host_call call;
    int64_t revision; /* of its values */

    /* Private. */
    struct late_slot slot;
    struct key_view written;  /* the values at the version's revision */
    int64_t version_revision; /* to which the slot and this view belong */
    int64_t seen_revision;    /* of the store, when the turn began */
    bool takes_puts;          /* a put may be the correction for this host */
};

void late_host_init(
    struct late_host *l, struct service_set *set, void (*on_news)(void *data), void *data);
/* While the host has no turn: returns whether its own turn may begin. Call it after all news. */
bool late_host_step(struct late_host *l);
/* Right after that: holds the services, each with its version. */
void late_host_begin(struct late_host *l, struct tryouts *tryouts);
/* A newer version is written. */
bool late_host_is_outdated(const struct late_host *l);
/* After tryouts_finish. */
void late_host_end(
    struct late_host *l, enum call_result result, const struct turn_failure *failure);
/* Gives its place among the late hosts up, for now. */
void late_host_stand_back(struct late_host *l);
/* The loop must run once more. */
void late_host_close(struct late_host *l);

#endif
