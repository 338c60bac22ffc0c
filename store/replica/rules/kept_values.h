/* Paces writes that keep the value of a key (ignore_value).
 *
 * Such a put has a few bytes in the log, but may add a megabyte to the store's size. Thousands of
 * these puts at once would exhaust the memory of all members. So they are admitted in small groups,
 * and a group waits until the group before it is applied. */
#ifndef DECREE_STORE_REPLICA_KEPT_VALUES_H
#define DECREE_STORE_REPLICA_KEPT_VALUES_H

#include "entry_codec.h"
#include "replica_impl.h"

/* Queues c and returns true, if it is a put or a txn that keeps a value. */
bool kept_values_hold(struct store *s, struct store_call *c);
/* The queued call that may be admitted now, or NULL. The caller must move or refuse it. */
struct store_call *kept_values_next(struct store *s);
/* Does the quota leave room for the values which that call keeps? If not, only this call fails: an
 * alarm would stop all writes for a single large txn. */
bool kept_values_fit(struct store *s, const struct store_call *c);
/* The call that fits has got its entry. */
void kept_values_admitted(struct store *s, const struct store_call *c);
/* An entry of any kind and origin was applied. */
void kept_values_applied(struct store *s, struct entry_id id);

#endif
