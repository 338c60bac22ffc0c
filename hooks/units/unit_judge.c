/* A started unit must be active for a second. Later crashes reach the agent by crash_watch.h. */
#include "unit_judge.h"

#include <uv.h>

#include "unit_plan.h"

enum { POLL_MS = 100, MARGIN_MS = 3000, RESTART_DELAY_MAX_MS = 60 * 1000 };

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

/* The run must outlast all earlier tries together, so no loop of crashes passes. */
static bool has_outlasted_retries(struct unit u, struct unit_grace grace, uint64_t now_ms)
{
    uint64_t began_ms;

    if (!unit_is_active(u)) {
        return false;
    }
    began_ms = MAX(unit_active_since_us(u) / 1000, grace.since_ms);
    return now_ms >= began_ms + (began_ms - grace.since_ms) + MARGIN_MS;
}

static bool has_missed_grace(struct unit u, struct unit_grace grace, uint64_t now_ms)
{
    const uint64_t delay_ms = unit_number(u, OF_SERVICE, "RestartUSec", 't') / 1000;
    const uint64_t start_ms = unit_is_active(u) ? unit_active_since_us(u) / 1000 : now_ms;

    return start_ms > grace.until_ms + MIN(delay_ms, (uint64_t)RESTART_DELAY_MAX_MS);
}

static bool has_given_up(struct unit u)
{
    return unit_has(u, OF_UNIT, "ActiveState", "failed") && unit_has_ended(u);
}

void unit_judge_retries(const struct unit_host *h, const char *unit, struct unit_grace grace)
{
    const struct unit u = {h->bus, unit};

    while (!unit_stays_stopped(h, unit)) {
        const uint64_t now_ms = uv_hrtime() / 1000000;

        if (unit_has(u, OF_UNIT, "ActiveState", "inactive") && unit_has_ended(u)) {
            return;
        }
        if (has_given_up(u) || has_missed_grace(u, grace, now_ms)) {
            unit_fail(u, "depends on a changed unit, and does not stay active");
        }
        if (has_outlasted_retries(u, grace, now_ms)) {
            return;
        }
        uv_sleep(POLL_MS);
    }
}

/* Tells one run of a unit from the next. 0: it is not active. */
static uint64_t run_of(struct unit u)
{
    return unit_is_active(u) ? unit_active_since_us(u) : 0;
}

/* A dependent that has passed may exit during the wait for another. The grace ends the passes. */
static void judge_ended_runs(const struct unit_host *h, const struct str_list *units,
    uint64_t *passed_runs, struct unit_grace grace)
{
    for (bool has_waited = true; has_waited;) {
        has_waited = false;
        for (size_t i = 0; i < units->n; i++) {
            const struct unit u = {h->bus, units->items[i]};

            if (passed_runs[i] != 0 && run_of(u) != passed_runs[i]) {
                unit_judge_retries(h, u.name, grace);
                passed_runs[i] = run_of(u);
                has_waited = true;
            }
        }
    }
}

void unit_judge_interrupted(const struct unit_host *h, struct unit_grace grace)
{
    _cleanup_str_list_ struct str_list interrupted =
        unit_note_load(h->state_fd, NOTE_INTERRUPTED, h->service);
    _cleanup_free_ uint64_t *passed_runs = xcalloc(interrupted.n + 1, sizeof(*passed_runs));

    for (size_t i = 0; i < interrupted.n; i++) {
        const struct unit u = {h->bus, interrupted.items[i]};

        if (!unit_stays_active(u)) {
            unit_judge_retries(h, u.name, grace);
        }
        passed_runs[i] = run_of(u);
    }
    judge_ended_runs(h, &interrupted, passed_runs, grace);
}

static bool has_lost_processes(struct unit u)
{
    return unit_stays_active(u) && !unit_is_busy(u) && !unit_has_processes(u);
}

void unit_judge_processes(const struct unit_host *h, bool is_rollback)
{
    _cleanup_str_list_ struct str_list units =
        unit_note_load(h->state_fd, NOTE_UNWATCHED, h->service);

    for (size_t i = 0; i < units.n; i++) {
        const struct unit u = {h->bus, units.items[i]};
        struct unit_request restart = {u.name, .method = "RestartUnit"};

        if (is_rollback && has_lost_processes(u)) { /* a start does nothing to an active unit */
            (void)unit_run_jobs(u.bus, &restart, 1, UINT64_MAX, NULL);
        }
        if (has_lost_processes(u)) {
            unit_fail(u, "had processes before this change, and has none");
        }
    }
}

void unit_judge_changed(const struct unit_host *h)
{
    _cleanup_str_list_ struct str_list units =
        unit_note_load(h->state_fd, NOTE_CHANGED, h->service);

    for (size_t i = 0; i < units.n; i++) {
        expect_running(h, (struct unit){h->bus, units.items[i]});
    }
    unit_judge_processes(h, false);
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
