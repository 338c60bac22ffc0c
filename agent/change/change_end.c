/* The write of the record decides a change: an undo log counts only while the record has the
 * fingerprint that the log has noted. So the new files stay in three steps, and a crash between
 * them loses nothing:
 *
 *   1. link the copies of originals from the log into STATEDIR/replaced;
 *   2. write the record;
 *   3. remove the log, and the originals that a revert has put back.
 *
 * The disk may have filled up since the swap. So the swap has reserved the room for the record. */
#include "change_end.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>

#include "change_edits.h"
#include "file_origin.h"
#include "log.h"
#include "old_stages.h"
#include "rollback.h"

/* ---- the record ---- */

static void add_file(const struct change *c, const struct change_file *f, struct service_record *r)
{
    const struct record_file *old =
        f->is_left_out ? service_record_find(&c->record, f->dest) : NULL;

    if (old != NULL) {
        service_record_add_file(r, f->dest, f->set, old->digest, old->lines);
    } else if (file_origin_outlives(c, f)) {
        service_record_add_file(r, f->dest, f->set, DIGEST_OF_NO_FILE, 0);
    } else if (f->edit.kind == EDIT_SAVED && !f->edit.is_dropped) {
        service_record_add_file(r, f->dest, f->set, f->edit.aside.digest, f->edit.aside.lines);
    } else if (!f->is_lost && !f->is_left_out) {
        service_record_add_file(r, f->dest, f->set, f->digest, f->lines);
    } else {
        return;
    }
    r->files[r->n_files - 1].past = file_origin_past(c, f);
}

/* c->record stays as it is, since lost files borrow from it. */
static struct service_record next_record(const struct change *c, bool is_owed)
{
    struct service_record next = {.revision = c->revision,
        .taken_ms = c->record.taken_ms,
        .is_owed = is_owed,
        .is_off = c->is_off,
        .stamp = c->stamp,
        .timeless = c->is_look ? c->record.timeless : c->timeless,
        .kept_edits =
            c->only_drift && !c->repairs_drift ? c->record.kept_edits : change_edits_digest(c),
        .refusal = xstrdup("")};

    for (size_t i = 0; i < c->n; i++) {
        add_file(c, &c->files[i], &next);
    }
    for (size_t i = 0; i < c->n_removed; i++) {
        const struct record_file *f = c->removed[i];

        service_record_add_file(&next, f->dest, f->set, f->digest, f->lines);
        next.files[next.n_files - 1].past = f->past;
    }
    service_record_sort(&next);
    return next;
}

int change_reserve_record(const struct change *c)
{
    _cleanup_(service_record_deinit) struct service_record next = next_record(c, false);

    return service_record_overwrite(c->log.fd, UNDO_RECORD, &next, false);
}

static int save_record(const struct change *c, const struct service_record *r, struct err *reterr)
{
    const int services_fd = c->dir->services_fd;
    int rc;

    if (!c->log.is_synced) {
        return service_record_save(services_fd, c->s->name, r, reterr);
    }
    rc = undo_log_decide(&c->log, services_fd, r);
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot write the record of %s", c->s->name);
}

/* ---- the ends ---- */

static void note_origins(const struct change *c, const struct service_record *next)
{
    for (size_t i = 0; i < c->n; i++) {
        file_origin_note(c, &c->files[i], service_record_find(next, c->files[i].dest));
    }
}

/* The log of the first change becomes the checkpoint. */
static int settle_behind_checkpoint(
    struct change *c, const struct service_record *next, struct err *reterr)
{
    const bool is_inner = checkpoint_is_open(c->checkpoint);
    int rc = checkpoint_cover(c->checkpoint, &c->log, service_record_fingerprint(&c->record));

    rc = rc == 0 ? file_origin_keep_all(c, NULL) : rc;
    rc = rc == 0 ? checkpoint_save_record(c->checkpoint, next) : rc;
    if (rc < 0) {
        if (!is_inner) { /* without its originals, it must not be committed */
            checkpoint_close(c->checkpoint);
        }
        return err_because(reterr, rc, "cannot write the checkpoint in %s", c->dir->path);
    }
    note_origins(c, next);
    if (is_inner) {
        undo_log_remove(&c->log);
    }
    return 0;
}

int change_settle(struct change *c, bool is_owed, struct err *reterr)
{
    _cleanup_(service_record_deinit) struct service_record next = next_record(c, is_owed);
    int rc;

    if (c->checkpoint != NULL) {
        return settle_behind_checkpoint(c, &next, reterr);
    }
    rc = file_origin_keep_all(c, reterr);
    if (rc < 0) {
        return rc;
    }
    rc = save_record(c, &next, reterr);
    /* Without a synced log, a single file has changed, and its difference from the record only
     * causes another reload. */
    if (rc < 0 && c->log.is_synced) {
        return rc;
    }
    note_origins(c, &next);
    undo_log_finish(&c->log);
    return rc;
}

int change_accept(struct change *c, struct err *reterr)
{
    c->record.taken_ms = c->taken_ms;
    return change_settle(c, false, reterr);
}

int change_keep(struct change *c, struct err *reterr)
{
    return change_settle(c, service_has_hooks(c->s), reterr);
}

