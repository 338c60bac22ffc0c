/* A host may read only its own groups, so each group has a copy of all statements. A command reads
 * a single copy of each entry of the history. */
#include "signed_store.h"

#include <inttypes.h>

#include "clock.h"
#include "put_batch.h"
#include "selection.h"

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

static void note_key(struct signed_store *s, struct bytes key, json_t *seen, struct tree *wanted)
{
    const char *name = name_in_group(key);
    const bool is_entry = bytes_starts_with(bytes_str(name), BYTES_LITERAL(SITE_SIGNERS));
    _cleanup_free_ char *start =
        xstrndup((const char *)key.data, (size_t)(name - (const char *)key.data));

    if (!is_entry && strcmp(name, SITE_SIGNED) != 0) {
        return;
    }
    str_list_put(&s->groups, start + strlen(SITE_GROUPS));
    tree_add(&s->keys, (struct tree_entry){.key = key});
    if (!is_entry || json_object_get(seen, name) == NULL) {
        (void)json_object_set_new_nocheck(seen, name, json_true());
        tree_add(wanted, (struct tree_entry){.key = key});
    }
}

static int list_keys(struct signed_store *s, struct rpc *rpc, const char *group,
    struct tree *wanted, struct err *reterr)
{
    _cleanup_free_ char *prefix =
        group != NULL ? xasprintf(SITE_GROUPS "%s/", group) : xstrdup(SITE_GROUPS);
    json_t *range = selection_keys((struct selection){prefix, true});
    json_auto_t *reply = NULL, *seen = json_object();
    int r;

    (void)json_object_set_new(range, "keys_only", json_true());
    r = rpc_call(rpc, V3_READ, "/kv/range", range, &reply, reterr);
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *memory = NULL;
        const struct bytes key = v3_bytes(kv, "key", &memory);

        if (bytes_starts_with(key, bytes_str(prefix))) {
            note_key(s, key, seen, wanted);
        }
    }
    return r;
}

int signed_store_list_keys(struct rpc *rpc, struct tree *keys, struct err *reterr)
{
    _cleanup_(signed_store_deinit) struct signed_store unused = {0};
    const int r = list_keys(&unused, rpc, NULL, keys, reterr);

    (void)tree_sort(keys);
    return r;
}

int signed_store_read(
    struct signed_store *s, struct rpc *rpc, const char *group, struct err *reterr)
{
    _cleanup_tree_ struct tree wanted = {0}, found = {0};
    int r = list_keys(s, rpc, group, &wanted, reterr);

    r = r != 0 ? r : values_read(rpc, &wanted, &found, reterr);
    for (size_t i = 0; i < found.n; i++) {
        const bool is_current = strcmp(name_in_group(found.entries[i].key), SITE_SIGNED) == 0;

        statements_add(&s->memory, is_current ? &s->written : &s->history, found.entries[i].value);
    }
    tree_add_all(&s->keys, &found);
    return r;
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

static struct tree list_missing_entries(const struct signed_store *s)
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
    _cleanup_tree_ struct tree missing = list_missing_entries(s);

    for (size_t i = 0; i < s->groups.n; i++) {
        _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_SIGNED, s->groups.items[i]);
        const struct tree_entry *e = tree_find(&s->keys, bytes_str(key));

        if (e == NULL || !bytes_eq(e->value, statement)) {
            return false;
        }
    }
    return missing.n == 0;
}

int signed_store_copy_history(const struct signed_store *s, struct rpc *rpc, struct err *reterr)
{
    _cleanup_tree_ struct tree missing = list_missing_entries(s);

    return put_batch_send((struct put_batch){.rpc = rpc}, &missing, reterr);
}

void signed_store_list_writes(const struct signed_store *s, const struct statement *statement,
    bool is_entry, struct tree *ret)
{
    const bool is_current = statement->purpose == STATEMENT_FOR_APPLY;

    for (size_t i = 0; i < s->groups.n; i++) {
        _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_SIGNED, s->groups.items[i]);

        tree_add(ret,
            (struct tree_entry){
                .key = bytes_str(key), .value = statement->stored, .is_deleted = !is_current});
    }
    if (is_entry) {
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
static bool entry_counts(struct trust t, const struct statement *entry)
{
    return entry->serial <= (int64_t)clock_wall_ms() || trust_accepts(t, entry);
}

struct pairs signed_store_claimed_signers(const struct signed_store *s, struct trust t)
{
    struct pairs signers = {0};

    for (size_t i = 0; i < s->history.n; i++) {
        if (entry_counts(t, &s->history.items[i])) {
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

        if (entry->purpose == STATEMENT_FOR_OFF && entry_counts(t, entry)) {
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
