/* Each host knows only itself, so only the command, which has all answers, can tell a broken host
 * from a bad version. */
#include "plan_verdict.h"

#include "name_set.h"
#include "verdict.h"

/* ---- excuses ---- */

/* Returns the services that have passed on some host. The caller frees the set. */
static struct name_set list_passed(struct plan_hosts hosts)
{
    struct name_set passed = {};

    plan_hosts_for_each (h, hosts) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            const struct plan_line *line = &h->answer.lines[i];
            const bool is_only_drift =
                line->is_edit || (line->n_drift > 0 && line->canary.group == nullptr);

            if (plan_result_agrees(line->result) && !is_only_drift) {
                name_set_add(&passed, line->service);
            }
        }
    }
    return passed;
}

/* Returns whether the service fails on this host without the new version too. `before` is its
 * line in the record of the host, or nullptr. */
static bool has_failed_before(
    const struct plan_terms *terms, const struct plan_line *line, const struct service_line *before)
{
    if (line->control == PLAN_CONTROL_FAILED) {
        return true;
    }
    if (before == nullptr || service_state_coarse(before->state) != HOST_REFUSED) {
        return false;
    }
    if (terms->is_rollback) {
        return true;
    }
    return before->rendered_revision == 0;
}

/* Returns whether the host's pin has rejected the signature. `control` says whether the same test
 * passes with the live version. The pin's refusal is the only line with a `control` and without a
 * service. */
static bool is_refusal_of_pin(const struct plan_line *line)
{
    return line->service[0] == '\0' && line->result == PLAN_REFUSED &&
        line->control != PLAN_CONTROL_NONE;
}

static bool has_accepted_statement(const struct plan_terms *terms, const struct plan_host *h)
{
    if (h->answer.number == 0 || (h->answer.n_lines > 0 && is_refusal_of_pin(h->answer.lines))) {
        return false;
    }
    return texts_meet(h->groups, terms->proposed) || !terms->has_bundles;
}

/* Returns whether some pinned host has accepted the signature. Before the first signature no
 * host has a pin, so any host counts. */
static bool is_signature_accepted(const struct plan_terms *terms, struct plan_hosts hosts)
{
    if (!terms->is_signed) {
        return false;
    }
    plan_hosts_for_each (h, hosts) {
        if (h->record == nullptr || !has_accepted_statement(terms, h)) {
            continue;
        }
        if (h->record->head.pin != PIN_UNPINNED || !terms->was_signed) {
            return true;
        }
    }
    return false;
}

static void correct_line(const struct plan_terms *terms, const struct plan_host *h,
    struct plan_line *line, bool has_passed_elsewhere)
{
    const struct service_line *before = host_record_service_if_troubled(h->record, line->service);
    const bool may_be_excused = terms->is_rollback || has_passed_elsewhere;
    const bool checks_names = !terms->is_rollback && !terms->skips_checks;

    if (line->is_undecided && !has_passed_elsewhere) {
        line->result = PLAN_NOT_CHECKED;
        line->reason.cause = "the check reads none of the changed files, and fails with "
                             "the present files. It decides after they are replaced";
    } else if (line->result == PLAN_REFUSED && may_be_excused &&
        has_failed_before(terms, line, before)) {
        line->result = PLAN_BROKEN;
    } else if (checks_names && verdict_blames_left_out(terms->writes, before, &line->reason)) {
        line->result = PLAN_REFUSED;
    }
}

static void correct_results(const struct plan_terms *terms, struct plan_hosts hosts)
{
    _cleanup_name_set_ struct name_set passed = list_passed(hosts);
    const bool excuses_pins = is_signature_accepted(terms, hosts);

    plan_hosts_for_each (h, hosts) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            struct plan_line *line = &h->answer.lines[i];

            if (!is_refusal_of_pin(line)) {
                correct_line(terms, h, line, name_set_has(&passed, line->service));
            } else if (excuses_pins && line->control == PLAN_CONTROL_FAILED) {
                line->result = PLAN_BROKEN;
            }
        }
    }
}

/* ---- objections ---- */

/* Returns whether the plan may pass without a check of this service. A local service is no part
 * of the version. A service without its permission, or without any files so far, does not work
 * with the live version either. */
static bool may_go_unchecked(const struct host_record *record, const char *service)
{
    const struct service_line *s = host_record_service(record, service);

    if (s == nullptr) {
        return false;
    }
    return s->from[0] == '\0' || s->state == SERVICE_DENIED || s->rendered_revision == 0;
}

static enum objection objection_to_unchecked(
    const struct plan_terms *terms, const struct plan_host *h, const struct plan_line *line)
{
    if (line->canary.group != nullptr || h->record == nullptr || !h->record->head.takes_site) {
        return OBJECTION_NONE; /* its turn tests it, or it takes no version at all */
    }
    if (texts_meet(h->groups, terms->lacking)) {
        /* An apply stops later, at its question, with the advice to add --yes. */
        return terms->stores_version ? OBJECTION_NONE : OBJECTION_NO_PERMISSION;
    }
    if (!h->is_needed || may_go_unchecked(h->record, line->service)) {
        return OBJECTION_NONE;
    }
    return OBJECTION_UNCHECKED;
}

static enum objection objection_to_gap(
    const struct plan_terms *terms, const struct plan_host *h, const struct plan_line *line)
{
    /* No host is asked if a secret would leak. The apply then stops, and names --yes. */
    if (!terms->needs_answers || terms->would_leak) {
        return OBJECTION_NONE;
    }
    if (line->result == PLAN_NO_ANSWER && h->is_needed) {
        return OBJECTION_NO_ANSWER;
    }
    if (line->result == PLAN_NOT_CHECKED) {
        return objection_to_unchecked(terms, h, line);
    }
    return OBJECTION_NONE;
}

static enum objection objection_of_line(
    const struct plan_terms *terms, const struct plan_host *h, const struct plan_line *line)
{
    const bool has_files = line->canary.group != nullptr || line->is_compared;
    enum objection objection;

    /* --no-plan ignores each refusal, unless the host could not even render its files. No turn
     * would test such a host. */
    if (plan_result_agrees(line->result) || (terms->skips_checks && has_files)) {
        return OBJECTION_NONE;
    }
    if (line->result == PLAN_REFUSED) {
        return OBJECTION_REFUSED;
    }
    objection = objection_to_gap(terms, h, line);
    return objection == OBJECTION_NONE && terms->is_strict ? OBJECTION_STRICT : objection;
}

enum objection plan_verdict_on_host(const struct plan_terms *terms, const struct plan_host *h)
{
    enum objection first = OBJECTION_NONE;

    for (size_t i = 0; i < h->answer.n_lines; i++) {
        first = MIN(first, objection_of_line(terms, h, &h->answer.lines[i]));
    }
    return first;
}

enum objection plan_verdict_weigh(const struct plan_terms *terms, struct plan_hosts hosts)
{
    enum objection first = OBJECTION_NONE;

    correct_results(terms, hosts);
    plan_hosts_for_each (h, hosts) {
        first = MIN(first, plan_verdict_on_host(terms, h));
    }
    return first;
}
