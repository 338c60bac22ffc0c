/* Both records are JSON objects. A stolen host may write any bytes as its answer. */
#include "host_call.h"

#include "plan_keys.h"
#include "site_keys.h"

const char *const call_result_names[CALL_RESULTS] = {
    "claimed", "passed", "refused", "unfit", "back", "outdated", "recovered"};

static const char *const role_names[CALL_ROLES] = {"canary", "follower", "witness"};
static const char *const parting_names[CALL_PARTINGS] = {"", "untouched", "passed", "unproven"};
static const char *const restart_names[CALL_RESTARTS] = {"", "not-done", "done"};

/* ---- calls ---- */

char *host_call_key(struct texts groups, const char *host)
{
    const char *first;

    decree_assert(groups.n > 0);
    first = groups.items[0];
    for (size_t i = 1; i < groups.n; i++) {
        first = strcmp(groups.items[i], first) < 0 ? groups.items[i] : first;
    }
    return xasprintf(SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_CALL "%s", first, host);
}

struct host_call host_call_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = json_of_text(text);
    const json_t *baseline = json_object_get(json, "baseline");
    const int role = names_find(role_names, CALL_ROLES, field_text(a, json, "role"));

    return (struct host_call){.plan = field_count(json, "plan"),
        .host = field_text(a, json, "host"),
        .has_site = field_flag(json, "site"),
        .is_revert = field_flag(json, "revert"),
        .reverts_to = field_count(json, "reverts_to"),
        .reverts_until = field_count(json, "reverts_until"),
        .runs_left_setups = field_flag(json, "setups"),
        .repairs = field_flag(json, "repair"),
        .is_restart = field_flag(json, "restart"),
        .has_bakes = field_flag(json, "bakes"),
        .marks = field_text(a, json, "secrets"),
        .seal_key = field_bytes(a, json, "seal_key"),
        .role = role >= 0 ? (enum call_role)role : CALL_CANARY,
        .turn = field_count(json, "turn"),
        .services = field_texts(a, json, "services"),
        .insists = field_flag(json, "insists"),
        .has_baseline = baseline != NULL,
        .baseline = host_health_read(a, baseline),
        .doubted = field_texts(a, json, "doubted"),
        .tested_revision = field_count(json, "tested"),
        .back = {field_count(json, "back_wave"), field_count(json, "back_ms")},
        .round = field_count(json, "round"),
        .is_called_off = field_flag(json, "called_off")};
}

char *host_call_format(const struct host_call *call)
{
    json_t *json = json_pack("{s:I, s:o, s:s, s:o}", "plan", (json_int_t)call->plan, "host",
        text_json(call->host), "role", role_names[call->role], "seal_key",
        bytes_json(call->seal_key));

    field_set_flag(json, "site", call->has_site);
    field_set_flag(json, "revert", call->is_revert);
    field_set_count(json, "reverts_to", call->reverts_to);
    field_set_count(json, "reverts_until", call->reverts_until);
    field_set_flag(json, "setups", call->runs_left_setups);
    field_set_flag(json, "repair", call->repairs);
    field_set_flag(json, "restart", call->is_restart);
    field_set_flag(json, "bakes", call->has_bakes);
    field_set_text(json, "secrets", call->marks);
    field_set_count(json, "turn", call->turn);
    field_set_texts(json, "services", call->services);
    field_set_flag(json, "insists", call->insists);
    if (call->has_baseline) {
        json_t *baseline = json_object();

        host_health_write(&call->baseline, baseline);
        (void)json_object_set_new(json, "baseline", baseline);
    }
    field_set_texts(json, "doubted", call->doubted);
    field_set_count(json, "tested", call->tested_revision);
    field_set_count(json, "back_wave", call->back.wave);
    field_set_count(json, "back_ms", call->back.ms);
    field_set_count(json, "round", call->round);
    field_set_flag(json, "called_off", call->is_called_off);
    return json_take_text(json);
}

/* ---- answers ---- */

