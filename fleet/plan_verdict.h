/* Decides whether the answers of the hosts let a plan pass. Pure.
 *
 * A host that refuses the version stops it. So does a running host that has not answered, or that
 * could not render the new files, since the plan then says nothing about that host.
 *
 * There is one excuse: the live version does not work on the host either. For example, the check
 * fails on web3 with the new files and also with the present files, and passes on web1. Then web3
 * is called broken, and the plan passes. A rollback needs only that no healthy host refuses it. */
#ifndef DECREE_FLEET_PLAN_VERDICT_H
#define DECREE_FLEET_PLAN_VERDICT_H

#include "plan_host.h"
#include "plan_terms.h"

/* Why a host stops the plan. The most serious reason comes first. */
enum [[nodiscard]] objection {
    OBJECTION_REFUSED,
    OBJECTION_NO_ANSWER,
    OBJECTION_UNCHECKED,
    /* Its group needs a new permission, and the user has not agreed to grant it for the plan. */
    OBJECTION_NO_PERMISSION,
    OBJECTION_STRICT,
    OBJECTION_NONE,
};

/* Changes the result of a refusing line to PLAN_BROKEN if the host is at fault. Returns the most
 * serious objection of all hosts, so OBJECTION_NONE means that the plan has passed. */
enum objection plan_verdict_weigh(const struct plan_terms *terms, struct plan_hosts hosts);
/* Returns the most serious objection of this host. Call it after plan_verdict_weigh. */
enum objection plan_verdict_on_host(const struct plan_terms *terms, const struct plan_host *h);

#endif
