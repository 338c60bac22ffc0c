/* Finds the units that each edit concerns, and gathers their facts for unit_rules.h. With each
 * task, the plan saves how to undo it. A rollback or a revert to exactly this file takes the saved
 * task. */
#include "unit_plan.h"

#include <systemd/sd-daemon.h>
#include <uv.h>

#include "crc32c.h"
#include "file.h"
#include "timer_rules.h"
#include "unit_job.h"
#include "unit_rules.h"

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

static bool loses_only_file(
    const struct unit_plan *p, const struct unit_edit *edit, const char *unit)
{
    _cleanup_free_ char *template = unit_name_with(unit, "");

    if (!edit->is_removed || unit_path_is_drop_in(edit->path)) {
        return false;
    }
    return !will_have_file(p, unit) && !will_have_file(p, template);
}

static bool will_have_timer(const struct unit_plan *p, const struct unit_facts *f)
{
    const int len = (int)(strrchr(f->file_unit, '.') - f->file_unit);
    _cleanup_free_ char *path = xasprintf(UNIT_FILE_DIRECTORY "%.*s.timer", len, f->file_unit);
    const struct unit_edit *timer = find_edit(p, path);

    if (!unit_name_is(f->unit, ".service")) {
        return false;
    }
    return timer != NULL ? !timer->is_removed : f->has_timer;
}

/* A failed unit should run, since the change may be its cure. */
static void read_state(
    const struct unit_host *h, const struct unit_tasks *pending, struct unit_facts *f)
{
    const struct unit u = {h->bus, f->unit};
    const struct unit_task *task = unit_tasks_find(pending, u.name);

    f->is_masked = unit_is_masked(u);
    f->is_oneshot = unit_is_oneshot(u);
    f->has_timer = unit_has_timer(u);
    f->is_job = f->has_timer && unit_is_job(u);
    f->should_run = !f->is_oneshot && (!unit_is_stopped(u) || unit_counts_as_running(h, u.name));
    if (task != NULL && unit_task_starts(task)) {
        f->should_run = true;
    }
}

static bool is_enabled(const struct unit_plan *p, struct unit u)
{
    const struct unit_task *pending = unit_tasks_find(&p->pending, u.name);

    if (pending != NULL && pending->links != LINKS_KEEP) {
        return pending->links != LINKS_DISABLE;
    }
    return unit_file_is(u, "enabled");
}

/* ---- undoing ---- */

static uint32_t digest_of(const char *path, const struct strbuf *text)
{
    return crc32c(crc32c(0, path, strlen(path)), text->data, text->len);
}

static struct unit_task load_undo(
    const struct unit_plan *p, const struct unit_edit *edit, const char *unit)
{
    if (p->change->direction == UNITS_FORWARD) {
        return (struct unit_task){0};
    }
    return unit_undo_load(p->host.state_fd, unit, digest_of(edit->path, &edit->after));
}

static void save_undo(const struct unit_plan *p, const struct unit_edit *edit, const char *unit,
    struct unit_task undo)
{
    if (p->saves_undo && unit_plan_has_facts(p)) {
        unit_undo_save(p->host.state_fd, unit, digest_of(edit->path, &edit->before), undo);
    }
}

/* ---- the plan ---- */

static void add_task(struct unit u, struct unit_task t, struct unit_tasks *tasks)
{
    struct unit_task *merged = unit_tasks_get(tasks, u.name);

    merged->run = MAX(merged->run, t.run);
    merged->links = MAX(merged->links, t.links);
    merged->active_since_us = unit_has_ended(u) ? 0 : MAX(unit_active_since_us(u), (uint64_t)1);
}

/* Enabling a unit enables those of its Also=. The way back disables them only if they were
 * disabled. */
