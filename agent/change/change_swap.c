/* A swap has four steps:
 *
 *   1. copy each present file into the undo log, and derive the metadata of its successor;
 *   2. write the log's list, and sync the log unless the change can do without that;
 *   3. make the missing directories, and put the files;
 *   4. label the new files.
 *
 * A failure in step 1 or 2 has changed nothing. A failure in step 3 rolls back. */
#include "change_swap.h"

#include <errno.h>

#include "change_end.h"
#include "change_units.h"
#include "file_put.h"
#include "relabel.h"
#include "rollback.h"

static bool is_written(const struct change_file *f)
{
    return f->kind != CHANGE_NONE || f->needs_attrs;
}

static bool leaves_file(const struct change_file *f)
{
    return is_written(f) && f->kind != CHANGE_REMOVE;
}

/* ---- the new files ---- */

static struct file_meta wanted_meta(const struct change_file *f, const struct live_file *live)
{
    const struct file_attrs link_attrs = {PLACE_LINK_MODE, (uid_t)-1, (gid_t)-1};
    const struct file_attrs attrs = place_wanted_attrs(&f->now, &f->attrs);
    const struct file_meta *base = f->earlier.is_complete ? &f->earlier : NULL;
    struct file_meta ret;

    if (f->first != NULL && base != NULL) {
        return file_meta_copy(base);
    }
    if (S_ISLNK(f->attrs.mode)) {
        return file_meta_derive(NULL, &link_attrs);
    }
    ret = file_meta_derive(f->now.is_file && f->now.is_trusted ? &live->meta : base, &attrs);
    ret.needs_owner = f->first == NULL && (f->attrs.uid != (uid_t)-1 || f->attrs.gid != (gid_t)-1);
    return ret;
}

static struct file_wish wish_of(const struct change *c, const struct change_file *f)
{
    if (!leaves_file(f)) {
        return (struct file_wish){.dest = f->dest};
    }
    if (f->first != NULL) {
        return (struct file_wish){.dest = f->dest,
            .meta = &f->meta,
            .copy = f->first,
            .copy_dir = c->dir->replaced_fd,
            .is_exact = true};
    }
    return (struct file_wish){.dest = f->dest,
        .meta = &f->meta,
        .contents = f->contents,
        .unless_like = f->needs_attrs ? &f->now.st : NULL};
}

/* ---- the undo log ---- */

/* The check has taken time, so the file may differ from the file that change_stage has seen. */
static int open_present(const struct change *c, struct place_dir *d, struct change_file *f,
    struct undo_entry *e, struct live_file *ret, struct err *reterr)
{
    int rc = place_dir_visit_any(d, f->dest, reterr);

    if (rc < 0) {
        return rc;
    }
    if (d->fd < 0 && leaves_file(f)) {
        e->n_made = place_count_missing(f->dest);
    }
    rc = d->fd >= 0 ? live_file_open(d->fd, place_name(f->dest), ret) : 0;
    if (rc == -EINVAL) {
        return err_set(reterr, rc, "%s exists and is not a regular file", f->dest);
    }
    if (rc < 0) {
        return err_because(reterr, rc, "cannot read %s", f->dest);
    }
    place_look_again(d, ret->fd, f->attrs.uid, &f->now);
    change_file_choose_access(c, f);
    file_meta_deinit(&f->meta);
    f->meta = wanted_meta(f, ret);
    return 0;
}

static int cannot_save(const struct change *c, const char *what, int rc, struct err *reterr)
{
    return err_set(reterr, rc, "cannot save a copy of %s in %s: %s. No file was changed.%s", what,
        c->dir->path, err_text(rc),
        rc == -ENOSPC || rc == -EDQUOT ? " Make room on that disk" : "");
}

static int save_file(
    struct change *c, struct place_dir *d, struct change_file *f, struct err *reterr)
{
    _cleanup_(live_file_close) struct live_file live = {.fd = -1};
    _cleanup_strbuf_ struct strbuf meta = {0};
    struct undo_entry *e = undo_log_add(&c->log, f->dest);
    int rc = open_present(c, d, f, e, &live, reterr);

