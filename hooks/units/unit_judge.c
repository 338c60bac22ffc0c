/* A started unit must be active for a second. Later crashes reach the agent by crash_watch.h. */
#include "unit_judge.h"

#include "unit_plan.h"

/* Another service's change will start it again, and judge it. */
static bool is_left_to_others(const struct unit_host *h, const char *unit)
{
    _cleanup_str_list_ struct str_list units = unit_notes_of_others(h->state_fd, h->service);

    return str_list_has(&units, unit);
}

static bool is_excused(const struct unit_host *h, struct unit u)
{
    return is_left_to_others(h, u.name) || unit_stays_stopped(h, u.name) || unit_is_masked(u);
}

/* may_end: a clean end is no failure. */
static void expect_steady(const struct unit_host *h, struct unit u, bool may_end)
{
    if (unit_stays_active(u) || unit_stays_stopped(h, u.name)) {
        return;
    }
    if (unit_is_stopped(u) && (may_end || is_excused(h, u))) {
        return;
    }
    unit_fail(u,
        unit_is_active(u) ? "has exited within a second, and was restarted"
                          : "does not stay active");
}

/* systemd also reports a failed condition for a unit whose last run it has forgotten. */
static bool has_failed_condition(struct unit u)
{
    return unit_is_skipped(u) && unit_number(u, OF_UNIT, "ConditionTimestampMonotonic", 't') != 0;
}

static void expect_running(const struct unit_host *h, struct unit u)
{
    const bool has_ended = unit_is_stopped(u) || unit_has(u, OF_UNIT, "ActiveState", "failed");

    if (!has_ended || is_excused(h, u)) {
        return;
    }
    if (has_failed_condition(u)) {
        unit_fail(u, "ran before this change, and its conditions skip it now");
    }
    if (!unit_may_end(u) && !unit_stays_active(u) && !is_excused(h, u)) {
        unit_fail(u, "ran before this change, and has ended");
    }
}

/* A new unit that its conditions skip is not meant for this host. */
static void judge_task(const struct unit_host *h, const struct unit_task *t, bool has_run)
{
    const struct unit u = {h->bus, t->unit};

    if (t->run == RUN_JUDGE && !unit_is_oneshot(u) && !unit_is_job(u)) {
        expect_steady(h, u, true);
    }
    if (unit_task_starts(t) && !unit_is_skipped(u)) {
        expect_steady(h, u, unit_may_end(u));
    }
    if (unit_task_starts(t) && has_run) {
        expect_running(h, u);
    }
}

void unit_judge_tasks(const struct unit_host *h, const struct unit_tasks *tasks)
{
    _cleanup_str_list_ struct str_list changed =
        unit_note_load(h->state_fd, NOTE_CHANGED, h->service);

    for (size_t i = 0; i < tasks->n; i++) {
        judge_task(h, &tasks->list[i], str_list_has(&changed, tasks->list[i].unit));
    }
}

void unit_judge_interrupted(const struct unit_host *h)
{
    _cleanup_str_list_ struct str_list interrupted =
        unit_note_load(h->state_fd, NOTE_INTERRUPTED, h->service);

    for (size_t i = 0; i < interrupted.n; i++) {
        expect_steady(h, (struct unit){h->bus, interrupted.items[i]}, true);
    }
}

void unit_judge_changed(const struct unit_host *h)
{
    _cleanup_str_list_ struct str_list units =
        unit_note_load(h->state_fd, NOTE_CHANGED, h->service);

    for (size_t i = 0; i < units.n; i++) {
        expect_running(h, (struct unit){h->bus, units.items[i]});
    }
}

void unit_judge_files(sd_bus *bus, const struct str_list *paths)
{
    for (size_t i = 0; i < paths->n; i++) {
        _cleanup_str_list_ struct str_list units = unit_plan_units_of(bus, paths->items[i]);

        for (size_t k = 0; k < units.n; k++) {
            const struct unit u = {bus, units.items[k]};

            if (unit_has(u, OF_UNIT, "ActiveState", "failed") && !unit_is_job(u) &&
                !unit_is_masked(u)) {
                unit_fail(u, "is not active");
            }
        }
    }
}
