/* Decides when the instances of a host are out of their balancers, and when a service may reload.
 * Pure: drains.c does the work.
 *
 * Several services may share an instance, such as nginx and the application behind it. So each
 * service claims the exits that it needs. An exit is an instance in the catalog. A claim of the
 * whole host gets its exits only when the host may leave (host_exit.h).
 *
 *   1. An exit is out from its first claim until its last claim has ended.
 *   2. Each service waits for its own time, counted from the moment at which the exit went out.
 *   3. An exit that cannot go out stays in until its claims have ended, and nobody waits for it.
 *
 * For example, nginx claims an instance for 3 s, and it goes out at 0 s. If the application claims
 * it for 5 s at 1 s, it waits until 5 s. The instance returns when both have ended their claims. */
#ifndef DECREE_AGENT_DRAIN_LEDGER_H
#define DECREE_AGENT_DRAIN_LEDGER_H

#include <stdint.h>

#include "host_exit.h"
#include "str_list.h"

/* A claim of a turn lasts until the turn has passed. Any other claim ends with its change. */
struct drain_claimant {
    const char *service;
    bool is_of_turn;
};

struct drain_claim {
    char *service; /* owned */
    bool is_of_turn;
    struct str_list exits;
    uint64_t wait_ms;
    struct host_claim host; /* it exists if the claim takes the whole host out */
    bool lacks_exits;       /* such a claim has yet to get the instances of the host */
};

enum exit_state { EXIT_LEAVING, EXIT_OUT, EXIT_IDLE, EXIT_STAYS };

struct drain_exit {
    char *name; /* owned */
    enum exit_state state;
    uint64_t left_ms; /* of EXIT_OUT. EXIT_IDLE: it was getting no requests anyway */
    char *why_stays;  /* owned, or NULL */
};

/* Begin with {0}. */
struct drain_ledger {
    struct drain_claim *claims;
    size_t n_claims;
    struct drain_exit *exits;
    size_t n_exits;
};

void drain_ledger_deinit(struct drain_ledger *l);

/* NULL if there is none. */
const struct drain_claim *drain_ledger_find(
    const struct drain_ledger *l, struct drain_claimant who);
/* Takes the owned members over. */
void drain_ledger_claim(struct drain_ledger *l, struct drain_claim claim_consume);
/* A service of NULL stands for all services. */
void drain_ledger_end(struct drain_ledger *l, struct drain_claimant who);

/* Returns all claims of the whole host as one, and sets *ret_service to the first of their
 * services, or to NULL. */
struct host_claim drain_ledger_host_claim(const struct drain_ledger *l, const char **ret_service);
/* Returns whether this service, or any service for NULL, claims the whole host. */
bool drain_ledger_takes_host(const struct drain_ledger *l, struct drain_claimant who);

/* Call both after all news, each until it returns NULL. The name is the caller's. An exit that must
 * leave needs a later drain_ledger_settle. */
char *drain_ledger_next_to_return(struct drain_ledger *l);
char *drain_ledger_next_to_leave(struct drain_ledger *l);
/* Copies result.why_stays, and ignores result.name. */
void drain_ledger_settle(struct drain_ledger *l, const char *name, struct drain_exit result);

/* Whether the claim of this service, or of any service for NULL, has not had its time yet. */
bool drain_ledger_waits(const struct drain_ledger *l, struct drain_claimant who, uint64_t now_ms);
/* Returns how long the longest wait still lasts. A wait that has not begun counts in full. */
uint64_t drain_ledger_left_ms(const struct drain_ledger *l, uint64_t now_ms);
/* The next time at which an exit must leave, or a wait ends. 0: there is none. */
uint64_t drain_ledger_deadline_ms(const struct drain_ledger *l, uint64_t now_ms);
/* Why the service may still get requests; or NULL. */
const char *drain_ledger_why_skipped(const struct drain_ledger *l, const struct drain_claim *claim);

#endif