    if (rc < 0) {
        return rc;
    }
    f->copy = e->copy;
    f->now.digest = DIGEST_OF_NO_FILE;
    if (live.fd >= 0) {
        rc = file_copy_make(&live, c->log.fd, e->copy, &f->now.digest);
        e->meta = file_meta_copy(&live.meta);
        file_meta_encode(&live.meta, &meta);
        f->previous_meta = arena_copy(&c->memory, strbuf_bytes(&meta));
    }
    if (rc < 0) {
        return cannot_save(c, f->dest, rc, reterr);
    }
    if (is_written(f)) {
        e->kind = live.fd >= 0 ? UNDO_RESTORE : UNDO_REMOVE;
    }
    e->old_digest = f->now.digest;
    e->new_digest = leaves_file(f) ? f->digest : DIGEST_OF_NO_FILE;
    e->n_emptied = f->n_emptied;
    e->may_skip = f->may_skip;
    return 0;
}

/* After a power cut a single file is either old or new, and the store can render both. A difference
 * from the record then says that a reload is owed. */
static bool needs_sync(const struct change *c)
{
    if (c->log.n > 1 || c->checkpoint != NULL) {
        return true;
    }
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->copy == NULL) {
            continue;
        }
        if (!change_file_is_known(f) || change_file_is_given_up(f) ||
            path_was_kept(c->paths.wanted, f->known)) {
            return true;
        }
    }
    return false;
}

static int sync_log(struct change *c, struct err *reterr)
{
    int rc = change_reserve_record(c);

    if (rc == 0) {
        rc = undo_log_sync(&c->log);
    }
    return rc == 0 ? 0 : cannot_save(c, "the previous files", rc, reterr);
}

static int begin_log(struct change *c, struct err *reterr)
{
    const int parent_fd =
        checkpoint_is_open(c->checkpoint) ? c->dir->inner_undo_fd : c->dir->undo_fd;
    const int rc = undo_log_begin(&c->log, parent_fd, c->s->name, c->record.serial);

    return rc == 0 ? 0 : cannot_save(c, "the previous files", rc, reterr);
}

static int write_log(struct change *c, struct err *reterr)
{
    const int rc = undo_log_write(&c->log);

    return rc == 0 ? 0 : cannot_save(c, "the previous files", rc, reterr);
}

static int save_files(struct change *c, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    int rc = begin_log(c, reterr);

    for (struct change_file *f = c->files; f < c->files + c->n && rc == 0; f++) {
        if (is_written(f) || change_file_adopts(c, f)) {
            rc = save_file(c, &d, f, reterr);
        }
    }
    if (rc != 0) {
        return rc;
    }
    rc = write_log(c, reterr);
    if (rc != 0) {
        return rc;
    }
    return needs_sync(c) ? sync_log(c, reterr) : 0;
}

/* ---- directories ---- */

static bool has_dir_attrs(const struct change_file *f)
{
    return file_attrs_fields(&f->dirs.attrs) != 0;
}

/* Files with attributes for their directories come first, and a parent before its children. */
static int by_directory(const void *a, const void *b)
{
    const struct change_file *x = *(struct change_file *const *)a;
    const struct change_file *y = *(struct change_file *const *)b;

    if (has_dir_attrs(x) != has_dir_attrs(y)) {
        return has_dir_attrs(x) ? -1 : 1;
    }
    return (int)((place_name(x->dest) - x->dest) - (place_name(y->dest) - y->dest));
}

static int make_directories(struct change_file **files, size_t n, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    int rc = 0;

    if (n > 0) {
        qsort((void *)files, n, sizeof(*files), by_directory);
    }
    for (size_t i = 0; i < n && rc == 0; i++) {
        rc = place_dir_visit_any(&d, files[i]->dest, reterr);
        if (rc == 0 && d.fd < 0) {
            rc = place_dir_make(&d, &files[i]->dirs, reterr);
        }
    }
    return rc;
}

static int make_missing_directories(struct change *c, struct err *reterr)
{
    _cleanup_free_ struct change_file **files = NULL;
    size_t n = 0;

    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (leaves_file(f) && f->makes_dir && !f->now.exists) {
            LIST_ADD(files, n) = f;
        }
    }
    return make_directories(files, n, reterr);
}

/* ---- putting ---- */

static void label_new_files(const struct change *c)
{
    char **paths = NULL;
    size_t n = 0;

    for (const struct undo_entry *e = c->log.entries; e < c->log.entries + c->log.n; e++) {
        _cleanup_free_ char *path = xstrdup(e->dest);

        /* Each directory once for each file would be a long list. */
        if (e > c->log.entries && place_is_beside(e->dest, e[-1].dest)) {
            continue;
        }
        for (unsigned i = 0; i < e->n_made; i++) {
            *strrchr(path, '/') = '\0';
            LIST_ADD(paths, n) = xstrdup(path);
        }
    }
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (leaves_file(f) && !f->meta.is_complete) {
            LIST_ADD(paths, n) = xstrdup(f->dest);
        }
    }
    relabel(paths, n);
    for (size_t i = 0; i < n; i++) {
        free(paths[i]);
    }
    free((void *)paths);
}

