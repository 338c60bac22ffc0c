/* This file only takes SSH's strings apart (RFC 4251 section 5); libcrypto does all arithmetic.
 *
 *     signature   "SSHSIG", version 1, key, namespace, reserved, hash's name, {algorithm, bytes}
 *     signed      "SSHSIG", namespace, reserved, hash's name, hash of the message
 *     key         its type, and: 32 bytes (RFC 8709); e, n (RFC 4253); or curve, point (RFC 5656)
 *
 * A FIDO key ends with its application, and its signature with flags and a counter. The device
 * signs these three together with a hash of the signed bytes (PROTOCOL.u2f of OpenSSH). */
#include "sshsig.h"

#include <arpa/inet.h>
#include <errno.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/sha.h>

#include "base64.h"
#include "cert.h"
#include "codec.h"

#define MAGIC "SSHSIG"

enum { RSA_BITS_MIN = 2048, RSA_BYTES_MAX = 16384 / 8 + 1 /* as in OpenSSH */ };
enum { FIDO_STATE_BYTES = 5 }; /* flags and counter */

static const struct key_type {
    const char *name;
    enum { FAMILY_ED25519, FAMILY_RSA, FAMILY_ECDSA } family;
    const char *hash;
    const char *curve, *group; /* the same thing, for SSH and for libcrypto */
    bool is_fido;
} key_types[] = {
    {"ssh-ed25519", .family = FAMILY_ED25519},
    {"ssh-rsa", FAMILY_RSA, .hash = "SHA512"},
    {"ecdsa-sha2-nistp256", FAMILY_ECDSA, "SHA256", "nistp256", .group = "P-256"},
    {"ecdsa-sha2-nistp384", FAMILY_ECDSA, "SHA384", "nistp384", .group = "P-384"},
    {"ecdsa-sha2-nistp521", FAMILY_ECDSA, "SHA512", "nistp521", .group = "P-521"},
    {"sk-ssh-ed25519@openssh.com", FAMILY_ED25519, .is_fido = true},
    {"sk-ecdsa-sha2-nistp256@openssh.com", FAMILY_ECDSA, "SHA256", "nistp256", "P-256",
        .is_fido = true},
};

struct public_key {
    const struct key_type *type;
    EVP_PKEY *numbers; /* owned; NULL unless the key is usable */
    struct bytes application;
};

static void public_key_deinit(struct public_key *key)
{
    EVP_PKEY_free(key->numbers);
    ERR_clear_error(); /* TLS on this thread would take it for its own */
}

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

static EVP_PKEY *build_key(const char *algorithm, OSSL_PARAM_BLD *builder)
{
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, algorithm, NULL);
    OSSL_PARAM *numbers = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY *key = NULL;

    if (numbers != NULL && context != NULL && EVP_PKEY_fromdata_init(context) == 1) {
        (void)EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, numbers);
    }
    OSSL_PARAM_free(numbers);
    EVP_PKEY_CTX_free(context);
    return key;
}

static EVP_PKEY *take_rsa_key(struct dec *d)
{
    BIGNUM *exponent = take_integer(d);
    BIGNUM *modulus = take_integer(d);
    const bool is_usable =
        exponent != NULL && modulus != NULL && BN_num_bits(modulus) >= RSA_BITS_MIN;
    OSSL_PARAM_BLD *builder = is_usable ? OSSL_PARAM_BLD_new() : NULL;
    EVP_PKEY *key = NULL;

    if (builder != NULL && OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus) == 1) {
        key = build_key("RSA", builder);
    }
    OSSL_PARAM_BLD_free(builder);
    BN_free(exponent);
    BN_free(modulus);
    return key;
}

/* libcrypto rejects a point beside the curve. The point at infinity has no uncompressed form. */
static EVP_PKEY *take_ecdsa_key(struct dec *d, const struct key_type *type)
{
    const struct bytes curve = take_string(d);
    const struct bytes point = take_string(d);
    const bool is_usable = bytes_is(curve, type->curve) && point.len > 0 &&
        point.data[0] == POINT_CONVERSION_UNCOMPRESSED;
    OSSL_PARAM_BLD *builder = is_usable ? OSSL_PARAM_BLD_new() : NULL;
    EVP_PKEY *key = NULL;

    if (builder != NULL &&
        OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, type->group, 0) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point.data, point.len) ==
            1) {
        key = build_key("EC", builder);
    }
    OSSL_PARAM_BLD_free(builder);
    return key;
}

