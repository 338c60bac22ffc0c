/* A rollback gives each secret its value from before the first undone write (replaced.c). If the
 * writing version has not kept this value, it comes from the history of the store. If a compaction
 * has dropped it there, the rollback fails.
 *
 * A secret stays if somebody has put it since a version last wrote it. A secret that the undone
 * versions have added also stays if no service of the target may read it. It does no harm then, and
 * the store may have the only copy. */
#include "secret_digest.h"
#include "stages.h"

/* Returns whether a service of the target may read this key. A host reads the values of all its
 * groups, so a service of any group counts, even if the key belongs to another group. */
static bool target_may_read(const struct changeset *c, struct bytes key)
{
    const struct site *site = way_back_target(c);

    for (const struct site_group *g = site->groups; g < site->groups + site->n_groups; g++) {
        if (site_group_reader(g, key) != NULL) {
            return true;
        }
    }
    return false;
}

static bool covers(const json_t *scopes, struct bytes key)
{
    v3_for_each (scope, scopes) {
        if (site_scope_covers(json_string_value(scope), key)) {
            return true;
        }
    }
    return false;
}

/* Returns whether a service that a later version has changed may read this secret. A rollback with
 * --only keeps these later changes, so it must not delete the secret. */
static bool later_version_may_read(const struct changeset *c, struct bytes key)
{
    const struct site *now = &c->store->last;

    for (size_t i = 0; i < now->n_groups && c->policy.merges; i++) {
        const struct site_group *g = &now->groups[i];
        const struct site_group *earlier = site_find_group(&c->back.after, g->name);
        const json_t *digests = earlier != NULL ? earlier->digests : NULL;
        const char *service;
        json_t *digest;

        json_object_foreach(g->digests, service, digest)
        {
            if (!json_equal(json_object_get(digests, service), digest) &&
                covers(json_object_get(g->keys, service), key)) {
                return true;
            }
        }
    }
    return false;
}

/* Returns whether the undone versions, and not a put, gave the secret its present value. A version
 * may have recorded a value that a put had already written. This counts too, if an undone version
 * has saved the earlier value (replaced.c). */
static bool is_of_versions(const struct changeset *c, struct bytes key)
{
    const struct tree_entry *now = snapshot_value(c->store, key);
    const struct tree_entry *recorded = tree_find(&c->store->last.secrets.values, key);
    const struct version_record *writer = way_back_writer(c, now);

    if (now == NULL) {
        return recorded == NULL;
    }
    if (recorded == NULL || now->revision != recorded->revision) {
        return way_back_undoes(c, writer);
    }
    /* A version after the undone version has written the secret again. So there is something to
     * undo only if its value differs from the target's. */
    if (writer != NULL && writer->number > c->back.undone->number) {
        return !version_secrets_equal(tree_find(&c->back.secrets, key), recorded);
    }
    if (way_back_undoes(c, writer)) {
        return true;
    }
    return replaced_find(c, key).state != PAST_UNREAD;
}

/* Returns whether the rollback restores this secret. In a signed site it does so after a put
 * too, since the hosts have ignored the put. */
static bool is_restored(const struct changeset *c, struct bytes key)
{
    if (c->options->keeps_secrets || site_find_given(&c->site, key) != NULL) {
        return false;
    }
    return is_of_versions(c, key) || (c->signing.is_on && site_signs_key(&c->store->last, key));
}

/* Fills `ret` with the revisions at which the store's history may have the target's secret; 0 means
 * none. The revision just before the next version comes first, since a put may have renewed the
 * secret while the target was live. */
static void list_revisions(const struct changeset *c, struct bytes key, int64_t ret[2])
{
    const struct tree_entry *recorded = tree_find(&c->back.secrets, key);
    const enum past_state kept = replaced_find(c, key).state;
    const struct version_record *next =
        versions_get(&c->store->versions, c->back.target->number + 1);

    ret[0] = kept == PAST_UNREAD && next != NULL ? next->revision - 1 : 0;
    ret[1] =
        (kept == PAST_UNREAD || kept == PAST_GONE) && recorded != NULL ? recorded->revision : 0;
}

void restore_need(struct changeset *c)
{
    const struct tree *all = &c->back.changed_secrets;

    for (size_t i = 0; i < all->n && !c->options->keeps_secrets; i++) {
        need_value(&c->needs, c->store, all->entries[i].key);
    }
    for (size_t i = 0; i < all->n && c->needs.values.n == 0; i++) {
        const struct bytes key = all->entries[i].key;
        int64_t revisions[2] = {0};

        if (is_restored(c, key)) {
            list_revisions(c, key, revisions);
        }
        for (size_t k = 0; k < ARRAY_SIZE(revisions); k++) {
            if (revisions[k] != 0) {
                need_past_value(&c->needs, c->store, key, revisions[k]);
            }
        }
    }
}

