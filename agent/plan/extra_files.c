/* Walks the directory of each tree on the host. It follows no link below the directory, and stays
 * on its file system. The result is only advice, so an unreadable directory is no error. */
#include "extra_files.h"

#include <fts.h>

/* A tree may share its directory with a cache or with uploads, and the plan must not wait. */
enum { VISITS_MAX = 2 * SERVICE_FILES_MAX };

/* A set may have any name. */
static bool may_lie_in_tree(const char *dest, const struct service *s)
{
    const char *name = strstr(dest, SERVICE_SET_NAME);
    const size_t n_fixed = name != NULL ? (size_t)(name - dest) : SIZE_MAX;

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->tree != NULL && strncmp(dest, f->dest, MIN(f->dirs.from, n_fixed)) == 0) {
            return true;
        }
    }
    return false;
}

void other_dests_add(struct other_dests *o, const struct service *s, const struct service *other)
{
    for (const struct service_file *f = other->files; f < other->files + other->n_files; f++) {
        if (may_lie_in_tree(f->dest, s)) {
            tree_add(f->each != NULL ? &o->sets : &o->files,
                (struct tree_entry){.key = bytes_str(f->dest)});
        }
    }
}

void other_dests_deinit(struct other_dests *o)
{
    tree_deinit(&o->files);
    tree_deinit(&o->sets);
}

static struct bytes top_of(const struct service_file *tree)
{
    return bytes_make(tree->dest, tree->dirs.from);
}

static bool is_new_tree(const struct service_file *f, const struct service *current)
{
    if (f->tree == NULL) {
        return false;
    }
    for (size_t i = 0; current != NULL && i < current->n_files; i++) {
        if (current->files[i].tree != NULL && bytes_eq(top_of(&current->files[i]), top_of(f))) {
            return false;
        }
    }
    return true;
}

bool service_has_new_tree(const struct service *s, const struct service *current)
{
    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        const bool is_same_tree = f > s->files && f->tree != NULL && f[-1].tree != NULL &&
            strcmp(f->tree, f[-1].tree) == 0;

        if (!is_same_tree && is_new_tree(f, current)) {
            return true;
        }
    }
    return false;
}

static bool is_managed(const struct other_dests *all, const char *path)
{
    for (size_t i = 0; i < all->sets.n; i++) {
        _cleanup_free_ char *name = set_name_in((const char *)all->sets.entries[i].key.data, path);

        if (name != NULL) {
            return true;
        }
    }
    return tree_has_at_or_below(&all->files, bytes_str(path));
}

static void walk_tree(const char *top, const struct other_dests *all, struct tree *ret)
{
    FTS *walk = fts_open(
        (char *[]){(char *)top, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_XDEV, NULL);
    size_t n_visits = 0;

    if (walk == NULL) {
        return;
    }
    for (FTSENT *e; n_visits++ < VISITS_MAX && (e = fts_read(walk)) != NULL;) {
        const bool is_file = e->fts_info == FTS_F || e->fts_info == FTS_SL;

        if (strcmp(e->fts_name, ".git") == 0) {
            (void)fts_set(walk, e, FTS_SKIP);
        } else if (is_file && !is_managed(all, e->fts_path)) {
            tree_add(ret, (struct tree_entry){.key = bytes_str(e->fts_path)});
        }
    }
    (void)fts_close(walk);
}

void extra_files_find(const struct change *c, const struct service *current,
    struct other_dests *others, struct tree *ret)
{
    _cleanup_tree_ struct tree tops = {0};

    for (size_t i = 0; i < c->paths.n_sets; i++) {
        const struct service_file *f = c->paths.sets[i];

        if (is_new_tree(f, current)) {
            tree_add(&tops, (struct tree_entry){.key = top_of(f)});
        }
    }
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        tree_add(&others->files, (struct tree_entry){.key = bytes_str(f->dest)});
    }
    (void)tree_sort(&tops);
    (void)tree_sort(&others->files);
    for (size_t i = 0; i < tops.n; i++) {
        walk_tree((const char *)tops.entries[i].key.data, others, ret);
    }
    (void)tree_sort(ret);
}
