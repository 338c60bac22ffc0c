/* Users, roles and rights as part of the replicated state, and the check of each request. */
#ifndef DECREE_STORE_REPLICA_ACCESS_H
#define DECREE_STORE_REPLICA_ACCESS_H

#include "auth_check.h"
#include "entry_codec.h"
#include "replica_impl.h"

/* Each check returns 0, or
 *     DECREE_EUSER_EMPTY         nobody has logged in
 *     DECREE_EPERMISSION_DENIED  the user has no such right
 *     DECREE_EAUTH_OLD_REVISION  users or rights have changed since the user was recognized: find
 *                                out again who asks, and submit the call again
 *     AUTH_LATER                 only with a progress: its steps are used up (auth_check.h)
 * and always 0 while authentication is off. */

enum { CHECK_STEPS = 1000 /* in a slice of a check: 0.1 to 0.3 ms */ };

static inline size_t access_slice_steps(void)
{
    return BUGGIFY("check_slice_short") ? 1 : CHECK_STEPS;
}

/* For a new call. A rule of a write is not asked yet: access_check_entry decides, when all members
 * have the same state. */
int access_admit(struct store *s, const struct store_call *c);
/* Is there no later check of the call, if this member believes that authentication is off? */
bool access_is_final(const struct store_call *c);
/* For a read, right before its answer. p: NULL for a call that names no keys and no lease. */
int access_check_read(struct store *s, const struct store_call *c, struct auth_progress *p);
/* For an entry, right before it is applied: the same result on all members. */
int access_check_entry(struct store *s, const struct entry *e, struct auth_progress *p);

/* Applies an ENTRY_AUTH. Returns the code of the answer. */
int access_apply(struct store *s, const struct entry *e);
/* Answers STORE_AUTH_STATUS, STORE_USER_… and STORE_ROLE_…. */
int access_answer(
    struct store *s, const struct store_call *c, struct arena *arena, struct auth_reply *ret);

#endif
