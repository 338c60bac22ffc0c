/* The rule behind all checks: no option may seem to protect a port that stays open. Plain URLs
 * beside https:// URLs are allowed, such as http://127.0.0.1:2379 or a URL for metrics.
 *
 * etcd has the same options twice, for the client port and for the peer port. A table names them.
 */
#include "store_tls.h"

#include <errno.h>
#include <openssl/ssl.h>

#include "cert.h"
#include "clock.h"
#include "file.h"
#include "host_names.h"
#include "log.h"

#define AUTO_CERT "auto-tls.crt"
#define AUTO_KEY "auto-tls.key"

enum {
    DAY_S = 24 * 60 * 60,
    AUTO_VALID_S = 3650 * DAY_S, /* people copy this certificate to their clients by hand */
    WARNING_S = 14 * DAY_S,
};

/* ---- options ---- */

enum {
    CERT,
    KEY,
    AUTO,
    CA,
    NEEDS_CA /* the first of the options that need a CA */,
    PORT_OPTIONS = 11
};

static const struct port {
    const char *name, *flag_prefix;
    unsigned number;
    enum option_id options[PORT_OPTIONS]; /* up to OPT_END */
} client_port = {"client", "", 2379,
    {OPT_CERT_FILE, OPT_KEY_FILE, OPT_AUTO_TLS, OPT_TRUSTED_CA_FILE, OPT_CLIENT_CERT_AUTH,
        OPT_CLIENT_CRL_FILE, OPT_CLIENT_CERT_ALLOWED_HOSTNAME, OPT_END}},
  peer_port = {"peer", "peer-", 2380,
      {OPT_PEER_CERT_FILE, OPT_PEER_KEY_FILE, OPT_PEER_AUTO_TLS, OPT_PEER_TRUSTED_CA_FILE,
          OPT_PEER_CLIENT_CERT_AUTH, OPT_PEER_CRL_FILE, OPT_PEER_CERT_ALLOWED_HOSTNAME,
          OPT_PEER_CERT_ALLOWED_CN, OPT_PEER_CLIENT_CERT_FILE, OPT_PEER_CLIENT_KEY_FILE, OPT_END}};

/* The value, or NULL if it is empty or a flag is off. */
static const char *given(const struct options *o, enum option_id id)
{
    const char *value = option_string(o, id);

    return value[0] != '\0' && strcmp(value, "no") != 0 && strcmp(value, "false") != 0 ? value
                                                                                       : NULL;
}

/* The origin of the port's first given option from an index on, or NULL. */
static const char *first_given(const struct options *o, const struct port *port, size_t from)
{
    for (size_t i = from; port->options[i] != OPT_END; i++) {
        if (given(o, port->options[i]) != NULL) {
            return option_origin(o, port->options[i]);
        }
    }
    return NULL;
}

/* The first URL of an option with TLS, the caller's; or NULL. */
static char *first_tls_url(const struct options *o, enum option_id id)
{
    const char *url = strstr(option_string(o, id), "https://");

    return url != NULL ? xstrndup(url, strcspn(url, ", ")) : NULL;
}

/* url: an https:// URL of the port, or NULL. */
static int check_port(
    const struct options *o, const struct port *port, const char *url, struct err *reterr)
{
    const char *any = first_given(o, port, 0), *needs_ca = first_given(o, port, NEEDS_CA);
    const char *prefix = port->flag_prefix;
    bool has_cert = given(o, port->options[CERT]) != NULL;
    bool is_auto = given(o, port->options[AUTO]) != NULL;

    if (url == NULL) {
        return any == NULL ? 0
                           : err_set(reterr, -EINVAL,
                                 "%s protects nothing, since no %s URL begins with https://: write "
                                 "--listen-%s-urls https://HOST:%u, or leave out the option",
                                 any, port->name, port->name, port->number);
    }
    if (has_cert != (given(o, port->options[KEY]) != NULL)) {
        return err_set(reterr, -EINVAL, "%s needs --%s%s FILE too", any, prefix,
            has_cert ? "key-file" : "cert-file");
    }
    if (!has_cert && !is_auto) {
        return err_set(reterr, -EINVAL,
            "%s needs a certificate: name one with --%scert-file and --%skey-file, or let "
            "--%sauto-tls make one. --secure does all this for a cluster",
            url, prefix, prefix, prefix);
    }
    if (has_cert && is_auto) {
        log_warn("%s has no effect beside a certificate", option_origin(o, port->options[AUTO]));
    }
    return needs_ca == NULL || given(o, port->options[CA]) != NULL
        ? 0
        : err_set(reterr, -EINVAL,
              "%s needs --%strusted-ca-file FILE: the CA that signs the certificates of %ss",
              needs_ca, prefix, port->name);
}

