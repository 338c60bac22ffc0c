#include "unit.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "tls.h"

/* ---- certificates ---- */

struct identity {
    EVP_PKEY *key;
    X509 *cert;
};

struct lab {
    char dir[64];
    struct identity ca, other_ca;
    long serial;
    struct tls_context *server;
    struct tls_session *s, *c; /* of the last connection */
    struct err server_error, client_error;
};

static char *path_in(const struct lab *l, const char *name)
{
    return xasprintf("%s/%s", l->dir, name);
}

static void add_extension(X509 *x, int nid, const char *value)
{
    X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

    assert_non_null(e);
    assert_int_equal(X509_add_ext(x, e, -1), 1);
    X509_EXTENSION_free(e);
}

/* Signed by issuer, or by itself. It ends after so many seconds. */
static struct identity make(
    struct lab *l, const char *name, const struct identity *issuer, long seconds)
{
    struct identity i = {.key = EVP_EC_gen("P-256"), .cert = X509_new()};
    const struct identity *signer = issuer != NULL ? issuer : &i;
    X509_NAME *subject = X509_NAME_new();

    (void)X509_set_version(i.cert, 2);
    (void)ASN1_INTEGER_set(X509_get_serialNumber(i.cert), ++l->serial);
    (void)X509_gmtime_adj(X509_getm_notBefore(i.cert), -3600);
    (void)X509_gmtime_adj(X509_getm_notAfter(i.cert), seconds);
    (void)X509_NAME_add_entry_by_txt(
        subject, "CN", MBSTRING_ASC, (const unsigned char *)name, -1, -1, 0);
    (void)X509_set_subject_name(i.cert, subject);
    X509_NAME_free(subject);
    (void)X509_set_issuer_name(i.cert, X509_get_subject_name(signer->cert));
    (void)X509_set_pubkey(i.cert, i.key);
    if (issuer == NULL) {
        add_extension(i.cert, NID_basic_constraints, "critical,CA:TRUE");
    } else {
        add_extension(i.cert, NID_subject_alt_name, "DNS:store.lab,IP:127.0.0.1");
    }
    assert_true(X509_sign(i.cert, signer->key, EVP_sha256()) > 0);
    return i;
}

static void drop_identity(struct identity *i)
{
    EVP_PKEY_free(i->key);
    X509_free(i->cert);
}

static void save(const struct lab *l, const char *name, const struct identity *i)
{
    _cleanup_free_ char *cert = xasprintf("%s/%s.pem", l->dir, name);
    _cleanup_free_ char *key = xasprintf("%s/%s.key", l->dir, name);
    FILE *f = fopen(cert, "w");

    assert_int_equal(PEM_write_X509(f, i->cert), 1);
    (void)fclose(f);
    f = fopen(key, "w");
    assert_int_equal(PEM_write_PrivateKey(f, i->key, NULL, NULL, 0, NULL, NULL), 1);
    (void)fclose(f);
    assert_int_equal(chmod(key, 0600), 0);
}

/* The CA's list with this certificate on it, or an empty list. */
static void save_revoked(const struct lab *l, const struct identity *revoked)
{
    _cleanup_free_ char *path = path_in(l, "crl.pem");
    X509_CRL *crl = X509_CRL_new();
    ASN1_TIME *now = X509_gmtime_adj(NULL, 0), *next = X509_gmtime_adj(NULL, 3600);
    FILE *f = fopen(path, "w");

    (void)X509_CRL_set_version(crl, 1);
    (void)X509_CRL_set_issuer_name(crl, X509_get_subject_name(l->ca.cert));
    (void)X509_CRL_set1_lastUpdate(crl, now);
    (void)X509_CRL_set1_nextUpdate(crl, next);
    if (revoked != NULL) {
        X509_REVOKED *r = X509_REVOKED_new();

        (void)X509_REVOKED_set_serialNumber(r, X509_get_serialNumber(revoked->cert));
        (void)X509_REVOKED_set_revocationDate(r, now);
        (void)X509_CRL_add0_revoked(crl, r);
    }
    assert_true(X509_CRL_sign(crl, l->ca.key, EVP_sha256()) > 0);
    assert_int_equal(PEM_write_X509_CRL(f, crl), 1);
    (void)fclose(f);
    ASN1_TIME_free(now);
    ASN1_TIME_free(next);
    X509_CRL_free(crl);
}

