/* Finds the dests that a version gives up. The list of a group goes on in later versions, since a
 * host may be away for long. It is a file of the site, so it reaches the hosts with the bundle. */
#include "apply.h"

enum { LINES_MAX = 1000 }; /* the oldest lines give way, but no line of the new version */

struct listing {
    struct apply *a;
    const struct site_group *last, *wanted; /* `wanted` may be NULL */
    json_t *lines;                          /* an object, for their order without repetitions */
    struct strbuf *text;
    json_t *gone; /* {DEST: true}, for the lines GIVEN_UP_GONE */
};

/* The bits of its attributes; NULL if no section has the dest. */
static const json_t *attrs_of(const struct site_group *g, const char *dest)
{
    return g != NULL ? json_object_get(g->dests, dest) : NULL;
}

static void add_line(struct listing *l, const char *word, const char *dest)
{
    _cleanup_free_ char *line = xasprintf("%s %s", word, dest);

    (void)json_object_set_new(l->lines, line, json_true());
}

static void add_removal(struct listing *l, const char *word, const char *dest)
{
    add_line(l, word, dest);
    if (!l->a->options.is_revert) {
        (void)json_object_set_new(l->gone, dest, json_true());
    }
}

/* Returns {DEST: true} for the lines GIVEN_UP_GONE in the list of this group. */
static json_t *read_gone(const struct site *s, const char *group)
{
    _cleanup_free_ char *path = xasprintf("%s/" SITE_GIVEN_UP, group);
    const struct tree_entry *list = tree_find(&s->files, bytes_str(path));
    json_t *gone = json_object();

    for (struct bytes text = list != NULL ? list->value : BYTES_LITERAL(""); text.len > 0;) {
        struct bytes rest = bytes_cut(&text, '\n');

        if (bytes_is(bytes_cut(&rest, ' '), GIVEN_UP_GONE)) {
            (void)json_object_setn_new(gone, (const char *)rest.data, rest.len, json_true());
        }
    }
    return gone;
}

static void print_line(const struct listing *l, const char *line, struct strbuf *out)
{
    const char *dest = strchr(line, ' ') + 1;

    strbuf_printf(out, "%s\n", line);
    if (json_object_get(l->gone, dest) != NULL) {
        strbuf_printf(out, GIVEN_UP_GONE " %s\n", dest);
    }
}

static bool is_tree(const char *dest)
{
    return dest[0] != '\0' && dest[strlen(dest) - 1] == '/';
}

static bool is_below(const char *dest, const char *tree)
{
    return strncmp(dest, tree, strlen(tree)) == 0;
}

/* Whether the tree stays, and the new version lacks any of its files. */
static bool loses_files(const struct listing *l, const char *tree)
{
    const json_t *unused;
    const char *dest;

    if (attrs_of(l->wanted, tree) == NULL) {
        return false;
    }
    json_object_foreach(l->last->dests, dest, unused)
    {
        if (is_below(dest, tree) && attrs_of(l->wanted, dest) == NULL) {
            return true;
        }
    }
    return false;
}

/* Whether a section with a dest below the tree goes. */
static bool loses_sections(const struct listing *l, const char *tree)
{
    const json_t *section;
    const char *name;

    json_object_foreach(l->last->sections, name, section)
    {
        const char *dest = v3_text(section, "dest");

        if (is_below(dest, tree) && attrs_of(l->wanted, dest) == NULL) {
            return true;
        }
    }
    return false;
}

/* The line of a file ends when a section claims the dest again. The line of a tree also serves a
 * remaining tree (revert_trees). It then ends with the tree, or with a section within the tree,
 * whose files may have to stay. */
static bool is_still_given_up(const struct listing *l, const char *dest)
{
    if (is_tree(dest) && attrs_of(l->last, dest) != NULL) {
        return !loses_sections(l, dest);
    }
    return attrs_of(l->wanted, dest) == NULL;
}

/* Whether the file lies in a remaining tree with a line. */
static bool is_in_reverted_tree(const struct listing *l, const char *dest)
{
    for (const char *slash = strchr(dest, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        _cleanup_free_ char *tree = xstrndup(dest, (size_t)(slash - dest) + 1);
        _cleanup_free_ char *line = xasprintf(GIVEN_UP_FILE " %s", tree);

        if (attrs_of(l->wanted, tree) != NULL && json_object_get(l->lines, line) != NULL) {
            return true;
        }
    }
    return false;
}

static bool sets_no_further_attrs(const struct listing *l, const char *dest)
{
    const json_t *now = attrs_of(l->wanted, dest), *before = attrs_of(l->last, dest);

    return now != NULL && (json_integer_value(now) & ~json_integer_value(before)) == 0;
}

static bool is_still_excepted(const struct listing *l, const char *dest)
{
    return attrs_of(l->wanted, dest) == NULL && is_in_reverted_tree(l, dest);
}

static void carry_over(struct listing *l, struct bytes text)
{
    static const struct {
        const char *word;
        bool (*holds)(const struct listing *l, const char *dest);
    } kinds[] = {{GIVEN_UP_FILE, is_still_given_up}, {GIVEN_UP_ATTRS, sets_no_further_attrs},
        {GIVEN_UP_EXCEPT, is_still_excepted}};

    while (text.len > 0) {
        struct bytes rest = bytes_cut(&text, '\n');
        const struct bytes word = bytes_cut(&rest, ' ');
        _cleanup_free_ char *dest = xstrndup((const char *)rest.data, rest.len);

        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
            if (bytes_is(word, kinds[i].word) && kinds[i].holds(l, dest)) {
                add_line(l, kinds[i].word, dest);
            }
        }
    }
}

