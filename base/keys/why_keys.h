/* `decree why` asks through the keys of plans (plan_keys.h), for which hosts have rights already.
 *
 * The command writes in a single transaction:
 *
 *     PLAN_OPEN   a question with "why" (fleet/plan_question.h). If a plan is open, the command
 *                 adds "why" to its question, and the key keeps the lease of that plan
 *     proofs      keys that only a user may write who may write the service:
 *                     SITE_GROUPS GROUP SITE_PROPOSED WHY_PROOF   for a service from the store
 *                     PLAN_VALUES SCOPE/ WHY_PROOF                for each scope of a local service
 *
 * A host sends output only if each proof has the revision of the question:
 *
 *     PLAN_ANSWERS HOST   JSON with that revision, and with a note or the key of the output
 *     this key            below PLAN_DIFFS, with the scopes of a local service as its sources. The
 *                         output is sealed, since users who only read could watch this key */
#ifndef DECREE_BASE_WHY_KEYS_H
#define DECREE_BASE_WHY_KEYS_H

#include "plan_keys.h"
#include "scope.h"
#include "site_keys.h"

#define WHY_PROOF ".why"

enum { WHY_OUTPUT_BYTES_MAX = 64 * 1024 /* as much as the agent keeps of a command */ };

/* Nobody writes a service through the catalog. Its scopes come last, and need no proof if the
 * service has any other scope. */
static inline bool why_scope_needs_proof(const char *scope, size_t n_before)
{
    return n_before == 0 || scope[0] == '/';
}

/* Both return a key, the caller's. */
static inline char *why_proof_of_group(const char *group)
{
    return xasprintf(SITE_GROUPS "%s" SITE_PROPOSED WHY_PROOF, group);
}

static inline char *why_proof_of_scope(const char *scope)
{
    _cleanup_free_ char *below = scope_below(scope);

    return xasprintf(PLAN_VALUES "%s" WHY_PROOF, below);
}

#endif
