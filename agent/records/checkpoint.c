/* Extends, commits and unwinds the checkpoint of a service.
 *
 * An inner log goes only after the checkpoint covers all its files. So after a crash the inner log
 * and then the checkpoint bring back each file. The commit has the steps of any other change
 * (change_end.c), and the commit of the records decides it. */
#include "checkpoint.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "file_copy.h"
#include "rollback.h"

/* The first letter of a copy that waits in the log. An edit makes the earlier edits older. */
enum { MARK_COPY = '+', MARK_EDIT = '=' };

int checkpoint_reopen(struct checkpoint *p)
{
    decree_assert(!checkpoint_is_open(p));
    return undo_log_load(&p->log, p->dir->undo_fd, p->service);
}

void checkpoint_close(struct checkpoint *p)
{
    undo_log_close(&p->log);
}

/* ---- inner changes ---- */

/* Returns 1 if there was a change. */
static int undo_inner(const struct state_dir *dir, const char *service, struct err *reterr)
{
    _cleanup_(undo_log_close) struct undo_log inner = {0};
    _cleanup_err_ struct err e = {0};
    int rc = undo_log_load(&inner, dir->inner_undo_fd, service);

    if (rc < 0) {
        return rc == -ENOENT ? 0
                             : err_because(reterr, rc, "cannot read an undo log in %s", dir->path);
    }
    rc = rollback_run(&inner, dir, &e);
    if (rc < 0 && rc != -EBADMSG) { /* a lost copy would block the checkpoint for ever */
        return err_set(reterr, rc, "%s", e.text);
    }
    undo_log_remove(&inner);
    return 1;
}

struct record_set checkpoint_read_records(const struct undo_log *log)
{
    _cleanup_strbuf_ struct strbuf frame = {0};
    struct bytes rest, service;
    struct record_set waiting;

    (void)file_read_at(log->fd, UNDO_RECORD, SIZE_MAX / 2, &frame, NULL);
    rest = strbuf_bytes(&frame);
    (void)record_set_decode(&rest, &service, &waiting);
    return waiting;
}

int checkpoint_load_records(
    const struct checkpoint *p, struct record_set *records, struct err *reterr)
{
    _cleanup_record_set_ struct record_set waiting = checkpoint_read_records(&p->log);
    const int n_undone = undo_inner(p->dir, p->service, reterr);

    if (n_undone < 0) {
        return n_undone;
    }
    if (waiting.revision == 0) {
        return err_set(
            reterr, -EIO, "the checkpoint in %s/undo/%s is corrupt", p->dir->path, p->service);
    }
    waiting.is_owed = waiting.is_owed || n_undone > 0;
    record_set_update(records, &waiting);
    return 0;
}

static struct undo_entry *find_entry(const struct undo_log *log, const char *dest)
{
    for (size_t i = 0; i < log->n; i++) {
        if (strcmp(log->entries[i].dest, dest) == 0) {
            return &log->entries[i];
        }
    }
    return NULL;
}

static int add_entry(struct checkpoint *p, const struct undo_log *inner, const struct undo_entry *e)
{
    struct undo_entry *own = undo_log_add(&p->log, e->dest);

    own->kind = e->kind;
    own->meta = file_meta_copy(&e->meta);
    own->old_digest = e->old_digest;
    own->new_digest = e->new_digest;
    own->n_made = e->n_made;
    own->n_emptied = e->n_emptied;
    own->may_skip = e->may_skip;
    if (e->old_digest == DIGEST_OF_NO_FILE) {
        return 0;
    }
    return file_copy_link(inner->fd, e->copy, p->log.fd, own->copy);
}

/* Returns whether the list on the disk must follow. */
static bool update_entry(struct undo_entry *own, const struct undo_entry *e)
{
    const bool was_only_adopted = own->kind == UNDO_NOTHING && e->kind != UNDO_NOTHING;

    own->n_emptied = MAX(own->n_emptied, e->n_emptied);
    if (was_only_adopted) {
        own->kind = own->old_digest != DIGEST_OF_NO_FILE ? UNDO_RESTORE : UNDO_REMOVE;
    }
    return was_only_adopted;
}

