/* A reload that is still owed does not say for which files, so all commands run then. */
#include "reloads.h"

#include <fnmatch.h>

#include "argv.h"
#include "replace.h"
#include "unit_file.h"

static void add(struct reloads *r, const struct command *command, bool may_fail)
{
    for (size_t i = 0; i < r->n; i++) {
        if (argv_equal(r->list[i].command->argv, command->argv)) {
            r->list[i].may_fail = r->list[i].may_fail && may_fail;
            return;
        }
    }
    if (command->argv != NULL) {
        LIST_ADD(r->list, r->n) = (struct reload){command, may_fail, NULL};
    }
}

static bool is_of(const struct change_file *f, const struct service_file *section)
{
    const char *set = service_file_set(section);

    return set != NULL ? f->set != NULL && strcmp(set, f->set) == 0
                       : strcmp(section->dest, f->dest) == 0;
}

static bool is_in_place(const struct reloads *r, const struct change_file *f)
{
    if (r->is_back || f->kind == CHANGE_NONE) {
        return f->now.exists;
    }
    return f->kind != CHANGE_REMOVE;
}

/* A command such as postmap fails without its file, so the service's reload follows a removal.
 * Returns the number of changed files that need no other reload. */
static size_t add_each(
    struct reloads *r, const struct change *c, const struct service_file *section, bool may_fail)
{
    const bool needs_all = c->is_owed || c->n_changed == 0;
    size_t n = 0;

    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if ((needs_all || f->kind != CHANGE_NONE) && is_of(f, section) && is_in_place(r, f)) {
            LIST_ADD(r->list, r->n) = (struct reload){&section->reload, may_fail, f->dest};
            n++;
        }
    }
    return n;
}

/* Returns the number of changed files with a reload of their own. */
static size_t add_own(
    struct reloads *r, const struct change *c, const struct service *s, bool may_fail)
{
    const bool needs_all = c->is_owed || c->n_changed == 0;
    size_t n = 0;

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        const size_t n_before = n;

        if (f->reload.argv == NULL ||
            (f > s->files && f->tree != NULL && f[-1].tree != NULL &&
                strcmp(f->tree, f[-1].tree) == 0)) {
            continue;
        }
        if (f->reloads_each) {
            n += add_each(r, c, f, may_fail);
            continue;
        }
        for (size_t i = 0; i < c->n; i++) {
            n += c->files[i].kind != CHANGE_NONE && is_of(&c->files[i], f);
        }
        if (needs_all || n > n_before) {
            add(r, &f->reload, may_fail);
        }
    }
    return needs_all ? 0 : n;
}

static const struct service_file *section_of(const struct service *s, const struct change_file *f)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (is_of(f, &s->files[i])) {
            return &s->files[i];
        }
    }
    return NULL;
}

/* A removed unit has no section any more. */
static bool is_unit(const struct service *s, const struct change_file *f)
{
    const struct service_file *section = section_of(s, f);

    return section != NULL ? section->unit != NULL : unit_path_is_of_systemd(f->dest);
}

static size_t count_units(const struct change *c, const struct service *s)
{
    size_t n = 0;

    for (size_t i = 0; i < c->n && !c->is_owed; i++) {
        n += c->files[i].kind != CHANGE_NONE && !c->files[i].is_rewritten &&
            is_unit(s, &c->files[i]);
    }
    return n;
}

static bool has_changed(const struct change_file *f)
{
    if (f->is_rewritten) {
        return f->now.is_file && !place_attrs_match(&f->now, &f->attrs);
    }
    return f->kind != CHANGE_NONE;
}

/* The text of a setup is a file of its service, and also changes with a rename or a rollback.
 * New commands need their test in any case. */
static bool is_skipped_setup(const struct change *c, const struct change_file *f)
{
    if (!c->skips_setup || c->is_owed || c->has_new_commands || f->kind == CHANGE_NONE) {
        return false;
    }
    return fnmatch("*/" STATE_GENERATED "/*" SERVICE_SETUP_SUFFIX, f->dest, 0) == 0;
}

static size_t count_skipped_setups(const struct change *c)
{
    size_t n = 0;

    for (size_t i = 0; i < c->n; i++) {
        n += is_skipped_setup(c, &c->files[i]) && !c->files[i].is_rewritten;
    }
    return n;
}

static bool has_other_change(const struct change *c, const struct service *s)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        const struct service_file *section;

        if ((!c->is_owed && !has_changed(f)) || unit_path_is_of_systemd(f->dest)) {
            continue;
        }
        if (is_skipped_setup(c, f)) {
            continue;
        }
        section = section_of(s, f);
        if (section == NULL || section->reload.argv == NULL) {
            return true;
        }
    }
    return false;
}

void reloads_choose(
    struct reloads *r, const struct change *c, const struct service *judge, bool is_back)
{
    size_t n_own;

    reloads_deinit(r);
    r->is_back = is_back;
    /* A restart that has brought a unit's new file into effect must also undo it. But it may be
     * this very command that has failed. */
    if (judge != c->s) {
        (void)add_own(r, c, c->s, true);
    }
    n_own = add_own(r, c, judge, false) + count_skipped_setups(c);
    if (service_owns_units(judge)) {
        n_own += count_units(c, judge);
        r->has_other_files = count_units(c, judge) + count_skipped_setups(c) < c->n_changed;
        r->restarts_units = judge->reload.argv == NULL && has_other_change(c, judge);
    }
    if (n_own == 0 || n_own < c->n_changed) {
        add(r, &judge->reload, false);
    }
}

static bool has_restart(const struct change *c, const struct service *judge, bool is_back)
{
    _cleanup_(reloads_deinit) struct reloads r = {0};

    reloads_choose(&r, c, judge, is_back);
    for (size_t i = 0; i < r.n; i++) {
        if (r.list[i].command->units.restarts) {
            return true;
        }
    }
    return false;
}

bool reloads_restart(const struct change *c, const struct service *previous)
{
    return has_restart(c, c->s, false) || (previous != NULL && has_restart(c, previous, true));
}

struct amount reloads_pace(const struct service *s, bool restarts)
{
    const struct rollout_policy *policy = &s->rollout;

    if (policy->mode == ROLLOUT_COUNT || policy->mode == ROLLOUT_PERCENT) {
        return (struct amount){policy->width, policy->mode == ROLLOUT_PERCENT};
    }
    return restarts && !policy->is_chosen ? RELOADS_RESTART_PACE : (struct amount){0};
}

char *reloads_describe(const struct reloads *r)
{
    struct strbuf text = {0};

    for (const struct reload *x = r->list; x < r->list + r->n; x++) {
        strbuf_append_str(&text, x > r->list ? "; " : "");
        for (char *const *word = x->command->argv; *word != NULL; word++) {
            _cleanup_free_ char *filled =
                text_replace(*word, SERVICE_DEST, x->dest != NULL ? x->dest : SERVICE_DEST);

            strbuf_printf(&text, "%s%s", word != x->command->argv ? " " : "", filled);
        }
    }
    return strbuf_take_cstr(&text);
}

void reloads_deinit(struct reloads *r)
{
    free(r->list);
    *r = (struct reloads){0};
}
