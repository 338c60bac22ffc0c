/* Takes this host out of its balancers while a program reloads or restarts, so that no visitor
 * notices. An announced instance leaves the catalog. A service without an instance takes the whole
 * host out: all instances leave, and a file makes the host's health URL fail.
 *
 * drain_ledger.h has the rules for instances, and host_exit.h those for the whole host. */
#ifndef DECREE_AGENT_DRAINS_H
#define DECREE_AGENT_DRAINS_H

#include "announcer.h"
#include "drain_ledger.h"
#include "host_drain.h"

struct drains;

struct drain_wish {
    struct drain_claimant who;
    uint64_t wait_ms;
    bool takes_host;
    bool is_forced, may_restart, is_maintenance; /* for takes_host; as in struct host_claim */
    const struct announce_spec *instance;        /* else; NULL if the catalog lacks it */
};

/* host->file may be NULL. on_news says that a wait may have ended, and never comes within a call.
 */
struct drains *drains_new(struct announcer *announcer, const struct host_drain_env *host,
    void (*on_news)(void *data), void *data);
/* Returns whether the host still waits for its health URL, after drains_end has returned true.
 * Afterwards, host_drain_return_failure has the result. */
bool drains_are_returning(const struct drains *d);
/* Brings the host back. The loop must run once more. */
struct drains *drains_free(struct drains *d);

/* All following functions accept NULL, for an agent without a store, which never drains. */

/* Does nothing if the service has its claim already. */
void drains_claim(struct drains *d, const struct drain_wish *wish);
/* Takes over the drain of the whole host that an earlier agent process has left for maintenance. */
void drains_resume(struct drains *d, struct drain_claimant who, struct texts barred_urls);
/* These two are as in drain_ledger.h. The second returns true if the host returns now, and has yet
 * to ask its health URL. */
bool drains_wait(const struct drains *d, struct drain_claimant who);
bool drains_end(struct drains *d, struct drain_claimant who);
/* Returns the drain of the whole host, or NULL. The second does so only if `who` claims it. */
struct host_drain *drains_host(const struct drains *d);
struct host_drain *drains_claimed_host(const struct drains *d, struct drain_claimant who);
/* Returns how long the longest drain of this host still lasts, or 0. */
uint64_t drains_left_ms(const struct drains *d);
/* Why the service has a claim, and may still get requests; or NULL. */
const char *drains_why_skipped(const struct drains *d, struct drain_claimant who);
/* Returns why this claimed instance cannot leave the catalog, or NULL. */
const char *drains_why_instance_stays(const struct drains *d, const struct announce_spec *spec);
/* Call this before drains_end for a change that no command leads. It replaces the gap in the host's
 * record, if the change has claimed the whole host. */
void drains_note_gap(struct drains *d, struct drain_claimant who, int64_t revision);
/* For the host's record. The texts are valid until the loop runs. */
struct drain_gap drains_gap(const struct drains *d);
struct host_absence drains_absence(const struct drains *d);
/* The agent is about to end, and has no time for further drains. */
void drains_stop(struct drains *d);

#endif
