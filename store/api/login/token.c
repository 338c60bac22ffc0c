#include "token.h"

#include <inttypes.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "codec.h"

enum { SIGNATURE_BYTES = 32, TOKEN_BYTES_MAX = 4096 };

static void append_hex(struct strbuf *out, struct bytes b)
{
    for (size_t i = 0; i < b.len; i++) {
        strbuf_append_char(out, "0123456789abcdef"[b.data[i] >> 4]);
        strbuf_append_char(out, "0123456789abcdef"[b.data[i] & 15]);
    }
}

/* What the signature covers. Each part has its length, so no part can run into the next one. */
static void sign(
    const struct auth *a, const struct auth_user *u, uint64_t end_s, uint8_t ret[SIGNATURE_BYTES])
{
    struct bytes secret = auth_secret(a);
    _cleanup_strbuf_ struct strbuf text = {0};
    unsigned len = SIGNATURE_BYTES;

    decree_assert(secret.len != 0);
    enc_bytes(&text, bytes_str(u->name));
    enc_bytes(&text, bytes_str(u->hash));
    enc_u64(&text, end_s);
    if (HMAC(EVP_sha256(), secret.data, (int)secret.len, text.data, text.len, ret, &len) == NULL) {
        decree_fatal("this system's libcrypto has no HMAC-SHA256, which login tokens need");
    }
}

void token_make(const struct auth *a, const char *user, uint64_t end_s, struct strbuf *out)
{
    const struct auth_user *u = auth_find_user(a, user);
    uint8_t signature[SIGNATURE_BYTES];

    decree_assert(u != NULL);
    sign(a, u, end_s, signature);
    append_hex(out, bytes_str(user));
    strbuf_printf(out, ".%" PRIu64 ".", end_s);
    append_hex(out, bytes_make(signature, sizeof(signature)));
}

/* Reads name and time leniently, and makes their token again. No other spelling is accepted. */
int token_read(
    const struct auth *a, struct bytes token, struct strbuf *ret_user, uint64_t *ret_end_s)
{
    struct bytes rest = token, name = bytes_cut(&rest, '.'), end = bytes_cut(&rest, '.');
    _cleanup_strbuf_ struct strbuf right = {0};

    if (token.len > TOKEN_BYTES_MAX || auth_secret(a).len == 0) {
        return DECREE_EINVALID_TOKEN;
    }
    for (size_t i = 0; i + 1 < name.len; i += 2) {
        strbuf_append_char(ret_user,
            (char)(OPENSSL_hexchar2int(name.data[i]) * 16 + OPENSSL_hexchar2int(name.data[i + 1])));
    }
    *ret_end_s = 0;
    for (size_t i = 0; i < end.len; i++) {
        *ret_end_s = *ret_end_s * 10 + (uint64_t)(end.data[i] - '0');
    }
    if (auth_find_user(a, strbuf_cstr(ret_user)) == NULL) {
        return DECREE_EINVALID_TOKEN;
    }
    token_make(a, strbuf_cstr(ret_user), *ret_end_s, &right);
    return token.len == right.len && CRYPTO_memcmp(token.data, right.data, right.len) == 0
        ? 0
        : DECREE_EINVALID_TOKEN;
}
