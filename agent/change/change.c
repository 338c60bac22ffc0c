/* Compares the wanted files with the live files and with their records, and finds out what a
 * change must do. change_swap.c and change_end.c do it. */
#include "change.h"

#include <errno.h>
#include <fcntl.h>

#include "change_edits.h"
#include "change_end.h"
#include "change_paths.h"
#include "change_records.h"
#include "change_swap.h"
#include "found_secrets.h"
#include "job_check.h"
#include "unit_swap.h"

/* ---- what differs ---- */

/* Compares a file with its new contents. */
static int look(struct change *c, struct place_dir *d, struct change_file *f, struct err *reterr)
{
    const struct path_record *left;
    _cleanup_strbuf_ struct strbuf bytes = {0};
    const bool may_lack_dir = f->makes_dir || f->is_absent || c->setup == BEFORE_SETUP;
    int rc = (may_lack_dir ? place_dir_visit_any : place_dir_visit)(d, f->dest, reterr);

    if (rc == -ENOENT && f->is_lost) {
        f->is_left_out = f->work.comes_back != NULL; /* its disk may be mounted again */
        return 0;
    }
    if (!f->is_lost) {
        change_paths_restore_attrs(c, f);
    }
    rc = rc == 0 ? place_look(d, f->dest, f->attrs.uid, &f->now, &bytes, reterr) : rc;
    if (rc == 0 && f->record == NULL) {
        change_paths_recall(c, f);
    }
    change_file_choose_access(c, f);
    if (rc < 0) {
        return rc;
    }
    left = f->known;
    if (change_file_is_masked(f)) {
        f->is_left_out = true;
    }
    if (f->is_left_out) {
        return 0;
    }
    f->is_edited = left != NULL && f->now.digest != left->digest;
    f->lines_before = left != NULL ? left->lines : f->now.lines;
    if (change_file_is_given_up(f)) {
        change_paths_give_up(c, d, f);
        return 0;
    }
    if (f->is_lost) {
        f->kind = f->now.exists ? CHANGE_REMOVE : CHANGE_NONE;
        return 0;
    }
    f->lines = count_plain_lines(f->contents, f->n_secret_lines);
    if (f->n_secret_lines > 0 && f->lines_before == f->now.lines) {
        f->lines_before = 0; /* this count may include the lines of a secret */
    }
    if (c->is_look && left != NULL && !f->is_edited && (f->now.is_trusted || !f->now.exists)) {
        f->digest = left->digest;
        return 0;
    }
    if (f->is_absent) {
        f->digest = DIGEST_OF_NO_FILE;
        f->kind = f->now.exists ? CHANGE_REMOVE : CHANGE_NONE;
        return 0;
    }
    f->digest = S_ISLNK(f->attrs.mode) ? digest_of_link(f->contents) : digest_of(f->contents);
    if (c->spares_edits && f->is_edited && f->digest == left->digest) {
        f->is_left_out = true;
        return 0;
    }
    f->kind = !f->now.exists ? CHANGE_CREATE
        : f->now.is_trusted && f->now.digest == f->digest &&
            bytes_eq(strbuf_bytes(&bytes), f->contents)
        ? CHANGE_NONE
        : CHANGE_REPLACE;
    return 0;
}

static bool is_adoption(const struct change *c)
{
    for (size_t i = 0; i < c->n && c->record.revision == 0; i++) {
        const struct change_file *f = &c->files[i];
        const bool was_handed_back = f->is_edited && !f->is_lost && !change_file_is_managed(c, f);

        if (change_file_adopts(c, f) || (was_handed_back && f->now.exists)) {
            return true;
        }
    }
    return false;
}

static bool is_equal(const struct change_file *f)
{
    if (f->is_lost || f->is_left_out || f->is_absent) {
        return false;
    }
    return f->kind == CHANGE_NONE;
}

/* A version must prove its new reloads. But a program that runs with its originals already is not
 * reloaded just for that. */
static void add_rewritten(struct change *c)
{
    const bool needs_all =
        c->has_new_commands && (!c->is_adoption || unit_awaits_command(&c->s->reload.units));

    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        f->is_rewritten = is_equal(f) && (needs_all || !place_attrs_match(&f->now, &f->attrs));
        f->kind = f->is_rewritten ? CHANGE_REPLACE : f->kind;
    }
}

/* The new files would be written through the link, before it goes. */
static int check_lost_link(const struct change *c, const struct change_file *link, struct err *reterr)
{
    const size_t len = strlen(link->dest);

    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (!f->is_lost && strncmp(f->dest, link->dest, len) == 0 && f->dest[len] == '/') {
            return err_set(reterr, -ENOTDIR,
                "the link %s would become a directory; remove it in an apply of its own",
                link->dest);
        }
    }
    return 0;
}

