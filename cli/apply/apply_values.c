/* Compares three states of each key: in the last version, in the store, and in the new version.
 *
 *     the store is as the last version has left it    the new version counts
 *     else, the new version has a new value           a conflict: nothing is written
 *     else                                            the store counts
 *
 * With --overwrite the new version always counts. A key of neither version is never touched, and a
 * key with a lease is never deleted. Versions hold no value from --secrets, only its revision.
 * Derived keys belong to the command, so the new version always counts for them. */
#include <errno.h>

#include "apply.h"
#include "list_diff.h"
#include "shell_word.h"
#include "site_derived.h"
#include "site_diff.h"
#include "table.h"
#include "values_txn.h"

struct states {
    struct key_change k; /* from the store to the new version */
    bool is_untouched;   /* since the last version */
    bool has_new_value;
};

static void add_keys(struct tree *keys, const struct tree *t)
{
    for (size_t i = 0; i < t->n; i++) {
        tree_add(keys, (struct tree_entry){.key = t->entries[i].key});
    }
}

static void list_last_secrets(const struct apply *a, struct tree *ret)
{
    for (size_t i = 0; i < a->head->n_secrets; i++) {
        const struct version_secret *secret = &a->head->secrets[i];
        struct tree_entry e = {.key = secret->key,
            .revision = secret->revision != 0 ? secret->revision : a->head->revision,
            .is_skipped = secret->has_left};

        if (bytes_starts_with(e.key, BYTES_LITERAL("/"))) {
            tree_add(ret, e);
        }
    }
    (void)tree_sort(ret);
}

static void note_secret(struct apply *a, struct version_secret secret)
{
    secret.key = arena_copy(&a->memory, secret.key);
    LIST_ADD(a->record.secrets, a->record.n_secrets) = secret;
}

static void decide(struct apply *a, struct states s, struct list_diff *rows)
{
    struct bytes list = site_list_around(s.k.after != NULL ? &a->site : &a->last, s.k.key);
    const char *action = NULL;

    if (same_value(s.k.before, s.k.after)) {
        return;
    }
    if ((s.is_untouched || a->options.overwrites) &&
        (s.k.after != NULL || !s.k.before->is_leased)) {
        tree_add(&a->writes,
            s.k.after != NULL ? *s.k.after
                              : (struct tree_entry){.key = s.k.key, .is_deleted = true});
    } else {
        action = s.has_new_value ? "conflict" : "keep";
        a->n_conflicts += s.has_new_value;
    }
    list.len = action == NULL && !secret_is_marked(strbuf_bytes(&a->marks), s.k.key) ? list.len : 0;
    if (!bytes_starts_with(s.k.key, rows->list)) {
        list_diff_end(rows);
    }
    site_diff_value(
        s.k, action, strbuf_bytes(&a->marks), a->result.values, list_diff_row(rows, list));
}

/* Other rows mostly explain a new shape. */
static void compare_derived(struct apply *a, struct bytes key, struct strbuf *shape_rows)
{
    const struct tree_entry *now = tree_find(&a->now, key), *wanted = tree_find(&a->derived, key);
    const struct layered_key k = layered_key_parse(key);
    const struct bytes name = k.host.len > 0 ? k.host : k.group;

    if (same_value(now, wanted)) {
        return;
    }
    tree_add(
        &a->writes, wanted != NULL ? *wanted : (struct tree_entry){.key = key, .is_deleted = true});
    if (bytes_is(k.setting, SITE_SHAPES)) {
        strbuf_printf(shape_rows,
            "change   %s %.*s: the types of values, or empty lists and maps\n",
            k.host.len > 0 ? "host" : "group", (int)name.len, (const char *)name.data);
    } else if (wanted != NULL) {
        strbuf_printf(&a->result.text, "change   group %.*s: the hosts of %s", (int)name.len,
            (const char *)name.data, (const char *)k.setting.data + strlen(SITE_ROSTERS));
        site_diff_lines(
            now != NULL ? now->value : (struct bytes){0}, wanted->value, &a->result.text);
        strbuf_append_char(&a->result.text, '\n');
    }
}

/* An export has no secrets, and nothing else may have a copy. */
static void keep_secret(
    struct apply *a, const struct tree_entry *now, const struct tree_entry *last_secret)
{
    const struct tree_entry *last = tree_find(&a->last.values, now->key);
    const bool has_secrets = a->options.secrets_path != NULL;
    const bool has_left = !a->options.is_revert && (last_secret == NULL || last_secret->is_skipped);