/* ---- connections ---- */

static void set_up(struct lab *l)
{
    struct identity server;

    (void)snprintf(l->dir, sizeof(l->dir), "/tmp/decree-test-tls-XXXXXX");
    assert_non_null(mkdtemp(l->dir));
    l->ca = make(l, "ca", NULL, 86400);
    l->other_ca = make(l, "other", NULL, 86400);
    save(l, "ca", &l->ca);
    save(l, "other", &l->other_ca);
    server = make(l, "server", &l->ca, 86400);
    save(l, "server", &server);
    drop_identity(&server);
}

static int make_context(const struct lab *l, const char *own, const char *ca, const char *crl,
    bool is_server, struct tls_context **ret, struct err *reterr)
{
    _cleanup_free_ char *cert = own != NULL ? xasprintf("%s/%s.pem", l->dir, own) : NULL;
    _cleanup_free_ char *key = own != NULL ? xasprintf("%s/%s.key", l->dir, own) : NULL;
    _cleanup_free_ char *ca_path = ca != NULL ? xasprintf("%s/%s.pem", l->dir, ca) : NULL;
    _cleanup_free_ char *crl_path = crl != NULL ? xasprintf("%s/%s.pem", l->dir, crl) : NULL;
    const struct tls_options o = {
        .cert_file = cert, .key_file = key, .ca_file = ca_path, .crl_file = crl_path};

    return is_server ? tls_context_new_server(&o, ret, reterr)
                     : tls_context_new_client(&o, ret, reterr);
}

static int move(
    struct tls_session *from, struct tls_session *to, struct strbuf *plain, struct err *e)
{
    _cleanup_strbuf_ struct strbuf wire = {0};
    int rc = 0;

    tls_session_take(from, &wire);
    for (size_t i = 0; i < wire.len && rc == 0; i++) { /* byte by byte: any split is allowed */
        rc = tls_session_feed(to, bytes_make(wire.data + i, 1), plain, e);
    }
    return rc;
}

/* A client with this certificate connects. Returns whether both sides accept. */
static bool connects(struct lab *l, const char *cert, const char *ca, const char *name)
{
    struct tls_context *client;
    _cleanup_strbuf_ struct strbuf plain = {0};
    int rc = 0;

    tls_session_free(l->s);
    tls_session_free(l->c);
    err_clear(&l->server_error);
    err_clear(&l->client_error);
    assert_int_equal(make_context(l, cert, ca, NULL, false, &client, NULL), 0);
    l->s = tls_session_new(l->server, NULL);
    l->c = tls_session_new(client, name);
    tls_context_free(client);
    for (int i = 0; i < 4 && rc == 0; i++) {
        rc = move(l->c, l->s, &plain, &l->server_error);
        rc = rc == 0 ? move(l->s, l->c, &plain, &l->client_error) : rc;
    }
    return rc == 0 && tls_session_is_ready(l->s) && tls_session_is_ready(l->c);
}

static void tear_down(struct lab *l)
{
    static const char *const names[] = {"ca", "other", "server", "a", "b"};
    _cleanup_free_ char *crl = path_in(l, "crl.pem");

    tls_session_free(l->s);
    tls_session_free(l->c);
    tls_context_free(l->server);
    err_clear(&l->server_error);
    err_clear(&l->client_error);
    drop_identity(&l->ca);
    drop_identity(&l->other_ca);
    (void)remove(crl);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        _cleanup_free_ char *cert = xasprintf("%s/%s.pem", l->dir, names[i]);
        _cleanup_free_ char *key = xasprintf("%s/%s.key", l->dir, names[i]);

        (void)remove(cert);
        (void)remove(key);
    }
    (void)remove(l->dir);
}
#define _cleanup_lab_ _cleanup_(tear_down)

/* Makes a client's certificate with the name `a`. */
static void make_client(struct lab *l, const struct identity *issuer, long seconds)
{
    struct identity a = make(l, "alice", issuer, seconds);

    save(l, "a", &a);
    drop_identity(&a);
}

static bool reload(struct tls_context *c)
{
    assert_int_equal(tls_context_read_changes(c, NULL), 0);
    return tls_context_switch(c);
}

