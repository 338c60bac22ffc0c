/* A change may spare an edit that is on the disk, or bring back a saved edit. In both cases the
 * record notes the site's contents, so the file still counts as edited.
 *
 * An edit must not block a version. After a failed check, the change drops each single edit in
 * turn, and then all edits. A dropped edit is overwritten and saved. */
#include "change_edits.h"

#include "change_paths.h"

enum { SINGLE_TRIES_MAX = 5 }; /* each costs a check, also if the version itself is at fault */

#define EXCHANGE(a, b)                                                                             \
    do {                                                                                           \
        typeof(a) first_ = (a);                                                                    \
        (a) = (b);                                                                                 \
        (b) = first_;                                                                              \
    } while (0)

static bool keeps_edits(const struct change *c)
{
    return c->s->group != NULL && !c->repairs_drift;
}

static bool can_spare(const struct change *c, const struct change_file *f)
{
    if (!f->is_edited || f->is_lost || f->kind == CHANGE_NONE) {
        return false;
    }
    /* Neither a missing file nor the file of a stranger is an operator's edit. */
    if (!f->now.exists || !f->now.is_trusted) {
        return false;
    }
    return c->is_look || f->known->digest == f->digest;
}

static void exchange_contents(struct change_file *f)
{
    EXCHANGE(f->contents, f->edit.aside.contents);
    EXCHANGE(f->attrs, f->edit.aside.attrs);
    EXCHANGE(f->digest, f->edit.aside.digest);
    EXCHANGE(f->lines, f->edit.aside.lines);
    EXCHANGE(f->first, f->edit.aside.first);
    EXCHANGE(f->huge_path, f->edit.aside.huge_path);
    EXCHANGE(f->earlier, f->edit.aside.earlier);
}

static void set_dropped(struct change *c, struct change_file *f, bool is_dropped)
{
    if (f->edit.is_dropped == is_dropped) {
        return;
    }
    f->edit.is_dropped = is_dropped;
    if (f->edit.kind == EDIT_SAVED) {
        exchange_contents(f);
    } else if (is_dropped) {
        f->kind = f->is_absent ? CHANGE_REMOVE : CHANGE_REPLACE;
        f->is_left_out = false;
        c->n_changed++;
    } else {
        f->kind = CHANGE_NONE;
        f->is_left_out = true;
        c->n_changed--;
    }
}

static bool can_restore(const struct change *c, const struct change_file *f)
{
    if (f->is_lost || f->is_left_out || f->is_absent) {
        return false;
    }
    return !can_spare(c, f); /* the newer edit wins */
}

void change_edits_restore(struct change *c)
{
    if (!keeps_edits(c) || c->version.reverts_to == 0 || c->is_look) {
        return;
    }
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (!can_restore(c, f)) {
            continue;
        }
        exchange_contents(f);
        if (change_paths_load_edit(c, f, f->edit.aside.digest)) {
            f->edit.kind = EDIT_SAVED;
            f->kind = f->now.exists ? CHANGE_REPLACE : CHANGE_CREATE;
            f->is_rewritten = false;
        } else {
            exchange_contents(f);
        }
    }
}

void change_edits_spare(struct change *c)
{
    if (!keeps_edits(c)) {
        return;
    }
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->edit.kind == EDIT_NONE && can_spare(c, f)) {
            f->edit.kind = EDIT_PRESENT;
            f->edit.is_dropped = true;
            set_dropped(c, f, false);
        }
    }
}

bool change_edits_try_without(struct change *c, size_t *n_tries)
{
    const size_t choice = (*n_tries)++;
    size_t n = 0, n_singles, position = 0;

    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        n += f->edit.kind != EDIT_NONE;
    }
    n_singles = n > 1 ? MIN(n, (size_t)SINGLE_TRIES_MAX) : 0;
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->edit.kind != EDIT_NONE) {
            set_dropped(c, f, choice < n_singles ? position == choice : choice == n_singles);
            position++;
        }
    }
    return n > 0 && choice <= n_singles;
}

void change_edits_keep_all(struct change *c)
{
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->edit.kind != EDIT_NONE) {
            set_dropped(c, f, false);
        }
    }
}

void change_edits_drop_spared(struct change *c)
{
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->edit.kind == EDIT_PRESENT) {
            set_dropped(c, f, true);
        }
    }
}

uint64_t change_edits_digest(const struct change *c)
{
    uint64_t digest = 0;

    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->edit.kind != EDIT_NONE && !f->edit.is_dropped) {
            digest += bytes_hash(bytes_str(f->dest)) ^
                (f->edit.kind == EDIT_SAVED ? f->digest : f->now.digest);
        }
    }
    return digest;
}

bool change_edits_are_spared(const struct change *c)
{
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->edit.kind == EDIT_PRESENT && !f->edit.is_dropped) {
            return true;
        }
    }
    return false;
}
