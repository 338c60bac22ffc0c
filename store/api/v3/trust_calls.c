/* Each call goes around until the state is as requested:
 *
 *     linearizable read of the members --> decide --nothing is missing--> reply
 *                  ^                          `--> a single change --.
 *                  `-------------------------------------------------'
 *
 * So a call remembers no progress, and a client may repeat it at any member after any failure. A
 * new member takes two changes: its addition, then the registration of its key.
 *
 * OpenSSL needs milliseconds for keys and signatures, so a worker makes them. Then the call goes
 * around too, and uses the result if it still fits.
 *
 * A renewal needs no login. A certificate is of use only with the private key, so anybody may have
 * it, and a host comes back even after its certificate has expired.
 *
 * A relay has no key of the CA. It signs nothing, makes no CA, and renews as a host does. */
#include "trust_calls.h"

#include <inttypes.h>

#include "audit.h"
#include "authority.h"
#include "clock.h"
#include "decode.h"
#include "fleet_keys.h"
#include "host_groups.h"
#include "login.h"
#include "member_call.h"
#include "rpc_impl.h"
#include "tls.h"
#include "trust.pb-c.h"

enum {
    /* Their list is made in one piece. */
    TOKENS_MAX = 500,
    TOKENS_BYTES_MAX = 36 * 1024,
    CHANGES_MAX = 8, /* of a call, with changes that met new users or rights */
    /* A certificate takes a millisecond or two of the worker. Clients beyond the limit try again.
     */
    SIGNING_PERIOD_MS = 50,
    SIGNINGS_MAX = 4,
    SAME_KEY_MS = 1000, /* so a single host cannot use up the limit */
};

#define NAME_OF_A_MEMBER "the cluster has a member %s: choose another --name"
#define TTL_S_MAX (UINT64_C(10) * 365 * 24 * 60 * 60)

/* The state for a decision. Valid during the callback of the read. */
struct view {
    struct exchange *ex;
    const struct auth *auth;
    struct trust_ca ca;
    const struct store_members_reply *members;
    uint64_t now_s;
};

static void look(struct exchange *ex);

_printf_(3, 4) static void refuse(const struct view *v, int grpc_status, const char *fmt, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    va_list ap;

    va_start(ap, fmt);
    strbuf_vprintf(&text, fmt, ap);
    va_end(ap);
    rpc_end(v->ex, grpc_status, strbuf_cstr(&text));
}

/* ---- changes ---- */

static void on_changed(struct store_call *call, int status, const struct store_reply *reply)
{
    struct exchange *ex = rpc_exchange(call);

    intake_set_phase(ex, PHASE_REPLYING);
    if (status == DECREE_EUNHEALTHY && reply != NULL && reply->silent.len != 0) {
        rpc_fail_silent(ex, reply->silent);
    } else if (status < 0 && status != DECREE_EAUTH_OLD_REVISION) {
        rpc_fail(ex, status);
    } else {
        if (status == 0) {
            audit_reply(ex, call, reply);
        }
        look(ex);
    }
}

/* Root's calls are checked again when they are applied. For a joining host, this member vouches. */
static void submit(const struct view *v, const struct store_call *call)
{
    struct exchange *ex = v->ex;
    int err = ++rpc_of(ex)->tries <= CHANGES_MAX ? api_call_check_urls(ex, call)
                                                 : DECREE_ETOO_MANY_REQUESTS;

    rpc_of(ex)->call = *call;
    rpc_of(ex)->call.cb = on_changed;
    rpc_of(ex)->call.by = authority_requester(v->auth);
    if (err == 0 && rpc_of(ex)->method->kind == METHOD_TRUST) {
        err = login_identify(ex, &rpc_of(ex)->call.by);
    }
    if (err < 0) {
        rpc_fail(ex, err);
        return;
    }
    intake_set_phase(ex, PHASE_CALLING);
    store_submit(api_store(ex), &rpc_of(ex)->call);
}

