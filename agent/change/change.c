/* A change in the record (service_record.h) consists of moves: the inode numbers of the new and the
 * previous file of each destination. They are written before the first file moves. After a crash
 * the inode number of a live file says whether it has moved, and each move is taken back. The
 * service is then told of its files again, since it may have read the new ones.
 *
 * Only changes of several files sync the record first. After a power cut a single file is either
 * old or new, and a difference from the record says that a reload is owed. */
#include "change.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>

#include "file_origin.h"
#include "given_up.h"

/* ---- directories ---- */

/* A set may have a directory for each user. Commands inherit the limit, and some of them are slow
 * with a high one, so it rises only on need. */
static void make_room_for_directories(size_t n)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < 4 * n) {
        limit.rlim_cur = MIN(limit.rlim_max, (rlim_t)(8 * n));
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

/* Returns the number of the opened directory of dest, or -errno. Files are sorted, so the last
 * directory is tried first. */
static int dir_of(struct change *c, const char *dest, bool may_lack, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    size_t len = (size_t)(strrchr(dest, '/') + 1 - dest);
    struct place_dir d;
    int rc;

    for (size_t i = c->n_dirs; i > 0; i--) {
        if (strlen(c->dirs[i - 1].path) == len && memcmp(c->dirs[i - 1].path, dest, len) == 0 &&
            (may_lack || c->dirs[i - 1].fd >= 0)) {
            return (int)(i - 1);
        }
    }
    make_room_for_directories(c->n_dirs);
    rc = place_dir_open(dest, &d, &e);
    if (rc == -ENOENT && may_lack) {
        d = (struct place_dir){.path = xstrndup(dest, len), .fd = -1};
    } else if (rc < 0) {
        return err_set(reterr, rc, "%s", e.text);
    }
    LIST_ADD(c->dirs, c->n_dirs) = d;
    return (int)(c->n_dirs - 1);
}

static int sync_dirs(const struct change *c, struct err *reterr)
{
    int rc = 0;

    for (size_t i = 0; i < c->n_dirs && rc == 0; i++) {
        rc = c->dirs[i].fd >= 0 ? dir_sync_fd(c->dirs[i].fd) : 0;
    }
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot sync a directory of %s", c->s->name);
}

/* ---- after a crash ---- */

/* Takes the move back, unless its end is sure, and removes the hidden file. */
static int end_move(struct change *c, const struct record_move *m, struct err *reterr)
{
    int i = dir_of(c, m->dest, false, reterr);
    const struct place_dir *d = &c->dirs[MAX(i, 0)];
    bool has_moved, is_previous;
    int rc = 0;

    if (i < 0) {
        return i == -ENOENT ? 0 : i; /* the directory is gone, and the file with it */
    }
    has_moved = m->new_ino != 0 ? place_inode(d, m->dest, false) == m->new_ino
                                : place_inode(d, m->dest, true) == m->old_ino;
    /* Without hard links, the hidden file is a copy of the previous file. */
    is_previous = place_inode(d, m->dest, true) == m->old_ino ||
        (place_inode(d, m->dest, true) != 0 && !d->is_shared && d->uid == geteuid());
    if (!c->record.is_decided && has_moved && (m->old_ino == 0 || is_previous)) {
        rc = place_exchange(d, m->dest, m->old_ino != 0, reterr);
    }
    if (rc == 0) {
        place_clear(d, m->dest);
    }
    return rc;
}

/* Ends a change that a crash has interrupted. */
static int recover(struct change *c, struct err *reterr)
{
    struct service_record *r = &c->record;
    int rc = 0;

    for (size_t i = r->n_moves; i > 0 && rc == 0; i--) {
        rc = end_move(c, &r->moves[i - 1], reterr);
    }
    service_record_clear_moves(r);
    if (rc == 0 && !r->is_decided) {
        r->is_owed = r->is_owed || service_has_hooks(c->s);
        rc = sync_dirs(c, reterr);
        rc = rc == 0 ? service_record_save(c->services_fd, c->s->name, r, false, reterr) : rc;
    }
    r->is_decided = false;
    if (rc < 0) {
        err_prefix(reterr, "cannot end the change that was under way when the agent ended");
    }
    return rc;
}

/* ---- what differs ---- */

/* Returns the set, or the first file of the tree; or NULL. */
static const struct service_file *find_set(const struct change *c, const char *name)
{
    for (const struct service_file *f = c->s->files;
         f < c->s->files + c->s->n_files && !c->is_retired; f++) {
        if (service_file_set(f) != NULL && strcmp(service_file_set(f), name) == 0) {
            return f;
        }
    }
    return NULL;
}

static bool is_in_tree(const struct service_file *tree, const char *dest)
{
    return strncmp(tree->dest, dest, tree->dirs.from + 1) == 0;
}

/* Appends the files without a key in their set, and given-up files. Both lists are sorted. */
static void add_removed(struct change *c)
{
    size_t n = c->n, at = 0;

    for (size_t i = 0; i < c->record.n_files; i++) {
        const struct record_file *f = &c->record.files[i];
        const struct service_file *set;
        bool is_given_up;

        while (at < n && strcmp(c->files[at].dest, f->dest) < 0) {
            at++;
        }
        if (at < n && strcmp(c->files[at].dest, f->dest) == 0) {
            continue;
        }
        set = find_set(c, f->set);
        set = set != NULL && set->tree != NULL && !is_in_tree(set, f->dest) ? NULL : set;
        is_given_up = (set == NULL || set->kind != FILE_TEMPLATE) &&
            given_up_has(c->given_up, GIVEN_UP_FILE, f->dest);
        if (is_given_up || (set != NULL && set->kind != FILE_ABSENT)) {
            c->files = xreallocarray(c->files, c->n + 1, sizeof(*c->files));
            c->files[c->n++] = (struct change_file){.dest = f->dest,
                .set = f->set,
                .attrs = {(mode_t)-1, (uid_t)-1, (gid_t)-1},
                .is_plain = set != NULL && set->tree != NULL,
                .may_skip = set != NULL && set->each != NULL && set_names_directory(set->dest),
                .is_lost = true,
                .is_given_up = is_given_up};
        }
    }
}

/* Compares a file with its new contents. */
static int look(struct change *c, struct change_file *f, struct err *reterr)
{
    const struct record_file *left = service_record_find(&c->record, f->dest);
    _cleanup_strbuf_ struct strbuf bytes = {0};
    int dir = dir_of(c, f->dest, f->makes_dir || f->is_absent, reterr);
    int rc;

    if (dir == -ENOENT && f->is_lost) {
        return 0;
    }
    f->dir = (size_t)MAX(dir, 0);
    if (!f->is_lost) {
        file_origin_restore_attrs(c, f);
    }
    rc = dir >= 0 ? place_look(&c->dirs[dir], f->dest, f->attrs.uid, &f->now, &bytes, reterr) : dir;
    if (f->is_secret && f->attrs.mode == (mode_t)-1 && !(f->now.is_file && f->now.is_trusted)) {
        f->attrs.mode = file_attrs_private.mode;
    }
    if (rc < 0) {
        return rc;
    }
    if (f->is_left_out) {
        return 0;
    }
    f->is_edited = left != NULL && f->now.digest != left->digest;
    f->lines_before = f->is_edited ? left->lines : f->now.lines;
    if (f->is_given_up) {
        file_origin_give_up(c, f, strbuf_bytes(&bytes));
        return 0;
    }
    if (f->is_lost) {
        f->kind = f->now.exists ? CHANGE_REMOVE : CHANGE_NONE;
        return 0;
    }
    f->lines = count_lines(f->contents);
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
    f->kind = !f->now.exists ? CHANGE_CREATE
        : f->now.is_trusted && f->now.digest == f->digest &&
            bytes_eq(strbuf_bytes(&bytes), f->contents)
        ? CHANGE_NONE
        : CHANGE_REPLACE;
    f->is_rewritten = c->is_proposed && f->kind == CHANGE_NONE &&
        (c->has_new_commands || !place_attrs_match(&f->now, &f->attrs));
    f->kind = f->is_rewritten ? CHANGE_REPLACE : f->kind;
    return 0;
}

static void append_command(struct strbuf *all, const struct command *c)
{
    strbuf_append(all, &c->timeout_ms, sizeof(c->timeout_ms));
    for (size_t i = 0; c->argv != NULL && c->argv[i] != NULL; i++) {
        strbuf_append(all, c->argv[i], strlen(c->argv[i]) + 1);
    }
}

/* Puts the findings about single files together. */
static void sum_up(struct change *c)
{
    _cleanup_strbuf_ struct strbuf all = {0};
    bool differs_from_record = false;

    c->only_drift = true;
    c->is_first = c->record.revision == 0 || c->record.n_files > 0; /* else its sets were empty */
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        const struct record_file *left = service_record_find(&c->record, f->dest);
        strbuf_append(&all, f->dest, strlen(f->dest) + 1);
        strbuf_append(&all, &f->digest, sizeof(f->digest));
        c->n_changed += f->kind != CHANGE_NONE;
        c->is_first = c->is_first && !f->now.exists;
        /* A missing file is no edit: /run is empty after a reboot. */
        c->only_drift = c->only_drift &&
            (f->kind == CHANGE_NONE ||
                (f->kind != CHANGE_CREATE && left != NULL && !f->is_lost && !f->is_rewritten &&
                    (c->is_look || left->digest == f->digest)));
        differs_from_record = differs_from_record || (f->is_edited && !f->is_given_up);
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
    c->is_owed = service_has_hooks(c->s) &&
        (c->record.is_owed || (c->n_changed == 0 && differs_from_record));
}

/* A user who puts a link in the place of a directory must not stop the files of other users. */
static int look_or_skip(struct change *c, struct change_file *f, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    int rc = look(c, f, &e);

    rc = rc == 0 && f->may_skip && f->kind != CHANGE_NONE
        ? place_check_hidden(&c->dirs[f->dir], f->dest, &e)
        : rc;
    if (rc < 0 && (f->may_skip || f->is_left_out) &&
        (rc == -ELOOP || rc == -ENOTDIR || rc == -ENOENT || rc == -EPERM || rc == -EINVAL ||
            rc == -ENXIO)) {
        f->now = (struct place_look){0};
        f->kind = CHANGE_NONE;
        f->why_left_out = f->is_left_out ? NULL : TAKE_PTR(e.text);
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

static int compare(struct change *c, struct err *reterr)
{
    c->is_look = c->is_look ||
        (c->timeless != 0 && c->timeless == c->record.timeless && !c->renews_time &&
            !c->is_proposed);
    c->repairs_drift = c->repairs_drift || c->repair_revision > c->record.revision;
    add_removed(c);
    for (size_t i = 0; i < c->n; i++) {
        int rc = look_or_skip(c, &c->files[i], reterr);

        if (rc < 0) {
            return rc;
        }
    }
    sum_up(c);
    if (c->n_changed > 0 && !c->only_drift) {
        add_wrong_attrs(c);
    }
    return 0;
}

int change_compare(struct change *c, struct err *reterr)
{
    int rc = service_record_load(c->services_fd, c->s->name, &c->record, reterr);

    return rc == 0 ? compare(c, reterr) : rc;
}

int change_check_places(const struct change *c, struct err *reterr)
{
    int rc = 0;

    for (const struct change_file *f = c->files; f < c->files + c->n && rc == 0; f++) {
        if (f->kind != CHANGE_NONE) {
            rc = place_check_writable(&c->dirs[f->dir], f->dest, &f->attrs, reterr);
        }
    }
    return rc;
}

/* ---- staging ---- */

/* Lists the changing files, with the hidden files beside them. */
static void add_moves(const struct change *c, struct service_record *r)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];

        if (f->kind != CHANGE_NONE) {
            service_record_add_move(
                r, f->dest, f->stage_path != NULL ? f->staged.st_ino : 0, f->now.ino);
        }
    }
}