TEST(tls, bytes_arrive_in_both_directions)
{
    _cleanup_lab_ struct lab l = {0};
    _cleanup_strbuf_ struct strbuf plain = {0};
    _cleanup_strbuf_ struct strbuf large = {0};

    set_up(&l);
    assert_int_equal(make_context(&l, "server", NULL, NULL, true, &l.server, NULL), 0);
    assert_true(connects(&l, NULL, "ca", "store.lab"));
    assert_null(tls_session_peer_name(l.s));
    tls_session_write(l.c, BYTES_LITERAL("hello"));
    assert_int_equal(move(l.c, l.s, &plain, NULL), 0);
    assert_string_equal(strbuf_cstr(&plain), "hello");
    memset(strbuf_reserve(&large, 100000), 'x', 100000);
    large.len = 100000;
    strbuf_clear(&plain);
    tls_session_write(l.s, strbuf_bytes(&large));
    assert_int_equal(move(l.s, l.c, &plain, NULL), 0);
    assert_true(bytes_eq(strbuf_bytes(&plain), strbuf_bytes(&large)));
    tls_session_end(l.s);
    assert_int_equal(move(l.s, l.c, &plain, NULL), -EPIPE);
}

TEST(tls, client_accepts_only_the_server_that_it_asked_for)
{
    _cleanup_lab_ struct lab l = {0};

    set_up(&l);
    assert_int_equal(make_context(&l, "server", NULL, NULL, true, &l.server, NULL), 0);
    assert_true(connects(&l, NULL, "ca", "127.0.0.1"));
    assert_false(connects(&l, NULL, "ca", "127.0.0.2"));
    assert_false(connects(&l, NULL, "ca", "other.lab"));
    assert_non_null(strstr(l.client_error.text, "certificate"));
    assert_false(connects(&l, NULL, "other", "store.lab"));
}

TEST(tls, server_accepts_only_valid_certificates_of_its_ca)
{
    _cleanup_lab_ struct lab l = {0};
    _cleanup_free_ char *name = NULL;

    set_up(&l);
    assert_int_equal(make_context(&l, "server", "ca", NULL, true, &l.server, NULL), 0);
    assert_false(connects(&l, NULL, "ca", "store.lab"));
    make_client(&l, &l.other_ca, 86400);
    assert_false(connects(&l, "a", "ca", "store.lab"));
    make_client(&l, &l.ca, -60);
    assert_false(connects(&l, "a", "ca", "store.lab"));
    assert_non_null(strstr(l.server_error.text, "expired"));
    make_client(&l, &l.ca, 86400);
    assert_true(connects(&l, "a", "ca", "store.lab"));
    name = tls_session_peer_name(l.s);
    assert_string_equal(name, "alice");
    assert_true(tls_session_peer_is(l.s, "store.lab"));
    assert_false(tls_session_peer_is(l.s, "alice.lab"));
}

TEST(tls, revoked_certificate_is_refused_and_open_sessions_are_found)
{
    _cleanup_lab_ struct lab l = {0};
    struct identity a;

    set_up(&l);
    a = make(&l, "alice", &l.ca, 86400);
    save(&l, "a", &a);
    save_revoked(&l, NULL);
    assert_int_equal(make_context(&l, "server", "ca", "crl", true, &l.server, NULL), 0);
    assert_true(connects(&l, "a", "ca", "store.lab"));
    assert_true(tls_session_recheck(l.s, l.server));
    save_revoked(&l, &a);
    assert_true(reload(l.server));
    assert_false(tls_session_recheck(l.s, l.server));
    assert_false(connects(&l, "a", "ca", "store.lab"));
    assert_non_null(strstr(l.server_error.text, "revoked"));
    drop_identity(&a);
}

TEST(tls, broken_file_is_named_and_the_previous_files_stay_in_use)
{
    _cleanup_lab_ struct lab l = {0};
    _cleanup_free_ char *cert = NULL;
    _cleanup_err_ struct err e = {0};
    struct tls_context *none;
    struct identity next;
    FILE *f;

    set_up(&l);
    assert_int_equal(make_context(&l, "server", NULL, NULL, true, &l.server, NULL), 0);
    assert_false(reload(l.server));
    cert = path_in(&l, "server.pem");
    f = fopen(cert, "w");
    (void)fputs("no certificate", f);
    (void)fclose(f);
    assert_true(tls_context_read_changes(l.server, &e) < 0);
    assert_false(tls_context_switch(l.server));
    assert_non_null(strstr(e.text, cert));
    assert_true(connects(&l, NULL, "ca", "store.lab"));
    next = make(&l, "next", &l.ca, 86400);
    save(&l, "server", &next);
    drop_identity(&next);
    assert_true(reload(l.server));
    assert_true(connects(&l, NULL, "ca", "store.lab"));
    assert_true(make_context(&l, "none", NULL, NULL, true, &none, &e) < 0);
    assert_non_null(strstr(e.text, "none.pem"));
}

