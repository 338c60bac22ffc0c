/* A rollback compares each live file with its entry, and so needs no record of its progress.
 *
 * It first removes the files that the change has created, which frees room. If a file still fails,
 * the remaining files are tried one by one, in place if the disk is full, for as long as any of
 * them succeeds: each may free the room for the next. */
#include "rollback.h"

#include <errno.h>
#include <fcntl.h>

#include "file_put.h"
#include "log.h"
#include "unit_file.h"
#include "unit_swap.h"

struct rollback {
    const struct undo_log *log;
    int replaced_fd;
    struct place_dir dir; /* of the last file */
    struct err error;     /* of the last file that has failed */
    int rc;
};

/* The log will go, and its copy may be the only one. */
static int keep_unrestored(const struct rollback *r, const struct undo_entry *e)
{
    _cleanup_free_ char *name = file_copy_name(e->dest, ".unrestored");
    int rc;

    if (e->kind != UNDO_RESTORE) {
        return 0;
    }
    rc = file_copy_link(r->log->fd, e->copy, r->replaced_fd, name);
    if (rc == 0) {
        log_warn("cannot restore a previous file, and keeps it in the state directory file=%s "
                 "copy=replaced/%s",
            e->dest, name);
        rc = dir_sync_fd(r->replaced_fd);
    }
    return rc == -ENOENT ? 0 : rc;
}

static int give_up(const struct rollback *r, const struct undo_entry *lost, struct err *reterr)
{
    for (size_t i = 0; i < r->log->n; i++) {
        const int rc = keep_unrestored(r, &r->log->entries[i]);

        if (rc < 0) {
            return err_because(reterr, rc, "cannot keep the previous %s", r->log->entries[i].dest);
        }
    }
    return err_set(reterr, -EBADMSG,
        "the copy of the previous %s is missing or corrupt in the state directory, so the files "
        "stay as they are",
        lost->dest);
}

static int check_copies(const struct rollback *r, struct err *reterr)
{
    const struct undo_log *log = r->log;

    for (const struct undo_entry *e = log->entries; e < log->entries + log->n; e++) {
        const int rc =
            e->kind == UNDO_RESTORE ? file_copy_check(log->fd, e->copy, e->old_digest) : 0;

        if (rc == -EBADMSG) {
            return give_up(r, e, reterr);
        }
        if (rc < 0) {
            return err_because(reterr, rc, "cannot read the copy of the previous %s", e->dest);
        }
    }
    return 0;
}

static struct file_wish wish_of(const struct undo_log *log, const struct undo_entry *e)
{
    return (struct file_wish){.dest = e->dest,
        .meta = e->kind == UNDO_RESTORE ? &e->meta : NULL,
        .copy = e->copy,
        .copy_dir = log->fd,
        .is_exact = true};
}

static int keep_edit(struct rollback *r, const struct undo_entry *e, const struct live_file *live,
    struct err *reterr)
{
    _cleanup_free_ char *name = file_copy_name(e->dest, ".edit");
    struct stat st;
    int rc;

    if (file_copy_digest(live) == e->new_digest) {
        return 0;
    }
    if (e->may_skip && fstat(live->fd, &st) == 0 && st.st_size > PLACE_USERS_FILE_MAX) {
        return err_set(reterr, -EFBIG, "%s was edited, and is too large for a copy", e->dest);
    }
    rc = file_copy_matches(live, r->replaced_fd, name) ? 0 : file_copy_age(r->replaced_fd, name);
    if (rc == 0) {
        rc = file_copy_keep(live, r->replaced_fd, name);
    }
    if (rc < 0) {
        return err_because(reterr, rc,
            "%s was edited during the change, and the state directory cannot take a copy", e->dest);
    }
    log_warn("a file was edited during its change, and is rolled back; the state directory has the "
             "edited file file=%s copy=replaced/%s",
        e->dest, name);
    return 0;
}

/* Returns 1 if the file must change, 0 if not, or -errno. */
static int prepare(struct rollback *r, const struct undo_entry *e, struct err *reterr)
{
    _cleanup_(live_file_close) struct live_file live = {.fd = -1};
    int rc = place_dir_visit(&r->dir, e->dest, reterr);

    if (rc == -ENOENT) { /* the directory is gone, or its disk is not mounted */
        return keep_unrestored(r, e);
    }
    if (rc < 0) {
        return rc;
    }
    place_clear(&r->dir, e->dest);
    if (e->kind == UNDO_NOTHING) {
        return 0;
    }
    rc = live_file_open(r->dir.fd, place_name(e->dest), &live);
    if (rc == -EINVAL) {
        return err_set(reterr, rc, "%s is no longer a regular file: move it away", e->dest);
    }
    if (rc < 0) {
        return err_because(reterr, rc, "cannot read %s", e->dest);
    }
    if (live.fd < 0) {
        return e->kind == UNDO_RESTORE;
    }
    if (e->kind == UNDO_RESTORE && file_copy_matches(&live, r->log->fd, e->copy)) {
        return !file_meta_equal(&live.meta, &e->meta);
    }
    rc = keep_edit(r, e, &live, reterr);
    return rc < 0 ? rc : 1;
}