/* Writes the present files into the record. c->record stays, since lost files borrow from it. */
static int remember(struct change *c, bool is_owed, struct err *reterr)
{
    struct service_record *r = &c->record;
    struct service_record next = {.revision = c->revision,
        .taken_ms = r->taken_ms,
        .is_owed = is_owed,
        .stamp = c->stamp,
        .timeless = c->is_look ? r->timeless : c->timeless,
        .refusal = xstrdup("")};
    int rc;

    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        const struct record_file *old = f->is_left_out ? service_record_find(r, f->dest) : NULL;
        const struct file_past past = file_origin_note(c, f);

        if (old != NULL) {
            service_record_add_file(&next, f->dest, f->set, old->digest, old->lines);
        } else if (!f->is_lost && !f->is_left_out) {
            service_record_add_file(&next, f->dest, f->set, f->digest, f->lines);
        } else {
            continue;
        }
        next.files[next.n_files - 1].past = past;
    }
    add_moves(c, &next);
    next.is_decided = true;
    rc = service_record_save(c->services_fd, c->s->name, &next, false, reterr);
    service_record_deinit(&next);
    return rc;
}

/* Whether the record has the file, in its present set: a section may have a new name. */
static bool is_remembered(const struct change *c, const struct change_file *f)
{
    const struct record_file *left = service_record_find(&c->record, f->dest);

    return left != NULL && strcmp(left->set, f->set != NULL ? f->set : "") == 0;
}

