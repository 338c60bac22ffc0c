/* STATEDIR/replaced has up to six files for a dest (file_copy_name):
 *
 *     NAME             the last replaced file that the agent had not written
 *     NAME.edit-meta   its struct saved_facts and its metadata, if it was an edit
 *     NAME.first       the original: the file that the site has taken over
 *     NAME.first-meta  the same for the original. Release 0.2.0 did not write it
 *     NAME.last-meta   the same for the last file that the site has removed
 *     NAME.past        the record's entry, since the file may pass to another service.
 *                      It counts only while the file is as the agent has left it
 *
 * A file that the site took over before release 0.2.0 has no known origin, and stays in a revert.
 */
#include "file_origin.h"

#include <errno.h>
#include <fcntl.h>

#include "fleet_json.h"
#include "given_up.h"

enum { MODE_DEFAULT = 0644, PAST_BYTES_MAX = 200, META_BYTES_MAX = 16 * 1024 * 1024 };

static const char first_suffix[] = ".first", past_suffix[] = ".past";
static const char first_meta_suffix[] = ".first-meta", last_meta_suffix[] = ".last-meta";
static const char edit_meta_suffix[] = ".edit-meta";

/* Of a saved file. Release 0.3.0 wrote only the digest, and ignores the rest. */
struct saved_facts {
    uint64_t digest;     /* DIGEST_OF_NO_FILE: nothing is known */
    uint64_t rendered;   /* the site's file that was edited, or that has taken the original over */
    int64_t replaced_at; /* planned_at of the replacing version */
};

static struct file_past past_of(const struct change *c, const struct change_file *f)
{
    const struct record_file *left = service_record_find(&c->record, f->dest);

    return left != NULL ? left->past : (struct file_past){0};
}

/* Takes these fields of `from`. */
static void take_attrs(struct file_attrs *to, const struct file_attrs *from, unsigned fields)
{
    to->mode = (fields & ATTR_MODE) != 0 ? from->mode & ACCESSPERMS : to->mode;
    to->uid = (fields & ATTR_UID) != 0 ? from->uid : to->uid;
    to->gid = (fields & ATTR_GID) != 0 ? from->gid : to->gid;
}

/* ---- the files in replaced/ ---- */

static void remove_kept(const struct change *c, const struct change_file *f, const char *suffix)
{
    _cleanup_free_ char *name = file_copy_name(f->dest, suffix);

    if (c->checkpoint != NULL) {
        (void)checkpoint_note(c->checkpoint, name, BYTES_LITERAL(""));
    } else {
        (void)unlinkat(c->dir->replaced_fd, name, 0);
    }
}

/* Also sets f->earlier. */
static struct saved_facts load_meta(
    const struct change *c, struct change_file *f, const char *suffix)
{
    _cleanup_free_ char *name = file_copy_name(f->dest, suffix);
    _cleanup_strbuf_ struct strbuf saved = {0};
    struct saved_facts facts = {.rendered = DIGEST_OF_NO_FILE};
    struct dec d;

    (void)file_read_at(c->dir->replaced_fd, name, META_BYTES_MAX, &saved, NULL);
    d = dec_make(strbuf_bytes(&saved));
    facts.digest = dec_u64(&d);
    file_meta_deinit(&f->earlier);
    f->earlier = file_meta_decode(&d);
    if (dec_left(&d) > 0) {
        facts.rendered = dec_u64(&d);
        facts.replaced_at = (int64_t)dec_u64(&d);
    }
    if (d.bad) {
        file_meta_deinit(&f->earlier);
        return (struct saved_facts){.digest = DIGEST_OF_NO_FILE};
    }
    return facts;
}

static void save_past(const struct change *c, const struct record_file *left)
{
    const struct file_past *p = &left->past;
    _cleanup_free_ char *name = file_copy_name(left->dest, past_suffix);
    _cleanup_free_ char *text = json_take_text(
        json_pack("[I, i, i, I, I, I]", (json_int_t)left->digest, p->origin, p->set_attrs,
            (json_int_t)p->attrs.mode, (json_int_t)p->attrs.uid, (json_int_t)p->attrs.gid));

    if (c->checkpoint != NULL) {
        (void)checkpoint_note(c->checkpoint, name, bytes_str(text));
    } else {
        (void)file_write_at(c->dir->replaced_fd, name, bytes_str(text));
    }
}

