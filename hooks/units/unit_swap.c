/* A unit stops while its files are still there, since its stop may need them. The tasks are saved
 * first, so that a crash leaves no unit stopped for good. */
#include "unit_swap.h"

#include <limits.h>
#include <systemd/sd-daemon.h>

#include "file.h"
#include "log.h"
#include "unit_command.h"
#include "unit_file.h"

/* A unit may take longer than systemd's default of 90 s. Its stop then goes on beside the swap. */
#define STOP_TIMEOUT_US (UINT64_C(100) * 1000 * 1000)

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
}

struct unit_tasks unit_change_preview(const struct unit_change *c, const struct str_list *refreshed)
{
    _cleanup_(unit_plan_deinit) struct unit_plan p = {.change = c};
    struct unit_tasks tasks;

    if (c->n + refreshed->n > 0 && unit_plan_make(&p)) {
        unit_plan_refresh(p.bus, refreshed, &p.tasks);
    }
    tasks = p.tasks;
    p.tasks = (struct unit_tasks){0};
    return tasks;
}

/* ---- before the swap ---- */

/* A changed timer would fire at the next daemon-reload, if it has missed a time of its new
 * calendar. */
static bool pauses(const struct unit_task *t)
{
    return t->run == RUN_RESTART && unit_name_is(t->unit, ".timer") && t->active_since_us != 0;
}

static void add_to_pending(struct unit_tasks *pending, const struct unit_task *t)
{
    struct unit_task *saved = unit_tasks_get(pending, t->unit);

    if (t->run >= RUN_START || !unit_task_starts(saved)) {
        saved->run = pauses(t) ? RUN_START : t->run;
    }
    if (t->links != LINKS_KEEP) {
        saved->links = t->links;
    }
    saved->active_since_us = t->active_since_us;
}

static void stop_units(const struct unit_plan *p)
{
    _cleanup_free_ struct unit_request *stops = NULL;
    _cleanup_err_ struct err e = {0};
    size_t n = 0;

    for (size_t i = 0; i < p->tasks.n; i++) {
        const struct unit_task *t = &p->tasks.list[i];
        const struct unit u = {p->bus, t->unit};

        if (t->links >= LINKS_RENEW) {
            unit_disable(u);
        }
        if ((t->run == RUN_STOP || pauses(t)) && !unit_has(u, OF_UNIT, "ActiveState", "inactive")) {
            log_info("stopping unit=%s service=%s", t->unit, p->change->service);
            LIST_ADD(stops, n) = (struct unit_request){.unit = t->unit, .method = "StopUnit"};
        }
    }
    if (unit_run_jobs(p->bus, stops, n, STOP_TIMEOUT_US, &e) < 0) {
        log_warn("cannot stop its units: %s service=%s", e.text, p->change->service);
    }
}

int unit_change_begin(const struct unit_change *c, struct err *reterr)
{
    _cleanup_(unit_plan_deinit) struct unit_plan p = {
        c, .saves_undo = c->direction != UNITS_ROLLBACK};
    int rc;

    if (c->n == 0 || !unit_plan_make(&p)) {
        return 0;
    }
    p.pending.needs_daemon_reload = true;
    for (size_t i = 0; i < p.tasks.n; i++) {
        add_to_pending(&p.pending, &p.tasks.list[i]);
    }
    rc = unit_tasks_save(c->state_fd, c->service, &p.pending);
    if (rc < 0) {
        return err_because(reterr, rc, "cannot note the changed units in the state directory");
    }
    stop_units(&p);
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
