/* A plan and a swap ask the same rules. Files with equal contents need only a daemon-reload, so a
 * section may move to another service. */
#include "change_units.h"

#include "reloads.h"

/* ---- units to remove ---- */

bool change_units_has_mark(const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_(unit_file_deinit) struct unit_file file = {0};

    if (!pattern_matches(UNIT_FILE_DIRECTORY, path)) {
        return false;
    }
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
    return change_units_has_mark(r->path);
}

/* ---- environment files ---- */

static struct str_list list_only_reloaded(const struct change *c)
{
    _cleanup_(reloads_deinit) struct reloads all = {};
    _cleanup_str_list_ struct str_list restarted = {};
    struct str_list reloaded = {};

    reloads_choose(&all, c, c->s, false);
    for (size_t i = 0; i < all.n; i++) {
        unit_command_list(&all.list[i].command->units, UNIT_MAY_RELOAD, &reloaded);
        unit_command_list(&all.list[i].command->units, UNIT_RESTARTS, &restarted);
    }
    for (size_t i = 0; i < restarted.n; i++) {
        (void)str_list_remove(&reloaded, restarted.items[i]);
    }
    return reloaded;
}

void change_units_find_stale(struct change *c)
{
    _cleanup_str_list_ struct str_list units = {}, paths = {};

    if (c->is_live || c->s->is_confd || c->n_changed == 0) {
        return;
    }
    units = list_only_reloaded(c);
    for (const struct change_file *f = c->files; f < c->files + c->n && units.n > 0; f++) {
        if (f->kind == CHANGE_REMOVE || (f->kind != CHANGE_NONE && f->digest != f->now.digest)) {
            LIST_ADD(paths.items, paths.n) = xstrdup(f->dest);
        }
    }
    c->stale_units = unit_plan_find_stale(&units, &paths);
}

/* ---- tasks ---- */

struct unit_change change_units_edits(const struct change *c)
{
    struct unit_change units = {
        c->dir->fd, c->s->name, .direction = change_is_revert(c) ? UNITS_REVERT : UNITS_FORWARD};

    if (c->s->is_confd && !service_has_hooks(c->s)) { /* as with -sync-only */
        return units;
    }
    str_list_put_all(&units.stale, &c->stale_units);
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
    _cleanup_(unit_change_deinit) struct unit_change units = change_units_edits(c);

    return unit_change_begin(&units, reterr);
}

bool change_units_are_concerned(const struct change *c)
{
    _cleanup_(unit_change_deinit) struct unit_change units = change_units_edits(c);

    return !unit_change_is_empty(&units) && unit_plan_is_possible();
}

bool change_units_prepare(const struct change *c)
{
    _cleanup_(unit_change_deinit) struct unit_change units = change_units_edits(c);

    return unit_change_prepare(&units);
}
