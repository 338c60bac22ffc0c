/* Keys are asked for in chunks, each a txn. The store rejects a txn as a whole, for a single denied
 * key or compacted revision. So the keys of a rejected chunk are asked for again, each by itself.
 */
#include "snapshot_fetch.h"

#include "checkout.h"
#include "etcd_seal.h"
#include "replaced_values.h"
#include "rpc_batch.h"
#include "selection.h"
#include "snapshot_roles.h"
#include "versions.h"

enum question {
    ASK_VALUES,
    ASK_OPTIONAL,
    ASK_PAST,
    ASK_PERMISSIONS,
    ASK_FILES,
    ASK_SEALED,
    ASK_OPENED
};

/* One for each item of the batch. */
struct chunk {
    enum question question;
    struct tree keys;                    /* a borrowed part of the needs */
    const struct version_record *record; /* from ASK_FILES on */
};

struct round {
    struct rpc_batch batch;
    struct chunk *chunks;
    size_t n_chunks;
};

static void round_deinit(struct round *round)
{
    rpc_batch_deinit(&round->batch);
    free(round->chunks);
}

/* ---- requests ---- */

static json_t *past_range(const struct tree_entry *e)
{
    json_t *range = values_range(e);

    (void)json_object_set_new(range, "revision", v3_from_int(e->revision));
    return range;
}

/* For any name of a host. */
static json_t *permitted_range(const struct tree_entry *e)
{
    const char *key = (const char *)e->key.data, *word = strstr(key, SITE_HOST_WORD);
    _cleanup_free_ char *start = xstrndup(key, word != NULL ? (size_t)(word - key) : e->key.len);

    return selection_keys((struct selection){start, word != NULL || key[e->key.len - 1] == '/'});
}

static json_t *next_request(enum question question, const struct tree *keys, size_t *at)
{
    json_auto_t *txn = NULL;

    if (question != ASK_PERMISSIONS) {
        return values_next_request(keys, at, question == ASK_PAST ? past_range : values_range);
    }
    /* The store checks the permissions for both branches of a txn, and runs only the first. */
    txn = values_next_request(keys, at, permitted_range);
    return json_pack("{s:O}", "failure", json_object_get(txn, "success"));
}

static void ask_for_keys(struct round *round, enum question question, const struct tree *keys)
{
    for (size_t at = 0; at < keys->n;) {
        const size_t first = at;
        const size_t i = rpc_batch_add(&round->batch, "/kv/txn", next_request(question, keys, &at));

        round->batch.items[i].n_keys = at - first;
        LIST_ADD(round->chunks, round->n_chunks) =
            (struct chunk){question, .keys = {.entries = keys->entries + first, .n = at - first}};
    }
}

static struct kept_version *kept_of(const struct fetcher *f, const struct version_record *record)
{
    return &f->to->kept[record - f->to->versions.all];
}

static void ask_for_version(const struct fetcher *f, struct round *round, struct version_need need)
{
    struct kept_version *kept = kept_of(f, need.record);

    kept->knows[need.fact] = true;
    if (need.fact == VERSION_ORDER) {
        kept->is_newer_than_checkout =
            checkout_is_older(f->directory, f->checkout, need.record->checkout);
    } else if (need.fact == VERSION_SIGNERS) {
        kept->checkout_leaves_signers =
            checkout_has_left_signers_alone(f->directory, f->checkout, need.record->checkout);
    } else if (need.fact == VERSION_REPLACED) {
        (void)rpc_batch_add(&round->batch, "/kv/range", replaced_values_request(need.record));
        LIST_ADD(round->chunks, round->n_chunks) =
            (struct chunk){ASK_SEALED, .record = need.record};
    } else {
        (void)rpc_batch_add(&round->batch, "/kv/range", versions_parts_request(need.record));
        LIST_ADD(round->chunks, round->n_chunks) = (struct chunk){ASK_FILES, .record = need.record};
    }
}

/* ---- replies ---- */

static void add_keys(struct tree *to, const struct tree *keys, bool is_skipped)
{
    for (size_t i = 0; i < keys->n; i++) {
        tree_add(to, (struct tree_entry){.key = keys->entries[i].key, .is_skipped = is_skipped});
    }
}

/* reply NULL: the revision is compacted, or the user may not read the key. */
static void take_past(struct snapshot *s, const struct tree *keys, const json_t *reply)
{
    _cleanup_tree_ struct tree found = {0};

    values_take_reply(&found, reply);
    (void)tree_sort(&found);
    for (const struct tree_entry *e = keys->entries; e < keys->entries + keys->n; e++) {
        const struct tree_entry *value = tree_find(&found, e->key);
        struct past_value past = {.state = reply != NULL ? PAST_ABSENT : PAST_GONE};

        if (value != NULL) {
            past = (struct past_value){PAST_FOUND, value->value};
        }
        snapshot_add_past_value(s, e->key, e->revision, past);
    }
}

