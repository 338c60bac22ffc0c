/* The user of a v2 request is that of its Basic authentication, or else that of v3 (login.h). A
 * request without a known user has the rights of the role `guest`.
 *
 * The txn of a request touches markers and parents, on which its user has no rights. So the rights
 * on the path are checked here, and the store only makes sure that they have not changed since
 * (requester.is_checked).
 *
 * Basic authentication sends the password with each request. bcrypt runs once for a connection,
 * which then keeps a proof: a digest of the header and the user's hash. A new password voids it. */
#include <openssl/crypto.h>
#include <openssl/sha.h>

#include "base64.h"
#include "login.h"
#include "v2_impl.h"

#define BASIC "Basic "

static struct auth *auth_of(const struct v2_request *r)
{
    return store_auth(api_store(r->ex));
}

/* Sets ex->login.user, and returns the password, which lies in `plain`. NULL: the header is wrong.
 */
static const char *read_basic(struct exchange *ex, struct strbuf *plain)
{
    const char *text, *colon;

    if (base64_decode(plain, bytes_skip(ex->login.token, strlen(BASIC))) < 0) {
        return NULL;
    }
    text = strbuf_cstr(plain);
    colon = strchr(text, ':');
    if (colon == NULL || strlen(text) != plain->len) {
        return NULL;
    }
    if (ex->login.user == NULL) {
        ex->login.user = xstrndup(text, (size_t)(colon - text));
    }
    return colon + 1;
}

static void make_proof(
    const struct exchange *ex, const char *hash, uint8_t ret[PASSWORD_PROOF_BYTES])
{
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_append(&text, hash, strlen(hash) + 1);
    strbuf_append_bytes(&text, ex->login.token);
    (void)SHA256(text.data, text.len, ret);
    strbuf_wipe(&text);
}

static int identify_basic(struct v2_request *r)
{
    _cleanup_strbuf_ struct strbuf plain = {0};
    bool is_wrong = read_basic(r->ex, &plain) == NULL;
    uint8_t proof[PASSWORD_PROOF_BYTES];
    const struct auth_user *u;

    strbuf_wipe(&plain);
    if (is_wrong) {
        return DECREE_EAUTH_FAILED;
    }
    u = auth_find_user(auth_of(r), r->ex->login.user);
    make_proof(r->ex, u != NULL ? u->hash : "", proof);
    if (CRYPTO_memcmp(proof, r->proof, sizeof(proof)) != 0 &&
        CRYPTO_memcmp(proof, r->ex->conn->login.password_proof, sizeof(proof)) != 0) {
        return V2_LOGIN_NEEDED;
    }
    memcpy(r->proof, proof, sizeof(proof)); /* other users may share the connection */
    r->by =
        (struct requester){.user = r->ex->login.user, .auth_revision = auth_revision(auth_of(r))};
    return 0;
}

int v2_identify(struct v2_request *r)
{
    struct bytes token = r->ex->login.token;
    bool is_enabled = auth_is_enabled(auth_of(r));
    int err;

    if (is_enabled && token.len >= strlen(BASIC) &&
        strncasecmp((const char *)token.data, BASIC, strlen(BASIC)) == 0) {
        return identify_basic(r);
    }
    err = login_identify(r->ex, &r->by);
    r->is_guest =
        is_enabled && (r->by.user == NULL || auth_find_user(auth_of(r), r->by.user) == NULL);
    if (r->is_guest) {
        r->by.user = "(" V2_GUEST ")";
    }
    return err;
}

static void on_compared(void *data, const char *hash)
{
    struct exchange *ex = data;

    login_compared(ex, ex->login.user, hash != NULL);
    intake_set_phase(ex, PHASE_REPLYING);
    if (hash == NULL) {
        v2_fail(v2_request_of(ex), DECREE_EAUTH_FAILED);
        return;
    }
    make_proof(ex, hash, ex->conn->login.password_proof);
    v2_request_of(ex)->give_up_ms =
        uv_now(ex->server->loop) + V2_ATTEMPTS_MS; /* a login may be slowed down */
    v2_begin(v2_request_of(ex));
}

