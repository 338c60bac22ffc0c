/* Calls with passwords, besides the question who makes a call:
 *
 *     UserAdd, UserChangePassword     HASHING --the hash takes the password's place--> as any call
 *     Authenticate   CALLING --changes made before are known here--> HASHING (compares)
 *                       --right, the cluster has a secret--> token
 *                       --right, no secret yet--> CALLING (makes it) --> token
 *
 * Passwords stay in this process: an entry of the log has only the hash. */
#include "login.h"

#include <sys/random.h>

#include "api_impl.h"
#include "clock.h"
#include "conn_tls.h"
#include "encode.h"
#include "rpc.pb-c.h"
#include "rpc_impl.h"
#include "token.h"

enum { SECRET_BYTES = 32 };

static struct auth *auth_of(const struct exchange *ex)
{
    return store_auth(ex->api->store);
}

/* ---- who makes a call ---- */

void login_take_token(struct exchange *ex, struct bytes value)
{
    struct bytes bearer = BYTES_LITERAL("Bearer ");

    if (value.len >= bearer.len &&
        strncasecmp((const char *)value.data, (const char *)bearer.data, bearer.len) == 0) {
        value = bytes_make(value.data + bearer.len, value.len - bearer.len);
    }
    if (ex->token.len != 0 && !bytes_eq(ex->token, value)) {
        value = BYTES_LITERAL("two"); /* no valid token: nobody can tell which user is meant */
    }
    ex->token = arena_copy(&ex->arena, value);
}

/* A token that is used goes on being valid, as etcd's tokens do: some clients log in only once.
 * The connection has a note of its own, which no flood of other tokens can push out. */
static bool is_in_use(struct conn *c, struct bytes token, uint64_t end_s)
{
    uint64_t now = clock_wall_s(), ttl = c->api->options.token_ttl_s;
    bool is_same = c->token != NULL && bytes_eq(bytes_str(c->token), token);
    uint64_t used_s = is_same ? c->token_used_s : 0;

    if (now >= end_s && now >= used_s + ttl &&
        now >= token_uses_last_s(&c->api->token_uses, token) + ttl) {
        return false;
    }
    if (used_s != now && !c->api->options.has_fixed_ttl) {
        token_uses_note(&c->api->token_uses, token, now);
    }
    if (!is_same) {
        free(c->token);
        c->token = xstrndup((const char *)token.data, token.len);
    }
    c->token_used_s = now;
    return true;
}

static int identify_by_token(struct exchange *ex)
{
    _cleanup_strbuf_ struct strbuf user = {0};
    uint64_t end_s;
    int err = token_read(auth_of(ex), ex->token, &user, &end_s);

    free(ex->user);
    ex->user = NULL;
    if (err < 0 || !is_in_use(ex->conn, ex->token, end_s)) {
        return DECREE_EINVALID_TOKEN;
    }
    ex->user = xstrdup(strbuf_cstr(&user));
    return 0;
}

int login_identify(struct exchange *ex, struct requester *ret)
{
    int err = 0;

    *ret = (struct requester){.user = ex->conn->user}; /* the journal always wants a name */
    if (!auth_is_enabled(auth_of(ex))) {
        return 0;
    }
    if (ex->token.len != 0) {
        err = identify_by_token(ex);
    }
    if (err == 0 && ex->user == NULL && ex->conn->tls != NULL &&
        conn_tls_is_revoked(ex->conn->tls)) {
        return DECREE_ECERT_REVOKED;
    }
    if (ex->user != NULL || (ex->conn->tls != NULL && ex->api->options.ignores_common_names)) {
        ret->user = ex->user;
    }
    ret->auth_revision = auth_revision(auth_of(ex));
    return err < 0 ? err : ex->login_error;
}

void login_keep(struct exchange *ex)
{
    struct requester by;

    ex->login_error = login_identify(ex, &by);
    ex->token = (struct bytes){0};
}

bool login_prepare(struct exchange *ex)
{
    struct requester by;

    return login_identify(ex, &by) < 0 || by.user == NULL || auth_prepare(auth_of(ex), by.user);
}

