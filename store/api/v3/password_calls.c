/* Calls with passwords:
 *
 *     UserAdd, UserChangePassword     HASHING --the hash takes the password's place--> as any call
 *     Authenticate   CALLING --changes made before are known here--> HASHING (compares)
 *                       --right, the cluster has a secret--> token
 *                       --right, no secret yet--> CALLING (makes it) --> token
 *
 * Passwords stay in this process: an entry of the log has only the hash. */
#include "password_calls.h"

#include <sys/random.h>

#include "clock.h"
#include "encode.h"
#include "login.h"
#include "rpc.pb-c.h"
#include "rpc_impl.h"
#include "token.h"

enum { SECRET_BYTES = 32 };

static struct auth *auth_of(const struct exchange *ex)
{
    return store_auth(api_store(ex));
}

bool password_call_would_lock_root_out(const struct exchange *ex, const ProtobufCMessage *m)
{
    const struct auth_user *root;

    if (m->descriptor != &etcdserverpb__auth_enable_request__descriptor ||
        !((const Etcdserverpb__AuthEnableRequest *)m)->needs_root_password ||
        auth_is_enabled(auth_of(ex))) {
        return false;
    }
    root = auth_find_user(auth_of(ex), AUTH_ROOT);
    return root == NULL || root->hash[0] == '\0';
}

/* ---- new passwords ---- */

/* The fields of a request with a password. */
struct fields {
    char **password, **hash; /* hash: NULL in Authenticate */
    const char *name;
    bool no_password;
};

static struct fields fields_of(ProtobufCMessage *m)
{
    if (m->descriptor == &etcdserverpb__auth_user_add_request__descriptor) {
        Etcdserverpb__AuthUserAddRequest *r = (Etcdserverpb__AuthUserAddRequest *)m;

        return (struct fields){.password = &r->password,
            .hash = &r->hashedpassword,
            .name = r->name,
            .no_password = r->options != NULL && r->options->no_password};
    }
    if (m->descriptor == &etcdserverpb__auth_user_change_password_request__descriptor) {
        Etcdserverpb__AuthUserChangePasswordRequest *r =
            (Etcdserverpb__AuthUserChangePasswordRequest *)m;

        return (struct fields){
            .password = &r->password, .hash = &r->hashedpassword, .name = r->name};
    }
    decree_assert(m->descriptor == &etcdserverpb__authenticate_request__descriptor);
    return (struct fields){.password = &((Etcdserverpb__AuthenticateRequest *)m)->password,
        .name = ((Etcdserverpb__AuthenticateRequest *)m)->name};
}

void password_call_release(struct exchange *ex)
{
    struct rpc *rpc = rpc_of(ex);

    login_release(ex);
    if (rpc->request != NULL && rpc->method->kind == METHOD_PASSWORD) {
        char *password = *fields_of(rpc->request).password;

        explicit_bzero(password, strlen(password)); /* protobuf-c's default "" has no bytes */
        rpc->request = NULL;
    }
}

static void on_hashed(void *data, const char *hash)
{
    struct exchange *ex = data;
    struct fields f = fields_of(rpc_of(ex)->request);
    struct bytes copy;

    login_hashed(ex);
    if (hash == NULL) {
        rpc_end(ex, GRPC_INTERNAL, "the password could not be hashed");
        return;
    }
    copy = arena_copy(&ex->arena, bytes_str(hash));
    if (copy.data == NULL) {
        rpc_fail(ex, DECREE_ETOO_LARGE);
        return;
    }
    *f.hash = (char *)copy.data;
    rpc_call_store(ex, rpc_of(ex)->request, &ex->arena, ex->intake.call_bytes);
}

static void set_password(struct exchange *ex)
{
    struct rpc *rpc = rpc_of(ex);
    struct fields f = fields_of(rpc->request);
    int err = login_check(
        ex, RIGHT_ROOT); /* the store asks again; strangers shall not keep workers busy */

    *f.hash = (char *)""; /* only this member makes hashes, as in etcd */
    if (err < 0) {
        rpc_fail(ex, err);
    } else if (f.no_password || (*f.password)[0] == '\0') {
        /* A user with an empty password has none, and cannot log in with it. */
        rpc_call_store(ex, rpc->request, &ex->arena, ex->intake.call_bytes);
    } else if (strlen(*f.password) > PASSWORD_BYTES_MAX) {
        rpc_end(ex, GRPC_INVALID_ARGUMENT,
            "a password may have at most 72 bytes: bcrypt ignores everything behind");
    } else if (strlen(*f.password) < api_options(ex)->password_bytes_min) {
        _cleanup_free_ char *text = xasprintf(
            "the password is too short: choose at least %zu bytes (--password-min-length)",
            api_options(ex)->password_bytes_min);

        rpc_end(ex, GRPC_INVALID_ARGUMENT, text);
    } else {
        login_hash(ex, *f.password, on_hashed);
    }
}