/* An apply removes a file of a tree, even if the file has replaced an original. */
static void except_removed_files(struct listing *l)
{
    const json_t *unused;
    const char *dest;

    json_object_foreach(json_object_size(l->lines) > 0 ? l->last->dests : NULL, dest, unused)
    {
        if (is_still_excepted(l, dest)) {
            add_line(l, GIVEN_UP_EXCEPT, dest);
        }
    }
}

static void give_up(struct listing *l, const char *section, const char *dest)
{
    const struct apply *a = l->a;
    bool is_moved = l->wanted != NULL && json_object_get(l->wanted->sections, section) != NULL;
    bool goes_by_itself = is_moved || v3_bool(json_object_get(l->last->sections, section), "unit");
    bool is_removed = !a->options.keeps_files &&
        (a->options.is_revert || goes_by_itself || a->options.removes_files);

    json_array_append_new(a->result.given_up,
        json_pack("{s:s, s:s, s:s}", "action", is_removed ? "remove" : "keep", "group",
            l->last->name, "dest", dest));
    strbuf_printf(l->text, "%-8s group %s: %s%s\n", is_removed ? "remove" : "keep", l->last->name,
        dest, is_removed || a->options.keeps_files ? "" : ", unless you add --remove-files");
    if (is_removed) {
        add_removal(l, GIVEN_UP_FILE, dest);
    }
}

static void compare_sections(struct listing *l)
{
    const json_t *before;
    const char *name;

    json_object_foreach(l->last->sections, name, before)
    {
        const char *dest = v3_text(before, "dest");
        const json_t *now = attrs_of(l->wanted, dest);

        if (now == NULL) {
            give_up(l, name, dest);
        } else if (l->a->options.is_revert &&
            (v3_int(before, "attrs") & ~json_integer_value(now)) != 0) {
            add_line(l, GIVEN_UP_ATTRS, dest);
        }
    }
}

/* A host removes the files that a tree has lost in any case. Only this line brings back the files
 * that it has found in their places. */
static void revert_trees(struct listing *l)
{
    const json_t *unused;
    const char *dest;

    json_object_foreach(l->last->dests, dest, unused)
    {
        if (is_tree(dest) && loses_files(l, dest)) {
            add_line(l, GIVEN_UP_FILE, dest);
        }
    }
}

/* Only a host knows whether a condition has become false. The lines last for a single version: a
 * file stays if a later apply switches it off. */
static void give_up_conditional(struct listing *l)
{
    const json_t *section;
    const char *name;

    json_object_foreach(l->wanted->sections, name, section)
    {
        if (v3_bool(section, "when")) {
            add_removal(l, GIVEN_UP_OFF, v3_text(section, "dest"));
        }
    }
}

static void add_list(
    struct apply *a, const struct site_group *last, json_t *gone, struct strbuf *text)
{
    _cleanup_free_ char *path = xasprintf("%s/" SITE_GIVEN_UP, last->name);
    const struct tree_entry *earlier = tree_find(&a->last.files, bytes_str(path));
    json_auto_t *lines = json_object();
    struct listing l = {a, last, site_find_group(&a->site, last->name), lines, text, gone};
    _cleanup_strbuf_ struct strbuf file = {0};
    const json_t *unused;
    const char *line;
    size_t n_carried, n_new, n_left;

    carry_over(&l, earlier != NULL ? earlier->value : BYTES_LITERAL(""));
    if (!a->options.is_revert) {
        except_removed_files(&l);
    }
    n_carried = json_object_size(lines);
    if (a->options.is_revert) {
        revert_trees(&l);
    }
    if (l.wanted != NULL &&
        (a->options.is_revert ? !a->options.keeps_files : a->options.removes_files)) {
        give_up_conditional(&l);
    }
    compare_sections(&l);
    n_left = json_object_size(lines);
    n_new = n_left - n_carried;
    json_object_foreach(lines, line, unused)
    {
        if (n_left-- <= MAX(n_new, (size_t)LINES_MAX)) {
            print_line(&l, line, &file);
        }
    }
    if (file.len > 0) {
        tree_add(&a->site.files,
            (struct tree_entry){.key = bytes_str(path), .value = strbuf_bytes(&file)});
    }
}

int apply_give_up_files(struct apply *a, struct strbuf *text)
{
    const size_t n_files = a->site.files.n;
    /* After a revert, only the files that its target has removed are still gone. */
    const struct site *remover = a->options.is_revert ? &a->site : &a->last;
    json_auto_t *gone = json_array();
    bool has_lists;

    for (size_t i = 0; i < a->last.n_groups; i++) {
        json_array_append_new(gone, read_gone(remover, a->last.groups[i].name));
    }
    site_drop_own_files(&a->site);
    has_lists = a->site.files.n != n_files;
    for (size_t i = 0; i < a->last.n_groups; i++) {
        const struct site_group *g = &a->last.groups[i];

        /* A list must not keep an empty group alive. */
        if (site_find_group(&a->site, g->name) != NULL || apply_group_has_hosts(a, g->name)) {
            add_list(a, g, json_array_get(gone, i), text);
        }
    }
    return has_lists || a->site.files.n != n_files ? site_parse(&a->site, &a->error) : 0;
}