static bool is_acceptable(const struct changeset *c, struct bytes key, struct past_value past)
{
    if (past.state == PAST_FOUND) {
        return trust_accepts_restored(c, key, past.value);
    }
    return past.state == PAST_ABSENT && !signs_secret(c, key);
}

static struct past_value find_secret(const struct changeset *c, struct bytes key)
{
    const struct tree_entry *recorded = tree_find(&c->back.secrets, key);
    const struct tree_entry *now = snapshot_value(c->store, key);
    struct past_value past = replaced_find(c, key);
    int64_t revisions[2];

    list_revisions(c, key, revisions);
    for (size_t i = 0; i < ARRAY_SIZE(revisions) && !is_acceptable(c, key, past); i++) {
        if (revisions[i] != 0) {
            past = snapshot_past_value(c->store, key, revisions[i]);
        }
    }
    if (is_acceptable(c, key, past)) {
        return past;
    }
    if (recorded == NULL) {
        return (struct past_value){.state = PAST_ABSENT};
    }
    /* The history lacks the secret. But the undone versions may have changed it back, so the
     * current value may be the right value. */
    if (now != NULL && secret_digest_matches(recorded->value, now->value)) {
        past = (struct past_value){PAST_FOUND, now->value};
    }
    return is_acceptable(c, key, past) ? past : (struct past_value){.state = PAST_GONE};
}

/* These secrets stop the rollback. */
struct obstacles {
    struct texts lost, needed_later;
};

static void restore_secret(struct changeset *c, struct bytes key, struct obstacles *obstacles)
{
    const struct past_value past = find_secret(c, key);
    const struct tree_entry *fallback = tree_find(&way_back_target(c)->values, key);
    const struct tree_entry e = {.key = key, .value = past.value};
    const bool is_default = fallback != NULL && bytes_eq(fallback->value, past.value);
    _cleanup_free_ char *name = text_escaped(key);

    if (past.state == PAST_FOUND && !is_default) {
        tree_add(&c->secrets.supplied.values, e);
    } else if (!target_may_read(c, key)) {
        tree_add(&c->back.present_secrets, e);
    } else if (past.state == PAST_GONE) {
        texts_add(&c->memory, &obstacles->lost, name);
    } else if (later_version_may_read(c, key)) {
        texts_add(&c->memory, &obstacles->needed_later, name);
    } else {
        tree_add(&c->back.unwanted_secrets, e);
    }
}

static int refuse_needed(struct changeset *c, struct texts needed)
{
    _cleanup_free_ char *names = texts_brief(needed);
    _cleanup_free_ char *command = rollback_same_command(c, "--keep-secrets");

    return refuse(c,
        "version %" PRId64 " has added secrets for a service that has changed since, and may need "
        "them now: %s. Nothing is written.\nTo undo all but the secrets: %s",
        c->back.undone->number, names, command);
}

static int refuse_lost(struct changeset *c, struct texts lost)
{
    _cleanup_free_ char *names = texts_brief(lost);
    _cleanup_free_ char *command = rollback_same_command(c, "--keep-secrets");

    return refuse(c,
        "version %" PRId64 " needs secrets that the store no longer has: %s. Nothing is written.\n"
        "Apply that version with its secrets, or roll back all but the secrets: %s",
        c->back.target->number, names, command);
}

/* A rollback with --only leaves a secret alone unless the undone version has changed it. */
static void keep_other_secrets(struct changeset *c, const struct tree *secrets)
{
    for (const struct tree_entry *e = secrets->entries; e < secrets->entries + secrets->n; e++) {
        if (tree_find(&c->back.changed_secrets, e->key) == NULL) {
            tree_add(&c->back.present_secrets, *e);
        }
    }
}

int restore_secrets(struct changeset *c)
{
    const struct tree *all = &c->back.changed_secrets;
    struct obstacles obstacles = {0};

    if (!c->policy.goes_back) {
        return 0;
    }
    for (size_t i = 0; i < all->n; i++) {
        if (is_restored(c, all->entries[i].key)) {
            restore_secret(c, all->entries[i].key, &obstacles);
        }
    }
    if (c->policy.merges) {
        keep_other_secrets(c, &c->store->last.secrets.values);
        keep_other_secrets(c, &c->back.secrets);
    }
    (void)tree_sort(&c->secrets.supplied.values);
    (void)tree_sort(&c->back.unwanted_secrets);
    (void)tree_sort(&c->back.present_secrets);
    trust_current_secrets(c);
    if (obstacles.lost.n > 0) {
        return refuse_lost(c, obstacles.lost);
    }
    return obstacles.needed_later.n > 0 ? refuse_needed(c, obstacles.needed_later) : 0;
}
