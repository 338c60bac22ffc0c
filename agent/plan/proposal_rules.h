/* How a host reads the proposed values of a plan, and what it does about the store's errors. No
 * I/O: proposal.c does the reads on a host, and tests/fleet in a simulation. */
#ifndef DECREE_AGENT_PROPOSAL_RULES_H
#define DECREE_AGENT_PROPOSAL_RULES_H

#include "site_read.h"

/* An operation for a txn, the caller's. It reads what the plan proposes for [start, end). */
json_t *proposed_values_read(int64_t plan, struct bytes start, struct bytes end);
/* The same for the copies of a role below PLAN_ETCD_SECRETS. */
json_t *proposed_secrets_read(int64_t plan, const char *role);
/* The key for which a key of either read proposes a value. */
struct bytes proposed_value_key(struct bytes key);

enum proposed_origin {
    PROPOSED_BY_PLAN,
    PROPOSED_BY_STRANGER, /* a key that was added later, and is ignored */
    PROPOSED_AND_CHANGED, /* the plan's value is lost */
};
/* kv: a pair from the reply to that read. */
enum proposed_origin proposed_value_origin(int64_t plan, const json_t *kv);

enum { READ_AGAIN_MS = 1000 };

enum read_remedy {
    READ_AGAIN,
    READ_AS_BROKEN_HOST, /* the host ends the read, and the apply may go on without it */
    READ_FAILS_PLAN,
};
/* *n_errors counts the store's errors for this proposal, from 0. */
enum read_remedy read_remedy_for(enum read_failure failure, unsigned *n_errors);

#endif
