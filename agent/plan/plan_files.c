/* Lines are counted without a diff, so a line that only moves does not count. */
#include "plan_files.h"

#include <errno.h>

#include "diff.h"
#include "mask.h"
#include "secret_keys.h"

enum {
    FILES_NAMED_MAX = 20,         /* the rest is counted */
    DIFF_INPUT_MAX = 1024 * 1024, /* the time of diff grows faster than its input */
    DIFF_BYTES_MAX = 64 * 1024,   /* more than a person reads */
};

static int by_value(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

/* Returns the sorted digests of the n lines, the caller's. */
static uint64_t *digest_lines(struct bytes text, size_t n)
{
    uint64_t *list = xcalloc(n + 1, sizeof(*list));

    for (size_t i = 0; i < n; i++) {
        const uint8_t *newline = memchr(text.data, '\n', text.len);
        size_t len = newline != NULL ? (size_t)(newline + 1 - text.data) : text.len;

        list[i] = digest_of(bytes_make(text.data, len));
        text = bytes_make(text.data + len, text.len - len);
    }
    qsort(list, n, sizeof(*list), by_value);
    return list;
}

static size_t common_lines(struct bytes before, struct bytes after)
{
    size_t n = count_lines(before), m = count_lines(after), common = 0;
    _cleanup_free_ uint64_t *a = digest_lines(before, n), *b = digest_lines(after, m);

    for (size_t i = 0, j = 0; i < n && j < m;) {
        int order = by_value(&a[i], &b[j]);

        common += order == 0;
        i += order <= 0;
        j += order >= 0;
    }
    return common;
}

static bool is_binary(struct bytes b)
{
    return b.len > 0 && memchr(b.data, 0, b.len) != NULL;
}

/* A link shows as a line with its target. */
static struct bytes as_text(struct bytes contents, bool is_link, struct strbuf *room)
{
    strbuf_append_str(room, is_link ? "a link to " : "");
    strbuf_append_bytes(room, contents);
    strbuf_append_str(room, is_link ? "\n" : "");
    return strbuf_bytes(room);
}

static void append_attrs(
    const struct change_file *f, const struct place_look *look, struct strbuf *out)
{
    const struct file_attrs a = place_wanted_attrs(look, &f->attrs);

    if (look->is_file && f->kind != CHANGE_REMOVE && !S_ISLNK(a.mode) &&
        !place_attrs_match(look, &f->attrs)) {
        strbuf_printf(out, "# %s: mode %04o and owner %u:%u become %04o and %u:%u\n", f->dest,
            (unsigned)(look->st.st_mode & ALLPERMS), look->st.st_uid, look->st.st_gid,
            (unsigned)a.mode, a.uid != (uid_t)-1 ? a.uid : geteuid(),
            a.gid != (gid_t)-1 ? a.gid : getegid());
    }
}

static void append_diff(
    const struct change_file *f, struct bytes present, struct bytes wanted, struct strbuf *out)
{
    struct diff_side before = {f->kind == CHANGE_CREATE ? "/dev/null" : f->dest, present};
    struct diff_side after = {f->kind == CHANGE_REMOVE ? "/dev/null" : f->dest, wanted};
    _cleanup_strbuf_ struct strbuf diff = {0};

    if (MAX(present.len, wanted.len) > DIFF_INPUT_MAX) {
        strbuf_printf(out, "# %s is too large for a diff\n", f->dest);
    } else if (is_binary(present) || is_binary(wanted)) {
        strbuf_printf(
            out, "# %s is binary: %zu bytes become %zu\n", f->dest, present.len, wanted.len);
    } else if (!f->is_secret &&
        (secret_has_private_key(present) || secret_has_private_key(wanted))) {
        strbuf_printf(out, "# %s has a private key, so its lines are hidden\n", f->dest);
    } else {
        diff_unified(before, after, &diff);
        mask_private_keys(strbuf_bytes(&diff), present, wanted, out);
    }
    if (out->len > DIFF_BYTES_MAX) {
        out->len = DIFF_BYTES_MAX;
        strbuf_append_str(out, "\n# the rest is left out\n");
    }
}

/* Whether all users may read the file. Above a tree's directory, the way to it does not count. */
static bool is_public(const struct change *c, const char *dest, const struct place_look *look)
{
    _cleanup_free_ char *path = xstrdup(dest);
    size_t top = strlen(dest);
    struct stat st;

    for (const struct service_file *f = c->s->files; f < c->s->files + c->s->n_files; f++) {
        if (f->tree != NULL && strncmp(f->dest, dest, f->dirs.from + 1) == 0) {
            top = MIN(top, f->dirs.from);
        }
    }
    for (char *slash; (slash = strrchr(path + top, '/')) != NULL;) {
        *slash = '\0';
        if (stat(path, &st) < 0 || (st.st_mode & S_IXOTH) == 0) {
            return false;
        }
    }
    return (look->st.st_mode & S_IROTH) != 0;
}

/* A key chooses the name in a set, and must not fetch any file of the directory. */
static bool hides(const struct change *c, const struct change_file *f,
    const struct place_look *look, enum plan_sight sight, struct strbuf *diff)
{
    if (!look->exists || sight == SEES_ALL_FILES ||
        change_file_is_managed(c, f) ||
        (sight == SEES_PUBLIC_FILES && is_public(c, f->dest, look))) {
        return false;
    }
    strbuf_printf(diff, "# the agent has not written %s, and hides its lines%s\n", f->dest,
        sight == SEES_PUBLIC_FILES ? ": the file is private. --with-secrets shows them" : "");
    return true;
}

/* New commands also rewrite the equal files. */
static bool changes(const struct change_file *f)
{
    return f->kind != CHANGE_NONE && !(f->is_rewritten && place_attrs_match(&f->now, &f->attrs));
}

/* DRIFT_KINDS: only the version changes the file. */
static enum drift_kind drift_of(const struct change *c, const struct change_file *f)
{
    if (c->s->group == NULL) {
        return DRIFT_KINDS;
    }
    if (f->kind == CHANGE_NONE || (c->only_drift && !c->repairs_drift)) {
        return DRIFT_KEEP;
    }
    if (f->first != NULL) {
        return DRIFT_RESTORE;
    }
    if (!f->now.exists) {
        return c->is_adoption ? DRIFT_MISSING : DRIFT_KINDS;
    }
    return f->is_edited || change_file_adopts(c, f) ? DRIFT_DIFFERS : DRIFT_KINDS;
}

static void add_drift(struct plan_line *line, struct plan_drift drift)
{
    if (line->n_drift < PLAN_DRIFT_MAX) {
        line->drift[line->n_drift++] = drift;
    } else {
        line->n_unnamed_drift++;
    }
}

struct describing {
    const struct change *c;
    struct strbuf *diff; /* or NULL */
    enum plan_sight sight;
    struct place_dir *dir;
};

static bool has_room(const struct strbuf *diff)
{
    return diff != NULL && diff->len <= DIFF_BYTES_MAX;
}

/* Counts the lines for `file`, and appends the diff. */
static int compare_lines(
    struct describing x, const struct change_file *f, struct plan_drift *file, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf present = {0}, old_text = {0}, new_text = {0};
    struct bytes before, after;
    struct place_look look;
    size_t common;
    int rc = place_dir_visit_any(x.dir, f->dest, reterr);

    rc = rc == 0 ? place_look(x.dir, f->dest, f->attrs.uid, &look, &present, reterr) : rc;
    if (rc < 0) {
        return rc;
    }
    before = as_text(strbuf_bytes(&present), look.exists && !look.is_file, &old_text);
    after = as_text(f->contents, S_ISLNK(f->attrs.mode), &new_text);
    common = common_lines(before, after);
    file->n_added = is_binary(after) ? 0 : (int64_t)(count_lines(after) - common);
    file->n_removed = is_binary(before) ? 0 : (int64_t)(count_lines(before) - common);
    if (!has_room(x.diff)) {
        return 0;
    }
    if (file->kind == DRIFT_KEEP || file->kind == DRIFT_EXTRA) {
        strbuf_printf(x.diff, "# %s stays as it is, and differs from the site:\n", f->dest);
    } else {
        append_attrs(f, &look, x.diff);
    }
    if (!f->is_rewritten) {
        append_diff(
            f, hides(x.c, f, &look, x.sight, x.diff) ? (struct bytes){0} : before, after, x.diff);
    }
    return 0;
}

static struct texts list_deleted(const struct change *c, struct arena *a)
{
    char **paths = arena_calloc(a, c->n + 1, sizeof(*paths));
    size_t n = 0, n_bytes = 0;

    for (size_t i = 0; i < c->n && n_bytes < PLAN_DELETED_BYTES_MAX; i++) {
        if (c->files[i].kind == CHANGE_REMOVE) {
            paths[n++] = (char *)c->files[i].dest;
            n_bytes += strlen(c->files[i].dest) + strlen("\"\",");
        }
    }
    return (struct texts){paths, n};
}

int plan_files_describe(const struct change *c, struct plan_line *line, struct arena *a,
    struct strbuf *diff, enum plan_sight sight, struct err *reterr)
{
    char **names = arena_calloc(a, FILES_NAMED_MAX, sizeof(*names));
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};

    line->files = (struct texts){names, 0};
    line->deleted = list_deleted(c, a);
    line->drift = arena_calloc(a, PLAN_DRIFT_MAX, sizeof(*line->drift));
    line->n_drift = 0;
    line->n_files = line->n_added = line->n_removed = line->n_unnamed_drift = 0;
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        struct plan_drift file = {.path = f->dest};
        int rc;

        if (!changes(f) && f->edit.kind != EDIT_PRESENT) {
            continue;
        }
        file.kind = drift_of(c, f);
        rc = compare_lines((struct describing){c, diff, sight, &d}, f, &file, reterr);
        if (rc < 0) {
            return rc;
        }
        if (file.kind != DRIFT_KINDS) {
            add_drift(line, file);
        }
        if (!changes(f)) {
            continue;
        }
        if (line->n_files++ < FILES_NAMED_MAX) {
            names[line->files.n++] = (char *)f->dest;
        }
        line->n_added += file.n_added;
        line->n_removed += file.n_removed;
    }
    line->is_compared = true;
    return 0;
}

