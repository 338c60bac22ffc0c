/* Each edit concerns a unit, or all instances of a template:
 *
 *   - A unit which loses its only file is stopped and disabled.
 *   - An owned unit gets what its [Install] asks for, and restarts if it has changed.
 *   - Other changed units are left to the commands of their service.
 *
 * A masked unit and the job of a timer are never started or stopped. With each task, the plan saves
 * how to undo it. A rollback or a revert to exactly this file takes the saved task. */
#include "unit_plan.h"

#include <systemd/sd-daemon.h>

#include "crc32c.h"
#include "file.h"
#include "unit_file.h"

/* A unit with an edit which concerns it. */
struct subject {
    struct unit unit;
    const struct unit_edit *edit;
    const char *name; /* of the file's unit, which may be a template */
    struct unit_file before, after;
};

/* ---- facts ---- */

static const struct unit_edit *find_edit(const struct unit_plan *p, const char *path)
{
    for (size_t i = 0; i < p->change->n; i++) {
        if (strcmp(p->change->edits[i].path, path) == 0) {
            return &p->change->edits[i];
        }
    }
    return NULL;
}

static bool will_have_file(const struct unit_plan *p, const char *name)
{
    for (const char *const *directory = unit_directories; *directory != NULL; directory++) {
        _cleanup_free_ char *path = xasprintf("%s%s", *directory, name);
        const struct unit_edit *edit = find_edit(p, path);

        if (edit != NULL ? !edit->is_removed : access(path, F_OK) == 0) {
            return true;
        }
    }
    return false;
}

static bool loses_only_file(const struct unit_plan *p, const struct subject *s)
{
    _cleanup_free_ char *template = unit_name_with(s->unit.name, "");

    if (!s->edit->is_removed || unit_path_is_drop_in(s->edit->path)) {
        return false;
    }
    return !will_have_file(p, s->unit.name) && !will_have_file(p, template);
}

static bool will_be_job(const struct unit_plan *p, const struct subject *s)
{
    const int len = (int)(strrchr(s->name, '.') - s->name);
    _cleanup_free_ char *path = xasprintf(UNIT_FILE_DIRECTORY "%.*s.timer", len, s->name);
    const struct unit_edit *timer = find_edit(p, path);

    if (!unit_name_is(s->name, ".service")) {
        return false;
    }
    return timer != NULL ? !timer->is_removed : unit_is_job(s->unit);
}

static bool is_installed_by(const struct subject *s, const struct unit_file *f)
{
    if (!f->is_owned || f->install.len == 0) {
        return false;
    }
    for (size_t i = 0; i < f->instances.n; i++) {
        _cleanup_free_ char *name = unit_name_with(s->name, f->instances.items[i]);

        if (strcmp(name, s->unit.name) == 0) {
            return true;
        }
    }
    return !unit_name_is_template(s->name);
}

static bool is_started_by(const struct subject *s, const struct unit_file *f)
{
    return f->starts && is_installed_by(s, f);
}

/* A failed unit counts, since the change may be its cure. */
static bool is_meant_to_run(const struct unit_plan *p, struct unit u)
{
    const struct unit_task *pending = unit_tasks_find(&p->pending, u.name);

    if (pending != NULL && unit_task_starts(pending)) {
        return true;
    }
    return !unit_is_stopped(u) && !unit_is_oneshot(u);
}

/* The property UnitFileState may be older than the links. */
static bool is_enabled(const struct unit_plan *p, struct unit u)
{
    const struct unit_task *pending = unit_tasks_find(&p->pending, u.name);
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    const char *state = "";

    if (pending != NULL && pending->links != LINKS_KEEP) {
        return pending->links != LINKS_DISABLE;
    }
    if (sd_bus_call_method(u.bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE, "GetUnitFileState",
            NULL, &reply, "s", u.name) >= 0) {
        (void)sd_bus_message_read(reply, "s", &state);
    }
    return strcmp(state, "enabled") == 0;
}

static bool has_changed(const struct subject *s)
{
    return !bytes_eq(s->before.body, s->after.body);
}

/* ---- the rules ---- */

static enum unit_run run_of_owned(const struct unit_plan *p, const struct subject *s)
{
    const bool was_started = is_started_by(s, &s->before), starts = is_started_by(s, &s->after);