static void append_command(struct strbuf *all, const struct command *c)
{
    strbuf_append(all, &c->timeout_ms, sizeof(c->timeout_ms));
    for (size_t i = 0; c->argv != NULL && c->argv[i] != NULL; i++) {
        strbuf_append(all, c->argv[i], strlen(c->argv[i]) + 1);
    }
}

static bool has_managed_files(const struct change *c)
{
    for (size_t i = 0; i < c->record.n_paths; i++) {
        const struct path_record *r = c->record.paths[i];

        if (r->state == PATH_MANAGED && strcmp(r->service, c->s->name) == 0) {
            return true;
        }
    }
    return false;
}

/* Puts the findings about single files together. */
static void sum_up(struct change *c)
{
    _cleanup_strbuf_ struct strbuf all = {0};
    bool differs_from_record = false;

    c->only_drift = true;
    /* A known service without files had empty sets, or was off. */
    c->is_first = c->record.revision == 0 || has_managed_files(c) || c->s->when != NULL ||
        c->record.is_off;
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        const struct path_record *left = f->known;
        strbuf_append(&all, f->dest, strlen(f->dest) + 1);
        strbuf_append(&all, &f->digest, sizeof(f->digest));
        c->n_changed += f->kind != CHANGE_NONE;
        c->is_first = c->is_first && !f->now.exists;
        /* A missing file is no edit: /run is empty after a reboot. */
        c->only_drift = c->only_drift &&
            (f->kind == CHANGE_NONE ||
                (f->kind != CHANGE_CREATE && left != NULL && !f->is_lost && !f->is_rewritten &&
                    (c->is_look || left->digest == f->digest)));
        differs_from_record = differs_from_record ||
            (f->is_edited && !change_file_is_given_up(f) && f->kind == CHANGE_NONE && change_file_is_managed(c, f));
    }
    c->only_drift = c->only_drift && c->n_changed > 0;
    append_command(&all, &c->s->check);
    append_command(&all, &c->s->reload);
    append_command(&all, &c->s->verify);
    for (size_t i = 0; i < c->s->n_files; i++) {
        append_command(&all, &c->s->files[i].check);
        if (c->s->files[i].reload.argv != NULL) {
            append_command(&all, &c->s->files[i].reload);
        }
    }
    if (c->s->group != NULL) { /* any new definition may be the correction */
        strbuf_append(&all, &c->s->templates_digest, sizeof(c->s->templates_digest));
    }
    c->digest = digest_of(strbuf_bytes(&all));
    c->is_refused = c->n_changed > 0 && !c->retries_refused && c->record.refused == c->digest;
    c->is_owed = service_has_hooks(c->s) && !c->is_off &&
        (c->record.is_owed || ((c->n_changed == 0 || c->only_drift) && differs_from_record));
}

static int check_users_file(const struct place_dir *d,
    const struct change_file *f, struct err *reterr)
{
    if (f->now.is_file && f->now.st.st_size > PLACE_USERS_FILE_MAX && !change_file_is_known(f)) {
        return err_set(reterr, -EFBIG,
            "%s has more than %d MiB, and the agent has not written it; remove it", f->dest,
            PLACE_USERS_FILE_MAX >> 20);
    }
    return place_check_hidden(d, f->dest, reterr);
}

/* A user who puts a link in the place of a directory must not stop the files of other users. */
static int look_or_skip(
    struct change *c, struct place_dir *d, struct change_file *f, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    int rc = look(c, d, f, &e);

    rc = rc == 0 && f->may_skip && f->kind != CHANGE_NONE
        ? check_users_file(d, f, &e)
        : rc;
    if (rc < 0 && f->is_lost && f->record->state != PATH_MANAGED) { /* the path is no longer Decree's */
        f->is_left_out = true;
    }
    if (rc < 0 && (f->may_skip || f->is_left_out) && place_is_users_fault(rc)) {
        f->now = (struct place_look){0};
        f->kind = CHANGE_NONE;
        f->notes.why_left_out = f->is_left_out ? NULL : TAKE_PTR(e.text);
        f->is_left_out = true; /* the record keeps it, so a later change removes a lost file */
        return 0;
    }
    return rc == 0
        ? 0
        : err_set(reterr, rc, "%s%s", e.text,
              rc == -ENOTDIR && f->is_plain && f->set != NULL
                  ? ". If a file of the tree becomes a directory, remove it in an apply of its own"
                  : "");
}

