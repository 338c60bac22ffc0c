/* A host may read only its own groups, so each group has a copy of all statements. A command reads
 * a single copy of each entry of the history. */
#include "signed_store.h"

#include <inttypes.h>

#include "site_keys.h"

void signed_store_deinit(struct signed_store *s)
{
    statements_deinit(&s->history);
    statements_deinit(&s->written);
    str_list_deinit(&s->groups);
    tree_deinit(&s->keys);
    arena_deinit(&s->memory);
}

/* ---- reading ---- */

/* The part of a key behind its group. */
static const char *name_in_group(struct bytes key)
{
    return strchrnul((const char *)key.data + MIN(key.len, strlen(SITE_GROUPS)), '/');
}

static bool is_entry(struct bytes key)
{
    return bytes_starts_with(bytes_str(name_in_group(key)), BYTES_LITERAL(SITE_SIGNERS));
}

static bool has_statement(struct bytes key)
{
    return is_entry(key) || strcmp(name_in_group(key), SITE_SIGNED) == 0;
}

void signed_store_choose_keys(const struct tree *listed, struct tree *ret)
{
    json_t *seen = json_object();

    for (const struct tree_entry *e = listed->entries; e < listed->entries + listed->n; e++) {
        const char *name = name_in_group(e->key);
        const bool is_copy = is_entry(e->key) && json_object_get(seen, name) != NULL;

        if (has_statement(e->key) && !is_copy) {
            (void)json_object_set_new_nocheck(seen, name, json_true());
            tree_add(ret, (struct tree_entry){.key = e->key});
        }
    }
    json_decref(seen);
}

void signed_store_take(
    struct signed_store *s, const struct tree *listed, const struct tree *found, int64_t time_ms)
{
    s->time_ms = time_ms;
    for (const struct tree_entry *e = listed->entries; e < listed->entries + listed->n; e++) {
        const char *start = (const char *)e->key.data + strlen(SITE_GROUPS);
        const struct tree_entry *value = tree_find(found, e->key);
        _cleanup_free_ char *group = NULL;

        if (!has_statement(e->key)) {
            continue;
        }
        group = xstrndup(start, strcspn(start, "/"));
        str_list_put(&s->groups, group);
        tree_add(&s->keys, value != NULL ? *value : *e);
        if (value != NULL) {
            statements_add(&s->memory, is_entry(e->key) ? &s->history : &s->written, value->value);
        }
    }
    (void)tree_sort(&s->keys);
}

/* ---- writing ---- */

static void add_entry(const struct signed_store *s, const struct statement *entry, struct tree *ret)
{
    for (size_t i = 0; i < s->groups.n; i++) {
        _cleanup_free_ char *key =
            xasprintf(SITE_GROUPS "%s" SITE_SIGNERS_ENTRY, s->groups.items[i], entry->serial);

        if (tree_find(&s->keys, bytes_str(key)) == NULL) {
            tree_add(ret, (struct tree_entry){.key = bytes_str(key), .value = entry->stored});
        }
    }
}

struct tree signed_store_list_missing(const struct signed_store *s)
{
    struct tree missing = {0};

    for (size_t i = 0; i < s->history.n; i++) {
        add_entry(s, &s->history.items[i], &missing);
    }
    (void)tree_sort(&missing);
    return missing;
}

bool signed_store_is_whole(const struct signed_store *s, struct bytes statement)
{
    _cleanup_tree_ struct tree missing = signed_store_list_missing(s);

    for (size_t i = 0; i < s->groups.n; i++) {
        _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_SIGNED, s->groups.items[i]);
        const struct tree_entry *e = tree_find(&s->keys, bytes_str(key));

        if (e == NULL || !bytes_eq(e->value, statement)) {
            return false;
        }
    }
    return missing.n == 0;
}

void signed_store_list_writes(const struct signed_store *s, const struct statement *statement,
    bool joins_history, struct tree *ret)
{
    const bool is_current = statement->purpose == STATEMENT_FOR_APPLY;

    for (size_t i = 0; i < s->groups.n; i++) {
        _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_SIGNED, s->groups.items[i]);

        tree_add(ret,
            (struct tree_entry){
                .key = bytes_str(key), .value = statement->stored, .is_deleted = !is_current});
    }
    if (joins_history) {
        add_entry(s, statement, ret);
    }
}

/* ---- trust ---- */

struct trust trust_of_site(const struct site *s, const char *cluster)
{
    const char *only = s->clusters.n == 1 ? s->clusters.items[0] : "";

    return (struct trust){cluster != NULL ? cluster : only, s->signers};
}

bool trust_accepts(struct trust t, const struct statement *s)
{
    return s->purpose != STATEMENT_FOR_PLAN && strcmp(s->cluster, t.cluster) == 0 &&
        statement_is_by(s, t.signers);
}

struct pin signed_store_signers(const struct signed_store *s, struct trust t)
{
    const struct statement *newest = statements_newest(&s->history);
    struct pin p = {0};

    for (size_t i = 0; i < s->history.n; i++) {
        if (trust_accepts(t, &s->history.items[i])) {
            p = pin_of_statement(&s->history.items[i]);
        }
    }
    p = pin_follow(p, &s->history);
    return p.state == PIN_SET ? p : pin_of_statement(newest);
}

/* The signer of an entry may have left since, so any key counts. But an entry from the future must
 * not hide all later versions. */
static bool entry_counts(
    const struct signed_store *s, struct trust t, const struct statement *entry)
{
    return entry->serial <= s->time_ms || trust_accepts(t, entry);
}

struct pairs signed_store_claimed_signers(const struct signed_store *s, struct trust t)
{
    struct pairs signers = {0};

    for (size_t i = 0; i < s->history.n; i++) {
        if (entry_counts(s, t, &s->history.items[i])) {
            signers = s->history.items[i].signers;
        }
    }
    return signers;
}

const char *signed_store_former_name(const struct signed_store *s, const char *key, int64_t serial)
{
    const char *name = NULL;

    for (size_t i = 0; i < s->history.n && s->history.items[i].serial < serial && name == NULL;
        i++) {
        name = pairs_get(s->history.items[i].signers, key);
    }
    return name;
}

static int64_t last_off(const struct signed_store *s, struct trust t)
{
    int64_t serial = 0;

    for (size_t i = 0; i < s->history.n; i++) {
        const struct statement *entry = &s->history.items[i];

        if (entry->purpose == STATEMENT_FOR_OFF && entry_counts(s, t, entry)) {
            serial = entry->serial;
        }
    }
    return serial;
}

const struct version_record *signed_store_base(
    struct signed_store *s, struct trust t, const struct versions *all, struct statement *ret)
{
    const struct version_record *base = NULL;
    int64_t newest = last_off(s, t);

    for (size_t i = 0; i < all->n; i++) {
        const struct statement found = statement_read(&s->memory, bytes_str(all->all[i].statement));

        if (found.serial > newest && found.purpose == STATEMENT_FOR_APPLY &&
            trust_accepts(t, &found)) {
            base = &all->all[i];
            newest = found.serial;
            *ret = found;
        }
    }
    return base;
}

static int64_t serial_after(const struct statements *all, struct trust t, int64_t serial)
{
    for (size_t i = 0; i < all->n; i++) {
        if (trust_accepts(t, &all->items[i])) {
            serial = MAX(serial, all->items[i].serial + 1);
        }
    }
    return serial;
}

int64_t signed_store_serial(const struct signed_store *s, struct trust t, int64_t time_ms)
{
    return serial_after(&s->written, t, serial_after(&s->history, t, time_ms));
}
