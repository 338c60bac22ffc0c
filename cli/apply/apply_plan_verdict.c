/* Decides whether the answers of the hosts let a plan pass.
 *
 * A host that refuses the version stops it. So does a running host that has not answered, or that
 * could not render the new files, since the plan then says nothing about that host.
 *
 * There is one excuse: the live version does not work on the host either. For example, the check
 * fails on web3 with the new files and also with the present files, and passes on web1. Then web3
 * is called broken, and the plan passes. A rollback needs only that no healthy host refuses it. */
#include "apply_state.h"
#include "presence.h"
#include "verdict.h"

/* Why a host stops the plan. The first reason of a host counts. */
enum objection {
    OBJECTION_REFUSED,
    OBJECTION_NO_ANSWER,
    OBJECTION_UNCHECKED,
    /* Its group needs a new permission, and the user has not agreed to grant it for the plan. */
    OBJECTION_NO_PERMISSION,
    OBJECTION_STRICT,
    OBJECTION_NONE,
};

/* ---- excuses ---- */

/* Returns the services that have passed on some host, as {SERVICE: true}. The caller owns the
 * result. */
static json_t *list_passed(const struct plan_answers *answers)
{
    json_t *passed = json_object();

    for (size_t h = 0; h < answers->n; h++) {
        for (size_t i = 0; i < answers->hosts[h].answer.n_lines; i++) {
            const struct plan_line *line = &answers->hosts[h].answer.lines[i];
            const bool is_only_drift =
                line->is_edit || (line->n_drift > 0 && line->canary.group == NULL);

            field_set_flag(
                passed, line->service, plan_result_agrees(line->result) && !is_only_drift);
        }
    }
    return passed;
}

/* Returns whether the service fails on this host without the new version too. `before` is its
 * line in the record of the host, or NULL. */
