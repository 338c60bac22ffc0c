/* A started unit must be active for a second. Later crashes reach the agent by crash_watch.h. */
#include "unit_judge.h"

#include <stdio.h>

#include "file.h"
#include "unit_file.h"
#include "unit_plan.h"

enum { PROC_BYTES_MAX = 64 * 1024, POLL_US = 50 * 1000 };

/* A unit which its Condition…= skips is not meant for this host. */
static bool is_skipped(struct unit u)
{
    return unit_is_stopped(u) && unit_number(u, OF_UNIT, "ConditionResult", 'b') == 0;
}

static void judge_task(struct unit u, const struct unit_task *t)
{
    if (t->run == RUN_JUDGE) {
        if (unit_is_stopped(u) || unit_is_oneshot(u) || unit_is_job(u)) {
            return;
        }
    } else if (!unit_task_starts(t) || is_skipped(u)) {
        return;
    }
    /* The start of a target does not wait for its services. */
    while (unit_has(u, OF_UNIT, "ActiveState", "activating") &&
        !unit_has(u, OF_UNIT, "SubState", "auto-restart") && t->run == RUN_JUDGE) {
        (void)usleep(POLL_US);
    }
    if (!unit_stays_active(u)) {
        unit_fail(u,
            unit_is_active(u) ? "has exited within a second, and was restarted"
                              : "does not stay active");
    }
}

/* ---- unproven units ---- */

static bool read_proc(uint64_t pid, const char *name, struct strbuf *ret)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/task/%d/%s", (int)pid, (int)pid, name);

    return file_read(path, PROC_BYTES_MAX, ret, NULL) == 0;
}

/* `decree lock` and `decree elect` have a child only while they hold the lock. */
static bool waits_for_lock(struct unit u)
{
    static const char lock[] = "\0lock", elect[] = "\0elect";
    const uint64_t pid = unit_number(u, OF_SERVICE, "MainPID", 'u');
    _cleanup_strbuf_ struct strbuf name = {0}, words = {0}, children = {0};

    if (!read_proc(pid, "comm", &name) || !bytes_is(strbuf_bytes(&name), "decree\n")) {
        return false;
    }
    (void)read_proc(pid, "cmdline", &words);
    (void)strbuf_cstr(&words);
    if (memmem(words.data, words.len, lock, sizeof(lock)) == NULL &&
        memmem(words.data, words.len, elect, sizeof(elect)) == NULL) {
        return false;
    }
    return unit_stays_active(u) && read_proc(pid, "children", &children) && children.len == 0;
}

static bool runs_with_old_settings(struct unit u, const struct unit_task *t)
{
    const bool has_process = unit_name_is(u.name, ".service") || unit_name_is(u.name, ".socket");

    return has_process && unit_is_active(u) && unit_active_since_us(u) == t->active_since_us;
}

static const char *why_idle(struct unit u)
{
    _cleanup_str_list_ struct str_list triggers = unit_texts(u, OF_UNIT, "TriggeredBy");

    if (unit_is_job(u)) {
        return NULL;
    }
    if (triggers.n > 0) {
        return "starts on demand, and has not run yet";
    }
    if (unit_has(u, OF_UNIT, "UnitFileState", "static")) {
        return "is not started. To run it, give it [Install] with WantedBy=";
    }
    return "is stopped, and stays stopped";
}

static const char *why_unproven(struct unit u, const struct unit_task *t)
{
    if (t->run == RUN_MASKED) {
        return "is masked, and is left alone";
    }
    if (t->run == RUN_NAME && runs_with_old_settings(u, t)) {
        return "takes its new settings only with a restart. A [unit] section would do this";
    }
    if (t->run == RUN_JUDGE && unit_is_stopped(u)) {
        return why_idle(u);
    }
    if (unit_task_starts(t) && is_skipped(u)) {
        return "is skipped by its conditions";
    }
    return waits_for_lock(u) ? "only waits for its lock" : NULL;
}

static void name_if_unproven(struct unit u, const struct unit_task *t)
{
    const char *why = why_unproven(u, t);

    if (why != NULL) {
        (void)fprintf(stderr, "%s %s\n", u.name, why);
    }
}

void unit_judge_tasks(sd_bus *bus, const struct unit_tasks *tasks, const struct str_list *restarted)
{
    for (size_t i = 0; i < tasks->n; i++) {
        judge_task((struct unit){bus, tasks->list[i].unit}, &tasks->list[i]);
    }
    for (size_t i = 0; i < tasks->n; i++) {
        name_if_unproven((struct unit){bus, tasks->list[i].unit}, &tasks->list[i]);
    }
    for (size_t i = 0; i < restarted->n; i++) {
        if (unit_tasks_find(tasks, restarted->items[i]) == NULL) {
            name_if_unproven((struct unit){bus, restarted->items[i]}, &(struct unit_task){0});
        }
    }
}

/* ---- at rest ---- */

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