/* ---- Authenticate ---- */

static void send_token(struct exchange *ex)
{
    const char *name = fields_of(rpc_of(ex)->request).name;
    struct store_header header = store_header(api_store(ex));
    _cleanup_strbuf_ struct strbuf token = {0};
    struct pbw w;

    token_make(auth_of(ex), name, clock_wall_s() + api_options(ex)->token_ttl_s, &token);
    pbw_init(&w, token.len + 64);
    pbw_bytes(&w, 2, strbuf_bytes(&token));
    encode_header(&w, &header);
    rpc_send(ex, &w);
}

static void compare(struct exchange *ex);

/* After the read of the users, and after the write of the secret. */
static void on_stored(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = rpc_exchange(call);

    intake_set_phase(ex, PHASE_REPLYING);
    if (status < 0 && status != DECREE_EAUTH_OLD_REVISION) {
        rpc_fail(ex, status);
    } else {
        compare(ex); /* the user may have changed meanwhile */
    }
}

/* The first login of the cluster, or the first after a backup was restored. */
static void make_secret(struct exchange *ex)
{
    uint8_t *secret = arena_alloc(&ex->arena, SECRET_BYTES);

    if (secret == NULL || getrandom(secret, SECRET_BYTES, 0) != SECRET_BYTES) {
        rpc_end(ex, GRPC_INTERNAL, "no random numbers for tokens");
        return;
    }
    rpc_of(ex)->call = (struct store_call){.kind = STORE_AUTH,
        .auth = {.action = AUTH_SET_SECRET, .secret = bytes_make(secret, SECRET_BYTES)},
        .by = {.user = fields_of(rpc_of(ex)->request).name,
            .auth_revision = auth_revision(auth_of(ex))},
        .cb = on_stored};
    api_call_submit(ex, &rpc_of(ex)->call);
}

/* hash: what the password was compared with, if it is right. */
static void on_compared(void *data, const char *hash)
{
    struct exchange *ex = data;
    const struct auth_user *u = auth_find_user(auth_of(ex), fields_of(rpc_of(ex)->request).name);

    login_compared(ex, fields_of(rpc_of(ex)->request).name, hash != NULL);
    if (hash == NULL) {
        rpc_fail(ex, DECREE_EAUTH_FAILED);
    } else if (u == NULL || strcmp(u->hash, hash) != 0) {
        intake_set_phase(ex, PHASE_REPLYING);
        compare(ex); /* the password has changed while the worker compared it */
    } else if (auth_secret(auth_of(ex)).len == 0) {
        make_secret(ex);
    } else {
        send_token(ex);
    }
}

static void compare(struct exchange *ex)
{
    struct fields f = fields_of(rpc_of(ex)->request);

    if (!auth_is_enabled(auth_of(ex))) {
        rpc_fail(ex, DECREE_EAUTH_NOT_ENABLED);
        return;
    }
    login_compare(ex, f.name, *f.password, on_compared);
}

void password_call(struct exchange *ex, ProtobufCMessage *m, size_t bytes)
{
    rpc_of(ex)->request = m;
    ex->intake.call_bytes = bytes;
    if (fields_of(m).hash != NULL) {
        set_password(ex);
        return;
    }
    ex->login.claimed_user = fields_of(m).name;
    if (!store_has_leader(api_store(ex)) || store_is_learner(api_store(ex))) {
        /* An operator may need a login just now. A token from old users is valid only where the
         * users are as old. */
        intake_set_phase(ex, PHASE_REPLYING);
        compare(ex);
        return;
    }
    /* A linearizable read: a user added at another member a moment ago can log in here. */
    rpc_of(ex)->call = (struct store_call){.kind = STORE_AUTH_STATUS, .cb = on_stored};
    api_call_submit(ex, &rpc_of(ex)->call);
}