static void plan_also(
    struct unit_plan *p, const struct unit_edit *edit, const struct unit_facts *f, bool enables)
{
    for (size_t i = 0; i < f->before.also.n; i++) {
        const struct unit u = {p->host.bus, f->before.also.items[i]};

        if (unit_job_is_unit_name(u.name) && load_undo(p, edit, u.name).links == LINKS_DISABLE) {
            add_task(u, (struct unit_task){.links = LINKS_DISABLE}, &p->tasks);
        }
    }
    for (size_t i = 0; i < f->after.also.n; i++) {
        const struct unit u = {p->host.bus, f->after.also.items[i]};
        const bool gets_links = enables && !is_enabled(p, u);

        if (unit_job_is_unit_name(u.name) && strchr(u.name, '.') != NULL) {
            save_undo(p, edit, u.name,
                (struct unit_task){.links = gets_links ? LINKS_DISABLE : LINKS_KEEP});
        }
    }
}

static void warn_of_timer(struct unit_plan *p, const struct unit_facts *f)
{
    const struct unit timer = {p->host.bus, f->unit};
    _cleanup_str_list_ struct str_list jobs = unit_texts(timer, OF_UNIT, "Triggers");
    struct timer_facts facts = {
        .has_run = unit_start_age_us(timer) != 0, .boot_age_us = uv_hrtime() / 1000};
    _cleanup_free_ char *setting = NULL, *text = NULL;

    if (jobs.n > 0) {
        facts.job_start_age_us = unit_start_age_us((struct unit){timer.bus, jobs.items[0]});
        facts.job_end_age_us = unit_end_age_us((struct unit){timer.bus, jobs.items[0]});
    }
    setting = timer_early_setting(&f->after, &facts);
    if (setting != NULL) {
        text = xasprintf("this change makes %s start its job, because of %s", f->unit, setting);
        str_list_put(&p->warnings, text);
    }
}

static bool runs_afterwards(const struct unit_facts *f, struct unit_task t)
{
    return unit_task_starts(&t) || (f->should_run && t.run < RUN_STOP);
}

/* systemd enables no alias, such as sshd.service on Debian, and a disabled unit loses its aliases.
 * So the links are a task of the real unit. */
static void plan_unit(struct unit_plan *p, const struct unit_edit *edit, struct unit_facts *f)
{
    const struct unit u = {p->host.bus, f->unit};
    const bool is_drop_in = unit_path_is_drop_in(edit->path);
    _cleanup_free_ char *real_name = is_drop_in ? unit_real_name(u) : xstrdup(u.name);
    const struct unit real = {u.bus, real_name};
    struct unit_task t;

    if (!is_drop_in && !f->after.is_owned && !unit_has(u, OF_UNIT, "Id", u.name)) {
        return; /* the file is only an alias */
    }
    read_state(&p->host, &p->pending, f);
    f->is_enabled = is_enabled(p, real);
    f->is_generated = is_drop_in && unit_file_is(u, "generated");
    f->loses_only_file = loses_only_file(p, edit, u.name);
    f->will_have_timer = will_have_timer(p, f);
    f->undo = load_undo(p, edit, u.name);
    t = unit_rules_task(f);
    if (unit_name_is(u.name, ".timer") && runs_afterwards(f, t)) {
        warn_of_timer(p, f);
    }
    plan_also(p, edit, f, t.links == LINKS_ENABLE || t.links == LINKS_RENEW);
    save_undo(p, edit, u.name, unit_rules_undo(f, t));
    add_task(u, (struct unit_task){.run = t.run}, &p->tasks);
    add_task(real, (struct unit_task){.links = t.links}, &p->tasks);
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

        str_list_put(units, name);
    }
}