/* Returns whether the agent has left these contents. */
static bool load_past(const struct change *c, const struct change_file *f, struct file_past *ret)
{
    _cleanup_free_ char *name = file_copy_name(f->dest, past_suffix);
    _cleanup_strbuf_ struct strbuf text = {0};
    json_auto_t *list = NULL;
    json_int_t digest, mode, uid, gid;
    int origin, set_attrs;

    (void)file_read_at(c->dir->replaced_fd, name, PAST_BYTES_MAX, &text, NULL);
    list = json_loads(strbuf_cstr(&text), 0, NULL);
    if (json_unpack(list, "[IiiIII]", &digest, &origin, &set_attrs, &mode, &uid, &gid) < 0 ||
        (uint64_t)digest != f->now.digest) {
        return false;
    }
    *ret = (struct file_past){.origin = (enum file_origin)origin,
        .set_attrs = (unsigned)set_attrs,
        .attrs = {.mode = (mode_t)mode, .uid = (uid_t)uid, .gid = (gid_t)gid}};
    return true;
}

/* ---- comparing ---- */

static void take_last_attrs(const struct change *c, struct change_file *f)
{
    if (load_meta(c, f, last_meta_suffix).digest != DIGEST_OF_NO_FILE) {
        take_attrs(&f->attrs, &f->earlier.attrs, ~file_attrs_fields(&f->attrs));
    }
}

void file_origin_restore_attrs(const struct change *c, struct change_file *f)
{
    const struct record_file *left = service_record_find(&c->record, f->dest);
    const struct file_past past = past_of(c, f);
    const bool is_file = !f->is_absent && !S_ISLNK(f->attrs.mode);
    bool is_reverted, is_back;

    /* A link and an absent file replace all attributes of the file that was there. */
    f->set_attrs = is_file ? file_attrs_fields(&f->attrs) : ATTR_ALL;
    is_reverted =
        (past.set_attrs & ~f->set_attrs) != 0 && given_up_has(c->given_up, GIVEN_UP_ATTRS, f->dest);
    if (is_reverted) {
        take_attrs(&f->attrs, &past.attrs, past.set_attrs & ~f->set_attrs);
    }
    if (left == NULL || !is_file || digest_is_of_regular_file(left->digest)) {
        return;
    }
    /* A secret must not get the readers of an earlier file, unless a revert asks for that. */
    is_back = is_reverted || (past.was_removed && !f->is_secret);
    if (is_back) {
        take_last_attrs(c, f);
    }
}

void file_origin_recall_attrs(const struct change *c, struct change_file *f)
{
    const bool is_file = !f->is_absent && !S_ISLNK(f->attrs.mode);
    struct file_past unused;

    if (c->s->group == NULL || !is_file || f->is_secret) {
        return;
    }
    if (load_past(c, f, &unused)) {
        take_last_attrs(c, f);
    }
}

