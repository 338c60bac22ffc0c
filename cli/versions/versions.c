/* Versions are ordinary keys, so they outlast compaction and are part of each backup. */
#include "versions.h"

#include <inttypes.h>

#include "commands.h"
#include "piece_keys.h"
#include "site_pack.h"
#include "tree_pack.h"
#include "tree_store.h"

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
        "versions: decree del --prefix " SITE_VERSIONS "; decree del --prefix " SITE_HISTORY);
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

json_t *versions_parts_request(const struct version_record *record)
{
    _cleanup_free_ char *prefix = xasprintf(VERSIONS_PARTS "%s/", record->digest);

    return selection_keys((struct selection){prefix, true});
}

int versions_load_files(struct rpc *rpc, const struct version_record *record, const json_t *parts,
    const struct site *known, struct tree *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf packed = {0};
    _cleanup_tree_ struct tree lists = {0};
    int r = parts == NULL ? versions_read_packed(rpc, record, &packed, reterr) : 0;

    if (r != 0) {
        return r;
    }
    v3_for_each (kv, json_object_get(parts, "kvs")) {
        (void)v3_append_bytes(kv, "value", &packed);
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
    r = versions_load_files(rpc, record, NULL, known, &ret->files, reterr);
    if (r == 0) {
        r = site_parse(ret, reterr);
    }
    if (r != 0) {
        err_prefix(reterr, "version %" PRId64, record->number);
    }
    return r;
}