static int finish_same(struct change *c, struct err *reterr)
{
    bool is_known = c->record.n_files == c->n && c->record.revision != 0 &&
        c->record.revision >= c->repair_revision &&
        strcmp(c->record.stamp.text, c->stamp.text) == 0;
    int rc = 0;

    for (size_t i = 0; i < c->n && rc == 0; i++) {
        struct change_file *f = &c->files[i];

        is_known = is_known && !f->is_edited && !f->is_given_up && is_remembered(c, f) &&
            file_origin_is_noted(c, f);
        if (has_wrong_attrs(f)) {
            rc = place_rewrite(&c->dirs[f->dir], f->dest, f->contents, &f->attrs, &f->now, reterr);
            is_known = is_known && f->digest == digest_of(f->contents);
            f->digest = digest_of(f->contents);
        }
    }
    if (rc == 0 && !is_known) {
        rc = remember(c, c->is_owed, reterr);
    }
    return rc < 0 ? rc : CHANGE_SAME;
}

/* Files with attributes come first, and among them a parent before its children. */
static int by_directory(const void *a, const void *b)
{
    const struct change_file *x = a, *y = b;
    const int order =
        (file_attrs_fields(&y->dirs.attrs) != 0) - (file_attrs_fields(&x->dirs.attrs) != 0);

    return order != 0
        ? order
        : (int)((strrchr(x->dest, '/') - x->dest) - (strrchr(y->dest, '/') - y->dest));
}

