/* The target of a revert, and the reverted version. Versions hold no secret from --secrets, so the
 * secrets of the target come from the history of the store. */
#include <inttypes.h>

#include "apply.h"
#include "site_diff.h"

static const json_t *first_pair(const json_t *reply)
{
    return json_array_get(json_object_get(reply, "kvs"), 0);
}

/* ---- secrets ---- */

/* The first version after the target, or NULL. */
static const struct version_record *successor(const struct apply *a)
{
    return a->revert.target != a->head ? a->revert.target - 1 : NULL;
}

static bool is_of_later_version(const struct apply *a, int64_t revision)
{
    for (const struct version_record *v = a->head; v < a->revert.target; v++) {
        if (v->revision == revision) {
            return true;
        }
    }
    return false;
}

static int restore_secret(struct apply *a, struct bytes key, const struct tree_entry *now)
{
    json_t *request = v3_keys(key, (struct bytes){0});
    json_auto_t *reply = NULL;
    _cleanup_free_ char *memory = NULL;
    struct bytes value;
    int r;

    json_object_set_new(request, "revision", v3_from_int(successor(a)->revision - 1));
    r = rpc_call(a->cli->rpc, V3_READ, "/kv/range", request, &reply, &a->error);
    value = v3_bytes(first_pair(reply), "value", &memory);
    /* It has just read the same key, so only the revision can cause a refusal. */
    if (r == V3_REFUSED || (first_pair(reply) != NULL && !apply_trusts_restored(a, key, value))) {
        tree_add(&a->revert.lost_secrets, (struct tree_entry){.key = key});
        site_diff_value((struct key_change){.key = key, .before = now}, "lost", key,
            a->result.values, &a->result.text);
        return 0;
    }
    tree_add(first_pair(reply) != NULL ? &a->secrets.supplied.values : &a->revert.unwanted_secrets,
        (struct tree_entry){.key = key, .value = value});
    return r;
}

void apply_list_changed_secrets(const struct apply *a, struct tree *ret)
{
    const struct tree *head = &a->last.secrets.values, *target = &a->site.secrets.values;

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
static int restore_secrets(struct apply *a)
{
    _cleanup_tree_ struct tree all = {0}, now = {0};
    int r;

    apply_list_changed_secrets(a, &all);
    r = values_read(a->cli->rpc, &all, &now, &a->error);
    for (size_t i = 0; i < all.n && r == 0; i++) {
        const struct bytes key = all.entries[i].key;
        const struct tree_entry *e = tree_find(&now, key),
                                *wanted = tree_find(&a->site.values, key);
        const bool is_of_versions = e != NULL ? is_of_later_version(a, e->revision)
                                              : tree_find(&a->last.secrets.values, key) == NULL;

        if (is_of_versions && wanted == NULL) {
            r = restore_secret(a, key, e);
        } else if (is_of_versions && site_is_default(wanted)) {
            tree_add(&a->revert.unwanted_secrets, all.entries[i]);
        }
    }
    (void)tree_sort(&a->secrets.supplied.values);
    (void)tree_sort(&a->revert.unwanted_secrets);
    return r;
}

/* ---- the target ---- */

static int find_target(struct apply *a, const struct version_record **ret)
{
    if (a->options.accepts_store) {
        return versions_find(&a->versions, NULL, 0, ret, &a->error);
    }
    if (a->options.target != NULL || a->versions.n <= 1) {
        return versions_find(&a->versions, a->options.target, 1, ret, &a->error);
    }
    *ret = versions_revert_target(&a->versions);
    if (*ret == NULL) {
        return err_set(&a->error, CMD_SAID_NO,
            "no earlier version has worked on the hosts; name one from decree site log");
    }
    return 0;
}

int apply_load_target(struct apply *a)
{
    _cleanup_free_ char *message = NULL;
    int r = find_target(a, &a->revert.target);

    r = r != 0 ? r : versions_load(a->cli->rpc, a->revert.target, &a->last, &a->site, &a->error);
    r = r != 0 ? r : apply_trust_target(a);
    r = r != 0 ? r : site_narrow_keys(&a->site, strbuf_bytes(&a->marks), &a->error);
    if (r != 0) {
        return r;
    }
    message = xasprintf("back to version %" PRId64, a->revert.target->number);
    a->record.message = text_keep(&a->memory, message);
    a->revert.revision = a->revert.target->revision;
    a->record.checkout = a->revert.target->checkout;
    a->record.left = a->revert.target != a->head ? a->head->number : 0;
    r = a->options.keeps_secrets ? 0 : restore_secrets(a);
    apply_trust_current_secrets(a);
    return r;
}

/* ---- the way back to a reverted version ---- */

/* The differences between the reverted version and the current version. */
struct undone {
    size_t n, n_repeated;
};

/* Each of the three trees has the files of a site, or each has the values. */
struct three_trees {
    const struct tree *left, *current, *wanted;
};

static void count_undone(struct three_trees t, const struct tree *keys, struct undone *undone)
{
    for (size_t i = 0; i < keys->n; i++) {
        const struct bytes key = keys->entries[i].key;
        const char *path = (const char *)key.data;
        const bool is_file = path[0] != '/';
        const struct tree_entry *left = tree_find(t.left, key);

        if (is_file && (site_is_own_file(path) || site_is_values_file(path))) {
            continue;
        }
        if (!same_value(left, tree_find(t.current, key))) {
            undone->n++;
            undone->n_repeated += same_value(left, tree_find(t.wanted, key));
        }
    }
}

/* Further changes do not count: a colleague's checkout may have the fault and something new. */
static bool repeats_all_changes(struct apply *a, const struct version_record *reverted)
{
    _cleanup_site_ struct site left = {0};
    const struct three_trees files = {&left.files, &a->last.files, &a->site.files};
    const struct three_trees values = {&left.values, &a->last.values, &a->site.values};
    struct undone undone = {0};

    if (versions_load(a->cli->rpc, reverted, &a->site, &left, NULL) != 0) {
        return false;
    }
    count_undone(files, files.left, &undone);
    count_undone(files, files.current, &undone);
    count_undone(values, values.left, &undone);
    count_undone(values, values.current, &undone);
    return undone.n > 0 && undone.n_repeated == undone.n;
}

/* Several reverts in a row have each left a version. */
bool apply_warn_of_return(struct apply *a)
{
    const struct version_record *revert = a->head;
    const struct version_record *reverted = versions_get(&a->versions, revert->left);
    _cleanup_free_ char *text = NULL;

    while (reverted != NULL && reverted != a->revert.target && !repeats_all_changes(a, reverted)) {
        revert = reverted;
        reverted = revert->left < revert->number ? versions_get(&a->versions, revert->left) : NULL;
    }
    if (reverted == NULL) {
        return false;
    }
    text = xasprintf("this brings back version %" PRId64
                     ", which %s has reverted; see decree site log",
        reverted->number, revert->user[0] != '\0' ? revert->user : revert->author);
    apply_warn(a, bytes_str(text));
    return true;
}
