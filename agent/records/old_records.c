/* Releases up to 0.4.0 listed the files of a service in services/NAME (service_record.h). They had
 * these files for a path in replaced/, or with a "+" before the name in a checkpoint:
 *
 *     NAME.first       the original
 *     NAME.first-meta  its digest and metadata; since 0.3.0
 *     NAME.edit-meta   the same for the overwritten edit, which is NAME
 *     NAME.last-meta   the same for the last file that the site has removed
 *     NAME.past        the entry of the service's list, as JSON without the path
 *
 * The import removes services/NAME only after the store has synced its contents. */
#include "old_records.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "checkpoint.h"
#include "fleet_json.h"
#include "log.h"
#include "old_stages.h"

enum { NOTE_BYTES_MAX = 16 * 1024 * 1024 };

static const char services_name[] = "services", first[] = ".first", past[] = ".past";
static const char first_meta[] = ".first-meta", edit_meta[] = ".edit-meta";
static const char last_meta[] = ".last-meta";

struct conversion {
    const struct state_dir *dir;
    int services_fd;
    int checkpoint_fd; /* its files come first; or -1 */
    struct arena memory;
};

static void conversion_deinit(struct conversion *x)
{
    cleanup_close_(&x->services_fd);
    arena_deinit(&x->memory);
}

static struct conversion conversion_of(const struct state_dir *dir)
{
    return (struct conversion){.dir = dir,
        .services_fd = openat(dir->fd, services_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC),
        .checkpoint_fd = -1};
}

static struct record_set select_all(const struct state_dir *dir)
{
    return record_store_select(dir, "", (const char *[]){"/"}, 1);
}

/* The old names of these files differ only by their dots. */
static void move_hidden_files(const struct state_dir *dir, const char *service)
{
    static const char *const directories[] = {STATE_VALUES, STATE_INSTANCES, STATE_JOURNALS};

    for (size_t i = 0; i < ARRAY_SIZE(directories); i++) {
        _cleanup_free_ char *hidden =
            xasprintf(STATE_COHORTS "/%.*s%s", (int)i + 1, "...", service);
        _cleanup_free_ char *plain = xasprintf("%s/%s", directories[i], service);

        (void)renameat(dir->fd, hidden, dir->fd, plain);
    }
}

/* ---- reading the files of a path ---- */

/* Returns the directory of the file. */
static int locate(const struct conversion *x, const char *path, const char *suffix, char **ret_name)
{
    _cleanup_free_ char *name = file_copy_name(path, suffix), *marked = xasprintf("+%s", name);

    if (x->checkpoint_fd >= 0 && faccessat(x->checkpoint_fd, marked, F_OK, 0) == 0) {
        *ret_name = TAKE_PTR(marked);
        return x->checkpoint_fd;
    }
    *ret_name = TAKE_PTR(name);
    return x->dir->replaced_fd;
}

static struct bytes read_note(struct conversion *x, const char *path, const char *suffix)
{
    _cleanup_strbuf_ struct strbuf note = {0};
    _cleanup_free_ char *name = NULL;
    const int dir_fd = locate(x, path, suffix, &name);

    if (file_read_at(dir_fd, name, NOTE_BYTES_MAX, &note, NULL) < 0) {
        return BYTES_LITERAL("");
    }
    return arena_copy(&x->memory, strbuf_bytes(&note));
}

static struct saved_file read_meta(struct conversion *x, const char *path, const char *suffix)
{
    struct dec d = dec_make(read_note(x, path, suffix));
    struct saved_file f = {.is_set = true, .digest = dec_u64(&d), .rendered = DIGEST_OF_NO_FILE};
    const uint8_t *start = d.p;
    struct file_meta meta = file_meta_decode(&d);

    file_meta_deinit(&meta);
    f.meta = bytes_make(start, (size_t)(d.p - start));
    if (dec_left(&d) > 0) { /* since 0.4.0 */
        f.rendered = dec_u64(&d);
        f.replaced_at = (int64_t)dec_u64(&d);
    }
    return d.bad ? (struct saved_file){0} : f;
}

static struct saved_file read_original(struct conversion *x, const struct path_record *r)
{
    struct saved_file f = read_meta(x, r->path, first_meta);
    _cleanup_free_ char *name = NULL;
    const int dir_fd = locate(x, r->path, first, &name);
    _cleanup_close_ int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC);
    uint64_t digest;

    if (fd < 0 || file_copy_bytes(fd, -1, &digest) < 0) {
        return (struct saved_file){0};
    }
    digest |= r->past.origin == FILE_ADOPTED_LINK ? DIGEST_LINK : 0;
    /* An agent of 0.2.0 may have saved another original since the metadata were saved. */
    if (!f.is_set || f.digest != digest) {
        f = (struct saved_file){.is_set = true, .digest = digest, .rendered = DIGEST_OF_NO_FILE};
    }
    memcpy(f.suffix, first, sizeof(first));
    return f;
}

