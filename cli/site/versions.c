/* Versions are ordinary keys, so they outlast compaction and are part of each backup. */
#include "versions.h"

#include <errno.h>
#include <inttypes.h>

#include "commands.h"
#include "request_limits.h"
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

int versions_find(const struct versions *v, const char *word, size_t back,
    const struct version_record **ret, struct err *reterr)
{
    int64_t number = v->n > 0 ? v->all[0].number - (int64_t)back : 0;

    if (word != NULL && number_parse(word, 10, &number) < 0) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is no number of a version; see decree site log", word);
    }
    *ret = versions_get(v, number);
    if (*ret != NULL) {
        return 0;
    }
    if (v->n == 0) {
        return err_set(reterr, CMD_SAID_NO, "the store has no site; decree apply DIR writes it");
    }
    if (word == NULL && number == 0) {
        return err_set(reterr, CMD_SAID_NO, "the site has no version before version 1");
    }
    return err_set(reterr, CMD_SAID_NO,
        "the store has no version %" PRId64 "; decree site log shows the last %d", number,
        VERSIONS_KEPT);
}

void version_list_secrets(const struct version_record *record, struct tree *ret)
{
    for (size_t i = 0; record != NULL && i < record->n_secrets; i++) {
        tree_add(ret, (struct tree_entry){.key = record->secrets[i].key});
    }
    (void)tree_sort(ret);
}

int versions_load(
    struct rpc *rpc, const struct version_record *record, struct site *ret, struct err *reterr)
{
    _cleanup_free_ char *prefix = NULL;
    _cleanup_tree_ struct tree parts = {0};
    _cleanup_strbuf_ struct strbuf packed = {0};
    int r;

    if (record == NULL) {
        return 0;
    }
    prefix = xasprintf(VERSIONS_PARTS "%s/", record->digest);
    r = tree_store_read(&parts, rpc, (struct selection){prefix, true}, 0, reterr);
    for (size_t i = 0; i < parts.n; i++) {
        strbuf_append_bytes(&packed, parts.entries[i].value);
    }
    if (r == 0 &&
        (strcmp(site_digest(strbuf_bytes(&packed)).text, record->digest) != 0 ||
            !tree_unpack(&ret->files, strbuf_bytes(&packed)))) {
        r = err_set(reterr, CMD_SAID_NO,
            "a part is missing, or a later release has written it. Upgrade decree, or forget all "
            "versions: decree del --prefix " SITE_VERSIONS);
    }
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

/* Key by key: a range around them may hold millions of keys, and need further rights. */
int values_read(struct rpc *rpc, const struct tree *keys, struct tree *ret, struct err *reterr)
{
    for (size_t i = 0; i < keys->n;) {
        json_auto_t *reply = NULL;
        json_auto_t *reads = json_array();
        int r;

        for (; i < keys->n && json_array_size(reads) < TXN_OPS_MAX; i++) {
            json_array_append_new(reads,
                json_pack(
                    "{s:{s:o}}", "request_range", "key", v3_from_bytes(keys->entries[i].key)));
        }
        r = rpc_call(rpc, V3_READ, "/kv/txn", json_pack("{s:O}", "success", reads), &reply, reterr);
        if (r == V3_REFUSED) {
            name_denied_key(rpc, reads, reterr);
        }
        if (r != 0) {
            err_prefix(reterr,
                "cannot read the values of the site (it needs permission to read and write their "
                "keys; see decree role grant-permission)");
            return r;
        }
        ret->revision = ret->revision != 0 ? ret->revision : v3_revision(reply);
        v3_for_each (response, json_object_get(reply, "responses")) {
            add_found(ret, response);
        }
    }
    (void)tree_sort(ret);
    return 0;
}

int part_put(struct rpc *rpc, const char *key, struct bytes value, struct err *reterr)
{
    int r = rpc_call(rpc, V3_READ, "/kv/txn",
        json_pack("{s:[o]}", "success", v3_put_operation(bytes_str(key), value, 0)), NULL, reterr);

    if (r == V3_REFUSED && strstr(reterr->text, err_text(DECREE_EPERMISSION_DENIED)) != NULL) {
        err_prefix(reterr, "only the roles root and " SITE_DEPLOY_ROLE " may write services");
    }
    return r;
}
