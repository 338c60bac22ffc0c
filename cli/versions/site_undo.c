/* Takes the changes of one version out of the files of the current version, as `git revert` does.
 * Signers and marks of secrets stay as they are, and so do the command's own files. Inferred keys
 * are left out of the merge, and are inferred anew. */
#include <errno.h>

#include "escape.h"
#include "line_merge.h"
#include "site.h"
#include "site_difference.h"

enum { BEFORE, AFTER, NOW, N_SIDES };

/* A file without some of its lines. */
struct stripped {
    bool exists;
    struct strbuf text;
};

static bool is_mark(struct bytes line)
{
    _cleanup_free_ char *text = xstrndup((const char *)line.data, line.len);
    const char *name = text + strspn(text, " \t");

    if (strncasecmp(name, "secret", strlen("secret")) != 0) {
        return false;
    }
    name += strlen("secret");
    name += strspn(name, " \t");
    return *name == '=' || *name == ':';
}

/* With its line break. */
static struct bytes cut_line(struct bytes *rest)
{
    const struct bytes all = *rest;

    (void)bytes_cut(rest, '\n');
    return bytes_make(all.data, all.len - rest->len);
}

static void drop_marks(struct bytes conf, struct strbuf *out)
{
    while (conf.len > 0) {
        const struct bytes line = cut_line(&conf);

        if (!is_mark(line)) {
            strbuf_append_bytes(out, line);
        }
    }
}

static struct stripped strip(const struct tree_entry *file, bool infers)
{
    struct stripped ret = {.exists = file != NULL};

    strbuf_append_str(&ret.text, "");
    if (file == NULL) {
        return ret;
    }
    if (bytes_is(file->key, SITE_CONF_FILE)) {
        drop_marks(file->value, &ret.text);
    } else if (infers) {
        site_drop_inferred_lines(file, &ret.text);
    } else {
        strbuf_append_bytes(&ret.text, file->value);
    }
    return ret;
}

/* The last line so far may lack its line break. */
static void append_lines(struct strbuf *out, struct bytes lines)
{
    if (lines.len > 0 && out->len > 0 && out->data[out->len - 1] != '\n') {
        strbuf_append_char(out, '\n');
    }
    strbuf_append_bytes(out, lines);
}

/* Repeats the change from `stripped` to `merged` in the whole site.conf, so each mark keeps
 * its place among the other lines. */
static void merge_around_marks(
    struct bytes conf, struct bytes stripped, struct bytes merged, struct strbuf *out)
{
    _cleanup_line_edit_ struct line_edit edit = line_edit_make(stripped, merged);
    const uint8_t *at = stripped.data, *removed_until = at;

    while (conf.len > 0) {
        const struct bytes line = cut_line(&conf);

        if (is_mark(line)) {
            append_lines(out, line);
            continue;
        }
        if (edit.next < edit.n && edit.all[edit.next].before.data == at) {
            removed_until = at + edit.all[edit.next].before.len;
            append_lines(out, edit.all[edit.next++].after);
        }
        if (at >= removed_until) {
            append_lines(out, line);
        }
        at += line.len;
    }
    if (edit.next < edit.n) {
        append_lines(out, edit.all[edit.next].after);
    }
}

static struct bytes text_of(struct stripped *s)
{
    return bytes_make(strbuf_cstr(&s->text), s->text.len);
}

static bool are_equal(struct stripped *a, struct stripped *b)
{
    return a->exists == b->exists && bytes_eq(text_of(a), text_of(b));
}

static int merge_lines(
    struct bytes path, struct stripped sides[N_SIDES], struct strbuf *ret, struct err *reterr)
{
    const struct bytes edits[] = {text_of(&sides[BEFORE]), text_of(&sides[NOW])};
    _cleanup_free_ char *name = text_escaped(path);
    size_t line = 0;

    for (size_t i = 0; i < N_SIDES; i++) {
        if (!sides[i].exists || memchr(text_of(&sides[i]).data, 0, sides[i].text.len) != NULL) {
            return err_set(reterr, -EINVAL, "a later version has changed %s again", name);
        }
    }
    if (!line_merge(text_of(&sides[AFTER]), edits, ret, &line)) {
        return err_set(reterr, -EINVAL,
            "a later version has changed the same lines of %s, near line %zu", name, line);
    }
    return 0;
}