static int check_secure(const struct options *o, struct err *reterr)
{
    static const enum option_id urls[] = {OPT_LISTEN_PEER_URLS, OPT_INITIAL_ADVERTISE_PEER_URLS,
        OPT_LISTEN_CLIENT_URLS, OPT_ADVERTISE_CLIENT_URLS};
    const char *other = first_given(o, &client_port, 0);

    other = other != NULL ? other : first_given(o, &peer_port, 0);
    if (other == NULL && option_is_set(o, OPT_INITIAL_CLUSTER)) {
        other = option_origin(o, OPT_INITIAL_CLUSTER);
    }
    if (other != NULL) {
        return err_set(reterr, -EINVAL,
            "leave out %s: a cluster with its own CA (--secure, --join) makes its certificates "
            "itself, and members join it with a token",
            other);
    }
    for (size_t i = 0; i < ARRAY_SIZE(urls); i++) {
        const char *value = option_string(o, urls[i]);
        bool is_peer = i < 2;

        if (option_is_set(o, urls[i]) &&
            (strstr(value, "https://") == NULL || (is_peer && strstr(value, "http://") != NULL))) {
            return err_set(reterr, -EINVAL,
                "%s: write https://, since a cluster with its own CA (--secure, --join) uses TLS",
                option_origin(o, urls[i]));
        }
    }
    return 0;
}

/* From names as in RFC 8446 and Go, with commas, to OpenSSL's names with colons. The ciphers of TLS
 * 1.3 are always on, as with etcd. */
static int read_ciphers(const struct options *o, char **ret, struct err *reterr)
{
    const struct str_list *suites = option_list(o, OPT_CIPHER_SUITES);
    _cleanup_strbuf_ struct strbuf out = {0};

    for (size_t i = 0; i < suites->n; i++) {
        /* Go has shorter names for two ciphers. */
        _cleanup_free_ char *longer = xasprintf("%s_SHA256", suites->items[i]);
        const char *name = OPENSSL_cipher_name(suites->items[i]);

        name = strcmp(name, "(NONE)") == 0 ? OPENSSL_cipher_name(longer) : name;
        if (strcmp(name, "(NONE)") == 0) {
            return err_set(reterr, -EINVAL,
                "%s: \"%s\" is no cipher; write for example "
                "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
                option_origin(o, OPT_CIPHER_SUITES), suites->items[i]);
        }
        if (strncmp(name, "TLS_", 4) != 0) {
            strbuf_printf(&out, "%s%s", out.len > 0 ? ":" : "", name);
        }
    }
    *ret = out.len > 0 ? strbuf_take_cstr(&out) : NULL;
    return 0;
}

/* ---- contexts ---- */

enum side { SERVER, CLIENT };

/* Replaces *context by a context with these files, and with the rules for all ports. */
static int make(struct tls_context **context, enum side side, const struct options *o,
    struct tls_options files, struct err *reterr)
{
    _cleanup_free_ char *ciphers = NULL;
    int rc = read_ciphers(o, &ciphers, reterr);

    files.ciphers = ciphers;
    files.version_min =
        strcmp(option_string(o, OPT_TLS_MIN_VERSION), "TLS1.3") == 0 ? TLS_1_3 : TLS_1_2;
    *context = tls_context_free(*context);
    return rc < 0 ? rc
                  : (side == SERVER ? tls_context_new_server : tls_context_new_client)(
                        &files, context, reterr);
}

