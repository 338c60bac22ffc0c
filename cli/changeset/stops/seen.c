/* The rules take the answers of git as facts: the checkout in the new record, its state, and the
 * history in the snapshot. */
#include "seen.h"

#include "link_mark.h"

const char *seen_git_failure(const struct changeset *c)
{
    const char *failure = c->checkout_state.failure;

    return failure != nullptr ? failure : c->store->history.failure;
}

/* A repository may have submodules that are no part of the site. */
const char *seen_outdated_submodule(const struct changeset *c)
{
    const struct texts paths = c->checkout_state.outdated_submodules;

    for (size_t i = 0; i < paths.n; i++) {
        const struct bytes path = bytes_str(paths.items[i]);

        if (tree_has_at_or_below(&c->site.files, path) ||
            tree_has_at_or_below(&c->store->last.files, path)) {
            return paths.items[i];
        }
    }
    return nullptr;
}

static bool trusts_directory(const struct changeset *c)
{
    return seen_git_failure(c) == nullptr && seen_outdated_submodule(c) == nullptr;
}

/* ---- versions ---- */

static bool is_same_source(const struct changeset *c, const struct version_record *v)
{
    const struct checkout own = c->record.checkout;

    if (strcmp(c->store->user, v->user) != 0) {
        return false;
    }
    /* Releases up to 0.9.0 have recorded no directory. */
    if (v->checkout.place[0] == '\0') {
        return true;
    }
    return (own.is_job && v->checkout.is_job) || strcmp(own.place, v->checkout.place) == 0;
}

/* `v` is a version or a note. */
static bool knows_apply(const struct changeset *c, const struct version_record *v)
{
    const struct git_history *history = &c->store->history;

    if (!v->checkout.has_changes && git_history_has(history, c->record.checkout, v->checkout)) {
        return true;
    }
    return is_same_source(c, v) && !git_history_lacks(history, c->record.checkout, v->checkout);
}

static bool knows_note(const struct changeset *c, const struct version_record *v)
{
    const struct versions *notes = &c->store->seen_notes;

    for (size_t i = 0; i < notes->n; i++) {
        if (notes->all[i].number == v->number && knows_apply(c, &notes->all[i])) {
            return true;
        }
    }
    return false;
}

static bool is_exported(const struct changeset *c, const struct version_record *v)
{
    return c->checkout_state.exported == v->number &&
        strcmp(c->checkout_state.exported_digest, v->digest) == 0;
}

static bool is_noted(const struct changeset *c, const struct version_record *v)
{
    return is_exported(c, v) || knows_note(c, v);
}

bool seen_itself(const struct changeset *c, const struct version_record *v)
{
    return trusts_directory(c) && (is_noted(c, v) || knows_apply(c, v));
}

static bool is_seen(const struct changeset *c, const struct version_record *v)
{
    if (v->number <= c->options->base) {
        return true;
    }
    if (v->left != 0) {
        return trusts_directory(c) && is_noted(c, v);
    }
    return seen_itself(c, v);
}

size_t seen_count_missed(const struct changeset *c)
{
    const struct versions *all = &c->store->versions;
    size_t n = 0;

    while (n < all->n && !is_seen(c, &all->all[n])) {
        n++;
    }
    return n;
}

/* ---- files ---- */

/* A version without a commit takes the commit of its predecessor. */
static struct checkout last_commit(const struct versions *all, const struct version_record *v)
{
    while (!git_is_id(v->checkout.commit) && v + 1 < all->all + all->n) {
        v++;
    }
    return v->checkout;
}

struct seen_files seen_files_make(
    const struct changeset *c, const struct version_record *v, const struct site *site)
{
    static const struct git_history nothing = {};
    const struct git_history *history = trusts_directory(c) ? &c->store->history : &nothing;

    return (struct seen_files){.version = v,
        .site = site,
        .since = git_since_make(history, last_commit(&c->store->versions, v))};
}

void seen_files_deinit(struct seen_files *f)
{
    git_since_deinit(&f->since);
    tree_deinit(&f->answers);
}

static bool has_recorded_id(const struct seen_files *f, const char *path)
{
    const struct texts ids = f->version->file_ids;

    for (size_t i = 0; i < ids.n; i++) {
        const char *space = strchr(ids.items[i], ' ');

        if (space != nullptr && strcmp(space + 1, path) == 0) {
            return git_since_has_text(&f->since, path, ids.items[i]);
        }
    }
    return false;
}

static bool has_stored_text(const struct seen_files *f, const char *path)
{
    const struct tree_entry *file = tree_find(&f->site->files, bytes_str(path));
    const size_t mark_len = path_has_link_mark(path) ? strlen(SITE_LINK_MARK) : 0;
    _cleanup_free_ char *name = xstrndup(path, strlen(path) - mark_len);
    _cleanup_strbuf_ struct strbuf text = {};

    if (file == nullptr) {
        return git_since_has_text(&f->since, name, GIT_NO_FILE);
    }
    site_drop_inferred_lines(file, &text);
    return git_since_has_text(
        &f->since, name, git_history_id_of(f->since.history, strbuf_bytes(&text)).text);
}

bool seen_files_have(struct seen_files *f, const char *path)
{
    const struct tree_entry *known = tree_find(&f->answers, bytes_str(path));
    bool has_text;

    if (known != nullptr) {
        return !known->is_skipped;
    }
    has_text = has_recorded_id(f, path) || has_stored_text(f, path);
    /* Only a file of values is asked for again, and may be asked for by thousands of keys. */
    if (site_is_values_file(path)) {
        tree_add(&f->answers, (struct tree_entry){.key = bytes_str(path), .is_skipped = !has_text});
        (void)tree_sort(&f->answers);
    }
    return has_text;
}