static void read_saved_files(struct conversion *x, struct path_record *draft)
{
    draft->edit = read_meta(x, draft->path, edit_meta);
    if (draft->past.origin != FILE_UNKNOWN) {
        draft->removed_meta = read_meta(x, draft->path, last_meta).meta;
    }
    if (draft->past.origin >= FILE_ADOPTED) {
        draft->original = read_original(x, draft);
    }
}

static struct path_record draft_of(const char *path, enum path_state state)
{
    return (struct path_record){
        path, state, .service = "", .group = PATH_ANY_GROUP, .section = path, .set = ""};
}

/* The note counts only while the file is as the agent has left it. */
static void read_past(struct conversion *x, struct path_record *draft)
{
    json_auto_t *list = json_of_text(read_note(x, draft->path, past));
    json_int_t digest, mode, uid, gid;
    int origin, set_attrs;

    if (json_unpack(list, "[IiiIII]", &digest, &origin, &set_attrs, &mode, &uid, &gid) < 0) {
        return;
    }
    if ((uint64_t)digest != draft->digest || (unsigned)origin > FILE_ADOPTED_LINK) {
        return;
    }
    draft->was_kept = draft->digest != DIGEST_OF_NO_FILE;
    draft->state = draft->was_kept ? PATH_KEPT : PATH_DELETED;
    draft->past = (struct file_past){.origin = (enum file_origin)origin,
        .set_attrs = (unsigned)set_attrs,
        .attrs = {(mode_t)mode, (uid_t)uid, (gid_t)gid},
        .was_removed = !draft->was_kept};
}

const struct path_record *old_records_find(
    const struct state_dir *dir, const char *path, uint64_t digest)
{
    _cleanup_(conversion_deinit) struct conversion x = {dir, -1, .checkpoint_fd = -1};
    struct path_record draft = draft_of(path, PATH_RELEASED);

    draft.digest = digest;
    read_past(&x, &draft);
    read_saved_files(&x, &draft);
    return draft.state != PATH_RELEASED || draft.edit.is_set ? path_record_new(&draft) : NULL;
}

/* ---- the import ---- */

/* After a downgrade without an export, an old agent overwrites NAME.first with Decree's own file.
 * So the original gets another name, and the store's knowledge of it wins. */
static int protect_original(
    const struct conversion *x, const struct path_record *known, struct path_record *draft)
{
    _cleanup_free_ char *from = NULL, *to = NULL;
    int from_fd;

    if (known != NULL && known->state != PATH_RELEASED && known->past.origin != FILE_UNKNOWN) {
        draft->past.origin = known->past.origin;
        draft->original = known->original;
        return 0;
    }
    if (!draft->original.is_set) {
        return 0;
    }
    saved_file_name(&draft->original, "original");
    from_fd = locate(x, draft->path, first, &from);
    to = file_copy_name(draft->path, draft->original.suffix);
    return file_copy_link(from_fd, from, x->dir->replaced_fd, to);
}

static bool is_managed_by_other(const struct path_record *r, const char *service)
{
    return r != NULL && r->state == PATH_MANAGED && strcmp(r->service, service) != 0;
}

static int convert(struct conversion *x, const char *service, const struct service_record *old,
    struct record_set *ret)
{
    _cleanup_record_set_ struct record_set all = select_all(x->dir);
    int rc = 0;

    *ret = (struct record_set){.serial = service_record_fingerprint(old),
        .revision = old->revision,
        .taken_ms = old->taken_ms,
        .is_owed = old->is_owed,
        .is_off = old->is_off,
        .stamp = old->stamp,
        .timeless = old->timeless,
        .kept_edits = old->kept_edits,
        .refused = old->refused,
        .refusal = xstrdup(old->refusal)};
    for (size_t i = 0; i < old->n_files && rc == 0; i++) {
        const struct record_file *f = &old->files[i];
        const struct path_record *known = record_set_find(&all, f->dest);
        struct path_record draft = draft_of(f->dest, PATH_MANAGED);

        draft.service = service;
        draft.section = f->set[0] != '\0' ? "" : f->dest;
        draft.set = f->set;
        draft.digest = f->digest;
        draft.lines = f->lines;
        draft.past = f->past;
        draft.written_at = old->revision - 1; /* or earlier */
        if (f->past.was_removed && f->digest == DIGEST_OF_NO_FILE) {
            draft.state = PATH_DELETED;
        }
        /* Two old records may list the same path, and the service that manages it knows better. */
        if (draft.state == PATH_DELETED && is_managed_by_other(known, service)) {
            continue;
        }
        read_saved_files(x, &draft);
        rc = protect_original(x, known, &draft);
        record_set_put(ret, path_record_new(&draft));
    }
    if (rc != 0) {
        return rc;
    }
    return dir_sync_fd(x->dir->replaced_fd);
}

