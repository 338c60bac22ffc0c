/* The swap has copied each replaced file into the undo log. Up to three names in STATEDIR/replaced
 * (file_copy_name) keep such a copy:
 *
 *     NAME                  the last replaced file that the agent had not written, such as an edit.
 *                           NAME.1 to NAME.4 are the earlier ones
 *     NAME.original-DIGEST  the file that the site has taken over
 *     NAME.kept-DIGEST      a file that a version has kept, for a revert to that version
 *
 * Local services have no versions, and so keep only the first. */
#include "change_records.h"

#include "change_edits.h"

enum { MODE_DEFAULT = 0644 };

/* ---- what the previous file was ---- */

static bool is_replaced(const struct change_file *f)
{
    return f->copy != NULL && (f->kind != CHANGE_NONE || f->needs_attrs);
}

static bool replaces_foreign_file(const struct change_file *f)
{
    return f->kind != CHANGE_NONE && f->now.exists && !change_file_is_known(f);
}

static bool overwrites_edit(const struct change *c, const struct change_file *f)
{
    if (c->s->group == NULL || f->known == NULL) {
        return false;
    }
    return f->now.is_trusted && replaces_foreign_file(f);
}

static bool replaces_kept_file(const struct change *c, const struct change_file *f)
{
    if (c->s->group == NULL || f->known == NULL) {
        return false;
    }
    return is_replaced(f) && path_was_kept(c->paths.wanted, f->known);
}

/* Whether a regular file goes, and its attributes may be needed again. Entries of sets come and go
 * without end, so they leave no record for this alone. */
static bool may_come_back(const struct change_file *f)
{
    if (!f->now.is_file || !f->now.is_trusted) {
        return false;
    }
    if (!f->is_lost) {
        return f->is_absent || S_ISLNK(f->attrs.mode);
    }
    return f->work.state == PATH_DELETED || f->record->set[0] == '\0';
}

/* A revert decides once. If a newer edit has won, no later put may bring the saved edit back. */
static bool ends_saved_edit(const struct change *c, const struct change_file *f)
{
    return f->edit.kind == EDIT_SAVED || (f->edit.kind != EDIT_NONE && c->version.reverts_to != 0);
}

/* kind: NULL for the name without a suffix. */
static struct saved_file previous_file(
    const struct change *c, const struct change_file *f, const char *kind)
{
    struct saved_file saved = {.is_set = true,
        .digest = f->now.digest,
        .meta = f->previous_meta,
        .rendered = f->digest,
        .replaced_at = c->version.planned_at};

    if (f->known != NULL) {
        saved.rendered = f->known->digest;
        saved.written_at = f->known->written_at;
    }
    if (kind != NULL) {
        saved_file_name(&saved, kind);
    }
    return saved;
}

/* ---- the next record of a path ---- */

struct draft {
    struct path_record r;
    struct saved_file kept[PATH_KEPT_FILES_MAX];
};

static void add_kept_file(struct draft *d, struct saved_file file)
{
    size_t n = 0;

    for (size_t i = d->r.n_kept == PATH_KEPT_FILES_MAX ? 1 : 0; i < d->r.n_kept; i++) {
        d->kept[n++] = d->r.kept[i];
    }
    d->kept[n++] = file;
    d->r.kept = d->kept;
    d->r.n_kept = n;
}

static void note_previous_file(const struct change *c, const struct change_file *f, struct draft *d)
{
    if (overwrites_edit(c, f)) {
        d->r.edit = previous_file(c, f, NULL);
    } else if (ends_saved_edit(c, f)) {
        d->r.edit = (struct saved_file){0};
    }
    if (replaces_kept_file(c, f)) {
        add_kept_file(d, previous_file(c, f, "kept"));
    }
    if (is_replaced(f) && may_come_back(f)) {
        d->r.removed_meta = f->previous_meta;
    }
    if (is_replaced(f) || f->known == NULL) {
        d->r.was_kept = false;
        /* Without wanted paths, the files are of an earlier version. */
        if (c->paths.wanted != NULL && c->version.planned_at != 0) {
            /* A held host writes live keys while the store has an older version. */
            d->r.written_at = MAX(d->r.written_at, c->version.planned_at);
        }
    }
}

