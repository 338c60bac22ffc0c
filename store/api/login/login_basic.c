/* Basic authentication sends the password with each request. bcrypt runs once for a connection,
 * which then keeps a proof: a digest of the header and the user's hash. A new password voids it. */
#include "login_basic.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include "base64.h"

#define BASIC "Basic "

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

static int identify_basic(struct exchange *ex, struct login_state *state, struct requester *ret)
{
    _cleanup_strbuf_ struct strbuf plain = {0};
    bool is_wrong = read_basic(ex, &plain) == NULL;
    uint8_t proof[PASSWORD_PROOF_BYTES];
    const struct auth_user *u;

    strbuf_wipe(&plain);
    if (is_wrong) {
        return DECREE_EAUTH_FAILED;
    }
    u = auth_find_user(store_auth(api_store(ex)), ex->login.user);
    make_proof(ex, u != NULL ? u->hash : "", proof);
    if (CRYPTO_memcmp(proof, state->proof, sizeof(proof)) != 0 &&
        CRYPTO_memcmp(proof, ex->conn->login.password_proof, sizeof(proof)) != 0) {
        return LOGIN_PASSWORD_NEEDED;
    }
    memcpy(state->proof, proof, sizeof(proof)); /* other users may share the connection */
    *ret = (struct requester){
        .user = ex->login.user, .auth_revision = auth_revision(store_auth(api_store(ex)))};
    return 0;
}

int login_identify_any(struct exchange *ex, struct login_state *state, struct requester *ret)
{
    struct bytes token = ex->login.token;
    bool is_enabled = auth_is_enabled(store_auth(api_store(ex)));
    int err;

    if (is_enabled && token.len >= strlen(BASIC) &&
        strncasecmp((const char *)token.data, BASIC, strlen(BASIC)) == 0) {
        return identify_basic(ex, state, ret);
    }
    err = login_identify(ex, ret);
    state->is_guest = is_enabled &&
        (ret->user == NULL || auth_find_user(store_auth(api_store(ex)), ret->user) == NULL);
    if (state->is_guest) {
        ret->user = "(" LOGIN_GUEST ")";
    }
    return err;
}

void login_basic_compare(struct exchange *ex, password_cb cb)
{
    _cleanup_strbuf_ struct strbuf plain = {0};
    const char *password = read_basic(ex, &plain);

    login_compare(ex, ex->login.user, password, cb);
    strbuf_wipe(&plain);
}

bool login_basic_compared(struct exchange *ex, const char *hash)
{
    login_compared(ex, ex->login.user, hash != NULL);
    intake_set_phase(ex, PHASE_REPLYING);
    if (hash != NULL) {
        make_proof(ex, hash, ex->conn->login.password_proof);
    }
    return hash != NULL;
}
