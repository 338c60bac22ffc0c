/* Joining and renewal are the same errand (base/proto/trust.proto):
 *
 *     with a token:  ask any server for its CAs, and pick the CA with the token's digest
 *     always:        ask for a certificate, trusting only the known CA --> write the files
 *
 * Each request has a client of its own, without a certificate: an expired certificate must not stop
 * its own renewal. A timer starts each request, since a client cannot be freed in its callback. */
#include "credentials.h"

#include <errno.h>
#include <fcntl.h>
#include <time.h>

#include "agent_identity.h"
#include "backoff.h"
#include "cert.h"
#include "file.h"
#include "grpc.h"
#include "http.h"
#include "log.h"

#define ENDPOINTS_FILE "endpoints" /* its time of change is the time of the last question */
#define RELAYS_FILE "relays"
#define TOKEN_FILE "token-digest"
#define SECRET_FILE "token-secret" /* only of a token with --forget-after */
#define NEXT_KEY_FILE "next.key"   /* until the cluster has accepted another name for this host */

/* A removed member can pose as a member until the host has learnt the next CA. */
enum { ASK_EVERY_S = 5 * 60 };
enum { PATIENCE_MS = 10 * 1000 /* of a joining host: longer than an election */ };
enum { BUSY_PATIENCE_MS = 120 * 1000 /* while its requests time out, as in a crowd of hosts */ };
enum { TIMED_OUT_MS = 1500 /* a closed port fails sooner */ };

static const struct backoff again = {.min_ms = 100, .max_ms = 2000};
static const struct backoff hurried = {.min_ms = 3000, .max_ms = 3000}; /* spreads a fleet */
static const struct backoff after_failure = {.min_ms = 1000, .max_ms = ASK_EVERY_S * 1000};

struct credentials_renewer {
    struct credentials *c;
    const struct credentials_request *request; /* NULL: a renewal */
    const struct credentials_relay *relay;     /* NULL unless a relay renews */
    bool repeats;
    bool is_returning; /* the cluster has denied the renewal */
    uv_timer_t timer;
    struct v3_client *client; /* owned; of the last request */
    char *ca;                 /* owned; the token's CA, NULL until a server has shown it */
    char *key;                /* owned */
    uint64_t began_ms, asked_ms, give_up_ms;
    unsigned failures;
    struct err error; /* of the last request */
};

/* ---- files ---- */

char *credentials_load_members(const char *parent)
{
    _cleanup_free_ char *text = file_load(parent, CREDENTIALS_MEMBERS);
    const char *line = text != NULL ? strchr(text, '\n') : NULL;
    const char *end = line != NULL ? strchr(++line, '\n') : NULL;

    return end != NULL && end > line ? xstrndup(line, (size_t)(end - line)) : NULL;
}

bool credentials_init(struct credentials *c, const char *parent)
{
    _cleanup_free_ char *secret = xasprintf("%s/" CREDENTIALS_DIR "/" SECRET_FILE, parent);

    c->dir = xasprintf("%s/" CREDENTIALS_DIR, parent);
    c->ca = xasprintf("%s/" CREDENTIALS_CA, c->dir);
    c->cert = xasprintf("%s/" CREDENTIALS_CERT, c->dir);
    c->key = xasprintf("%s/" CREDENTIALS_KEY, c->dir);
    c->endpoints = file_load(c->dir, ENDPOINTS_FILE);
    if (c->endpoints != NULL) {
        c->endpoints[strcspn(c->endpoints, "\n")] = '\0';
    }
    c->relays = file_load(c->dir, RELAYS_FILE);
    c->members = credentials_load_members(parent);
    (void)file_read(secret, JOIN_SECRET_BYTES, &c->secret, NULL);
    return access(c->ca, R_OK) == 0;
}

void credentials_deinit(struct credentials *c)
{
    free(c->dir);
    free(c->ca);
    free(c->cert);
    free(c->key);
    free(c->endpoints);
    free(c->relays);
    free(c->members);
    strbuf_wipe(&c->secret);
    strbuf_deinit(&c->secret);
    *c = (struct credentials){0};
}

char *credentials_endpoints(const struct credentials *c)
{
    _cleanup_free_ char *both = xasprintf(
        "%s,%s", c->members != NULL ? c->members : "", c->endpoints != NULL ? c->endpoints : "");
    _cleanup_str_list_ struct str_list all = str_list_split(both);
    struct strbuf text = {0};

    for (size_t i = 0, n = 0; i < all.n && n < V3_ENDPOINTS_MAX; i++) {
        if (all.items[i][0] != '\0' && names_find(all.items, i, all.items[i]) < 0) {
            strbuf_printf(&text, "%s%s", n++ > 0 ? "," : "", all.items[i]);
        }
    }
    return text.len > 0 ? strbuf_take_cstr(&text) : NULL;
}

