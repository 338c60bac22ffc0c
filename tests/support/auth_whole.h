/* The checks of auth_check.h, each run to its end. */
#ifndef DECREE_TESTS_UNIT_AUTH_WHOLE_H
#define DECREE_TESTS_UNIT_AUTH_WHOLE_H

#include "auth_check.h"

static inline int check_keys(
    struct auth *a, const char *user, unsigned rights, struct bytes key, struct bytes range_end)
{
    while (!auth_prepare(a, user)) {
        decree_assert(auth_check_keys(a, user, rights, key, range_end) == AUTH_LATER);
    }
    return auth_check_keys(a, user, rights, key, range_end);
}

/* These go in slices of one step, so they stop at every place where they can. */

static inline int check_op(
    struct auth *a, const char *user, struct txn_op op, const struct auth_keyspace *keyspace)
{
    _cleanup_(auth_progress_deinit) struct auth_progress p = {0};
    int err;

    do {
        p.steps = 1;
    } while ((err = auth_check_op(a, user, op, keyspace, &p)) == AUTH_LATER);
    return err;
}

static inline int check_lease(struct auth *a, const char *user, unsigned rights, int64_t lease,
    const struct auth_keyspace *keyspace)
{
    _cleanup_(auth_progress_deinit) struct auth_progress p = {0};
    int err;

    do {
        p.steps = 1;
    } while ((err = auth_check_lease(a, user, rights, lease, keyspace, &p)) == AUTH_LATER);
    return err;
}

#endif
