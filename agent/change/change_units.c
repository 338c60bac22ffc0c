/* A plan and a swap ask the same rules. Files with equal contents need only a daemon-reload, so a
 * section may move to another service. */
#include "change_units.h"

#include "unit_file.h"
#include "unit_swap.h"

/* ---- units to remove ---- */

static bool has_mark(const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_(unit_file_deinit) struct unit_file file = {0};

    (void)file_read(path, UNIT_FILE_BYTES_MAX, &text, NULL);
    file = unit_file_parse(strbuf_bytes(&text));
    return file.is_owned;
}

bool change_units_is_local_leftover(const struct change *c, const struct path_record *r)
{
    /* The section may have moved into a service file with a mistake. */
    if (c->s->group != NULL || c->paths.wanted->faults.n > 0 || r->set[0] != '\0') {
        return false;
    }
    if (strcmp(r->service, c->s->name) != 0 ||
        wanted_paths_find(c->paths.wanted, r->path, "") != NULL) {
        return false;
    }
    return pattern_matches(UNIT_FILE_DIRECTORY, r->path) && has_mark(r->path);
}

/* ---- tasks ---- */

/* Later puts have the same version, but are no part of its revert. */
static bool is_revert(const struct change *c)
{
    if (c->version.reverts_to == 0) {
        return false;
    }
    return c->checkpoint != NULL || c->record.revision <= c->version.planned_at;
}

static struct unit_change edits_of(const struct change *c)
{
    struct unit_change units = {
        c->dir->fd, c->s->name, .direction = is_revert(c) ? UNITS_REVERT : UNITS_FORWARD};

    if (c->s->is_confd && !service_has_hooks(c->s)) { /* as with -sync-only */
        return units;
    }
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        struct unit_edit *edit = f->kind != CHANGE_NONE ? unit_change_add(&units, f->dest) : NULL;

        if (edit != NULL && f->kind == CHANGE_REMOVE) {
            edit->is_removed = true;
        } else if (edit != NULL) {
            strbuf_append_bytes(&edit->after, f->contents);
        }
    }
    return units;
}

int change_units_begin(const struct change *c, struct err *reterr)
{
    _cleanup_(unit_change_deinit) struct unit_change units = edits_of(c);

    return unit_change_begin(&units, reterr);
}

/* PLAN_UNIT_VERBS if the operator would see nothing. */
static enum plan_unit_verb verb_of(const struct unit_task *t)
{
    const bool is_active = t->active_since_us != 0;

    if (t->run == RUN_MASKED) {
        return PLAN_UNIT_MASKED;
    }
    if (t->run == RUN_STOP && is_active) {
        return PLAN_UNIT_STOP;
    }
    if (unit_task_starts(t) && !is_active) {
        return PLAN_UNIT_START;
    }
    return t->run == RUN_RESTART && !unit_name_is(t->unit, ".target") ? PLAN_UNIT_RESTART
                                                                      : PLAN_UNIT_VERBS;
}

void change_units_describe(
    const struct change *c, bool restarts_all, struct plan_line *line, struct arena *memory)
{
    _cleanup_(unit_change_deinit) struct unit_change units = edits_of(c);
    _cleanup_str_list_ struct str_list refreshed = {0};
    _cleanup_unit_tasks_ struct unit_tasks tasks = {0};

    for (size_t i = 0; restarts_all && i < c->n; i++) {
        if (c->files[i].is_unit) {
            LIST_ADD(refreshed.items, refreshed.n) = xstrdup(c->files[i].dest);
        }
    }
    tasks = unit_change_preview(&units, &refreshed);
    for (size_t i = 0; i < tasks.n; i++) {
        const enum plan_unit_verb verb = verb_of(&tasks.list[i]);
        const char *unit = tasks.list[i].unit;

        if (verb != PLAN_UNIT_VERBS && line->units[verb].n < PLAN_UNITS_MAX) {
            texts_add(memory, &line->units[verb], unit);
        }
        /* A renamed daemon stops and starts, which is as much as a restart. */
        if ((verb == PLAN_UNIT_RESTART || verb == PLAN_UNIT_STOP) &&
            !unit_name_is(unit, ".timer")) {
            line->canary.restarts = true;
        }
    }
}
