/* Tells the operator why the hosts have stopped a version, and what to do next. */
#include "apply_state.h"
#include "presence.h"
#include "unit_job.h"

static const struct apply_host *failed_canary(const struct apply *a)
{
    host_table_for_each (h, a->turns.all) {
        if (h->turn.state == TURN_FAILED && h->turn.call.role == CALL_CANARY) {
            return h;
        }
    }
    return NULL;
}

static bool starts_units(const struct apply *a, const char *host, const char *service)
{
    const struct plan_host *asked = plan_answers_find(&a->answers, host);

    for (size_t i = 0; asked != NULL && i < asked->answer.n_lines; i++) {
        const struct plan_line *line = &asked->answer.lines[i];

        if (strcmp(line->service, service) == 0) {
            return line->units[PLAN_UNIT_START].n + line->units[PLAN_UNIT_RESTART].n > 0;
        }
    }
    return false;
}

/* A defect of a unit that no file of the service mends. */
enum unit_defect { UNIT_FITS, UNIT_IS_MISSING, UNIT_IS_MASKED, UNIT_CANNOT_RELOAD };

/* A reload may be any command, such as systemctl, so only systemd's words tell the defect. */
static enum unit_defect unit_defect_of(const struct turn_row *failure)
{
    _cleanup_free_ char *said = xasprintf("%s\n%s", failure->reason, failure->output);

    if (strstr(said, UNIT_IS_MISSING_TEXT) != NULL || strstr(said, ".service not found") != NULL) {
        return UNIT_IS_MISSING;
    }
    if (strstr(said, " is masked.") != NULL) {
        return UNIT_IS_MASKED;
    }
    if (strstr(said, "Job type reload is not applicable") != NULL) {
        return UNIT_CANNOT_RELOAD;
    }
    return UNIT_FITS;
}

/* Returns whether to advise --write-first: a reload cannot start a program that has never had
 * its files. */
static bool may_need_files_first(
    const struct apply *a, const struct apply_host *h, const struct turn_row *failure)
{
    const struct host_record *record = fleet_find(&a->store.fleet, h->candidate.host);
    const bool is_new = host_record_service(record, failure->service) == NULL;

    if (unit_defect_of(failure) != UNIT_FITS ||
        starts_units(a, h->candidate.host, failure->service)) {
        return false;
    }
    return apply_host_is_broken(h) || (is_new && failure->state == SERVICE_RELOAD_FAILED);
}

static bool has_waiting_neighbours(const struct apply *a, const struct apply_host *canary)
{
    host_table_for_each (h, a->turns.all) {
        const bool is_waiting = apply_host_changes(h) && h->turn.state == TURN_WAITING;
        const bool is_other = strcmp(h->candidate.groups, canary->candidate.groups) != 0;

        if (is_waiting && is_other && !a->turns.choice.kinds[h->candidate.kind_index].has_passed) {
            return true;
        }
    }
    return false;
}

/* Returns whether the host has failed without any failed command: it was silent, busy or denied,
 * or has left. */
static bool has_no_verdict(const struct apply *a, const char *host)
{
    const struct turn_row *failure = turn_rows_failure(&a->result.turns, host);

    return !service_state_has(failure->state, TRAIT_REFUSAL) && failure->state != SERVICE_DOWN;
}

static void advise_pause(struct apply *a)
{
    apply_say(a, PAUSE_ADVICE, a->record.failed.n == 1 ? a->record.failed.items[0] : "HOST");
}

static void explain_canary(struct apply *a)
{
    const struct apply_host *h = failed_canary(a);
    const struct turn_row *failure = turn_rows_failure(&a->result.turns, h->candidate.host);

    apply_say(a, "A canary has failed. Nothing is written.\n");
    if (a->policy.is_lenient) {
        return;
    }
    if (h->candidate.state == CANDIDATE_LEFT_DOWN) {
        apply_say(a,
            "An earlier apply has left a program down on %s, so no other host gets this version.\n"
            "Start the program there, or apply a version that works there.\n",
            h->candidate.host);
        advise_pause(a);
    } else if (has_no_verdict(a, h->candidate.host)) {
        advise_pause(a);
    } else if (unit_defect_of(failure) == UNIT_IS_MASKED) {
        apply_say(a, "If the unit should run on %s, run systemctl unmask there, and apply again.\n",
            h->candidate.host);
    } else if (unit_defect_of(failure) == UNIT_CANNOT_RELOAD) {
        apply_say(a, "The unit has no ExecReload=, so let the service restart it instead.\n");
    } else if (!a->retries && may_need_files_first(a, h, failure)) {
        apply_say(a, "If the service needs these files to start, add --write-first.\n");
    } else if (failure->state == SERVICE_VERIFY_FAILED && has_waiting_neighbours(a, h)) {
        apply_say(a,
            "If %s needs other hosts to change first, give their services an earlier 'order'.\n",
            h->candidate.host);
    }
}