static EVP_PKEY *take_numbers(struct dec *d, const struct key_type *type)
{
    struct bytes point;

    if (type->family == FAMILY_RSA) {
        return take_rsa_key(d);
    }
    if (type->family == FAMILY_ECDSA) {
        return take_ecdsa_key(d, type);
    }
    point = take_string(d);
    return point.len > 0
        ? EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, point.data, point.len)
        : NULL;
}

static const struct key_type *find_type(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_SIZE(key_types); i++) {
        if (bytes_is(name, key_types[i].name)) {
            return &key_types[i];
        }
    }
    return NULL;
}

static struct public_key key_of(struct bytes blob)
{
    struct dec d = dec_make(blob);
    struct public_key key = {.type = find_type(take_string(&d))};

    if (key.type == NULL) {
        return key;
    }
    key.numbers = take_numbers(&d, key.type);
    if (key.type->is_fido) {
        key.application = take_string(&d);
    }
    if (!dec_done(&d)) {
        EVP_PKEY_free(TAKE_PTR(key.numbers));
    }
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

bool ssh_key_type_is_known(struct bytes name)
{
    return find_type(name) != NULL;
}

int ssh_key_parse(struct ssh_key_text text, struct ssh_fingerprint *ret, struct err *reterr)
{
    const struct key_type *type = find_type(text.type);
    _cleanup_(public_key_deinit) struct public_key key = {0};
    _cleanup_strbuf_ struct strbuf blob = {0};

    if (type == NULL) {
        return err_set(reterr, -EINVAL,
            "hosts cannot check keys of the type %.*s. Use a plain Ed25519, ECDSA, RSA or FIDO "
            "key, as from: ssh-keygen -t ed25519",
            (int)text.type.len, (const char *)text.type.data);
    }
    (void)base64_decode(&blob, text.base64);
    key = key_of(strbuf_bytes(&blob));
    if (key.numbers == NULL || key.type != type) {
        return err_set(reterr, -EINVAL,
            "this key is cut off or mistyped%s; copy the whole line of its .pub file",
            type->family == FAMILY_RSA ? ", or has fewer than 2048 bits" : "");
    }
    *ret = fingerprint_of(strbuf_bytes(&blob));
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

/* SSH has the two numbers of ECDSA as strings, and libcrypto wants DER. */
static void append_der(struct dec d, struct strbuf *out)
{
    BIGNUM *r = take_integer(&d);
    BIGNUM *s = take_integer(&d);
    ECDSA_SIG *pair = dec_done(&d) ? ECDSA_SIG_new() : NULL;
    uint8_t *der = NULL;

    if (pair != NULL && ECDSA_SIG_set0(pair, r, s) == 1) {
        const int len = i2d_ECDSA_SIG(pair, &der);

        strbuf_append(out, der, (size_t)MAX(len, 0));
    } else {
        BN_free(r);
        BN_free(s);
    }
    OPENSSL_free(der);
    ECDSA_SIG_free(pair);
}

static void append_digest(struct strbuf *out, struct bytes bytes)
{
    const struct digest digest = cert_digest(bytes);

    strbuf_append_bytes(out, digest_bytes(&digest));
}

static const char *algorithm_of(const struct key_type *type)
{
    return type->family == FAMILY_RSA ? "rsa-sha2-512" : type->name;
}

static bool is_signed(struct bytes key_blob, struct dec signature, struct bytes data)
{
    _cleanup_(public_key_deinit) struct public_key key = key_of(key_blob);
    _cleanup_strbuf_ struct strbuf der = {0}, of_device = {0};
    const struct bytes algorithm = take_string(&signature);
    struct bytes bytes = take_string(&signature);
    EVP_MD_CTX *context;
    bool ok;

    if (key.numbers == NULL || !bytes_is(algorithm, algorithm_of(key.type))) {
        return false;
    }
    if (key.type->family == FAMILY_ECDSA) {
        append_der(dec_make(bytes), &der);
        bytes = strbuf_bytes(&der);
    }
    if (key.type->is_fido) {
        append_digest(&of_device, key.application);
        strbuf_append_bytes(&of_device, dec_raw(&signature, FIDO_STATE_BYTES));
        append_digest(&of_device, data);
        data = strbuf_bytes(&of_device);
    }
    context = dec_done(&signature) && bytes.len > 0 ? EVP_MD_CTX_new() : NULL;
    ok = context != NULL &&
        EVP_DigestVerifyInit_ex(context, NULL, key.type->hash, NULL, NULL, key.numbers, NULL) ==
            1 &&
        EVP_DigestVerify(context, bytes.data, bytes.len, data.data, data.len) == 1;
    EVP_MD_CTX_free(context);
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