/* Without a certificate it only checks all other files, before the store founds a cluster. */
static int open_clients(struct store_tls *t, const struct options *o, const char *cert,
    const char *key, struct err *reterr)
{
    return make(&t->clients, cert != NULL ? SERVER : CLIENT, o,
        (struct tls_options){.cert_file = cert,
            .key_file = key,
            .ca_file = given(o, OPT_TRUSTED_CA_FILE),
            .crl_file = given(o, OPT_CLIENT_CRL_FILE),
            .client_names = given(o, OPT_CLIENT_CERT_ALLOWED_HOSTNAME)},
        reterr);
}

static int open_peers(struct store_tls *t, const struct options *o, struct err *reterr)
{
    struct tls_options server = {.cert_file = given(o, OPT_PEER_CERT_FILE),
        .key_file = given(o, OPT_PEER_KEY_FILE),
        .ca_file = given(o, OPT_PEER_TRUSTED_CA_FILE),
        .crl_file = given(o, OPT_PEER_CRL_FILE)};
    struct tls_options client = server;
    bool is_auto = server.cert_file == NULL;
    int rc;

    if (is_auto && server.ca_file != NULL) {
        return err_set(reterr, -EINVAL,
            "no CA signs the certificate of --peer-auto-tls: name --peer-cert-file and "
            "--peer-key-file, or leave out %s",
            option_origin(o, OPT_PEER_TRUSTED_CA_FILE));
    }
    if (server.ca_file == NULL ||
        strstr(option_string(o, OPT_LISTEN_PEER_URLS), "http://") != NULL) {
        log_warn("anybody who reaches the peer port can pose as a member: %s",
            server.ca_file == NULL ? "add --peer-trusted-ca-file"
                                   : "remove its http:// URL as soon as all members use https://");
    }
    t->peers = (struct peer_tls){.has_ca = server.ca_file != NULL,
        .skips_hosts = option_flag(o, OPT_PEER_SKIP_CLIENT_SAN_VERIFICATION),
        .common_names = option_list(o, OPT_PEER_CERT_ALLOWED_CN)->items,
        .n_common_names = option_list(o, OPT_PEER_CERT_ALLOWED_CN)->n};
    server.client_names = given(o, OPT_PEER_CERT_ALLOWED_HOSTNAME);
    client.is_proof_optional = is_auto;
    if (given(o, OPT_PEER_CLIENT_CERT_FILE) != NULL) {
        client.cert_file = given(o, OPT_PEER_CLIENT_CERT_FILE);
        client.key_file = given(o, OPT_PEER_CLIENT_KEY_FILE);
    }
    rc = make(&t->peers.client, CLIENT, o, client, reterr);
    return rc == 0 && !is_auto ? make(&t->peers.server, SERVER, o, server, reterr) : rc;
}

int store_tls_open(struct store_tls *t, const struct options *o, struct err *reterr)
{
    _cleanup_free_ char *client_url = first_tls_url(o, OPT_LISTEN_CLIENT_URLS);
    _cleanup_free_ char *peer_url = first_tls_url(o, OPT_LISTEN_PEER_URLS);
    _cleanup_free_ char *ciphers = NULL;
    int rc;

    if (option_flag(o, OPT_SECURE)) {
        rc = check_secure(o, reterr);
        return rc == 0 ? read_ciphers(o, &ciphers, reterr) : rc;
    }
    client_url = client_url != NULL ? client_url : first_tls_url(o, OPT_LISTEN_METRICS_URLS);
    if (client_url == NULL && peer_url == NULL && given(o, OPT_CIPHER_SUITES) != NULL) {
        /* No error: etcd's sample file has ciphers and no TLS. */
        log_warn("%s protects nothing, since no URL begins with https://",
            option_origin(o, OPT_CIPHER_SUITES));
    }
    if (peer_url == NULL &&
        (strstr(option_string(o, OPT_INITIAL_CLUSTER), "https://") != NULL ||
            strstr(option_string(o, OPT_INITIAL_ADVERTISE_PEER_URLS), "https://") != NULL)) {
        return err_set(reterr, -EINVAL,
            "members are listed with https://, and this member listens without TLS: write "
            "--listen-peer-urls https://HOST:2380");
    }
    rc = check_port(o, &client_port, client_url, reterr);
    rc = rc == 0 ? check_port(o, &peer_port, peer_url, reterr) : rc;
    if (rc == 0 && given(o, OPT_TRUSTED_CA_FILE) != NULL &&
        !option_is_set(o, OPT_CLIENT_CERT_AUTH)) {
        log_info(
            "a client's certificate is no login: --client-cert-auth makes its common name a user");
    }
    if (rc == 0 && client_url != NULL) {
        rc = open_clients(t, o, given(o, OPT_CERT_FILE), given(o, OPT_KEY_FILE), reterr);
    }
    return rc == 0 && peer_url != NULL ? open_peers(t, o, reterr) : rc;
}

