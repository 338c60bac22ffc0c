/* Compares three states of each key: in the last version, in the store, and in the new version.
 *
 *     the store is as the last version has left it    the new version counts
 *     else, the new version has a new value           a conflict: nothing is written
 *     else                                            the store counts
 *
 * With --overwrite the new version always counts. A key of neither version is never touched, and a
 * key with a lease is never deleted. Versions hold no value from --secrets, only its revision and
 * its digest. Derived keys belong to the command, so the new version always counts for them. So it
 * does for signed keys, since no pinned host has taken a put. */
#include <errno.h>

#include "apply.h"
#include "list_diff.h"
#include "secret_record.h"
#include "shape.h"
#include "site_derived.h"
#include "site_diff.h"
#include "table.h"
#include "values_txn.h"

static void add_keys(struct tree *keys, const struct tree *t)
{
    for (size_t i = 0; i < t->n; i++) {
        tree_add(keys, (struct tree_entry){.key = t->entries[i].key});
    }
}

/* The last version counts even if its signer leaves now. If the store has forged that version, the
 * directory only wins more often. */
static bool was_signed(const struct apply *a, struct bytes key)
{
    if (a->signing.is_on && a->reach.is_signed && site_signs_key(&a->last, key)) {
        return true;
    }
    return a->signing.base != NULL && site_signs_key(a->signing.base, key);
}

/* Returns whether the key is written. */
static bool decide(struct apply *a, struct states s, struct list_diff *rows)
{
    struct bytes list =
        shapes_list_around(s.k.after != NULL ? &a->site.shapes : &a->last.shapes, s.k.key);
    const char *action = NULL;
    bool may_write;

    if (same_value(s.k.before, s.k.after)) {
        return false;
    }
    may_write = s.is_untouched || a->options.overwrites || was_signed(a, s.k.key);
    if (may_write && (s.k.after != NULL || !s.k.before->is_leased)) {
        tree_add(&a->writes,
            s.k.after != NULL ? *s.k.after
                              : (struct tree_entry){.key = s.k.key, .is_deleted = true});
    } else {
        action = s.has_new_value ? "conflict" : "keep";
        a->n_conflicts += s.has_new_value;
        a->signing.n_ignored += !may_write && a->signing.is_on && site_signs_key(&a->site, s.k.key);
    }
    list.len = action == NULL && !secret_is_marked(strbuf_bytes(&a->marks), s.k.key) ? list.len : 0;
    if (!bytes_starts_with(s.k.key, rows->list)) {
        list_diff_end(rows);
    }
    site_diff_value(
        s.k, action, strbuf_bytes(&a->marks), a->result.values, list_diff_row(rows, list));
    return action == NULL;
}

/* The hosts of a group rest on the store's word, so a signer sees each difference from the last
 * signed list. */
static void show_roster(
    struct apply *a, const struct tree_entry *now, const struct tree_entry *wanted)
{
    const struct site *trusted =
        a->signing.verified != NULL ? a->signing.verified : a->signing.base;
    const struct layered_key k = layered_key_parse(wanted->key);
    _cleanup_strbuf_ struct strbuf before = {0};

    if (trusted != NULL) {
        site_listed_value(trusted, wanted->key, &before);
    } else if (now != NULL && !a->signing.is_on) {
        strbuf_append_bytes(&before, now->value);
    }
    if (now != NULL && bytes_eq(strbuf_bytes(&before), wanted->value)) {
        return;
    }
    strbuf_printf(&a->result.text, "change   group %.*s: the hosts of %s", (int)k.group.len,
        (const char *)k.group.data, (const char *)k.setting.data + strlen(SITE_ROSTERS));
    site_diff_lines(strbuf_bytes(&before), wanted->value, &a->result.text);
    strbuf_append_char(&a->result.text, '\n');
}