/* now: the current file, or NULL. */
static int merge_sides(struct bytes path, struct stripped sides[N_SIDES],
    const struct tree_entry *now, struct tree *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0}, conf = {0};
    bool exists = true;

    if (are_equal(&sides[BEFORE], &sides[AFTER]) || are_equal(&sides[BEFORE], &sides[NOW])) {
        exists = sides[NOW].exists;
        strbuf_append_bytes(&text, text_of(&sides[NOW]));
    } else if (are_equal(&sides[AFTER], &sides[NOW])) {
        exists = sides[BEFORE].exists;
        strbuf_append_bytes(&text, text_of(&sides[BEFORE]));
    } else if (merge_lines(path, sides, &text, reterr) != 0) {
        return -EINVAL;
    }
    if (now != NULL && bytes_is(path, SITE_CONF_FILE)) {
        merge_around_marks(
            now->value, text_of(&sides[NOW]), bytes_make(strbuf_cstr(&text), text.len), &conf);
        tree_add(ret, (struct tree_entry){.key = path, .value = strbuf_bytes(&conf)});
    } else if (exists) {
        tree_add(ret, (struct tree_entry){.key = path, .value = strbuf_bytes(&text)});
    }
    return 0;
}

static int merge_file(const struct site *const sites[N_SIDES], struct bytes path, bool infers,
    struct tree *ret, struct err *reterr)
{
    const struct tree_entry *now = tree_find(&sites[NOW]->files, path);
    const bool is_conf = bytes_is(path, SITE_CONF_FILE);
    struct stripped sides[N_SIDES];
    int r = 0;

    for (size_t i = 0; i < N_SIDES; i++) {
        sides[i] = strip(tree_find(&sites[i]->files, path), infers);
        sides[i].exists |= is_conf; /* its absence means the same as an empty file */
    }
    if (!is_conf || !are_equal(&sides[BEFORE], &sides[AFTER])) {
        r = merge_sides(path, sides, now, ret, reterr);
    } else if (now != NULL) {
        tree_add(ret, *now);
    }
    for (size_t i = 0; i < N_SIDES; i++) {
        strbuf_deinit(&sides[i].text);
    }
    return r;
}

static bool always_stays(const char *path)
{
    return site_is_own_file(path) || strcmp(path, SITE_SIGNERS_FILE) == 0 ||
        site_is_cluster_signers(path);
}

/* inferred: the current site with its keys inferred anew; or NULL. Where it differs, somebody has
 * edited the inferred line of an exported service, and that line stays. */
static int merge(const struct site *const sites[N_SIDES], struct bytes marks,
    const struct site *inferred, struct site *ret, struct err *reterr)
{
    _cleanup_tree_ struct tree paths = {0};
    int r = 0;

    for (size_t i = 0; i < N_SIDES; i++) {
        for (size_t k = 0; k < sites[i]->files.n; k++) {
            tree_add(&paths, (struct tree_entry){.key = sites[i]->files.entries[k].key});
        }
    }
    (void)tree_sort(&paths);
    for (const struct tree_entry *e = paths.entries; e < paths.entries + paths.n && r == 0; e++) {
        const struct tree_entry *now = tree_find(&sites[NOW]->files, e->key);
        const bool infers =
            inferred == NULL || same_value(now, tree_find(&inferred->files, e->key));

        if (!always_stays((const char *)e->key.data)) {
            r = merge_file(sites, e->key, infers, &ret->files, reterr);
        } else if (now != NULL) {
            tree_add(&ret->files, *now);
        }
    }
    if (r != 0) {
        return r;
    }
    return site_infer_keys(ret, marks, reterr);
}

int site_undo(struct site_history h, struct bytes marks, struct site *ret, struct err *reterr)
{
    const struct site *const sites[] = {[BEFORE] = h.before, [AFTER] = h.after, [NOW] = h.now};
    const struct site *const unchanged[] = {h.now, h.now, h.now};
    _cleanup_site_ struct site inferred = {0};
    const int r = merge(unchanged, marks, NULL, &inferred, reterr);

    if (r != 0) {
        return r;
    }
    return merge(sites, marks, &inferred, ret, reterr);
}