/* People with passwords, and hosts that want to join, have no certificate. */
int store_tls_open_own(
    struct store_tls *t, const struct options *o, const char *dir, struct err *reterr)
{
    _cleanup_free_ char *cert = xasprintf("%s/" CREDENTIALS_CERT, dir);
    _cleanup_free_ char *key = xasprintf("%s/" CREDENTIALS_KEY, dir);
    _cleanup_free_ char *cas = xasprintf("%s/" CREDENTIALS_ALL_CAS, dir);
    struct tls_options files = {.cert_file = cert, .key_file = key, .ca_file = cas};
    int rc = make(&t->peers.server, SERVER, o, files, reterr);

    t->peers.has_ca = true;
    rc = rc == 0 ? make(&t->peers.client, CLIENT, o, files, reterr) : rc;
    files.is_proof_optional = true;
    /* Many programs read their certificate only once. Its end would keep no thief out: a registered
     * key gets a new certificate without a login, and any other key is refused (trust.h). */
    files.ignores_expiry = true;
    return rc == 0 ? make(&t->clients, SERVER, o, files, reterr) : rc;
}

/* ---- --auto-tls ---- */

/* The certificate signs itself, and clients trust exactly this certificate. So it stays as long as
 * it can. */
static int keep_auto_certificate(const struct options *o, const char *dir, struct err *reterr)
{
    _cleanup_str_list_ struct str_list hosts = host_names_of(o);
    _cleanup_strbuf_ struct strbuf public_key = {0};
    int rc = cert_key_keep(dir, AUTO_KEY, &public_key, reterr);
    _cleanup_free_ char *key = file_load(dir, AUTO_KEY), *old = file_load(dir, AUTO_CERT);
    _cleanup_free_ char *cert = NULL;
    const struct cert_spec spec = {.use = CERT_SERVER,
        .name = "decree auto-tls",
        .hosts = hosts.items,
        .n_hosts = hosts.n,
        .public_key = strbuf_bytes(&public_key),
        .valid_s = AUTO_VALID_S,
        .issuer_key = key};
    struct cert_facts facts;

    if (rc < 0 ||
        (cert_fits(old, &spec) && cert_read(old, &facts) &&
            facts.end_s > clock_wall_s() + WARNING_S)) {
        return rc;
    }
    cert = cert_issue(&spec);
    if (cert == NULL) {
        return err_set(reterr, -EINVAL, "OpenSSL cannot make a certificate for the client URLs");
    }
    if (option_flag(o, OPT_AUTO_TLS)) {
        log_info("made a new certificate: give clients a copy, and its path with --cacert "
                 "path=%s/" AUTO_CERT,
            dir);
    }
    return file_save(dir, AUTO_CERT, bytes_str(cert), reterr);
}

int store_tls_open_auto(struct store_tls *t, const struct options *o, struct err *reterr)
{
    _cleanup_free_ char *dir = option_data_dir(o);
    _cleanup_free_ char *cert = xasprintf("%s/" AUTO_CERT, dir);
    _cleanup_free_ char *key = xasprintf("%s/" AUTO_KEY, dir);
    bool for_clients = option_flag(o, OPT_AUTO_TLS) && given(o, OPT_CERT_FILE) == NULL;
    bool for_peers = option_flag(o, OPT_PEER_AUTO_TLS) && t->peers.server == NULL;
    int rc = for_clients || for_peers ? keep_auto_certificate(o, dir, reterr) : 0;

    rc = rc == 0 && for_clients ? open_clients(t, o, cert, key, reterr) : rc;
    return rc == 0 && for_peers
        ? make(&t->peers.server, SERVER, o,
              (struct tls_options){.cert_file = cert, .key_file = key}, reterr)
        : rc;
}

