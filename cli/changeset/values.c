/* Compares three states of each key: in the last version, in the store, and in the new version.
 *
 *     if nobody has changed the key since the last version   the new version's value is written
 *     else, if the new version changes the key too           it is a conflict: the apply fails
 *     else                                                   the store's value stays
 *
 * With --overwrite the new version wins, except over a secret that a put has renewed. It always
 * wins for derived keys, which belong to the command, and for signed keys, since pinned hosts
 * ignore their puts. A key that neither version has is never touched, and a key with a lease is
 * never deleted. A version holds only the revision and the digest of a value from --secrets. A
 * rollback has its own rule (restore_puts.c). */

#include "quantity.h"
#include "secret_record.h"
#include "shape.h"
#include "site_derived.h"
#include "values_size.h"

static void add_keys(struct tree *keys, const struct tree *t)
{
    for (size_t i = 0; i < t->n; i++) {
        tree_add(keys, (struct tree_entry){.key = t->entries[i].key});
    }
}

static void add_write(struct changeset *c, struct key_change k)
{
    tree_add(&c->writes,
        k.after != NULL ? *k.after : (struct tree_entry){.key = k.key, .is_deleted = true});
}

/* Returns whether the hosts ignore puts of this key, so that the new version may overwrite them.
 * The last version counts here even if it is not trusted, as when this apply removes its signer.
 * This is safe: a forged version could only make the new version overwrite more puts. */
static bool was_signed(const struct changeset *c, struct bytes key)
{
    if (c->signing.is_on && c->store->is_signed && site_signs_key(&c->store->last, key)) {
        return true;
    }
    if (c->signing.is_on && c->policy.goes_back && site_signs_key(&c->site, key)) {
        return true;
    }
    return c->signing.base != NULL && site_signs_key(c->signing.base, key);
}

/* Returns whether --secrets has the same value as last time. If the store differs, somebody has
 * renewed the secret, such as a certificate, and --overwrite must not bring the expired value
 * back. */
static bool is_renewed_secret(const struct changeset *c, struct states s)
{
    return !s.has_new_value && tree_find(&c->secrets.supplied.values, s.k.key) != NULL;
}

static bool is_overwritten(const struct changeset *c, struct states s)
{
    if (!c->options->overwrites) {
        return false;
    }
    /* --overwrite also replaces a renewed secret if the key becomes signed, since the hosts
     * would ignore the renewal. */
    if (c->policy.reads_directory && c->signing.is_on && site_signs_key(&c->site, s.k.key)) {
        return true;
    }
    return c->policy.goes_back ? s.is_conflict : !is_renewed_secret(c, s);
}

/* Returns whether the key is written. */
static bool decide(struct changeset *c, struct states s)
{
    const bool may_write = s.is_untouched || is_overwritten(c, s) || was_signed(c, s.k.key);

    if (same_value(s.k.before, s.k.after)) {
        return false;
    }
    if (may_write && (s.k.after != NULL || !s.k.before->is_leased)) {
        add_write(c, s.k);
        note_value(c, VALUE_WRITTEN, s.k);
        return true;
    }
    note_value(c, s.is_conflict ? VALUE_CONFLICT : VALUE_KEPT, s.k);
    c->n_conflicts += s.is_conflict;
    c->signing.n_ignored += !may_write && c->signing.is_on && site_signs_key(&c->site, s.k.key);
    return false;
}

/* Notes a change in the list of a group's hosts. The list comes from the store, which could forge
 * it, so a signer sees each difference from the last signed list. */
static void compare_roster(struct changeset *c, struct key_change k)
{
    const struct site *trusted =
        c->signing.verified != NULL ? c->signing.verified : c->signing.base;
    _cleanup_strbuf_ struct strbuf earlier = {0};

    if (trusted != NULL) {
        site_listed_value(trusted, k.key, &earlier);
    } else if (k.before != NULL && !c->signing.is_on) {
        strbuf_append_bytes(&earlier, k.before->value);
    }
    if (k.before == NULL || !bytes_eq(strbuf_bytes(&earlier), k.after->value)) {
        note_value(c, VALUE_ROSTER, k)->earlier = arena_copy(&c->memory, strbuf_bytes(&earlier));
    }
}

static void compare_derived(struct changeset *c, struct bytes key)
{
    const struct key_change k = {
        .key = key, .before = snapshot_value(c->store, key), .after = tree_find(&c->derived, key)};
    const bool is_roster =
        bytes_starts_with(layered_key_parse(key).setting, BYTES_LITERAL(SITE_ROSTERS));

    if (is_roster && k.after != NULL) {
        compare_roster(c, k);
    }
    if (same_value(k.before, k.after)) {
        return;
    }
    add_write(c, k);
    if (!is_roster) {
        note_value(c, VALUE_DERIVED, k);
    }
}

static struct states states_of(struct changeset *c, struct bytes key)
{
    const struct tree_entry *last = tree_find(&c->store->last.values, key);
    const struct tree_entry *now = snapshot_value(c->store, key);
    const struct tree_entry *wanted = tree_find(&c->site.values, key);
    const struct tree_entry *secret = tree_find(&c->secrets.supplied.values, key);
    const struct tree_entry *recorded = tree_find(&c->store->last.secrets.values, key);
    struct states s = {.k = {.key = key, .before = now, .after = secret != NULL ? secret : wanted}};