static void note_failure(struct rollback *r, const struct undo_entry *e, int rc, const char *why)
{
    if (e->may_skip && place_is_users_fault(rc) && keep_unrestored(r, e) == 0) {
        log_warn("cannot roll a file back: %s", why);
        return;
    }
    r->rc = err_set(&r->error, rc, "%s", why);
}

/* Returns the entries of the files that must change, the removals first. The caller's. */
static const struct undo_entry **find_work(struct rollback *r, size_t *ret_n)
{
    static const enum undo_kind order[] = {UNDO_NOTHING, UNDO_REMOVE, UNDO_RESTORE};
    const struct undo_entry **work = NULL;

    *ret_n = 0;
    for (size_t k = 0; k < ARRAY_SIZE(order); k++) {
        for (size_t i = 0; i < r->log->n; i++) {
            const struct undo_entry *e = &r->log->entries[i];
            _cleanup_err_ struct err why = {0};
            const int rc = e->kind == order[k] ? prepare(r, e, &why) : 0;

            if (rc < 0) {
                note_failure(r, e, rc, why.text);
            } else if (rc > 0) {
                LIST_ADD(work, *ret_n) = e;
            }
        }
    }
    return work;
}

static bool put_together(const struct rollback *r, const struct undo_entry **work, size_t n)
{
    _cleanup_free_ struct file_wish *wishes = xcalloc(n + 1, sizeof(*wishes));

    for (size_t i = 0; i < n; i++) {
        wishes[i] = wish_of(r->log, work[i]);
    }
    return file_put(wishes, n, OVERWRITE_MOUNTS, NULL) == 0;
}

/* Returns whether another round may bring more files back. */
static bool put_singly(struct rollback *r)
{
    size_t n, n_done = 0;
    _cleanup_free_ const struct undo_entry **work = find_work(r, &n);

    for (size_t i = 0; i < n; i++) {
        const struct file_wish wish = wish_of(r->log, work[i]);
        _cleanup_err_ struct err why = {0};
        const int rc = file_put(&wish, 1, OVERWRITE_IF_FULL, &why);

        if (rc < 0) {
            note_failure(r, work[i], rc, why.text);
        }
        n_done += rc == 0;
    }
    return n_done > 0 && r->rc < 0;
}

static void remove_new_directories(const struct undo_log *log)
{
    for (const struct undo_entry *e = log->entries; e < log->entries + log->n; e++) {
        place_prune(e->dest, e->n_made);
    }
}

/* A file which was never swapped counts too, since its unit may have been stopped already. */
static struct unit_change unit_edits_of(const struct undo_log *log, int state_fd)
{
    struct unit_change units = {state_fd, log->service, .direction = UNITS_ROLLBACK};
    _cleanup_str_list_ struct str_list restarted =
        unit_note_load(state_fd, NOTE_STALE, log->service);
    _cleanup_str_list_ struct str_list paths = {0};

    for (const struct undo_entry *e = log->entries; e < log->entries + log->n; e++) {
        const bool differs = e->kind != UNDO_NOTHING && e->old_digest != e->new_digest;
        struct unit_edit *edit = differs ? unit_change_add(&units, e->dest) : NULL;

        if (differs && restarted.n > 0) {
            LIST_ADD(paths.items, paths.n) = xstrdup(e->dest);
        }
        if (edit != NULL && e->kind == UNDO_REMOVE) {
            edit->is_removed = true;
        } else if (edit != NULL) {
            (void)file_read_at(log->fd, e->copy, UNIT_FILE_BYTES_MAX, &edit->after, NULL);
        }
    }
    units.stale = unit_plan_find_stale(&restarted, &paths);
    return units;
}

bool rollback_prepare_units(const struct undo_log *log, const struct state_dir *dir)
{
    _cleanup_(unit_change_deinit) struct unit_change units = unit_edits_of(log, dir->fd);

    return unit_change_prepare(&units);
}

static void begin_units(const struct undo_log *log, int state_fd)
{
    _cleanup_(unit_change_deinit) struct unit_change units = unit_edits_of(log, state_fd);
    _cleanup_err_ struct err why = {0};

    if (unit_change_begin(&units, &why) < 0) {
        log_warn("%s; restart them by hand service=%s", why.text, log->service);
    }
}

int rollback_run(const struct undo_log *log, const struct state_dir *dir, struct err *reterr)
{
    enum { ROUNDS_MAX = 8 }; /* a file that cannot get its former owner is written in each round */
    struct rollback r = {.log = log, .replaced_fd = dir->replaced_fd, .dir.fd = -1};
    _cleanup_free_ const struct undo_entry **work = NULL;
    const int rc = check_copies(&r, reterr);
    bool is_done;
    size_t n;

    if (rc < 0) {
        return rc;
    }
    begin_units(log, dir->fd);
    work = find_work(&r, &n);
    is_done = put_together(&r, work, n) && r.rc == 0;
    for (int round = 0; !is_done && round < ROUNDS_MAX; round++) {
        r.rc = 0;
        is_done = !put_singly(&r);
    }
    remove_new_directories(log);
    if (r.rc < 0) {
        (void)err_set(reterr, r.rc, "%s", r.error.text);
    }
    err_clear(&r.error);
    place_dir_close(&r.dir);
    return r.rc;
}