TEST(tls, plain_text_on_a_tls_port_is_an_error)
{
    _cleanup_lab_ struct lab l = {0};
    _cleanup_strbuf_ struct strbuf plain = {0};

    set_up(&l);
    assert_int_equal(make_context(&l, "server", NULL, NULL, true, &l.server, NULL), 0);
    l.s = tls_session_new(l.server, NULL);
    assert_int_equal(
        tls_session_feed(l.s, BYTES_LITERAL("GET / HTTP/1.1\r\n\r\n"), &plain, &l.server_error),
        -EPROTO);
    assert_int_equal(plain.len, 0);
}

/* ---- lean sessions, against a client of OpenSSL ---- */

/* Moves the client's output to the server in pieces, and the server's output back. */
static int relay(struct lab *l, SSL *client, struct strbuf *plain)
{
    _cleanup_strbuf_ struct strbuf wire = {0};
    uint8_t piece[5003];
    int n, rc = 0;

    while (rc == 0 && (n = BIO_read(SSL_get_wbio(client), piece, sizeof(piece))) > 0) {
        rc = tls_session_feed(l->s, bytes_make(piece, (size_t)n), plain, NULL);
    }
    tls_session_take(l->s, &wire);
    (void)BIO_write(SSL_get_rbio(client), wire.data, (int)wire.len);
    return rc;
}

static void assert_echo(struct lab *l, SSL *client, size_t len)
{
    _cleanup_strbuf_ struct strbuf plain = {0};
    _cleanup_free_ uint8_t *sent = xmalloc(len), *back = xmalloc(len);

    for (size_t i = 0; i < len; i++) {
        sent[i] = (uint8_t)(i % 251);
    }
    assert_int_equal(SSL_write(client, sent, (int)len), len);
    assert_int_equal(relay(l, client, &plain), 0);
    assert_int_equal(plain.len, len);
    tls_session_write(l->s, strbuf_bytes(&plain));
    assert_int_equal(relay(l, client, NULL), 0);
    for (size_t at = 0, n; at < len; at += n) {
        assert_int_equal(SSL_read_ex(client, back + at, len - at, &n), 1);
    }
    assert_memory_equal(sent, back, len);
}

struct client_kind {
    const char *suite; /* NULL: TLS 1.2 */
    bool has_certificate;
    uint8_t fragment_limit;
};

static SSL *client_new(const struct client_kind *kind, const struct identity *i)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *client = SSL_new(context);

    SSL_CTX_free(context);
    SSL_set_bio(client, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    assert_true(kind->suite != NULL ? SSL_set_ciphersuites(client, kind->suite)
                                    : SSL_set_max_proto_version(client, TLS1_2_VERSION));
    assert_true(SSL_set_tlsext_max_fragment_length(client, kind->fragment_limit));
    assert_true(SSL_set_block_padding(client, 64));
    assert_true(SSL_use_cert_and_key(client, i->cert, i->key, NULL, 1));
    return client;
}