/* Other rows mostly explain a new shape, or a new list. */
static void compare_derived(struct apply *a, struct bytes key, struct strbuf *shape_rows)
{
    const struct tree_entry *now = tree_find(&a->now, key), *wanted = tree_find(&a->derived, key);
    const struct layered_key k = layered_key_parse(key);
    const struct bytes name = k.host.len > 0 ? k.host : k.group;
    const bool is_roster = bytes_starts_with(k.setting, BYTES_LITERAL(SITE_ROSTERS));

    if (is_roster && wanted != NULL) {
        show_roster(a, now, wanted);
    }
    if (same_value(now, wanted)) {
        return;
    }
    tree_add(
        &a->writes, wanted != NULL ? *wanted : (struct tree_entry){.key = key, .is_deleted = true});
    if (!is_roster) {
        strbuf_printf(shape_rows, "change   %s %.*s: %s\n", k.host.len > 0 ? "host" : "group",
            (int)name.len, (const char *)name.data,
            bytes_is(k.setting, SITE_SHAPES) ? "the types of values, or empty lists and maps"
                                             : "the signed list of its values");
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

static struct states states_of(struct apply *a, struct bytes key)
{
    const struct tree_entry *last = tree_find(&a->last.values, key), *now = tree_find(&a->now, key);
    const struct tree_entry *wanted = tree_find(&a->site.values, key);
    const struct tree_entry *secret = tree_find(&a->secrets.supplied.values, key);
    const struct tree_entry *recorded = tree_find(&a->last.secrets.values, key);
    const bool is_foreign =
        a->options.is_revert && wanted == NULL && now != NULL && !is_from_version(a, now);
    struct states s = {.k = {.key = key, .before = now, .after = secret != NULL ? secret : wanted}};

    s.is_untouched = recorded != NULL ? secret_record_matches(a, recorded, now)
                                      : same_value(now, last) && !is_foreign;
    if (secret != NULL) {
        s.has_new_value = secret_record_is_new(a, recorded, s.k);
    } else if (wanted != NULL) {
        s.has_new_value = !same_value(last, wanted);
    } else { /* a kept key would become a field of another item */
        s.has_new_value = apply_replaces_list(a, key);
    }
    return s;
}

/* A revert may also bring back a secret that has been deleted, or that has given way to a default.
 */
static bool may_be_older_secret(const struct apply *a, struct key_change k)
{
    if (k.after == NULL || !secret_is_marked(strbuf_bytes(&a->marks), k.key)) {
        return false;
    }
    if (a->options.is_revert && !site_is_default(k.after)) {
        return true;
    }
    return k.before != NULL && !site_is_default(tree_find(&a->last.values, k.key));
}

/* The same bytes mean something else with quotes around them. */
static void name_new_type(struct apply *a, struct key_change k)
{
    const bool was_boolean = shapes_find(&a->last.secrets.shapes, k.key).kind == SHAPE_BOOL;
    const bool is_boolean = shapes_find(&a->site.secrets.shapes, k.key).kind == SHAPE_BOOL;

    if (was_boolean == is_boolean || tree_find(&a->last.secrets.values, k.key) == NULL) {
        return;
    }
    if (same_value(k.before, k.after)) {
        site_diff_value(k, NULL, k.key, a->result.values, &a->result.text);
        strbuf_append_str(&a->result.text,
            is_boolean ? "    a text becomes a boolean\n" : "    a boolean becomes a text\n");
    }
}

static void compare_key(struct apply *a, struct bytes key, struct list_diff *rows)
{
    const struct states s = states_of(a, key);
    const bool is_written = decide(a, s, rows);

    if (tree_find(&a->secrets.supplied.values, key) != NULL) {
        secret_record_add(a, s, is_written);
        name_new_type(a, s.k);
    }
    if (is_written && may_be_older_secret(a, s.k)) {
        secret_record_warn_of_older(a, s);
    }
}

static bool is_left_alone(const struct apply *a, struct bytes key)
{
    return tree_find(&a->secrets.staying, key) != NULL ||
        tree_find(&a->secrets.skipped, key) != NULL;
}

static int read_values(struct apply *a, const struct tree *keys)
{
    _cleanup_tree_ struct tree unread = {0};

    for (size_t i = 0; i < keys->n; i++) {
        if (!is_left_alone(a, keys->entries[i].key) &&
            tree_find(&a->now, keys->entries[i].key) == NULL) {
            tree_add(&unread, keys->entries[i]);
        }
    }
    return values_read(a->cli->rpc, &unread, &a->now, &a->error);
}

/* At most: each group gets the statement, and perhaps the same as an entry of its history. */
static size_t statement_bytes(const struct apply *a)
{
    enum { LINE_BYTES_MAX = 140, SIGNATURE_BYTES_MAX = 6 * 1024 };
    const size_t n_lines = a->site.n_groups + a->signing.trust.signers.keys.n;
    const size_t n_copies = a->signing.store.groups.n * (a->signing.renews ? 2 : 1);

    return n_copies * (n_lines * LINE_BYTES_MAX + SIGNATURE_BYTES_MAX);
}

static int check_size(struct apply *a)
{
    const size_t bytes = values_txn_bytes(&a->writes) + statement_bytes(a);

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
    _cleanup_tree_ struct tree keys = {0};
    _cleanup_strbuf_ struct strbuf shape_rows = {0};
    struct list_diff rows = {.before = &a->now,
        .after = &a->site.values,
        .marks = strbuf_bytes(&a->marks),
        .out = &a->result.text};
    int r;

    site_derive(&a->last, &(struct tree){0}, &keys);
    site_name_host_lists(&a->last, &keys);
    add_keys(&keys, &a->secrets.staying);
    add_keys(&keys, &a->derived);
    add_keys(&keys, &a->last.values);
    add_keys(&keys, &a->site.values);
    add_keys(&keys, &a->secrets.supplied.values);
    add_keys(&keys, &a->last.secrets.values);
    (void)tree_sort(&keys);
    r = read_values(a, &keys);
    for (size_t i = 0; i < keys.n && r == 0; i++) {
        const struct bytes key = keys.entries[i].key;

        if (site_is_derived(key)) {
            compare_derived(a, key, &shape_rows);
        } else if (tree_find(&a->secrets.staying, key) != NULL) {
            secret_record_keep(a, key);
        } else if (!is_left_alone(a, key)) {
            compare_key(a, key, &rows);
        }
    }
    list_diff_end(&rows);
    strbuf_append(&a->result.text, shape_rows.data, a->result.text.len == 0 ? shape_rows.len : 0);
    return r != 0 ? r : check_size(a);
}