    note_secret(a,
        (struct version_secret){
            now->key, (last_secret != NULL ? last_secret : now)->revision, has_left});
    if (last_secret == NULL || has_secrets) {
        site_diff_value((struct key_change){.key = now->key, .before = now}, "keep", now->key,
            a->result.values, &a->result.text);
    }
    if (has_left || has_secrets) {
        _cleanup_free_ char *word = shell_word((const char *)now->key.data);
        _cleanup_free_ char *text =
            xasprintf("%s no longer has the secret %s, but it stays on the hosts. "
                      "Give it with --secrets, or delete it: decree del %s",
                last != NULL   ? last->source
                    : has_left ? "the site"
                               : "--secrets",
                word, word);

        apply_warn(a, bytes_str(text));
    }
}

/* A version may name a key that was there already, with the same value. Its revert must leave it.
 */
static bool is_from_version(const struct apply *a, const struct tree_entry *now)
{
    for (size_t i = 0; i < a->versions.n; i++) {
        if (a->versions.all[i].revision == now->revision) {
            return true;
        }
    }
    return false;
}

static int compare_key(
    struct apply *a, struct bytes key, const struct tree_entry *last_secret, struct list_diff *rows)
{
    const struct tree_entry *last = tree_find(&a->last.values, key), *now = tree_find(&a->now, key);
    const struct tree_entry *wanted = tree_find(&a->site.values, key),
                            *secret = tree_find(&a->secrets, key);
    const bool is_foreign =
        a->options.is_revert && wanted == NULL && now != NULL && !is_from_version(a, now);

    if (secret != NULL && wanted != NULL) {
        return text_refuse_key(
            &a->error, key, "both the site and --secrets have this key; remove one of them");
    }
    if (secret != NULL) {
        note_secret(
            a, (struct version_secret){key, same_value(now, secret) ? now->revision : 0, false});
        wanted = secret;
    }
    if (wanted == NULL && now != NULL && tree_find(&a->revert.unwanted_secrets, key) == NULL &&
        (last_secret != NULL || secret_is_marked(strbuf_bytes(&a->marks), key)) &&
        !(a->options.secrets_path != NULL && a->options.prunes)) {
        keep_secret(a, now, last_secret);
        return 0;
    }
    decide(a,
        (struct states){.k = {.key = key, .before = now, .after = wanted},
            .is_untouched = last_secret != NULL
                ? now == NULL || now->revision == last_secret->revision
                : same_value(now, last) && !is_foreign,
            .has_new_value = wanted != NULL && (secret != NULL || !same_value(last, wanted))},
        rows);
    return 0;
}

static int check_size(struct apply *a)
{
    const size_t bytes = values_txn_bytes(&a->writes);

    if (bytes <= VALUES_TXN_BYTES_MAX) {
        return 0;
    }
    return err_set(&a->error, -EINVAL,
        "%zu values with %s would change, and a version changes at most %s. Nothing is written: "
        "apply the change in several steps, or move bulk data into files",
        a->writes.n, text_size(bytes).text, text_size(VALUES_TXN_BYTES_MAX).text);
}

int apply_compare_values(struct apply *a)
{
    _cleanup_tree_ struct tree keys = {0}, last_secrets = {0};
    _cleanup_strbuf_ struct strbuf shape_rows = {0};
    struct list_diff rows = {.before = &a->now,
        .after = &a->site.values,
        .marks = strbuf_bytes(&a->marks),
        .out = &a->result.text};
    int r;

    list_last_secrets(a, &last_secrets);
    site_derive(&a->last, &(struct tree){0}, &keys);
    add_keys(&keys, &a->derived);
    add_keys(&keys, &a->last.values);
    add_keys(&keys, &a->site.values);
    add_keys(&keys, &a->secrets);
    add_keys(&keys, &last_secrets);
    (void)tree_sort(&keys);
    r = values_read(a->cli->rpc, &keys, &a->now, &a->error);
    for (size_t i = 0; i < keys.n && r == 0; i++) {
        const struct bytes key = keys.entries[i].key;

        if (site_is_derived(key)) {
            compare_derived(a, key, &shape_rows);
        } else {
            r = compare_key(a, key, tree_find(&last_secrets, key), &rows);
        }
    }
    list_diff_end(&rows);
    strbuf_append(&a->result.text, shape_rows.data, a->result.text.len == 0 ? shape_rows.len : 0);
    return r != 0 ? r : check_size(a);
}