static int make_directories(struct change *c, struct err *reterr)
{
    _cleanup_free_ struct change_file *files = NULL;
    size_t n = 0;
    int rc = 0;

    for (size_t i = 0; i < c->n; i++) {
        if (c->files[i].kind == CHANGE_CREATE && c->dirs[c->files[i].dir].fd < 0) {
            LIST_ADD(files, n) = c->files[i];
        }
    }
    if (n > 0) {
        qsort(files, n, sizeof(*files), by_directory);
    }
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct place_dir *d = &c->dirs[files[i].dir];

        rc = d->fd < 0 ? place_dir_make(d, &files[i].dirs, reterr) : 0;
    }
    return rc;
}

static int stage_files(struct change *c, struct err *reterr)
{
    int rc = make_directories(c, reterr);

    for (size_t i = 0; i < c->n && rc == 0; i++) {
        struct change_file *f = &c->files[i];

        if (f->kind == CHANGE_REPLACE || f->kind == CHANGE_CREATE) {
            rc = place_stage(
                &c->dirs[f->dir], f->dest, f->contents, &f->attrs, &f->now, &f->staged, reterr);
            f->stage_path = place_stage_path(f->dest);
        }
    }
    if (rc < 0) {
        change_drop(c);
    }
    return rc;
}