static struct file_attrs found_attrs(const struct change_file *f)
{
    if (f->now.is_file) {
        return (struct file_attrs){f->now.st.st_mode, f->now.st.st_uid, f->now.st.st_gid};
    }
    return (struct file_attrs){
        f->is_secret ? file_attrs_private.mode : MODE_DEFAULT, geteuid(), getegid()};
}

static void note_past(const struct change *c, const struct change_file *f, struct path_record *r)
{
    const struct file_attrs found = found_attrs(f);

    if (change_file_adopts(c, f)) {
        r->past = (struct file_past){.origin = f->now.is_file ? FILE_ADOPTED : FILE_ADOPTED_LINK};
        r->original = previous_file(c, f, "original");
    } else if (f->known == NULL) {
        r->past = (struct file_past){.origin = FILE_CREATED};
        r->original = (struct saved_file){0};
    }
    file_attrs_take(&r->past.attrs, &found, f->set_attrs & ~r->past.set_attrs);
    r->past.set_attrs = f->set_attrs;
}

static void note_secret(const struct change *c, const struct change_file *f, struct path_record *r)
{
    const bool has_secret = f->is_secret || f->has_private_key;

    /* Without the store, the agent may lack a mark. */
    if (!has_secret && c->is_stale) {
        return;
    }
    r->lacks_secret = !has_secret;
    r->hides_secret = has_secret && (place_wanted_attrs(&f->now, &f->attrs).mode & S_IROTH) == 0;
    r->has_held_attrs = f->secrets.access == ACCESS_HELD;
    r->held_attrs = r->has_held_attrs ? f->attrs : (struct file_attrs){};
    r->held_against = r->has_held_attrs ? f->secrets.section_attrs : (struct file_attrs){};
}

static void note_wanted(const struct change *c, const struct change_file *f, struct path_record *r)
{
    const bool has_saved_edit = f->edit.kind == EDIT_SAVED && !f->edit.is_dropped;

    r->state = PATH_MANAGED;
    r->group = c->s->group != NULL ? c->s->group : "";
    r->section = f->section;
    r->set = f->set != NULL ? f->set : "";
    r->is_left_behind = false;
    r->reclaimed_at = MAX(r->reclaimed_at, path_last_kept_at(c->paths.wanted, r));
    if (f->is_left_out) {
        return;
    }
    r->digest = has_saved_edit ? f->edit.aside.digest : f->digest;
    r->lines = has_saved_edit ? f->edit.aside.lines : f->lines;
    note_secret(c, f, r);
    if (c->s->group != NULL) {
        note_past(c, f, r);
    }
}

static bool serves_revert(const struct path_record *r)
{
    return r->n_kept > 0 || r->edit.is_set || r->removed_meta.len > 0;
}

static void note_lost(const struct change_file *f, struct path_record *r)
{
    if (change_file_must_stay(f)) {
        r->state = MAX(r->state, (enum path_state)PATH_KEPT);
    } else {
        r->state = f->work.state;
        r->digest = f->first != NULL ? f->digest : DIGEST_OF_NO_FILE;
        r->lines = f->lines;
    }
    if (f->work.state == PATH_KEPT && f->work.comes_back != NULL) { /* an edit is an edit again */
        r->digest = f->work.comes_back->rendered;
    }
    r->was_kept = r->state == PATH_KEPT;
    r->past.was_removed = r->past.was_removed || r->state == PATH_DELETED;
    if (r->state == PATH_KEPT && f->work.set != NULL) { /* its tree must not delete it later */
        r->section = r->path;
    }
    if (r->state == PATH_RELEASED && !serves_revert(r)) {
        r->state = PATH_FORGOTTEN;
    }
}

static void add_next(const struct change *c, const struct change_file *f, struct strbuf *scratch,
    struct record_set *next)
{
    struct draft d;

