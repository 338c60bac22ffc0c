/* A plan asks each host that reads a changed key. This module decides which further hosts of the
 * site it asks, and which answers it cannot do without. Pure.
 *
 * For example, a version changes a template of the group web. The plan asks web1 and web2, and
 * leaves db1 alone. If web2 was paused before the command began, its answer is not needed. */
#ifndef DECREE_FLEET_PLAN_INVITATION_H
#define DECREE_FLEET_PLAN_INVITATION_H

#include "plan_host.h"
#include "plan_terms.h"

enum [[nodiscard]] invitation {
    INVITATION_NONE, /* the site gives no reason to ask the host */
    INVITATION_ASKED,
    /* The host runs, but cannot test the version, since one of its groups lacks a permission. */
    INVITATION_UNABLE,
};

/* What the plan can expect of an asked host. */
enum [[nodiscard]] attendance {
    ATTENDANCE_ANSWERS,
    ATTENDANCE_SILENT,
    ATTENDANCE_PAUSED,
    ATTENDANCE_WITHOUT_SITE, /* its agent takes no services from the store */
};

/* Only name, groups and record of the host count. is_asked_for_keys says that the host reads a
 * changed key, so that the plan asks it anyway. */
enum invitation invitation_of(
    const struct plan_terms *terms, const struct plan_host *h, bool is_asked_for_keys);
/* `record` may be nullptr. */
enum attendance attendance_of(const struct host_record *record);
/* Returns the first of these groups that lacks a permission, or nullptr. */
const char *invitation_lacking_group(const struct plan_terms *terms, struct texts groups);
/* Sets is_needed for the running hosts of a group that the version concerns. queued_since_ms says
 * when the command began to wait for the lock, in milliseconds since 1970; 0 if it has not
 * waited. */
void invitation_need_group(struct plan_hosts hosts, const char *group, int64_t queued_since_ms);

#endif