/* ---- changed files ---- */

static bool renews_itself(const struct store_tls *t)
{
    return t->peers.has_key != NULL;
}

static void read_in_thread(uv_work_t *work)
{
    struct store_tls *t = work->data;
    struct tls_context *const all[] = {t->clients, t->peers.server, t->peers.client};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        _cleanup_err_ struct err e = {0};

        if (all[i] != NULL && tls_context_read_changes(all[i], &e) < 0) {
            log_error(
                "keeps the previous certificates: %s. Correct the file: it is read again then",
                e.text);
        }
    }
    tls_leave_thread();
}

static bool has_switched(struct tls_context *c)
{
    return c != NULL && tls_context_switch(c);
}

static void on_read(uv_work_t *work, int status _unused_)
{
    struct store_tls *t = work->data;
    bool for_clients = has_switched(t->clients), for_peers = has_switched(t->peers.server);

    t->is_reading = false;
    if (t->api == NULL) {
        return;
    }
    if ((has_switched(t->peers.client) || for_clients || for_peers) && !renews_itself(t)) {
        log_info("has read the changed certificate files: new connections use them");
    }
    if (for_clients) {
        api_recheck_certificates(t->api);
    }
    node_recheck_certificates(t->node); /* links are few, and certificates also expire */
    if (t->reads_again) {
        store_tls_reload(t);
    }
}

void store_tls_reload(struct store_tls *t)
{
    t->reads_again = t->is_reading;
    if (!t->is_reading) {
        t->is_reading = true;
        t->work.data = t;
        (void)uv_queue_work(t->timer.loop, &t->work, read_in_thread, on_read);
    }
}

static bool warn_of_expiry(const struct tls_context *c, const char *whom)
{
    uint64_t left_s = c != NULL ? tls_context_expires_s(c) : UINT64_MAX;

    if (left_s < WARNING_S) {
        log_warn("the certificate for %s expires soon, and then they refuse it: replace the "
                 "files, which are read again by themselves hours=%" PRIu64,
            whom, left_s / 3600);
    }
    return left_s < WARNING_S;
}

static void on_timer(uv_timer_t *timer)
{
    struct store_tls *t = timer->data;

    store_tls_reload(t);
    if (!renews_itself(t) && uv_now(timer->loop) >= t->next_warning_ms) {
        bool has_warned = warn_of_expiry(t->clients, "clients");

        /* Once a day, since nobody reads the log all the time. */
        if (warn_of_expiry(t->peers.server, "members") ||
            warn_of_expiry(t->peers.client, "members") || has_warned) {
            t->next_warning_ms = uv_now(timer->loop) + DAY_S * UINT64_C(1000);
        }
    }
}

static void on_hangup(uv_signal_t *signal, int number _unused_)
{
    store_tls_reload(signal->data);
}

void store_tls_watch(struct store_tls *t, uv_loop_t *loop, struct api *api, struct node *node)
{
    if (t->clients == NULL && t->peers.server == NULL) {
        return;
    }
    t->api = api;
    t->node = node;
    (void)uv_timer_init(loop, &t->timer);
    (void)uv_signal_init(loop, &t->hangup);
    t->timer.data = t->hangup.data = t;
    (void)uv_timer_start(&t->timer, on_timer, 0, STORE_TLS_LOOK_MS);
    (void)uv_signal_start(&t->hangup, on_hangup, SIGHUP);
}

void store_tls_unwatch(struct store_tls *t)
{
    if (t->api != NULL) {
        t->api = NULL;
        uv_close((uv_handle_t *)&t->timer, NULL);
        uv_close((uv_handle_t *)&t->hangup, NULL);
    }
}

void store_tls_deinit(struct store_tls *t)
{
    tls_context_free(t->clients);
    tls_context_free(t->peers.server);
    tls_context_free(t->peers.client);
}
