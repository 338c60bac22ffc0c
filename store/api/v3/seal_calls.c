/* A version keeps the values that it has replaced, and its command seals them. So they are useless
 * in any reply, log or export. A member opens
 * a value for root, and for a deployer who may read its key.
 *
 * The secret key derives from the password hash of VERSIONS_SEAL_USER, a user without roles. That
 * hash is random, all members and backups have it, and no call shows it. If root deletes the user,
 * nobody can open the kept values any more. */
#include <openssl/rand.h>

#include "auth_check.h"
#include "cert.h"
#include "intake.h"
#include "login.h"
#include "rpc_impl.h"
#include "seal.h"
#include "site.pb-c.h"
#include "site_calls.h"
#include "version_keys.h"

#define HASH_START "$2a$10$"

enum { HASH_DIGITS = 53, TRIES_MAX = 5 };

static bool find_keys(struct exchange *ex, struct seal_keys *ret)
{
    const struct auth_user *user = auth_find_user(store_auth(api_store(ex)), VERSIONS_SEAL_USER);

    if (user == NULL || user->hash[0] == '\0') {
        return false;
    }
    return seal_keys_from(cert_digest(bytes_str(user->hash)).data, ret);
}

/* ---- Unseal ---- */

static bool may_read(struct exchange *ex, struct bytes message)
{
    struct auth *auth = store_auth(api_store(ex));
    const struct bytes key = bytes_cut(&message, '\0');
    struct requester by;

    if (key.len == 0 || login_identify(ex, &by) < 0) {
        return false;
    }
    while (!auth_prepare(auth, by.user)) {}
    return auth_check_keys(auth, by.user, AUTH_READ, key, (struct bytes){0}) == 0;
}

static void unseal(struct exchange *ex, const Decreepb__UnsealRequest *request)
{
    struct seal_keys keys;
    const bool has_keys = find_keys(ex, &keys);
    struct pbw w;

    if (request->n_sealed > VERSIONS_UNSEAL_MAX) {
        rpc_fail(ex, DECREE_ETOO_MANY_OPS);
        return;
    }
    pbw_init(&w, 0);
    for (size_t i = request->n_sealed; i > 0 && has_keys; i--) {
        const ProtobufCBinaryData sealed = request->sealed[i - 1];
        _cleanup_strbuf_ struct strbuf message = {0};

        if (seal_open(&keys, bytes_make(sealed.data, sealed.len), &message) &&
            may_read(ex, strbuf_bytes(&message))) {
            pbw_bytes(&w, 1, strbuf_bytes(&message));
        }
    }
    rpc_send(ex, &w);
}

/* ---- SealKey ---- */

static bool send_key(struct exchange *ex)
{
    struct seal_keys keys;
    struct pbw w;

    if (!find_keys(ex, &keys)) {
        return false;
    }
    pbw_init(&w, 0);
    pbw_bytes(&w, 1, bytes_make(keys.public_key, sizeof(keys.public_key)));
    rpc_send(ex, &w);
    return true;
}

/* Another command may have been faster. */
static void on_added(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = rpc_exchange(call);

    intake_set_phase(ex, PHASE_REPLYING);
    if (status == DECREE_EAUTH_OLD_REVISION && ++rpc_of(ex)->tries < TRIES_MAX) {
        seal_call(ex, rpc_of(ex)->request);
    } else if (!send_key(ex)) {
        rpc_fail(ex, status < 0 ? status : DECREE_EUSER_NOT_FOUND);
    }
}

/* It looks like a hash of bcrypt, but no password is known for it. NULL after a failure. */
static const char *make_hash(struct arena *arena)
{
    static const char digits[] = "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    char text[sizeof(HASH_START) + HASH_DIGITS] = HASH_START;
    uint8_t random[HASH_DIGITS];

    if (RAND_bytes(random, sizeof(random)) != 1) {
        return NULL;
    }
    for (size_t i = 0; i < HASH_DIGITS; i++) {
        text[strlen(HASH_START) + i] = digits[random[i] % (sizeof(digits) - 1)];
    }
    return (const char *)arena_copy(arena, bytes_str(text)).data;
}

static void add_user(struct exchange *ex)
{
    const char *hash = make_hash(&ex->arena);

    if (hash == NULL) {
        rpc_end(ex, GRPC_INTERNAL, "there are no random bytes for a key");
        return;
    }
    rpc_of(ex)->call = (struct store_call){.kind = STORE_AUTH,
        .auth = {.action = AUTH_USER_ADD, .name = VERSIONS_SEAL_USER, .hash = hash},
        .cb = on_added};
    (void)login_identify(ex, &rpc_of(ex)->call.by);
    rpc_of(ex)->call.by.is_checked = true;
    api_call_submit(ex, &rpc_of(ex)->call);
}

/* ---- both ---- */

static void on_caught_up(
    struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = rpc_exchange(call);
    const ProtobufCMessage *request = rpc_of(ex)->request;

    intake_set_phase(ex, PHASE_REPLYING);
    if (status < 0) {
        rpc_fail(ex, status);
    } else if (!site_caller_deploys(ex)) {
        rpc_fail(ex, DECREE_EPERMISSION_DENIED);
    } else if (request->descriptor == &decreepb__unseal_request__descriptor) {
        unseal(ex, (const Decreepb__UnsealRequest *)request);
    } else if (!send_key(ex)) {
        add_user(ex);
    }
}

void seal_call(struct exchange *ex, ProtobufCMessage *request)
{
    rpc_of(ex)->request = request;
    rpc_of(ex)->call = (struct store_call){.kind = STORE_AUTH_STATUS, .cb = on_caught_up};
    api_call_submit(ex, &rpc_of(ex)->call);
}