    if (was_started && !starts && s->after.is_owned) {
        return RUN_STOP;
    }
    if (has_changed(s) && is_meant_to_run(p, s->unit)) {
        return RUN_RESTART;
    }
    if (starts && !was_started) {
        return RUN_START;
    }
    if (!has_changed(s) || !s->after.is_owned) {
        return RUN_NOTHING;
    }
    return starts ? RUN_RESTART : RUN_JUDGE;
}

static enum unit_run run_of(const struct unit_plan *p, const struct subject *s)
{
    const bool is_owned = s->before.is_owned || s->after.is_owned;

    if (is_owned && !will_be_job(p, s)) {
        return run_of_owned(p, s);
    }
    return has_changed(s) && !unit_name_is(s->name, ".timer") ? RUN_NAME : RUN_NOTHING;
}

static enum unit_links links_of(const struct unit_plan *p, const struct subject *s)
{
    const bool was_installed = is_installed_by(s, &s->before);
    const bool has_same_links =
        bytes_eq(strbuf_bytes(&s->before.install), strbuf_bytes(&s->after.install));

    if (is_installed_by(s, &s->after)) {
        if (was_installed && !has_changed(s)) {
            return LINKS_KEEP;
        }
        return !has_same_links && is_enabled(p, s->unit) ? LINKS_RENEW : LINKS_ENABLE;
    }
    if (was_installed && s->after.is_owned) {
        return LINKS_DISABLE;
    }
    /* Another file takes over. */
    return was_installed && !has_same_links && is_enabled(p, s->unit) ? LINKS_RENEW : LINKS_KEEP;
}

/* ---- undoing ---- */

static uint32_t digest_of(const char *path, const struct strbuf *text)
{
    return crc32c(crc32c(0, path, strlen(path)), text->data, text->len);
}

static void save_undo(const struct unit_plan *p, const struct subject *s, struct unit_task t)
{
    struct unit_task undo = {0};

    if (t.run >= RUN_START && !unit_is_oneshot(s->unit)) {
        undo.run = is_meant_to_run(p, s->unit) ? RUN_START : RUN_STOP;
    }
    if (t.links != LINKS_KEEP) {
        undo.links = is_enabled(p, s->unit) ? LINKS_ENABLE : LINKS_DISABLE;
    }
    unit_undo_save(
        p->change->state_fd, s->unit.name, digest_of(s->edit->path, &s->edit->before), undo);
}

static struct unit_task task_of(const struct unit_plan *p, const struct subject *s)
{
    struct unit_task t, undo = {0};

    if (loses_only_file(p, s)) {
        return (struct unit_task){
            .run = unit_is_job(s->unit) ? RUN_NOTHING : RUN_STOP, .links = LINKS_DISABLE};
    }
    t = (struct unit_task){.run = run_of(p, s), .links = links_of(p, s)};
    if (p->change->direction != UNITS_FORWARD) {
        undo = unit_undo_load(
            p->change->state_fd, s->unit.name, digest_of(s->edit->path, &s->edit->after));
    }
    if (undo.run == RUN_START && t.run == RUN_STOP) {
        t.run = RUN_RESTART;
    }
    t.run = MAX(t.run, undo.run);
    t.links = MAX(t.links, undo.links);
    return t;
}

/* ---- the plan ---- */

static void plan_unit(struct unit_plan *p, const struct subject *s)
{
    struct unit_task t, *merged;

    if (!unit_path_is_drop_in(s->edit->path) && !s->after.is_owned &&
        !unit_has(s->unit, OF_UNIT, "Id", s->unit.name)) {
        return; /* the file is only an alias */
    }
    if (unit_is_masked(s->unit)) {
        unit_tasks_get(&p->tasks, s->unit.name)->run = s->after.is_owned ? RUN_MASKED : RUN_NOTHING;
        return;
    }
    t = task_of(p, s);
    if (p->saves_undo) {
        save_undo(p, s, t);
    }
    merged = unit_tasks_get(&p->tasks, s->unit.name);
    merged->run = MAX(merged->run, t.run);
    merged->links = MAX(merged->links, t.links);
    merged->active_since_us = unit_is_active(s->unit) ? unit_active_since_us(s->unit) : 0;
}

