/* When a version no longer has a file, each host must learn whether to remove or keep it, even a
 * host that has missed several versions. So each group has a list of its given-up dests
 * (agent/config/given_up.h). This file carries the lines of the last version over, and adds the
 * lines of the new version. The list is a file of the site, so it reaches the hosts with the
 * bundle. */
#include "given_up.h"
#include "set_names.h"
#include "stages.h"

/* A longer list drops its oldest lines, but no line of the new version. */
enum { LINES_MAX = 1000 };

struct listing {
    struct changeset *c;
    const char *group;
    const struct site_group *last, *wanted; /* `wanted` may be NULL */
    bool is_same_site;                      /* all other files equal those of the last version */
    /* The lists of the last version, and of the target of a rollback. */
    struct given_up earlier, of_target;
    struct given_up of_before; /* for --only, the list from before the undone version */
    struct given_up next;      /* the new list, which borrows its dests */
    size_t n_new;
};

/* ---- lines ---- */

static struct given_up read_list(const struct site *s, const char *path)
{
    const struct tree_entry *file = tree_find(&s->files, bytes_str(path));
    struct given_up list = {0};

    if (file != NULL) {
        given_up_parse(&list, "", file->value);
    }
    return list;
}

static struct given_up_line *find_line(
    const struct given_up *list, enum given_up_kind kind, const char *dest)
{
    for (size_t i = 0; i < list->n; i++) {
        if (list->lines[i].kind == kind && strcmp(list->lines[i].dest, dest) == 0) {
            return &list->lines[i];
        }
    }
    return NULL;
}

/* Appends a line to the new list, and removes an earlier line with the same kind and dest. */
static struct given_up_line *add_line(struct listing *l, enum given_up_kind kind, const char *dest)
{
    struct given_up *list = &l->next;
    struct given_up_line *old = find_line(list, kind, dest);

    if (old != NULL) {
        list->n--;
        memmove(old, old + 1, (size_t)(list->lines + list->n - old) * sizeof(*old));
    }
    LIST_ADD(list->lines, list->n) = (struct given_up_line){.kind = kind, .dest = dest};
    l->n_new++;
    return &list->lines[list->n - 1];
}

/* ---- the two sites ---- */

/* Returns a JSON integer with a bit for each file attribute, such as the mode, that the group sets
 * for this dest. Returns NULL if the group has no such file or tree. */
static const json_t *attrs_of(const struct site_group *g, const char *dest)
{
    return g != NULL ? json_object_get(g->dests, dest) : NULL;
}

static size_t count_sections(const struct site_group *g, const char *dest)
{
    json_t *sections = attrs_of(g, dest) != NULL ? g->sections : NULL;
    const json_t *section;
    const char *name;
    size_t n = 0;

    json_object_foreach(sections, name, section)
    {
        n += strcmp(v3_text(section, "dest"), dest) == 0;
    }
    return n;
}

static bool has_section(const struct site_group *g, const char *dest)
{
    return count_sections(g, dest) > 0;
}

static bool is_tree(const char *dest)
{
    return dest[0] != '\0' && dest[strlen(dest) - 1] == '/';
}

/* Returns whether some host gets the file from `before`, and not from `after`. */
static bool is_lost(
    const struct site_group *before, const struct site_group *after, const char *dest)
{
    json_t *had, *have;
    const json_t *unused;
    const char *host;

    if (attrs_of(before, dest) == NULL || attrs_of(after, dest) == NULL) {
        return attrs_of(before, dest) != NULL;
    }
    had = json_object_get(before->holders, dest);
    have = json_object_get(after->holders, dest);
    if (had == NULL || have == NULL) {
        return have != NULL;
    }
    json_object_foreach(had, host, unused)
    {
        if (json_object_get(have, host) == NULL) {
            return true;
        }
    }
    return false;
}

