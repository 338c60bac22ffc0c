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
        strbuf_printf(out, "%02x", b.data[i]);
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

static int digit(uint8_t c)
{
    return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

static bool read_hex(struct bytes text, struct strbuf *out)
{
    for (size_t i = 0; i + 1 < text.len; i += 2) {
        int high = digit(text.data[i]), low = digit(text.data[i + 1]);

        if (high < 0 || low < 0 || high + low == 0) {
            return false;
        }
        strbuf_append_char(out, (char)(high << 4 | low));
    }
    return text.len != 0 && text.len % 2 == 0;
}

static bool read_number(struct bytes text, uint64_t *ret)
{
    *ret = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || i == 18) {
            return false;
        }
        *ret = *ret * 10 + (uint64_t)(text.data[i] - '0');
    }
    return text.len != 0;
}

int token_read(
    const struct auth *a, struct bytes token, struct strbuf *ret_user, uint64_t *ret_end_s)
{
    uint8_t signature[SIGNATURE_BYTES];
    _cleanup_strbuf_ struct strbuf right = {0};
    const struct auth_user *u;

    if (token.len > TOKEN_BYTES_MAX || auth_secret(a).len == 0 ||
        !read_hex(bytes_cut(&token, '.'), ret_user) ||
        !read_number(bytes_cut(&token, '.'), ret_end_s)) {
        return DECREE_EINVALID_TOKEN;
    }
    u = auth_find_user(a, strbuf_cstr(ret_user));
    if (u == NULL) {
        return DECREE_EINVALID_TOKEN;
    }
    sign(a, u, *ret_end_s, signature);
    append_hex(&right, bytes_make(signature, sizeof(signature)));
    return token.len == right.len && CRYPTO_memcmp(token.data, right.data, right.len) == 0
        ? 0
        : DECREE_EINVALID_TOKEN;
}