int login_may_read(struct exchange *ex, struct bytes key, struct bytes range_end)
{
    struct requester by;
    int err = login_identify(ex, &by);

    if (err < 0 || !auth_is_enabled(auth_of(ex))) {
        return err;
    }
    return by.user == NULL ? DECREE_EUSER_EMPTY
                           : auth_check_keys(auth_of(ex), by.user, AUTH_READ, key, range_end);
}

int login_check(struct exchange *ex, enum store_right right)
{
    struct requester by;
    int err;

    if (right == RIGHT_NONE || right == RIGHT_RULE || !auth_is_enabled(auth_of(ex))) {
        return 0;
    }
    err = login_identify(ex, &by);
    if (err < 0 || by.user == NULL) {
        return err < 0 ? err : DECREE_EUSER_EMPTY;
    }
    return right == RIGHT_USER || auth_is_root(auth_of(ex), by.user) ? 0
                                                                     : DECREE_EPERMISSION_DENIED;
}

bool login_would_lock_root_out(const struct exchange *ex, const ProtobufCMessage *m)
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

void login_set_job(struct exchange *ex, struct password_job *job)
{
    budget_resize(
        ex->api->budgets, ex->conn->budget_id, BUDGET_PASSWORDS, ex->rpc.job != NULL, job != NULL);
    ex->rpc.job = job;
}

void login_release(struct exchange *ex)
{
    struct rpc *rpc = &ex->rpc;

    if (rpc->job != NULL) {
        password_cancel(rpc->job);
        login_set_job(ex, NULL);
    }
    if (rpc->request != NULL && rpc->method->kind == METHOD_PASSWORD) {
        char *password = *fields_of(rpc->request).password;

        explicit_bzero(password, strlen(password)); /* protobuf-c's default "" has no bytes */
        rpc->request = NULL;
    }
}

static void on_hashed(void *data, const char *hash)
{
    struct exchange *ex = data;
    struct fields f = fields_of(ex->rpc.request);
    struct bytes copy;

    login_set_job(ex, NULL);
    if (hash == NULL) {
        rpc_end(ex, GRPC_INTERNAL, "the password could not be hashed");
        return;
    }
    copy = arena_copy(&ex->arena, bytes_str(hash));
    if (copy.data == NULL) {
        rpc_fail(ex, DECREE_ETOO_LARGE);
        return;
    }
    *f.hash = (char *)(uintptr_t)copy.data;
    rpc_call_store(ex, ex->rpc.request, &ex->arena, ex->rpc.call_bytes);
}

static void set_password(struct exchange *ex)
{
    struct rpc *rpc = &ex->rpc;
    struct fields f = fields_of(rpc->request);
    int err = login_check(
        ex, RIGHT_ROOT); /* the store asks again; strangers shall not keep workers busy */

    *f.hash = (char *)(uintptr_t) ""; /* only this member makes hashes, as in etcd */
    if (err < 0) {
        rpc_fail(ex, err);
    } else if (f.no_password || (*f.password)[0] == '\0') {
        /* A user with an empty password has none, and cannot log in with it. */
        rpc_call_store(ex, rpc->request, &ex->arena, rpc->call_bytes);
    } else if (strlen(*f.password) > PASSWORD_BYTES_MAX) {
        rpc_end(ex, GRPC_INVALID_ARGUMENT,
            "a password has at most 72 bytes: bcrypt ignores everything behind");
    } else if (strlen(*f.password) < ex->api->options.password_bytes_min) {
        _cleanup_free_ char *text = xasprintf(
            "the password is too short: choose at least %zu bytes (--password-min-length)",
            ex->api->options.password_bytes_min);

        rpc_end(ex, GRPC_INVALID_ARGUMENT, text);
    } else {
        rpc_set_state(ex, RPC_HASHING);
        login_set_job(ex, password_hash(&ex->api->passwords, *f.password, on_hashed, ex));
    }
}

/* ---- Authenticate ---- */

static void send_token(struct exchange *ex)
{
    const char *name = fields_of(ex->rpc.request).name;
    struct store_header header = store_header(ex->api->store);
    _cleanup_strbuf_ struct strbuf token = {0};
    struct pbw w;

    token_make(auth_of(ex), name, clock_wall_s() + ex->api->options.token_ttl_s, &token);
    pbw_init(&w, token.len + 64);
    pbw_bytes(&w, 2, strbuf_bytes(&token));
    encode_header(&w, &header);
    rpc_send(ex, &w);
}