static bool has_directory(const struct change_file *f)
{
    return leaves_file(f) || f->now.exists;
}

static int put_files(struct change *c, struct err *reterr)
{
    _cleanup_free_ struct file_wish *wishes = NULL;
    _cleanup_err_ struct err e = {0};
    size_t n = 0;
    int rc = make_missing_directories(c, reterr);

    if (rc == 0) {
        rc = change_units_begin(c, reterr);
    }
    if (rc < 0) {
        return rc;
    }
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (is_written(f) && has_directory(f)) {
            LIST_ADD(wishes, n) = wish_of(c, f);
        }
    }
    /* A power cut can tear a write in place, so such a write needs a synced log. */
    rc = file_put(wishes, n, c->log.is_synced ? OVERWRITE_MOUNTS : OVERWRITE_NEVER, &e);
    if (rc == -EBUSY && !c->log.is_synced) {
        rc = sync_log(c, &e);
        if (rc == 0) {
            rc = file_put(wishes, n, OVERWRITE_MOUNTS, &e);
        }
    }
    if (rc < 0) {
        return err_set(reterr, rc, "%s", e.text);
    }
    label_new_files(c);
    return 0;
}

static int make_backups(const struct change *c, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    int rc = 0;

    for (const struct change_file *f = c->files; f < c->files + c->n && rc == 0; f++) {
        if (f->keeps_backup && f->kind == CHANGE_REPLACE && f->now.is_file) {
            rc = place_dir_visit(&d, f->dest, reterr);
            if (rc != 0) {
                return rc;
            }
            rc = place_back_up(&d, f->dest, &f->now, reterr);
        }
    }
    return rc;
}

/* If the rollback fails too, the log stays for the next change_stage. */
static void undo(struct change *c)
{
    if (rollback_run(&c->log, c->dir, NULL) == 0) {
        undo_log_remove(&c->log);
    }
}

int change_swap(struct change *c, struct err *reterr)
{
    int rc;

    decree_assert(c->log.service == NULL);
    rc = save_files(c, reterr);
    if (rc == 0) {
        rc = make_backups(c, reterr);
    }
    if (rc < 0) {
        undo_log_remove(&c->log);
        return rc;
    }
    rc = put_files(c, reterr);
    if (rc < 0) {
        undo(c);
    }
    return rc;
}

int change_restore(struct change *c, struct err *reterr)
{
    return rollback_run(&c->log, c->dir, reterr);
}

int change_swap_again(struct change *c, struct err *reterr)
{
    const int rc = put_files(c, reterr);

    if (rc < 0) {
        (void)change_restore(c, NULL); /* the log stays, since a reload is owed */
    }
    return rc;
}

/* ---- files for checks ---- */

static int list_source(
    struct change *c, struct place_dir *d, struct change_file *f, struct err *reterr)
{
    _cleanup_(live_file_close) struct live_file live = {.fd = -1};

    f->notes.stage_path = place_stage_path(f->dest);
    return open_present(c, d, f, undo_log_add(&c->log, f->dest), &live, reterr);
}

int change_show_sources(struct change *c, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    _cleanup_free_ struct change_file **files = NULL;
    size_t n = 0;
    int rc;

    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->has_source_check && leaves_file(f)) {
            LIST_ADD(files, n) = f;
        }
    }
    if (n == 0) {
        return 0;
    }
    rc = begin_log(c, reterr);
    for (size_t i = 0; i < n && rc == 0; i++) {
        rc = list_source(c, &d, files[i], reterr);
    }
    if (rc != 0) {
        return rc;
    }
    rc = write_log(c, reterr);
    if (rc != 0) {
        return rc;
    }
    rc = make_directories(files, n, reterr);
    for (size_t i = 0; i < n && rc == 0; i++) {
        const struct file_wish wish = wish_of(c, files[i]);

        rc = file_put_hidden(&wish, reterr);
    }
    return rc;
}

void change_hide_sources(struct change *c)
{
    (void)change_restore(c, NULL);
    undo_log_remove(&c->log);
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        free(TAKE_PTR(f->notes.stage_path));
    }
}
