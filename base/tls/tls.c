/* A context holds the files. A session wraps OpenSSL's, which handles all records.
 *
 * The file is long because a session is checked again whenever its context has new files: both
 * parts need both structs. */
#include "tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "cert.h"
#include "host_cas.h"
#include "log.h"

enum { CERT, KEY, CA, CRL, FILES, CHUNK = 16 * 1024 };
/* A client's certificates. OpenSSL parses them all before it checks any: 90 KB in 140 ms. */
enum { CLIENT_CHAIN_BYTES_MAX = 32 * 1024 };

enum { TLS_KEY_UPDATES_MAX = 16 /* in a call of tls_session_feed: each derives three keys */ };

/* A file as it was when it was read. */
struct source {
    char *path; /* owned; NULL: not used */
    struct stat st;
    bool missing; /* which was an error when it was noticed */
};

struct tls_context {
    SSL_CTX *ssl;  /* owned, and shared with its sessions */
    SSL_CTX *next; /* owned; read, but not in use yet; or NULL */
    struct source files[FILES];
    char *client_names, *ciphers; /* owned, or NULL */
    enum tls_version version_min;
    bool is_server, is_proof_optional, ignores_expiry;
};

struct tls_session {
    SSL *ssl;           /* owned, with its BIO */
    SSL_CTX *files;     /* a reference: the handshake has used these files */
    struct bytes in;    /* from the socket, during tls_session_feed */
    struct strbuf out;  /* for the socket */
    unsigned n_updates; /* of keys, in this call of tls_session_feed */
    const char *abuse;  /* static; why the session is over though OpenSSL would go on, or NULL */
    bool is_ready, ignores_expiry, is_distrusted;
};

/* ---- context ---- */

/* Fills reterr with OpenSSL's first reason, which names neither file nor remedy. */
static int fail(struct err *reterr, const char *what, const char *path)
{
    unsigned long code = ERR_peek_error();
    const char *reason = ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code))
        : code != 0                             ? ERR_reason_error_string(code)
                                                : NULL;
    int rc = err_set(reterr, -EINVAL, "%s%s%s: %s", what, path != NULL ? " " : "",
        path != NULL ? path : "", reason != NULL ? reason : "not valid");

    ERR_clear_error();
    return rc;
}

static int load_own(struct tls_context *c, SSL_CTX *ssl, struct err *reterr)
{
    const struct source *cert = &c->files[CERT], *key = &c->files[KEY];

    if (cert->path == NULL) {
        return c->is_server
            ? err_set(reterr, -EINVAL, "a TLS server needs a certificate and its key")
            : 0;
    }
    if (key->path == NULL) {
        return err_set(reterr, -EINVAL, "the certificate %s needs its key", cert->path);
    }
    if (SSL_CTX_use_certificate_chain_file(ssl, cert->path) != 1) {
        return fail(reterr, "cannot use the certificate", cert->path);
    }
    if (SSL_CTX_use_PrivateKey_file(ssl, key->path, SSL_FILETYPE_PEM) != 1) {
        return fail(reterr, "cannot use the key", key->path);
    }
    if (SSL_CTX_check_private_key(ssl) != 1) {
        return err_set(reterr, -EINVAL, "the key %s does not belong to the certificate %s",
            key->path, cert->path);
    }
    if ((key->st.st_mode & S_IROTH) != 0) {
        log_warn("every user of this host may read the key %s: run chmod o-r on it", key->path);
    }
    return 0;
}

/* A CA without a list has revoked nothing, as in etcd. A list with a wrong signature is that of
 * another CA with the same name; its serial numbers still count. */
static int on_verified(int ok, X509_STORE_CTX *check)
{
    bool ignores_expiry = X509_STORE_get_ex_data(X509_STORE_CTX_get0_store(check), 0) != NULL;
    int error = X509_STORE_CTX_get_error(check);

    if (error == X509_V_ERR_UNABLE_TO_GET_CRL || error == X509_V_ERR_CRL_SIGNATURE_FAILURE ||
        (error == X509_V_ERR_CERT_HAS_EXPIRED && ignores_expiry &&
            X509_STORE_CTX_get_error_depth(check) == 0)) {
        X509_STORE_CTX_set_error(check, X509_V_OK);
        ERR_clear_error(); /* SSL_get_error would take it for a failure of the next read */
        return 1;
    }
    return ok;
}

