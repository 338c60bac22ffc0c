/* A unit which loses its only file is stopped and disabled. An owned unit gets what its [Install]
 * asks for, and restarts if any other section has changed. Other changed units are left to the
 * commands of their service.
 *
 * A masked unit, the job of a timer, and a unit that is only adopted stay as they are. */
#include "unit_rules.h"

#include "timer_rules.h"

static bool is_installed_by(const struct unit_facts *f, const struct unit_file *file)
{
    if (!file->is_owned || file->install.len == 0) {
        return false;
    }
    for (size_t i = 0; i < file->instances.n; i++) {
        _cleanup_free_ char *name = unit_name_with(f->file_unit, file->instances.items[i]);

        if (strcmp(name, f->unit) == 0) {
            return true;
        }
    }
    return !unit_name_is_template(f->file_unit);
}

static bool is_started_by(const struct unit_facts *f, const struct unit_file *file)
{
    return file->starts && is_installed_by(f, file);
}

static bool has_changed(const struct unit_facts *f)
{
    return !bytes_eq(f->before.body, f->after.body);
}

/* A running program never sees [Install]. */
static bool has_new_settings(const struct unit_facts *f)
{
    return !bytes_eq(strbuf_bytes(&f->before.settings), strbuf_bytes(&f->after.settings));
}

static enum unit_run start_with_settings(const struct unit_facts *f)
{
    return has_new_settings(f) ? RUN_RESTART : RUN_START;
}

/* A list of instances asks for more than the file did. */
static bool only_changes_owner(const struct unit_facts *f)
{
    const bool has_instances = f->before.instances.n + f->after.instances.n > 0;

    return f->before.is_owned != f->after.is_owned && !has_changed(f) && !has_instances;
}

static enum unit_run run_of_owned(const struct unit_facts *f)
{
    const bool was_started = is_started_by(f, &f->before), starts = is_started_by(f, &f->after);

    if (was_started && !starts && f->after.is_owned) {
        return RUN_STOP;
    }
    if (has_new_settings(f) && f->should_run) {
        return RUN_RESTART;
    }
    if (starts && !was_started) {
        return RUN_START;
    }
    if (!has_changed(f) || !f->after.is_owned) {
        return RUN_NOTHING;
    }
    return starts ? start_with_settings(f) : RUN_JUDGE;
}

/* The daemon-reload gives an active timer its other settings, and a due time that is near stays.
 * But it would fire a timer whose new schedule has a time in the past, so that timer pauses. */
static enum unit_run run_of_active_timer(const struct unit_facts *f, enum unit_run run)
{
    if (run == RUN_STOP) {
        return run;
    }
    if (timer_has_new_schedule(&f->before, &f->after)) {
        return RUN_RESTART;
    }
    return run == RUN_RESTART ? RUN_START : run;
}

static enum unit_run run_of(const struct unit_facts *f)
{
    const bool is_owned = f->before.is_owned || f->after.is_owned;
    const bool is_daemon_of_timer = f->has_timer && !f->is_job && f->should_run;

    if (is_owned && !f->will_have_timer) {
        return run_of_owned(f);
    }
    if (!has_new_settings(f) || unit_name_is(f->unit, ".timer")) {
        return RUN_NOTHING;
    }
    return is_owned && is_daemon_of_timer ? RUN_RESTART : RUN_NAME;
}

static enum unit_links links_of(const struct unit_facts *f)
{
    const bool was_installed = is_installed_by(f, &f->before);
    const bool has_same_links =
        bytes_eq(strbuf_bytes(&f->before.install), strbuf_bytes(&f->after.install));
    const bool needs_other_links = f->is_enabled && !has_same_links;

    if (!is_installed_by(f, &f->after)) {
        if (was_installed && f->after.is_owned) {
            return LINKS_DISABLE;
        }
        return was_installed && needs_other_links ? LINKS_RENEW : LINKS_KEEP;
    }
    if (was_installed && !has_changed(f)) {
        return LINKS_KEEP;
    }
    if (f->will_have_timer && has_same_links) { /* a job must not begin to run at each boot */
        return LINKS_KEEP;
    }
    return needs_other_links ? LINKS_RENEW : LINKS_ENABLE;
}

struct unit_task unit_rules_task(const struct unit_facts *f)
{
    enum unit_run run;

    if (f->is_masked) {
        return (struct unit_task){.run = f->after.is_owned ? RUN_MASKED : RUN_NOTHING};
    }
    if (f->loses_only_file) {
        return (struct unit_task){
            .run = f->is_job ? RUN_NOTHING : RUN_STOP, .links = LINKS_DISABLE};
    }
    if (only_changes_owner(f)) {
        const bool is_idle = !f->should_run && !f->is_oneshot && is_started_by(f, &f->after);

        return (struct unit_task){.run = is_idle ? RUN_JUDGE : RUN_NOTHING};
    }
    run = run_of(f);
    if (f->undo.run == RUN_START && run == RUN_STOP) {
        run = start_with_settings(f);
    }
    if (f->should_run && unit_name_is(f->unit, ".timer")) {
        run = run_of_active_timer(f, run);
    }
    if (run == RUN_RESTART && unit_name_is(f->unit, ".target")) {
        run = RUN_START; /* a restart would reach its unchanged parts */
    }
    return (struct unit_task){.run = MAX(run, f->undo.run),
        .links = f->is_generated ? LINKS_KEEP : MAX(links_of(f), f->undo.links)};
}

/* A revert may return from any later version to the state before an adoption. */
struct unit_task unit_rules_undo(const struct unit_facts *f, struct unit_task task)
{
    const bool adopts = only_changes_owner(f) && is_installed_by(f, &f->after) && !f->has_timer;
    struct unit_task undo = {0};

    if ((task.run >= RUN_START || adopts) && !f->is_oneshot && !f->is_masked) {
        undo.run = f->should_run ? RUN_START : RUN_STOP;
    }
    if (task.links != LINKS_KEEP || adopts) {
        undo.links = f->is_enabled ? LINKS_ENABLE : LINKS_DISABLE;
    }
    return undo;
}

enum unit_run unit_rules_refresh(const struct unit_facts *f)
{
    if (!unit_name_is(f->unit, ".service") || f->is_job || f->is_masked) {
        return RUN_NOTHING;
    }
    return f->should_run && !f->is_oneshot ? RUN_RESTART : RUN_JUDGE;
}

/* A daemon may die of a signal just after its start, and a second restart only interrupts it again.
 *
 * A package starts its daemon with its own defaults, and a reload may ignore a setting such as the
 * listening address. */
enum unit_need unit_rules_need(struct unit_task task, enum unit_verb verb, bool has_defaults)
{
    const bool is_started = task.run == RUN_START && task.active_since_us == 0;

    if ((verb & UNIT_GETS_JOB) == 0) {
        return NEEDS_COMMAND;
    }
    if (is_started || task.run == RUN_RESTART) {
        return NEEDS_NOTHING;
    }
    return has_defaults && (verb & UNIT_MAY_RELOAD) != 0 ? NEEDS_RESTART : NEEDS_COMMAND;
}
