/* The scopes let most writes pass. For any other write, the current version decides, since a write
 * may restore a signed value or delete a stray key. If the user may not read the version, the
 * scopes decide alone. */
#include "ignored_write.h"

#include "commands.h"
#include "signed_scopes.h"
#include "site_derived.h"
#include "site_lists.h"
#include "table.h"
#include "versions.h"

static bool is_free(const struct signed_scopes *scopes, const struct tree_entry *write)
{
    const enum key_rule rule = signed_scopes_rule(scopes, write->key);

    if (rule == KEY_IS_LIVE) {
        return write->is_deleted || value_list_is_plain(write->key, write->value);
    }
    return rule == KEY_IS_FREE;
}

static void add_unless_free(
    const struct signed_scopes *scopes, enum write_kind kind, const json_t *pair, struct tree *ret)
{
    _cleanup_free_ char *key = NULL, *value = NULL;
    const struct tree_entry write = {.key = v3_bytes(pair, "key", &key),
        .value = v3_bytes(pair, "value", &value),
        .is_deleted = kind == WRITE_DELETE};

    if (!is_free(scopes, &write)) {
        tree_add(ret, write);
    } else if (signed_scopes_is_mixed(scopes, write.key)) {
        _cleanup_free_ char *name = text_escaped(write.key);

        text_printf(stderr,
            "warning: %s is live only in some services. The site is signed, so the other services "
            "ignore this change\n",
            name);
    }
}

static int list_doubtful(struct rpc *rpc, struct bytes text, enum write_kind kind,
    const json_t *request, struct tree *ret, struct err *reterr)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct signed_scopes scopes = signed_scopes_parse(&memory, text);
    json_t *end = json_object_get(request, "range_end");
    json_auto_t *reply = NULL;
    int r;

    if (end == NULL) {
        add_unless_free(&scopes, kind, request, ret);
        return 0;
    }
    r = rpc_call(rpc, V3_READ, "/kv/range",
        json_pack("{s:O, s:O, s:b}", "key", json_object_get(request, "key"), "range_end", end,
            "keys_only", true),
        &reply, reterr);
    v3_for_each (pair, json_object_get(reply, "kvs")) {
        add_unless_free(&scopes, kind, pair, ret);
    }
    return r == V3_REFUSED ? 0 : r;
}

static bool agrees_with_site(
    const struct site *site, const struct sealed *sealed, const struct tree_entry *write)
{
    const struct tree_entry *secret = tree_find(&sealed->secrets.values, write->key);
    const struct tree_entry *value = tree_find(&site->values, write->key);

    if (write->is_deleted) {
        return secret == NULL && value == NULL && !site_is_derived(write->key);
    }
    if (secret != NULL) {
        return value_list_has_secret(secret->value, value_list_prehash(write->key, write->value));
    }
    return value != NULL && bytes_eq(value->value, write->value);
}

static int refuse(const struct signed_scopes *scopes, struct bytes key, struct err *reterr)
{
    _cleanup_free_ char *name = text_escaped(key);
    const char *remedy = signed_scopes_rule(scopes, key) == KEY_IS_LIVE
        ? "The name and the value of a live key may have only letters, digits and ._:-[]"
        : "Change it in the site and run decree apply, for a secret with --secrets.";

    if (site_is_derived(key)) {
        return err_set(reterr, CMD_SAID_NO,
            "the site is signed, and decree apply derives %s from it. Nothing is written.\n"
            "Change the site and apply it. To write the key anyway, add --force",
            name);
    }
    return err_set(reterr, CMD_SAID_NO,
        "the site is signed, so pinned hosts would ignore this change of %s. Nothing is "
        "written.\n%s\n"
        "To let programs write any value, apply this line in " SITE_CONF_FILE ": unsigned = %s\n"
        "To write it for other readers only, add --force",
        name, remedy, (const char *)layered_key_parse(bytes_str(name)).setting.data);
}

/* A command of 0.5.0 leaves SIGNED_SCOPES behind, so the scopes of the version count. */
static int check_with_site(const struct site *site, const struct tree *writes, struct err *reterr)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_sealed_ struct sealed sealed = sealed_read(site, (struct digest){0});
    const struct signed_scopes scopes = signed_scopes_of(&memory, site);

    if (tree_find(&site->files, BYTES_LITERAL(SITE_SEALED_FILE)) == NULL) {
        return 0;
    }
    for (size_t i = writes->n; i-- > 0;) { /* derived keys come first, and mean little to a user */
        const struct tree_entry *write = &writes->entries[i];

        if (!is_free(&scopes, write) && !agrees_with_site(site, &sealed, write)) {
            return refuse(&scopes, write->key, reterr);
        }
    }
    return 0;
}

int ignored_write_check(struct rpc *rpc, struct bytes scopes, enum write_kind kind,
    const json_t *request, struct err *reterr)
{
    _cleanup_versions_ struct versions versions = {0};
    _cleanup_tree_ struct tree writes = {0};
    _cleanup_site_ struct site site = {0};
    int r = list_doubtful(rpc, scopes, kind, request, &writes, reterr);

    if (r != 0 || writes.n == 0) {
        return r;
    }
    r = versions_read(rpc, &versions, reterr);
    if (r == V3_REFUSED) {
        const struct signed_scopes parsed = signed_scopes_parse(&versions.memory, scopes);

        return refuse(&parsed, writes.entries[0].key, reterr);
    }
    if (r != 0) {
        return r;
    }
    r = versions_load(rpc, versions.all, NULL, &site, reterr);
    if (r != 0) {
        return r;
    }
    return check_with_site(&site, &writes, reterr);
}