void plan_files_add_extras(const struct change *c, const struct tree *extras,
    struct plan_line *line, struct arena *a, struct strbuf *diff, enum plan_sight sight)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    const size_t n_named = MIN(extras->n, (size_t)FILES_NAMED_MAX);

    for (size_t i = 0; i < n_named; i++) {
        const struct change_file f = {.dest = text_keep(a, (const char *)extras->entries[i].key.data),
            .kind = CHANGE_REMOVE,
            .attrs = file_attrs_private};
        struct plan_drift file = {.kind = DRIFT_EXTRA, .path = f.dest};

        add_drift(line, file);
        if (has_room(diff)) {
            (void)compare_lines((struct describing){c, diff, sight, &d}, &f, &file, NULL);
        }
    }
    line->n_unnamed_drift += (int64_t)(extras->n - n_named);
}

bool plan_files_have_moved(const struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        struct stat st;

        /* A file that was swapped and restored may have its inode number again, but a new time. */
        if (f->kind != CHANGE_NONE && f->now.is_file &&
            (lstat(f->dest, &st) < 0 || st.st_ino != f->now.ino ||
                st.st_ctim.tv_sec != f->now.st.st_ctim.tv_sec ||
                st.st_ctim.tv_nsec != f->now.st.st_ctim.tv_nsec)) {
            return true;
        }
    }
    return false;
}
