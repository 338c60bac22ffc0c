/* A stolen host may write any bytes into a status, so its texts have a limit. */
#include "reboot_record.h"

#include <stdcountof.h>

#include "macros.h"

constexpr size_t TEXT_BYTES_MAX = (size_t)8 * 1024;

static const char *const phase_names[] = {[REBOOT_NONE] = "",
    [REBOOT_QUEUED] = "queued",
    [REBOOT_CHECKING] = "checking",
    [REBOOT_LEAVING] = "draining",
    [REBOOT_DOWN] = "rebooting",
    [REBOOT_BOOTING] = "booted",
    [REBOOT_RETURNING] = "verifying",
    [REBOOT_RELEASING] = "unlocking",
    [REBOOT_ENDED] = "ended"};
static_assert(countof(phase_names) == REBOOT_PHASES);

static const char *const result_names[] = {[REBOOT_OPEN] = "",
    [REBOOT_DONE] = "rebooted",
    [REBOOT_NOT_REQUIRED] = "not required",
    [REBOOT_REFUSED] = "refused",
    [REBOOT_CANCELED] = "canceled",
    [REBOOT_OVERRULED] = "released"};
static_assert(countof(result_names) == REBOOT_RESULTS);

static const char *const verdict_names[] = {[REBOOT_WAITS] = "waits",
    [REBOOT_YIELDS] = "yields",
    [REBOOT_PASSES] = "passes",
    [REBOOT_FAILS] = "fails"};

static const char *read_text(struct arena *a, const json_t *json, const char *name)
{
    const char *text = field_text(a, json, name);

    return strlen(text) <= TEXT_BYTES_MAX ? text : "(too long)";
}

/* Returns the index of the field's text among the names, or 0. */
static unsigned read_name(const json_t *json, const char *field, const char *const *names, size_t n)
{
    const char *text = json_string_value(json_object_get(json, field));

    return text != nullptr ? (unsigned)MAX(names_find(names, n, text), 0) : 0;
}

/* ---- orders ---- */

struct reboot_order reboot_order_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = json_of_text(text);

    return (struct reboot_order){.since_ms = field_count(json, "since_ms"),
        .by = read_text(a, json, "by"),
        .reason = read_text(a, json, "reason"),
        .if_required = field_flag(json, "if_required"),
        .even_if_last = field_flag(json, "even_if_last"),
        .lone_groups = field_texts(a, json, "lone_groups")};
}

char *reboot_order_format(const struct reboot_order *order)
{
    json_t *json = json_object();

    field_set_count(json, "since_ms", order->since_ms);
    field_set_text(json, "by", order->by);
    field_set_text(json, "reason", order->reason);
    field_set_flag(json, "if_required", order->if_required);
    field_set_flag(json, "even_if_last", order->even_if_last);
    field_set_texts(json, "lone_groups", order->lone_groups);
    return json_take_text(json);
}

/* ---- the status ---- */

struct reboot_status reboot_status_read(struct arena *a, const json_t *json)
{
    const json_t *order = json_object_get(json, "order");

    return (struct reboot_status){.order_ms = field_count(order, "since_ms"),
        .by = read_text(a, order, "by"),
        .reason = read_text(a, order, "reason"),
        .phase = read_name(json, "phase", phase_names, REBOOT_PHASES),
        .result = read_name(json, "result", result_names, REBOOT_RESULTS),
        .since_ms = field_count(json, "since_ms"),
        .has_failed = field_flag(json, "failed"),
        .detail = read_text(a, json, "detail"),
        .gap = read_text(a, json, "untested")};
}

/* Both times have the name "since_ms", which a summary leaves out (host_summary.c). The status page
 * shows "state". */
json_t *reboot_status_json(const struct reboot_status *status)
{
    json_t *order = json_object(), *json = json_pack("{s:o}", "order", order);

    field_set_count(order, "since_ms", status->order_ms);
    field_set_text(order, "by", status->by);
    field_set_text(order, "reason", status->reason);
    field_set_text(json, "state", reboot_status_word(status));
    field_set_text(json, "phase", phase_names[status->phase]);
    field_set_text(json, "result", result_names[status->result]);
    field_set_count(json, "since_ms", status->since_ms);
    field_set_flag(json, "failed", status->has_failed);
    field_set_text(json, "detail", status->detail);
    field_set_text(json, "untested", status->gap);
    return json;
}

void reboot_status_write(const struct reboot_status *status, json_t *object, const char *name)
{
    if (status->phase != REBOOT_NONE) {
        (void)json_object_set_new(object, name, reboot_status_json(status));
    }
}

bool reboot_is_under_way(const struct reboot_status *status)
{
    return status->phase != REBOOT_NONE && status->phase != REBOOT_ENDED;
}

bool reboot_awaits_pass(const struct reboot_status *status)
{
    return status->phase >= REBOOT_DOWN && status->phase <= REBOOT_RETURNING;
}

const char *reboot_status_word(const struct reboot_status *status)
{
    if (status->phase == REBOOT_ENDED) {
        return result_names[status->result];
    }
    return status->has_failed ? "failed" : phase_names[status->phase];
}

char *reboot_status_sentence(const struct reboot_status *status)
{
    const bool has_detail = status->detail != nullptr && status->detail[0] != '\0';

    return xasprintf("%s%s%s", reboot_status_word(status), has_detail ? ": " : "",
        has_detail ? status->detail : "");
}

/* ---- the files ---- */

struct reboot_state reboot_state_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = json_of_text(text);

    return (struct reboot_state){.status = reboot_status_read(a, json_object_get(json, "status")),
        .last_boot = reboot_status_read(a, json_object_get(json, "last_boot")),
        .step = field_count(json, "step"),
        .is_unproven = field_flag(json, "unproven"),
        .even_if_last = field_flag(json, "even_if_last"),
        .lone_groups = field_texts(a, json, "lone_groups"),
        .failed_units = field_texts(a, json, "failed_units"),
        .locks = field_texts(a, json, "locks")};
}

char *reboot_state_format(const struct reboot_state *state)
{
    json_t *json = json_object();

    reboot_status_write(&state->status, json, "status");
    reboot_status_write(&state->last_boot, json, "last_boot");
    field_set_count(json, "step", state->step);
    field_set_flag(json, "unproven", state->is_unproven);
    field_set_flag(json, "even_if_last", state->even_if_last);
    field_set_texts(json, "lone_groups", state->lone_groups);
    field_set_texts(json, "failed_units", state->failed_units);
    field_set_texts(json, "locks", state->locks);
    return json_take_text(json);
}

struct reboot_answer reboot_answer_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = json_of_text(text);

    return (struct reboot_answer){.step = field_count(json, "step"),
        .verdict = read_name(json, "verdict", verdict_names, countof(verdict_names)),
        .detail = read_text(a, json, "detail"),
        .gap = read_text(a, json, "untested")};
}

char *reboot_answer_format(const struct reboot_answer *answer)
{
    json_t *json = json_object();

    field_set_count(json, "step", answer->step);
    field_set_text(json, "verdict", verdict_names[answer->verdict]);
    field_set_text(json, "detail", answer->detail);
    field_set_text(json, "untested", answer->gap);
    return json_take_text(json);
}
