/* The rules of alarms: when this member raises and clears them, and which entries they stop. */
#ifndef DECREE_STORE_REPLICA_ALARM_RULES_H
#define DECREE_STORE_REPLICA_ALARM_RULES_H

#include "entry_codec.h"
#include "replica_impl.h"

/* Applies an ENTRY_ALARM. *ret points into e and lists the named alarm, or nothing if there was no
 * such alarm to clear. Returns 0 or a code for the caller. */
int alarm_rules_apply(struct store *s, const struct entry *e, struct store_alarm_reply *ret);
/* Clears the alarms of members which have left the cluster. */
void alarm_rules_members_changed(struct store *s);
/* Proposes a CORRUPT alarm for this member; 0 stands for "no majority agrees". */
void alarm_rules_raise_corrupt(struct store *s, uint64_t member);

/* Does a CORRUPT alarm stop entries of this type? It stops every change of keys and leases. */
bool alarm_rules_stop(const struct store *s, enum entry_type type);
/* Is there room below the quota for a write of this size? Logs each change of the answer. */
bool alarm_rules_have_space(struct store *s, size_t bytes);

#endif
