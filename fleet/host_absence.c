/* store/api/pages/browser/hosts.js words the same sentence for the status page. */
#include "host_absence.h"

#include "macros.h"

static const char *const state_names[ABSENCE_STATES] = {"", "waiting", "out"};
const char *const host_absence_causes[ABSENCE_CAUSES] = {"change", "new", "health", "maintenance"};

void host_absence_write(const struct host_absence *absence, json_t *head)
{
    if (absence->state == ABSENCE_NONE) {
        return;
    }
    (void)json_object_set_new(head, "drain",
        json_pack("{s:s, s:s, s:o, s:I, s:I}", "state", state_names[absence->state], "cause",
            host_absence_causes[absence->cause], "reason", text_json(absence->reason), "since_ms",
            (json_int_t)absence->since_ms, "drain_ms", (json_int_t)absence->drain_ms));
}

struct host_absence host_absence_read(struct arena *a, const json_t *head)
{
    const json_t *json = json_object_get(head, "drain");
    const int state = names_find(state_names, ABSENCE_STATES, field_text(a, json, "state"));
    const int cause = names_find(host_absence_causes, ABSENCE_CAUSES, field_text(a, json, "cause"));

    return (struct host_absence){.state = state >= 0 ? (enum absence_state)state : ABSENCE_NONE,
        .cause = cause >= 0 ? (enum absence_cause)cause : ABSENT_FOR_CHANGE,
        .reason = field_text(a, json, "reason"),
        .since_ms = field_count(json, "since_ms"),
        .drain_ms = field_count(json, "drain_ms")};
}

void drain_gap_write(const struct drain_gap *gap, json_t *head)
{
    if (gap->revision == 0) {
        return;
    }
    (void)json_object_set_new(head, "drain_gap",
        json_pack("{s:o, s:o, s:I}", "service", text_json(gap->service), "reason",
            text_json(gap->reason), "up_to", (json_int_t)gap->revision));
}

struct drain_gap drain_gap_read(struct arena *a, const json_t *head)
{
    const json_t *json = json_object_get(head, "drain_gap");

    return (struct drain_gap){.service = field_text(a, json, "service"),
        .reason = field_text(a, json, "reason"),
        .revision = field_count(json, "up_to")};
}

bool host_absence_stops_clock(const struct host_absence *absence, int64_t now_ms)
{
    if (absence->state == ABSENCE_OUT) {
        return absence->drain_ms > 0 && now_ms - absence->since_ms < absence->drain_ms;
    }
    return absence->state == ABSENCE_WAITING;
}

char *host_absence_sentence(const struct host_absence *absence, const char *age)
{
    const char *deed =
        absence->state == ABSENCE_OUT ? "out of its balancers" : "waiting to leave its balancers";

    return xasprintf("%s for %s: %s", deed, age, absence->reason);
}
