/* A plan costs each asked host a render and its checks, so it asks a host only for a reason. */
#include "plan_invitation.h"

enum attendance attendance_of(const struct host_record *record)
{
    if (record == nullptr || !record->is_alive) {
        return ATTENDANCE_SILENT;
    }
    if (record->head.pause.is_set) {
        return ATTENDANCE_PAUSED;
    }
    return record->head.takes_site ? ATTENDANCE_ANSWERS : ATTENDANCE_WITHOUT_SITE;
}

/* Returns whether the host has a service from the store. A host without such a service may not
 * even see the question. */
static bool has_site_service(const struct host_record *record)
{
    host_record_for_each (s, record) {
        if (s->from[0] != '\0') {
            return true;
        }
    }
    return false;
}

/* Returns whether the command has work for the host, although the version does not change it. */
static bool has_work_without_change(const struct plan_terms *terms, const struct plan_host *h)
{
    const struct host_record *record = h->record;

    if (h->groups.n == 0 || record == nullptr || !record->is_alive || !record->head.takes_site) {
        return false;
    }
    if (terms->wants_edits && has_site_service(record)) {
        return true;
    }
    if (terms->retries && texts_have(terms->failed, h->name)) {
        return true;
    }
    return terms->runs_setups && record->head.left_setups.n > 0;
}

static bool is_in_changed_group(const struct plan_terms *terms, const struct plan_host *h)
{
    /* A host that takes no site yet reports no service that reads the values, but it will get
     * them later. */
    const bool ignores_values =
        h->record != nullptr && !h->record->head.takes_site && terms->writes->n > 0;

    return texts_meet(h->groups, ignores_values ? terms->groups : terms->proposed);
}

const char *invitation_lacking_group(const struct plan_terms *terms, struct texts groups)
{
    for (size_t i = 0; i < groups.n; i++) {
        if (texts_have(terms->lacking, groups.items[i])) {
            return groups.items[i];
        }
    }
    return nullptr;
}

enum invitation invitation_of(
    const struct plan_terms *terms, const struct plan_host *h, bool is_asked_for_keys)
{
    if (invitation_lacking_group(terms, h->groups) != nullptr) {
        return attendance_of(h->record) == ATTENDANCE_ANSWERS ? INVITATION_UNABLE
                                                              : INVITATION_ASKED;
    }
    if (is_in_changed_group(terms, h)) {
        return INVITATION_ASKED;
    }
    if (!is_asked_for_keys && has_work_without_change(terms, h)) {
        return INVITATION_ASKED;
    }
    return INVITATION_NONE;
}

/* Returns whether the host was paused while the command was waiting for the lock. The plan still
 * needs an answer from this host. The operator may have paused it to stop the previous apply, and
 * this apply may well have the same change. */
static bool was_paused_meanwhile(const struct host_record *record, int64_t queued_since_ms)
{
    if (queued_since_ms == 0 || record == nullptr) {
        return false;
    }
    return record->head.pause.is_set && record->head.pause.since_ms > queued_since_ms;
}

void invitation_need_group(struct plan_hosts hosts, const char *group, int64_t queued_since_ms)
{
    plan_hosts_for_each (h, hosts) {
        const bool was_running = h->is_awaited || was_paused_meanwhile(h->record, queued_since_ms);

        if (was_running && texts_have(h->groups, group)) {
            h->is_needed = true;
        }
    }
}