static bool has_wrong_attrs(const struct change_file *f)
{
    if (f->is_left_out || f->is_lost) {
        return false;
    }
    return f->now.is_file && !place_attrs_match(&f->now, &f->attrs);
}

/* The record notes the attributes of all files when a change is accepted. So a file that differs
 * only in its attributes must be a part of the change, and is checked and rolled back with it. */
static void add_wrong_attrs(struct change *c)
{
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->kind == CHANGE_NONE && has_wrong_attrs(f)) {
            f->kind = CHANGE_REPLACE;
            f->digest = digest_of(f->contents);
            c->n_changed++;
        }
    }
}

static int compare(struct change *c, bool is_record_current, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};

    c->is_look = c->is_look ||
        (c->timeless != 0 && c->timeless == c->record.timeless && !c->renews_time &&
            !c->is_proposed);
    c->repairs_drift = c->repairs_drift || c->repair_revision > c->record.revision;
    change_paths_match(c);
    for (size_t i = 0; i < c->n; i++) {
        struct change_file *f = &c->files[i];
        int rc = look_or_skip(c, &d, f, reterr);

        if (rc == 0 && f->kind == CHANGE_REMOVE && !f->now.is_file) {
            rc = check_lost_link(c, f, reterr);
        }
        if (rc < 0) {
            return rc;
        }
    }
    c->is_adoption = is_adoption(c);
    if (c->is_proposed && !c->is_look) {
        add_rewritten(c);
    }
    if (is_record_current) {
        change_edits_restore(c);
    }
    sum_up(c);
    if (c->n_changed > 0 && !c->only_drift) {
        if (is_record_current) {
            change_edits_spare(c);
        }
        add_wrong_attrs(c);
    }
    return 0;
}

int change_compare(struct change *c, struct err *reterr)
{
    const bool was_changing = undo_log_exists(c->dir->undo_fd, c->s->name);
    int rc;

    change_paths_select(c);
    rc = compare(c, !was_changing, reterr);
    /* During a real change the record lags behind the files, so a difference is no edit. */
    if (was_changing || undo_log_exists(c->dir->undo_fd, c->s->name)) {
        c->only_drift = false;
        for (size_t i = 0; i < c->n; i++) {
            c->files[i].is_edited = false;
        }
    }
    return rc;
}

int change_check_places(const struct change *c, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    int rc = 0;

    for (const struct change_file *f = c->files; f < c->files + c->n && rc == 0; f++) {
        /* An original gets as many of its attributes as the agent may set. */
        const struct file_attrs *attrs = f->first != NULL ? &file_attrs_private : &f->attrs;

        if (f->kind != CHANGE_NONE) {
            rc = place_dir_visit_any(&d, f->dest, reterr);
            rc = rc == 0 ? place_check_writable(&d, f->dest, attrs, reterr) : rc;
        }
    }
    return rc == 0 ? job_check_names(c, reterr) : rc;
}

/* A file without a name leaves no trace in the directory. */
static int check_room_in(const struct place_dir *d, const char *dest, struct err *reterr)
{
    _cleanup_close_ int fd = openat(d->fd, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    const bool has_failed = fd < 0 || write(fd, "", 1) < 0;

    if (has_failed && (errno == ENOSPC || errno == EDQUOT)) {
        return err_because(reterr, -errno, "cannot write %s", dest);
    }
    return 0;
}

int change_check_room(const struct change *c, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    _cleanup_free_ char *checked = xstrdup("");

    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->kind == CHANGE_NONE || f->kind == CHANGE_REMOVE) {
            continue;
        }
        if (place_dir_visit_any(&d, f->dest, NULL) < 0 || strcmp(d.path, checked) == 0) {
            continue;
        }
        free(checked);
        checked = xstrdup(d.path);
        if (check_room_in(&d, f->dest, reterr) < 0) {
            return -ENOSPC;
        }
    }
    return 0;
}

bool change_can_write_present_files(const struct change *c)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};

    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        _cleanup_err_ struct err unused = {0};

        if (f->known == NULL) {
            continue;
        }
        if (place_dir_visit_any(&d, f->dest, &unused) < 0 ||
            place_check_writable(&d, f->dest, &file_attrs_private, &unused) < 0) {
            return false;
        }
        if (check_room_in(&d, f->dest, &unused) < 0) {
            return false;
        }
    }
    return true;
}

/* ---- staging ---- */