/* Returns whether the tree stays, and the new version lacks any of its files. */
static bool loses_files(const struct listing *l, const char *tree)
{
    const json_t *unused;
    const char *dest;

    if (attrs_of(l->wanted, tree) == NULL) {
        return false;
    }
    json_object_foreach(l->last->dests, dest, unused)
    {
        if (pattern_matches(tree, dest) && is_lost(l->last, l->wanted, dest)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the new version drops a section whose dest lies within the tree. */
static bool loses_sections(const struct listing *l, const char *tree)
{
    const json_t *section;
    const char *name;

    json_object_foreach(l->last->sections, name, section)
    {
        const char *dest = v3_text(section, "dest");

        if (pattern_matches(tree, dest) && attrs_of(l->wanted, dest) == NULL) {
            return true;
        }
    }
    return false;
}

/* ---- the lines of earlier versions ---- */

/* Returns whether an earlier line `file` for this dest still applies. For a single file, the line
 * ends when the site has the dest again. A rollback also adds this line for a tree that stays in
 * the site but loses files (compare_trees). The tree's line ends when a section within the tree is
 * dropped, since the line would also remove this section's files, which may have to stay. */
static bool is_still_given_up(const struct listing *l, const char *dest)
{
    if (is_tree(dest) && attrs_of(l->last, dest) != NULL) {
        return !loses_sections(l, dest);
    }
    return attrs_of(l->wanted, dest) == NULL;
}

/* Returns whether the file lies in a tree that is still in the site, and for which a rollback
 * has added a line. */
static bool is_in_reverted_tree(const struct listing *l, const char *dest)
{
    for (size_t i = 0; i < l->earlier.n; i++) {
        const struct given_up_line *tree = &l->earlier.lines[i];

        if (tree->kind != GIVEN_UP_FILE || attrs_of(l->wanted, tree->dest) == NULL) {
            continue;
        }
        if (pattern_matches(tree->dest, dest) && is_still_given_up(l, tree->dest)) {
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

static bool still_holds(const struct listing *l, const struct given_up_line *line)
{
    switch (line->kind) {
    case GIVEN_UP_FILE:
        return is_still_given_up(l, line->dest);
    case GIVEN_UP_MOVED:
        return !has_section(l->wanted, line->dest);
    /* Each version adds its own lines `off`. Otherwise a later version could not switch a file off
     * and still keep it on the hosts. */
    case GIVEN_UP_OFF:
        return false;
    case GIVEN_UP_BACK:
        return l->next.n > 0;
    case GIVEN_UP_ATTRS:
        return sets_no_further_attrs(l, line->dest);
    case GIVEN_UP_EXCEPT:
        return !is_lost(l->wanted, l->last, line->dest) && is_in_reverted_tree(l, line->dest);
    case GIVEN_UP_LOST:
        return !l->c->store->reach.has_gone_back;
    default: /* a host that has missed the version with the line `kept` still needs it */
        return true;
    }
}

static bool returns_in_tree(const struct listing *l, const struct given_up_line *line)
{
    if (line->kind > GIVEN_UP_KEPT || attrs_of(l->last, line->dest) != NULL) {
        return false;
    }
    return attrs_of(l->wanted, line->dest) != NULL && !has_section(l->wanted, line->dest);
}

static void carry_over(struct listing *l)
{
    for (size_t i = 0; i < l->earlier.n; i++) {
        const struct given_up_line *line = &l->earlier.lines[i];

        if (l->is_same_site || still_holds(l, line)) {
            LIST_ADD(l->next.lines, l->next.n) = *line;
        }
    }
    for (size_t i = 0; i < l->earlier.n; i++) {
        if (returns_in_tree(l, &l->earlier.lines[i])) {
            (void)add_line(l, GIVEN_UP_MOVED, l->earlier.lines[i].dest);
        }
    }
}

/* ---- the lines of this version ---- */

static bool removes_files(const struct changeset *c)
{
    if (c->options->keeps_files) {
        return false;
    }
    return c->policy.goes_back || c->options->removes_files || !c->site.keeps_files;
}

static bool is_kept_in(const struct given_up *list, const char *dest)
{
    const struct given_up_line *kept = find_line(list, GIVEN_UP_KEPT, dest);
    const struct given_up_line *removed = find_line(list, GIVEN_UP_FILE, dest);

    if (kept == NULL) {
        return false;
    }
    if (kept->reverts_to != 0 && kept->reverts_to <= kept->revision) {
        return false;
    }
    return removed == NULL || !removed->is_gone;
}

/* Returns whether other sections take over each file of a dropped tree, as when its only file
 * becomes a template. */
static bool keeps_all_files(const struct listing *l, const char *tree)
{
    const json_t *unused;
    const char *dest;
    bool has_file = false;

    json_object_foreach(l->last->dests, dest, unused)
    {
        if (is_tree(dest) || !pattern_matches(tree, dest)) {
            continue;
        }
        if (attrs_of(l->wanted, dest) == NULL) {
            return false;
        }
        has_file = true;
    }
    return has_file;
}

static void note_file(const struct listing *l, enum file_fate fate, const char *dest)
{
    struct changeset *c = l->c;

    LIST_ADD(c->files, c->n_files) = (struct file_change){fate, text_keep(&c->memory, l->group),
        text_keep(&c->memory, dest), is_tree(dest) && keeps_all_files(l, dest)};
}

/* Returns the list in which to look up whether the rollback's target had removed or kept this dest.
 * If --only keeps later versions, the list from before the undone version counts only for the dests
 * dropped by the rollback. The current list counts for all other dests. */
static const struct given_up *list_of_target(const struct listing *l, const char *dest)
{
    const bool is_undone = attrs_of(l->last, dest) != NULL && attrs_of(l->wanted, dest) == NULL;

    return way_back_is_partial(l->c) && is_undone ? &l->of_before : &l->of_target;
}

static void note_removal(const struct listing *l, const char *dest)
{
    const bool was_kept = is_kept_in(list_of_target(l, dest), dest);

    note_file(l, was_kept ? FILE_KEPT_AS_BEFORE : FILE_REMOVED, dest);
}

static void give_up(struct listing *l, const char *section, const char *dest)
{
    const struct changeset *c = l->c;
    const bool is_moved =
        l->wanted != NULL && json_object_get(l->wanted->sections, section) != NULL;
    const bool is_unit = v3_bool(json_object_get(l->last->sections, section), "unit");
    const bool goes_by_itself = (is_moved || is_unit) && !c->options->keeps_files;

    if (removes_files(c) || goes_by_itself) {
        note_removal(l, dest);
        add_line(l, GIVEN_UP_FILE, dest)->is_gone = true;
    } else {
        note_file(l, c->options->keeps_files ? FILE_KEPT : FILE_KEPT_UNASKED, dest);
        add_line(l, GIVEN_UP_KEPT, dest)->revision = c->store->head->revision;
    }
}

static void compare_section(struct listing *l, const char *name, const json_t *before)
{
    const char *dest = v3_text(before, "dest");
    const json_t *now = attrs_of(l->wanted, dest);

    if (now == NULL) {
        give_up(l, name, dest);
        return;
    }
    if (!json_equal(before, json_object_get(l->wanted->sections, name)) &&
        !has_section(l->wanted, dest)) {
        (void)add_line(l, GIVEN_UP_MOVED, dest);
    }
    if (l->c->policy.goes_back && (v3_int(before, "attrs") & ~json_integer_value(now)) != 0) {
        (void)add_line(l, GIVEN_UP_ATTRS, dest);
    }
}

/* Several trees may share a dest. If the new version drops one of them, each of its files gets a
 * line, like the file of a dropped section. Otherwise a host would treat these files as deleted
 * from the remaining trees, and would always remove them. */
static void compare_shared_tree(struct listing *l, const char *tree)
{
    const size_t n_left = count_sections(l->wanted, tree);
    const json_t *unused;
    const char *dest;

    if (n_left == 0 || n_left >= count_sections(l->last, tree)) {
        return;
    }
    json_object_foreach(l->last->dests, dest, unused)
    {
        if (pattern_matches(tree, dest) && attrs_of(l->wanted, dest) == NULL &&
            !has_section(l->last, dest)) {
            give_up(l, "", dest);
        }
    }
}

/* If a file leaves a tree, the hosts delete it without any line in the list. In a rollback they
 * must also restore the original from before the site's file, so the tree gets a line. If a later
 * apply deletes a file from this tree, the file gets a line as an exception. */
static void compare_trees(struct listing *l)
{
    const json_t *unused;
    const char *dest;

    json_object_foreach(l->last->dests, dest, unused)
    {
        if (is_tree(dest)) {
            compare_shared_tree(l, dest);
        }
        if (l->c->policy.goes_back && is_tree(dest) && loses_files(l, dest)) {
            (void)add_line(l, GIVEN_UP_FILE, dest);
        } else if (!l->c->policy.goes_back && is_lost(l->last, l->wanted, dest) &&
            is_in_reverted_tree(l, dest)) {
            (void)add_line(l, GIVEN_UP_EXCEPT, dest);
        }
    }
}

/* Only a host knows whether a `when` has become false. So each section with a condition gets a
 * line, which lets the host remove its file. */
static void give_up_conditional(struct listing *l)
{
    const json_t *section;
    const char *name;

    json_object_foreach(l->wanted->sections, name, section)
    {
        const char *dest = v3_text(section, "dest");

        if (v3_bool(section, "when") && find_line(&l->next, GIVEN_UP_OFF, dest) == NULL) {
            add_line(l, GIVEN_UP_OFF, dest)->is_gone = true;
        }
    }
}

static bool is_gone_in_target(const struct listing *l, const char *dest)
{
    const struct given_up *list = list_of_target(l, dest);

    for (size_t i = 0; i < list->n; i++) {
        if (list->lines[i].is_gone && strcmp(list->lines[i].dest, dest) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns whether a later rollback has undone any line `kept` of the list. */
static bool has_reverted_keeping(const struct given_up *list)
{
    for (const struct given_up_line *line = list->lines; line < list->lines + list->n; line++) {
        if (line->kind == GIVEN_UP_KEPT && line->reverts_to != 0 &&
            line->reverts_to <= line->revision) {
            return true;
        }
    }
    return false;
}

/* Returns the revision whose files the hosts restore in place of the given-up files. This is
 * usually the revision of the target. If the target is a rollback itself, it is the revision that
 * this earlier rollback went back to, which is in the line `back` at the end of the target's list.
 * Later applies copy this line. If the target is such an apply, the line counts only if the earlier
 * rollback has undone a line `kept`. */
static int64_t revision_of_target(const struct listing *l)
{
    const struct given_up *list = &l->of_target;
    const bool ends_with_rollback = list->n > 0 && list->lines[list->n - 1].kind == GIVEN_UP_BACK;

    if (ends_with_rollback && (l->c->back.target->left != 0 || has_reverted_keeping(list))) {
        return list->lines[list->n - 1].revision;
    }
    /* After a partial rollback, the files keep the changes of the later versions. */
    return way_back_is_partial(l->c) ? l->c->store->head->revision : l->c->back.revision;
}

/* Returns whether this is a line `kept`, and the rollback undoes the version that has added it. */
static bool ends_keeping(const struct listing *l, const struct given_up_line *line)
{
    if (line->kind != GIVEN_UP_KEPT || line->revision < revision_of_target(l)) {
        return false;
    }
    if (attrs_of(l->last, line->dest) != NULL || attrs_of(l->wanted, line->dest) != NULL) {
        return false;
    }
    return is_kept_in(&l->earlier, line->dest);
}

/* Adds the line `back` of a rollback. Afterwards a dest is marked as `gone` only if it was so
 * marked in the target's list. */
static void go_back(struct listing *l)
{
    for (size_t i = 0; i < l->next.n; i++) {
        struct given_up_line *line = &l->next.lines[i];

        line->is_gone = is_gone_in_target(l, line->dest);
        if (ends_keeping(l, line)) {
            note_removal(l, line->dest);
        }
    }
    if (l->next.n > 0) {
        add_line(l, GIVEN_UP_BACK, "")->revision = revision_of_target(l);
    }
}

/* After the store is restored from a backup, hosts may have files of newer, lost versions. The
 * command cannot compare the site with these versions. So it adds the line `lost`, and in a
 * rollback also each line that any dest of the site might need. */
static void give_up_lost_versions(struct listing *l)
{
    json_t *sections = l->wanted != NULL && l->c->policy.goes_back ? l->wanted->sections : NULL;
    const json_t *section;
    const char *name;

    add_line(l, GIVEN_UP_LOST, "")->revision = l->c->store->head->revision;
    json_object_foreach(sections, name, section)
    {
        const char *dest = v3_text(section, "dest");

        (void)add_line(l, GIVEN_UP_ATTRS, dest);
        if (is_tree(dest)) {
            (void)add_line(l, GIVEN_UP_FILE, dest);
        }
    }
}

static void list_lines(struct listing *l)
{
    const json_t *section;
    const char *name;

    carry_over(l);
    if (l->c->policy.goes_back && l->is_same_site) {
        return;
    }
    compare_trees(l);
    if (l->wanted != NULL && removes_files(l->c)) {
        give_up_conditional(l);
    }
    json_object_foreach(l->last->sections, name, section)
    {
        compare_section(l, name, section);
    }
    if (l->c->store->reach.has_gone_back && removes_files(l->c)) {
        give_up_lost_versions(l);
    }
    if (l->c->policy.goes_back && removes_files(l->c)) {
        go_back(l);
    }
}

/* ---- the lists ---- */

/* Returns whether the list must be stored. A group that has left the site needs its list only if
 * some line is not `kept`, so that its hosts have work to do. */
static bool is_needed(const struct listing *l)
{
    for (size_t i = 0; i < l->next.n; i++) {
        if (l->wanted != NULL || l->next.lines[i].kind != GIVEN_UP_KEPT) {
            return true;
        }
    }
    return false;
}

/* Returns the site whose lists describe the rollback's target. The site of a rollback with --only
 * has the lists of the current version. If this rollback undoes the current version, these lists
 * are wrong, so the site of the version before it counts instead. */
static const struct site *site_with_lists(const struct changeset *c)
{
    return c->policy.merges && !way_back_is_partial(c) ? &c->back.before : &c->site;
}

static void add_list(struct listing l, struct tree *lists)
{
    _cleanup_free_ char *path = xasprintf("%s/" SITE_GIVEN_UP, l.group);
    _cleanup_strbuf_ struct strbuf file = {0};
    size_t n_max;

    l.wanted = site_find_group(&l.c->site, l.group);
    if (l.wanted == NULL && !snapshot_group(l.c->store, l.group)->has_hosts) {
        return;
    }
    l.earlier = read_list(&l.c->store->last, path);
    l.of_target = read_list(site_with_lists(l.c), path);
    l.of_before = read_list(&l.c->back.before, path);
    list_lines(&l);
    n_max = l.n_new > 0 ? MAX(l.n_new, (size_t)LINES_MAX) : l.next.n;
    for (size_t i = l.next.n - MIN(l.next.n, n_max); i < l.next.n; i++) {
        given_up_format(&l.next.lines[i], &file);
    }
    if (is_needed(&l)) {
        tree_add(lists, (struct tree_entry){.key = bytes_str(path), .value = strbuf_bytes(&file)});
    }
    given_up_deinit(&l.earlier);
    given_up_deinit(&l.of_target);
    given_up_deinit(&l.of_before);
    given_up_deinit(&l.next);
}

/* Returns whether `s` has each file of `other` with the same contents. The lists of given-up
 * files count only in a rollback, since a directory has none. */
static bool has_files_of(const struct changeset *c, const struct site *s, const struct site *other)
{
    for (size_t i = 0; i < other->files.n; i++) {
        const struct tree_entry *e = &other->files.entries[i];
        const char *path = (const char *)e->key.data;
        const bool counts =
            c->policy.goes_back ? !site_is_list_file(path) : !site_is_own_file(path);

        if (counts && !same_value(e, tree_find(&s->files, e->key))) {
            return false;
        }
    }
    return true;
}

int files_give_up(struct changeset *c)
{
    static const struct site_group no_group;
    const struct site *wanted = site_with_lists(c);
    const size_t n_files = c->site.files.n;
    struct listing l = {.c = c};
    _cleanup_tree_ struct tree lists = {0};

    l.is_same_site = !c->store->reach.has_gone_back && has_files_of(c, wanted, &c->store->last) &&
        has_files_of(c, &c->store->last, wanted);
    for (size_t i = 0; i < c->store->last.n_groups; i++) {
        l.last = &c->store->last.groups[i];
        l.group = l.last->name;
        add_list(l, &lists);
    }
    l.last = &no_group;
    for (size_t i = 0; i < c->site.n_groups; i++) {
        l.group = c->site.groups[i].name;
        if (site_find_group(&c->store->last, l.group) == NULL) {
            add_list(l, &lists);
        }
    }
    snapshot_for_each_group (g, c->store) {
        const bool is_in_a_site = site_find_group(&c->store->last, g->name) != NULL ||
            site_find_group(&c->site, g->name) != NULL;

        l.group = g->name;
        if (c->store->reach.has_gone_back && g->is_listed && !is_in_a_site) {
            add_list(l, &lists);
        }
    }
    site_drop_own_files(&c->site);
    if (lists.n == 0 && c->site.files.n == n_files) {
        return 0;
    }
    tree_add_all(&c->site.files, &lists);
    return site_parse(&c->site, &c->refusal);
}

/* Rejects a rollback with --only that would have to restore a kept file. A list names a single
 * version for all its dests, so it cannot ask for one file from before the undone version while
 * the other files stay. */
int files_check_partial(struct changeset *c)
{
    for (size_t i = 0; i < c->n_files && way_back_is_partial(c); i++) {
        _cleanup_free_ char *dest = text_escaped(bytes_str(c->files[i].dest));

        if (c->files[i].fate == FILE_KEPT_AS_BEFORE) {
            (void)refuse(
                c, "it manages %s again, which the hosts had kept from an earlier version", dest);
            return way_back_refuse_merge(c);
        }
    }
    return 0;
}