static bool has_failed_witness(const struct apply *a)
{
    host_table_for_each (h, a->turns.all) {
        if (h->turn.state == TURN_FAILED && h->turn.call.role == CALL_WITNESS) {
            return true;
        }
    }
    return false;
}

static void explain_hosts(struct apply *a)
{
    json_auto_t *names = texts_json(a->record.failed);
    _cleanup_free_ char *hosts = names_brief(names);
    const size_t n = a->record.failed.n;

    apply_say(a, "The version has failed on %s. Nothing is written.\n", hosts);
    if (has_failed_witness(a)) {
        apply_say(a,
            "A witness has no earlier files to keep, so with --max-failures it would go on "
            "failing. Fix the version, and apply again.\n");
        return;
    }
    apply_say(a,
        "Fix the version or the host%s, and apply again. To go on without %s, add --max-failures "
        "%zu.\n",
        n == 1 ? "" : "s", n == 1 ? "this host" : "them", n);
    if (has_no_verdict(a, a->record.failed.items[0])) {
        advise_pause(a);
    }
}

/* Returns the names of the dropped hosts, as a text, which the caller frees. */
static char *name_dropped_hosts(const struct apply *a)
{
    json_auto_t *names = json_array();

    for (size_t i = 0; i < a->answers.n; i++) {
        const struct plan_host *asked = &a->answers.hosts[i];
        const struct apply_host *h = apply_host_named(a, asked->name);

        if (h != NULL ? h->has_dropped_out : asked->is_needed && plan_host_is_absent(asked)) {
            json_array_append_new(names, text_json(asked->name));
        }
    }
    return names_brief(names);
}

static void explain_dropped(struct apply *a)
{
    _cleanup_free_ char *hosts = name_dropped_hosts(a);

    if (a->turns.stop == APPLY_CANARIES_DROPPED) {
        apply_say(a, "Two canaries have dropped out with this version, which may be the cause.");
    } else {
        apply_say(a, "More than half of the hosts of the group %s have dropped out.",
            turnout_find_deserted(&a->turns.turnout)->name);
    }
    apply_say(a,
        " Nothing is written.\nThese hosts have not answered, have stopped or were paused: %s.\n"
        "Start their agents or run decree unpause, and apply again. Hosts that are silent or "
        "paused by "
        "then "
        "do not count, and go untested. To write the version without any test, add "
        "--write-first.\n",
        hosts);
}

static void explain_timeout(struct apply *a)
{
    json_auto_t *names = json_array();
    _cleanup_free_ char *hosts = NULL;

    host_table_for_each (h, a->turns.all) {
        if (apply_host_changes(h) && h->turn.state == TURN_WAITING) {
            json_array_append_new(names, text_json(h->candidate.host));
        }
    }
    hosts = names_brief(names);
    apply_say(a,
        "--wait-timeout has passed before the turn of %s. "
        "Nothing is written.\nApply again with a longer --wait-timeout, or without it.\n",
        hosts);
}

void apply_explain_stop(struct apply *a)
{
    switch (a->turns.stop) {
    case APPLY_CANARY_FAILED:
        explain_canary(a);
        break;
    case APPLY_HOSTS_FAILED:
        explain_hosts(a);
        break;
    case APPLY_GATE_FAILED:
        apply_say(a, "The gate has said no. Nothing is written.\n");
        break;
    case APPLY_LOGIN_FAILED:
        apply_say(a,
            "This version would lock you out of SSH. Nothing is written.\n"
            "Fix it, and apply again. If your login is meant to end, add --write-first.\n"
            "To move sshd to another port, apply both ports, change ~/.ssh/config, and then\n"
            "remove the old port in a second apply.\n");
        break;
    case APPLY_HOSTS_DROPPED:
    case APPLY_CANARIES_DROPPED:
        explain_dropped(a);
        break;
    case APPLY_OUT_OF_TIME:
        explain_timeout(a);
        break;
    case APPLY_LACKS_FIRST:
        apply_say(a, "--strict needs such a host. Nothing is written.\n");
        break;
    default:
        decree_assert(a->turns.stop == APPLY_HOST_SKIPPED);
        apply_say(a, "With --strict, each host must pass. Nothing is written.\n");
    }
}
