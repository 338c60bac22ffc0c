/* Whether a user may run a request. A single visitor goes over the whole request: compares and both
 * lists of a txn at any depth, previous values, and the keys of leases. Both lists are checked,
 * although only one will run: the answer must not depend on the values of foreign keys.
 *
 * Everything is allowed while authentication is off, and to users with the role `root`. */
#ifndef DECREE_STORE_AUTH_AUTH_CHECK_H
#define DECREE_STORE_AUTH_AUTH_CHECK_H

#include "auth.h"

/* What the check must know of the keyspace. */
struct auth_keyspace {
    void *data;
    /* The first key of the lease that is not before `from`; empty if there is none. */
    struct bytes (*lease_key_from)(void *data, int64_t lease, struct bytes from);
};

/* Each returns 0 or DECREE_EPERMISSION_DENIED; an unknown user may do nothing. */

/* For reads and watches. rights: of enum auth_right, all of which are needed for all keys. */
int auth_check_keys(
    struct auth *a, const char *user, unsigned rights, struct bytes key, struct bytes range_end);
/* For the guests of the v2 API, who have a role but are no user. A single permission must cover all
 * keys, also while authentication is off. */
int auth_check_role(const struct auth *a, const char *role, unsigned rights, struct bytes key,
    struct bytes range_end);
/* A previous value needs the right to read. A lease needs the right to write all its keys: whoever
 * ends the lease deletes this key too. */
int auth_check_op(
    struct auth *a, const char *user, struct txn_op op, const struct auth_keyspace *keyspace);
/* AUTH_WRITE to revoke the lease, AUTH_READ to list its keys. */
int auth_check_lease(struct auth *a, const char *user, unsigned rights, int64_t lease,
    const struct auth_keyspace *keyspace);

#endif
