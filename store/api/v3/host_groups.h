/* The key SITE_HOSTS NAME (site_keys.h), as members write it when a host joins or expires. */
#ifndef DECREE_STORE_API_HOST_GROUPS_H
#define DECREE_STORE_API_HOST_GROUPS_H

#include "arena.h"
#include "store.h"
#include "trust.h"

enum { HOST_GROUPS_WRITE = 1, HOST_GROUPS_REFUSED, HOST_GROUPS_NAME_TAKEN };

struct joining_host {
    const struct trust_token *token; /* of an agent or a member */
    const char *name;
    const struct digest *key;
    bool is_registered;
    const struct digest *agent_key; /* of the agent that a member was until now; or NULL */
};

/* Decides on a host, after a linearizable read. Returns
 *
 *     0                    the join goes on
 *     HOST_GROUPS_WRITE    only if it is registered: submit *ret, with its data in the arena, and
 *                          ask again
 *     HOST_GROUPS_REFUSED  with a text for the host; so is HOST_GROUPS_NAME_TAKEN
 *
 * or a negative code. */
int host_groups_join(struct store *store, const struct joining_host *h, struct arena *arena,
    struct store_call *ret, struct err *reterr);

/* Makes the txn that takes a silent host out of its groups; it may be empty. The name of a host
 * with values or further groups stays reserved for its key. Returns 0, or a negative code: ask
 * again later. */
int host_groups_expire(struct store *store, const char *host, const struct digest *key,
    struct arena *arena, struct txn_request *ret);

#endif