struct tls_files credentials_files(const struct credentials *c)
{
    return tls_files_of(c->ca, c->cert, c->key);
}

bool credentials_are_from(const struct credentials *c, const struct join_token *token)
{
    _cleanup_free_ char *path = xasprintf("%s/" TOKEN_FILE, c->dir);
    _cleanup_strbuf_ struct strbuf used = {0};
    struct digest digest = cert_token_digest(token);

    return file_read(path, DIGEST_BYTES, &used, NULL) == 0 &&
        bytes_eq(strbuf_bytes(&used), digest_bytes(&digest));
}

void credentials_offer_token(struct credentials *c, const struct join_token *token)
{
    strbuf_clear(&c->secret);
    strbuf_append(&c->secret, token->secret, token->kind == JOIN_AGENT ? sizeof(token->secret) : 0);
}

static void remove_file(const struct credentials *c, const char *name)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", c->dir, name);

    (void)unlink(path);
}

/* Seconds until the certificate should be renewed. */
static uint64_t fresh_s(const struct credentials *c, struct cert_facts *ret)
{
    _cleanup_free_ char *cert = file_load(c->dir, CREDENTIALS_CERT);
    uint64_t now = (uint64_t)time(NULL);

    *ret = (struct cert_facts){0};
    return cert_read(cert, ret) && ret->renew_s > now ? ret->renew_s - now : 0;
}

/* A host's name selects its values, and gets into its files, so the store must not choose it. */
static bool renames_host(const struct credentials_renewer *r, const struct cert_facts *offered)
{
    _cleanup_free_ char *name = NULL, *wanted = NULL;

    if (r->request == NULL) {
        name = agent_identity_name(r->c->dir);
    } else if (r->request->token->kind == JOIN_AGENT) {
        name = xstrdup(r->request->name);
    }
    if (name == NULL) {
        return false;
    }
    wanted = xasprintf(JOIN_HOST_PREFIX "%s", name);
    return strcmp(offered->name, wanted) != 0;
}

static int save(struct credentials_renewer *r, const json_t *body)
{
    _cleanup_free_ char *ca = cert_first(v3_text(body, "cas"), 1);
    _cleanup_free_ char *stamp = xasprintf("%s/" ENDPOINTS_FILE, r->c->dir);
    const char *cert = v3_text(body, "certificate");
    const char *cluster = v3_text(body, "initial_cluster");
    /* An address that no member advertises is a proxy or NAT, and may be the only way. */
    bool is_direct = strstr(v3_text(body, "endpoints"), v3_client_endpoint(r->client)) != NULL;
    const char *endpoints = is_direct ? v3_text(body, "endpoints")
        : r->request != NULL          ? r->request->token->endpoints
                                      : "";
    const char *const files[][2] = {{CREDENTIALS_KEY, r->key}, {CREDENTIALS_CERT, cert},
        {ENDPOINTS_FILE, endpoints}, {CREDENTIALS_CLUSTER, cluster},
        {CREDENTIALS_ALL_CAS, cluster[0] != '\0' ? v3_text(body, "cas") : ""},
        {CREDENTIALS_CA, ca}};
    struct cert_facts facts;
    int rc = 0;

    if (!cert_read(ca, &facts) ||
        ((cert[0] != '\0' || r->request != NULL) && !cert_read(cert, &facts))) {
        return err_set(&r->error, V3_REFUSED, "the member's answer contains no certificate");
    }
    if (cert[0] != '\0' && renames_host(r, &facts)) {
        return err_set(&r->error, V3_REFUSED,
            "the member has sent a certificate for another name; somebody may have broken into it");
    }
    for (size_t i = 0; rc == 0 && i < ARRAY_SIZE(files); i++) {
        if (files[i][1][0] != '\0') {
            rc = file_save(r->c->dir, files[i][0], bytes_str(files[i][1]), &r->error);
        }
    }
    if (endpoints[0] != '\0') {
        free(r->c->endpoints);
        r->c->endpoints = xstrdup(endpoints);
    }
    if (rc == 0 && cert[0] != '\0') {
        log_info("has a new certificate name=%s dir=%s", facts.name, r->c->dir);
    }
    (void)utimensat(AT_FDCWD, stamp, NULL, 0);
    return rc;
}