static bool has_failed_before(
    const struct apply *a, const struct plan_line *line, const struct service_line *before)
{
    if (line->control == PLAN_CONTROL_FAILED) {
        return true;
    }
    if (before == NULL || service_state_coarse(before->state) != HOST_REFUSED) {
        return false;
    }
    if (a->policy.is_lenient) {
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

static bool has_accepted_statement(const struct apply *a, const struct plan_host *h)
{
    const struct texts groups = snapshot_groups_of(&a->store, h->name);

    if (h->answer.number == 0 || (h->answer.n_lines > 0 && is_refusal_of_pin(h->answer.lines))) {
        return false;
    }
    for (size_t i = 0; i < groups.n; i++) {
        if (apply_proposes(a, site_find_group(&a->change.site, groups.items[i]))) {
            return true;
        }
    }
    return a->proposal.bundles.n == 0;
}

/* Returns whether some pinned host has accepted the signature. Before the first signature no
 * host has a pin, so any host counts. */
static bool is_signature_accepted(const struct apply *a)
{
    for (size_t i = 0; i < a->answers.n && a->change.signing.is_on; i++) {
        const struct host_record *host = fleet_find(&a->store.fleet, a->answers.hosts[i].name);

        if (host == NULL || !has_accepted_statement(a, &a->answers.hosts[i])) {
            continue;
        }
        if (host->head.pin != PIN_UNPINNED || !a->store.is_signed) {
            return true;
        }
    }
    return false;
}

/* Decides which refusals are the fault of a broken host. Each host knows only itself, so only
 * the command, which has all answers, can tell a broken host from a bad version. */
static void correct_results(struct apply *a)
{
    json_auto_t *passed = list_passed(&a->answers);
    const bool excuses_pins = is_signature_accepted(a);

    for (struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        const struct host_record *record = fleet_find(&a->store.fleet, h->name);

        for (size_t i = 0; i < h->answer.n_lines; i++) {
            struct plan_line *line = &h->answer.lines[i];
            const struct service_line *before =
                host_record_service_if_troubled(record, line->service);
            const bool is_excused = a->policy.is_lenient || field_flag(passed, line->service);
            const bool checks_names = !a->policy.is_lenient && !a->options.skips_checks;

            if (is_refusal_of_pin(line)) {
                line->result = excuses_pins && line->control == PLAN_CONTROL_FAILED ? PLAN_BROKEN
                                                                                    : PLAN_REFUSED;
            } else if (line->is_undecided && !field_flag(passed, line->service)) {
                line->result = PLAN_NOT_CHECKED;
                line->reason.cause = "the check reads none of the changed files, and fails with "
                                     "the present files. It decides after they are replaced";
            } else if (line->result == PLAN_REFUSED && is_excused &&
                has_failed_before(a, line, before)) {
                line->result = PLAN_BROKEN;
            } else if (checks_names &&
                verdict_blames_left_out(&a->change.writes, before, &line->reason)) {
                line->result = PLAN_REFUSED;
            }
        }
    }
}

/* ---- objections ---- */

bool apply_needs_answers(const struct apply *a)
{
    return !a->policy.is_lenient && !a->options.writes_first && a->options.restarted == NULL;
}

static bool lacks_permission(const struct apply *a, const struct plan_host *h)
{
    const struct texts groups = snapshot_groups_of(&a->store, h->name);

    for (size_t i = 0; i < groups.n; i++) {
        if (site_find_group(&a->change.site, groups.items[i]) != NULL &&
            apply_awaits_grant(a, groups.items[i])) {
            return true;
        }
    }
    return false;
}

/* Returns whether the plan may pass without a check of this service. A local service is no part
 * of the version. A service without its permission, or without any files so far, does not work
 * with the live version either. */
static bool may_go_unchecked(const struct apply *a, const char *host, const char *service)
{
    const struct service_line *s = host_record_service(fleet_find(&a->store.fleet, host), service);

    if (s == NULL) {
        return false;
    }
    return s->from[0] == '\0' || s->state == SERVICE_DENIED || s->rendered_revision == 0;
}

static enum objection objection_to_unchecked(
    const struct apply *a, const struct plan_host *h, const struct plan_line *line)
{
    const struct host_record *record = fleet_find(&a->store.fleet, h->name);

    if (line->canary.group != NULL || record == NULL || !record->head.takes_site) {
        return OBJECTION_NONE; /* its turn tests it, or it takes no version at all */
    }
    if (lacks_permission(a, h)) {
        /* An apply stops later, at its question, with the advice to add --yes. */
        return a->policy.writes ? OBJECTION_NONE : OBJECTION_NO_PERMISSION;
    }
    if (!h->is_needed || may_go_unchecked(a, h->name, line->service)) {
        return OBJECTION_NONE;
    }
    return OBJECTION_UNCHECKED;
}

static enum objection objection_to_gap(
    const struct apply *a, const struct plan_host *h, const struct plan_line *line)
{
    /* No host is asked if a secret would leak. The apply then stops, and names --yes. */
    if (!apply_needs_answers(a) || apply_would_leak(a)) {
        return OBJECTION_NONE;
    }
    if (line->result == PLAN_NO_ANSWER && h->is_needed) {
        return OBJECTION_NO_ANSWER;
    }
    return line->result == PLAN_NOT_CHECKED ? objection_to_unchecked(a, h, line) : OBJECTION_NONE;
}

static enum objection objection_of_line(
    const struct apply *a, const struct plan_host *h, const struct plan_line *line)
{
    const bool has_files = line->canary.group != NULL || line->is_compared;
    enum objection objection;

    /* --no-plan ignores each refusal, unless the host could not even render its files. No turn
     * would test such a host. */
    if (plan_result_agrees(line->result) || (a->options.skips_checks && has_files)) {
        return OBJECTION_NONE;
    }
    if (line->result == PLAN_REFUSED) {
        return OBJECTION_REFUSED;
    }
    objection = objection_to_gap(a, h, line);
    return objection == OBJECTION_NONE && a->options.is_strict ? OBJECTION_STRICT : objection;
}

static enum objection objection_of(const struct apply *a, const struct plan_host *h)
{
    enum objection first = OBJECTION_NONE;

    for (size_t i = 0; i < h->answer.n_lines; i++) {
        first = MIN(first, objection_of_line(a, h, &h->answer.lines[i]));
    }
    return first;
}

bool apply_weigh_answers(struct apply *a)
{
    correct_results(a);
    for (size_t i = 0; i < a->answers.n; i++) {
        if (objection_of(a, &a->answers.hosts[i]) != OBJECTION_NONE) {
            return false;
        }
    }
    return true;
}

/* ---- words ---- */

static void explain(struct apply *a, enum objection objection, const json_t *names)
{
    _cleanup_free_ char *hosts = names_brief(names);
    const size_t n = json_array_size(names);
    const char *ending = n == 1 ? "" : "s", *to_pause = n == 1 ? hosts : "HOST";

    switch (objection) {
    case OBJECTION_REFUSED:
        apply_say(a, "The plan has failed on %zu host%s. Nothing is written.\n", n, ending);
        break;
    case OBJECTION_NO_ANSWER:
        apply_say(a, "The plan has no answer from %s. Nothing is written.\n" PAUSE_ADVICE, hosts,
            to_pause);
        break;
    case OBJECTION_UNCHECKED:
        apply_say(a, "The version could not be checked on %s. Nothing is written.\n" PAUSE_ADVICE,
            hosts, to_pause);
        break;
    case OBJECTION_NO_PERMISSION:
        apply_say(a,
            "The version could not be checked on %s. To let the hosts read the new keys for the "
            "time of the plan, add --yes.\n",
            hosts);
        break;
    default:
        apply_say(a,
            "--strict needs all hosts, but %zu host%s cannot take part. Nothing is written.\n", n,
            ending);
    }
}

/* Only the most serious objection gets a sentence, since the printed table shows all of them. */
void apply_explain_plan(struct apply *a)
{
    for (enum objection objection = 0; objection < OBJECTION_NONE; objection++) {
        json_auto_t *names = json_array();

        for (size_t i = 0; i < a->answers.n; i++) {
            if (objection_of(a, &a->answers.hosts[i]) == objection) {
                json_array_append_new(names, text_json(a->answers.hosts[i].name));
            }
        }
        if (json_array_size(names) > 0) {
            explain(a, objection, names);
            return;
        }
    }
}