static void compare(struct v2_request *r, const struct store_reply *reply _unused_)
{
    _cleanup_strbuf_ struct strbuf plain = {0};
    const char *password = read_basic(r->ex, &plain);

    login_compare(r->ex, r->ex->login.user, password, on_compared);
    strbuf_wipe(&plain);
}

static void catch_up(struct v2_request *r, v2_step next)
{
    r->has_caught_up = true;
    r->by = (struct requester){0};
    v2_call(r, &(struct store_call){.kind = STORE_AUTH_STATUS}, false, next);
}

static bool can_catch_up(const struct v2_request *r)
{
    struct store *store = api_store(r->ex);

    return !r->has_caught_up && store_has_leader(store) && !store_is_learner(store);
}

void v2_login(struct v2_request *r)
{
    if (can_catch_up(r)) {
        catch_up(r, compare);
    } else {
        compare(r, NULL);
    }
}

static void on_caught_up(struct v2_request *r, const struct store_reply *reply _unused_)
{
    v2_begin(r);
}

void v2_catch_up(struct v2_request *r)
{
    catch_up(r, on_caught_up);
}

void v2_deny(struct v2_request *r, int code)
{
    if (can_catch_up(r)) {
        v2_catch_up(r);
    } else {
        v2_fail(r, code);
    }
}

void v2_check_guests(struct v2 *v2)
{
    const struct auth *a = store_auth(v2->env->store);

    if (!v2->env->options.enable_v2 ||
        v2->has_guests == (auth_is_enabled(a) && auth_find_role(a, V2_GUEST) != NULL)) {
        return;
    }
    v2->has_guests = !v2->has_guests;
    if (v2->has_guests) {
        log_warn("v2 clients without a login have the rights of the role guest, as in etcd: see "
                 "them with `decree role get guest`, end them with `decree role delete guest`");
    } else if (auth_is_enabled(a)) {
        log_info("the role guest is gone: v2 clients need a login");
    }
}

bool v2_has_right(const struct v2_request *r, enum store_right right)
{
    const struct auth *a = auth_of(r);

    if (!auth_is_enabled(a) || right == RIGHT_NONE || right == RIGHT_RULE) {
        return true;
    }
    if (r->is_guest) {
        return right == RIGHT_USER && auth_find_role(a, V2_GUEST) != NULL;
    }
    return right == RIGHT_USER ? auth_find_user(a, r->by.user) != NULL
                               : auth_is_root(a, r->by.user);
}

bool v2_prepare_rights(const struct v2_request *r)
{
    return r->is_guest ? auth_prepare_role(auth_of(r), V2_GUEST)
                       : auth_prepare(auth_of(r), r->by.user);
}

static bool find_rights_on(
    const struct v2_request *r, struct bytes key, struct bytes range_end, unsigned *ret)
{
    *ret = 0;
    for (unsigned right = AUTH_READ; right <= AUTH_WRITE; right <<= 1) {
        int err = r->is_guest ? auth_check_role(auth_of(r), V2_GUEST, right, key, range_end)
                              : auth_check_keys(auth_of(r), r->by.user, right, key, range_end);

        if (err == AUTH_LATER) {
            return false;
        }
        *ret |= err == 0 ? right : 0;
    }
    return true;
}

bool v2_find_rights(struct v2_request *r, struct bytes path)
{
    _cleanup_arena_ struct arena arena = {0};
    struct range_request below;

    r->on_key = r->on_tree = AUTH_READ | AUTH_WRITE;
    if (!auth_is_enabled(auth_of(r))) {
        return true;
    }
    below = v2_below(&arena, "", path);
    return find_rights_on(r, path.len != 0 ? path : below.key, (struct bytes){0}, &r->on_key) &&
        find_rights_on(r, below.key, below.range_end, &r->on_tree);
}
