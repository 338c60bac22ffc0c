/* This file only takes SSH's strings apart (RFC 4251 section 5); libcrypto does all arithmetic.
 *
 *     signature   "SSHSIG", version 1, key, namespace, reserved, hash's name, {algorithm, bytes}
 *     signed      "SSHSIG", namespace, reserved, hash's name, hash of the message
 *     key         "ssh-ed25519", 32 bytes (RFC 8709); or "ssh-rsa", e, n (RFC 4253, RFC 8332) */
#include "sshsig.h"

#include <arpa/inet.h>
#include <errno.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/sha.h>

#include "base64.h"
#include "cert.h"
#include "codec.h"

#define MAGIC "SSHSIG"
#define ED25519 "ssh-ed25519"
#define RSA_KEY "ssh-rsa"

enum { RSA_BITS_MIN = 2048, RSA_BYTES_MAX = 16384 / 8 + 1 /* as in OpenSSH */ };

static uint32_t take_number(struct dec *d)
{
    return __builtin_bswap32(dec_u32(d));
}

static struct bytes take_string(struct dec *d)
{
    return dec_raw(d, take_number(d));
}

static void append_string(struct strbuf *out, struct bytes text)
{
    const uint32_t len = htonl((uint32_t)text.len);

    strbuf_append(out, &len, sizeof(len));
    strbuf_append_bytes(out, text);
}

/* ---- keys ---- */

static BIGNUM *take_integer(struct dec *d)
{
    const struct bytes digits = take_string(d);

    return digits.len <= RSA_BYTES_MAX ? BN_bin2bn(digits.data, (int)digits.len, NULL) : NULL;
}

static EVP_PKEY *take_rsa_key(struct dec *d)
{
    BIGNUM *exponent = take_integer(d);
    BIGNUM *modulus = take_integer(d);
    const bool is_usable =
        exponent != NULL && modulus != NULL && BN_num_bits(modulus) >= RSA_BITS_MIN;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "RSA", NULL);
    OSSL_PARAM_BLD *builder = is_usable ? OSSL_PARAM_BLD_new() : NULL;
    OSSL_PARAM *numbers = NULL;
    EVP_PKEY *key = NULL;

    if (builder != NULL && OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus) == 1) {
        numbers = OSSL_PARAM_BLD_to_param(builder);
    }
    if (numbers != NULL && context != NULL && EVP_PKEY_fromdata_init(context) == 1) {
        (void)EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, numbers);
    }
    OSSL_PARAM_free(numbers);
    OSSL_PARAM_BLD_free(builder);
    EVP_PKEY_CTX_free(context);
    BN_free(exponent);
    BN_free(modulus);
    return key;
}

/* The caller's; NULL unless it is a usable key of this type. */
static EVP_PKEY *key_of(struct bytes blob, struct bytes type)
{
    struct dec d = dec_make(blob);
    EVP_PKEY *key = NULL;

    if (!bytes_eq(take_string(&d), type)) {
        return NULL;
    }
    if (bytes_is(type, ED25519)) {
        const struct bytes point = take_string(&d);

        key = point.len > 0
            ? EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, point.data, point.len)
            : NULL;
    } else if (bytes_is(type, RSA_KEY)) {
        key = take_rsa_key(&d);
    }
    if (!dec_done(&d)) {
        EVP_PKEY_free(TAKE_PTR(key));
    }
    ERR_clear_error(); /* TLS on this thread would take it for its own */
    return key;
}

static struct ssh_fingerprint fingerprint_of(struct bytes blob)
{
    const struct digest digest = cert_digest(blob);
    _cleanup_strbuf_ struct strbuf text = {0};
    struct ssh_fingerprint ret = {""};

    strbuf_append_str(&text, "SHA256:");
    base64_encode(&text, digest_bytes(&digest));
    memcpy(ret.text, text.data, sizeof(ret.text) - 1); /* without the padding */
    return ret;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r';
}

static struct bytes trim(struct bytes text)
{
    while (text.len > 0 && is_blank(text.data[0])) {
        text = bytes_skip(text, 1);
    }
    while (text.len > 0 && is_blank(text.data[text.len - 1])) {
        text.len--;
    }
    return text;
}

static struct bytes take_word(struct bytes *line)
{
    struct bytes word = {0};

