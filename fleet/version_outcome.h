/* The outcome of an apply. The command notes an outcome when it ends. But it may be killed, or
 * end before the hosts do. So the next apply settles the outcome from the records of the hosts.
 *
 * For example, the command is killed after it has written version 5. If a host still refuses
 * version 5, the next apply records it as refused, and a rollback without a number skips it. */
#ifndef DECREE_FLEET_VERSION_OUTCOME_H
#define DECREE_FLEET_VERSION_OUTCOME_H

#include "host_record.h"

enum version_outcome {
    VERSION_UNKNOWN,
    VERSION_ARRIVED,
    VERSION_PARTIAL, /* some hosts have failed, and max_failures has allowed that */
    VERSION_TIMEOUT,
    VERSION_UNUSED, /* none of its hosts has got it */
    VERSION_HELD,
    VERSION_REFUSED,
    VERSION_INTERRUPTED, /* this outcome and the next are for an apply without a write */
    VERSION_FAILED,
    VERSION_RESTARTED, /* only for `decree restart` */
    VERSION_OUTCOMES
};
extern const char *const version_outcome_names[VERSION_OUTCOMES];

/* Returns the outcome with this name, or VERSION_UNKNOWN for any other text. */
enum version_outcome version_outcome_find(const char *name);
/* Returns whether a rollback without a number may choose a version with this outcome. */
bool version_outcome_has_worked(enum version_outcome outcome);

/* Counts the reports of the hosts on the current version. Set `revision`, and leave the rest 0. */
struct outcome_tally {
    int64_t revision; /* the revision at which the version was written */
    size_t n_concerned, n_refusing;
    bool is_used; /* a concerned host has the version */
};

/* Counts a host. Its record may be NULL. changed_at is the revision of the last version for its
 * groups. */
void outcome_tally_add(
    struct outcome_tally *t, const struct host_record *record, int64_t changed_at);
/* Returns the final outcome of the version. outcomes[0] is its noted outcome, and outcomes[1] the
 * outcome of the version before it.
 *
 * A noted outcome of refused, held or partial is final. So is arrived, unless the version before
 * was refused or held and hosts still refuse. Otherwise the hosts decide: the version is refused if
 * any host refuses or holds it, unused if none of its hosts has it, and else arrived. A host that
 * has taken the version and then refuses a later put does not count as refusing. */
enum version_outcome outcome_settle(
    const struct outcome_tally *t, const enum version_outcome outcomes[2]);

#endif
