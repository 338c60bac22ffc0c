/* Keys come in pages. The first page fixes the revision of all later pages.
 *
 * Beyond compaction, the journal leads back from the present keys: each record has the old value of
 * its key. The records come newest first, so the last old value of a key is the wanted value. */
#include "tree_store.h"

#include <inttypes.h>

#include "commands.h"
#include "secret_keys.h"
#include "table.h"

enum {
    PAGE_KEYS = 500,              /* with the largest values, a page still fits into a reply */
    JOURNAL_KEY_BYTES_MAX = 4096, /* a search of the journal misses longer keys */
};

/* ---- from history ---- */

/* Adds a pair of a reply, and moves `next` to the first possible key after it. Returns false if the
 * pair is malformed or out of order. */
static bool add_pair(struct tree *t, struct selection s, const json_t *kv, struct strbuf *next)
{
    _cleanup_strbuf_ struct strbuf key = {0}, value = {0};
    struct tree_entry e = {
        .revision = v3_int(kv, "mod_revision"), .is_leased = v3_uint(kv, "lease") != 0};

    if (v3_append_bytes(kv, "key", &key) < 0 || v3_append_bytes(kv, "value", &value) < 0 ||
        bytes_cmp(strbuf_bytes(&key), strbuf_bytes(next)) < 0) {
        return false;
    }
    if (selection_has(s, strbuf_bytes(&key), &e.key)) {
        e.value = strbuf_bytes(&value);
        tree_add(t, e);
    }
    strbuf_clear(next);
    strbuf_append_bytes(next, strbuf_bytes(&key));
    strbuf_append_char(next, '\0');
    return true;
}

static int read_pages(
    struct tree *t, struct rpc *rpc, struct selection s, int64_t revision, struct err *reterr)
{
    json_auto_t *request = selection_keys(s);
    _cleanup_strbuf_ struct strbuf next = {0};

    t->revision = revision;
    json_object_set_new(request, "limit", v3_from_int(PAGE_KEYS));
    for (bool more = true; more;) {
        json_auto_t *reply = NULL;
        const json_t *kvs;
        bool is_valid;
        int r;

        json_object_set_new(request, "revision", v3_from_int(t->revision));
        if (next.len == 0) { /* Most trees fit into the first page. */
            r = rpc_call(rpc, V3_READ, "/kv/range", json_incref(request), &reply, reterr);
        } else {
            r = rpc_read_long(rpc, "/kv/range", json_incref(request), &reply, reterr);
        }
        if (r != 0) {
            return r;
        }
        if (t->revision == 0) {
            t->revision = v3_revision(reply);
        }
        kvs = json_object_get(reply, "kvs");
        more = v3_bool(reply, "more");
        is_valid = t->revision > 0 && (!more || json_array_size(kvs) > 0);
        for (size_t i = 0; i < json_array_size(kvs) && is_valid; i++) {
            is_valid = add_pair(t, s, json_array_get(kvs, i), &next);
        }
        if (!is_valid) {
            return err_set(reterr, V3_UNREACHABLE, "the endpoint sends a malformed list of keys");
        }
        json_object_set_new(request, "key", v3_from_bytes(strbuf_bytes(&next)));
    }
    return 0;
}

/* ---- from the journal ---- */

struct rewind {
    struct selection selection;
    int64_t revision; /* the goal */
    const struct tree *now;
    struct tree old;   /* the present entries, and then the old value of each record */
    struct tree cut;   /* keys with an old value that is incomplete; is_skipped: it is secret */
    struct tree lives; /* is_leased: the key has a lease now, or has ended with its lease */
    char *gap;         /* owned; its reason, if the walk has ended at a gap */
};

static void rewind_deinit(struct rewind *w)
{
    tree_deinit(&w->old);
    tree_deinit(&w->cut);
    tree_deinit(&w->lives);
    free(TAKE_PTR(w->gap));
}

