/* The runner's part for units of systemd. The swap has left tasks on disk (unit_swap.h). They come
 * before the service's own reloads, and the judgement of the units comes last. */
#include <systemd/sd-daemon.h>

#include "runner_impl.h"
#include "unit_file.h"
#include "unit_helper.h"
#include "unit_tasks.h"

void runner_find_unit_tasks(struct runner *r)
{
    r->units.has_tasks = unit_tasks_exist(r->env->dir->fd, r->s->name);
}

static void watch(struct runner *r, char *unit_consume)
{
    LIST_ADD(r->units.owned.items, r->units.owned.n) = unit_consume;
    r->env->on_unit(r->data, unit_consume);
}

static void watch_file(struct runner *r, const struct rendered_file *f)
{
    _cleanup_(unit_file_deinit) struct unit_file file = unit_file_parse(strbuf_bytes(&f->contents));

    if (!unit_name_is_template(f->file->unit)) {
        watch(r, xstrdup(f->file->unit));
    }
    for (size_t i = 0; i < file.instances.n; i++) {
        watch(r, unit_name_with(f->file->unit, file.instances.items[i]));
    }
}

void runner_watch_units(struct runner *r)
{
    str_list_deinit(&r->units.owned);
    r->units.owned = (struct str_list){0};
    for (size_t i = 0; i < r->renderer.files.n; i++) {
        const struct rendered_file *f = &r->renderer.files.files[i];

        if (f->file->unit != NULL && unit_name_is(f->file->unit, ".service")) {
            watch_file(r, f);
        }
    }
}

/* In an apply, a restarted unit may only wait for its lock. */
static bool needs_judge(const struct runner *r)
{
    if (r->terms.policy.is_restart) {
        return unit_helper_is_named(r->s->restart.argv[0]);
    }
    if (!r->terms.is_new_version || !r->s->reload.units.restarts) {
        return false;
    }
    return sd_booted() > 0 && geteuid() == 0;
}

void runner_add_unit_steps(struct runner *r)
{
    static char apply[] = UNITS_APPLY, restart[] = UNITS_RESTART, judge[] = UNITS_JUDGE;
    static char *lines[][2] = {{apply}, {restart}, {judge}};
    struct reloads *all = &r->reloads;
    const bool applies = r->units.has_tasks || all->restarts_units;

    r->units.apply =
        (struct command){lines[all->restarts_units ? 1 : 0], .timeout_ms = r->s->reload.timeout_ms};
    r->units.judge = (struct command){lines[2], .timeout_ms = r->s->reload.timeout_ms};
    if (applies) {
        LIST_ADD(all->list, all->n) = (struct reload){0};
        memmove(all->list + 1, all->list, (all->n - 1) * sizeof(*all->list));
        all->list[0] = (struct reload){.command = &r->units.apply};
    }
    if (applies || needs_judge(r)) {
        LIST_ADD(all->list, all->n) = (struct reload){.command = &r->units.judge};
    }
}