/* Whether the change does more than bring back what the agent has written before. */
static bool has_new_contents(const struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        const struct record_file *left = service_record_find(&c->record, f->dest);

        if (f->kind != CHANGE_NONE && (left == NULL || f->is_lost || left->digest != f->digest)) {
            return true;
        }
    }
    return false;
}

int change_stage(struct change *c, struct err *reterr)
{
    int rc = service_record_load(c->services_fd, c->s->name, &c->record, reterr);

    if (rc == 0 && c->record.n_moves > 0) {
        rc = recover(c, reterr);
    }
    rc = rc == 0 ? compare(c, reterr) : rc;
    if (rc < 0) {
        return rc;
    }
    if (c->is_look && c->record.stamp.text[0] != '\0') { /* unedited files stay as they are */
        c->stamp = c->record.stamp;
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
        rc = stage_files(c, reterr);
    }
    return rc < 0 ? rc : CHANGE_DIFFERS;
}

void change_drop(struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        if (c->files[i].stage_path != NULL) {
            place_clear(&c->dirs[c->files[i].dir], c->files[i].dest);
        }
    }
}

void change_drop_left_out(struct change *c)
{
    for (struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->is_left_out && f->stage_path != NULL) {
            place_clear(&c->dirs[f->dir], f->dest);
            free(TAKE_PTR(f->stage_path));
        }
        if (f->is_left_out && f->kind != CHANGE_NONE) {
            f->kind = CHANGE_NONE;
            c->n_changed--;
        }
    }
}

/* ---- moving ---- */

static int exchange(
    const struct change *c, const struct change_file *f, bool is_restore, struct err *reterr)
{
    bool leaves_file = f->kind != (is_restore ? CHANGE_CREATE : CHANGE_REMOVE);

    return place_exchange(&c->dirs[f->dir], f->dest, leaves_file, reterr);
}

/* Exchanges the new and the previous files. After a failure, all files go back. */
static int exchange_all(struct change *c, bool is_restore, struct err *reterr)
{
    int rc = 0;
    size_t i = 0;

    for (; i < c->n && rc == 0; i++) {
        if (c->files[i].kind != CHANGE_NONE) {
            rc = exchange(c, &c->files[i], is_restore, reterr);
        }
    }
    if (rc < 0) {
        for (i--; i > 0; i--) {
            if (c->files[i - 1].kind != CHANGE_NONE) {
                (void)exchange(c, &c->files[i - 1], !is_restore, NULL);
            }
        }
        return rc;
    }
    return sync_dirs(c, reterr);
}

int change_swap(struct change *c, struct err *reterr)
{
    struct service_record *r = &c->record;
    int rc = 0;

    decree_assert(c->n_changed > 0 && r->n_moves == 0);
    for (size_t i = 0; i < c->n && rc == 0; i++) {
        const struct change_file *f = &c->files[i];

        if (f->stage_path != NULL) {
            rc = place_check_stage(&c->dirs[f->dir], f->dest, &f->staged, reterr);
        }
        if (rc == 0 && f->keeps_backup && f->kind == CHANGE_REPLACE && f->now.is_file) {
            rc = place_back_up(&c->dirs[f->dir], f->dest, &f->now, reterr);
        }
    }
    add_moves(c, r);
    if (rc == 0) {
        rc = service_record_save(
            c->services_fd, c->s->name, r, c->n_changed > 1 || c->is_tentative, reterr);
    }
    rc = rc == 0 ? exchange_all(c, false, reterr) : rc;
    service_record_clear_moves(r);
    if (rc < 0) {
        change_drop(c);
        (void)service_record_save(c->services_fd, c->s->name, r, false, NULL);
    }
    return rc;
}

