/* A thin layer over OpenSSL. Each function parses its texts, and keeps no object: certificates are
 * made rarely, and callers store and send texts anyway. */
#include "cert.h"

#include <stdio.h>
#include <time.h>

#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "address.h"
#include "clock.h"
#include "file.h"

enum {
    SKEW_S = 24 * 60 * 60, /* a certificate begins so much earlier, for hosts with slow clocks */
    PUBLIC_KEY_BYTES = 91, /* of P-256 */
};

static void free_bio(BIO **bio)
{
    BIO_free(*bio);
}

static void free_key(EVP_PKEY **key)
{
    EVP_PKEY_free(*key);
}

static void free_x509(X509 **x)
{
    X509_free(*x);
}

#define _cleanup_bio_ _cleanup_(free_bio)
#define _cleanup_key_ _cleanup_(free_key)
#define _cleanup_x509_ _cleanup_(free_x509)

/* ---- texts ---- */

/* With a password given, OpenSSL does not ask the terminal for it. */
static char no_password[] = "";

static X509 *read_x509(const char *text)
{
    _cleanup_bio_ BIO *bio = BIO_new_mem_buf(text != NULL ? text : "", -1);

    return PEM_read_bio_X509(bio, NULL, NULL, no_password);
}

static EVP_PKEY *read_key(const char *text)
{
    _cleanup_bio_ BIO *bio = BIO_new_mem_buf(text != NULL ? text : "", -1);

    return PEM_read_bio_PrivateKey(bio, NULL, NULL, no_password);
}

static EVP_PKEY *read_public_key(struct bytes der)
{
    return der.len == PUBLIC_KEY_BYTES ? d2i_PUBKEY(NULL, &der.data, (long)der.len) : NULL;
}

static char *text_of(BIO *bio)
{
    char *data;
    long n = BIO_get_mem_data(bio, &data);

    return xstrndup(data, (size_t)n);
}

static char *write_x509(const X509 *x)
{
    _cleanup_bio_ BIO *bio = BIO_new(BIO_s_mem());

    return PEM_write_bio_X509(bio, x) == 1 ? text_of(bio) : NULL;
}

/* ---- keys ---- */

struct digest cert_digest(struct bytes b)
{
    struct digest ret;

    (void)SHA256(b.data, b.len, ret.data);
    return ret;
}

struct digest cert_token_digest(const struct join_token *t)
{
    return cert_digest(bytes_make(t->secret, sizeof(t->secret)));
}

char *cert_key_new(void)
{
    _cleanup_key_ EVP_PKEY *key = EVP_EC_gen("P-256");
    _cleanup_bio_ BIO *bio = BIO_new(BIO_s_mem());

    if (key == NULL || PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL) != 1) {
        decree_fatal("OpenSSL cannot make a key");
    }
    return text_of(bio);
}

bool cert_key_public(const char *key, struct strbuf *out)
{
    _cleanup_key_ EVP_PKEY *parsed = read_key(key);
    uint8_t *der = NULL;
    int n = parsed != NULL ? i2d_PUBKEY(parsed, &der) : 0;

    if (n > 0) {
        strbuf_append(out, der, (size_t)n);
    }
    OPENSSL_free(der);
    return n > 0;
}

int cert_key_keep(const char *dir, const char *name, struct strbuf *ret_public, struct err *reterr)
{
    _cleanup_free_ char *key = file_exists(dir, name) ? file_load(dir, name) : cert_key_new();
    _cleanup_strbuf_ struct strbuf unused = {0};

    if (key == NULL || !cert_key_public(key, ret_public != NULL ? ret_public : &unused)) {
        return err_set(reterr, DECREE_ECORRUPT,
            "cannot read a key from %s/%s: correct its owner, or put a copy back", dir, name);
    }
    return file_save(dir, name, bytes_str(key), reterr);
}

bool cert_key_is_public(struct bytes der)
{
    _cleanup_key_ EVP_PKEY *key = read_public_key(der);

    return key != NULL && EVP_PKEY_is_a(key, "EC") == 1;
}

/* ---- new certificates ---- */

static bool add_extension(X509 *x, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = {0};
    X509_EXTENSION *e;
    bool ok;

    X509V3_set_ctx(&context, issuer, x, NULL, NULL, 0);
    e = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    ok = e != NULL && X509_add_ext(x, e, -1) == 1;
    X509_EXTENSION_free(e);
    return ok;
}

