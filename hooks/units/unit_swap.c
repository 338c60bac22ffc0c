/* A unit stops while its files are still there, since its stop may need them. The notes are saved
 * first, so that a crash leaves no unit stopped for good. */
#include "unit_swap.h"

#include <errno.h>
#include <limits.h>
#include <systemd/sd-daemon.h>

#include "file.h"
#include "log.h"

/* ---- edits ---- */

struct unit_edit *unit_change_add(struct unit_change *c, const char *path)
{
    struct unit_edit edit = {.path = path};
    char target[PATH_MAX];
    ssize_t len;

    if (!unit_path_is_of_systemd(path)) {
        return NULL;
    }
    len = readlink(path, target, sizeof(target));
    if (len > 0) {
        strbuf_append(&edit.before, target, (size_t)len);
    } else {
        (void)file_read(path, UNIT_FILE_BYTES_MAX, &edit.before, NULL);
    }
    LIST_ADD(c->edits, c->n) = edit;
    return &c->edits[c->n - 1];
}

void unit_change_deinit(struct unit_change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        strbuf_deinit(&c->edits[i].before);
        strbuf_deinit(&c->edits[i].after);
    }
    free(c->edits);
    str_list_deinit(&c->stale);
}

/* ---- before the stop ---- */

static struct str_list list_stops(const struct unit_plan *p)
{
    struct str_list units = {0};

    for (const struct unit_task *t = p->tasks.list; t < p->tasks.list + p->tasks.n; t++) {
        if (unit_task_stops(t) &&
            !unit_has((struct unit){p->host.bus, t->unit}, OF_UNIT, "ActiveState", "inactive")) {
            log_info("stopping unit=%s service=%s", t->unit, p->host.service);
            str_list_put(&units, t->unit);
        }
    }
    return units;
}

/* Even an empty list of tasks makes the next round start the interrupted units. */
bool unit_change_prepare(const struct unit_change *c)
{
    _cleanup_(unit_plan_deinit) struct unit_plan p = {.change = c};
    _cleanup_str_list_ struct str_list stops = {0};

    if (unit_change_is_empty(c) || !unit_plan_make(&p) ||
        unit_dependents_note(&p.host, &p.tasks) < 0) {
        return false;
    }
    stops = list_stops(&p);
    if (stops.n == 0 || unit_tasks_save(c->state_fd, c->service, &p.pending) < 0) {
        return false;
    }
    return unit_note_save(c->state_fd, NOTE_TO_STOP, c->service, &stops) == 0;
}

/* ---- before the swap ---- */

static void add_to_pending(struct unit_tasks *pending, const struct unit_task *t)
{
    struct unit_task *saved = unit_tasks_get(pending, t->unit);

    if (t->run >= RUN_START || !unit_task_starts(saved)) {
        saved->run = t->run;
    }
    if (t->links != LINKS_KEEP) {
        saved->links = t->links;
    }
    saved->active_since_us = t->active_since_us;
}

/* systemd may have forgotten by now on which unit they depend. */
static void add_stopped_along(const struct unit_host *h, struct str_list *units)
{
    _cleanup_str_list_ struct str_list all =
        unit_note_load(h->state_fd, NOTE_INTERRUPTED, h->service);
    _cleanup_str_list_ struct str_list roots =
        unit_note_load(h->state_fd, NOTE_TO_STOP, h->service);

    for (size_t i = 0; i < all.n; i++) {
        if (!str_list_has(&roots, all.items[i]) &&
            !unit_is_active((struct unit){h->bus, all.items[i]})) {
            str_list_put(units, all.items[i]);
        }
    }
}

/* A later version may come after months, so it brings back only enabled dependents. */
static void recall_dependents(const struct unit_plan *p, const char *unit)
{
    const struct unit_host *h = &p->host;
    _cleanup_str_list_ struct str_list all = unit_note_load(h->state_fd, NOTE_STOPPED, unit),
                                       wanted = {0};

    for (size_t i = 0; i < all.n; i++) {
        const bool is_enabled =
            unit_has((struct unit){h->bus, all.items[i]}, OF_UNIT, "UnitFileState", "enabled");

        if (is_enabled || p->change->direction != UNITS_FORWARD) {
            str_list_put(&wanted, all.items[i]);
        }
    }
    (void)unit_note_add(h->state_fd, NOTE_INTERRUPTED, h->service, &wanted);
}

static void note_fate(const struct unit_plan *p, const struct unit_task *t)
{
    const struct unit_host *h = &p->host;
    _cleanup_str_list_ struct str_list dependents = {0};

    if (t->run == RUN_STOP) {
        dependents = unit_dependents_to_start(h, t);
        add_stopped_along(h, &dependents);
        (void)unit_note_save(h->state_fd, NOTE_STOPPED, t->unit, &dependents);
    } else if (t->run != RUN_NOTHING) {
        if (unit_task_starts(t)) {
            recall_dependents(p, t->unit);
        }
        unit_note_remove(h->state_fd, NOTE_STOPPED, t->unit);
    }
}

/* The recovery after a crash has no step for stops, and its service may be gone. */
static void begin_task(const struct unit_plan *p, const struct unit_task *t)
{
    const struct unit u = {p->host.bus, t->unit};

    note_fate(p, t);
    if (t->links >= LINKS_RENEW) {
        unit_disable(u);
    }
    if (p->change->direction == UNITS_ROLLBACK && unit_task_stops(t) && !unit_is_stopped(u)) {
        unit_queue_stop(u);
    }
}

int unit_change_begin(const struct unit_change *c, struct err *reterr)
{
    _cleanup_(unit_plan_deinit) struct unit_plan p = {
        c, .saves_undo = c->direction != UNITS_ROLLBACK};
    int rc;

    if (unit_change_is_empty(c) || !unit_plan_make(&p)) {
        return 0;
    }
    if (c->direction != UNITS_ROLLBACK && !unit_plan_has_facts(&p)) {
        return err_set(reterr, -ECONNRESET,
            "systemd has closed the connection before the units were read; try again");
    }
    p.pending.needs_daemon_reload = p.pending.needs_daemon_reload || c->n > 0;
    for (size_t i = 0; i < p.tasks.n; i++) {
        add_to_pending(&p.pending, &p.tasks.list[i]);
    }
    rc = unit_note_add(c->state_fd, NOTE_STALE, c->service, &c->stale);
    if (rc == 0) {
        rc = unit_tasks_save(c->state_fd, c->service, &p.pending);
    }
    if (rc < 0) {
        return err_because(reterr, rc, "cannot note the changed units in the state directory");
    }
    (void)unit_dependents_note(&p.host, &p.tasks);
    for (size_t i = 0; i < p.tasks.n; i++) {
        begin_task(&p, &p.tasks.list[i]);
    }
    unit_sync_links();
    return 0;
}

bool unit_awaits_command(const struct unit_command *command)
{
    _cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = NULL;
    _cleanup_str_list_ struct str_list units = {0};

    unit_command_list(command, UNIT_GETS_JOB, &units);
    if (command->leaves_stopped) {
        return false;
    }
    if (units.n == 0 || sd_booted() <= 0 || manager_open(&bus) < 0) {
        return false;
    }
    for (size_t i = 0; i < units.n; i++) {
        if (!unit_is_active((struct unit){bus, units.items[i]})) {
            return true;
        }
    }
    return false;
}
