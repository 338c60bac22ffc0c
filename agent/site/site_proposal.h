/* The site that a plan proposes for this host (site_keys.h).
 *
 * A new service may name keys that the host gets no right to read before the apply. The proposal
 * supplies their values, as a tree in which SITE_SUPPLIED_SCOPE marks each such scope. */
#ifndef DECREE_AGENT_SITE_PROPOSAL_H
#define DECREE_AGENT_SITE_PROPOSAL_H

#include <jansson.h>

#include "host_site.h"
#include "mirror.h"
#include "tree.h"

/* The txn that reads the proposal of the plan with this lease. */
json_t *site_proposal_request(const struct host_site *present, int64_t lease);
/* Takes its reply. The groups of `present` must not have changed. */
void site_proposal_take(const struct host_site *present, const json_t *reply, struct host_site *ret,
    struct tree *ret_supplied);

/* The value of SITE_PROPOSED_READER in this reply, the caller's; or NULL. */
json_t *site_proposal_reader(const struct host_site *present, const json_t *reply);

bool site_proposal_supplies(const struct tree *supplied, const char *host, const char *scope);
/* Returns a mirror for the services, the caller's. It has the keys of `read`, and all supplied
 * keys. */
struct mirror *site_proposal_merge(struct tree *supplied, const struct mirror *read,
    const char *host, struct service *const *services, size_t n);

#endif