/* The newest token decides. */
static int save_relays(struct credentials_renewer *r)
{
    const char *relays = r->request->token->relays;

    if (relays == NULL && r->c->relays == NULL) {
        return 0;
    }
    free(r->c->relays);
    r->c->relays = xstrdup(relays != NULL ? relays : "");
    return file_save(r->c->dir, RELAYS_FILE, bytes_str(r->c->relays), &r->error);
}

/* The files of an earlier join end here. The token's digest comes last: it says that all is done.
 */
static void save_join(struct credentials_renewer *r, bool may_return)
{
    const struct join_token *token = r->request->token;
    struct digest digest = cert_token_digest(token);
    struct credentials *c = r->c;

    remove_file(c, "../" CREDENTIALS_MEMBERS);
    free(TAKE_PTR(c->members));
    remove_file(c, NEXT_KEY_FILE);
    remove_file(c, SECRET_FILE);
    remove_file(c, CREDENTIALS_MACHINE);
    remove_file(c, CREDENTIALS_PENDING);
    if (token->kind == JOIN_AGENT) {
        (void)agent_identity_is_copied(c->dir);
    }
    credentials_offer_token(c, token);
    if (save_relays(r) == 0 &&
        (!may_return || file_save(c->dir, SECRET_FILE, strbuf_bytes(&c->secret), &r->error) == 0)) {
        (void)file_save(c->dir, TOKEN_FILE, digest_bytes(&digest), &r->error);
    }
}

/* ---- the errand ---- */

static void ask(uv_timer_t *timer);

/* Without a next request the loop of a blocking call ends. */
static void plan_next(struct credentials_renewer *r, bool may_pass)
{
    struct cert_facts facts;
    uint64_t wait_ms;

    r->failures = r->error.text != NULL ? r->failures + 1 : 0;
    if (r->repeats && r->failures > 0) {
        log_at(fresh_s(r->c, &facts) > 0 && may_pass ? LOG_LEVEL_DEBUG : LOG_LEVEL_WARN,
            "cannot renew the certificate, and tries again: %s", r->error.text);
        wait_ms = backoff_ms(&after_failure, r->failures);
    } else if (r->repeats) {
        wait_ms = fresh_s(r->c, &facts) * 1000;
        /* A new certificate looks old if this host's clock is wrong. */
        wait_ms = wait_ms != 0 && wait_ms < after_failure.max_ms ? wait_ms : after_failure.max_ms;
    } else if (may_pass && uv_now(r->timer.loop) < r->give_up_ms) {
        wait_ms = backoff_ms(&again, r->failures);
    } else {
        uv_stop(r->timer.loop);
        return;
    }
    (void)uv_timer_start(&r->timer, ask, wait_ms, 0);
}

static int outcome_of(const struct credentials_request *q, const struct v3_reply *reply)
{
    if (q == NULL || q->token->kind != JOIN_AGENT) {
        return (int)reply->outcome;
    }
    if (reply->grpc_code == GRPC_ALREADY_EXISTS) {
        return CREDENTIALS_NAME_TAKEN;
    }
    return q->is_dry && reply->code == DECREE_EJOIN_TOKEN
        ? CREDENTIALS_TOKEN_EXPIRED
        : (int)reply->outcome;
}

/* Behind NAT, a token has addresses that the host cannot reach, and the reachable address is in no
 * certificate. */
static const char *remedy_of(const struct credentials_request *q, const struct v3_reply *reply)
{
    if (q == NULL || reply->outcome != V3_UNREACHABLE) {
        return "";
    }
    if (reply->code == V3_EOTHER_NAME) {
        return ". Behind NAT or a proxy, add this address to host-whitelist in the decree.conf of "
               "each member, and restart the members";
    }
    if (q->token->kind == JOIN_USER && !reply->answered) {
        return ". Behind NAT or a proxy, name an address that this host reaches with --endpoints";
    }
    return reply->answered ? ""
                           : ". Behind NAT or a proxy, replace the addresses after the @ of the "
                             "token by an address that this host reaches";
}

static void fail(struct credentials_renewer *r, const struct v3_reply *reply)
{
    bool is_busy = reply->code == DECREE_ETOO_MANY_REQUESTS;
    uint64_t now = uv_now(r->timer.loop);

    if (r->repeats && !r->is_returning && r->c->secret.len > 0 &&
        reply->code == DECREE_ECERT_REVOKED) {
        r->is_returning = true;
        (void)uv_timer_start(&r->timer, ask, 0, 0);
        return;
    }
    (void)err_set(&r->error, outcome_of(r->request, reply), "%s%s", reply->error,
        remedy_of(r->request, reply));
    if (is_busy && r->request != NULL) {
        r->give_up_ms = now + PATIENCE_MS; /* many hosts join at once */
    } else if (r->request != NULL && r->request->token->kind != JOIN_USER && reply->outcome == V3_UNREACHABLE &&
        now - r->asked_ms >= TIMED_OUT_MS && now - r->began_ms < BUSY_PATIENCE_MS) {
        log_warn("the join has timed out, and tries again: %s", reply->error);
        r->give_up_ms = now + PATIENCE_MS;
    }
    plan_next(r, reply->outcome == V3_UNREACHABLE || is_busy);
}

