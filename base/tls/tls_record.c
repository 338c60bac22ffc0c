/* A record:   23 3 3 length(2) | content, its type, zeros | tag(16)
 *             authenticated      encrypted
 *
 * Only the header is read before the tag is verified. A client has three kinds of content after the
 * handshake: data, alerts and KeyUpdate. Section numbers are those of RFC 8446. */
#include "tls_record.h"

#include <errno.h>

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/kdf.h>
#include <openssl/ssl.h>

enum {
    HEADER = 5,
    TAG = 16,
    CONTENT_MAX = 16 * 1024,
    RECORD_MAX = HEADER + CONTENT_MAX + 1 + TAG, /* padding counts as content (section 5.4) */
};

/* A KeyUpdate. Its last byte says whether the receiver has to send a KeyUpdate too. */
static const uint8_t key_update[] = {SSL3_MT_KEY_UPDATE, 0, 0, 1, SSL_KEY_UPDATE_NOT_REQUESTED};

static struct tls_suite {
    unsigned number;
    const char *cipher;
    char digest[8];
    size_t key_bytes, secret_bytes;
    EVP_CIPHER_CTX *context; /* from the first use to the end of the process */
} suites[] = {
    {0x1301, "AES-128-GCM", "SHA256", 16, 32, NULL},
    {0x1302, "AES-256-GCM", "SHA384", 32, 48, NULL},
    {0x1303, "ChaCha20-Poly1305", "SHA256", 32, 32, NULL},
};

/* No input can make these calls fail: the handshake has used the same algorithms. */
static void must(int result)
{
    if (result != 1) {
        decree_fatal("OpenSSL fails: %s", ERR_error_string(ERR_get_error(), NULL));
    }
}

/* ---- keys ---- */

/* HKDF-Expand-Label (section 7.1). OpenSSL copies the secret, so ret may be k->secret. */
static void expand(struct tls_suite *suite, struct tls_keys *k, char *label, uint8_t *ret, size_t n)
{
    int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
    const OSSL_PARAM params[] = {OSSL_PARAM_int(OSSL_KDF_PARAM_MODE, &mode),
        OSSL_PARAM_utf8_string(OSSL_KDF_PARAM_DIGEST, suite->digest, strlen(suite->digest)),
        OSSL_PARAM_octet_string(OSSL_KDF_PARAM_KEY, k->secret, suite->secret_bytes),
        OSSL_PARAM_octet_string(OSSL_KDF_PARAM_PREFIX, "tls13 ", 6),
        OSSL_PARAM_octet_string(OSSL_KDF_PARAM_LABEL, label, strlen(label)), OSSL_PARAM_END};
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_TLS1_3_KDF, NULL);
    EVP_KDF_CTX *context = EVP_KDF_CTX_new(kdf);

    must(EVP_KDF_derive(context, ret, n, params));
    EVP_KDF_CTX_free(context);
    EVP_KDF_free(kdf);
}

/* Section 7.3. */
static void derive_keys(struct tls_suite *suite, struct tls_keys *k)
{
    expand(suite, k, "key", k->key, suite->key_bytes);
    expand(suite, k, "iv", k->iv, sizeof(k->iv));
    k->sequence = 0;
}

/* Section 7.2. */
static void update_keys(struct tls_suite *suite, struct tls_keys *k)
{
    expand(suite, k, "traffic upd", k->secret, suite->secret_bytes);
    derive_keys(suite, k);
}

bool tls_records_start(struct tls_records *r, unsigned suite)
{
    decree_assert(r->suite == NULL);
    for (size_t i = 0; i < ARRAY_SIZE(suites); i++) {
        r->suite = suites[i].number == suite ? &suites[i] : r->suite;
    }
    if (r->suite == NULL) {
        return false;
    }
    if (r->suite->context == NULL) {
        EVP_CIPHER *cipher = EVP_CIPHER_fetch(NULL, r->suite->cipher, NULL);

        r->suite->context = EVP_CIPHER_CTX_new();
        must(r->suite->context != NULL);
        must(EVP_EncryptInit_ex2(r->suite->context, cipher, NULL, NULL, NULL));
        EVP_CIPHER_free(cipher);
    }
    derive_keys(r->suite, &r->in);
    derive_keys(r->suite, &r->out);
    return true;
}