int change_restore(struct change *c, struct err *reterr)
{
    return exchange_all(c, true, reterr);
}

/* ---- the end ---- */

/* The previous file waits under the hidden name. Keeps a copy. */
static void keep_replaced(const struct change *c, struct change_file *f)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};
    char *name = file_copy_name(f->dest);

    if (place_read_hidden(&c->dirs[f->dir], f->dest, &bytes) == 0 &&
        file_replace_at(c->replaced_fd, name, strbuf_bytes(&bytes), &file_attrs_private, NULL) ==
            0) {
        f->kept_as = TAKE_PTR(name);
    }
    free(name);
}

/* Removes the hidden files, as the record allows already. */
static void clear_hidden(const struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        if (c->files[i].kind != CHANGE_NONE) {
            place_clear(&c->dirs[c->files[i].dir], c->files[i].dest);
        }
    }
}

/* change_deinit then removes the tree's empty directories. */
static void mark_tree_directories(struct change *c, const struct change_file *f)
{
    const struct service_file *tree =
        f->kind == CHANGE_REMOVE && f->is_plain && f->is_lost ? find_set(c, f->set) : NULL;
    unsigned depth = 0;

    if (tree != NULL && is_in_tree(tree, f->dest)) {
        for (const char *at = f->dest + tree->dirs.from + 1; *at != '\0'; at++) {
            depth += *at == '/';
        }
        c->dirs[f->dir].n_made = depth;
    }
}

/* The new files stay. */
static int settle(struct change *c, bool is_owed, struct err *reterr)
{
    int rc;

    for (size_t i = 0; i < c->n; i++) {
        struct change_file *f = &c->files[i];
        bool is_ours = !f->is_edited && service_record_find(&c->record, f->dest) != NULL;

        if (!is_ours && f->now.exists && f->kind != CHANGE_NONE) {
            keep_replaced(c, f);
        }
        mark_tree_directories(c, f);
    }
    rc = remember(c, is_owed, reterr);
    clear_hidden(c);
    return rc;
}

int change_accept(struct change *c, struct err *reterr)
{
    c->record.taken_ms = c->taken_ms;
    return settle(c, false, reterr);
}

int change_keep(struct change *c, struct err *reterr)
{
    return settle(c, service_has_hooks(c->s), reterr);
}

int change_reapply(struct change *c, struct err *reterr)
{
    int rc = exchange_all(c, false, reterr);

    return rc == 0 ? change_keep(c, reterr) : rc;
}

int change_refuse(struct change *c, struct err *reterr)
{
    struct service_record *r = &c->record;
    int rc;

    r->refused = c->why != NULL ? c->digest : 0;
    free(r->refusal);
    r->refusal = xstrdup(c->why != NULL ? c->why : "");
    r->taken_ms = MAX(r->taken_ms, c->taken_ms);
    r->is_owed = c->stays_down;
    add_moves(c, r);
    r->is_decided = true;
    rc = service_record_save(c->services_fd, c->s->name, r, false, reterr);
    clear_hidden(c);
    return rc;
}

void change_deinit(struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        free(c->files[i].stage_path);
        free(c->files[i].kept_as);
        free(c->files[i].why_left_out);
        strbuf_deinit(&c->files[i].first);
    }
    buf_unref(c->given_up);
    free(c->files);
    for (bool goes_on = true; goes_on;) { /* a directory may wait for its children */
        goes_on = false;
        for (size_t i = c->n_dirs; i > 0; i--) {
            goes_on = place_dir_unmake(&c->dirs[i - 1]) || goes_on;
        }
    }
    for (size_t i = 0; i < c->n_dirs; i++) {
        place_dir_close(&c->dirs[i]);
    }
    free(c->dirs);
    service_record_deinit(&c->record);
    *c = (struct change){0};
}
