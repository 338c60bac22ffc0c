/* Adjusts the reload commands of a service to the state of its units (unit_rules.h). It adds a
 * restart if a unit still runs with the defaults of its package, and drops a command whose units
 * are started or restarted anyway. */
#include "runner_impl.h"
#include "setup_record.h"
#include "unit_rules.h"

static bool has_first_files(const struct runner *r)
{
    if (r->terms.undone != NULL) {
        /* A rollback counts only if it removes a new service. The first files of this service have
         * restarted the unit, so their removal must restart it again. */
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
    LIST_ADD(all->commands, all->n) = command;
}

static bool has_defaults(const struct runner *r, const char *unit)
{
    if (r->env->setups == NULL || r->terms.policy.is_restart || !has_first_files(r)) {
        return false;
    }
    return setup_record_has_unit(r->env->setups->directory, unit);
}

/* Adds the restarts that the units of this command need, also to `tasks`. Returns whether the
 * command itself must still run. */
static bool fit_command(struct runner *r, const struct unit_command *c, struct unit_tasks *tasks)
{
    bool is_needed = c->n == 0 || c->does_more;

    for (const struct unit_use *use = c->uses; use < c->uses + c->n; use++) {
        struct unit_task *task = unit_tasks_get(tasks, use->unit);
        const enum unit_need need = unit_rules_need(*task, use->verb, has_defaults(r, use->unit));

        if (need == NEEDS_RESTART) {
            add_restart(&r->units.restarts, use->unit, c->leaves_stopped);
            task->run = RUN_RESTART;
        }
        is_needed = is_needed || need == NEEDS_COMMAND;
    }
    return is_needed;
}

/* The tasks for units run first, then the added restarts, and then the service's own commands,
 * beginning with the first that is still needed. This command may make a file that the daemon
 * reads, as postmap does, so all later commands stay too. */
void runner_add_restarts(struct runner *r)
{
    _cleanup_unit_tasks_ struct unit_tasks tasks = {0};
    struct reloads *reloads = &r->reloads;
    struct reload *list = NULL;
    size_t n = 0, first_kept = reloads->n;

    runner_deinit_restarts(r);
    if (r->units.has_tasks) {
        tasks = unit_tasks_load(r->env->dir->fd, r->s->name);
    }
    for (size_t i = 0; i < reloads->n; i++) {
        if (fit_command(r, &reloads->list[i].command->units, &tasks)) {
            first_kept = MIN(first_kept, i);
        }
    }
    for (size_t i = 0; i < r->units.restarts.n; i++) {
        r->units.restarts.commands[i].timeout_ms = r->s->reload.timeout_ms;
        LIST_ADD(list, n) = (struct reload){.command = &r->units.restarts.commands[i]};
    }
    for (size_t i = first_kept; i < reloads->n; i++) {
        LIST_ADD(list, n) = reloads->list[i];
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
    r->units.restarts = (struct runner_restarts){0};
}
