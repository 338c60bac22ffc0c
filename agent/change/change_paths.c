/* A wanted file takes the record of its path, whichever service or section has written it. That is
 * all that a rename or a move needs. */
#include "change_paths.h"

#include <errno.h>

#include "change_units.h"
#include "old_records.h"

/* ---- records ---- */

void change_paths_select(struct change *c)
{
    _cleanup_free_ const char **patterns = NULL;
    size_t n = 0;

    for (size_t i = 0; i < c->s->n_files; i++) {
        const char *pattern = service_file_pattern(&c->s->files[i]);

        if (n == 0 || strcmp(patterns[n - 1], pattern) != 0) {
            LIST_ADD(patterns, n) = pattern;
        }
    }
    record_set_deinit(&c->record);
    c->record = record_store_select(c->dir, c->s->name, patterns, n);
}

/* Whether the record describes the file at its path, as far as this service is concerned. */
static bool describes_file(const struct change *c, const struct path_record *r)
{
    const bool is_own = strcmp(r->service, c->s->name) == 0, is_local = r->group[0] == '\0';

    if (r->state == PATH_FORGOTTEN || r->state == PATH_RELEASED) {
        return false;
    }
    if (c->s->group == NULL) {
        return r->state == PATH_MANAGED && (is_own || is_local);
    }
    /* To a site, the file of a local service is an original. */
    return r->past.origin != FILE_UNKNOWN || (is_own && !is_local);
}

static void take_record(struct change *c, struct change_file *f, const struct path_record *r)
{
    const bool is_of_other = r->service[0] != '\0' && strcmp(r->service, c->s->name) != 0;

    f->record = r;
    f->known = describes_file(c, r) ? r : NULL;
    c->paths.n_gained += is_of_other && r->state == PATH_MANAGED;
}

static bool has_original_below(const struct record_set *all, const char *path, size_t len)
{
    _cleanup_free_ char *directory = xstrndup(path, len);

    for (size_t i = record_set_seek(all, directory);
        i < all->n_paths && strncmp(all->paths[i]->path, directory, len) == 0; i++) {
        if (all->paths[i]->past.origin >= FILE_ADOPTED) {
            return true;
        }
    }
    return false;
}

/* The directories between a tree and its file, as far as no original has been below them. */
static unsigned count_own_directories(
    const struct change *c, const char *path, const struct service_file *tree)
{
    unsigned n = 0;

    for (size_t at = tree->dirs.from + 1; path[at] != '\0'; at++) {
        n += path[at] == '/' && !has_original_below(&c->record, path, at + 1);
    }
    return n;
}

static void add_lost(struct change *c, const struct path_record *r, struct path_work work)
{
    const struct service_file *set = work.set;
    const bool is_of_tree = set != NULL && set->tree != NULL;

    c->files = xreallocarray(c->files, c->n + 1, sizeof(*c->files));
    c->files[c->n++] = (struct change_file){.dest = r->path,
        .set = set != NULL ? service_file_set(set) : r->set,
        .attrs = {(mode_t)-1, (uid_t)-1, (gid_t)-1},
        .dirs.attrs = {(mode_t)-1, (uid_t)-1, (gid_t)-1},
        .is_plain = work.is_unit || is_of_tree,
        .is_unit = work.is_unit,
        .makes_dir = work.comes_back != NULL && r->digest == DIGEST_OF_NO_FILE,
        .is_lost = true,
        .record = r,
        .known = r,
        .work = work};
    if (is_of_tree) {
        c->files[c->n - 1].n_emptied = count_own_directories(c, r->path, set);
    } else if (set != NULL) {
        c->files[c->n - 1].may_skip = set_names_directory(set->dest);
    }
}

/* Adds the facts that only the disk knows. */
static struct path_work find_work(const struct change *c, const struct path_record *r)
{
    const struct change_paths *p = &c->paths;
    const struct path_view view = {c->s, c->is_retired, p->sets, p->n_sets, p->wanted, p->revision};
    const struct path_work work = path_work_of(&view, r);

    /* The earlier file of a removed unit would start an old release of its program. */
    if (work.comes_back != NULL && !work.is_revert && change_units_has_mark(r->path)) {
        return (struct path_work){FATE_GIVEN_UP, .is_unit = work.is_unit, .state = PATH_DELETED};
    }
    if (p->wanted == NULL) {
        return work;
    }
    if (work.fate == FATE_KEPT && change_units_is_local_leftover(c, r)) {
        return (struct path_work){FATE_DELETED, .is_unit = true, .state = PATH_RELEASED};
    }
    if (work.fate == FATE_GIVEN_UP && wanted_paths_have_alias(p->wanted, r->path)) {
        return (struct path_work){FATE_KEPT, .state = PATH_RELEASED};
    }
    return work;
}

static void add_work(struct change *c, const struct path_record *r)
{
    const struct path_work work = find_work(c, r);

    if (work.fate == FATE_HANDED_OVER) {
        c->paths.n_handed_over++;
    } else if (work.fate == FATE_KEPT) {
        struct path_record draft = *r;

        draft.state = work.state;
        draft.service = c->s->name;
        draft.was_kept = work.state == PATH_KEPT;
        draft.is_left_behind = r->state == PATH_MANAGED ? work.is_left_behind : r->is_left_behind;
        record_set_put(&c->paths.kept, path_record_new(&draft));
    } else if (work.fate != FATE_NONE) {
        add_lost(c, r, work);
    }
}

/* Both lists are sorted. */
void change_paths_match(struct change *c)
{
    const size_t n_wanted = c->n;
    size_t at = 0;

    for (size_t i = 0; i < c->record.n_paths; i++) {
        const struct path_record *r = c->record.paths[i];

        while (at < n_wanted && strcmp(c->files[at].dest, r->path) < 0) {
            at++;
        }
        if (at < n_wanted && strcmp(c->files[at].dest, r->path) == 0) {
            take_record(c, &c->files[at++], r);
        } else {
            add_work(c, r);
        }
    }
}

