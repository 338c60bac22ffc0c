/* A record does not say which version a host refuses. But if a service knows the version and still
 * has older files, it has not got the version. */
#include "version_outcome.h"

const char *const version_outcome_names[VERSION_OUTCOMES] = {"unknown", "arrived", "partial",
    "timeout", "unused", "held", "refused", "interrupted", "failed", "restarted"};

enum version_outcome version_outcome_find(const char *name)
{
    const int i = names_find(version_outcome_names, VERSION_OUTCOMES, name);

    return i >= 0 ? (enum version_outcome)i : VERSION_UNKNOWN;
}

/* VERSION_UNKNOWN counts as working. A version keeps this outcome only if the next apply has not
 * settled it. */
bool version_outcome_has_worked(enum version_outcome outcome)
{
    return outcome <= VERSION_TIMEOUT;
}

static bool is_refusing(const struct service_line *s, int64_t changed_at)
{
    const enum host_state state = service_state_coarse(s->state);

    if (state != HOST_REFUSED && state != HOST_HELD) {
        return false;
    }
    /* A host with a defect, or without any files so far, is broken. This says nothing about the
     * version. */
    if (s->reason.is_host_defect || s->rendered_revision == 0) {
        return false;
    }
    return s->rendered_revision < changed_at && s->revision >= changed_at;
}

void outcome_tally_add(
    struct outcome_tally *t, const struct host_record *record, int64_t changed_at)
{
    const bool is_concerned = changed_at >= t->revision;
    bool has_version = true, refuses = false;

    t->n_concerned += is_concerned;
    if (record == NULL || record->head.site_revision < changed_at) {
        return;
    }
    /* Skip the parsing of its lines, which could not change the tally. */
    if (host_record_is_ok(record) && (t->is_used || !is_concerned)) {
        return;
    }
    host_record_for_each (s, record) {
        if (s->from[0] != '\0') {
            has_version = has_version && s->rendered_revision >= changed_at;
            refuses = refuses || is_refusing(s, changed_at);
        }
    }
    t->is_used = t->is_used || (is_concerned && has_version);
    t->n_refusing += refuses;
}

static bool is_refusal(enum version_outcome outcome)
{
    return outcome == VERSION_REFUSED || outcome == VERSION_HELD;
}

enum version_outcome outcome_settle(
    const struct outcome_tally *t, const enum version_outcome outcomes[2])
{
    const enum version_outcome noted = outcomes[0];

    /* A noted failure is final. A put may have fixed the hosts since, but the version still has
     * its fault. */
    if (is_refusal(noted) || noted == VERSION_PARTIAL) {
        return noted;
    }
    /* The version's own change has arrived. But if hosts still refuse and the version before was
     * refused, this version still contains the fault. */
    if (noted == VERSION_ARRIVED) {
        return is_refusal(outcomes[1]) && t->n_refusing > 0 ? VERSION_REFUSED : noted;
    }
    if (t->n_refusing > 0) {
        return VERSION_REFUSED;
    }
    return t->n_concerned == 0 || t->is_used ? VERSION_ARRIVED : VERSION_UNUSED;
}
