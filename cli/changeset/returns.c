/* Finds out whether the new version brings back a version that a rollback has undone. This
 * happens when a directory still has all the undone lines, whatever else was edited. After
 * several rollbacks in a row, each undone version is checked. */
#include "line_merge.h"
#include "secret_digest.h"
#include "stages.h"

/* Counts the changes that a rollback has undone and that the current version still lacks.
 * n_repeated of them are in the new version. */
struct undone {
    size_t n, n_repeated;
};

/* The files, or the values, of four sites: the undone version, its rollback, the current version
 * and the new version. */
struct four_trees {
    const struct tree *left, *rollback, *current, *wanted;
};

/* One file or value in each of these four sites. Each entry may be NULL. */
struct four_entries {
    const struct tree_entry *left, *rollback, *current, *wanted;
};

static void count_whole(struct four_entries e, struct undone *undone)
{
    if (!same_value(e.left, e.current)) {
        undone->n++;
        undone->n_repeated += same_value(e.left, e.wanted);
    }
}

/* Returns the lines to compare, which are none for an absent file. The inferred keys of a service
 * are left out, since they only follow from other lines. */
static struct bytes lines_of(const struct tree_entry *e, struct strbuf *memory)
{
    if (e != NULL) {
        site_drop_inferred_lines(e, memory);
    }
    if (e != NULL && (memory->len == 0 || memory->data[memory->len - 1] != '\n')) {
        strbuf_append_char(memory, '\n');
    }
    return bytes_make(strbuf_cstr(memory), memory->len);
}

static void count_lines(struct four_entries e, struct undone *undone)
{
    _cleanup_strbuf_ struct strbuf a = {0}, b = {0}, c = {0}, d = {0};
    const struct bytes left = lines_of(e.left, &a);
    _cleanup_line_edit_ struct line_edit back = line_edit_make(left, lines_of(e.rollback, &b));
    _cleanup_line_edit_ struct line_edit current = line_edit_make(left, lines_of(e.current, &c));
    _cleanup_line_edit_ struct line_edit wanted = line_edit_make(left, lines_of(e.wanted, &d));

    for (size_t i = 0; i < back.n; i++) {
        if (line_edit_meets(&current, &back.all[i])) {
            undone->n++;
            undone->n_repeated += !line_edit_meets(&wanted, &back.all[i]);
        }
    }
}

static bool is_binary(const struct tree_entry *e)
{
    return e != NULL && e->value.len > 0 && memchr(e->value.data, 0, e->value.len) != NULL;
}

static void count_key(struct four_trees t, struct bytes key, struct undone *undone)
{
    const char *path = (const char *)key.data;
    const bool is_file = path[0] != '/';
    const struct four_entries e = {tree_find(t.left, key), tree_find(t.rollback, key),
        tree_find(t.current, key), tree_find(t.wanted, key)};

    if (is_file && (site_is_own_file(path) || site_is_values_file(path))) {
        return;
    }
    if (same_value(e.left, e.rollback)) {
        return;
    }
    if (e.left == NULL || is_binary(e.left) || is_binary(e.rollback) || is_binary(e.current) ||
        is_binary(e.wanted)) {
        count_whole(e, undone);
    } else {
        count_lines(e, undone);
    }
}

static void count_undone(struct four_trees t, struct undone *undone)
{
    for (size_t i = 0; i < t.left->n; i++) {
        count_key(t, t.left->entries[i].key, undone);
    }
    for (size_t i = 0; i < t.rollback->n; i++) {
        if (tree_find(t.left, t.rollback->entries[i].key) == NULL) {
            count_key(t, t.rollback->entries[i].key, undone);
        }
    }
}

/* Counts the undone changes of secrets. Only the secrets that this command supplies can repeat
 * them. */
static void count_secrets(const struct changeset *c, const struct tree *left, struct undone *undone)
{
    for (const struct tree_entry *e = left->entries; e < left->entries + left->n; e++) {
        const struct tree_entry *supplied = tree_find(&c->secrets.supplied.values, e->key);
        const struct tree_entry *current = tree_find(&c->store->last.secrets.values, e->key);

        if (supplied != NULL && !version_secrets_equal(e, current)) {
            undone->n++;
            undone->n_repeated += secret_digest_matches(e->value, supplied->value);
        }
    }
}

/* Returns whether the new version repeats each change that this rollback has undone. Further
 * changes do not matter: a colleague's checkout may have the fault and something new. */
static bool repeats_all_changes(struct changeset *c, const struct version_record *reverted,
    const struct version_record *rollback)
{
    const struct site *last = &c->store->last;
    _cleanup_site_ struct site left = {0}, earlier = {0};
    const struct site *back = rollback == c->store->head ? last : &earlier;
    const struct four_trees files = {&left.files, &back->files, &last->files, &c->site.files};
    const struct four_trees values = {&left.values, &back->values, &last->values, &c->site.values};
    struct undone undone = {0};

    if (snapshot_load_site(c->store, reverted, &left, NULL) != 0 ||
        (back != last && snapshot_load_site(c->store, rollback, &earlier, NULL) != 0)) {
        return false;
    }
    count_undone(files, &undone);
    count_undone(values, &undone);
    count_secrets(c, &left.secrets.values, &undone);
    return undone.n > 0 && undone.n_repeated == undone.n;
}

/* Returns the live version before this rollback, or NULL if this is no rollback or the store has
 * dropped the version. */
static const struct version_record *left_by(
    const struct changeset *c, const struct version_record *rollback)
{
    return rollback->left < rollback->number ? versions_get(&c->store->versions, rollback->left)
                                             : NULL;
}

void returns_need(struct changeset *c)
{
    const struct version_record *left = left_by(c, c->store->head);

    for (; left != NULL && left != c->back.target; left = left_by(c, left)) {
        need_version(&c->needs, c->store, left, VERSION_FILES);
    }
}

static void add_stop(struct changeset *c)
{
    const char *source =
        c->options->secrets_path != NULL ? "the directory and in --secrets" : "the directory";
    _cleanup_free_ char *cause =
        xasprintf("this brings back version %" PRId64 ", which %s has rolled back",
            version_record_undone(c->back.undone_by), version_record_user(c->back.undone_by));
    _cleanup_free_ char *remedy = c->policy.goes_back
        ? xstrdup("See decree log")
        : xasprintf("Undo or fix that change in %s. To bring it back on purpose, run: decree "
                    "rollback %" PRId64,
              source, c->back.returning->number);

    stops_add(c, (struct stop){.kind = STOP_RETURN, .cause = cause, .remedy = remedy});
}

void returns_find(struct changeset *c)
{
    const struct version_record *rollback = c->store->head, *left = left_by(c, rollback);

    while (left != NULL && left != c->back.target && !repeats_all_changes(c, left, rollback)) {
        rollback = left;
        left = left_by(c, rollback);
    }
    c->back.returning = left;
    c->back.undone_by = left != NULL ? rollback : NULL;
    if (left != NULL) {
        c->back.is_doubtful = true;
        add_stop(c);
    }
}
