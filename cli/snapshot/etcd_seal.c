/* Any key of etcd is open to users with a wide range, such as a monitor that reads _decree/. But
 * only root can read a role that no user has. So the secret key is part of a permission of the role
 * VERSIONS_SEAL_USER. It stands in the end of the range, since etcd 3.4 logs the start.
 *
 * Two commands may each add a key at the same moment. All keys open, and the first key seals. */
#include "etcd_seal.h"

#include "grant.h"
#include "seal.h"
#include "version_keys.h"

#define RANGE_START SITE_VERSIONS "seal/" /* no such keys exist */

static bool keys_of(const json_t *permission, struct seal_keys *ret)
{
    _cleanup_free_ char *memory = NULL;
    const struct bytes end = v3_bytes(permission, "range_end", &memory);

    return end.len == strlen(RANGE_START) + SEAL_KEY_BYTES &&
        seal_keys_from(end.data + strlen(RANGE_START), ret);
}

static bool find_keys(const json_t *role, struct seal_keys *ret)
{
    v3_for_each (permission, json_object_get(role, "perm")) {
        if (keys_of(permission, ret)) {
            return true;
        }
    }
    return false;
}

static void add_keys(struct grant *g, struct seal_keys *ret)
{
    _cleanup_strbuf_ struct strbuf end = {0};

    if (!seal_keys_make(ret)) {
        decree_fatal("this system gives no random numbers");
    }
    strbuf_append_str(&end, RANGE_START);
    strbuf_append(&end, ret->secret, sizeof(ret->secret));
    (void)grant_call(g, "/auth/role/grant",
        json_pack("{s:s, s:o}", "name", g->role, "perm",
            v3_keys(BYTES_LITERAL(RANGE_START), strbuf_bytes(&end))),
        0, NULL);
}

int etcd_seal_key(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    _cleanup_grant_ struct grant g = {.rpc = rpc};
    struct seal_keys keys;

    grant_role(&g, VERSIONS_SEAL_USER);
    if (!find_keys(g.present, &keys)) {
        add_keys(&g, &keys);
    }
    *ret = json_pack(
        "{s:o}", "public_key", v3_from_bytes(bytes_make(keys.public_key, SEAL_KEY_BYTES)));
    return grant_outcome(&g, reterr);
}

static void open_all(const struct seal_keys *keys, const json_t *request, json_t *opened)
{
    v3_for_each (item, json_object_get(request, "sealed")) {
        json_auto_t *field = json_pack("{s:O}", "sealed", item);
        _cleanup_free_ char *memory = NULL;
        _cleanup_strbuf_ struct strbuf message = {0};

        if (seal_open(keys, v3_bytes(field, "sealed", &memory), &message)) {
            json_array_append_new(opened, v3_from_bytes(strbuf_bytes(&message)));
        }
    }
}

int etcd_unseal(struct rpc *rpc, const json_t *requests, json_t **ret, struct err *reterr)
{
    _cleanup_grant_ struct grant g = {.rpc = rpc};
    json_auto_t *role = NULL;
    json_t *opened = json_array();
    struct seal_keys keys;

    *ret = json_pack("{s:o}", "opened", opened);
    (void)grant_call(&g, "/auth/role/get", json_pack("{s:s}", "role", VERSIONS_SEAL_USER),
        DECREE_EROLE_NOT_FOUND, &role);
    v3_for_each (permission, json_object_get(role, "perm")) {
        if (!keys_of(permission, &keys)) {
            continue;
        }
        v3_for_each (request, requests) {
            open_all(&keys, request, opened);
        }
    }
    return grant_outcome(&g, reterr);
}