/* An expired list refuses new connections. It ends no open link: a cluster would lose its leader.
 */
static int on_verified_again(int ok, X509_STORE_CTX *check)
{
    return X509_STORE_CTX_get_error(check) == X509_V_ERR_CRL_HAS_EXPIRED || on_verified(ok, check);
}

static bool has_ca_named(const STACK_OF(X509_OBJECT) * all, const X509_NAME *name)
{
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        const X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));

        if (ca != NULL && X509_NAME_cmp(X509_get_subject_name(ca), name) == 0) {
            return true;
        }
    }
    return false;
}

static void warn_of_lists(const STACK_OF(X509_OBJECT) * all, const char *path)
{
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        const X509_CRL *crl = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(all, i));
        const ASN1_TIME *end = crl != NULL ? X509_CRL_get0_nextUpdate(crl) : NULL;

        if (crl != NULL && !has_ca_named(all, X509_CRL_get_issuer(crl))) {
            log_warn("the issuer of a CRL in %s is not in the CA file. The list revokes only "
                     "certificates of its own issuer: check the file",
                path);
        }
        if (end != NULL && ASN1_TIME_cmp_time_t(end, time(NULL)) < 0) {
            log_warn(
                "a CRL in %s is out of date, and shuts out all certificates of its CA: renew it",
                path);
        }
    }
}

static bool load_host_cas(SSL_CTX *ssl)
{
    const char *built_in = X509_get_default_cert_file(), *bundle = host_cas_bundle(built_in);
    bool is_chosen = getenv(X509_get_default_cert_file_env()) != NULL ||
        getenv(X509_get_default_cert_dir_env()) != NULL;

    if (SSL_CTX_set_default_verify_paths(ssl) != 1) {
        return false;
    }
    return is_chosen || bundle == built_in || SSL_CTX_load_verify_file(ssl, bundle) == 1;
}

static int load_trust(struct tls_context *c, SSL_CTX *ssl, struct err *reterr)
{
    const char *ca = c->files[CA].path, *crl = c->files[CRL].path;
    X509_STORE *store = SSL_CTX_get_cert_store(ssl);
    STACK_OF(X509_NAME) * names;

    if (ca == NULL) {
        if (c->is_server || c->is_proof_optional) {
            return 0;
        }
        if (!load_host_cas(ssl)) {
            return fail(reterr, "cannot read the CAs of this host", NULL);
        }
        SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER, NULL);
        return 0;
    }
    if (SSL_CTX_load_verify_file(ssl, ca) != 1) {
        return fail(reterr, "cannot use the CA file", ca);
    }
    (void)X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN); /* an intermediate CA will do */
    (void)X509_STORE_set_ex_data(store, 0, c->ignores_expiry ? store : NULL); /* a flag */
    X509_STORE_set_verify_cb(store, on_verified);
    names = SSL_load_client_CA_file(ca);
    SSL_CTX_set_client_CA_list(ssl, names);
    SSL_CTX_set_verify(
        ssl, SSL_VERIFY_PEER | (c->is_proof_optional ? 0 : SSL_VERIFY_FAIL_IF_NO_PEER_CERT), NULL);
    if (crl != NULL) {
        X509_LOOKUP *lookup = X509_STORE_add_lookup(store, X509_LOOKUP_file());

        if (X509_load_crl_file(lookup, crl, X509_FILETYPE_PEM) <= 0 &&
            X509_load_crl_file(lookup, crl, X509_FILETYPE_ASN1) <= 0) {
            return fail(reterr, "cannot use the list of revoked certificates", crl);
        }
        (void)X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
#if OPENSSL_VERSION_PREREQ(3, 3)
        STACK_OF(X509_OBJECT) *objects = X509_STORE_get1_objects(store);

        warn_of_lists(objects, crl);
        sk_X509_OBJECT_pop_free(objects, X509_OBJECT_free);
#else
        warn_of_lists(X509_STORE_get0_objects(store), crl);
#endif
    }
    return 0;
}

static int choose_protocol(SSL *ssl, const unsigned char **ret, unsigned char *ret_len,
    const unsigned char *offered, unsigned offered_len, void *arg)
{
    static const unsigned char known[] = "\x02h2\x08http/1.1";

    (void)ssl;
    (void)arg;
    /* A client without a common protocol goes on without any: the first bytes tell. */
    return SSL_select_next_proto((unsigned char **)(uintptr_t)ret, ret_len, known,
               sizeof(known) - 1, offered, offered_len) == OPENSSL_NPN_NEGOTIATED
        ? SSL_TLSEXT_ERR_OK
        : SSL_TLSEXT_ERR_NOACK;
}