/* After a failed write, no file lists the instances that were about to start. */
static void add_pending(
    struct str_list *units, const char *template, const struct unit_tasks *pending)
{
    for (size_t i = 0; i < pending->n; i++) {
        _cleanup_free_ char *name = unit_name_with(pending->list[i].unit, "");

        if (strcmp(name, template) == 0) {
            str_list_put(units, pending->list[i].unit);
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
    _cleanup_str_list_ struct str_list units = units_of(p->host.bus, edit->path);
    struct unit_facts f = {.file_unit = name};

    if (name == NULL || only_rewrites(p, edit)) {
        return;
    }
    f.before = unit_file_parse(strbuf_bytes(&edit->before));
    f.after = unit_file_parse(strbuf_bytes(&edit->after));
    add_instances(&units, name, &f.before);
    add_instances(&units, name, &f.after);
    add_pending(&units, name, &p->pending);
    for (size_t i = 0; i < units.n; i++) {
        f.unit = units.items[i];
        plan_unit(p, edit, &f);
    }
    unit_file_deinit(&f.before);
    unit_file_deinit(&f.after);
}

/* A stopped unit reads its environment at its next start, as does a job. */
static void plan_stale(struct unit_plan *p, const char *unit)
{
    struct unit_facts f = {.unit = unit};

    read_state(&p->host, &p->pending, &f);
    if (unit_rules_refresh(&f) == RUN_RESTART) {
        add_task(
            (struct unit){p->host.bus, unit}, (struct unit_task){.run = RUN_RESTART}, &p->tasks);
    }
}

struct str_list unit_plan_find_stale(const struct str_list *units, const struct str_list *paths)
{
    _cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = NULL;
    struct str_list stale = {0};

    if (units->n == 0 || paths->n == 0 || !unit_plan_is_possible() || manager_open(&bus) < 0) {
        return stale;
    }
    for (size_t i = 0; i < units->n; i++) {
        if (unit_reads_environment((struct unit){bus, units->items[i]}, paths)) {
            str_list_put(&stale, units->items[i]);
        }
    }
    return stale;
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

void unit_plan_refresh(
    const struct unit_host *h, const struct str_list *paths, struct unit_tasks *tasks)
{
    for (size_t i = 0; i < paths->n; i++) {
        _cleanup_str_list_ struct str_list units = unit_plan_units_of(h->bus, paths->items[i]);

        for (size_t k = 0; k < units.n; k++) {
            struct unit_facts f = {.unit = units.items[k]};
            struct unit_task t = {0};

            read_state(h, &(struct unit_tasks){0}, &f);
            t.run = unit_rules_refresh(&f);
            if (t.run != RUN_NOTHING) {
                add_task((struct unit){h->bus, f.unit}, t, tasks);
            }
        }
    }
}

void unit_plan_command(struct unit u, enum unit_verb verb, struct unit_tasks *tasks)
{
    const bool restarts =
        verb == UNIT_RESTARTS || (verb == UNIT_RELOADS_OR_RESTARTS && unit_restarts_to_reload(u));

    if ((verb & (UNIT_MAY_RELOAD | UNIT_RESTARTS)) != 0 && !unit_is_stopped(u)) {
        add_task(u, (struct unit_task){.run = restarts ? RUN_RESTART : RUN_JUDGE}, tasks);
    }
}

void unit_plan_deinit(struct unit_plan *p)
{
    (void)sd_bus_flush_close_unref(p->host.bus);
    unit_tasks_deinit(&p->pending);
    unit_tasks_deinit(&p->tasks);
    str_list_deinit(&p->warnings);
}

bool unit_plan_is_possible(void)
{
    return sd_booted() > 0 && geteuid() == 0;
}

bool unit_plan_has_facts(const struct unit_plan *p)
{
    return sd_bus_is_open(p->host.bus) > 0;
}

bool unit_plan_make(struct unit_plan *p)
{
    p->host = (struct unit_host){.state_fd = p->change->state_fd, .service = p->change->service};
    if (!unit_plan_is_possible() || manager_open(&p->host.bus) < 0) {
        return false;
    }
    p->pending = unit_tasks_load(p->change->state_fd, p->change->service);
    for (size_t i = 0; i < p->change->n; i++) {
        plan_edit(p, &p->change->edits[i]);
    }
    for (size_t i = 0; i < p->change->stale.n; i++) {
        plan_stale(p, p->change->stale.items[i]);
    }
    return true;
}