static bool add_extensions(X509 *x, X509 *issuer, const struct cert_spec *spec)
{
    _cleanup_strbuf_ struct strbuf hosts = {0};

    if (!add_extension(x, issuer, NID_subject_key_identifier, "hash") ||
        !add_extension(x, issuer, NID_authority_key_identifier, "keyid:always")) {
        return false;
    }
    if (spec->use == CERT_CA) {
        return add_extension(x, issuer, NID_basic_constraints, "critical,CA:TRUE") &&
            add_extension(x, issuer, NID_key_usage, "critical,keyCertSign");
    }
    for (size_t i = 0; i < spec->n_hosts; i++) {
        strbuf_printf(&hosts, "%s%s:%s", i > 0 ? "," : "",
            address_is_ip(spec->hosts[i]) ? "IP" : "DNS", spec->hosts[i]);
    }
    return add_extension(x, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
        add_extension(x, issuer, NID_ext_key_usage,
            spec->use == CERT_SERVER ? "serverAuth,clientAuth" : "clientAuth") &&
        (hosts.len == 0 || add_extension(x, issuer, NID_subject_alt_name, strbuf_cstr(&hosts)));
}

/* A CA from a host with a wrong clock would lock out all hosts, and so would an expired CA. A CA
 * ends by rotation instead. The last date means "no end" (RFC 5280 section 4.1.2.5). */
static bool set_times(X509 *x, const struct cert_spec *spec)
{
    time_t now = time(NULL);

    if (spec->use == CERT_CA) {
        return ASN1_TIME_set(X509_getm_notBefore(x), 0) != NULL &&
            ASN1_TIME_set_string(X509_getm_notAfter(x), "99991231235959Z") == 1;
    }
    return X509_time_adj(X509_getm_notBefore(x), -SKEW_S, &now) != NULL &&
        X509_time_adj(X509_getm_notAfter(x), (long)spec->valid_s, &now) != NULL;
}

static bool set_subject(X509 *x, const char *name)
{
    X509_NAME *subject = X509_NAME_new();
    const bool ok = subject != NULL &&
        X509_NAME_add_entry_by_NID(subject, NID_commonName, V_ASN1_UTF8STRING,
            (const unsigned char *)name, -1, -1, 0) == 1 &&
        X509_set_subject_name(x, subject) == 1;

    X509_NAME_free(subject);
    return ok;
}

char *cert_issue(const struct cert_spec *spec)
{
    _cleanup_key_ EVP_PKEY *key = read_public_key(spec->public_key);
    _cleanup_key_ EVP_PKEY *signer = read_key(spec->issuer_key);
    _cleanup_x509_ X509 *x = X509_new(), *ca = read_x509(spec->issuer);
    X509 *issuer = spec->issuer != NULL ? ca : x;
    uint64_t serial;
    bool ok = key != NULL && signer != NULL && x != NULL && issuer != NULL &&
        RAND_bytes((unsigned char *)&serial, sizeof(serial)) == 1 &&
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(x), serial) == 1 &&
        X509_set_version(x, X509_VERSION_3) == 1 && set_times(x, spec) &&
        set_subject(x, spec->name) &&
        X509_set_issuer_name(x, X509_get_subject_name(issuer)) == 1 &&
        X509_set_pubkey(x, key) == 1 && add_extensions(x, issuer, spec) &&
        X509_sign(x, signer, EVP_sha256()) > 0;

    return ok ? write_x509(x) : NULL;
}

bool cert_fits(const char *cert, const struct cert_spec *spec)
{
    _cleanup_x509_ X509 *x = read_x509(cert);
    _cleanup_x509_ X509 *issuer = read_x509(spec->issuer != NULL ? spec->issuer : cert);
    _cleanup_free_ char *name = x != NULL ? cert_x509_name(x) : NULL;
    struct digest key, wanted = cert_digest(spec->public_key);
    bool ok;

    if (name == NULL || issuer == NULL) {
        return false;
    }
    key = cert_x509_key(x);
    ok = strcmp(name, spec->name) == 0 && digest_eq(&key, &wanted) &&
        X509_verify(x, X509_get0_pubkey(issuer)) == 1;
    for (size_t i = 0; ok && i < spec->n_hosts; i++) {
        ok = address_is_ip(spec->hosts[i]) ? X509_check_ip_asc(x, spec->hosts[i], 0) == 1
                                           : X509_check_host(x, spec->hosts[i], 0, 0, NULL) == 1;
    }
    return ok;
}

/* ---- existing certificates ---- */

struct digest cert_x509_key(const X509 *x)
{
    uint8_t *der = NULL;
    int n = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(x), &der);
    struct digest ret = cert_digest(bytes_make(der, (size_t)MAX(n, 0)));

    OPENSSL_free(der);
    return ret;
}

char *cert_x509_name(const X509 *x)
{
    const X509_NAME *subject = X509_get_subject_name(x);
    int i = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    unsigned char *text = NULL;
    char *ret = NULL;
    int len;

    if (i < 0) {
        return NULL;
    }
    len = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i)));
    if (len > 0 && memchr(text, 0, (size_t)len) == NULL) { /* "root\0.example" is not root */
        ret = xstrndup((const char *)text, (size_t)len);
    }
    OPENSSL_free(text);
    return ret;
}

static uint64_t seconds_of(const ASN1_TIME *t)
{
    struct tm parts;
    time_t seconds = ASN1_TIME_to_tm(t, &parts) == 1 ? timegm(&parts) : 0;

    return seconds > 0 ? (uint64_t)seconds : 0;
}

bool cert_read(const char *cert, struct cert_facts *ret)
{
    _cleanup_x509_ X509 *x = read_x509(cert);
    _cleanup_free_ char *name = x != NULL ? cert_x509_name(x) : NULL;
    uint64_t begin_s;

    if (name == NULL || strlen(name) >= sizeof(ret->name)) {
        return false;
    }
    (void)snprintf(ret->name, sizeof(ret->name), "%s", name);
    ret->key = cert_x509_key(x);
    ret->end_s = seconds_of(X509_get0_notAfter(x));
    begin_s = seconds_of(X509_get0_notBefore(x));
    ret->renew_s = begin_s <= clock_wall_s() ? (begin_s + SKEW_S + ret->end_s) / 2 : 0;
    return true;
}

char *cert_first(const char *certs, size_t n)
{
    static const char last_line[] = "-----END CERTIFICATE-----\n";
    const char *end = certs, *next;

    for (; n > 0 && (next = strstr(end, last_line)) != NULL; n--) {
        end = next + strlen(last_line);
    }
    return xstrndup(certs, (size_t)(end - certs));
}

char *cert_find(const char *certs, const struct digest *key)
{
    _cleanup_bio_ BIO *bio = BIO_new_mem_buf(certs, -1);

    for (;;) {
        _cleanup_x509_ X509 *x = PEM_read_bio_X509(bio, NULL, NULL, no_password);
        struct digest found;

        if (x == NULL) {
            return NULL;
        }
        found = cert_x509_key(x);
        if (digest_eq(&found, key)) {
            return write_x509(x);
        }
    }
}
