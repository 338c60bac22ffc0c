/* Takes this host out of its balancers while a program reloads or restarts, so that no visitor
 * notices. An announced instance leaves the catalog. A service without an instance takes the whole
 * host out: all instances leave, and a file makes the host's health URL fail.
 *
 * drain_ledger.h has the rules. */
#ifndef DECREE_AGENT_DRAINS_H
#define DECREE_AGENT_DRAINS_H

#include "announcer.h"
#include "drain_ledger.h"
#include "drain_order.h"

struct drains;

struct drain_wish {
    struct drain_claimant who;
    uint64_t wait_ms;
    bool takes_host;
    enum drain_order order;               /* for takes_host */
    const struct announce_spec *instance; /* else; NULL if the catalog lacks it */
};

/* A crash may have left the file behind, so each agent calls this first. file may be NULL. */
void drains_remove_file(const char *file);

/* `file` is borrowed, and may be NULL. on_news says that a wait may have ended, and never comes
 * within a call. */
struct drains *drains_new(
    struct announcer *announcer, const char *file, void (*on_news)(void *data), void *data);
/* Brings the host back. The loop must run once more. */
struct drains *drains_free(struct drains *d);

/* All following functions accept NULL, for an agent without a store, which never drains. */

/* Does nothing if the service has its claim already. */
void drains_claim(struct drains *d, const struct drain_wish *wish);
/* These two are as in drain_ledger.h. */
bool drains_wait(const struct drains *d, struct drain_claimant who);
void drains_end(struct drains *d, struct drain_claimant who);
/* Returns how long the longest drain of this host still lasts, or 0. */
uint64_t drains_left_ms(const struct drains *d);
/* Why the service has a claim, and may still get requests; or NULL. */
const char *drains_why_skipped(const struct drains *d, struct drain_claimant who);
/* The agent is about to end, and has no time for further drains. */
void drains_stop(struct drains *d);

#endif
