/* A stop passes along five kinds of dependencies, but not through an inactive unit. After a failed
 * restart, systemd leaves the dependents stopped, whatever their Restart= says. */
#include "unit_dependents.h"

#include "unit_file.h"

static const struct {
    const char *dependents, *needs;
    bool is_optional; /* the dependent can run alone */
} relations[] = {
    {"RequiredBy", "Requires", false},
    {"BoundBy", "BindsTo", false},
    {"ConsistsOf", "PartOf", true},
    {"RequisiteOf", "Requisite", false},
    {"PropagatesStopTo", "StopPropagatedFrom", true},
};

/* A unit that waits for its automatic restart is broken already. */
static bool runs_or_starts(struct unit u)
{
    if (unit_has(u, OF_UNIT, "ActiveState", "activating")) {
        return !unit_has(u, OF_UNIT, "SubState", "auto-restart");
    }
    return unit_is_active(u);
}

/* A helper writes its note before it stops a unit, so the note is read last. */
bool unit_counts_as_running(const struct unit_host *h, const char *unit)
{
    _cleanup_str_list_ struct str_list noted = {0};

    if (runs_or_starts((struct unit){h->bus, unit})) {
        return true;
    }
    noted = unit_notes_running(h->state_fd, h->service);
    return str_list_has(&noted, unit) && !unit_note_exists(h->state_fd, NOTE_STOPPED, unit);
}

struct str_list unit_services_of_socket(struct unit u)
{
    if (!unit_name_is(u.name, ".socket") ||
        unit_number(u, MANAGER_NAME ".Socket", "Accept", 'b') != 0) {
        return (struct str_list){0};
    }
    return unit_texts(u, OF_UNIT, "Triggers");
}

/* ---- finding them ---- */

static void add_running(const struct unit_host *h, const char *root, struct str_list units_consume,
    struct str_list *found)
{
    for (size_t i = 0; i < units_consume.n; i++) {
        const char *unit = units_consume.items[i];

        if (strcmp(unit, root) != 0 && unit_counts_as_running(h, unit)) {
            str_list_put(found, unit);
        }
    }
    str_list_deinit(&units_consume);
}

static void add_direct(
    const struct unit_host *h, const char *root, const char *unit, struct str_list *found)
{
    for (size_t i = 0; i < ARRAY_SIZE(relations); i++) {
        add_running(h, root,
            unit_texts((struct unit){h->bus, unit}, OF_UNIT, relations[i].dependents), found);
    }
}

struct str_list unit_dependents(const struct unit_host *h, const struct unit_task *t)
{
    const struct unit u = {h->bus, t->unit};
    struct str_list found = {0};

    if (t->run == RUN_RESTART || (t->run == RUN_START && !unit_is_active(u))) {
        add_running(h, u.name, unit_services_of_socket(u), &found);
    }
    if (t->run == RUN_RESTART || t->run == RUN_STOP) {
        add_direct(h, u.name, u.name, &found);
    }
    for (size_t i = 0; i < found.n; i++) {
        add_direct(h, u.name, found.items[i], &found);
    }
    return found;
}

/* Such as a standby. */
static bool may_start_for_ever(struct unit u)
{
    if (!unit_has(u, OF_UNIT, "ActiveState", "activating") ||
        unit_has(u, OF_SERVICE, "Type", "oneshot")) {
        return false;
    }
    return unit_number(u, OF_SERVICE, "TimeoutStartUSec", 't') == UINT64_MAX;
}

/* A target would start units that an operator has stopped, and a stopped transient unit is gone. */
static bool may_start_again(struct unit u)
{
    if (unit_name_is(u.name, ".target") || unit_is_job(u) || unit_is_oneshot(u)) {
        return false;
    }
    return !may_start_for_ever(u) && unit_number(u, OF_UNIT, "Transient", 'b') == 0 &&
        unit_number(u, OF_UNIT, "RefuseManualStart", 'b') == 0;
}

struct str_list unit_dependents_to_start(const struct unit_host *h, const struct unit_task *t)
{
    _cleanup_str_list_ struct str_list all = unit_dependents(h, t);
    struct str_list found = {0};

