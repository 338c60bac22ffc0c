/* The rollback itself is the recovery after a crash, so both take the same way. This file only
 * reads the undo logs beforehand, since a file may have a reload of its own. */
#include "change_undo.h"

#include "change_end.h"
#include "rollback.h"

static struct change_file *add_file(struct change *undone, const char *dest, const char *set)
{
    for (size_t i = 0; i < undone->n; i++) {
        if (strcmp(undone->files[i].dest, dest) == 0) {
            return &undone->files[i];
        }
    }
    LIST_ADD(undone->files, undone->n) =
        (struct change_file){.dest = text_keep(&undone->memory, dest),
            .set = text_keep(&undone->memory, set != NULL ? set : ""),
            .kind = CHANGE_REPLACE};
    undone->n_changed = undone->n;
    return &undone->files[undone->n - 1];
}

void change_undo_add(struct change *undone, const struct change *later, bool is_back)
{
    for (size_t i = 0; i < later->n; i++) {
        const struct change_file *f = &later->files[i];

        if (f->kind != CHANGE_NONE) {
            struct change_file *added = add_file(undone, f->dest, f->set);

            added->is_rewritten = false;
            added->now.exists = is_back ? f->now.exists : f->kind != CHANGE_REMOVE;
        }
    }
}

/* Only the records know to which set a file belongs. */
static void list_files(struct change *undone, int logs_fd, const struct record_set *before)
{
    _cleanup_(undo_log_close) struct undo_log log = {0};
    _cleanup_record_set_ struct record_set after = {0};

    if (undo_log_load(&log, logs_fd, undone->s->name) < 0) {
        return;
    }
    after = checkpoint_read_records(&log);
    for (size_t i = 0; i < log.n; i++) {
        const struct undo_entry *e = &log.entries[i];
        const struct path_record *known = record_set_find(before, e->dest);
        const size_t n_before = undone->n;
        struct change_file *f;

        if (e->kind == UNDO_NOTHING) {
            continue;
        }
        known = known != NULL ? known : record_set_find(&after, e->dest);
        f = add_file(undone, e->dest, known != NULL ? known->set : NULL);
        f->is_rewritten =
            e->old_digest == e->new_digest && (f->is_rewritten || undone->n > n_before);
    }
}

bool change_undo_prepare(const struct change *undone)
{
    _cleanup_(undo_log_close) struct undo_log log = {0};

    return undo_log_load(&log, undone->dir->undo_fd, undone->s->name) == 0 &&
        rollback_prepare_units(&log, undone->dir);
}

int change_undo(struct change *undone, struct err *reterr)
{
    const struct state_dir *dir = undone->dir;
    _cleanup_record_set_ struct record_set before = {0}, after = {0};
    struct stat st;
    int rc;

    before = record_store_select(dir, undone->s->name, NULL, 0);
    list_files(undone, dir->undo_fd, &before);
    list_files(undone, dir->inner_undo_fd, &before);
    undone->is_owed = before.is_owed;
    rc = change_recover(dir, undone->s->name, &after, reterr);
    for (size_t i = 0; i < undone->n; i++) {
        undone->files[i].now.exists = lstat(undone->files[i].dest, &st) == 0;
    }
    return rc;
}

int change_undo_finish(const struct change *undone, struct err *reterr)
{
    const struct state_dir *dir = undone->dir;
    _cleanup_record_set_ struct record_set record = {0};
    _cleanup_(undo_log_close) struct undo_log log = {0};
    int rc = change_recover(dir, undone->s->name, &record, reterr);

    if (rc < 0 || !record.is_owed) {
        return rc;
    }
    /* On a full disk, the log has stayed in place of the note in the record. */
    if (undo_log_load(&log, dir->undo_fd, undone->s->name) == 0) {
        undo_log_remove(&log);
    }
    record.is_owed = false;
    rc = record_store_commit(dir, undone->s->name, &record, false);
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot write the record of %s", undone->s->name);
}