static void change(const struct view *v, enum auth_action action, const char *name,
    const char *token_id, struct bytes value)
{
    struct arena *arena = &v->ex->arena;
    const struct auth_change c = {.action = action,
        .name = (const char *)arena_copy(arena, bytes_str(name)).data,
        .hash = (const char *)arena_copy(arena, bytes_str(token_id)).data,
        .secret = arena_copy(arena, value)};

    if (c.name == NULL || c.hash == NULL || c.secret.data == NULL) {
        rpc_fail(v->ex, DECREE_ETOO_LARGE);
    } else {
        submit(v, &(struct store_call){.kind = STORE_AUTH, .auth = c});
    }
}

/* ---- work of OpenSSL ---- */

struct trust_work {
    enum trust_task { CHECK_KEY, SIGN, NEXT_CA } task;
    struct trust_ca ca;
    struct cert_spec spec;
    struct bytes result; /* a good key, a certificate or the encoded CA; empty after a failure */
};

static void work_in_thread(struct decode_job *job)
{
    struct trust_work *w = job->task;
    _cleanup_strbuf_ struct strbuf next = {0};
    _cleanup_free_ char *cert = NULL;

    switch (w->task) {
    case CHECK_KEY:
        w->result = cert_key_is_public(w->spec.public_key) ? w->spec.public_key : w->result;
        break;
    case SIGN:
        cert = authority_issue(&w->ca, &w->spec);
        w->result = arena_copy(&job->arena, bytes_str(cert != NULL ? cert : ""));
        break;
    case NEXT_CA:
        authority_next(&w->ca, &next);
        w->result = arena_copy(&job->arena, strbuf_bytes(&next));
        break;
    }
    explicit_bzero((void *)(uintptr_t)w->ca.key, strlen(w->ca.key));
    tls_leave_thread();
}

static void on_worked(struct exchange *ex, void *task)
{
    rpc_of(ex)->work = task;
    look(ex);
}

static void start_work(const struct view *v, enum trust_task task, struct cert_spec spec)
{
    struct decode_job *job = decoder_new_job(v->ex, &v->ex->arena, sizeof(struct trust_work));
    struct arena *arena = &job->arena;
    const char **hosts;

    arena->limit = 0; /* a CA and a request have limits of their own */
    spec.name = (const char *)arena_copy(arena, bytes_str(spec.name)).data;
    spec.public_key = arena_copy(arena, spec.public_key);
    hosts = arena_calloc(arena, spec.n_hosts + 1, sizeof(*hosts));
    for (size_t i = 0; i < spec.n_hosts; i++) {
        hosts[i] = (const char *)arena_copy(arena, bytes_str(spec.hosts[i])).data;
    }
    spec.hosts = hosts;
    *(struct trust_work *)job->task = (struct trust_work){.task = task,
        .ca = trust_ca_decode(arena_copy(arena, auth_record(v->auth, AUTH_CA, ""))),
        .spec = spec};
    decoder_start(job, work_in_thread, on_worked);
}

/* The call's last work, if it had this task and name, and the present CA. Else NULL. */
static const struct trust_work *worked(const struct view *v, enum trust_task task, const char *name)
{
    const struct trust_work *w = rpc_of(v->ex)->work;

    return w != NULL && w->task == task && w->ca.generation == v->ca.generation &&
            strcmp(w->spec.name, name) == 0
        ? w
        : NULL;
}

/* ---- replies ---- */

/* Adds the first fields of a TrustResponse to w. Strangers learn no addresses. */
static void send_reply(const struct view *v, struct pbw *w, bool is_known)
{
    _cleanup_strbuf_ struct strbuf endpoints = {0};

    authority_endpoints(v->members->list, is_known ? v->members->n : 0, &endpoints);
    pbw_bytes(w, 4, strbuf_bytes(&endpoints));
    pbw_bytes(w, 3, bytes_str(v->ca.roots));
    pbw_u64(w, 2, v->ca.generation);
    rpc_send(v->ex, w);
}

static void send_cas(const struct view *v, bool is_known)
{
    struct pbw w;

    pbw_init(&w, 0);
    send_reply(v, &w, is_known);
}

