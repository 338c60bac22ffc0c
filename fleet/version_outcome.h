/* The outcome of an apply. The command notes an outcome when it ends. But it may be killed, or
 * end before the hosts do. So the next apply settles the outcome from the records of the hosts. */
#ifndef DECREE_FLEET_VERSION_OUTCOME_H
#define DECREE_FLEET_VERSION_OUTCOME_H

#include "host_record.h"

enum version_outcome {
    VERSION_UNKNOWN,
    VERSION_ARRIVED,
    VERSION_PARTIAL, /* max_failures has let it pass some failures */
    VERSION_TIMEOUT,
    VERSION_UNUSED, /* none of its hosts has got it */
    VERSION_HELD,
    VERSION_REFUSED,
    VERSION_INTERRUPTED, /* this outcome and the next only for an apply without a write */
    VERSION_FAILED,
    VERSION_RESTARTED, /* only for `decree restart` */
    VERSION_OUTCOMES
};
extern const char *const version_outcome_names[VERSION_OUTCOMES];

/* VERSION_UNKNOWN for any other text. */
enum version_outcome version_outcome_find(const char *name);
/* Whether a bare revert may go to such a version. */
bool version_outcome_has_worked(enum version_outcome outcome);

/* The reports of the hosts on the current version. Begin with the first member. */
struct outcome_tally {
    int64_t revision; /* of the version */
    size_t n_concerned, n_refusing;
    bool is_used; /* a concerned host has the version */
};

/* record may be NULL. changed_at: the revision of the last version for its groups. */
void outcome_tally_add(
    struct outcome_tally *t, const struct host_record *record, int64_t changed_at);
/* outcomes[0] is the noted outcome of the version, and outcomes[1] the outcome of the version
 * before. */
enum version_outcome outcome_settle(
    const struct outcome_tally *t, const enum version_outcome outcomes[2]);

#endif