    s.is_untouched =
        recorded != NULL ? secret_record_matches(c, recorded, now) : same_value(now, last);
    if (secret != NULL) {
        s.has_new_value = secret_record_is_new(c, recorded, s.k);
    } else if (wanted != NULL) {
        s.has_new_value = !same_value(last, wanted);
    } else { /* a key left in a replaced list would become a field of another item */
        s.has_new_value = secrets_replace_list(c, key);
    }
    s.is_conflict = s.has_new_value;
    if (c->policy.goes_back) {
        puts_judge(c, &s);
    }
    return s;
}

/* Returns whether this write may put an older value in the place of a secret. In a rollback,
 * this includes a deleted secret, or a secret replaced by a default. */
static bool may_be_older_secret(const struct changeset *c, struct key_change k)
{
    if (k.after == NULL || !is_secret(c, k.key)) {
        return false;
    }
    if (c->policy.goes_back && !site_is_default(k.after)) {
        return true;
    }
    return k.before != NULL && !site_is_default(tree_find(&c->store->last.values, k.key));
}

/* Notes a secret whose bytes stay while its type changes, such as "true" and true. Templates see
 * a difference. */
static void find_new_type(struct changeset *c, struct key_change k)
{
    const bool was_boolean = shapes_find(&c->store->last.secrets.shapes, k.key).kind == SHAPE_BOOL;
    const bool is_boolean = shapes_find(&c->site.secrets.shapes, k.key).kind == SHAPE_BOOL;

    if (was_boolean == is_boolean || tree_find(&c->store->last.secrets.values, k.key) == NULL) {
        return;
    }
    if (same_value(k.before, k.after)) {
        note_value(c, VALUE_SECRET_RETYPED, k);
    }
}

static void compare_key(struct changeset *c, struct bytes key)
{
    const struct states s = states_of(c, key);
    const bool is_written = decide(c, s);

    replaced_note(c, &s, is_written);
    if (tree_find(&c->secrets.supplied.values, key) != NULL) {
        secret_record_add(c, s, is_written);
        find_new_type(c, s.k);
    }
    if (is_written && c->policy.reads_directory) {
        placeholders_check_write(c, s.k);
    }
    if (is_written && may_be_older_secret(c, s.k)) {
        secret_record_warn_of_older(c, s);
    }
}

static bool is_left_alone(const struct changeset *c, struct bytes key)
{
    return tree_find(&c->secrets.staying, key) != NULL ||
        tree_find(&c->secrets.skipped, key) != NULL;
}

/* Returns an upper bound for the bytes of all signed statements in the version's txn. Each group
 * gets a copy of the statement, and a second copy for its history if the signature is renewed. */
static size_t statement_bytes(const struct changeset *c)
{
    enum { LINE_BYTES_MAX = 140, SIGNATURE_BYTES_MAX = 6 * 1024 };
    const size_t n_lines = c->site.n_groups + c->signing.trust.signers.keys.n;
    const size_t n_copies = c->signing.store.groups.n * (c->signing.renews ? 2 : 1);

    return n_copies * (n_lines * LINE_BYTES_MAX + SIGNATURE_BYTES_MAX);
}

size_t values_count_bytes(const struct changeset *c)
{
    return values_txn_bytes(&c->writes) + statement_bytes(c);
}

static int check_size(struct changeset *c)
{
    const size_t bytes = values_count_bytes(c);

    /* The limits of etcd are lower, and etcd_limits.c checks them. */
    if (bytes <= VALUES_TXN_BYTES_MAX || c->store->is_on_etcd) {
        return 0;
    }
    return err_set(&c->refusal, -EINVAL,
        "%zu values with %s would change, and a version changes at most %s. Nothing is written: "
        "apply the change in several steps, or move bulk data into files",
        c->writes.n, text_size(bytes).text, text_size(VALUES_TXN_BYTES_MAX).text);
}

static void list_keys(const struct changeset *c, struct tree *ret)
{
    const struct site *last = &c->store->last;

    site_derive(last, &(struct tree){0}, ret);
    site_name_host_lists(last, ret);
    add_keys(ret, &c->secrets.staying);
    add_keys(ret, &c->derived);
    add_keys(ret, &last->values);
    add_keys(ret, &c->site.values);
    add_keys(ret, &c->secrets.supplied.values);
    add_keys(ret, &last->secrets.values);
    add_keys(ret, &c->back.puts);
    (void)tree_sort(ret);
}

void values_need(struct changeset *c)
{
    _cleanup_tree_ struct tree keys = {0};

    list_keys(c, &keys);
    for (const struct tree_entry *e = keys.entries; e < keys.entries + keys.n; e++) {
        if (site_is_derived(e->key) || !is_left_alone(c, e->key)) {
            need_value(&c->needs, c->store, e->key);
            replaced_need(c, e->key);
            secret_record_need(c, tree_find(&c->store->last.secrets.values, e->key));
        }
    }
}

int values_compare(struct changeset *c)
{
    _cleanup_tree_ struct tree keys = {0};

    list_keys(c, &keys);
    for (size_t i = 0; i < keys.n; i++) {
        const struct bytes key = keys.entries[i].key;

        if (site_is_derived(key)) {
            compare_derived(c, key);
        } else if (tree_find(&c->secrets.staying, key) != NULL) {
            secret_record_keep(c, key);
        } else if (!is_left_alone(c, key)) {
            compare_key(c, key);
        }
    }
    return check_size(c);
}
