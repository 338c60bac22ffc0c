/* Keeps s->links, the members to be connected with.
 *
 * A change of the members counts for raft as soon as it is in the log: the next entries need the
 * vote of a new voter. So the links follow the newest configuration in the log, applied or not. */
#ifndef DECREE_STORE_REPLICA_LINKS_H
#define DECREE_STORE_REPLICA_LINKS_H

#include "replica_impl.h"

/* Makes s->links anew if the members have changed. Returns true if it did. */
bool links_refresh(struct store *s);
/* Refreshes the links and tells the network about a change. Sends all waiting frames first: an
 * answer to a removed member may be among them. */
void links_update(struct store *s);

/* The payload of a configuration entry for these members; the caller's. */
struct buf *links_conf_payload(const struct members *m);
/* Reads the members of the newest configuration in the log, if it is not applied yet; else returns
 * false. *ret is to be deinited in both cases. */
bool links_pending(const struct store *s, struct members *ret);
/* This member has no vote, as far as it knows. */
bool links_is_learner(const struct store *s);

#endif