static void send_tokens(const struct view *v)
{
    size_t n;
    const struct auth_record *records = auth_records(v->auth, AUTH_TOKENS, &n);
    struct pbw w;

    pbw_init(&w, 0);
    while (n-- > 0) {
        size_t mark = pbw_size(&w);
        struct trust_token t;

        if (trust_token_decode(records[n].value, &t) && t.end_s > v->now_s) {
            while (t.n_prefixes > 0) {
                pbw_bytes_item(&w, 6, bytes_str(t.prefixes[--t.n_prefixes]));
            }
            pbw_bytes(&w, 5, bytes_str(t.user));
            pbw_u64(&w, 4, t.end_s - v->now_s);
            pbw_bytes(&w, 3, bytes_str(join_kind_names[t.kind]));
            pbw_bytes(&w, 1, bytes_str(records[n].name));
            pbw_message(&w, 7, mark);
        }
    }
    send_reply(v, &w, true);
}

/* Ends the call if OpenSSL has had its share of the worker. */
static bool may_sign(const struct view *v)
{
    struct v3 *v3 = v3_of(v->ex);
    uint64_t period = uv_now(v->ex->server->loop) / SIGNING_PERIOD_MS;

    v3->n_signings = period == v3->signing_period ? v3->n_signings + 1 : 1;
    v3->signing_period = period;
    if (v3->n_signings > SIGNINGS_MAX) {
        rpc_fail(v->ex, DECREE_ETOO_MANY_REQUESTS);
    }
    return v3->n_signings <= SIGNINGS_MAX;
}

/* Other members stand in the list by their ids, since their names may be missing or equal. */
static void write_initial_cluster(
    const struct view *v, uint64_t id, const char *name, struct pbw *w)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; i < v->members->n; i++) {
        const struct store_member *m = &v->members->list[i];

        for (size_t k = 0; (m->id == id || (m->name[0] != '\0' && !m->relay)) && k < m->n_peer_urls;
             k++) {
            strbuf_printf(&text, "%s%s=%s", text.len > 0 ? "," : "",
                m->id == id ? name : join_member_name(m->id).text, m->peer_urls[k]);
        }
    }
    pbw_bytes(w, 6, strbuf_bytes(&text));
}

/* A new member's certificate names no hosts. It makes its own as soon as it has the CA. */
static void sign(const struct view *v, const Decreepb__CertifyRequest *r, const char *common_name)
{
    bool renews_relay = r->secret.len == 0 && join_member_id(common_name) != 0;
    /* Else the checks of a crowd of new hosts use up the limit, and no host gets its signature. */
    bool has_passed_limit = rpc_of(v->ex)->work != NULL && rpc_of(v->ex)->work->task == CHECK_KEY;
    struct bytes key = decode_bytes(r->public_key);
    struct v3 *v3 = v3_of(v->ex);
    uint64_t *next_ms = &v3->next_signing_ms[bytes_hash(key) % ARRAY_SIZE(v3->next_signing_ms)];

    if (uv_now(v->ex->server->loop) < *next_ms && !renews_relay) {
        rpc_fail(v->ex, DECREE_ETOO_MANY_REQUESTS);
    } else if (has_passed_limit || may_sign(v)) {
        *next_ms = uv_now(v->ex->server->loop) + SAME_KEY_MS;
        start_work(v, SIGN,
            (struct cert_spec){.use = join_member_id(common_name) != 0 ? CERT_SERVER : CERT_CLIENT,
                .name = common_name,
                .hosts = (const char *const *)r->hosts,
                .n_hosts = renews_relay ? r->n_hosts : 0,
                .public_key = key,
                .valid_s = api_options(v->ex)->cert_ttl_s});
    }
}

/* Finds a valid token by its secret. */
static bool find_token(const struct view *v, ProtobufCBinaryData secret, struct trust_token *ret)
{
    struct digest digest = cert_digest(decode_bytes(secret));

    return trust_token_find(v->auth, &digest, ret) && v->now_s < ret->end_s;
}

