/* A host that joins or returns during an apply must confirm the version too. It has missed the
 * plan, so the version and the answers of the other hosts tell which of its services change. Pure.
 *
 * For example, web3 boots while the canary bakes. Its record says that its nginx reads a changed
 * key, so it gets a call for nginx in a last wave, at the pace that web1 has reported. */
#ifndef DECREE_FLEET_NEWCOMERS_H
#define DECREE_FLEET_NEWCOMERS_H

#include "host_roll.h"

/* All is borrowed, and must outlive the roll. */
struct newcomer_terms {
    struct plan_hosts asked;
    const struct tree *writes; /* the keys that the version changes */
    /* Returns the new, changed and removed services of a group, in the arena. */
    struct texts (*redefined)(const void *data, const char *group, struct arena *memory);
    const void *data;
};

/* Returns whether the host has taken no part so far, or has left, so that the command must look
 * whether it runs now. */
bool newcomer_is_expected(const struct host_roll *roll, const char *name);
/* Returns whether hosts were absent in the plan, and no other host changes. The coordinator looks
 * for returned hosts only after a wave, so the command must then look for them itself. */
bool newcomers_would_be_missed(const struct host_roll *roll);
/* Returns whether a host that was absent in the plan runs now. */
bool newcomer_has_returned(const struct host_roll *roll, const struct host_record *now);
/* Hands an expected host to the coordinator, if its present record shows that it can test the
 * version. Pointers to entries become invalid. */
void newcomer_admit(
    struct host_roll *roll, const struct newcomer_terms *terms, const struct roll_facts *f);

#endif