static bool has_current_records(const struct change *c)
{
    _cleanup_record_set_ struct record_set next = change_records_next(c, c->is_owed);

    if (c->record.revision == 0 || c->record.revision < c->repair_revision) {
        return false;
    }
    return next.n_paths == 0 && c->record.is_off == c->is_off &&
        strcmp(c->record.stamp.text, c->stamp.text) == 0;
}

/* A correction of owner or mode writes a new file, since the present file may be a link to a file
 * of root by now. It needs a swap, as does the copy of an original. */
static int finish_same(struct change *c, struct err *reterr)
{
    bool needs_swap = false;
    int rc = 0;

    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        f->needs_attrs = has_wrong_attrs(f);
        if (f->needs_attrs) {
            f->digest = digest_of(f->contents);
        }
        needs_swap = needs_swap || f->needs_attrs || change_file_adopts(c, f);
    }
    if (needs_swap) {
        rc = change_swap(c, reterr);
    }
    if (rc == 0 && (needs_swap || !has_current_records(c))) {
        rc = change_settle(c, c->is_owed, reterr);
    }
    return rc < 0 ? rc : CHANGE_SAME;
}

/* Whether the change does more than bring back what the agent has written before. */
static bool has_new_contents(const struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        const struct path_record *left = f->known;

        if (f->kind != CHANGE_NONE && (left == NULL || f->is_lost || left->digest != f->digest)) {
            return true;
        }
    }
    return false;
}

/* Whether a late host would take a part of its missed version, even without new contents. */
static bool has_quiet_change(const struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        if (has_wrong_attrs(&c->files[i])) {
            return true;
        }
    }
    return c->paths.n_gained > 0;
}

static bool waits_as_late_host(const struct change *c)
{
    if (c->setup == BEFORE_SETUP) {
        return has_quiet_change(c) || (c->n_changed > 0 && !c->only_drift);
    }
    return c->needs_turn && c->is_late && has_quiet_change(c);
}

static int check_jobs(const struct change *c, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf due_times = {0};

    return c->setup == AFTER_SETUP ? job_check_plan(c, &due_times, reterr) : 0;
}

static int load_records(struct change *c, struct err *reterr)
{
    _cleanup_record_set_ struct record_set recovered = {0};
    int rc;

    change_paths_select(c);
    if (checkpoint_is_open(c->checkpoint)) {
        return checkpoint_load_records(c->checkpoint, &c->record, reterr);
    }
    rc = change_recover(c->dir, c->s->name, &recovered, reterr);
    record_set_update(&c->record, &recovered);
    return rc;
}

int change_stage(struct change *c, struct err *reterr)
{
    int rc = load_records(c, reterr);

    rc = rc == 0 ? compare(c, true, reterr) : rc;
    if (rc < 0) {
        return rc;
    }
    if (c->is_look && c->record.stamp.text[0] != '\0') { /* unedited files stay as they are */
        c->stamp = c->record.stamp;
    }
    if (c->only_drift) {
        change_edits_spare(c);
    }
    if (waits_as_late_host(c)) {
        c->only_drift = false;
        return CHANGE_WAITS;
    }
    if (c->n_changed == 0) {
        return finish_same(c, reterr);
    }
    if (c->is_stale && !c->is_first &&
        (c->record.revision == 0 || c->record.revision > c->revision)) {
        return CHANGE_KEPT;
    }
    if (c->needs_turn && !c->only_drift && has_new_contents(c)) {
        return CHANGE_WAITS;
    }
    if (!c->is_refused && (!c->only_drift || c->repairs_drift)) {
        rc = change_check_places(c, reterr);
        rc = rc == 0 ? check_jobs(c, reterr) : rc;
    }
    return rc < 0 ? rc : CHANGE_DIFFERS;
}

void change_drop_left_out(struct change *c)
{
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->is_left_out && f->kind != CHANGE_NONE) {
            f->kind = CHANGE_NONE;
            c->n_changed--;
        }
    }
}

void change_deinit(struct change *c)
{
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        free(f->notes.stage_path);
        free(f->notes.kept_as);
        free(f->notes.why_left_out);
        free(f->first);
        free(f->huge_path);
        free(f->edit.aside.first);
        free(f->edit.aside.huge_path);
        file_meta_deinit(&f->edit.aside.earlier);
        strbuf_deinit(&f->first_bytes);
        file_meta_deinit(&f->earlier);
        file_meta_deinit(&f->meta);
    }
    wanted_paths_replace(&c->paths.wanted, NULL);
    record_set_deinit(&c->paths.kept);
    str_list_deinit(&c->stale_units);
    free(c->files);
    arena_deinit(&c->memory);
    undo_log_close(&c->log);
    record_set_deinit(&c->record);
    *c = (struct change){0};
}