static struct str_list units_of(sd_bus *bus, const char *path)
{
    _cleanup_free_ char *name = unit_of_path(path), *pattern = NULL;
    struct str_list units = {0};

    if (name != NULL && unit_name_is_template(name)) {
        pattern = unit_name_with(name, "*");
        return unit_list_loaded(bus, pattern);
    }
    if (name != NULL) {
        LIST_ADD(units.items, units.n) = TAKE_PTR(name);
    }
    return units;
}

static void add_instances(struct str_list *units, const char *template, const struct unit_file *f)
{
    for (size_t i = 0; i < f->instances.n; i++) {
        _cleanup_free_ char *name = unit_name_with(template, f->instances.items[i]);

        if (names_find(units->items, units->n, name) < 0) {
            LIST_ADD(units->items, units->n) = TAKE_PTR(name);
        }
    }
}

/* A rollback also undoes the stop before a swap which never came. */
static bool only_rewrites(const struct unit_plan *p, const struct unit_edit *edit)
{
    return p->change->direction != UNITS_ROLLBACK &&
        bytes_eq(strbuf_bytes(&edit->before), strbuf_bytes(&edit->after));
}

static void plan_edit(struct unit_plan *p, const struct unit_edit *edit)
{
    _cleanup_free_ char *name = unit_of_path(edit->path);
    _cleanup_str_list_ struct str_list units = units_of(p->bus, edit->path);
    struct subject s = {.edit = edit, .name = name};

    if (name == NULL || only_rewrites(p, edit)) {
        return;
    }
    s.before = unit_file_parse(strbuf_bytes(&edit->before));
    s.after = unit_file_parse(strbuf_bytes(&edit->after));
    add_instances(&units, name, &s.before);
    add_instances(&units, name, &s.after);
    for (size_t i = 0; i < units.n; i++) {
        s.unit = (struct unit){p->bus, units.items[i]};
        plan_unit(p, &s);
    }
    unit_file_deinit(&s.before);
    unit_file_deinit(&s.after);
}

struct str_list unit_plan_units_of(sd_bus *bus, const char *path)
{
    _cleanup_free_ char *name = unit_of_path(path);
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_(unit_file_deinit) struct unit_file file = {0};
    struct str_list units = {0};

    (void)file_read(path, UNIT_FILE_BYTES_MAX, &text, NULL);
    file = unit_file_parse(strbuf_bytes(&text));
    if (!file.is_owned || name == NULL) {
        return units;
    }
    if (unit_path_is_drop_in(path) || !unit_name_is_template(name)) {
        return units_of(bus, path);
    }
    add_instances(&units, name, &file);
    return units;
}

static bool is_daemon(struct unit u)
{
    return unit_name_is(u.name, ".service") && !unit_is_oneshot(u) && !unit_is_job(u);
}

void unit_plan_refresh(sd_bus *bus, const struct str_list *paths, struct unit_tasks *tasks)
{
    for (size_t i = 0; i < paths->n; i++) {
        _cleanup_str_list_ struct str_list units = unit_plan_units_of(bus, paths->items[i]);

        for (size_t k = 0; k < units.n; k++) {
            const struct unit u = {bus, units.items[k]};
            struct unit_task *t = unit_tasks_get(tasks, u.name);

            if (is_daemon(u) && !unit_is_masked(u)) {
                t->run = MAX(t->run, (enum unit_run)(unit_is_stopped(u) ? RUN_JUDGE : RUN_RESTART));
                t->active_since_us = unit_active_since_us(u);
            }
        }
    }
}

void unit_plan_deinit(struct unit_plan *p)
{
    (void)sd_bus_flush_close_unref(p->bus);
    unit_tasks_deinit(&p->pending);
    unit_tasks_deinit(&p->tasks);
}

bool unit_plan_make(struct unit_plan *p)
{
    if (sd_booted() <= 0 || geteuid() != 0 || manager_open(&p->bus) < 0) {
        return false;
    }
    p->pending = unit_tasks_load(p->change->state_fd, p->change->service);
    for (size_t i = 0; i < p->change->n; i++) {
        plan_edit(p, &p->change->edits[i]);
    }
    return true;
}
