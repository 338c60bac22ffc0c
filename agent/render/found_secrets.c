/* A private key counts as a secret, also without a mark. */
#include "found_secrets.h"

#include <ctype.h>
#include <fnmatch.h>

#include "mask.h"
#include "secret_keys.h"
#include "unit_file.h"

/* A file of variables may lie beside the drop-ins, and is no unit. */
static bool is_unit(const char *dest)
{
    _cleanup_free_ char *unit = unit_of_path(dest);

    return unit != NULL || (unit_path_is_of_systemd(dest) && fnmatch("*.container", dest, 0) == 0);
}

/* The mask also knows the quoted and encoded forms of a secret. */
static bool shows_any(const struct tree *found, struct bytes marks, struct bytes contents)
{
    _cleanup_mask_ struct mask mask = {.marks = marks};
    _cleanup_strbuf_ struct strbuf masked = {0};

    for (size_t i = 0; i < found->n; i++) {
        const struct tree_entry *e = &found->entries[i];

        if (bytes_is(e->value, SECRET_MASK) && bytes_find(contents, e->value, 0) < contents.len) {
            return true; /* the stand-in of `decree check`, which no mask hides */
        }
        mask_add(&mask, e->key, e->value);
    }
    mask_apply(&mask, contents, &masked);
    return !bytes_eq(strbuf_bytes(&masked), contents);
}

/* A template may indent a secret. */
static struct bytes next_line(struct bytes *text)
{
    struct bytes line = bytes_cut(text, '\n');

    while (line.len > 0 && isblank(line.data[0])) {
        line = bytes_skip(line, 1);
    }
    return line;
}

static size_t count_secret_lines(const struct tree *found, struct bytes contents)
{
    _cleanup_tree_ struct tree lines = {0};
    size_t n = 0;

    for (size_t i = 0; i < found->n; i++) {
        for (struct bytes rest = found->entries[i].value; rest.len > 0;) {
            tree_add(&lines, (struct tree_entry){.key = next_line(&rest)});
        }
    }
    (void)tree_sort(&lines);
    while (lines.n > 0 && contents.len > 0) {
        n += tree_find(&lines, next_line(&contents)) != NULL;
    }
    return n;
}

void found_secrets_describe(const struct tree *found, struct bytes marks, struct rendered_file *f)
{
    const struct bytes contents = strbuf_bytes(&f->contents);

    /* A section with a mode has named the readers of the key. */
    f->has_private_key = f->attrs.mode == (mode_t)-1 && secret_has_private_key(contents);
    f->shows_secret = f->is_secret && is_unit(f->dest) && shows_any(found, marks, contents);
    f->n_secret_lines = count_secret_lines(found, contents);
    for (size_t i = 0; i < found->n; i++) {
        LIST_ADD(f->secret_revisions, f->n_secret_revisions) = found->entries[i].revision;
    }
}

size_t count_plain_lines(struct bytes contents, size_t n_secret_lines)
{
    const size_t n = count_lines(contents);

    return n > n_secret_lines ? n - n_secret_lines : MIN(n, (size_t)1);
}

bool rendered_file_needs_mode(const struct rendered_file *f)
{
    if (!f->is_secret && !f->has_private_key) {
        return false;
    }
    return f->file->purpose == PURPOSE_SECTION && !is_unit(f->dest);
}

enum hazard_kind rendered_file_exposure(const struct rendered_file *f, bool is_public)
{
    const bool has_secret = f->is_secret || f->has_private_key;

    if (!has_secret || f->is_left_out) {
        return HAZARD_NONE;
    }
    if (is_unit(f->dest)) {
        return f->shows_secret || f->has_private_key ? HAZARD_SECRET_IN_UNIT : HAZARD_NONE;
    }
    if (is_public && f->attrs.mode == (mode_t)-1 && rendered_file_needs_mode(f)) {
        return HAZARD_PUBLIC_SECRET;
    }
    return HAZARD_NONE;
}
