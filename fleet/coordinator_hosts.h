/* coordinator.c chooses which hosts go next. These functions follow each single host through its
 * turn, and judge its silence or failure. For example, turn_call calls web1. If web1 never
 * claims the call, turn_must_withdraw becomes true, and turn_end_unclaimed fails or skips the
 * host. */
#ifndef DECREE_FLEET_COORDINATOR_HOSTS_H
#define DECREE_FLEET_COORDINATOR_HOSTS_H

#include "coordinator.h"

void turn_call(struct coordinator *c, struct apply_host *h, enum call_role role);
/* Asks a host in TURN_HOLDING to verify again. */
void turn_confirm(struct coordinator *c, struct apply_host *h);
void turn_call_off(struct coordinator *c, struct apply_host *h);
/* Ends the turn of a host after the command has deleted its unclaimed call. */
void turn_end_unclaimed(struct coordinator *c, struct apply_host *h);
/* Stops waiting for the rollback of this host, and counts it as back. */
void turn_leave(struct coordinator *c, struct apply_host *h);

/* Stops the apply if too few hosts of a group are left. */
void turn_heed_turnout(struct coordinator *c);

/* Fails each changed host that has not confirmed the version. Returns whether it has found one. */
bool turn_fail_unconfirmed(struct coordinator *c);

/* An apply needs the confirmation of its hosts. A rollback and a restart do not. */
bool turn_needs_confirmations(const struct coordinator *c);
/* Returns whether the command waits no longer for the host's claim. */
bool turn_must_withdraw(const struct coordinator *c, const struct apply_host *h, uint64_t now_ms);
/* Ends the turn of a host if its result or rollback is overdue. */
void turn_heed_deadline(struct coordinator *c, struct apply_host *h, uint64_t now_ms);
/* Returns an estimate of how long a restart of the host's services takes at most. */
uint64_t turn_restart_ms(const struct apply_host *h);

#endif
