/* The secrets of a rollback. Versions hold no secret from --secrets, so the secrets of the target
 * come from the history of the store. */
#include "stages.h"

/* The store had the target's secrets just before the next version. */
static int64_t last_revision_of_target(const struct changeset *c)
{
    decree_assert(c->back.target != c->store->head);
    return c->back.target[-1].revision - 1;
}

static bool is_of_later_version(const struct changeset *c, int64_t revision)
{
    for (const struct version_record *v = c->store->head; v < c->back.target; v++) {
        if (v->revision == revision) {
            return true;
        }
    }
    return false;
}

void changeset_list_changed_secrets(const struct changeset *c, struct tree *ret)
{
    const struct tree *head = &c->store->last.secrets.values, *target = &c->site.secrets.values;

    tree_add_all(ret, head);
    tree_add_all(ret, target);
    for (size_t i = 0; i < ret->n; i++) {
        struct tree_entry *e = &ret->entries[i];
        const struct tree_entry *of_head = tree_find(head, e->key);

        e->is_deleted = of_head != NULL && tree_find(target, e->key) != NULL &&
            of_head->revision == e->revision;
    }
    (void)tree_sort(ret);
}

/* A secret that somebody has put or deleted since stays, as any other value does. */
static bool is_of_versions(const struct changeset *c, struct bytes key)
{
    const struct tree_entry *now = snapshot_value(c->store, key);

    if (now == NULL) {
        return tree_find(&c->store->last.secrets.values, key) == NULL;
    }
    return is_of_later_version(c, now->revision);
}

static void list_restored(const struct changeset *c, struct tree *ret)
{
    if (c->policy.goes_back && !c->options->keeps_secrets) {
        changeset_list_changed_secrets(c, ret);
    }
}

void restore_need(struct changeset *c)
{
    _cleanup_tree_ struct tree all = {0};

    list_restored(c, &all);
    for (size_t i = 0; i < all.n; i++) {
        need_value(&c->needs, c->store, all.entries[i].key);
    }
    for (size_t i = 0; i < all.n && c->needs.values.n == 0; i++) {
        const struct bytes key = all.entries[i].key;

        if (is_of_versions(c, key) && tree_find(&c->site.values, key) == NULL) {
            need_past_value(&c->needs, c->store, key, last_revision_of_target(c));
        }
    }
}

static void restore_secret(struct changeset *c, struct bytes key)
{
    const struct past_value past = snapshot_past_value(c->store, key, last_revision_of_target(c));
    const struct tree_entry e = {.key = key, .value = past.value};

    if (past.state == PAST_ABSENT) {
        tree_add(&c->back.unwanted_secrets, e);
    } else if (past.state == PAST_FOUND && trust_accepts_restored(c, key, past.value)) {
        tree_add(&c->secrets.supplied.values, e);
    } else {
        tree_add(&c->back.lost_secrets, (struct tree_entry){.key = key});
        note_value(c, VALUE_SECRET_LOST, (struct key_change){.key = key});
    }
}

int restore_secrets(struct changeset *c)
{
    _cleanup_tree_ struct tree all = {0};

    if (!c->policy.goes_back) {
        return 0;
    }
    list_restored(c, &all);
    for (const struct tree_entry *e = all.entries; e < all.entries + all.n; e++) {
        const struct tree_entry *wanted = tree_find(&c->site.values, e->key);

        if (is_of_versions(c, e->key) && wanted == NULL) {
            restore_secret(c, e->key);
        } else if (is_of_versions(c, e->key) && site_is_default(wanted)) {
            tree_add(&c->back.unwanted_secrets, *e);
        }
    }
    (void)tree_sort(&c->secrets.supplied.values);
    (void)tree_sort(&c->back.unwanted_secrets);
    trust_current_secrets(c);
    return 0;
}