/* Is it a valid token of hosts that are forgotten by age? */
static bool allows_return(const struct view *v, ProtobufCBinaryData secret)
{
    struct trust_token t;
    size_t n = find_token(v, secret, &t) && t.kind == JOIN_AGENT ? t.n_prefixes : 0;

    while (n > 0 && !bytes_starts_with(bytes_str(t.prefixes[n - 1]), BYTES_LITERAL(FLEET_FORGET_AFTER))) {
        n--;
    }
    return n > 0;
}

static void send_certificate(
    const struct view *v, const Decreepb__CertifyRequest *r, const char *common_name)
{
    const struct trust_work *cert = worked(v, SIGN, common_name);
    uint64_t id = join_member_id(common_name);
    struct pbw w;

    if (cert == NULL) {
        sign(v, r, common_name);
        return;
    }
    if (cert->result.len == 0) {
        refuse(v, GRPC_INTERNAL, "the CA cannot sign: replace it with decree ca rotate");
        return;
    }
    log_info("signs a certificate name=%s peer=%s", common_name, v->ex->conn->peer);
    pbw_init(&w, 0);
    pbw_u64(&w, 8, allows_return(v, r->secret));
    if (id != 0 && r->secret.len > 0) {
        write_initial_cluster(v, id, r->name, &w);
    }
    pbw_bytes(&w, 5, cert->result);
    send_reply(v, &w, true);
}

/* ---- Certify ---- */

static bool is_from_relay(const struct view *v, const Decreepb__CertifyRequest *r)
{
    for (size_t i = 0; i < v->members->n; i++) {
        const struct store_member *m = &v->members->list[i];

        if (m->relay && m->id == join_member_id(r->name)) {
            _cleanup_free_ char *proof = authority_relay_proof(m->incarnation);

            /* No client has seen the key of a relay that has not published itself. */
            return m->incarnation == 0 || strcmp(proof, r->proof) == 0;
        }
    }
    return false;
}

static void renew(const struct view *v, const Decreepb__CertifyRequest *r, const struct digest *key)
{
    _cleanup_free_ char *ca = cert_first(v->ca.roots, 1);

    /* Everybody knows the public key of a member, which signs its own certificates. */
    if ((join_member_id(r->name) != 0 && !is_from_relay(v, r)) ||
        trust_standing(v->auth, r->name, key) != TRUST_REGISTERED) {
        rpc_fail(v->ex, DECREE_ECERT_REVOKED);
    } else if (strcmp(r->unless_ca, ca) == 0) {
        send_cas(v, true);
    } else {
        send_certificate(v, r, r->name);
    }
}

static void register_key(const struct view *v, const struct trust_token *t, const char *common_name,
    const struct digest *key)
{
    change(v, AUTH_REGISTER, common_name, digest_id(&t->secret).text, digest_bytes(key));
}

/* Returns false if the call has ended, or goes around with a write. */
static bool settle_groups(const struct view *v, const struct trust_token *t,
    const Decreepb__CertifyRequest *r, const struct digest *key, bool is_registered)
{
    const struct digest agent_key = cert_digest(decode_bytes(r->agent_key));
    const struct joining_host host = {
        t, r->name, key, is_registered, r->agent_key.len > 0 ? &agent_key : NULL};
    struct store_call write;
    _cleanup_err_ struct err e = {0};
    int rc = host_groups_join(api_store(v->ex), &host, &v->ex->arena, &write, &e);

    if (rc == HOST_GROUPS_WRITE) {
        submit(v, &write);
    } else if (rc == HOST_GROUPS_NAME_TAKEN) {
        refuse(v, GRPC_ALREADY_EXISTS, "%s", e.text);
    } else if (rc == HOST_GROUPS_REFUSED) {
        refuse(v, GRPC_FAILED_PRECONDITION, "%s", e.text);
    } else if (rc < 0) {
        rpc_fail(v->ex, rc);
    }
    return rc == 0;
}