static void on_cas(void *data, const struct v3_reply *reply)
{
    struct credentials_renewer *r = data;

    if (reply->outcome != V3_OK) {
        fail(r, reply);
        return;
    }
    r->ca = cert_find(v3_text(reply->body, "cas"), &r->request->token->ca);
    if (r->ca != NULL) {
        (void)uv_timer_start(&r->timer, ask, 0, 0);
        return;
    }
    (void)err_set(&r->error, V3_REFUSED,
        "%s does not have the CA of this token, and has not got the token's secret: the token is "
        "of another cluster, or somebody poses as a member",
        v3_client_endpoint(r->client));
    plan_next(r, false);
}

/* A token adds no permission to a host that has joined. It can only bring a way back after an
 * absence, and other relays. */
static bool has_news(const struct credentials_renewer *r, const json_t *body)
{
    const char *wanted = r->request->token->relays, *present = r->c->relays;

    return v3_bool(body, "may_return") ||
        strcmp(wanted != NULL ? wanted : "", present != NULL ? present : "") != 0;
}

static void on_certificate(void *data, const struct v3_reply *reply)
{
    struct credentials_renewer *r = data;

    if (reply->outcome != V3_OK) {
        fail(r, reply);
        return;
    }
    r->is_returning = false;
    if (r->request != NULL && r->request->is_dry) {
        if (has_news(r, reply->body)) {
            (void)err_set(&r->error, CREDENTIALS_NEWS, "the token would change the credentials");
        }
    } else if (save(r, reply->body) == 0 && r->request != NULL) {
        save_join(r, v3_bool(reply->body, "may_return"));
    }
    plan_next(r, false);
}

static json_t *array_of(const char *const *texts, size_t n)
{
    json_t *array = json_array();

    for (size_t i = 0; i < n; i++) {
        (void)json_array_append_new(array, json_string(texts[i]));
    }
    return array;
}

static json_t *certify_request(const struct credentials_renewer *r)
{
    const struct credentials_request *q = r->request;
    _cleanup_strbuf_ struct strbuf key = {0};
    json_t *body = json_object();

    (void)cert_key_public(r->key, &key);
    (void)json_object_set_new(body, "public_key", v3_from_bytes(strbuf_bytes(&key)));
    if (q == NULL) {
        struct cert_facts facts;
        _cleanup_free_ char *ca =
            fresh_s(r->c, &facts) > 0 ? file_load(r->c->dir, CREDENTIALS_CA) : NULL;

        (void)json_object_set_new(body, "name", json_string(facts.name));
        if (r->is_returning) {
            (void)json_object_set_new(
                body, "return_secret", v3_from_bytes(strbuf_bytes(&r->c->secret)));
        }
        if (r->relay != NULL) {
            (void)json_object_set_new(body, "proof", json_string(r->relay->proof));
            (void)json_object_set_new(body, "hosts", array_of(r->relay->hosts, r->relay->n_hosts));
        } else {
            (void)json_object_set_new(body, "unless_ca", json_string(ca != NULL ? ca : ""));
        }
        return body;
    }
    (void)json_object_set_new(body, "name", json_string(q->name));
    (void)json_object_set_new(
        body, "secret", v3_from_bytes(bytes_make(q->token->secret, sizeof(q->token->secret))));
    (void)json_object_set_new(body, "peer_urls", array_of(q->peer_urls, q->n_peer_urls));
    if (q->agent_key.len > 0) {
        (void)json_object_set_new(body, "agent_key", v3_from_bytes(q->agent_key));
    }
    return body;
}

