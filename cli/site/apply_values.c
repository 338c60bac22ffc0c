/* Compares three states of each key: in the last version, in the store, and in the new version.
 *
 *     the store is as the last version has left it    the new version counts
 *     else, the new version has a new value           a conflict: nothing is written
 *     else                                            the store counts
 *
 * With --overwrite the new version always counts. A key of neither version is never touched, and a
 * key with a lease is never deleted. Versions hold no value from --secrets, only its revision. */
#include <errno.h>

#include "apply.h"
#include "site_diff.h"
#include "table.h"

struct states {
    struct key_change k; /* from the store to the new version */
    bool is_untouched;   /* since the last version */
    bool has_new_value;
};

static bool is_same(const struct tree_entry *a, const struct tree_entry *b)
{
    return a == NULL || b == NULL ? a == b : bytes_eq(a->value, b->value);
}

static void add_keys(struct tree *keys, const struct tree *t)
{
    for (size_t i = 0; i < t->n; i++) {
        tree_add(keys, (struct tree_entry){.key = t->entries[i].key});
    }
}

static void list_last_secrets(const struct apply *a, struct tree *ret)
{
    v3_for_each (secret, json_object_get(a->head, "secrets")) {
        _cleanup_free_ char *memory = NULL;
        struct tree_entry e = {.key = v3_bytes(secret, "key", &memory),
            .revision = v3_int(v3_int(secret, "revision") != 0 ? secret : a->head, "revision")};

        if (bytes_starts_with(e.key, BYTES_LITERAL("/"))) {
            tree_add(ret, e);
        }
    }
    (void)tree_sort(ret);
}

static void note_secret(struct apply *a, struct bytes key, int64_t revision)
{
    json_array_append_new(a->secret_revisions,
        json_pack("{s:o, s:I}", "key", v3_from_bytes(key), "revision", (json_int_t)revision));
}

static void decide(struct apply *a, struct states s)
{
    const char *action = NULL;

    if (is_same(s.k.before, s.k.after)) {
        return;
    }
    if ((s.is_untouched || args_has(a->args, FLAG_OVERWRITE)) &&
        (s.k.after != NULL || !s.k.before->is_leased)) {
        tree_add(&a->writes,
            s.k.after != NULL ? *s.k.after
                              : (struct tree_entry){.key = s.k.key, .is_deleted = true});
    } else {
        action = s.has_new_value ? "conflict" : "keep";
        a->n_conflicts += s.has_new_value;
    }
    site_diff_value(s.k, action, strbuf_bytes(&a->marks), apply_rows(a, "values"), &a->text);
}

/* A version may name a key that was there already, with the same value. Its revert must leave it.
 */
static bool is_from_version(const struct apply *a, const struct tree_entry *now)
{
    v3_for_each (record, a->records) {
        if (v3_int(record, "revision") == now->revision) {
            return true;
        }
    }
    return false;
}

static int compare_key(struct apply *a, struct bytes key, const struct tree_entry *last_secret)
{
    const struct tree_entry *last = tree_find(&a->last.values, key), *now = tree_find(&a->now, key);
    const struct tree_entry *wanted = tree_find(&a->site.values, key),
                            *secret = tree_find(&a->secrets, key);
    const bool is_foreign =
        a->target != NULL && wanted == NULL && now != NULL && !is_from_version(a, now);

    if (secret != NULL && wanted != NULL) {
        return text_refuse_key(
            &a->error, key, "both the site and --secrets have this key; remove one of them");
    }
    if (secret != NULL) {
        note_secret(a, key, is_same(now, secret) ? now->revision : 0);
        wanted = secret;
    }
    /* An export has no secrets, and nothing else may have a copy. */
    if (wanted == NULL && now != NULL && tree_find(&a->unwanted_secrets, key) == NULL &&
        (last_secret != NULL || secret_is_marked(strbuf_bytes(&a->marks), key)) &&
        !(args_has(a->args, FLAG_SECRETS_FROM) && args_has(a->args, FLAG_PRUNE_SITE))) {
        note_secret(a, key, (last_secret != NULL ? last_secret : now)->revision);
        if (last_secret == NULL || args_has(a->args, FLAG_SECRETS_FROM)) {
            site_diff_value((struct key_change){.key = key, .before = now}, "keep", key,
                apply_rows(a, "values"), &a->text);
        }
        return 0;
    }
    decide(a,
        (struct states){.k = {.key = key, .before = now, .after = wanted},
            .is_untouched = last_secret != NULL
                ? now == NULL || now->revision == last_secret->revision
                : is_same(now, last) && !is_foreign,
            .has_new_value = wanted != NULL && (secret != NULL || !is_same(last, wanted))});
    return 0;
}

int apply_compare_values(struct apply *a)
{
    _cleanup_tree_ struct tree keys = {0}, last_secrets = {0};
    size_t bytes = 0;
    int r;

    list_last_secrets(a, &last_secrets);
    add_keys(&keys, &a->last.values);
    add_keys(&keys, &a->site.values);
    add_keys(&keys, &a->secrets);
    add_keys(&keys, &last_secrets);
    (void)tree_sort(&keys);
    r = values_read(a->cli->rpc, &keys, &a->now, &a->error);
    for (size_t i = 0; i < keys.n && r == 0; i++) {
        r = compare_key(a, keys.entries[i].key, tree_find(&last_secrets, keys.entries[i].key));
    }
    for (size_t i = 0; i < a->writes.n; i++) {
        bytes += a->writes.entries[i].key.len + a->writes.entries[i].value.len;
    }
    return r != 0 || (a->writes.n <= APPLY_VALUES_MAX && bytes <= APPLY_BYTES_MAX)
        ? r
        : err_set(&a->error, -EINVAL,
              "%zu values with %s would change, and a version takes %d with %d MiB; apply the "
              "change in smaller steps",
              a->writes.n, text_size(bytes).text, APPLY_VALUES_MAX, APPLY_BYTES_MAX >> 20);
}