static const struct store_member *member_at(const struct view *v, const char *url)
{
    for (size_t i = 0; i < v->members->n; i++) {
        const struct store_member *m = &v->members->list[i];

        if (names_find(m->peer_urls, m->n_peer_urls, url) >= 0) {
            return m;
        }
    }
    return NULL;
}

static bool is_member_name(const struct view *v, const char *name)
{
    size_t n = v->members->n;

    while (n > 0 && strcmp(v->members->list[n - 1].name, name) != 0) {
        n--;
    }
    return n > 0;
}

static bool is_loopback(const char *url)
{
    _cleanup_address_ struct address a = {0};

    return address_parse(url, ADDRESS_PEER_URL, &a, NULL) == 0 && address_is_loopback(&a);
}

static void add_member(const struct view *v, const Decreepb__CertifyRequest *r, bool is_relay)
{
    const struct store_member *first = &v->members->list[0];

    if (is_member_name(v, r->name)) {
        refuse(v, GRPC_FAILED_PRECONDITION, NAME_OF_A_MEMBER, r->name);
        return;
    }
    if (r->n_peer_urls > 0 && first->n_peer_urls > 0 && is_loopback(r->peer_urls[0]) &&
        !is_loopback(first->peer_urls[0])) {
        refuse(v, GRPC_INVALID_ARGUMENT,
            "no member on another host can reach %s: correct --listen-peer-urls", r->peer_urls[0]);
        return;
    }
    submit(v,
        &(struct store_call){.kind = STORE_MEMBER_ADD,
            .member = {.peer_urls = (const char *const *)r->peer_urls,
                .n_peer_urls = r->n_peer_urls,
                .relay = is_relay}});
}

/* Revokes the agent that a new member was until now. The user goes last, since the key ends with
 * it. Returns false if the call has ended, or goes around with a write. */
static bool settle_agent(const struct view *v, const Decreepb__CertifyRequest *r)
{
    _cleanup_free_ char *agent = xasprintf(JOIN_HOST_PREFIX "%s", r->name);
    const struct digest key = cert_digest(decode_bytes(r->agent_key));
    struct auth_change c = {.action = AUTH_USER_DELETE};

    if (r->agent_key.len == 0 || trust_standing(v->auth, agent, &key) != TRUST_REGISTERED) {
        return true;
    }
    c.name = (const char *)arena_copy(&v->ex->arena, bytes_str(agent)).data;
    if (c.name == NULL) {
        rpc_fail(v->ex, DECREE_ETOO_LARGE);
        return false;
    }
    if (auth_find_role(v->auth, agent) != NULL) {
        c = (struct auth_change){.action = AUTH_ROLE_DELETE, .role = c.name};
    }
    submit(v, &(struct store_call){.kind = STORE_AUTH, .auth = c});
    return false;
}

/* The member may have been added before: by an earlier try, or by `decree member replace`. */
static void admit_member(const struct view *v, const Decreepb__CertifyRequest *r,
    const struct trust_token *t, const struct digest *key)
{
    const struct store_member *m = r->n_peer_urls > 0 ? member_at(v, r->peer_urls[0]) : NULL;
    struct join_member_name name = join_member_name(m != NULL ? m->id : 0);
    enum trust_standing standing = trust_standing(v->auth, name.text, key);

    if (m == NULL) {
        if (settle_groups(v, t, r, key, false)) {
            add_member(v, r, t->kind == JOIN_RELAY);
        }
    } else if (m->name[0] != '\0' || standing == TRUST_OTHER_KEY) {
        refuse(v, GRPC_FAILED_PRECONDITION,
            "the cluster has a member at %s. If this host has lost its data, remove the member "
            "first (decree member remove %" PRIx64 ")",
            r->peer_urls[0], m->id);
    } else if (m->relay != (t->kind == JOIN_RELAY)) {
        refuse(v, GRPC_FAILED_PRECONDITION,
            "the cluster expects a %s at %s, and this token is for a %s: use another token, or run "
            "decree member remove %" PRIx64,
            m->relay ? "relay" : "member", r->peer_urls[0], join_kind_names[t->kind], m->id);
    } else if (standing == TRUST_UNKNOWN) {
        register_key(v, t, name.text, key);
    } else if (settle_groups(v, t, r, key, true) && settle_agent(v, r)) {
        send_certificate(v, r, name.text);
    }
}