    for (size_t i = 0; i < all.n; i++) {
        if (may_start_again((struct unit){h->bus, all.items[i]})) {
            str_list_put(&found, all.items[i]);
        }
    }
    return found;
}

/* ---- notes ---- */

/* Somebody may have started a unit since Decree has stopped it. */
static int add_note(const struct unit_host *h, enum unit_note kind, const struct str_list *units)
{
    for (size_t i = 0; i < units->n; i++) {
        const struct unit u = {h->bus, units->items[i]};

        if (unit_note_exists(h->state_fd, NOTE_STOPPED, u.name) && !unit_is_busy(u) &&
            unit_is_active(u)) {
            unit_note_remove(h->state_fd, NOTE_STOPPED, u.name);
        }
    }
    return unit_note_add(h->state_fd, kind, h->service, units);
}

static bool has_run(const struct unit_host *h, const char *unit)
{
    return unit_counts_as_running(h, unit) && !unit_is_oneshot((struct unit){h->bus, unit});
}

int unit_dependents_note_interrupted(const struct unit_host *h, const struct unit_tasks *tasks)
{
    _cleanup_str_list_ struct str_list units = {0};

    for (const struct unit_task *t = tasks->list; t < tasks->list + tasks->n; t++) {
        _cleanup_str_list_ struct str_list dependents = unit_dependents_to_start(h, t);

        str_list_put_all(&units, &dependents);
        if (unit_task_stops(t) && has_run(h, t->unit)) {
            str_list_put(&units, t->unit);
        }
    }
    return add_note(h, NOTE_INTERRUPTED, &units);
}

/* With RemainAfterExit, as for an init script, a unit stays active after its daemon has died. */
static bool hides_end_of_daemon(struct unit u)
{
    if (unit_number(u, OF_SERVICE, "RemainAfterExit", 'b') == 0) {
        return false;
    }
    return unit_has(u, OF_UNIT, "ActiveState", "active") && unit_has_processes(u);
}

int unit_dependents_note(const struct unit_host *h, const struct unit_tasks *tasks)
{
    _cleanup_str_list_ struct str_list changed = {0}, unwatched = {0};
    int rc = unit_dependents_note_interrupted(h, tasks);

    for (const struct unit_task *t = tasks->list; t < tasks->list + tasks->n; t++) {
        if ((t->run != RUN_RESTART && t->run != RUN_JUDGE) || !has_run(h, t->unit)) {
            continue;
        }
        str_list_put(&changed, t->unit);
        if (hides_end_of_daemon((struct unit){h->bus, t->unit})) {
            str_list_put(&unwatched, t->unit);
        }
    }
    if (rc != 0) {
        return rc;
    }
    rc = add_note(h, NOTE_UNWATCHED, &unwatched);
    if (rc != 0) {
        return rc;
    }
    return add_note(h, NOTE_CHANGED, &changed);
}

/* An optional unit may have gone long ago, so it counts only if it ran before the change. */
static void add_needs(const struct unit_host *h, const char *unit, struct str_list *needed)
{
    _cleanup_str_list_ struct str_list ran = unit_notes_running(h->state_fd, h->service);

    for (size_t i = 0; i < ARRAY_SIZE(relations); i++) {
        _cleanup_str_list_ struct str_list more =
            unit_texts((struct unit){h->bus, unit}, OF_UNIT, relations[i].needs);

        for (size_t k = 0; k < more.n; k++) {
            if (!relations[i].is_optional || str_list_has(&ran, more.items[k])) {
                str_list_put(needed, more.items[k]);
            }
        }
    }
}

bool unit_stays_stopped(const struct unit_host *h, const char *unit)
{
    _cleanup_str_list_ struct str_list needed = {0};

    str_list_put(&needed, unit);
    for (size_t i = 0; i < needed.n; i++) {
        const struct unit u = {h->bus, needed.items[i]};

        if (unit_is_active(u) && !unit_is_busy(u)) {
            continue;
        }
        if (unit_note_exists(h->state_fd, NOTE_STOPPED, u.name)) {
            return true;
        }
        add_needs(h, u.name, &needed);
    }
    return false;
}
