/* A package starts its daemon with its own defaults, and a reload may ignore a setting such as the
 * listening address. So a unit that a setup has started is restarted with the first files of each
 * service that reloads it.
 *
 * A daemon may die of a signal just after its start. So a restart, also for a changed unit file,
 * replaces a reload that would follow at once and does nothing else. */
#include "runner_impl.h"
#include "setup_record.h"
#include "unit_tasks.h"

static bool has_first_files(const struct runner *r)
{
    if (r->terms.undone != NULL) { /* the restart with these files is undone */
        return r->terms.is_retired;
    }
    return !runner_is_retired(r) && setups_awaits_first_files(&r->job.change.record);
}

static void add_restart(struct runner_restarts *all, const char *unit, bool leaves_stopped)
{
    char **argv = xcalloc(3, sizeof(*argv));
    struct command command = {0};

    argv[0] = xstrdup(leaves_stopped ? "systemd:try-restart" : "systemd:restart");
    argv[1] = xstrdup(unit);
    command_set(&command, argv);
    str_list_put(&all->units, unit);
    LIST_ADD(all->commands, all->n) = command;
}

static void find_restarts(struct runner *r, const struct unit_command *reload)
{
    for (const struct unit_use *use = reload->uses; use < reload->uses + reload->n; use++) {
        if ((use->verb & UNIT_MAY_RELOAD) == 0 ||
            str_list_has(&r->units.restarts.units, use->unit)) {
            continue;
        }
        if (setup_record_has_unit(r->env->setups->directory, use->unit)) {
            add_restart(&r->units.restarts, use->unit, reload->leaves_stopped);
        }
    }
}

/* The tasks run before all reloads. */
static void note_restarts_of_tasks(struct runner *r)
{
    _cleanup_unit_tasks_ struct unit_tasks tasks = unit_tasks_load(r->env->dir->fd, r->s->name);

    for (size_t i = 0; i < tasks.n; i++) {
        if (tasks.list[i].run == RUN_RESTART) {
            str_list_put(&r->units.restarts.units, tasks.list[i].unit);
        }
    }
}

static bool is_replaced(const struct runner_restarts *all, const struct unit_command *reload)
{
    for (size_t i = 0; i < reload->n; i++) {
        const struct unit_use *use = &reload->uses[i];

        if ((use->verb & UNIT_MAY_RELOAD) == 0 || !str_list_has(&all->units, use->unit)) {
            return false;
        }
    }
    return reload->n > 0 && !reload->does_more;
}

void runner_add_restarts(struct runner *r)
{
    struct reloads *reloads = &r->reloads;
    struct reload *list = NULL;
    size_t n = 0;
    bool has_other_command = false; /* it may make a file for the daemon, as postmap does */

    runner_deinit_restarts(r);
    if (r->units.has_tasks) {
        note_restarts_of_tasks(r);
    }
    if (r->env->setups != NULL && !r->terms.policy.is_restart && has_first_files(r)) {
        for (size_t i = 0; i < reloads->n; i++) {
            find_restarts(r, &reloads->list[i].command->units);
        }
    }
    for (size_t i = 0; i < r->units.restarts.n; i++) {
        r->units.restarts.commands[i].timeout_ms = r->s->reload.timeout_ms;
        LIST_ADD(list, n) = (struct reload){.command = &r->units.restarts.commands[i]};
    }
    for (size_t i = 0; i < reloads->n; i++) {
        if (has_other_command ||
            !is_replaced(&r->units.restarts, &reloads->list[i].command->units)) {
            has_other_command = true;
            LIST_ADD(list, n) = reloads->list[i];
        }
    }
    free(reloads->list);
    reloads->list = list;
    reloads->n = n;
}

void runner_deinit_restarts(struct runner *r)
{
    for (size_t i = 0; i < r->units.restarts.n; i++) {
        command_set(&r->units.restarts.commands[i], NULL);
    }
    free(r->units.restarts.commands);
    str_list_deinit(&r->units.restarts.units);
    r->units.restarts = (struct runner_restarts){0};
}