/* Returns the key FLEET_FORGOTTEN of this host in *ret, if it exists. False: the call has ended. */
static bool find_forgotten(const struct view *v, const char *host, struct bytes *ret)
{
    _cleanup_free_ char *key = xasprintf(FLEET_FORGOTTEN "%s", host);
    const struct kv *kv;

    if (!store_peek(api_store(v->ex), bytes_str(key), &v->ex->arena, &kv)) {
        rpc_fail(v->ex, DECREE_ETOO_MANY_REQUESTS);
        return false;
    }
    *ret = kv != NULL ? arena_copy(&v->ex->arena, bytes_str(key)) : (struct bytes){0};
    if (kv != NULL && ret->data == NULL) {
        rpc_fail(v->ex, DECREE_ETOO_LARGE);
    }
    return kv == NULL || ret->data != NULL;
}

static void admit_agent(const struct view *v, const Decreepb__CertifyRequest *r,
    const struct trust_token *t, const struct digest *key)
{
    _cleanup_free_ char *name = xasprintf(JOIN_HOST_PREFIX "%s", r->name);
    struct bytes forgotten;

    if (!find_forgotten(v, r->name, &forgotten)) {
        return;
    }
    if (r->return_secret.len > 0 && forgotten.len > 0) {
        rpc_fail(v->ex, DECREE_ECERT_REVOKED);
    } else if (trust_standing(v->auth, name, key) == TRUST_REGISTERED) {
        if (forgotten.len > 0) {
            submit(v, &(struct store_call){.kind = STORE_DELETE, .del.key = forgotten});
        } else if (settle_groups(v, t, r, key, true)) {
            send_certificate(v, r, name);
        }
    } else if (is_member_name(v, r->name)) {
        refuse(v, GRPC_FAILED_PRECONDITION, NAME_OF_A_MEMBER, r->name);
    } else if (trust_is_taken(v->auth, name)) {
        refuse(v, GRPC_ALREADY_EXISTS,
            "another host has joined as %s: choose another --name, or remove the other host first "
            "(decree hosts forget %s)",
            r->name, r->name);
    } else if (settle_groups(v, t, r, key, false)) {
        register_key(v, t, name, key);
    }
}

/* A user's token is used up with the registration. The key then tells the user. */
static const char *user_with_key(const struct view *v, const struct digest *key)
{
    size_t n;
    const struct auth_record *records = auth_records(v->auth, AUTH_KEYS, &n);

    for (size_t i = 0; i < n; i++) {
        if (bytes_eq(records[i].value, digest_bytes(key)) && join_name_is_valid(records[i].name)) {
            return records[i].name;
        }
    }
    return NULL;
}

static void certify(const struct view *v, const Decreepb__CertifyRequest *r)
{
    struct digest key = cert_digest(decode_bytes(r->public_key));
    struct trust_token t;
    bool has_token = find_token(v, r->secret, &t);
    const struct trust_work *work = rpc_of(v->ex)->work;
    const char *user;

    if (r->secret.len == 0) {
        renew(v, r, &key);
    } else if (!has_token && (user = user_with_key(v, &key)) != NULL) {
        send_certificate(v, r, user);
    } else if (!has_token) {
        log_info("refuses a host without a valid token peer=%s", v->ex->conn->peer);
        rpc_fail(v->ex, DECREE_EJOIN_TOKEN);
    } else if (work == NULL) {
        if (may_sign(v)) { /* the check of the key costs almost as much as a signature */
            start_work(v, CHECK_KEY,
                (struct cert_spec){.name = "", .public_key = decode_bytes(r->public_key)});
        }
    } else if (work->task == CHECK_KEY && work->result.len == 0) {
        refuse(v, GRPC_INVALID_ARGUMENT, "public_key is no P-256 key in DER");
    } else if (t.kind == JOIN_USER) {
        register_key(v, &t, t.user, &key);
    } else if (!join_name_is_valid(r->name)) {
        refuse(v, GRPC_INVALID_ARGUMENT, "choose another --name: a name has " JOIN_NAME_RULE);
    } else if (t.kind == JOIN_AGENT) {
        admit_agent(v, r, &t, &key);
    } else {
        admit_member(v, r, &t, &key);
    }
}