/* Only the change set knows whether it can do without this version. */
static int take_files(const struct fetcher *f, const struct version_record *record,
    const json_t *parts, struct err *reterr)
{
    struct kept_version *kept = kept_of(f, record);
    const int r =
        versions_load_files(f->rpc, record, parts, f->known, &kept->files, &kept->problem);

    return r == V3_UNREACHABLE || r == RPC_INTERRUPTED ? err_copy(reterr, &kept->problem) : 0;
}

static int take_sealed(const struct fetcher *f, struct round *round,
    const struct version_record *record, const json_t *reply, struct err *reterr)
{
    struct tree *replaced = &kept_of(f, record)->replaced;
    json_auto_t *requests = replaced_values_take_sealed(record, reply, replaced), *opened = NULL;

    if (f->to->is_on_etcd) {
        const int r = etcd_unseal(f->rpc, requests, &opened, reterr);

        replaced_values_take_opened(opened, replaced);
        return r;
    }
    v3_for_each (request, requests) {
        (void)rpc_batch_add(&round->batch, REPLACED_UNSEAL_PATH, json_incref(request));
        LIST_ADD(round->chunks, round->n_chunks) = (struct chunk){ASK_OPENED, .record = record};
    }
    return 0;
}

static int take_chunk(
    const struct fetcher *f, const struct chunk *chunk, const json_t *reply, struct err *reterr)
{
    struct snapshot_keys *keys = &f->to->keys;

    switch (chunk->question) {
    case ASK_VALUES:
        add_keys(&keys->read, &chunk->keys, false);
        values_take_reply(&keys->values, reply);
        /* This read names the denied key. */
        return reply == NULL ? values_read(f->rpc, &chunk->keys, &keys->values, reterr) : 0;
    case ASK_OPTIONAL:
        add_keys(reply != NULL ? &keys->read : &keys->denied, &chunk->keys, false);
        values_take_reply(&keys->values, reply);
        return 0;
    case ASK_PAST:
        take_past(f->to, &chunk->keys, reply);
        return 0;
    case ASK_PERMISSIONS:
        add_keys(&keys->permissions, &chunk->keys, reply == NULL);
        return 0;
    case ASK_OPENED:
        replaced_values_take_opened(reply, &kept_of(f, chunk->record)->replaced);
        return 0;
    default:
        return take_files(f, chunk->record, reply, reterr);
    }
}

static int take_item(const struct fetcher *f, struct round *round, size_t i, struct err *reterr)
{
    const struct rpc_item *item = &round->batch.items[i];
    const struct chunk chunk = round->chunks[i];

    if (item->error.code != 0 && item->error.code != V3_REFUSED) {
        return err_copy(reterr, &item->error);
    }
    if (chunk.question == ASK_SEALED) {
        return take_sealed(f, round, chunk.record, item->reply, reterr);
    }
    if (item->reply != NULL || chunk.keys.n <= 1 || chunk.question == ASK_VALUES) {
        return take_chunk(f, &chunk, item->reply, reterr);
    }
    for (size_t k = 0; k < chunk.keys.n; k++) {
        ask_for_keys(round, chunk.question, &(struct tree){&chunk.keys.entries[k], .n = 1});
    }
    return 0;
}

static void sort_all(struct tree *const *trees, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        (void)tree_sort(trees[i]);
    }
}

int snapshot_fetch(const struct fetcher *f, struct needs *needs, struct err *reterr)
{
    struct snapshot_keys *keys = &f->to->keys;
    struct tree *const asked[] = {[ASK_VALUES] = &needs->values,
        [ASK_OPTIONAL] = &needs->optional_values,
        [ASK_PAST] = &needs->past_values,
        [ASK_PERMISSIONS] = &needs->permissions};
    struct tree *const answers[] = {
        &keys->values, &keys->read, &keys->denied, &keys->past, &keys->permissions};
    _cleanup_(round_deinit) struct round round = {0};
    int r = 0;

    /* The history decides which versions are needed, and these shall travel with the other reads.
     */
    if (needs->history) {
        checkout_read_history(f->directory, f->checkout, &f->to->history);
        return 0;
    }
    sort_all(asked, ARRAY_SIZE(asked));
    for (enum question question = 0; question < ARRAY_SIZE(asked); question++) {
        ask_for_keys(&round, question, asked[question]);
    }
    for (size_t i = 0; i < needs->n_versions; i++) {
        ask_for_version(f, &round, needs->versions[i]);
    }
    for (size_t i = 0; i < round.n_chunks && r == 0; i++) {
        r = i == round.batch.n_done ? rpc_batch_run(&round.batch, f->rpc, reterr) : 0;
        if (r == 0) {
            r = take_item(f, &round, i, reterr);
        }
    }
    sort_all(answers, ARRAY_SIZE(answers));
    if (r != 0) {
        return r;
    }
    return needs->roles ? snapshot_read_roles(f->to, f->rpc, reterr) : 0;
}
