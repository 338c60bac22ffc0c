/* Keeps a leader from doing a forwarded write or change twice when the network repeats a message.
 */
#ifndef DECREE_STORE_REPLICA_FORWARDED_ONCE_H
#define DECREE_STORE_REPLICA_FORWARDED_ONCE_H

#include "entry_codec.h"
#include "replica_impl.h"

/* Has this leader taken the request with this id before, in this term? Remembers the id for the
 * next time. */
bool forwarded_once_is_again(struct store *s, struct entry_id id, uint64_t term);

#endif