static bool is_original_live(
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

/* Of a huge original, f->contents gets only the beginning. */
static bool load_copy(
    const struct change *c, struct change_file *f, const char *suffix, bool is_link)
{
    _cleanup_free_ char *name = file_copy_name(f->dest, suffix);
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
    f->digest = is_link ? digest_of_link(f->contents) : digest_of(f->contents);
    f->lines = count_lines(f->contents);
    return true;
}

bool file_origin_load_edit(const struct change *c, struct change_file *f, uint64_t rendered)
{
    const struct saved_facts edit = load_meta(c, f, edit_meta_suffix);
    const bool is_link = !digest_is_of_regular_file(edit.digest);

    if (edit.replaced_at < c->version.reverts_to || edit.replaced_at >= c->version.planned_at) {
        return false;
    }
    if (edit.rendered != rendered || !load_copy(c, f, "", is_link)) {
        return false;
    }
    take_attrs(&f->attrs, &f->earlier.attrs, ATTR_ALL);
    f->attrs.mode = is_link ? PLACE_LINK_MODE : f->attrs.mode;
    return f->digest == edit.digest;
}

static bool load_original(const struct change *c, struct change_file *f, struct file_past past)
{
    const bool is_link = past.origin == FILE_ADOPTED_LINK;

    if (!load_copy(c, f, first_suffix, is_link)) {
        return false;
    }
    /* An agent of 0.2.0 may have saved another original since the metadata were saved. */
    if (load_meta(c, f, first_meta_suffix).digest == f->digest) {
        take_attrs(&f->attrs, &f->earlier.attrs, ATTR_ALL);
    } else {
        file_meta_deinit(&f->earlier);
        take_attrs(&f->attrs, &past.attrs, past.set_attrs);
    }
    f->attrs.mode = is_link ? PLACE_LINK_MODE : f->attrs.mode;
    return true;
}

/* An original that was equal to the site's first file is just an old state of the removed file. */
static bool goes_with_original(const struct change *c, struct change_file *f, struct file_past past)
{
    struct saved_facts original;

    if (past.origin < FILE_ADOPTED || !given_up_has(c->given_up, GIVEN_UP_GONE, f->dest)) {
        return false;
    }
    original = load_meta(c, f, first_meta_suffix);
    return original.digest == original.rendered;
}

void file_origin_give_up(const struct change *c, const struct place_dir *d, struct change_file *f)
{
    struct file_past past = past_of(c, f);

    if (service_record_find(&c->record, f->dest) == NULL) { /* it comes from another service */
        (void)load_past(c, f, &past);
    }
    f->is_gone = !f->is_edited && goes_with_original(c, f, past);
    if (f->is_gone || (!f->is_edited && past.origin == FILE_CREATED)) {
        f->kind = f->now.exists ? CHANGE_REMOVE : CHANGE_NONE;
    } else if (f->is_edited || past.origin == FILE_UNKNOWN || !load_original(c, f, past)) {
        f->is_kept = f->now.exists;
    } else if (!f->now.exists) {
        f->kind = CHANGE_CREATE;
    } else {
        f->kind = is_original_live(c, d, f) ? CHANGE_NONE : CHANGE_REPLACE;
    }
}

bool file_origin_is_noted(const struct change *c, const struct change_file *f)
{
    return c->s->group == NULL || f->is_left_out || past_of(c, f).set_attrs == f->set_attrs;
}

/* Whether the file is a wanted file of a site. */
static bool has_past(const struct change *c, const struct change_file *f)
{
    return c->s->group != NULL && !f->is_lost && !f->is_left_out;
}

static bool is_new(const struct change *c, const struct change_file *f)
{
    return service_record_find(&c->record, f->dest) == NULL;
}

bool file_origin_adopts(const struct change *c, const struct change_file *f)
{
    struct file_past unused;

    return has_past(c, f) && f->now.exists && is_new(c, f) && !load_past(c, f, &unused);
}

bool file_origin_outlives(const struct change *c, const struct change_file *f)
{
    if (f->is_gone) {
        return true;
    }
    return f->is_lost && !f->is_given_up && past_of(c, f).origin >= FILE_ADOPTED;
}

/* ---- saving ---- */

static char *meta_in_log(const struct change_file *f)
{
    return xasprintf("%s.meta", f->copy);
}

/* Whether a regular file goes, and the record remembers its dest. */
static bool may_come_back(const struct change *c, const struct change_file *f)
{
    if (!f->now.is_file || !f->now.is_trusted) {
        return false;
    }
    if (has_past(c, f)) {
        return f->is_absent || S_ISLNK(f->attrs.mode);
    }
    return f->kind == CHANGE_REMOVE && file_origin_outlives(c, f);
}

static bool overwrites_edit(const struct change *c, const struct change_file *f)
{
    if (c->s->group == NULL || f->kind == CHANGE_NONE || !f->now.is_trusted) {
        return false;
    }
    return !is_new(c, f) && !change_knows_file(c, f);
}

int file_origin_save(const struct change *c, struct change_file *f, const struct file_meta *present)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    _cleanup_free_ char *name = meta_in_log(f);
    const struct record_file *left = service_record_find(&c->record, f->dest);

    f->is_adopted = file_origin_adopts(c, f);
    if (!f->is_adopted && !may_come_back(c, f) && !overwrites_edit(c, f)) {
        return 0;
    }
    enc_u64(&saved, f->now.digest);
    file_meta_encode(present, &saved);
    enc_u64(&saved, left != NULL ? left->digest : f->digest);
    enc_u64(&saved, (uint64_t)c->version.planned_at);
    return file_write_at(c->log.fd, name, strbuf_bytes(&saved));
}

static int keep(
    const struct change *c, const struct change_file *f, const char *in_log, const char *suffix)
{
    _cleanup_free_ char *name = file_copy_name(f->dest, suffix);
    /* A rollback would not bring back an edit that is newer than the checkpoint. */
    const bool is_later_edit = suffix[0] == '\0' && c->log.parent_fd == c->dir->inner_undo_fd;

    if (c->checkpoint != NULL && !is_later_edit) {
        return checkpoint_keep(c->checkpoint, &c->log, in_log, name);
    }
    return file_copy_link(c->log.fd, in_log, c->dir->replaced_fd, name);
}

