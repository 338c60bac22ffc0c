/* A rollback undoes the writes of the undone versions. Each key written by them gets its value from
 * just before the first undone version. This is the target's own value, or an overriding put
 * (replaced.c). If somebody has put a key since a version last wrote it, the key stays as it is. So
 * do all keys untouched by the undone versions. */
#include "secret_record.h"
#include "site_derived.h"

/* ---- the values at the end of the target ---- */

/* Returns whether a rollback may restore a kept put of this key. The store may have forged the
 * entry, so it counts only if an ordinary put could set the key too. This excludes derived keys,
 * signed keys and secrets from --secrets. The new site must also have the same value for the key as
 * the target. */
static bool may_return(const struct changeset *c, struct bytes key)
{
    const bool is_recorded = tree_find(&c->back.secrets, key) != NULL ||
        tree_find(&c->store->last.secrets.values, key) != NULL;

    if (!bytes_starts_with(key, BYTES_LITERAL("/")) || site_is_derived(key)) {
        return false;
    }
    if (c->signing.is_on && site_signs_key(&c->site, key)) {
        return false;
    }
    if (is_recorded && site_find_given(&c->site, key) == NULL) {
        return false;
    }
    return same_value(tree_find(&way_back_target(c)->values, key), tree_find(&c->site.values, key));
}

static bool has_put_of_target(
    const struct changeset *c, const struct version_record *v, struct bytes key)
{
    return may_return(c, key) && replaced_source(c, key) == v;
}

/* Returns the number of the newest undone version with a put to restore, or 0. */
static int64_t newest_source(const struct changeset *c)
{
    for_each_undone(v, c)
    {
        const struct tree *kept = &snapshot_version(c->store, v)->replaced;

        for (size_t i = 0; i < kept->n; i++) {
            if (has_put_of_target(c, v, kept->entries[i].key)) {
                return v->number;
            }
        }
    }
    return 0;
}

/* Asks for the files of the undone versions that are older than the newest version with a put to
 * restore. drop_later_puts must know whether any of them has changed the key before the put was
 * made. Only their files show this, since a version keeps no entry when it replaces the site's own
 * value. */
void puts_need(struct changeset *c)
{
    int64_t newest;

    if (!c->policy.goes_back) {
        return;
    }
    newest = newest_source(c);
    for_each_undone(v, c)
    {
        if (v->number < newest) {
            need_version(&c->needs, c->store, v, VERSION_FILES);
        }
    }
}

static void restore_put(struct changeset *c, const struct version_record *v, struct tree_entry kept)
{
    const struct past_value past = replaced_find(c, kept.key);
    _cleanup_free_ char *name = text_escaped(kept.key);

    if (past.state == PAST_FOUND || past.state == PAST_ABSENT) {
        tree_add(&c->back.puts,
            (struct tree_entry){kept.key, past.value, .is_skipped = past.state == PAST_ABSENT});
    } else if (kept.value.len == 0 && !secret_is_marked(c->store->marks, kept.key)) {
        notice_warning(c,
            "version %" PRId64 " has kept a put of %s, which the store cannot decrypt for you. "
            "So this rollback cannot restore that put",
            v->number, name);
    }
}

/* Drops the puts of each key whose value in the version v differs from the target's. The puts found
 * so far were kept by later versions, so they were made after v, and the target never had them. */
static void drop_later_puts(struct changeset *c, const struct version_record *v)
{
    const struct tree *target = &way_back_target(c)->values;
    struct tree *puts = &c->back.puts;
    _cleanup_site_ struct site site = {0};

    if (snapshot_load_site(c->store, v, &site, NULL) != 0) {
        return;
    }
    for (struct tree_entry *put = puts->entries; put < puts->entries + puts->n; put++) {
        if (!same_value(tree_find(target, put->key), tree_find(&site.values, put->key))) {
            put->is_deleted = true;
        }
    }
}

int puts_restore(struct changeset *c)
{
    if (!c->policy.goes_back) {
        return 0;
    }
    for_each_undone(v, c) /* the newest first, so all puts so far are from later versions */
    {
        const struct tree *kept = &snapshot_version(c->store, v)->replaced;

        if (c->back.puts.n > 0) {
            drop_later_puts(c, v);
        }
        for (size_t i = 0; i < kept->n; i++) {
            if (has_put_of_target(c, v, kept->entries[i].key)) {
                restore_put(c, v, kept->entries[i]);
            }
        }
    }
    (void)tree_sort(&c->back.puts);
    return 0;
}

/* ---- which keys get it ---- */

/* Returns whether the key is still as the undone versions have left it, so that the rollback may
 * write it. If the user has copied the value of a put into the site, the version with this value
 * counts as the key's writer, although it has not had to write the key. */
static bool is_left_by_undone(const struct changeset *c, struct key_change k)
{
    const struct tree_entry *last = tree_find(&c->store->last.values, k.key);
    const struct version_record *writer = way_back_writer(c, k.before);
    const bool is_kept = replaced_first_writer(c, k.key) != NULL;

    if (way_back_undoes(c, writer) || (k.before == NULL && replaced_is_deleted(c, k.key))) {
        return true;
    }
    if (!same_value(k.before, last)) {
        return false;
    }
    if (same_value(k.after, last)) {
        return is_kept && writer == NULL;
    }
    /* The key may have existed before the site named it, and an earlier release keeps no entry for
     * such a key. So delete a key only if some version has written it or has an entry for it. */
    return k.after != NULL || writer != NULL || is_kept;
}

static bool has_three_values(const struct changeset *c, struct key_change k)
{
    const struct tree_entry *last = tree_find(&c->store->last.values, k.key);

    if (last == NULL || k.after == NULL || same_value(last, k.after)) {
        return false;
    }
    return !same_value(k.before, last) && !same_value(k.before, k.after);
}

void puts_judge(const struct changeset *c, struct states *s)
{
    const struct tree_entry *put = tree_find(&c->back.puts, s->k.key);
    const struct tree_entry *had = put != NULL && !put->is_skipped ? put : NULL;
    const bool is_recorded = tree_find(&c->store->last.secrets.values, s->k.key) != NULL;
    const bool is_supplied = tree_find(&c->secrets.supplied.values, s->k.key) != NULL;

    if (is_recorded || is_supplied) {
        s->is_untouched |= way_back_undoes(c, way_back_writer(c, s->k.before));
    } else {
        s->is_untouched = is_left_by_undone(c, s->k);
    }
    s->is_conflict = !is_secret(c, s->k.key) && has_three_values(c, s->k);
    if (put == NULL || is_supplied) {
        return;
    }
    if (same_value(s->k.before, had)) {
        /* The store has this put already, so it stays, and is reported like any other put. */
        s->is_untouched = s->is_conflict = false;
    } else if (s->is_untouched || s->is_conflict) {
        s->k.after = had;
    }
}
