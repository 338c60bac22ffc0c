/* Lines are counted without a diff, so a line that only moves does not count. */
#include "plan_files.h"

#include "diff.h"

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

static void append_diff(const struct change_file *f, struct bytes present, struct strbuf *out)
{
    struct diff_side before = {f->kind == CHANGE_CREATE ? "/dev/null" : f->dest, present};
    struct diff_side after = {f->kind == CHANGE_REMOVE ? "/dev/null" : f->dest, f->contents};

    if (MAX(present.len, f->contents.len) > DIFF_INPUT_MAX) {
        strbuf_printf(out, "# %s is too large for a diff\n", f->dest);
    } else {
        diff_unified(before, after, out);
    }
    if (out->len > DIFF_BYTES_MAX) {
        out->len = DIFF_BYTES_MAX;
        strbuf_append_str(out, "\n# the rest is left out\n");
    }
}

int plan_files_describe(const struct change *c, struct plan_line *line, struct arena *a,
    struct strbuf *diff, struct err *reterr)
{
    char **names = arena_calloc(a, FILES_NAMED_MAX, sizeof(*names));
    size_t n_names = 0, added = 0, removed = 0;

    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        _cleanup_strbuf_ struct strbuf present = {0};
        struct place_look look;
        size_t common;
        int rc;

        if (f->kind == CHANGE_NONE) {
            continue;
        }
        rc = place_look(&c->dirs[f->dir], f->dest, f->attrs.uid, &look, &present, reterr);
        if (rc < 0) {
            return rc;
        }
        common = common_lines(strbuf_bytes(&present), f->contents);
        added += f->lines - common;
        removed += look.lines - common;
        if (n_names < FILES_NAMED_MAX) {
            names[n_names++] = (char *)f->dest;
        }
        /* A key chooses the name in a set, and must not fetch any file of the directory. */
        if (diff != NULL && look.exists && service_record_find(&c->record, f->dest) == NULL) {
            strbuf_printf(diff, "# the agent has not written %s, and hides its lines\n", f->dest);
            strbuf_clear(&present);
        }
        if (diff != NULL) {
            append_diff(f, strbuf_bytes(&present), diff);
            diff = diff->len <= DIFF_BYTES_MAX ? diff : NULL;
        }
    }
    line->is_compared = true;
    line->files = (struct texts){names, n_names};
    line->n_files = (int64_t)c->n_changed;
    line->n_added = (int64_t)added;
    line->n_removed = (int64_t)removed;
    return 0;
}

bool plan_files_have_moved(const struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];
        struct stat st;

        /* A file that was swapped and restored has its inode, but a new time. */
        if (f->kind != CHANGE_NONE && f->now.is_file &&
            (lstat(f->dest, &st) < 0 || st.st_ino != f->now.ino ||
                st.st_ctim.tv_sec != f->now.st.st_ctim.tv_sec ||
                st.st_ctim.tv_nsec != f->now.st.st_ctim.tv_nsec)) {
            return true;
        }
    }
    return false;
}