/* Returns the number of files that it has linked, or -errno. */
static int keep_copies(const struct change *c, struct change_file *f)
{
    _cleanup_free_ char *meta = meta_in_log(f);
    const bool is_foreign = f->kind != CHANGE_NONE && f->now.exists && !change_knows_file(c, f);
    const struct {
        bool is_needed;
        const char *in_log, *suffix;
    } copies[] = {
        {is_foreign, f->copy, ""},
        {overwrites_edit(c, f), meta, edit_meta_suffix},
        {f->is_adopted, f->copy, first_suffix},
        {f->is_adopted, meta, first_meta_suffix},
        {may_come_back(c, f), meta, last_meta_suffix},
    };
    int n = 0;

    for (size_t i = 0; i < ARRAY_SIZE(copies); i++) {
        const int rc = copies[i].is_needed ? keep(c, f, copies[i].in_log, copies[i].suffix) : 0;

        if (rc < 0) {
            return rc;
        }
        n += copies[i].is_needed;
    }
    if (is_foreign && f->kept_as == NULL) {
        f->kept_as = file_copy_name(f->dest, "");
    }
    return n;
}

int file_origin_keep_all(struct change *c, struct err *reterr)
{
    bool has_kept = false;
    int rc = 0;

    if (c->log.service == NULL) {
        return 0;
    }
    for (struct change_file *f = c->files; f < c->files + c->n && rc >= 0; f++) {
        rc = f->copy != NULL ? keep_copies(c, f) : 0;
        has_kept = has_kept || rc > 0;
    }
    if (rc >= 0) {
        rc = has_kept ? dir_sync_fd(c->dir->replaced_fd) : 0;
    }
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot keep a file in %s/replaced", c->dir->path);
}

/* ---- the past ---- */

static struct file_past first_past(const struct change *c, const struct change_file *f)
{
    struct file_past ret = {.origin = f->now.exists ? FILE_UNKNOWN : FILE_CREATED};

    if (f->is_adopted) {
        ret.origin = f->now.is_file ? FILE_ADOPTED : FILE_ADOPTED_LINK;
    } else {
        (void)load_past(c, f, &ret);
    }
    return ret;
}

static struct file_attrs found_attrs(const struct change_file *f)
{
    if (f->now.is_file) {
        return (struct file_attrs){f->now.st.st_mode, f->now.st.st_uid, f->now.st.st_gid};
    }
    return (struct file_attrs){
        f->is_secret ? file_attrs_private.mode : MODE_DEFAULT, geteuid(), getegid()};
}

struct file_past file_origin_past(const struct change *c, const struct change_file *f)
{
    const struct file_attrs found = found_attrs(f);
    struct file_past past = past_of(c, f);

    if (!has_past(c, f)) {
        past.was_removed = past.was_removed || (f->is_lost && !f->is_left_out);
        return past;
    }
    past = is_new(c, f) ? first_past(c, f) : past;
    take_attrs(&past.attrs, &found, ~past.set_attrs);
    past.set_attrs = f->set_attrs;
    return past;
}

/* A revert decides once. If a newer edit has won, no later put may bring the saved edit back. */
static bool ends_saved_edit(const struct change *c, const struct change_file *f)
{
    if (f->edit.kind == EDIT_NONE || overwrites_edit(c, f)) {
        return false;
    }
    return f->edit.kind == EDIT_SAVED || c->version.reverts_to != 0;
}

void file_origin_note(
    const struct change *c, const struct change_file *f, const struct record_file *left)
{
    if (f->is_gone) {
        save_past(c, left);
    } else if (f->is_given_up ? !f->is_kept : f->kind == CHANGE_REMOVE && f->is_lost) {
        remove_kept(c, f, past_suffix);
    }
    if (ends_saved_edit(c, f)) {
        remove_kept(c, f, edit_meta_suffix);
    }
    if (f->first != NULL && f->is_given_up) {
        remove_kept(c, f, first_suffix);
        remove_kept(c, f, first_meta_suffix);
    }
    if (left == NULL && f->is_given_up) {
        remove_kept(c, f, last_meta_suffix);
    }
    if (has_past(c, f) && (is_new(c, f) || f->kind != CHANGE_NONE)) {
        save_past(c, left);
    }
}
