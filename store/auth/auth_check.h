/* Whether a user may run a request. A single visitor goes over the whole request: compares and both
 * lists of a txn at any depth, previous values, and the keys of leases. Both lists are checked,
 * although only one will run: the answer must not depend on the values of foreign keys.
 *
 * Everything is allowed while authentication is off, and to users with the role `root`.
 *
 * A check can be long. After a change, the permissions of a user's roles must be merged again; a
 * txn may have thousands of operations, and a lease a key in each of 20,000 permissions. So a check
 * may answer AUTH_LATER. Its final answer does not depend on the slices in which it was made. */
#ifndef DECREE_STORE_AUTH_AUTH_CHECK_H
#define DECREE_STORE_AUTH_AUTH_CHECK_H

#include <errno.h>

#include "arena.h"
#include "auth.h"
#include "hmap.h"
#include "request_limits.h"

enum { AUTH_LATER = -EAGAIN }; /* negative: a caller that does not expect it refuses */

/* What the check must know of the keyspace. */
struct auth_keyspace {
    void *data;
    /* The first key of the lease that is not before `from`; empty if there is none. */
    struct bytes (*lease_key_from)(void *data, int64_t lease, struct bytes from);
};

/* Each check returns 0, DECREE_EPERMISSION_DENIED or AUTH_LATER. An unknown user may do nothing. */

/* ---- a single range ---- */

/* Does up to 30 microseconds of the merge for a user. Returns true if auth_check_keys has its
 * answer, which lasts until the next change. */
bool auth_prepare(struct auth *a, const char *user);
/* For watches. rights: of enum auth_right, all of which are needed for all keys. Never merges:
 * AUTH_LATER asks for auth_prepare. */
int auth_check_keys(
    struct auth *a, const char *user, unsigned rights, struct bytes key, struct bytes range_end);

/* The same for the guests of the v2 API, who have a role but are no user. The role counts also
 * while authentication is off. */
bool auth_prepare_role(struct auth *a, const char *role);
int auth_check_role(
    struct auth *a, const char *role, unsigned rights, struct bytes key, struct bytes range_end);

/* ---- proposed values (plan_keys.h) ---- */

/* Whether all keys of the range are proposed values. Each has the rights of its real key. */
bool auth_is_proposed(struct bytes key, struct bytes range_end);
/* A group loses a wide permission before a plan proposes a secret below it, and gets it back if the
 * apply fails. So only root may read proposed values in the history. The rule holds before the log,
 * and so leaves old entries alone. */
bool auth_reads_past_proposal(const struct txn_op *op);

/* ---- requests ---- */

/* How far a check has come. Begin with {0}, and set `steps` for each slice. After AUTH_LATER, call
 * again with the same request; users, roles and the keys of leases must not change in between. */
struct auth_progress {
    size_t steps;  /* left in this slice; a step takes about 0.1 microseconds */
    bool is_entry; /* of the log: set it for each slice too */

    size_t done_[TXN_DEPTH_MAX + 1]; /* compares and operations of the open txn at each depth */
    struct strbuf lease_from_;       /* the next key of the open lease */
    int64_t last_lease_;             /* it has passed, and so have ... */
    struct hmap leases_;             /* ... these */
    struct arena arena_;             /* of their nodes */
};
/* Afterwards it is {0} again. */
void auth_progress_deinit(struct auth_progress *p);

/* A previous value needs the right to read. A lease needs the right to write all its keys: whoever
 * ends the lease deletes this key too. */
int auth_check_op(struct auth *a, const char *user, struct txn_op op,
    const struct auth_keyspace *keyspace, struct auth_progress *p);
/* AUTH_WRITE to revoke the lease, AUTH_READ to list its keys. */
int auth_check_lease(struct auth *a, const char *user, unsigned rights, int64_t lease,
    const struct auth_keyspace *keyspace, struct auth_progress *p);

#endif