static void talk_to(const struct client_kind *kind)
{
    _cleanup_lab_ struct lab l = {0};
    _cleanup_strbuf_ struct strbuf plain = {0};
    struct identity a;
    SSL *client;

    set_up(&l);
    a = make(&l, "alice", &l.ca, 86400);
    save_revoked(&l, NULL);
    assert_int_equal(make_context(&l, "server", kind->has_certificate ? "ca" : NULL, "crl", true,
                         &l.server, NULL),
        0);
    l.s = tls_session_new(l.server, NULL);
    client = client_new(kind, &a);
    for (int i = 0; i < 3 && SSL_connect(client) != 1; i++) {
        assert_int_equal(relay(&l, client, &plain), 0);
    }
    assert_echo(&l, client, 1); /* arrives together with the end of the handshake */
    for (size_t len = 1; len < 600; len++) {
        assert_echo(&l, client, len);
    }
    for (size_t len = 3 * 16384 - 1; len <= 3 * 16384 + 1; len++) {
        assert_true(kind->suite == NULL || SSL_key_update(client, (int)(len % 2)));
        assert_echo(&l, client, len);
    }
    assert_true(tls_session_recheck(l.s, l.server));
    save_revoked(&l, &a);
    assert_true(reload(l.server));
    assert_int_equal(tls_session_recheck(l.s, l.server), !kind->has_certificate);
    save_revoked(&l, NULL);
    assert_true(reload(l.server));
    assert_true(tls_session_recheck(l.s, l.server));
    assert_int_equal(SSL_shutdown(client), 0);
    tls_session_end(l.s);
    assert_int_equal(relay(&l, client, &plain), -EPIPE);
    assert_int_equal(SSL_shutdown(client), 1);
    SSL_free(client);
    drop_identity(&a);
}

TEST(tls, a_stranger_cannot_flood_with_key_updates)
{
    _cleanup_lab_ struct lab l = {0};
    _cleanup_strbuf_ struct strbuf plain = {0};
    SSL *client;

    set_up(&l);
    assert_int_equal(make_context(&l, "server", NULL, NULL, true, &l.server, NULL), 0);
    l.s = tls_session_new(l.server, NULL);
    client = client_new(&(struct client_kind){.suite = "TLS_AES_128_GCM_SHA256"}, &l.ca);
    for (int i = 0; i < 3 && SSL_connect(client) != 1; i++) {
        assert_int_equal(relay(&l, client, &plain), 0);
    }
    for (int i = 0; i < 100; i++) {
        assert_true(SSL_key_update(client, 0) == 1 && SSL_do_handshake(client) == 1);
    }
    assert_int_equal(relay(&l, client, &plain), -EPROTO);
    SSL_free(client);
}

TEST(tls, a_session_serves_each_kind_of_client)
{
    static const struct client_kind kinds[] = {
        {"TLS_AES_128_GCM_SHA256", .has_certificate = true},
        {"TLS_AES_256_GCM_SHA384", .has_certificate = true},
        {"TLS_CHACHA20_POLY1305_SHA256", .has_certificate = true},
        {"TLS_AES_256_GCM_SHA384", .has_certificate = true,
            .fragment_limit = TLSEXT_max_fragment_length_512},
        {"TLS_AES_256_GCM_SHA384", .has_certificate = false},
        {NULL, .has_certificate = true},
    };

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        talk_to(&kinds[i]);
    }
}

TEST(tls, a_session_ends_with_the_trust_in_its_ca)
{
    _cleanup_lab_ struct lab l = {0};
    struct identity namesake;

    set_up(&l);
    make_client(&l, &l.ca, 1000);
    assert_int_equal(make_context(&l, "server", "ca", NULL, true, &l.server, NULL), 0);
    assert_true(connects(&l, "a", "ca", "store.lab"));
    assert_in_range(tls_session_expires_s(l.s), 900, 1000);
    namesake = make(&l, "ca", NULL, 86400);
    add_extension(namesake.cert, NID_subject_alt_name, "DNS:a.file.of.another.size");
    assert_true(X509_sign(namesake.cert, namesake.key, EVP_sha256()) > 0);
    save(&l, "ca", &namesake);
    assert_true(reload(l.server));
    assert_false(tls_session_recheck(l.s, l.server));
    save(&l, "ca", &l.ca);
    assert_true(reload(l.server));
    assert_true(tls_session_recheck(l.s, l.server));
    drop_identity(&namesake);
}

TEST_MAIN(UNIT(tls, a_stranger_cannot_flood_with_key_updates),
    UNIT(tls, a_session_ends_with_the_trust_in_its_ca),
    UNIT(tls, a_session_serves_each_kind_of_client), UNIT(tls, bytes_arrive_in_both_directions),
    UNIT(tls, client_accepts_only_the_server_that_it_asked_for),
    UNIT(tls, server_accepts_only_valid_certificates_of_its_ca),
    UNIT(tls, revoked_certificate_is_refused_and_open_sessions_are_found),
    UNIT(tls, broken_file_is_named_and_the_previous_files_stay_in_use),
    UNIT(tls, plain_text_on_a_tls_port_is_an_error))
