/* The commit of the records decides a change: an undo log counts only until the serial of its
 * service has grown. So the new files stay in three steps, and a crash between them loses nothing:
 *
 *   1. link the copies of originals from the log into STATEDIR/replaced;
 *   2. commit the records;
 *   3. remove the log.
 *
 * The disk may have filled up since the swap. So the swap has reserved the room for the records. */
#include "change_end.h"

#include <errno.h>

#include "change_records.h"
#include "log.h"
#include "rollback.h"

/* ---- the records ---- */

int change_reserve_record(const struct change *c)
{
    _cleanup_record_set_ struct record_set next = change_records_next(c, false);
    _cleanup_strbuf_ struct strbuf frame = {0};
    const int rc = c->checkpoint != NULL ? checkpoint_add_records(&c->log, &next) : 0;

    if (rc != 0) {
        return rc;
    }
    record_set_encode(&next, c->s->name, &frame);
    return record_store_reserve(c->dir, frame.len);
}

static int commit(
    const struct change *c, const struct record_set *r, bool is_synced, struct err *reterr)
{
    const int rc = record_store_commit(c->dir, c->s->name, r, is_synced);

    return rc == 0 ? 0 : err_because(reterr, rc, "cannot write the record of %s", c->s->name);
}

/* ---- the ends ---- */

/* The log of the first change becomes the checkpoint. */
static int settle_behind_checkpoint(
    struct change *c, const struct record_set *next, struct err *reterr)
{
    const bool is_inner = checkpoint_is_open(c->checkpoint);
    int rc = checkpoint_cover(c->checkpoint, &c->log, c->record.serial);

    if (rc == 0) {
        rc = change_records_keep_copies(c, NULL);
    }
    if (rc == 0) {
        rc = checkpoint_add_records(&c->checkpoint->log, next);
    }
    if (rc < 0) {
        if (!is_inner) { /* without its originals, it must not be committed */
            checkpoint_close(c->checkpoint);
        }
        return err_because(reterr, rc, "cannot write the checkpoint in %s", c->dir->path);
    }
    if (is_inner) {
        undo_log_remove(&c->log);
    }
    return 0;
}

int change_settle(struct change *c, bool is_owed, struct err *reterr)
{
    _cleanup_record_set_ struct record_set next = change_records_next(c, is_owed);
    int rc;

    if (c->checkpoint != NULL) {
        return settle_behind_checkpoint(c, &next, reterr);
    }
    rc = change_records_keep_copies(c, reterr);
    if (rc < 0) {
        return rc;
    }
    rc = commit(c, &next, c->log.is_synced, reterr);
    /* Without a synced log, a single file has changed, and its difference from the record only
     * causes another reload. */
    if (rc < 0 && c->log.is_synced) {
        return rc;
    }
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
    _cleanup_record_set_ struct record_set r = record_set_without_paths(&c->record);
    int rc;

    if (c->checkpoint != NULL && !checkpoint_is_open(c->checkpoint)) {
        undo_log_remove(&c->log); /* the record stays as it was */
        return 0;
    }
    r.refused = c->why != NULL ? c->digest : 0;
    free(r.refusal);
    r.refusal = xstrdup(c->why != NULL ? c->why : "");
    r.taken_ms = MAX(r.taken_ms, c->taken_ms);
    r.is_owed = c->stays_down;
    rc = c->checkpoint != NULL ? checkpoint_add_records(&c->checkpoint->log, &r)
                               : commit(c, &r, false, reterr);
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

static int end_log(
    const struct state_dir *dir, struct undo_log *log, struct record_set *r, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    int rc;

    if (r->serial > log->base) {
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
    if (!r->is_owed || record_store_commit(dir, log->service, r, false) == 0) {
        undo_log_remove(log);
    }
    return 0;
}

static int recover_log(
    const struct state_dir *dir, const char *service, struct record_set *r, struct err *reterr)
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

int change_recover(
    const struct state_dir *dir, const char *service, struct record_set *ret, struct err *reterr)
{
    int rc;

    *ret = record_store_service(dir, service);
    rc = recover_log(dir, service, ret, reterr);
    if (rc < 0) {
        err_prefix(reterr, "cannot roll back an unfinished change");
    }
    return rc;
}

void change_recover_all(const struct state_dir *dir, struct texts spared)
{
    _cleanup_str_list_ struct str_list names = state_dir_list(dir->undo_fd);

    for (size_t i = 0; i < names.n; i++) {
        _cleanup_record_set_ struct record_set record = {0};
        _cleanup_err_ struct err e = {0};

        if (!texts_have(spared, names.items[i]) &&
            change_recover(dir, names.items[i], &record, &e) < 0) {
            log_warn("%s service=%s", e.text, names.items[i]);
        }
    }
}