void tls_records_deinit(struct tls_records *r)
{
    static const uint8_t no_key[sizeof(r->in.key)];

    if (r->suite != NULL) {
        must(EVP_EncryptInit_ex2(r->suite->context, NULL, no_key, NULL, NULL));
    }
    strbuf_deinit(&r->partial);
    explicit_bzero(r, sizeof(*r));
}

/* Uses up a sequence number: a nonce must never occur twice (section 5.3). */
static EVP_CIPHER_CTX *begin_record(
    struct tls_records *r, struct tls_keys *k, const uint8_t *header)
{
    uint8_t nonce[sizeof(k->iv)];
    int n;

    memcpy(nonce, k->iv, sizeof(nonce));
    for (size_t i = 0; i < sizeof(k->sequence); i++) {
        nonce[sizeof(nonce) - 1 - i] ^= (uint8_t)(k->sequence >> 8 * i);
    }
    k->sequence++;
    must(EVP_CipherInit_ex2(r->suite->context, NULL, k->key, nonce, k == &r->out, NULL));
    must(EVP_CipherUpdate(r->suite->context, NULL, &n, header, HEADER));
    return r->suite->context;
}

/* ---- sending ---- */

static void seal(struct tls_records *r, uint8_t type, struct bytes content, struct strbuf *wire)
{
    size_t len = content.len + 1 + TAG;
    const uint8_t header[] = {SSL3_RT_APPLICATION_DATA, 3, 3, (uint8_t)(len >> 8), (uint8_t)len};
    EVP_CIPHER_CTX *context = begin_record(r, &r->out, header);
    uint8_t *body = mempcpy(strbuf_reserve(wire, HEADER + len), header, HEADER);
    int n;

    decree_assert(!r->out.is_closed && content.len > 0 && content.len <= CONTENT_MAX);
    must(EVP_EncryptUpdate(context, body, &n, content.data, (int)content.len));
    must(EVP_EncryptUpdate(context, body + content.len, &n, &type, 1));
    must(EVP_EncryptFinal_ex(context, body + len - TAG, &n));
    must(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, TAG, body + len - TAG));
    wire->len += HEADER + len;
}

/* A KeyUpdate waits for the next data, so a client that never reads cannot pile up answers. */
void tls_records_write(struct tls_records *r, struct bytes plain, struct strbuf *wire)
{
    for (size_t at = 0; at < plain.len && !r->out.is_closed; at += CONTENT_MAX) {
        if (r->owes_update || r->out.sequence >= TLS_RECORDS_PER_KEY_MAX) {
            seal(r, SSL3_RT_HANDSHAKE, bytes_make(key_update, sizeof(key_update)), wire);
            update_keys(r->suite, &r->out);
            r->owes_update = false;
        }
        seal(r, SSL3_RT_APPLICATION_DATA,
            bytes_make(plain.data + at, MIN(plain.len - at, (size_t)CONTENT_MAX)), wire);
    }
}

static void send_alert(struct tls_records *r, uint8_t alert, struct strbuf *wire)
{
    const uint8_t content[] = {
        alert == SSL_AD_CLOSE_NOTIFY ? SSL3_AL_WARNING : SSL3_AL_FATAL, alert};

    if (!r->out.is_closed) {
        seal(r, SSL3_RT_ALERT, bytes_make(content, sizeof(content)), wire);
        r->out.is_closed = true;
    }
}

void tls_records_end(struct tls_records *r, struct strbuf *wire)
{
    send_alert(r, SSL_AD_CLOSE_NOTIFY, wire);
}

/* ---- receiving: each function returns 0, or the alert that ends the session ---- */

/* Section 6. */
static uint8_t take_alert(struct tls_records *r, struct bytes content)
{
    if (content.len != 2) {
        return SSL_AD_UNEXPECTED_MESSAGE;
    }
    if (content.data[1] == SSL_AD_CLOSE_NOTIFY) {
        r->in.is_closed = true;
    } else if (content.data[1] != SSL_AD_USER_CANCELLED) {
        r->out.is_closed = true; /* an error gets no answer */
        return content.data[1];
    }
    return 0;
}