static bool undo_record(void *data, json_t *record)
{
    struct rewind *w = data;
    const json_t *old = json_object_get(record, "old_value");
    const char *action = v3_text(record, "action");
    _cleanup_free_ char *key_memory = NULL, *value_memory = NULL;
    struct bytes key, value = v3_bytes(old, "data", &value_memory);
    int64_t revision = v3_int(record, "revision");
    bool is_secret = old != NULL && strcmp(v3_text(record, "detail"), SECRET_DETAIL) == 0;
    bool is_cut = is_secret || v3_uint(old, "size") > value.len || v3_uint(record, "key_size") != 0;

    if (strcmp(action, "gap") == 0) {
        w->gap = xstrdup(v3_text(record, "detail"));
        return false;
    }
    if (revision <= w->revision) {
        return false;
    }
    if (revision <= w->now->revision &&
        selection_has(w->selection, v3_bytes(record, "key", &key_memory), &key)) {
        tree_add(
            &w->old, (struct tree_entry){.key = key, .value = value, .is_deleted = old == NULL});
        tree_add(&w->cut,
            (struct tree_entry){.key = key, .is_deleted = !is_cut, .is_skipped = is_secret});
        if (strcmp(action, "put") != 0) {
            tree_add(&w->lives,
                (struct tree_entry){.key = key, .is_leased = strcmp(action, "delete") != 0});
        }
    }
    return true;
}

/* Begins at the present keys, and walks through the records of `searched`. */
static int rewind_walk(
    struct rewind *w, struct rpc *rpc, struct selection searched, struct err *reterr)
{
    json_auto_t *request = selection_keys(searched);
    struct log_walk walk = {
        .path = "/journal/log", .limit = INT64_MAX, .visit = undo_record, .data = w};

    rewind_deinit(w);
    for (size_t i = 0; i < w->now->n; i++) {
        const struct tree_entry *e = &w->now->entries[i];

        tree_add(&w->old, *e);
        tree_add(&w->lives, (struct tree_entry){.key = e->key, .is_leased = e->is_leased});
    }
    return log_walk(rpc, request, &walk, reterr);
}

/* A gap has no revision, so it may be older than the goal. The records of other keys can prove
 * this, if the user may read them. Decree's own keys have a separate journal. */
static int rewind_past_gap(struct rewind *w, struct rpc *rpc, struct err *reterr)
{
    _cleanup_free_ char *gap = TAKE_PTR(w->gap);
    bool is_own = bytes_starts_with(bytes_str(w->selection.key), BYTES_LITERAL(OWN_KEYS));

    if (rewind_walk(w, rpc, (struct selection){is_own ? OWN_KEYS : "", true}, NULL) == 0 &&
        w->gap == NULL) {
        return 0;
    }
    return err_set(reterr, V3_REFUSED,
        "it has a gap (%s); try another member with --endpoints, or use a backup", gap);
}

static int rewind_finish(struct rewind *w, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    (void)tree_sort(&w->old);
    (void)tree_sort(&w->cut);
    (void)tree_sort(&w->lives);
    if (w->cut.n != 0) {
        return text_refuse_key(reterr, selection_join(w->selection, w->cut.entries[0].key, &key),
            w->cut.entries[0].is_skipped
                ? "the journal keeps no secret value; choose keys without it, or use a backup"
                : "its record is cut; choose keys without it, or use a backup");
    }
    for (size_t i = 0; i < w->old.n; i++) {
        struct tree_entry *e = &w->old.entries[i];
        const struct tree_entry *life = tree_find(&w->lives, e->key);

        if (e->revision > w->revision || life == NULL) {
            return text_refuse_key(reterr, selection_join(w->selection, e->key, &key),
                "its last change has no record; try another member with --endpoints");
        }
        e->is_leased = life->is_leased;
    }
    return 0;
}

static int read_journal(
    struct tree *ret, struct rpc *rpc, struct selection s, int64_t revision, struct err *reterr)
{
    _cleanup_tree_ struct tree now = {0};
    _cleanup_(rewind_deinit) struct rewind w = {.selection = s, .revision = revision, .now = &now};
    int r = read_pages(&now, rpc, s, 0, reterr);

    r = r != 0 ? r : rewind_walk(&w, rpc, s, reterr);
    r = r != 0 || w.gap == NULL ? r : rewind_past_gap(&w, rpc, reterr);
    r = r != 0 ? r : rewind_finish(&w, reterr);
    if (r != 0) {
        err_prefix(reterr, "revision %" PRId64 " is compacted, and the journal cannot rebuild it",
            revision);
        return r < 0 ? V3_REFUSED : r;
    }
    *ret = w.old;
    ret->revision = revision;
    w.old = (struct tree){0};
    return 0;
}

int tree_store_read(
    struct tree *ret, struct rpc *rpc, struct selection s, int64_t revision, struct err *reterr)
{
    int r = read_pages(ret, rpc, s, revision, reterr);

    if (r != V3_REFUSED || revision == 0 || strlen(s.key) >= JOURNAL_KEY_BYTES_MAX ||
        reterr->cause != DECREE_ECOMPACTED) {
        return r;
    }
    err_clear(reterr);
    tree_deinit(ret);
    return read_journal(ret, rpc, s, revision, reterr);
}
