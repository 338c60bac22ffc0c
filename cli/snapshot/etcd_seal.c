/* Any key of etcd is open to users with a wide range, such as a monitor that reads _decree/. Only
 * root can read a role that no user has, but etcd logs a slow grant in full. So the secret key is
 * the XOR of two random halves. One is the value of HALF_KEY, of which etcd logs only the size. The
 * other ends the range of a permission of the role VERSIONS_SEAL_USER.
 *
 * Two commands may each add a key at the same moment. All keys open, and the first key seals. */
#include "etcd_seal.h"

#include <openssl/rand.h>

#include "grant.h"
#include "seal.h"
#include "version_keys.h"

#define RANGE_START SITE_VERSIONS "seal/" /* no such keys exist */
#define HALF_KEY SITE_VERSIONS "seal-half"

static void make_half(uint8_t ret[SEAL_KEY_BYTES])
{
    if (RAND_bytes(ret, SEAL_KEY_BYTES) != 1) {
        decree_fatal("this system gives no random numbers");
    }
}

/* Returns whether the store has it. */
static bool read_stored_half(struct grant *g, uint8_t ret[SEAL_KEY_BYTES])
{
    json_auto_t *reply = NULL;
    _cleanup_free_ char *memory = NULL;
    struct bytes value;

    (void)grant_call(g, "/kv/range", grant_keys(GRANT_KEY, HALF_KEY, ""), 0, &reply);
    value = v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &memory);
    if (value.len != SEAL_KEY_BYTES) {
        return false;
    }
    memcpy(ret, value.data, SEAL_KEY_BYTES);
    return true;
}

/* The half of another command may come first. */
static void add_stored_half(struct grant *g, uint8_t ret[SEAL_KEY_BYTES])
{
    json_auto_t *key = v3_from_bytes(BYTES_LITERAL(HALF_KEY));
    json_t *is_absent, *put;

    make_half(ret);
    is_absent = json_pack("{s:O, s:s, s:i}", "key", key, "target", "CREATE", "create_revision", 0);
    put = json_pack("{s:{s:O, s:o}}", "request_put", "key", key, "value",
        v3_from_bytes(bytes_make(ret, SEAL_KEY_BYTES)));
    (void)grant_call(
        g, "/kv/txn", json_pack("{s:[o], s:[o]}", "compare", is_absent, "success", put), 0, NULL);
    if (!read_stored_half(g, ret) && g->outcome == 0) {
        g->outcome = err_set(&g->err, V3_REFUSED,
            "the key for old secrets is damaged. To make a new one, run: decree del " HALF_KEY);
    }
}

static bool join_halves(const uint8_t *stored, const uint8_t *granted, struct seal_keys *ret)
{
    uint8_t secret[SEAL_KEY_BYTES];

    for (size_t i = 0; i < SEAL_KEY_BYTES; i++) {
        secret[i] = stored[i] ^ granted[i];
    }
    return seal_keys_from(secret, ret);
}

static bool keys_of(const json_t *permission, const uint8_t *stored, struct seal_keys *ret)
{
    _cleanup_free_ char *memory = NULL;
    const struct bytes end = v3_bytes(permission, "range_end", &memory);

    return end.len == strlen(RANGE_START) + SEAL_KEY_BYTES &&
        join_halves(stored, end.data + strlen(RANGE_START), ret);
}

static bool find_keys(const json_t *role, const uint8_t *stored, struct seal_keys *ret)
{
    v3_for_each (permission, json_object_get(role, "perm")) {
        if (keys_of(permission, stored, ret)) {
            return true;
        }
    }
    return false;
}

static void add_keys(struct grant *g, const uint8_t *stored, struct seal_keys *ret)
{
    _cleanup_strbuf_ struct strbuf end = {0};
    uint8_t granted[SEAL_KEY_BYTES];

    make_half(granted);
    if (!join_halves(stored, granted, ret)) {
        decree_fatal("OpenSSL makes no key for old secrets");
    }
    strbuf_append_str(&end, RANGE_START);
    strbuf_append(&end, granted, sizeof(granted));
    (void)grant_call(g, "/auth/role/grant",
        json_pack("{s:s, s:o}", "name", g->role, "perm",
            v3_keys(BYTES_LITERAL(RANGE_START), strbuf_bytes(&end))),
        0, NULL);
}

int etcd_seal_key(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    _cleanup_grant_ struct grant g = {.rpc = rpc};
    uint8_t stored[SEAL_KEY_BYTES];
    struct seal_keys keys;

    grant_role(&g, VERSIONS_SEAL_USER);
    if (!read_stored_half(&g, stored)) {
        add_stored_half(&g, stored);
    }
    if (!find_keys(g.present, stored, &keys)) {
        add_keys(&g, stored, &keys);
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
    uint8_t stored[SEAL_KEY_BYTES];
    struct seal_keys keys;

    *ret = json_pack("{s:o}", "opened", opened);
    if (!read_stored_half(&g, stored)) {
        return grant_outcome(&g, reterr);
    }
    (void)grant_call(&g, "/auth/role/get", json_pack("{s:s}", "role", VERSIONS_SEAL_USER),
        DECREE_EROLE_NOT_FOUND, &role);
    v3_for_each (permission, json_object_get(role, "perm")) {
        if (!keys_of(permission, stored, &keys)) {
            continue;
        }
        v3_for_each (request, requests) {
            open_all(&keys, request, opened);
        }
    }
    return grant_outcome(&g, reterr);
}