/* Section 4.6.3. The message may span records, and must end with a record. */
static uint8_t take_key_update(struct tls_records *r, struct bytes content)
{
    size_t left = sizeof(key_update) - r->update_bytes;

    if (content.len == 0 || content.len > left || r->n_updates == TLS_KEY_UPDATES_MAX ||
        memcmp(content.data, key_update + r->update_bytes, MIN(content.len, left - 1)) != 0) {
        return SSL_AD_UNEXPECTED_MESSAGE;
    }
    if (content.len < left) {
        r->update_bytes += (uint8_t)content.len;
        return 0;
    }
    if (content.data[left - 1] > SSL_KEY_UPDATE_REQUESTED) {
        return SSL_AD_ILLEGAL_PARAMETER;
    }
    r->owes_update = r->owes_update || content.data[left - 1] == SSL_KEY_UPDATE_REQUESTED;
    r->update_bytes = 0;
    r->n_updates++;
    update_keys(r->suite, &r->in);
    return 0;
}

/* Decrypts behind the end of ret_plain, which grows only by verified data. */
static uint8_t take_record(struct tls_records *r, struct bytes record, struct strbuf *ret_plain)
{
    size_t len = record.len - HEADER - TAG;
    uint8_t *inner = strbuf_reserve(ret_plain, len), tag[TAG], type = 0;
    EVP_CIPHER_CTX *context = begin_record(r, &r->in, record.data);
    int n;

    r->n_received++;
    memcpy(tag, record.data + HEADER + len, TAG);
    must(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, TAG, tag));
    must(EVP_DecryptUpdate(context, inner, &n, record.data + HEADER, (int)len));
    if (EVP_DecryptFinal_ex(context, inner + len, &n) != 1) {
        explicit_bzero(inner, len);
        return SSL_AD_BAD_RECORD_MAC;
    }
    while (len > 0 && type == 0) {
        type = inner[--len];
    }
    if (type == SSL3_RT_HANDSHAKE) {
        return take_key_update(r, bytes_make(inner, len));
    }
    if (type == SSL3_RT_ALERT && r->update_bytes == 0) {
        return take_alert(r, bytes_make(inner, len));
    }
    if (type == SSL3_RT_APPLICATION_DATA && r->update_bytes == 0) {
        ret_plain->len += len;
        return 0;
    }
    return SSL_AD_UNEXPECTED_MESSAGE;
}

/* Leaves an incomplete record in *rest. */
static uint8_t take_records(struct tls_records *r, struct bytes *rest, struct strbuf *ret_plain)
{
    uint8_t alert = 0;

    while (alert == 0 && !r->in.is_closed && rest->len >= HEADER) {
        size_t len = HEADER + ((size_t)rest->data[3] << 8 | rest->data[4]);

        if (rest->data[0] != SSL3_RT_APPLICATION_DATA || len <= HEADER + TAG) {
            return SSL_AD_UNEXPECTED_MESSAGE;
        }
        if (len > RECORD_MAX) {
            return SSL_AD_RECORD_OVERFLOW;
        }
        if (len > rest->len) {
            break;
        }
        alert = take_record(r, bytes_make(rest->data, len), ret_plain);
        *rest = bytes_make(rest->data + len, rest->len - len);
    }
    return alert;
}

int tls_records_feed(struct tls_records *r, struct bytes received, struct strbuf *ret_plain,
    struct strbuf *wire, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf joined = r->partial;
    uint8_t alert;

    strbuf_init(&r->partial);
    if (joined.len > 0) {
        strbuf_append_bytes(&joined, received);
        received = strbuf_bytes(&joined);
    }
    r->n_updates = 0;
    alert = take_records(r, &received, ret_plain);
    if (alert != 0) {
        r->in.is_closed = true;
        send_alert(r, alert, wire);
        return err_set(reterr, -EPROTO, "TLS: %s", SSL_alert_desc_string_long(alert));
    }
    if (r->in.is_closed) {
        return -EPIPE;
    }
    strbuf_append_bytes(&r->partial, received);
    return 0;
}
