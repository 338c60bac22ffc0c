/* Versions are ordinary keys, so they outlast compaction and are part of each backup. */
#include "versions.h"

#include <inttypes.h>

#include "commands.h"
#include "piece_keys.h"
#include "request_limits.h"
#include "secret_marks.h"
#include "site_pack.h"
#include "tree_pack.h"
#include "tree_store.h"
#include "values_txn.h"

int versions_read(struct rpc *rpc, struct versions *ret, struct err *reterr)
{
    _cleanup_tree_ struct tree t = {0};
    int r = tree_store_read(&t, rpc, (struct selection){VERSIONS_LOG, true}, 0, reterr);

    if (r == V3_REFUSED) {
        err_prefix(reterr, "cannot read the site (it needs the role root or " SITE_DEPLOY_ROLE ")");
    }
    for (size_t i = t.n; r == 0 && i-- > 0;) {
        LIST_ADD(ret->all, ret->n) = version_record_parse(&ret->memory, t.entries[i].value);
        ret->all[ret->n - 1].revision = t.entries[i].revision;
    }
    return r;
}

void versions_want_files(struct read_list *reads, const struct version_record *record)
{
    if (record != NULL) {
        _cleanup_free_ char *prefix = xasprintf(VERSIONS_PARTS "%s/", record->digest);

        read_list_add(reads, prefix);
    }
}

int versions_read_packed(
    struct rpc *rpc, const struct version_record *record, struct strbuf *ret, struct err *reterr)
{
    _cleanup_free_ char *prefix = xasprintf(VERSIONS_PARTS "%s/", record->digest);
    _cleanup_tree_ struct tree parts = {0};
    const int r = tree_store_read(&parts, rpc, (struct selection){prefix, true}, 0, reterr);

    for (size_t i = 0; i < parts.n; i++) {
        strbuf_append_bytes(ret, parts.entries[i].value);
    }
    return r;
}

static int say_unreadable(struct err *reterr)
{
    return err_set(reterr, CMD_SAID_NO,
        "a part is missing, or a later release has written it. Upgrade decree, or forget all "
        "versions: decree del --prefix " SITE_VERSIONS);
}

static int fetch_pieces(struct rpc *rpc, const char *group, struct pieces *p, struct err *reterr)
{
    while (!pieces_are_complete(p)) {
        json_auto_t *reply = NULL;
        const int r =
            rpc_call(rpc, V3_READ, "/kv/txn", pieces_request(p, group, 0), &reply, reterr);

        if (r != 0) {
            return r;
        }
        if (!pieces_take_reply(p, reply)) {
            return say_unreadable(reterr);
        }
    }
    return 0;
}

static void add_files(const struct tree *files, const char *group, struct tree *ret)
{
    for (const struct tree_entry *e = files->entries; e < files->entries + files->n; e++) {
        _cleanup_free_ char *path = group != NULL ? xasprintf("%s/%s", group, e->key.data)
                                                  : xstrdup((const char *)e->key.data);

        tree_add(ret, (struct tree_entry){.key = bytes_str(path), .value = e->value});
    }
}

static int load_list(struct rpc *rpc, const struct tree_entry *list, const struct site *known,
    struct tree *ret, struct err *reterr)
{
    const char *group = site_list_group(list);
    const struct pieces *at_hand = known != NULL ? site_pieces_of(known, group) : NULL;
    _cleanup_pieces_ struct pieces pieces = {0};
    _cleanup_strbuf_ struct strbuf whole = {0};
    _cleanup_tree_ struct tree files = {0};
    int r;

    if (!pieces_decode(&pieces, list->value)) {
        return say_unreadable(reterr);
    }
    if (at_hand != NULL) {
        pieces_copy(&pieces, at_hand);
    }
    rpc_prefer_grpc(rpc, true); /* without base64 */
    r = fetch_pieces(rpc, group, &pieces, reterr);
    rpc_prefer_grpc(rpc, false);
    if (r != 0) {
        return r;
    }
    pieces_join(&pieces, &whole);
    if (!tree_unpack(&files, strbuf_bytes(&whole))) {
        return say_unreadable(reterr);
    }
    add_files(&files, group, ret);
    return 0;
}

static int load_files(struct rpc *rpc, const struct version_record *record,
    const struct site *known, struct tree *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf packed = {0};
    _cleanup_tree_ struct tree lists = {0};
    int r = versions_read_packed(rpc, record, &packed, reterr);

    if (r != 0) {
        return r;
    }
    if (strcmp(site_digest(strbuf_bytes(&packed)).text, record->digest) != 0) {
        return say_unreadable(reterr);
    }
    if (!site_unpack_lists(&lists, strbuf_bytes(&packed))) {
        return tree_unpack(ret, strbuf_bytes(&packed)) ? 0 : say_unreadable(reterr);
    }
    for (size_t i = 0; i < lists.n && r == 0; i++) {
        r = load_list(rpc, &lists.entries[i], known, ret, reterr);
    }
    return r;
}

