/* Makes and examines X.509 certificates (RFC 5280) with P-256 keys, for a cluster's own CA and for
 * --auto-tls. Certificates and private keys are PEM texts; of several certificates in a text, the
 * first counts. Returned texts are the caller's. A call takes up to some milliseconds. */
#ifndef DECREE_BASE_CERT_H
#define DECREE_BASE_CERT_H

#include "buf.h"
#include "joining.h"

/* The SHA-256 of b. */
struct digest cert_digest(struct bytes b);
/* The digest of a token's secret, by which the cluster knows the token. */
struct digest cert_token_digest(const struct join_token *t);

/* ---- keys ---- */

char *cert_key_new(void);
/* Appends the public half of a private key, as DER of a SubjectPublicKeyInfo. "The digest of a key"
 * always means these bytes. Returns false if the text is no key. */
bool cert_key_public(const char *key, struct strbuf *out);
/* Makes the file dir/name with a new key, unless it exists. Appends the public half if ret_public
 * is not NULL. Returns 0, or a negative code with a text. */
int cert_key_keep(const char *dir, const char *name, struct strbuf *ret_public, struct err *reterr);
/* Are these untrusted bytes a public key as from cert_key_public? */
bool cert_key_is_public(struct bytes der);

/* ---- new certificates ---- */

enum cert_use {
    CERT_CA,
    CERT_SERVER, /* also valid as a client: members dial each other */
    CERT_CLIENT,
};

struct cert_spec {
    enum cert_use use;
    const char *name;         /* the common name */
    const char *const *hosts; /* host names and IP addresses of a server */
    size_t n_hosts;
    struct bytes public_key;
    uint64_t valid_s;       /* not for a CA, which is valid at all times */
    const char *issuer;     /* the CA's certificate; NULL: the certificate signs itself */
    const char *issuer_key; /* the signing key */
};

/* Returns NULL if a key, the issuer or a host name is not valid. */
char *cert_issue(const struct cert_spec *spec);
/* Has the certificate this name, these hosts, this key and this issuer? False for NULL. */
bool cert_fits(const char *cert, const struct cert_spec *spec);

/* ---- existing certificates ---- */

struct cert_facts {
    char name[256];
    struct digest key;
    /* In seconds since 1970: the middle of its life, and its end. A renewal is due from the middle
     * on, or now if the certificate is not valid yet: it was made by a wrong clock. */
    uint64_t renew_s, end_s;
};
/* Reads an untrusted text. Returns false for NULL, and if the text is no certificate. */
bool cert_read(const char *cert, struct cert_facts *ret);
/* Returns the first n certificates of a text, or all if it has fewer. */
char *cert_first(const char *certs, size_t n);
/* Returns the certificate with this key and nothing else of the untrusted text, or NULL. */
char *cert_find(const char *certs, const struct digest *key);

/* For tls.c: the digest of the key in an X509 of OpenSSL, and its common name or NULL. */
struct x509_st;
struct digest cert_x509_key(const struct x509_st *x);
char *cert_x509_name(const struct x509_st *x);

#endif