static void ask(uv_timer_t *timer)
{
    struct credentials_renewer *r = timer->data;
    _cleanup_free_ char *endpoints = credentials_endpoints(r->c);
    struct v3_options options = {.endpoints = endpoints, .tls.ca = r->c->ca, .closes = true};

    r->asked_ms = uv_now(timer->loop);
    if (r->request != NULL) {
        options = (struct v3_options){
            .endpoints = r->request->token->endpoints, .tls.ca_text = r->ca != NULL ? r->ca : ""};
    }
    r->client = v3_client_free(r->client);
    err_clear(&r->error);
    if (r->key == NULL || options.endpoints == NULL) {
        (void)err_set(
            &r->error, -ENOENT, "files are missing in %s: remove it, and join again", r->c->dir);
        plan_next(r, false);
    } else if (v3_client_new(timer->loop, &options, &r->client, &r->error) < 0) {
        plan_next(r, false);
    } else if (r->request != NULL && r->ca == NULL) {
        (void)v3_post(r->client, V3_READ, "/auth/ca", json_object(), on_cas, r);
    } else {
        (void)v3_post(r->client, V3_HARMLESS, "/auth/certify", certify_request(r), on_certificate, r);
    }
}

struct credentials_renewer *credentials_renewer_new(uv_loop_t *loop, struct credentials *c)
{
    struct credentials_renewer *r = xcalloc(1, sizeof(*r));

    r->c = c;
    r->repeats = true;
    r->key = file_load(c->dir, CREDENTIALS_KEY);
    (void)uv_timer_init(loop, &r->timer);
    r->timer.data = r;
    (void)uv_timer_start(&r->timer, ask, 0, 0);
    return r;
}

void credentials_renewer_hurry(struct credentials_renewer *r)
{
    if (r != NULL && r->failures == 0 && uv_is_active((uv_handle_t *)&r->timer) &&
        uv_timer_get_due_in(&r->timer) > hurried.max_ms) {
        (void)uv_timer_start(&r->timer, ask, backoff_ms(&hurried, 1), 0);
    }
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct credentials_renewer *credentials_renewer_free(struct credentials_renewer *r)
{
    if (r != NULL) {
        v3_client_free(r->client);
        free(r->ca);
        free(r->key);
        err_clear(&r->error);
        uv_close((uv_handle_t *)&r->timer, on_closed);
    }
    return NULL;
}

/* The present key may belong to the host from whose disk this host was copied. */
static const char *key_file_for(const struct credentials *c, const struct credentials_request *q)
{
    _cleanup_free_ char *host = q != NULL ? agent_identity_name(c->dir) : NULL;

    return host != NULL && strcmp(host, q->name) != 0 ? NEXT_KEY_FILE : CREDENTIALS_KEY;
}

static int run_once(struct credentials *c, const struct credentials_request *request,
    const struct credentials_relay *relay, struct err *reterr)
{
    struct credentials_renewer *r;
    uv_loop_t loop;
    int rc;

    if (uv_loop_init(&loop) < 0) {
        decree_fatal("no event loop can be made");
    }
    r = credentials_renewer_new(&loop, c);
    r->repeats = false;
    r->request = request;
    r->relay = relay;
    r->began_ms = uv_now(&loop);
    r->give_up_ms = r->began_ms + (request != NULL ? PATIENCE_MS : 0);
    /* A person's new key ends the copies of the previous key. */
    free(r->key);
    r->key = request != NULL && request->token->kind == JOIN_USER
        ? cert_key_new()
        : file_load(c->dir, key_file_for(c, request));
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    rc = r->error.text != NULL ? err_set(reterr, r->error.code, "%s", r->error.text) : 0;
    credentials_renewer_free(r);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&loop);
    return rc;
}

int credentials_join(
    struct credentials *c, const struct credentials_request *request, struct err *reterr)
{
    /* The key is on disk before the cluster registers it: the name belongs to this key from then
     * on.
     */
    int rc = dir_make(c->dir, reterr);

    rc = rc == 0 ? cert_key_keep(c->dir, key_file_for(c, request), NULL, reterr) : rc;
    return rc == 0 ? run_once(c, request, NULL, reterr) : rc;
}

int credentials_renew_relay(
    struct credentials *c, const struct credentials_relay *relay, struct err *reterr)
{
    return run_once(c, NULL, relay, reterr);
}

int credentials_refresh(struct credentials *c, struct err *reterr)
{
    _cleanup_free_ char *stamp = xasprintf("%s/" ENDPOINTS_FILE, c->dir);
    struct cert_facts facts;
    struct stat st;

    if (stat(stamp, &st) == 0 && time(NULL) < st.st_mtime + ASK_EVERY_S && fresh_s(c, &facts) > 0) {
        return 0;
    }
    (void)utimensat(AT_FDCWD, stamp, NULL, 0); /* without a leader, not each command waits for it */
    return run_once(c, NULL, NULL, reterr);
}

int credentials_refresh_now(struct credentials *c, struct err *reterr)
{
    return run_once(c, NULL, NULL, reterr);
}