static int merge(struct checkpoint *p, const struct undo_log *inner)
{
    bool has_grown = false;
    int rc = 0;

    for (size_t i = 0; i < inner->n && rc == 0; i++) {
        struct undo_entry *own = find_entry(&p->log, inner->entries[i].dest);

        if (own == NULL) {
            rc = add_entry(p, inner, &inner->entries[i]);
        }
        if (own == NULL || update_entry(own, &inner->entries[i])) {
            has_grown = true;
        }
    }
    if (rc == 0 && has_grown) {
        rc = undo_log_rewrite(&p->log);
    }
    if (rc < 0) { /* the next change must not trust entries that the disk lacks */
        checkpoint_close(p);
        (void)checkpoint_reopen(p);
    }
    return rc;
}

int checkpoint_cover(struct checkpoint *p, const struct undo_log *log, uint64_t base)
{
    int rc;

    if (checkpoint_is_open(p)) {
        return merge(p, log);
    }
    if (log->service != NULL) {
        decree_assert(log->is_synced && log->base == base);
        return checkpoint_reopen(p);
    }
    rc = undo_log_begin(&p->log, p->dir->undo_fd, p->service, base);
    if (rc != 0) {
        return rc;
    }
    rc = undo_log_write(&p->log);
    if (rc != 0) {
        return rc;
    }
    return undo_log_sync(&p->log);
}

/* The file is written in place, since the disk may have filled up. */
int checkpoint_add_records(const struct undo_log *log, const struct record_set *records)
{
    _cleanup_record_set_ struct record_set waiting = checkpoint_read_records(log);
    _cleanup_strbuf_ struct strbuf frame = {0};
    _cleanup_close_ int fd = -1;

    record_set_update(&waiting, records);
    record_set_encode(&waiting, log->service, &frame);
    fd = openat(log->fd, UNDO_RECORD, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    return fd >= 0 ? file_write_all(fd, strbuf_bytes(&frame)) : -errno;
}

int checkpoint_keep(const struct checkpoint *p, const struct undo_log *log, const char *in_log,
    const char *name, bool is_edit)
{
    _cleanup_free_ char *marked = xasprintf("%c%s", is_edit ? MARK_EDIT : MARK_COPY, name);

    return file_copy_link(log->fd, in_log, p->log.fd, marked);
}

/* ---- the ends ---- */

static int move_copies(const struct checkpoint *p)
{
    _cleanup_str_list_ struct str_list names = state_dir_list(p->log.fd);
    bool has_moved = false;

    for (size_t i = 0; i < names.n; i++) {
        const char mark = names.items[i][0], *name = names.items[i] + 1;
        const int rc = mark == MARK_EDIT ? file_copy_age(p->dir->replaced_fd, name) : 0;

        if (rc < 0) {
            return rc;
        }
        if (mark != MARK_COPY && mark != MARK_EDIT) {
            continue;
        }
        if (renameat(p->log.fd, names.items[i], p->dir->replaced_fd, name) < 0) {
            return -errno;
        }
        has_moved = true;
    }
    return has_moved ? dir_sync_fd(p->dir->replaced_fd) : 0;
}

int checkpoint_commit(struct checkpoint *p, int64_t revision, struct err *reterr)
{
    _cleanup_record_set_ struct record_set record = {0};
    int rc;

    if (!checkpoint_is_open(p)) {
        return 0;
    }
    rc = checkpoint_load_records(p, &record, reterr);
    if (rc < 0) {
        return rc;
    }
    record.revision = revision;
    rc = move_copies(p);
    if (rc == 0) {
        rc = record_store_commit(p->dir, p->service, &record, true);
    }
    if (rc < 0) {
        return err_because(reterr, rc, "cannot write the record of %s", p->service);
    }
    undo_log_finish(&p->log);
    return 0;
}

int checkpoint_unwind(const struct state_dir *dir, struct undo_log *log, struct err *reterr)
{
    _cleanup_record_set_ struct record_set last = checkpoint_read_records(log);

    for (size_t i = 0; i < log->n; i++) {
        const struct path_record *left = record_set_find(&last, log->entries[i].dest);

        if (left != NULL) {
            log->entries[i].new_digest = left->digest;
        }
    }
    return undo_inner(dir, log->service, reterr);
}
