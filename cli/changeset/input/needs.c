/* Collects needs. Each kind of need has a function in snapshot.h that returns the answer once it
 * is fetched. */
#include "needs.h"

void needs_deinit(struct needs *n)
{
    tree_deinit(&n->values);
    tree_deinit(&n->optional_values);
    tree_deinit(&n->past_values);
    tree_deinit(&n->permissions);
    free(n->versions);
    *n = (struct needs){0};
}

bool needs_are_met(const struct needs *n)
{
    const size_t n_keys = n->values.n + n->optional_values.n + n->past_values.n + n->permissions.n;

    return n_keys + n->n_versions == 0 && !n->roles && !n->history;
}

void need_value(struct needs *n, const struct snapshot *s, struct bytes key)
{
    if (tree_find(&s->keys.read, key) == NULL) {
        tree_add(&n->values, (struct tree_entry){.key = key});
    }
}

void need_optional_value(struct needs *n, const struct snapshot *s, struct bytes key)
{
    if (tree_find(&s->keys.read, key) == NULL && tree_find(&s->keys.denied, key) == NULL) {
        tree_add(&n->optional_values, (struct tree_entry){.key = key});
    }
}

void need_past_value(struct needs *n, const struct snapshot *s, struct bytes key, int64_t revision)
{
    if (snapshot_past_value(s, key, revision).state == PAST_UNREAD) {
        tree_add(&n->past_values, (struct tree_entry){.key = key, .revision = revision});
    }
}

void need_permission(struct needs *n, const struct snapshot *s, const char *key)
{
    if (tree_find(&s->keys.permissions, bytes_str(key)) == NULL) {
        tree_add(&n->permissions, (struct tree_entry){.key = bytes_str(key)});
    }
}

void need_history(struct needs *n, const struct snapshot *s)
{
    n->history = !s->history.is_read;
}

void need_version(struct needs *n, const struct snapshot *s, const struct version_record *record,
    enum version_fact fact)
{
    if (!snapshot_version(s, record)->knows[fact]) {
        LIST_ADD(n->versions, n->n_versions) = (struct version_need){record, fact};
    }
}
