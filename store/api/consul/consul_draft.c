/* A Consul txn may touch a key many times, a txn of v3 only once. So the draft keeps the last state
 * of each key, and deletes a tree in the gaps between the keys that it puts there.
 *
 * Compares cover only what the outcome relies on, so plain writers of one key never conflict. Each
 * change of a side key also puts or deletes the key: its mod_revision stands for the whole entry.
 */
#include "consul_draft.h"

bool consul_draft_is_in_deleted_tree(const struct consul_draft *d, struct bytes key)
{
    for (size_t i = 0; i < d->n_deleted_trees; i++) {
        if (bytes_starts_with(key, d->deleted_trees[i])) {
            return true;
        }
    }
    return false;
}

struct consul_draft_key *consul_draft_key(struct consul_draft *d, struct bytes key)
{
    struct consul_draft_key *k;
    size_t at = 0;

    while (at < d->n_keys && bytes_cmp(d->keys[at].now.key, key) < 0) {
        at++;
    }
    if (at < d->n_keys && bytes_eq(d->keys[at].now.key, key)) {
        return &d->keys[at];
    }
    d->keys = consul_list_grow(d->request, d->keys, d->n_keys, sizeof(*k));
    k = &d->keys[at];
    memmove(k + 1, k, (d->n_keys++ - at) * sizeof(*k));
    *k = (struct consul_draft_key){.before = consul_entry_peek(d->request, key)};
    k->now = k->before;
    if (consul_draft_is_in_deleted_tree(d, key)) {
        consul_draft_delete(k);
    }
    return k;
}

void consul_draft_set(struct consul_draft_key *k, struct consul_entry e)
{
    if (k->now.mod != 0 && e.flags == k->now.flags && e.lock_index == k->now.lock_index &&
        strcmp(e.session, k->now.session) == 0 && bytes_eq(e.value, k->now.value)) {
        k->reliance = RELIES_ON_ALL;
        return;
    }
    e.key = k->now.key;
    e.create = k->before.create != 0 ? k->before.create : CONSUL_NEW_INDEX;
    e.mod = CONSUL_NEW_INDEX;
    k->now = e;
}

void consul_draft_delete(struct consul_draft_key *k)
{
    k->now = (struct consul_entry){.key = k->now.key};
    k->was_deleted = true;
}

void consul_draft_delete_tree(struct consul_draft *d, struct bytes prefix)
{
    size_t n = 0;

    for (size_t i = 0; i < d->n_keys; i++) {
        if (bytes_starts_with(d->keys[i].now.key, prefix)) {
            consul_draft_delete(&d->keys[i]);
        }
    }
    if (consul_draft_is_in_deleted_tree(d, prefix)) {
        return;
    }
    for (size_t i = 0; i < d->n_deleted_trees; i++) {
        if (!bytes_starts_with(d->deleted_trees[i], prefix)) {
            d->deleted_trees[n++] = d->deleted_trees[i];
        }
    }
    d->deleted_trees = consul_list_grow(d->request, d->deleted_trees, n, sizeof(prefix));
    d->deleted_trees[n] = prefix;
    d->n_deleted_trees = n + 1;
}

/* ---- the txn ---- */

static void add_compares(struct consul_draft *d, const struct consul_draft_key *k)
{
    struct consul_request *r = d->request;
    struct bytes key = k->before.key;

    if (k->reliance == RELIES_ON_ALL) {
        consul_txn_expect(r, &d->txn, key, k->before.mod);
    } else if (k->reliance == RELIES_ON_IDENTITY) {
        const struct kv *lock = consul_peek(r, CONSUL_LOCK, key);

        consul_txn_compare(r, &d->txn,
            (struct compare){.target = COMPARE_CREATE, .key = key, .number = k->before.create});
        consul_txn_expect(
            r, &d->txn, consul_key(r, CONSUL_LOCK, key), lock != NULL ? lock->mod_revision : 0);
    }
}

/* Deletes the side key if the value is empty. */
static void set_side(struct consul_draft *d, const char *side, struct bytes key, struct bytes value)
{
    struct consul_request *r = d->request;

    if (value.len != 0) {
        consul_txn_put(r, &d->txn,
            (struct put_request){
                .key = consul_key(r, side, key), .value = arena_copy(&r->scratch, value)});
    } else {
        consul_txn_delete(r, &d->txn, consul_key(r, side, key));
    }
}

static void add_writes(struct consul_draft *d, const struct consul_draft_key *k)
{
    struct consul_request *r = d->request;
    struct bytes key = k->now.key, meta = consul_entry_meta(r, &k->now);
    bool changes_hands = strcmp(k->before.session, k->now.session) != 0;

    if (k->now.mod != 0) {
        consul_txn_put(r, &d->txn, (struct put_request){.key = key, .value = k->now.value});
    } else {
        consul_txn_delete(r, &d->txn, key);
    }
    if (meta.len != 0 || k->was_deleted || k->before.flags != 0 || k->before.lock_index != 0) {
        set_side(d, CONSUL_META, key, meta);
    }
    if (changes_hands || k->was_deleted) {
        set_side(d, CONSUL_LOCK, key, bytes_str(k->now.session));
    }
    if (changes_hands && k->before.session[0] != '\0') {
        consul_txn_delete(r, &d->txn, consul_held_key(r, k->before.session, key));
    }
    if (changes_hands && k->now.session[0] != '\0') {
        consul_txn_put(
            r, &d->txn, (struct put_request){.key = consul_held_key(r, k->now.session, key)});
    }
}

static void add_gap(struct consul_draft *d, struct bytes from, struct bytes end)
{
    static const char *const sides[] = {"", CONSUL_META, CONSUL_LOCK};
    struct consul_request *r = d->request;

    for (size_t i = 0; i < ARRAY_SIZE(sides) && bytes_cmp(from, end) < 0; i++) {
        consul_txn_add(r, &d->txn,
            (struct txn_op){.kind = OP_DELETE,
                .del = {.key = consul_key(r, sides[i], from),
                    .range_end = consul_key(r, sides[i], end)}});
    }
}

static void add_deleted_tree(struct consul_draft *d, struct bytes prefix)
{
    struct range_request left = consul_below(d->request, "", prefix);

    for (size_t i = 0; i < d->n_keys; i++) {
        const struct consul_entry *e = &d->keys[i].now;

        if (e->mod != 0 && bytes_starts_with(e->key, prefix)) {
            add_gap(d, left.key, e->key);
            left.key = arena_copy(&d->request->scratch, e->key);
            left.key.len++; /* with its NUL: the next key */
        }
    }
    add_gap(d, left.key, left.range_end);
}

void consul_draft_finish(struct consul_draft *d)
{
    for (size_t i = 0; i < d->n_deleted_trees; i++) {
        add_deleted_tree(d, d->deleted_trees[i]);
    }
    for (size_t i = 0; i < d->n_keys; i++) {
        add_compares(d, &d->keys[i]);
        if (d->keys[i].was_deleted || d->keys[i].now.mod == CONSUL_NEW_INDEX) {
            add_writes(d, &d->keys[i]);
        }
    }
}
