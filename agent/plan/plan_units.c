/* A plan names the units of changed files, the units that commands restart, and their dependents.
 */
#include "plan_units.h"

#include "change_units.h"
#include "reloads.h"

static bool names_units(const struct reloads *all)
{
    for (size_t i = 0; i < all->n; i++) {
        if (all->list[i].command->units.n > 0) {
            return true;
        }
    }
    return false;
}

static void add_refreshed(struct unit_plan *p, const struct change *c)
{
    _cleanup_str_list_ struct str_list paths = {0};

    for (size_t i = 0; i < c->n; i++) {
        if (c->files[i].is_unit) {
            str_list_put(&paths, c->files[i].dest);
        }
    }
    unit_plan_refresh(&p->host, &paths, &p->tasks);
}

static void add_named(
    struct unit_plan *p, const struct unit_command *command, struct plan_line *line)
{
    for (const struct unit_use *use = command->uses; use < command->uses + command->n; use++) {
        const struct unit_task *edited = unit_tasks_find(&p->tasks, use->unit);

        /* With its new file, the unit may be unable to reload. */
        if (use->verb == UNIT_RELOADS_OR_RESTARTS && edited != NULL && edited->run == RUN_NAME) {
            line->canary.restarts = true;
        }
        unit_plan_command((struct unit){p->host.bus, use->unit}, use->verb, &p->tasks);
    }
}

/* A dependent stops or restarts with the unit that it needs, unless it has a start of its own. */
static void add_dependents(struct unit_plan *p)
{
    const size_t n_own = p->tasks.n;

    for (size_t i = 0; i < n_own; i++) {
        _cleanup_str_list_ struct str_list units = unit_dependents(&p->host, &p->tasks.list[i]);
        const enum unit_run run = p->tasks.list[i].run == RUN_STOP ? RUN_STOP : RUN_RESTART;

        for (size_t k = 0; k < units.n; k++) {
            struct unit_task *t = unit_tasks_get(&p->tasks, units.items[k]);
            const bool has_own_start = t < p->tasks.list + n_own && unit_task_starts(t);

            t->run = has_own_start ? RUN_RESTART : MAX(t->run, run);
        }
    }
}

/* PLAN_UNIT_VERBS if the operator would see nothing. */
static enum plan_unit_verb verb_of(const struct unit_host *h, const struct unit_task *t)
{
    if (t->run == RUN_MASKED) {
        return PLAN_UNIT_MASKED;
    }
    if (!unit_counts_as_running(h, t->unit)) {
        return unit_task_starts(t) ? PLAN_UNIT_START : PLAN_UNIT_VERBS;
    }
    if (t->run == RUN_STOP) {
        return PLAN_UNIT_STOP;
    }
    return t->run == RUN_RESTART ? PLAN_UNIT_RESTART : PLAN_UNIT_VERBS;
}

static void add_to_line(const struct unit_plan *p, struct plan_line *line, struct arena *memory)
{
    for (const struct unit_task *t = p->tasks.list; t < p->tasks.list + p->tasks.n; t++) {
        const enum plan_unit_verb verb = verb_of(&p->host, t);
        /* A renamed daemon stops and starts, which is as much as a restart. */
        const bool interrupts = verb == PLAN_UNIT_RESTART || verb == PLAN_UNIT_STOP;

        if (verb != PLAN_UNIT_VERBS && line->units[verb].n < PLAN_UNITS_MAX) {
            texts_add(memory, &line->units[verb], t->unit);
        }
        if (interrupts && !unit_name_is(t->unit, ".timer")) {
            line->canary.restarts = true;
        }
    }
}

void plan_units_describe(
    const struct change *c, struct rendered *r, struct plan_line *line, struct arena *memory)
{
    _cleanup_(unit_change_deinit) struct unit_change edits = change_units_edits(c);
    _cleanup_(unit_plan_deinit) struct unit_plan p = {.change = &edits};
    _cleanup_(reloads_deinit) struct reloads all = {0};

    reloads_choose(&all, c, c->s, false);
    if (edits.n == 0 && !all.restarts_units && !names_units(&all)) {
        return;
    }
    if (!unit_plan_make(&p)) {
        return;
    }
    if (all.restarts_units) {
        add_refreshed(&p, c);
    }
    for (size_t i = 0; i < all.n; i++) {
        add_named(&p, &all.list[i].command->units, line);
    }
    add_dependents(&p);
    add_to_line(&p, line, memory);
    for (size_t i = 0; i < p.warnings.n; i++) {
        rendered_warn(r, &(struct diagnostic){.cause = p.warnings.items[i]});
    }
}