    if (f->is_left_out && (f->known == NULL || f->is_lost)) {
        return;
    }
    d.r = f->record != NULL ? *f->record : (struct path_record){.path = f->dest};
    d.r.service = c->s->name;
    if (c->s->group != NULL) {
        note_previous_file(c, f, &d);
    }
    if (f->is_lost) {
        note_lost(f, &d.r);
    } else {
        note_wanted(c, f, &d.r);
    }
    strbuf_clear(scratch);
    path_record_encode(&d.r, scratch);
    if (f->record == NULL || !bytes_eq(strbuf_bytes(scratch), path_record_bytes(f->record))) {
        record_set_put(next, path_record_new(&d.r));
    }
}

struct record_set change_records_next(const struct change *c, bool is_owed)
{
    /* An edit that no change has met yet is news to the operator. */
    const bool has_new_edits = c->only_drift && !c->repairs_drift && c->paths.n_gained == 0;
    _cleanup_strbuf_ struct strbuf scratch = {0};
    struct record_set next = {.serial = c->record.serial + 1,
        .revision = c->revision,
        .taken_ms = c->record.taken_ms,
        .is_owed = is_owed,
        .is_off = c->is_off,
        .stamp = c->stamp};

    next.timeless = c->is_look ? c->record.timeless : c->timeless;
    next.kept_edits = has_new_edits ? c->record.kept_edits : change_edits_digest(c);
    for (size_t i = 0; i < c->paths.kept.n_paths; i++) {
        record_set_put(&next, path_record_ref(c->paths.kept.paths[i]));
    }
    for (size_t i = 0; i < c->n; i++) {
        add_next(c, &c->files[i], &scratch, &next);
    }
    return next;
}

/* ---- the copies ---- */

static int keep_copy(const struct change *c, const struct change_file *f, const char *kind)
{
    const struct saved_file saved = previous_file(c, f, kind);
    _cleanup_free_ char *name = file_copy_name(f->dest, saved.suffix);
    /* A rollback would not bring back an edit that is newer than the checkpoint. */
    const bool is_later_edit = kind == NULL && c->log.parent_fd == c->dir->inner_undo_fd;

    if (c->checkpoint != NULL && !is_later_edit) {
        return checkpoint_keep(c->checkpoint, &c->log, f->copy, name, kind == NULL);
    }
    if (kind == NULL && file_copy_check(c->dir->replaced_fd, name, saved.digest) != 0) {
        const int rc = file_copy_age(c->dir->replaced_fd, name);

        if (rc < 0) {
            return rc;
        }
    }
    return file_copy_link(c->log.fd, f->copy, c->dir->replaced_fd, name);
}

/* Returns the number of files that it has linked, or -errno. */
static int keep_copies_of(const struct change *c, struct change_file *f)
{
    const struct {
        bool is_needed;
        const char *kind;
    } copies[] = {
        {replaces_foreign_file(f), NULL},
        {change_file_adopts(c, f), "original"},
        {replaces_kept_file(c, f), "kept"},
    };
    int n = 0;

    for (size_t i = 0; i < ARRAY_SIZE(copies); i++) {
        const int rc = copies[i].is_needed ? keep_copy(c, f, copies[i].kind) : 0;

        if (rc < 0) {
            return rc;
        }
        n += copies[i].is_needed;
    }
    if (replaces_foreign_file(f) && f->notes.kept_as == NULL) {
        f->notes.kept_as = file_copy_name(f->dest, "");
    }
    return n;
}

int change_records_keep_copies(struct change *c, struct err *reterr)
{
    bool has_kept = false;
    int rc = 0;

    if (c->log.service == NULL) {
        return 0;
    }
    for (struct change_file *f = c->files; f < c->files + c->n && rc >= 0; f++) {
        rc = f->copy != NULL && f->now.exists ? keep_copies_of(c, f) : 0;
        has_kept = has_kept || rc > 0;
    }
    if (rc >= 0) {
        rc = has_kept ? dir_sync_fd(c->dir->replaced_fd) : 0;
    }
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot keep a file in %s/replaced", c->dir->path);
}
