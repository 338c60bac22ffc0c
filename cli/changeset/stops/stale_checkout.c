/* Finds the live changes that an apply would undo because its git checkout lacks the commits of the
 * newest versions. A git merge may have squashed or rebased these commits, so a missing commit
 * alone proves nothing. The command therefore compares the lines of the files:
 *
 *     version 4   the base: the newest version whose commit the checkout has
 *     version 5   Ann adds "allow office"
 *     version 6   the live version
 *
 * The new version must keep each line that the live version has and the base lacks, and must not
 * bring back a line that has gone since the base. */
#include "kept_lines.h"
#include "stages.h"

struct three_trees {
    const struct tree *base, *live, *wanted;
};

static bool heeds_checkout(const struct changeset *c)
{
    if (!c->is_changed || !c->policy.reads_directory || c->options->overwrites) {
        return false;
    }
    return c->store->head->number != 0 && c->record.checkout.commit[0] != '\0';
}

/* Returns the newest version whose commit the checkout has, or that is not yet compared with it.
 * If the checkout lacks all kept versions, the oldest version is the base. If it is version 1,
 * the base is the empty site. */
static const struct version_record *find_base(const struct changeset *c)
{
    const struct versions *all = &c->store->versions;
    const struct version_record *oldest = &all->all[all->n - 1];

    for (const struct version_record *v = all->all; v <= oldest; v++) {
        if (!snapshot_version(c->store, v)->is_missing_from_checkout) {
            return v;
        }
    }
    return oldest->number == 1 ? &snapshot_no_version : oldest;
}

void stale_checkout_need(struct changeset *c)
{
    const struct version_record *base = heeds_checkout(c) ? find_base(c) : &snapshot_no_version;

    if (base->number == 0) {
        return;
    }
    need_version(&c->needs, c->store, base, VERSION_PULLED);
    if (needs_are_met(&c->needs) && base != c->store->head) {
        need_version(&c->needs, c->store, base, VERSION_FILES);
    }
}

/* The inferred keys of a service are left out of the comparison, since they only follow from other
 * lines. */
static bool keeps_lines(
    const struct tree_entry *base, const struct tree_entry *live, const struct tree_entry *wanted)
{
    _cleanup_strbuf_ struct strbuf before = {0}, changed = {0}, next = {0};

    if (base != NULL) {
        site_drop_inferred_lines(base, &before);
    }
    site_drop_inferred_lines(live, &changed);
    site_drop_inferred_lines(wanted, &next);
    return lines_keep_change(strbuf_bytes(&before), strbuf_bytes(&changed), strbuf_bytes(&next));
}

static bool is_undone(struct three_trees t, struct bytes key)
{
    const struct tree_entry *base = tree_find(t.base, key), *live = tree_find(t.live, key);
    const struct tree_entry *wanted = tree_find(t.wanted, key);
    const char *path = (const char *)key.data;

    /* Skip the command's own lists. Skip the files of values too, since their keys are compared
     * separately. */
    if (path[0] != '/' && (site_is_own_file(path) || site_is_values_file(path))) {
        return false;
    }
    if (same_value(base, live) || same_value(live, wanted)) {
        return false;
    }
    return live == NULL || wanted == NULL || !keeps_lines(base, live, wanted);
}

static void list_undone(struct changeset *c, struct three_trees t, struct texts *ret)
{
    for (const struct tree_entry *e = t.live->entries; e < t.live->entries + t.live->n; e++) {
        if (is_undone(t, e->key)) {
            texts_add(&c->memory, ret, (const char *)e->key.data);
        }
    }
    for (const struct tree_entry *e = t.base->entries; e < t.base->entries + t.base->n; e++) {
        if (tree_find(t.live, e->key) == NULL && is_undone(t, e->key)) {
            texts_add(&c->memory, ret, (const char *)e->key.data);
        }
    }
}

static void add_stop(struct changeset *c, struct texts undone)
{
    const struct version_record *head = c->store->head;
    _cleanup_free_ char *names = texts_brief(undone);
    _cleanup_free_ char *cause = xasprintf("%s lacks the commit %.12s, from which %s has applied "
                                           "version %" PRId64 ", and would undo newer work in %s",
        c->options->directory, head->checkout.commit, head->author, head->number, names);

    stops_add(c,
        (struct stop){.kind = STOP_STALE_CHECKOUT,
            .cause = cause,
            .remedy = "Run git pull first. To deploy this commit on purpose, add --overwrite"});
}

int stale_checkout_find(struct changeset *c)
{
    const struct site *live = &c->store->last;
    const struct version_record *base = heeds_checkout(c) ? find_base(c) : c->store->head;
    _cleanup_site_ struct site earlier = {0};
    struct texts undone = {0};

    if (base == c->store->head) {
        return 0;
    }
    /* Against an unreadable base, all of the live version counts as newer work. */
    if (base->number != 0) {
        (void)snapshot_load_site(c->store, base, &earlier, NULL);
    }
    list_undone(c, (struct three_trees){&earlier.files, &live->files, &c->site.files}, &undone);
    list_undone(c, (struct three_trees){&earlier.values, &live->values, &c->site.values}, &undone);
    if (undone.n > 0) {
        add_stop(c, undone);
    }
    return 0;
}
