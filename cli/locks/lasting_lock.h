/* The lock of a group with --ttl none. A host waits with a lease, so a dead waiter leaves the
 * queue. The key of the holder then drops its lease, and stays until somebody deletes it.
 * Outcomes are as in lock.h. */
#ifndef DECREE_CLI_LASTING_LOCK_H
#define DECREE_CLI_LASTING_LOCK_H

#include "lock.h"

/* Describes this host, as the value of its key. The caller frees the result. */
json_t *lasting_lock_contender(const struct cli *cli, int64_t limit);
bool lasting_lock_is_same_host(const json_t *a, const json_t *b);
/* Appends the value of each holder in the cluster, with its "key" and the name of its "lock". */
int lasting_locks_list(struct rpc *rpc, json_t *holders, struct err *reterr);

/* After lock_await: takes the lease from the key. self: the value of the key. */
int lasting_lock_keep(struct lock *l, const json_t *self, struct err *reterr);
/* After lasting_lock_keep: revokes the lease with which this command has joined the queue. Else a
 * late copy of its first request could bring the key back after a release. */
int lasting_lock_drop_lease(struct lock *l, struct err *reterr);
/* In place of lock_join: takes over a key without a lease. */
int lasting_lock_resume(struct lock *l, const json_t *kv, struct err *reterr);
/* Frees all such locks of a host. Sets *found if there were any. */
int lasting_locks_free(struct rpc *rpc, const char *host, bool *found, struct err *reterr);
/* Names each holder without a living agent, as far as the user may read. */
void lasting_locks_print_gone(struct rpc *rpc);

#endif