    *line = trim(*line);
    word.data = line->data;
    while (line->len > 0 && !is_blank(line->data[0])) {
        *line = bytes_skip(*line, 1);
        word.len++;
    }
    return word;
}

int ssh_key_parse(
    struct bytes line, struct ssh_fingerprint *ret, struct bytes *ret_comment, struct err *reterr)
{
    const struct bytes type = take_word(&line);
    _cleanup_strbuf_ struct strbuf blob = {0};
    EVP_PKEY *key;

    if (!bytes_is(type, ED25519) && !bytes_is(type, RSA_KEY)) {
        return err_set(reterr, -EINVAL,
            "a key begins with " ED25519 " or " RSA_KEY ", without options or names before it. "
            "Copy the line of its .pub file, or make a key with: ssh-keygen -t ed25519");
    }
    (void)base64_decode(&blob, take_word(&line));
    key = key_of(strbuf_bytes(&blob), type);
    if (key == NULL) {
        return err_set(reterr, -EINVAL,
            "this key is cut off or mistyped%s; copy the whole line of its .pub file",
            bytes_is(type, RSA_KEY) ? ", or has fewer than 2048 bits" : "");
    }
    EVP_PKEY_free(key);
    *ret = fingerprint_of(strbuf_bytes(&blob));
    *ret_comment = trim(line);
    return 0;
}

/* ---- signatures ---- */

static bool remove_armor(struct bytes armored, struct strbuf *ret)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    if (!bytes_starts_with(armored, BYTES_LITERAL(SSHSIG_BEGIN))) {
        return false;
    }
    armored = bytes_skip(armored, strlen(SSHSIG_BEGIN));
    while (armored.len > 0 && armored.data[0] != '-') {
        strbuf_append_bytes(&text, bytes_cut(&armored, '\n'));
    }
    return bytes_is(armored, "-----END SSH SIGNATURE-----\n") &&
        base64_decode(ret, strbuf_bytes(&text)) == 0;
}

static bool is_signed(struct bytes key_blob, struct dec signature, struct bytes data)
{
    const struct bytes algorithm = take_string(&signature);
    const struct bytes bytes = take_string(&signature);
    const bool is_rsa = bytes_is(algorithm, "rsa-sha2-512");
    EVP_MD_CTX *context;
    EVP_PKEY *key;
    bool ok;

    if (!dec_done(&signature) || (!is_rsa && !bytes_is(algorithm, ED25519))) {
        return false;
    }
    key = key_of(key_blob, bytes_str(is_rsa ? RSA_KEY : ED25519));
    context = key != NULL ? EVP_MD_CTX_new() : NULL;
    ok = context != NULL &&
        EVP_DigestVerifyInit(context, NULL, is_rsa ? EVP_sha512() : NULL, NULL, key) == 1 &&
        EVP_DigestVerify(context, bytes.data, bytes.len, data.data, data.len) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return ok;
}

bool sshsig_verify(struct sshsig s, struct ssh_fingerprint *ret_key)
{
    _cleanup_strbuf_ struct strbuf blob = {0}, data = {0};
    uint8_t hash[SHA512_DIGEST_LENGTH];
    struct bytes key, fields, signature;
    struct dec d;

    if (!remove_armor(s.armored, &blob) || SHA512(s.message.data, s.message.len, hash) == NULL) {
        return false;
    }
    d = dec_make(strbuf_bytes(&blob));
    if (!bytes_is(dec_raw(&d, strlen(MAGIC)), MAGIC) || take_number(&d) != 1) {
        return false;
    }
    strbuf_append_str(&data, MAGIC);
    append_string(&data, bytes_str(s.space));
    append_string(&data, BYTES_LITERAL(""));
    append_string(&data, BYTES_LITERAL("sha512"));
    key = take_string(&d);
    fields = dec_raw(&d, data.len - strlen(MAGIC));
    signature = take_string(&d);
    if (!dec_done(&d) || !bytes_eq(fields, bytes_skip(strbuf_bytes(&data), strlen(MAGIC)))) {
        return false;
    }
    append_string(&data, bytes_make(hash, sizeof(hash)));
    *ret_key = fingerprint_of(key);
    return is_signed(key, dec_make(signature), strbuf_bytes(&data));
}
