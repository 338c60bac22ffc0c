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
    struct strbuf text, marks;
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

static struct stripped strip(const struct tree_entry *file, bool infers)
{
    struct stripped ret = {.exists = file != NULL};

    strbuf_append_str(&ret.text, "");
    for (struct bytes rest = file != NULL ? file->value : (struct bytes){0}; rest.len > 0;) {
        struct bytes line = rest;

        (void)bytes_cut(&rest, '\n');
        line.len -= rest.len;
        if (bytes_is(file->key, SITE_CONF_FILE) && is_mark(line)) {
            strbuf_printf(&ret.marks, "%.*s\n", (int)bytes_find(line, BYTES_LITERAL("\n"), 0),
                (const char *)line.data);
        } else if (!infers || !site_is_inferred_line((const char *)file->key.data, line)) {
            strbuf_append_bytes(&ret.text, line);
        }
    }
    return ret;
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

static int merge_sides(
    struct bytes path, struct stripped sides[N_SIDES], struct tree *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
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
    strbuf_append_bytes(&sides[NOW].marks, strbuf_bytes(&text));
    if (exists) {
        tree_add(ret, (struct tree_entry){.key = path, .value = strbuf_bytes(&sides[NOW].marks)});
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
        r = merge_sides(path, sides, ret, reterr);
    } else if (now != NULL) {
        tree_add(ret, *now);
    }
    for (size_t i = 0; i < N_SIDES; i++) {
        strbuf_deinit(&sides[i].text);
        strbuf_deinit(&sides[i].marks);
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
    return r != 0 ? r : site_infer_keys(ret, marks, reterr);
}

int site_undo(struct site_history h, struct bytes marks, struct site *ret, struct err *reterr)
{
    const struct site *const sites[] = {[BEFORE] = h.before, [AFTER] = h.after, [NOW] = h.now};
    const struct site *const unchanged[] = {h.now, h.now, h.now};
    _cleanup_site_ struct site inferred = {0};
    const int r = merge(unchanged, marks, NULL, &inferred, reterr);

    return r != 0 ? r : merge(sites, marks, &inferred, ret, reterr);
}