void change_paths_recall(struct change *c, struct change_file *f)
{
    const struct path_record *r =
        c->s->group != NULL ? old_records_find(c->dir, f->dest, f->now.digest) : NULL;

    if (r != NULL) {
        record_set_put(&c->record, r);
        take_record(c, f, r);
        change_paths_restore_attrs(c, f);
    }
}

/* ---- attributes ---- */

static void take_meta(struct change_file *f, struct bytes meta, unsigned fields)
{
    struct dec d = dec_make(meta);

    file_meta_deinit(&f->earlier);
    f->earlier = file_meta_decode(&d);
    file_attrs_take(&f->attrs, &f->earlier.attrs, fields);
}

/* A secret must not get the readers of an earlier file, unless a revert asks for that. */
static bool is_back(const struct change *c, const struct change_file *f, bool is_reverted)
{
    if (f->known == NULL) {
        return c->version.reverts_to != 0;
    }
    if (digest_is_of_regular_file(f->known->digest)) {
        return false;
    }
    return is_reverted || (f->known->past.was_removed && !f->is_secret);
}

void change_paths_restore_attrs(const struct change *c, struct change_file *f)
{
    const struct file_past past = f->known != NULL ? f->known->past : (struct file_past){0};
    const bool is_file = !f->is_absent && !S_ISLNK(f->attrs.mode);
    const struct wanted_paths *w = c->paths.wanted;
    bool is_reverted = false;

    /* A link and an absent file replace all attributes of the file that was there. */
    f->set_attrs = is_file ? file_attrs_fields(&f->attrs) : ATTR_ALL;
    if (f->record == NULL || c->s->group == NULL) {
        return;
    }
    if ((past.set_attrs & ~f->set_attrs) != 0 && w != NULL) {
        const struct given_up_line *line = given_up_find(&w->given_up, GIVEN_UP_ATTRS, f->dest);

        is_reverted = line != NULL;
        f->secrets.attrs_go_back_to = is_reverted ? MAX(line->reverts_to, (int64_t)1) : 0;
    }
    if (is_reverted) {
        file_attrs_take(&f->attrs, &past.attrs, past.set_attrs & ~f->set_attrs);
    }
    if (is_file && f->record->removed_meta.len > 0 && is_back(c, f, is_reverted)) {
        take_meta(f, f->record->removed_meta, ~file_attrs_fields(&f->attrs));
    }
}

/* ---- saved files ---- */

/* Of a huge file, f->contents gets only the beginning. */
static bool load_saved(
    const struct change *c, struct change_file *f, const struct saved_file *saved)
{
    _cleanup_free_ char *name = file_copy_name(f->dest, saved->suffix);
    const int rc = file_read_at(c->dir->replaced_fd, name, PLACE_FILE_MAX, &f->first_bytes, NULL);

    if (rc < 0 && rc != -EFBIG) {
        return false;
    }
    if (rc == -EFBIG) {
        _cleanup_free_ char *path = xasprintf("%s/replaced/%s", c->dir->path, name);

        f->huge_path = realpath(path, NULL);
        f->first_bytes.len = PLACE_DIGESTED_MAX;
    }
    f->first = TAKE_PTR(name);
    f->contents = strbuf_bytes(&f->first_bytes);
    f->digest = digest_of(f->contents) | (saved->digest & DIGEST_LINK);
    f->lines = count_lines(f->contents);
    if (saved->meta.len > 0) {
        take_meta(f, saved->meta, ATTR_ALL);
    } else {
        file_attrs_take(&f->attrs, &f->record->past.attrs, f->record->past.set_attrs);
    }
    if (!digest_is_of_regular_file(saved->digest)) {
        f->attrs.mode = PLACE_LINK_MODE;
    }
    return f->digest == saved->digest;
}

bool change_paths_load_edit(const struct change *c, struct change_file *f, uint64_t rendered)
{
    const struct saved_file *edit = f->record != NULL ? &f->record->edit : NULL;

    if (edit == NULL || !edit->is_set || edit->rendered != rendered) {
        return false;
    }
    return version_place_undoes(c->version, edit->replaced_at) && load_saved(c, f, edit);
}

static bool is_saved_file_live(
    const struct change *c, const struct place_dir *d, const struct change_file *f)
{
    _cleanup_(live_file_close) struct live_file live = {.fd = -1};

    if (f->now.digest != f->digest || live_file_open(d->fd, place_name(f->dest), &live) < 0) {
        return false;
    }
    if (!file_copy_matches(&live, c->dir->replaced_fd, f->first)) {
        return false;
    }
    return f->earlier.is_complete ? file_meta_equal(&live.meta, &f->earlier)
                                  : place_attrs_match(&f->now, &f->attrs);
}

static bool must_stay(const struct change *c, struct change_file *f)
{
    if (f->is_edited || change_file_must_stay(f)) {
        return true;
    }
    return f->work.comes_back != NULL && !load_saved(c, f, f->work.comes_back);
}

void change_paths_give_up(const struct change *c, const struct place_dir *d, struct change_file *f)
{
    if (must_stay(c, f)) {
        f->work.state = PATH_FORGOTTEN;
    } else if (f->work.comes_back == NULL) {
        f->kind = f->now.exists ? CHANGE_REMOVE : CHANGE_NONE;
    } else if (!f->now.exists) {
        f->kind = CHANGE_CREATE;
    } else {
        f->kind = is_saved_file_live(c, d, f) ? CHANGE_NONE : CHANGE_REPLACE;
    }
}
