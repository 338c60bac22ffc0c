#include "fixed_keys.h"

#include <arpa/inet.h>
#include <openssl/evp.h>
#include <openssl/sha.h>

#include "base64.h"
#include "sshsig.h"
#include "statement.h"

static void append_string(struct strbuf *out, struct bytes text)
{
    strbuf_append(out, &(uint32_t){htonl((uint32_t)text.len)}, sizeof(uint32_t));
    strbuf_append_bytes(out, text);
}

static void append_typed(struct strbuf *out, const uint8_t *data, size_t len)
{
    _cleanup_strbuf_ struct strbuf blob = {0};

    append_string(&blob, BYTES_LITERAL("ssh-ed25519"));
    append_string(&blob, bytes_make(data, len));
    append_string(out, strbuf_bytes(&blob));
}

static EVP_PKEY *make_key(unsigned number, uint8_t ret_point[32])
{
    const uint8_t secret[32] = {(uint8_t)number};
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, sizeof(secret));

    (void)EVP_PKEY_get_raw_public_key(key, ret_point, &(size_t){sizeof(secret)});
    return key;
}

void test_key_append_public(unsigned number, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf blob = {0};
    uint8_t point[32];

    EVP_PKEY_free(make_key(number, point));
    append_string(&blob, BYTES_LITERAL("ssh-ed25519"));
    append_string(&blob, bytes_make(point, sizeof(point)));
    strbuf_append_str(out, "ssh-ed25519 ");
    base64_encode(out, strbuf_bytes(&blob));
}

void test_key_sign(unsigned number, struct strbuf *text)
{
    static const char fields[] = "\0\0\0\6decree\0\0\0\0\0\0\0\6sha512";
    uint8_t point[32], hash[SHA512_DIGEST_LENGTH], signature[64];
    EVP_PKEY *key = make_key(number, point);
    _cleanup_strbuf_ struct strbuf data = {0}, blob = {0};
    EVP_MD_CTX *context = EVP_MD_CTX_new();

    strbuf_append_str(&data, "SSHSIG");
    strbuf_append_bytes(&data, BYTES_LITERAL(fields));
    append_string(&data, bytes_make(SHA512(text->data, text->len, hash), sizeof(hash)));
    (void)EVP_DigestSignInit(context, NULL, NULL, NULL, key);
    (void)EVP_DigestSign(context, signature, &(size_t){sizeof(signature)}, data.data, data.len);
    strbuf_append_bytes(&blob, BYTES_LITERAL("SSHSIG\0\0\0\1"));
    append_typed(&blob, point, sizeof(point));
    strbuf_append_bytes(&blob, BYTES_LITERAL(fields));
    append_typed(&blob, signature, sizeof(signature));
    strbuf_append_str(text, SSHSIG_BEGIN);
    base64_encode(text, strbuf_bytes(&blob));
    strbuf_append_str(text, "\n-----END SSH SIGNATURE-----\n");
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
}

const char *test_key_fingerprint(unsigned key)
{
    static struct ssh_fingerprint known[TEST_KEYS];
    _cleanup_strbuf_ struct strbuf text = {0};

    if (known[key].text[0] == '\0') {
        test_key_sign(key, &text);
        (void)sshsig_verify(
            (struct sshsig){STATEMENT_NAMESPACE, .armored = strbuf_bytes(&text)}, &known[key]);
    }
    return known[key].text;
}
