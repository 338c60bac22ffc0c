#include "preview.h"

#include <errno.h>
#include <stdio.h>

#include "diff.h"
#include "escape.h"
#include "place.h"

/* A file as it is and as it would be. */
struct comparison {
    const struct rendered_file *f;
    struct place_look now;
    struct strbuf bytes; /* of the present file */
};

/* "mode 0644, owner 0:0 would be mode 0640, owner 0:33" */
static void print_attrs(const struct comparison *c)
{
    struct file_attrs want = place_wanted_attrs(&c->now, &c->f->attrs);
    const struct stat *st = &c->now.st;

    text_printf(stdout, "# %s: mode %04o, owner %u:%u would be mode %04o, owner %u:%u\n",
        c->f->dest, st->st_mode & 07777, st->st_uid, st->st_gid, want.mode, want.uid, want.gid);
}

static void print_diff(const struct comparison *c)
{
    struct diff_side before = {c->now.exists ? c->f->dest : "/dev/null", strbuf_bytes(&c->bytes)};
    struct diff_side after = {c->f->dest, strbuf_bytes(&c->f->contents)};
    _cleanup_strbuf_ struct strbuf out = {0};

    diff_unified(before, after, &out);
    text_print(strbuf_bytes(&out), isatty(STDOUT_FILENO) == 1);
}

static int look(struct comparison *c, struct err *reterr)
{
    struct place_dir d;
    int rc = place_dir_open(c->f->dest, &d, reterr);

    if (rc == 0) {
        rc = place_look(&d, c->f->dest, c->f->attrs.uid, &c->now, &c->bytes, reterr);
        place_dir_close(&d);
    }
    return rc == -ENOENT && (c->f->file->makes_dir || c->f->file->kind == FILE_ABSENT) ? 0 : rc;
}

static int show_file(const struct rendered_file *f, bool diffs)
{
    struct comparison c = {.f = f};
    _cleanup_err_ struct err e = {0};
    bool attrs_differ = false, bytes_differ = false;
    int rc = f->error.code != 0 ? err_copy(&e, &f->error) : look(&c, &e);

    if (rc == 0) {
        bytes_differ = f->file->kind == FILE_ABSENT
            ? c.now.exists
            : !c.now.exists || c.now.is_file == (f->file->kind == FILE_LINK) ||
                !bytes_eq(strbuf_bytes(&c.bytes), strbuf_bytes(&f->contents));
        attrs_differ =
            c.now.is_file && f->file->kind <= FILE_COPY && !place_attrs_match(&c.now, &f->attrs);
    }
    if (rc == 0 && f->file->kind > FILE_COPY) {
        if (!diffs || bytes_differ) {
            text_printf(stdout, "# %s is %s%.*s%s\n", f->dest,
                f->file->kind == FILE_LINK ? "a link to " : "absent", (int)f->contents.len,
                f->contents.len > 0 ? (const char *)f->contents.data : "",
                bytes_differ ? " (would change)" : "");
        }
    } else if (rc == 0 && !diffs) {
        text_printf(stdout, "# %s%s\n", f->dest, bytes_differ ? " (would change)" : "");
        text_print(strbuf_bytes(&f->contents), isatty(STDOUT_FILENO) == 1);
    } else if (bytes_differ) {
        print_diff(&c);
    }
    if (attrs_differ) {
        print_attrs(&c);
    }
    strbuf_deinit(&c.bytes);
    if (rc < 0) {
        text_printf(stderr, "decreed-agent: %s\n", e.text);
        return PREVIEW_FAILED;
    }
    return bytes_differ || attrs_differ ? PREVIEW_CHANGES : PREVIEW_SAME;
}

int preview_show(const struct rendered *r, bool diffs)
{
    _cleanup_free_ char *left_out = rendered_describe_left_out(r);
    int worst = left_out != NULL ? PREVIEW_FAILED : PREVIEW_SAME;

    if (left_out != NULL) {
        text_printf(stderr, "decreed-agent: %s\n", left_out);
    }
    for (size_t i = 0; i < r->n; i++) {
        int outcome = r->files[i].is_left_out ? PREVIEW_SAME : show_file(&r->files[i], diffs);

        worst = MAX(worst, outcome);
    }
    return fflush(stdout) == 0 ? worst : PREVIEW_FAILED;
}

int preview_show_dry(const struct rendered *r)
{
    for (size_t i = 0; i < r->n; i++) {
        struct comparison c = {.f = &r->files[i]};
        struct bytes contents = strbuf_bytes(&c.f->contents);

        if (look(&c, NULL) < 0 || !c.now.is_file || !bytes_eq(strbuf_bytes(&c.bytes), contents)) {
            text_printf(stdout, "> %s\n", c.f->file->name);
            text_print(contents, isatty(STDOUT_FILENO) == 1);
        }
        strbuf_deinit(&c.bytes);
    }
    return fflush(stdout) == 0 ? PREVIEW_SAME : PREVIEW_FAILED;
}