int versions_load(struct rpc *rpc, const struct version_record *record, const struct site *known,
    struct site *ret, struct err *reterr)
{
    int r;

    if (record == NULL) {
        return 0;
    }
    version_read_secrets(record, &ret->secrets);
    r = load_files(rpc, record, known, &ret->files, reterr);
    r = r != 0 ? r : site_parse(ret, reterr);
    if (r != 0) {
        err_prefix(reterr, "version %" PRId64, record->number);
    }
    return r;
}

static void add_found(struct tree *t, const json_t *response)
{
    v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
        _cleanup_free_ char *key = NULL, *value = NULL;

        tree_add(t,
            (struct tree_entry){.key = v3_bytes(kv, "key", &key),
                .value = v3_bytes(kv, "value", &value),
                .revision = v3_int(kv, "mod_revision"),
                .is_leased = v3_uint(kv, "lease") != 0});
    }
}

/* The store does not say which key of a txn it denies. */
static void name_denied_key(struct rpc *rpc, const json_t *reads, struct err *reterr)
{
    v3_for_each (operation, reads) {
        json_t *range = json_object_get(operation, "request_range");
        _cleanup_free_ char *key = NULL;

        if (rpc_call(rpc, V3_READ, "/kv/range", json_incref(range), NULL, NULL) != 0) {
            (void)v3_bytes(range, "key", &key);
            err_prefix(reterr, "%s", key);
            return;
        }
    }
}

/* Takes reads from keys[*at] on. Nested txns let a request have more than TXN_OPS_MAX. */
static json_t *next_reads(const struct tree *keys, size_t *at)
{
    enum { READS_MAX = 1024, KEY_BYTES_SUM_MAX = 256 * 1024 };
    json_t *reads = json_array();
    size_t bytes = 0;

    while (*at < keys->n && json_array_size(reads) < READS_MAX && bytes < KEY_BYTES_SUM_MAX) {
        const struct bytes key = keys->entries[(*at)++].key;

        json_array_append_new(
            reads, json_pack("{s:{s:o}}", "request_range", "key", v3_from_bytes(key)));
        bytes += key.len;
    }
    return reads;
}

static json_t *txn_of(json_t *reads)
{
    return json_pack("{s:o}", "success", txn_nest(json_incref(reads)));
}

void values_read_ahead(struct rpc *rpc, const struct tree *keys)
{
    size_t first = 0;
    json_auto_t *reads = next_reads(keys, &first);

    if (keys->n > 0) {
        rpc_call_ahead(rpc, "/kv/txn", txn_of(reads));
    }
}

/* Key by key: a range around them may hold millions of keys, and need further rights. */
static int read_keys(struct rpc *rpc, const struct tree *keys, bool names_denied, struct tree *ret,
    struct err *reterr)
{
    for (size_t i = 0; i < keys->n;) {
        json_auto_t *reply = NULL;
        json_auto_t *reads = next_reads(keys, &i);
        int r = rpc_call(rpc, V3_READ, "/kv/txn", txn_of(reads), &reply, reterr);

        if (r == V3_REFUSED && names_denied) {
            name_denied_key(rpc, reads, reterr);
        }
        if (r != 0) {
            err_prefix(reterr,
                "cannot read the values of the site (it needs permission to read and write their "
                "keys; see decree role grant-permission)");
            return r;
        }
        ret->revision = ret->revision != 0 ? ret->revision : v3_revision(reply);
        v3_for_each (nested, json_object_get(reply, "responses")) {
            v3_for_each (
                response, json_object_get(json_object_get(nested, "response_txn"), "responses")) {
                add_found(ret, response);
            }
        }
    }
    return 0;
}

int site_heed_stored_marks(struct site *s, struct rpc *rpc, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf marks = {0};
    const int r =
        s->without_keys.n > 0 && s->faults.len == 0 ? secret_marks_read(rpc, &marks, reterr) : 0;

    return marks.len > 0 ? site_infer_keys(s, strbuf_bytes(&marks), reterr) : r;
}

int values_read(struct rpc *rpc, const struct tree *keys, struct tree *ret, struct err *reterr)
{
    const int r = read_keys(rpc, keys, true, ret, reterr);

    (void)tree_sort(ret);
    return r;
}

int values_read_permitted(struct rpc *rpc, const struct tree *keys, struct tree *ret,
    struct tree *ret_denied, struct err *reterr)
{
    int r = read_keys(rpc, keys, false, ret, reterr);

    for (size_t i = 0; r == V3_REFUSED && i < keys->n; i++) {
        const struct tree single = {.entries = &keys->entries[i], .n = 1};
        const int outcome = read_keys(rpc, &single, false, ret, reterr);

        if (outcome == V3_REFUSED) {
            tree_add(ret_denied, keys->entries[i]);
        } else if (outcome != 0) {
            r = outcome;
        }
    }
    (void)tree_sort(ret);
    (void)tree_sort(ret_denied);
    if (r == V3_REFUSED) {
        err_clear(reterr);
        return 0;
    }
    return r;
}