static struct call_gaps read_gaps(struct arena *a, const json_t *json, const char *name)
{
    _cleanup_free_ char *why = xasprintf("why_%s", name);
    struct call_gaps g = {field_texts(a, json, name), field_texts(a, json, why),
        field_texts(a, json, "closed_gaps"), field_texts(a, json, "stopped_units")};
    const size_t n = MIN(g.services.n, g.reasons.n);

    g.services.n = g.reasons.n = MIN(n, (size_t)CALL_GAPS_MAX);
    g.stopped_units.n = MIN(g.stopped_units.n, (size_t)CALL_GAPS_MAX);
    return g;
}

struct call_answer call_answer_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = json_of_text(text);
    const int result = names_find(call_result_names, CALL_RESULTS, field_text(a, json, "result"));
    const int parting = names_find(parting_names, CALL_PARTINGS, field_text(a, json, "parting"));
    const int restart = names_find(restart_names, CALL_RESTARTS, field_text(a, json, "restart"));

    return (struct call_answer){.plan = field_count(json, "plan"),
        .turn = field_count(json, "turn"),
        .round = field_count(json, "round"),
        .result = result >= 0 ? (enum call_result)result : CALL_REFUSED,
        .parting = parting >= 0 ? (enum call_parting)parting : PARTING_UNPROVEN,
        .restart = restart >= 0 ? (enum call_restart)restart : RESTART_UNKNOWN,
        .revision = field_count(json, "revision"),
        .service = field_text(a, json, "service"),
        .state = service_state_find(field_text(a, json, "state")),
        .reason = reason_read(a, json, "note"),
        .is_unhealthy = field_flag(json, "unhealthy"),
        .is_busy = field_flag(json, "busy"),
        .works_again = field_flag(json, "works_again"),
        .stays_down = field_flag(json, "stays_down"),
        .setups = field_texts(a, json, "setups"),
        .unproven = read_gaps(a, json, "unproven"),
        .undrained = read_gaps(a, json, "undrained"),
        .wait = {.host = field_text(a, json, "waits_for"),
            .drain_ms = field_count(json, "drain_ms"),
            .url = field_text(a, json, "waits_for_url")},
        .recovered = field_texts(a, json, "recovered"),
        .output = field_bytes(a, json, "output")};
}

char *call_answer_format(const struct call_answer *answer)
{
    json_t *json = json_pack("{s:I, s:I, s:s}", "plan", (json_int_t)answer->plan, "turn",
        (json_int_t)answer->turn, "result", call_result_names[answer->result]);

    field_set_count(json, "round", answer->round);
    field_set_count(json, "revision", answer->revision);
    field_set_texts(json, "setups", answer->setups);
    field_set_texts(json, "unproven", answer->unproven.services);
    field_set_texts(json, "why_unproven", answer->unproven.reasons);
    field_set_texts(json, "closed_gaps", answer->unproven.closed);
    field_set_texts(json, "stopped_units", answer->unproven.stopped_units);
    field_set_texts(json, "undrained", answer->undrained.services);
    field_set_texts(json, "why_undrained", answer->undrained.reasons);
    field_set_text(json, "waits_for", answer->wait.host);
    field_set_count(json, "drain_ms", answer->wait.drain_ms);
    field_set_text(json, "waits_for_url", answer->wait.url);
    if (answer->result > CALL_PASSED) {
        field_set_text(json, "parting", parting_names[answer->parting]);
        field_set_text(json, "restart", restart_names[answer->restart]);
        field_set_flag(json, "unhealthy", answer->is_unhealthy);
        field_set_flag(json, "busy", answer->is_busy);
        field_set_flag(json, "works_again", answer->works_again);
        field_set_flag(json, "stays_down", answer->stays_down);
        field_set_texts(json, "recovered", answer->recovered);
        field_set_text(json, "service", answer->service);
        field_set_text(json, "state", service_state_name(answer->state));
        (void)json_object_set_new(json, "output", bytes_json(answer->output));
        reason_write(&answer->reason, json, "note");
    }
    return json_take_text(json);
}