static void compare(struct exchange *ex);

/* After the read of the users, and after the write of the secret. */
static void on_stored(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = container_of(call, struct exchange, rpc.call);

    rpc_set_state(ex, RPC_REPLYING);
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
    ex->rpc.call = (struct store_call){.kind = STORE_AUTH,
        .auth = {.action = AUTH_SET_SECRET, .secret = bytes_make(secret, SECRET_BYTES)},
        .by = {.user = fields_of(ex->rpc.request).name,
            .auth_revision = auth_revision(auth_of(ex))},
        .cb = on_stored};
    rpc_set_state(ex, RPC_CALLING);
    store_submit(ex->api->store, &ex->rpc.call);
}

static struct guess guess_of(const struct exchange *ex, const char *name)
{
    return (struct guess){.address = budget_owner(ex->api->budgets, ex->conn->budget_id),
        .user = name,
        .now_s = (uint32_t)(uv_now(ex->api->loop) / 1000)};
}

void login_resume_slow(struct deadline *d)
{
    struct api *api = container_of(d, struct api, slow_login);

    if (passwords_release(&api->passwords)) {
        deadline_set(&api->deadlines, d, GUESS_PAUSE_MS);
    }
}

/* hash: what the password was compared with, if it is right. */
static void on_compared(void *data, const char *hash)
{
    struct exchange *ex = data;
    const struct auth_user *u = auth_find_user(auth_of(ex), fields_of(ex->rpc.request).name);

    login_compared(ex, fields_of(ex->rpc.request).name, hash != NULL);
    if (hash == NULL) {
        rpc_fail(ex, DECREE_EAUTH_FAILED);
    } else if (u == NULL || strcmp(u->hash, hash) != 0) {
        rpc_set_state(ex, RPC_REPLYING);
        compare(ex); /* the password has changed while the worker compared it */
    } else if (auth_secret(auth_of(ex)).len == 0) {
        make_secret(ex);
    } else {
        send_token(ex);
    }
}

void login_compare(struct exchange *ex, const char *name, const char *password, password_cb cb)
{
    const struct auth_user *u = auth_find_user(auth_of(ex), name);
    bool is_slow = guesses_are_many(&ex->api->guesses, guess_of(ex, name));

    if (is_slow && list_empty(&ex->api->slow_login.link)) {
        log_warn(
            "slows down logins after many wrong passwords: correct or block the client peer=%s",
            ex->conn->peer);
        deadline_set(&ex->api->deadlines, &ex->api->slow_login, GUESS_PAUSE_MS);
    }
    rpc_set_state(ex, RPC_HASHING);
    login_set_job(ex,
        password_compare(&ex->api->passwords, password, u != NULL ? u->hash : "", is_slow, cb, ex));
}

void login_compared(struct exchange *ex, const char *name, bool is_right)
{
    login_set_job(ex, NULL);
    if (!is_right) {
        guesses_add(&ex->api->guesses, guess_of(ex, name));
        log_info("refuses a login: wrong user or password peer=%s", ex->conn->peer);
    }
}

static void compare(struct exchange *ex)
{
    struct fields f = fields_of(ex->rpc.request);

    if (!auth_is_enabled(auth_of(ex))) {
        rpc_fail(ex, DECREE_EAUTH_NOT_ENABLED);
        return;
    }
    login_compare(ex, f.name, *f.password, on_compared);
}

void login_call(struct exchange *ex, ProtobufCMessage *m, size_t bytes)
{
    ex->rpc.request = m;
    ex->rpc.call_bytes = bytes;
    if (fields_of(m).hash != NULL) {
        set_password(ex);
        return;
    }
    if (!store_has_leader(ex->api->store) || store_is_learner(ex->api->store)) {
        /* An operator may need a login just now. A token from old users is valid only where the
         * users are as old. */
        rpc_set_state(ex, RPC_REPLYING);
        compare(ex);
        return;
    }
    /* A linearizable read: a user added at another member a moment ago can log in here. */
    ex->rpc.call = (struct store_call){.kind = STORE_AUTH_STATUS, .cb = on_stored};
    rpc_set_state(ex, RPC_CALLING);
    store_submit(ex->api->store, &ex->rpc.call);
}