static int set_rules(const struct tls_context *c, SSL_CTX *ssl, struct err *reterr)
{
    static const unsigned char offered[] = "\x02h2";

    (void)SSL_CTX_set_min_proto_version(
        ssl, c->version_min == TLS_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION);
    (void)SSL_CTX_set_options(
        ssl, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    (void)SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_num_tickets(ssl, 0);
    (void)SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    if (c->is_server) {
        SSL_CTX_set_alpn_select_cb(ssl, choose_protocol, NULL);
        (void)SSL_CTX_set_max_cert_list(ssl, CLIENT_CHAIN_BYTES_MAX);
    } else {
        (void)SSL_CTX_set_alpn_protos(ssl, offered, sizeof(offered) - 1);
    }
    if (c->ciphers != NULL && SSL_CTX_set_cipher_list(ssl, c->ciphers) != 1) {
        return fail(reterr, "cannot use the ciphers", c->ciphers);
    }
    return 0;
}

static void expect_client_names(const struct tls_context *c, SSL_CTX *ssl)
{
    X509_VERIFY_PARAM *param = SSL_CTX_get0_param(ssl);
    _cleanup_free_ char *names = c->client_names != NULL ? xstrdup(c->client_names) : NULL;
    char *rest = names;
    const char *name;

    X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    while ((name = strsep(&rest, ", ")) != NULL) {
        if (*name != '\0' && X509_VERIFY_PARAM_add1_host(param, name, 0) != 1) {
            decree_fatal("out of memory for TLS");
        }
    }
}

/* If the certificate's file has no chain, OpenSSL would make and verify one from the CAs in each
 * handshake. The root stays out: the other side would only spend time on parsing it. */
static void complete_own_chain(SSL_CTX *ssl)
{
    STACK_OF(X509) *chain = NULL;

    (void)SSL_CTX_get0_chain_certs(ssl, &chain);
    if (chain == NULL) {
        (void)SSL_CTX_build_cert_chain(
            ssl, SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
        ERR_clear_error();
    }
}

/* Reads all files into c->next, if all are right. */
static int load(struct tls_context *c, struct err *reterr)
{
    SSL_CTX *ssl = SSL_CTX_new(c->is_server ? TLS_server_method() : TLS_client_method());
    int rc;

    if (ssl == NULL) {
        decree_fatal("out of memory for TLS");
    }
    ERR_clear_error();
    rc = set_rules(c, ssl, reterr);
    rc = rc == 0 ? load_own(c, ssl, reterr) : rc;
    rc = rc == 0 ? load_trust(c, ssl, reterr) : rc;
    expect_client_names(c, ssl);
    if (rc < 0) {
        SSL_CTX_free(ssl);
        return rc;
    }
    complete_own_chain(ssl);
    SSL_CTX_free(c->next);
    c->next = ssl;
    return 0;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
        a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

/* Looks at all files. Returns whether one has changed, or -errno once for each file that is gone.
 */
static int look(struct tls_context *c, struct err *reterr)
{
    int changed = 0;

    for (size_t i = 0; i < FILES; i++) {
        struct source *f = &c->files[i];
        struct stat st;

        if (f->path == NULL) {
            continue;
        }
        if (stat(f->path, &st) < 0) {
            if (f->missing) {
                continue;
            }
            f->missing = true;
            return err_because(reterr, -errno, "cannot read %s", f->path);
        }
        changed = changed || f->missing || !is_same_file(&st, &f->st);
        f->missing = false;
        f->st = st;
    }
    return changed;
}

static int context_new(
    const struct tls_options *o, bool is_server, struct tls_context **ret, struct err *reterr)
{
    const char *const paths[FILES] = {
        [CERT] = o->cert_file, [KEY] = o->key_file, [CA] = o->ca_file, [CRL] = o->crl_file};
    struct tls_context *c = xcalloc(1, sizeof(*c));
    int rc;

    c->is_server = is_server;
    c->is_proof_optional = o->is_proof_optional;
    c->ignores_expiry = o->ignores_expiry;
    c->version_min = o->version_min;
    c->ciphers = o->ciphers != NULL ? xstrdup(o->ciphers) : NULL;
    c->client_names = o->client_names != NULL ? xstrdup(o->client_names) : NULL;
    for (size_t i = 0; i < FILES; i++) {
        c->files[i].path = paths[i] != NULL ? xstrdup(paths[i]) : NULL;
    }
    rc = look(c, reterr);
    rc = rc >= 0 ? load(c, reterr) : rc;
    if (rc < 0) {
        tls_context_free(c);
        return rc;
    }
    (void)tls_context_switch(c);
    *ret = c;
    return 0;
}

int tls_context_new_server(
    const struct tls_options *o, struct tls_context **ret, struct err *reterr)
{
    return context_new(o, true, ret, reterr);
}

int tls_context_new_client(
    const struct tls_options *o, struct tls_context **ret, struct err *reterr)
{
    return context_new(o, false, ret, reterr);
}

struct tls_context *tls_context_free(struct tls_context *c)
{
    if (c != NULL) {
        SSL_CTX_free(c->ssl);
        SSL_CTX_free(c->next);
        for (size_t i = 0; i < FILES; i++) {
            free(c->files[i].path);
        }
        free(c->ciphers);
        free(c->client_names);
        free(c);
    }
    return NULL;
}

static uint64_t expires_s(const X509 *x)
{
    int days = 0, seconds = 0;

    if (x == NULL || ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(x)) != 1) {
        return UINT64_MAX;
    }
    return (uint64_t)MAX((int64_t)days * 24 * 60 * 60 + seconds, (int64_t)0);
}

uint64_t tls_context_expires_s(const struct tls_context *c)
{
    return expires_s(SSL_CTX_get0_certificate(c->ssl));
}

int tls_context_read_changes(struct tls_context *c, struct err *reterr)
{
    int rc = look(c, reterr);

    return rc > 0 ? load(c, reterr) : rc;
}

bool tls_context_switch(struct tls_context *c)
{
    if (c->next == NULL) {
        return false;
    }
    SSL_CTX_free(c->ssl);
    c->ssl = TAKE_PTR(c->next);
    return true;
}

/* ---- session ----
 *
 * OpenSSL reads from the bytes of tls_session_feed, and appends to `out`. Its own memory BIOs would
 * copy everything once more, and never give back memory. */

static int on_ssl_read(BIO *bio, char *data, int size)
{
    struct tls_session *s = BIO_get_data(bio);
    size_t n = MIN((size_t)size, s->in.len);

    BIO_clear_retry_flags(bio);
    if (n == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(data, s->in.data, n);
    s->in = bytes_make(s->in.data + n, s->in.len - n);
    return (int)n;
}

static int on_ssl_write(BIO *bio, const char *data, int size)
{
    struct tls_session *s = BIO_get_data(bio);

    strbuf_append(&s->out, data, (size_t)size);
    return size;
}

static long on_ssl_control(BIO *bio, int command, long number, void *data)
{
    (void)bio;
    (void)number;
    (void)data;
    return command == BIO_CTRL_FLUSH;
}

/* OpenSSL takes any number of records without data, and of key updates. */
static void on_message(int is_sent, int version _unused_, int type, const void *bytes, size_t n,
    SSL *ssl _unused_, void *data)
{
    struct tls_session *s = data;

    if (!is_sent && type == SSL3_RT_HANDSHAKE && n > 0 &&
        *(const uint8_t *)bytes == SSL3_MT_KEY_UPDATE && ++s->n_updates > TLS_KEY_UPDATES_MAX) {
        s->abuse = "too many key updates";
        s->in.len = 0;
    }
}

static BIO *new_bio(struct tls_session *s)
{
    static BIO_METHOD *method; /* as long as the process */
    BIO *bio;

    if (method == NULL) {
        method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "session");
        if (method == NULL || BIO_meth_set_read(method, on_ssl_read) != 1 ||
            BIO_meth_set_write(method, on_ssl_write) != 1 ||
            BIO_meth_set_ctrl(method, on_ssl_control) != 1) {
            decree_fatal("out of memory for TLS");
        }
    }
    bio = BIO_new(method);
    if (bio != NULL) {
        BIO_set_data(bio, s);
        BIO_set_init(bio, 1);
    }
    return bio;
}

static void expect_name(SSL *ssl, const char *name)
{
    uint8_t address[16];

    if (inet_pton(AF_INET, name, address) == 1 || inet_pton(AF_INET6, name, address) == 1) {
        (void)X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name);
    } else if (name[0] != '\0') {
        SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
        (void)X509_VERIFY_PARAM_set1_host(SSL_get0_param(ssl), name, 0);
        (void)SSL_set_tlsext_host_name(ssl, name);
    }
}

struct tls_session *tls_session_new(const struct tls_context *c, const char *name)
{
    struct tls_session *s = xcalloc(1, sizeof(*s));
    BIO *bio = new_bio(s);

    decree_assert(c->is_server == (name == NULL));
    s->ssl = SSL_new(c->ssl);
    s->files = c->ssl;
    s->ignores_expiry = c->ignores_expiry;
    if (s->ssl == NULL || bio == NULL || SSL_CTX_up_ref(s->files) != 1) {
        decree_fatal("out of memory for TLS");
    }
    SSL_set_bio(s->ssl, bio, bio);
    SSL_set_msg_callback(s->ssl, on_message);
    (void)SSL_set_msg_callback_arg(s->ssl, s);
    if (c->is_server) {
        SSL_set_accept_state(s->ssl);
    } else {
        expect_name(s->ssl, name);
        SSL_set_connect_state(s->ssl);
        (void)SSL_do_handshake(s->ssl); /* writes the first message */
    }
    return s;
}

struct tls_session *tls_session_free(struct tls_session *s)
{
    if (s != NULL) {
        SSL_free(s->ssl);
        SSL_CTX_free(s->files);
        strbuf_deinit(&s->out);
        free(s);
    }
    return NULL;
}

static int session_error(struct tls_session *s, int result, struct err *reterr)
{
    long verdict = SSL_get_verify_result(s->ssl);

    switch (SSL_get_error(s->ssl, result)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
        return 0;
    case SSL_ERROR_ZERO_RETURN:
        return -EPIPE;
    default:
        if (verdict != X509_V_OK && !SSL_is_init_finished(s->ssl)) {
            ERR_clear_error();
            return err_set(reterr, -EPROTO, "the certificate of the other side is refused: %s",
                X509_verify_cert_error_string(verdict));
        }
        s->is_distrusted = ERR_GET_REASON(ERR_peek_error()) == SSL_R_TLSV1_ALERT_UNKNOWN_CA;
        (void)fail(reterr,
            ERR_GET_REASON(ERR_peek_error()) > SSL_AD_REASON_OFFSET ? "the other side refuses TLS"
                                                                    : "TLS",
            NULL);
        return -EPROTO;
    }
}

/* Borrowed; NULL if there is none, or nobody has verified it. */
static X509 *peer_certificate(const struct tls_session *s)
{
    X509 *x = SSL_get0_peer_certificate(s->ssl);

    return (SSL_get_verify_mode(s->ssl) & SSL_VERIFY_PEER) != 0 &&
            SSL_get_verify_result(s->ssl) == X509_V_OK
        ? x
        : NULL;
}

/* Leaves the bytes after the handshake in s->in. */
static int shake_hands(struct tls_session *s, struct err *reterr)
{
    int result = SSL_do_handshake(s->ssl), rc = result == 1 ? 0 : session_error(s, result, reterr);

    /* 32 KiB, while the other side may take its time. Before 3.0.14, OpenSSL would also free the
     * buffer while it reads the body of a record (CVE-2024-4741). */
    if (strcmp(SSL_rstate_string(s->ssl), "RH") == 0 && SSL_has_pending(s->ssl) == 0) {
        (void)SSL_free_buffers(s->ssl);
    }
    s->is_ready = result == 1;
    return rc;
}

static int read_records(struct tls_session *s, struct strbuf *ret_plain, struct err *reterr)
{
    int n;

    do {
        n = SSL_read(s->ssl, strbuf_reserve(ret_plain, CHUNK), CHUNK);
        ret_plain->len += (size_t)MAX(n, 0);
    } while (n > 0 && (s->in.len > 0 || SSL_has_pending(s->ssl) == 1));
    return n > 0 ? 0 : session_error(s, n, reterr);
}

int tls_session_feed(
    struct tls_session *s, struct bytes received, struct strbuf *ret_plain, struct err *reterr)
{
    int rc;

    s->in = received;
    s->n_updates = 0;
    ERR_clear_error();
    rc = s->is_ready ? 0 : shake_hands(s, reterr);
    if (s->is_ready && s->abuse == NULL) {
        rc = read_records(s, ret_plain, reterr);
    }
    s->in = (struct bytes){0}; /* the caller's */
    return s->abuse != NULL ? err_set(reterr, -EPROTO, "TLS: %s", s->abuse) : rc;
}

bool tls_session_is_distrusted(const struct tls_session *s)
{
    return s->is_distrusted;
}

void tls_leave_thread(void)
{
    OPENSSL_thread_stop();
}

void tls_session_write(struct tls_session *s, struct bytes plain)
{
    decree_assert(s->is_ready);
    ERR_clear_error();
    for (size_t at = 0; at < plain.len && s->abuse == NULL;) {
        int n = SSL_write(s->ssl, plain.data + at, (int)MIN(plain.len - at, (size_t)CHUNK));

        if (n <= 0) { /* later bytes must not follow the gap */
            s->abuse = "the other side has stopped within a message";
            return;
        }
        at += (size_t)n;
    }
}

bool tls_session_is_broken(const struct tls_session *s)
{
    return s->abuse != NULL;
}

void tls_session_take(struct tls_session *s, struct strbuf *out)
{
    if (out->cap == 0) {
        *out = s->out;
    } else {
        strbuf_append_bytes(out, strbuf_bytes(&s->out));
        strbuf_deinit(&s->out);
    }
    strbuf_init(&s->out);
}

void tls_session_end(struct tls_session *s)
{
    (void)SSL_shutdown(s->ssl);
    ERR_clear_error();
}

bool tls_session_is_ready(const struct tls_session *s)
{
    return s->is_ready;
}

/* ---- the certificate of the other side ---- */

char *tls_session_peer_name(const struct tls_session *s)
{
    X509 *x = peer_certificate(s);

    return x != NULL ? cert_x509_name(x) : NULL;
}

struct digest tls_session_peer_key(const struct tls_session *s)
{
    decree_assert(peer_certificate(s) != NULL);
    return cert_x509_key(peer_certificate(s));
}

struct digest tls_session_ca_key(const struct tls_session *s)
{
    STACK_OF(X509) *chain = SSL_get0_verified_chain(s->ssl);

    decree_assert(peer_certificate(s) != NULL);
    return cert_x509_key(sk_X509_value(chain, sk_X509_num(chain) - 1));
}

bool tls_session_peer_is(const struct tls_session *s, const char *host)
{
    X509 *x = peer_certificate(s);

    return x != NULL &&
        (X509_check_host(x, host, 0,
             X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT,
             NULL) == 1 ||
            X509_check_ip_asc(x, host, 0) == 1);
}

size_t tls_session_chain_bytes(const struct tls_session *s)
{
    enum { PARSED_TIMES = 10 /* a parsed certificate, against its bytes */ };
    STACK_OF(X509) *sent = SSL_get_peer_cert_chain(s->ssl);
    size_t bytes = 0;

    for (int i = 0; i < sk_X509_num(sent); i++) {
        bytes += (size_t)MAX(i2d_X509(sk_X509_value(sent, i), NULL), 0);
    }
    return PARSED_TIMES * bytes;
}

uint64_t tls_session_expires_s(const struct tls_session *s)
{
    return expires_s(s->ignores_expiry ? NULL : peer_certificate(s));
}

bool tls_session_recheck(const struct tls_session *s, const struct tls_context *c)
{
    X509 *peer = peer_certificate(s);
    X509_STORE_CTX *check;
    bool ret;

    /* OpenSSL has verified it against the present files. */
    if (peer == NULL || s->files == c->ssl) {
        return tls_session_expires_s(s) > 0;
    }
    check = X509_STORE_CTX_new();
    if (check == NULL) {
        decree_fatal("out of memory for TLS");
    }
    ret = X509_STORE_CTX_init(
              check, SSL_CTX_get_cert_store(c->ssl), peer, SSL_get_peer_cert_chain(s->ssl)) == 1 &&
        X509_STORE_CTX_set_default(check, c->is_server ? "ssl_client" : "ssl_server") == 1;
    X509_STORE_CTX_set_verify_cb(check, on_verified_again);
    ret = ret && X509_verify_cert(check) == 1;
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return ret;
}