/* The renewal of a host that may return is a join under its name. */
static void certify_or_readmit(const struct view *v, const Decreepb__CertifyRequest *r)
{
    Decreepb__CertifyRequest again = *r;

    if (r->secret.len == 0 && allows_return(v, r->return_secret) &&
        strncmp(r->name, JOIN_HOST_PREFIX, strlen(JOIN_HOST_PREFIX)) == 0) {
        again.secret = r->return_secret;
        again.name += strlen(JOIN_HOST_PREFIX);
    }
    certify(v, &again);
}

/* ---- root's calls ---- */

/* In JSON each would take six bytes. */
static bool has_control_character(const char *text)
{
    while (*text != '\0' && (uint8_t)*text >= ' ' && *text != 0x7f) {
        text++;
    }
    return *text != '\0';
}

/* Ends the call if not. */
static bool has_room_for_token(const struct view *v, size_t bytes)
{
    size_t n;
    const struct auth_record *tokens = auth_records(v->auth, AUTH_TOKENS, &n);

    for (size_t i = 0; i < n; i++) {
        bytes += tokens[i].value.len;
    }
    if (n < TOKENS_MAX && bytes <= TOKENS_BYTES_MAX) {
        return true;
    }
    refuse(v, GRPC_FAILED_PRECONDITION,
        "the cluster has %zu tokens, and takes no more: see `decree token list`, and end some "
        "with `decree token revoke`. Any number of hosts can share a token",
        n);
    return false;
}

static void add_token(const struct view *v, const Decreepb__JoinToken *r)
{
    struct trust_token t = {.end_s = v->now_s + r->ttl, .user = r->user}, known;
    _cleanup_strbuf_ struct strbuf encoded = {0};

    while (t.kind < JOIN_KIND_END && strcmp(join_kind_names[t.kind], r->kind) != 0) {
        t.kind++;
    }
    if (t.kind == JOIN_KIND_END || r->digest.len != DIGEST_BYTES || r->ttl == 0 ||
        r->ttl > TTL_S_MAX || r->n_read > TRUST_PREFIXES_MAX) {
        refuse(v, GRPC_INVALID_ARGUMENT,
            "a token needs a kind, a digest, a ttl of up to ten years, and at most %d prefixes",
            TRUST_PREFIXES_MAX);
        return;
    }
    memcpy(t.secret.data, r->digest.data, DIGEST_BYTES);
    if (trust_token_find(v->auth, &t.secret, &known)) {
        send_cas(v, true);
        return;
    }
    for (; t.n_prefixes < r->n_read; t.n_prefixes++) {
        t.prefixes[t.n_prefixes] = r->read[t.n_prefixes];
        if (has_control_character(r->read[t.n_prefixes])) {
            refuse(v, GRPC_INVALID_ARGUMENT, "a prefix of a token may have no control characters");
            return;
        }
    }
    trust_token_encode(&t, &encoded);
    if (has_room_for_token(v, encoded.len)) {
        change(v, AUTH_TOKEN_ADD, digest_id(&t.secret).text, "", strbuf_bytes(&encoded));
    }
}

static void revoke_token(const struct view *v, const Decreepb__JoinToken *r)
{
    if (rpc_of(v->ex)->tries > 0 && auth_record(v->auth, AUTH_TOKENS, r->id).len == 0) {
        send_cas(v, true);
    } else {
        change(v, AUTH_TOKEN_DELETE, r->id, "", (struct bytes){0});
    }
}