int change_refuse(struct change *c, struct err *reterr)
{
    struct service_record *r = &c->record;
    int rc;

    if (c->checkpoint != NULL && !checkpoint_is_open(c->checkpoint)) {
        undo_log_remove(&c->log); /* the record stays as it was */
        return 0;
    }
    r->refused = c->why != NULL ? c->digest : 0;
    free(r->refusal);
    r->refusal = xstrdup(c->why != NULL ? c->why : "");
    r->taken_ms = MAX(r->taken_ms, c->taken_ms);
    r->is_owed = c->stays_down;
    rc = c->checkpoint != NULL ? checkpoint_save_record(c->checkpoint, r)
                               : service_record_save(c->dir->services_fd, c->s->name, r, reterr);
    if (rc == 0 || !c->stays_down) { /* else the log must stay, to record the owed reload */
        undo_log_remove(&c->log);
    }
    return rc;
}

/* ---- after a crash ---- */

static bool changes_live_files(const struct undo_log *log)
{
    for (const struct undo_entry *e = log->entries; e < log->entries + log->n; e++) {
        if (e->kind != UNDO_NOTHING) {
            return true;
        }
    }
    return false;
}

static bool is_decided(const struct undo_log *log, const struct service_record *r)
{
    return r->revision != 0 && service_record_fingerprint(r) != log->base;
}

static int end_log(
    const struct state_dir *dir, struct undo_log *log, struct service_record *r, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    int rc;

    if (is_decided(log, r)) {
        undo_log_finish(log);
        return 0;
    }
    rc = checkpoint_unwind(dir, log, reterr);
    if (rc < 0) {
        return rc;
    }
    r->is_owed = r->is_owed || rc > 0;
    rc = rollback_run(log, dir, &e);
    if (rc < 0 && rc != -EBADMSG) {
        return err_set(reterr, rc, "%s", e.text);
    }
    if (rc == -EBADMSG) {
        log_warn("cannot roll back an unfinished change: %s service=%s", e.text, log->service);
    } else if (changes_live_files(log)) {
        log_info("rolled back an unfinished change service=%s", log->service);
    }
    r->is_owed = r->is_owed || changes_live_files(log);
    /* On a full disk the log stays, so that the reload is still owed after a restart. */
    if (!r->is_owed || service_record_save(dir->services_fd, log->service, r, NULL) == 0) {
        undo_log_remove(log);
    }
    return 0;
}

static int recover_log(
    const struct state_dir *dir, const char *service, struct service_record *r, struct err *reterr)
{
    _cleanup_(undo_log_close) struct undo_log log = {0};
    const int rc = undo_log_load(&log, dir->undo_fd, service);

    if (rc == -ENOENT) {
        return 0;
    }
    if (rc < 0) {
        return err_because(reterr, rc, "cannot read %s/undo/%s", dir->path, service);
    }
    return end_log(dir, &log, r, reterr);
}

static int recover_old_stages(
    const struct state_dir *dir, const char *service, struct service_record *r, struct err *reterr)
{
    const int rc = old_stages_finish(r, dir->replaced_fd, reterr);

    if (rc == 0) { /* after a failure, the next call finds nothing to move */
        (void)service_record_save(dir->services_fd, service, r, NULL);
    }
    return rc;
}

int change_recover(const struct state_dir *dir, const char *service, struct service_record *ret,
    struct err *reterr)
{
    int rc = service_record_load(dir->services_fd, service, ret, reterr);

    if (rc < 0) {
        return rc;
    }
    rc = ret->is_of_old_agent ? recover_old_stages(dir, service, ret, reterr) : 0;
    rc = rc == 0 ? recover_log(dir, service, ret, reterr) : rc;
    if (rc < 0) {
        err_prefix(reterr, "cannot roll back an unfinished change");
    }
    return rc;
}

static void undo_old_moves(const struct state_dir *dir, const char *service)
{
    _cleanup_(service_record_deinit) struct service_record record = {0};

    if (service_record_load(dir->services_fd, service, &record, NULL) == 0) {
        (void)old_stages_undo(&record, NULL);
    }
}

static void recover(const struct state_dir *dir, const char *service)
{
    _cleanup_(service_record_deinit) struct service_record record = {0};
    _cleanup_err_ struct err e = {0};

    if (change_recover(dir, service, &record, &e) < 0) {
        log_warn("%s service=%s", e.text, service);
    }
}

static void for_each_service(const struct state_dir *dir, int names_fd, struct texts spared,
    void (*visit)(const struct state_dir *dir, const char *service))
{
    struct dirent **entries = NULL;
    const int n = scandirat(names_fd, ".", &entries, NULL, NULL);

    for (int i = 0; i < n; i++) {
        if (entries[i]->d_name[0] != '.' && !texts_have(spared, entries[i]->d_name)) {
            visit(dir, entries[i]->d_name);
        }
        free(entries[i]);
    }
    free((void *)entries);
}

void change_recover_all(const struct state_dir *dir, struct texts spared)
{
    /* The search for hidden files would also take those of another service in the same directory.
     */
    for_each_service(dir, dir->services_fd, spared, undo_old_moves);
    /* A new service has a log, but no record yet. */
    for_each_service(dir, dir->undo_fd, spared, recover);
    for_each_service(dir, dir->services_fd, spared, recover);
}
