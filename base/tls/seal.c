/* A sealed message is: the sender's public key | the encrypted message | its tag.
 *
 * The sender makes an X25519 key for each message. The key of ChaCha20-Poly1305 is the SHA-256 of
 * the shared secret and both public keys (RFC 7748 section 6.1). It is used once, so the nonce is
 * zero. OpenSSL has HPKE only from 3.2 on. */
#include "seal.h"

#include <limits.h>
#include <openssl/err.h>
#include <openssl/evp.h>

enum { TAG_BYTES = 16, NONCE_BYTES = 12 };

static bool take_key(EVP_PKEY *key, struct seal_keys *ret)
{
    size_t n = SEAL_KEY_BYTES;
    bool ok = key != NULL && EVP_PKEY_get_raw_private_key(key, ret->secret, &n) == 1 &&
        EVP_PKEY_get_raw_public_key(key, ret->public_key, &n) == 1;

    EVP_PKEY_free(key);
    return ok;
}

bool seal_keys_make(struct seal_keys *ret)
{
    return take_key(EVP_PKEY_Q_keygen(NULL, NULL, "X25519"), ret);
}

bool seal_keys_from(const uint8_t secret[SEAL_KEY_BYTES], struct seal_keys *ret)
{
    return take_key(
        EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret, SEAL_KEY_BYTES), ret);
}

/* Returns a cipher that is ready for the message, the caller's; or NULL. */
static EVP_CIPHER_CTX *cipher_new(const struct seal_keys *own, const uint8_t *peer, bool is_sender)
{
    static const uint8_t nonce[NONCE_BYTES];
    EVP_PKEY *ours =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, own->secret, SEAL_KEY_BYTES);
    EVP_PKEY *theirs = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, peer, SEAL_KEY_BYTES);
    EVP_PKEY_CTX *exchange = ours != NULL && theirs != NULL ? EVP_PKEY_CTX_new(ours, NULL) : NULL;
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    uint8_t material[3][SEAL_KEY_BYTES], key[SEAL_KEY_BYTES];
    size_t n = SEAL_KEY_BYTES;

    memcpy(material[is_sender ? 1 : 2], own->public_key, SEAL_KEY_BYTES);
    memcpy(material[is_sender ? 2 : 1], peer, SEAL_KEY_BYTES);
    if (cipher == NULL || exchange == NULL || EVP_PKEY_derive_init(exchange) != 1 ||
        EVP_PKEY_derive_set_peer(exchange, theirs) != 1 ||
        EVP_PKEY_derive(exchange, material[0], &n) != 1 ||
        EVP_Digest(material, sizeof(material), key, NULL, EVP_sha256(), NULL) != 1 ||
        EVP_CipherInit_ex(cipher, EVP_chacha20_poly1305(), NULL, key, nonce, is_sender) != 1) {
        EVP_CIPHER_CTX_free(TAKE_PTR(cipher));
    }
    EVP_PKEY_CTX_free(exchange);
    EVP_PKEY_free(ours);
    EVP_PKEY_free(theirs);
    ERR_clear_error(); /* TLS on this thread would take it for its own */
    return cipher;
}

static bool cipher_run(EVP_CIPHER_CTX *cipher, struct bytes in, uint8_t *out)
{
    int n = 0;

    return in.len <= INT_MAX &&
        (in.len == 0 || EVP_CipherUpdate(cipher, out, &n, in.data, (int)in.len) == 1) &&
        EVP_CipherFinal_ex(cipher, out + n, &n) == 1;
}

bool seal_close(struct bytes public_key, struct bytes message, struct strbuf *ret_sealed)
{
    const size_t size = SEAL_KEY_BYTES + message.len + TAG_BYTES;
    uint8_t *out = strbuf_reserve(ret_sealed, size);
    struct seal_keys own;
    EVP_CIPHER_CTX *cipher = public_key.len == SEAL_KEY_BYTES && seal_keys_make(&own)
        ? cipher_new(&own, public_key.data, true)
        : NULL;
    bool ok = cipher != NULL && cipher_run(cipher, message, out + SEAL_KEY_BYTES) &&
        EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, out + size - TAG_BYTES) == 1;

    if (ok) {
        memcpy(out, own.public_key, SEAL_KEY_BYTES);
        ret_sealed->len += size;
    }
    EVP_CIPHER_CTX_free(cipher);
    return ok;
}

bool seal_open(const struct seal_keys *keys, struct bytes sealed, struct strbuf *ret_message)
{
    uint8_t tag[TAG_BYTES];
    EVP_CIPHER_CTX *cipher;
    struct bytes body;
    bool ok;

    if (sealed.len < SEAL_KEY_BYTES + TAG_BYTES) {
        return false;
    }
    body = bytes_make(sealed.data + SEAL_KEY_BYTES, sealed.len - SEAL_KEY_BYTES - TAG_BYTES);
    memcpy(tag, body.data + body.len, TAG_BYTES);
    cipher = cipher_new(keys, sealed.data, false);
    ok = cipher != NULL &&
        EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1 &&
        cipher_run(cipher, body, strbuf_reserve(ret_message, body.len + 1));
    ret_message->len += ok ? body.len : 0;
    EVP_CIPHER_CTX_free(cipher);
    return ok;
}