static void replace_ca(const struct view *v, const char *removed)
{
    const struct trust_work *next = worked(v, NEXT_CA, "");

    if (next == NULL) {
        start_work(v, NEXT_CA, (struct cert_spec){.name = ""});
    } else {
        rpc_of(v->ex)->work = NULL; /* a CA is proposed only once */
        change(v, AUTH_CA_SET, removed, "", next->result);
    }
}

static void rotate(const struct view *v, const Decreepb__RotateRequest *r)
{
    if (r->generation != v->ca.generation) {
        send_cas(v, true);
    } else {
        replace_ca(v, "");
    }
}

/* ---- the round ---- */

static bool needs_key(const struct method *m, const char *removed)
{
    return m->trust == TRUST_CALL_CERTIFY || m->trust == TRUST_CALL_ROTATE ||
        (m->trust == TRUST_CALL_TOKEN_ADD && removed != NULL);
}

static void decide(const struct view *v)
{
    const void *request = rpc_of(v->ex)->request;
    /* The removal of a member ends CA and tokens a moment later. Neither is used in between. */
    const char *removed = authority_removed_member(
        v->auth, store_header(api_store(v->ex)).member_id, v->members->list, v->members->n);

    if (trust_ca_key_is_hidden(&v->ca) && needs_key(rpc_of(v->ex)->method, removed)) {
        refuse(v, GRPC_FAILED_PRECONDITION,
            "this is a relay, which has no key of the CA: ask a voter (decree member list)");
        return;
    }
    switch (rpc_of(v->ex)->method->trust) {
    case TRUST_CALL_AUTHORITY:
        send_cas(v, false);
        break;
    case TRUST_CALL_CERTIFY:
        if (removed != NULL) {
            rpc_fail(v->ex, DECREE_ETOO_MANY_REQUESTS);
        } else {
            certify_or_readmit(v, request);
        }
        break;
    case TRUST_CALL_TOKEN_LIST:
        send_tokens(v);
        break;
    case TRUST_CALL_TOKEN_ADD:
        if (removed != NULL) {
            replace_ca(v, removed);
        } else {
            add_token(v, request);
        }
        break;
    case TRUST_CALL_TOKEN_REVOKE:
        revoke_token(v, request);
        break;
    case TRUST_CALL_ROTATE:
        rotate(v, request);
        break;
    case TRUST_CALL_MEMBER:
        decree_assert(false);
    }
}

static void on_members(struct store_call *call, int status, const struct store_reply *reply)
{
    struct exchange *ex = rpc_exchange(call);
    const struct auth *a = store_auth(api_store(ex));
    struct view v = {.ex = ex, .auth = a, .ca = trust_ca(a), .now_s = clock_wall_s()};

    intake_set_phase(ex, PHASE_REPLYING);
    status = status < 0 ? status : login_check(ex, method_right(rpc_of(ex)->method));
    if (status < 0 || v.ca.generation == 0) {
        rpc_fail(ex, status < 0 ? status : DECREE_ENO_CA);
        return;
    }
    v.members = &reply->members;
    decide(&v);
}

static void look(struct exchange *ex)
{
    rpc_of(ex)->call = (struct store_call){.kind = STORE_MEMBER_LIST,
        .member_list.linearizable = true,
        .by.is_member = true,
        .is_slice = true, /* a decision may look at the keys of all hosts */
        .owner = ex->conn,
        .cb = on_members};
    intake_set_phase(ex, PHASE_CALLING);
    store_submit(api_store(ex), &rpc_of(ex)->call);
}

void trust_call(struct exchange *ex, ProtobufCMessage *m, size_t bytes)
{
    if (rpc_of(ex)->method->trust == TRUST_CALL_MEMBER) {
        member_call(ex);
        return;
    }
    rpc_of(ex)->request = m;
    ex->intake.call_bytes = bytes;
    rpc_of(ex)->tries = 0;
    rpc_of(ex)->work = NULL;
    look(ex);
}