/* An agent that is upgraded during an apply goes on with the checkpoint of its predecessor. */
static int convert_checkpoint(
    struct conversion *x, const struct undo_log *log, const struct service_record *old)
{
    _cleanup_record_set_ struct record_set pending = {0};
    _cleanup_strbuf_ struct strbuf frame = {0};
    int rc;

    x->checkpoint_fd = log->fd;
    rc = convert(x, log->service, old, &pending);
    x->checkpoint_fd = -1;
    if (rc < 0) {
        return rc;
    }
    pending.serial = log->base + 1;
    for (size_t i = 0; i < log->n; i++) {
        struct path_record removed = draft_of(log->entries[i].dest, PATH_FORGOTTEN);

        removed.digest = log->entries[i].new_digest;
        if (record_set_find(&pending, removed.path) == NULL) {
            record_set_put(&pending, path_record_new(&removed));
        }
    }
    record_set_encode(&pending, log->service, &frame);
    return file_replace_at(log->fd, UNDO_RECORD, strbuf_bytes(&frame), &file_attrs_private, NULL);
}

static int import_log(struct conversion *x, const char *service, struct service_record *old)
{
    _cleanup_(service_record_deinit) struct service_record pending = {0};
    _cleanup_(undo_log_close) struct undo_log log = {0};

    if (undo_log_load(&log, x->dir->undo_fd, service) < 0) {
        return 0;
    }
    if (old->revision != 0 && service_record_fingerprint(old) != log.base) {
        undo_log_finish(&log);
        return 0;
    }
    (void)service_record_load(log.fd, UNDO_RECORD, &pending, NULL);
    return pending.revision != 0 ? convert_checkpoint(x, &log, &pending) : 0;
}

static int undo_old_stages(
    struct conversion *x _unused_, const char *service _unused_, struct service_record *old)
{
    (void)old_stages_undo(old, NULL);
    return 0;
}

static void remove_old_files(const struct state_dir *dir, const struct path_record *r)
{
    static const char *const suffixes[] = {first, first_meta, edit_meta, last_meta, past};

    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        _cleanup_free_ char *name = file_copy_name(r->path, suffixes[i]);
        const bool is_needed = !r->original.is_set || strcmp(r->original.suffix, first) == 0;

        if (suffixes[i] != first || !is_needed) {
            (void)unlinkat(dir->replaced_fd, name, 0);
        }
    }
}

static int import_service(struct conversion *x, const char *service, struct service_record *old)
{
    _cleanup_record_set_ struct record_set records = {0};
    _cleanup_err_ struct err e = {0};
    int rc;

    if (old->is_of_old_agent && old_stages_finish(old, x->dir->replaced_fd, &e) < 0) {
        log_warn("cannot roll back an unfinished change: %s service=%s", e.text, service);
        old->is_owed = true;
    }
    move_hidden_files(x->dir, service);
    rc = convert(x, service, old, &records);
    if (rc == 0) {
        rc = record_store_commit(x->dir, service, &records, true);
    }
    if (rc < 0) {
        return rc;
    }
    rc = unlinkat(x->services_fd, service, 0) == 0 ? dir_sync_fd(x->services_fd) : -errno;
    for (size_t i = 0; i < records.n_paths && rc == 0; i++) {
        remove_old_files(x->dir, records.paths[i]);
    }
    return rc;
}

static int visit_services(struct conversion *x, int names_fd,
    int (*visit)(struct conversion *x, const char *service, struct service_record *old))
{
    _cleanup_str_list_ struct str_list names = state_dir_list(names_fd);
    int rc = 0;

    for (size_t i = 0; i < names.n && rc == 0; i++) {
        _cleanup_(service_record_deinit) struct service_record old = {0};

        rc = service_record_load(x->services_fd, names.items[i], &old, NULL);
        if (rc != 0) {
            return rc;
        }
        rc = visit(x, names.items[i], &old);
    }
    return rc;
}

int old_records_import(const struct state_dir *dir, struct err *reterr)
{
    _cleanup_(conversion_deinit) struct conversion x = conversion_of(dir);
    int rc;

    if (x.services_fd < 0) {
        return 0;
    }
    /* The search for hidden files would also take the files of another service's change. */
    rc = visit_services(&x, x.services_fd, undo_old_stages);
    if (rc == 0) {
        rc = visit_services(&x, dir->undo_fd, import_log);
    }
    if (rc == 0) {
        rc = visit_services(&x, x.services_fd, import_service);
    }
    if (rc < 0) {
        return err_set(reterr, rc,
            "cannot convert the records of an earlier release in %s: %s. Nothing is lost: fix the "
            "cause, and start the agent again",
            dir->path, err_text(rc));
    }
    (void)dir_remove_at(dir->fd, services_name);
    return 0;
}
