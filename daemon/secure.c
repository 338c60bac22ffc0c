/* A timer compares the replicated state with the files and with the list of members, and mends the
 * first difference. So founding, a crash, a restored backup and a long absence need no code of
 * their own.
 *
 *     each member   copies a newer CA into its files, and signs its own certificate
 *                   gives its CA to a cluster without a CA, and registers its own key
 *     a relay       copies the CA without its key, and asks a voter for its certificate
 *     the leader    replaces the CA when a removed member knows its key
 *                   deletes expired tokens
 *
 * A worker signs and writes the files, and makes a new CA. The timer rests meanwhile.
 *
 * The file of the CA lets a member start with an expired certificate, and before it has applied its
 * log. */
#include "secure.h"

#include <errno.h>
#include <sysexits.h>

#include "authority.h"
#include "clock.h"
#include "file.h"
#include "founding_guard.h"
#include "host_names.h"
#include "log.h"
#include "offline.h"
#include "replica.h"
#include "wal_disk.h"

enum {
    STARTING_MS = 10,
    LOOK_MS = 200,
    /* The host may have got another address, its clock may have been set, or a write has failed. */
    FILES_S = 15,
    ASK_AGAIN_S = 3, /* of a relay: hosts that know a new CA refuse its old certificate */
    HINT_S = 10,     /* between two messages of a member that waits for the cluster */
    AUTHORITY_BYTES_MAX = 1 << 20,
};

/* What write_files has found. */
struct written {
    struct cert_facts ca;
    uint64_t due_s;
    bool is_valid;
};

struct secure {
    const struct options *o;
    const struct addresses *addresses;
    struct store_tls *tls;
    struct store *store; /* NULL before secure_start */
    struct join_member_name name;
    char *dir;               /* owned */
    char *initial_cluster;   /* owned */
    struct strbuf signers;   /* of a relay: the client URLs of the voters, for the worker */
    char *proof;             /* owned; see authority_relay_proof */
    struct strbuf key;       /* the own public key */
    struct strbuf authority; /* the newest known CA, encoded; empty while the member joins */
    struct cert_facts ca;    /* of this CA; a joining member knows them too */
    bool is_ca_old;          /* `ca` is of an earlier CA, until the files are written */
    uint64_t files_due_s;    /* when to look at the files, in uptime_s */
    uint64_t hint_s;
    bool has_files; /* with a certificate that this member has signed itself */
    /* A founder's token for more members. Its endpoints are NULL unless it has to be printed. */
    struct join_token invitation;
    uv_timer_t timer;
    uv_work_t work;
    struct written written; /* the worker's results */
    struct strbuf next_ca;  /* the same: the encoded CA after `authority`, or empty */
    bool is_running, is_calling, is_working;
    struct store_call call;
    struct arena call_memory;
    void (*ready)(void *data); /* NULL after the call */
    void *ready_data;
};

static uint64_t uptime_s(void)
{
    return clock_boot_ms() / 1000;
}

static struct trust_ca own_ca(const struct secure *s)
{
    return trust_ca_decode(strbuf_bytes(&s->authority));
}

/* ---- other members ---- */

/* A registered key decides. A member that this member has not heard of needs the newest CA: removed
 * members have the keys of all earlier CAs. */
static bool has_key(void *data, uint64_t id, const struct tls_session *session)
{
    const struct secure *s = data;
    struct digest key = tls_session_peer_key(session), ca = tls_session_ca_key(session);
    enum trust_standing standing =
        trust_standing(store_auth(s->store), join_member_name(id).text, &key);

    return standing == TRUST_REGISTERED ||
        (standing == TRUST_UNKNOWN && !s->is_ca_old && digest_eq(&ca, &s->ca.key));
}

/* ---- files ---- */

/* For a relay. Replaces the file of the certificate, and blocks. */
static int ask_for_certificate(struct secure *s, const struct str_list *hosts, struct err *reterr)
{
    _cleanup_free_ char *program = program_path("decreed-agent"), *dir = option_data_dir(s->o);
    const char *head[] = {program, RENEW_RELAY_WORD, dir, strbuf_cstr(&s->signers), s->proof};
    _cleanup_free_ const char **argv = xcalloc(ARRAY_SIZE(head) + hosts->n + 1, sizeof(*argv));
    int rc;

    memcpy(argv, head, sizeof(head));
    memcpy(argv + ARRAY_SIZE(head), hosts->items, hosts->n * sizeof(*argv));
    rc = offline_run(argv, reterr);
    if (rc > 0) {
        s->written.due_s = uptime_s() + ASK_AGAIN_S;
        return err_set(reterr, -EHOSTUNREACH,
            "%s/" CREDENTIALS_AUTHORITY
            " is the file of a relay, so a voter must sign the certificate: "
            "start a voter, and open its client port to this host",
            s->dir);
    }
    return rc;
}

/* Returns the certificate from the file if it is still good, or else a new certificate. */
static int own_certificate(struct secure *s, char **ret, struct err *reterr)
{
    const struct trust_ca ca = own_ca(s);
    _cleanup_str_list_ struct str_list hosts = host_names_of(s->o);
    _cleanup_free_ char *present = file_load(s->dir, CREDENTIALS_CERT);
    const struct cert_spec spec = {.use = CERT_SERVER,
        .name = s->name.text,
        .hosts = hosts.items,
        .n_hosts = hosts.n,
        .public_key = strbuf_bytes(&s->key),
        .valid_s = option_number(s->o, OPT_CERT_TTL) / 1000,
        .issuer = ca.roots};
    struct cert_facts facts;

    if (cert_fits(present, &spec) && cert_read(present, &facts) && clock_wall_s() < facts.renew_s) {
        *ret = TAKE_PTR(present);
        return 0;
    }
    if (trust_ca_key_is_hidden(&ca)) {
        int rc = ask_for_certificate(s, &hosts, reterr);

        *ret = file_load(s->dir, CREDENTIALS_CERT);
        return rc == 0 && *ret == NULL ? err_set(reterr, -ENOENT, "it is gone from %s", s->dir)
                                       : rc;
    }
    log_info("signs its own certificate name=%s ca=%" PRIu64, s->name.text, ca.generation);
    *ret = authority_issue(&ca, &spec);
    return *ret != NULL ? 0
                        : err_set(reterr, DECREE_ECORRUPT,
                              "the CA cannot sign a certificate: remove %s/" CREDENTIALS_AUTHORITY
                              ", and the member takes the CA from its log",
                              s->dir);
}

/* Changes only s->written, so it may run in a worker. */
static int write_files(struct secure *s, struct err *reterr)
{
    const struct trust_ca ca = own_ca(s);
    _cleanup_free_ char *cert = NULL, *root = cert_first(ca.roots, 1);
    struct written *w = &s->written;
    struct cert_facts facts;
    uint64_t now = clock_wall_s();
    int rc;

    *w = (struct written){.due_s = uptime_s() + FILES_S};
    rc = own_certificate(s, &cert, reterr);
    rc = rc == 0 ? file_save(s->dir, CREDENTIALS_AUTHORITY, strbuf_bytes(&s->authority), reterr)
                 : rc;
    rc = rc == 0
        ? file_save(s->dir, KEPT_NAME_FILE, bytes_str(option_string(s->o, OPT_NAME)), reterr)
        : rc;
    rc = rc == 0 ? file_save(s->dir, CREDENTIALS_ALL_CAS, bytes_str(ca.roots), reterr) : rc;
    rc = rc == 0 ? file_save(s->dir, CREDENTIALS_CERT, bytes_str(cert), reterr) : rc;
    rc = rc == 0 ? file_save(s->dir, CREDENTIALS_CA, bytes_str(root), reterr) : rc;
    if (rc == 0 && cert_read(root, &w->ca) && cert_read(cert, &facts)) {
        w->due_s = MIN(w->due_s, uptime_s() + (facts.renew_s > now ? facts.renew_s - now : 1));
        w->is_valid = true;
    }
    return rc;
}

static void take_written(struct secure *s)
{
    s->files_due_s = s->written.due_s;
    if (s->written.is_valid) {
        s->ca = s->written.ca;
        s->is_ca_old = false;
        s->has_files = true;
    }
}

/* A member that reads its log again passes through older CAs. */
static void take_newer_ca(struct secure *s)
{
    struct bytes agreed = auth_record(store_auth(s->store), AUTH_CA, "");

    if (agreed.len > 0 && trust_ca_decode(agreed).generation >= own_ca(s).generation &&
        !bytes_eq(agreed, strbuf_bytes(&s->authority))) {
        strbuf_clear(&s->authority);
        strbuf_append_bytes(&s->authority, agreed);
        strbuf_clear(&s->next_ca);
        s->is_ca_old = true;
        s->files_due_s = 0;
    }
}

static void start_work(struct secure *s, uv_work_cb run, uv_after_work_cb done)
{
    decree_assert(!s->is_working);
    s->is_working = true;
    s->work.data = s;
    (void)uv_queue_work(s->timer.loop, &s->work, run, done);
}

static void write_in_thread(uv_work_t *work)
{
    _cleanup_err_ struct err e = {0};

    if (write_files(work->data, &e) < 0) {
        log_error("cannot renew its certificate, and tries again: %s", e.text);
    }
    tls_leave_thread();
}

static void on_written(uv_work_t *work, int status _unused_)
{
    struct secure *s = work->data;

    s->is_working = false;
    take_written(s);
    if (s->is_running && s->written.is_valid) {
        store_tls_reload(s->tls);
    }
}

static void keep_files(struct secure *s)
{
    take_newer_ca(s);
    if (own_ca(s).generation != 0 && uptime_s() >= s->files_due_s) {
        const struct members *members = replica_members(s->store);

        strbuf_clear(&s->signers);
        authority_endpoints(members->list, members->n, &s->signers);
        start_work(s, write_in_thread, on_written);
    }
}

/* ---- the replicated state ---- */

static void on_changed(
    struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct secure *s = container_of(call, struct secure, call);

    s->is_calling = false;
    arena_reset(&s->call_memory);
    if (status < 0 && status != DECREE_EAUTH_OLD_REVISION) {
        log_warn("cannot store its key, the CA or a token, and tries again: %s", err_text(status));
    }
}

static void submit(struct secure *s, const struct store_call *call)
{
    decree_assert(!s->is_calling);
    s->call = *call;
    s->call.by = authority_requester(store_auth(s->store));
    s->call.cb = on_changed;
    s->is_calling = true;
    store_submit(s->store, &s->call);
}

static void change(struct secure *s, enum auth_action action, const char *name, struct bytes value)
{
    submit(s,
        &(struct store_call){.kind = STORE_AUTH,
            .auth = {.action = action,
                .name = (const char *)arena_copy(&s->call_memory, bytes_str(name)).data,
                .secret = arena_copy(&s->call_memory, value)}});
}

static const char *expired_token(const struct secure *s)
{
    size_t n;
    const struct auth_record *tokens = auth_records(store_auth(s->store), AUTH_TOKENS, &n);
    struct trust_token t;

    for (size_t i = 0; i < n; i++) {
        if (trust_token_decode(tokens[i].value, &t) && t.end_s <= clock_wall_s()) {
            return tokens[i].name;
        }
    }
    return NULL;
}

static void invite(struct secure *s)
{
    struct trust_token known,
        t = {.secret = cert_token_digest(&s->invitation),
            .kind = JOIN_MEMBER,
            .end_s = clock_wall_s() + JOIN_TOKEN_TTL_S,
            .user = ""};
    _cleanup_strbuf_ struct strbuf encoded = {0};
    _cleanup_free_ char *command = NULL;

    if (!trust_token_find(store_auth(s->store), &t.secret, &known)) {
        trust_token_encode(&t, &encoded);
        change(s, AUTH_TOKEN_ADD, digest_id(&t.secret).text, strbuf_bytes(&encoded));
        return;
    }
    s->invitation.ca = s->ca.key;
    command = join_token_command(&s->invitation);
    (void)printf(
        "\nThe cluster has a CA of its own, and authentication is on. To add a member, run "
        "this on\nanother host within an hour, and keep it secret:\n\n    %s\n\n"
        "decree token create prints more such commands, also for agents and users.\n\n",
        command);
    (void)fflush(stdout);
    join_token_deinit(&s->invitation);
}

static void make_ca_in_thread(uv_work_t *work)
{
    struct secure *s = work->data;
    const struct trust_ca ca = own_ca(s);

    authority_next(&ca, &s->next_ca);
    tls_leave_thread();
}

static void on_ca_made(uv_work_t *work, int status _unused_)
{
    ((struct secure *)work->data)->is_working = false;
}

/* A CA is proposed only once: its key may reach a member that is removed later. */
static void replace_ca(struct secure *s, const char *removed)
{
    if (own_ca(s).generation != trust_ca(store_auth(s->store)).generation) {
        return; /* this member still reads its log again */
    }
    if (s->next_ca.len == 0) {
        start_work(s, make_ca_in_thread, on_ca_made);
        return;
    }
    log_info("replaces the CA, since a removed member knows its key");
    change(s, AUTH_CA_SET, removed, strbuf_bytes(&s->next_ca));
    strbuf_clear(&s->next_ca);
}

static void lead(struct secure *s, const struct store_member *self)
{
    const struct str_list *urls = &s->addresses->peer_urls;
    const struct members *members = replica_members(s->store);
    const char *removed =
        authority_removed_member(store_auth(s->store), self->id, members->list, members->n);
    const char *expired = expired_token(s);

    if (removed != NULL) {
        replace_ca(s, removed);
    } else if (members->n == 1 && urls->n > 0 && !members_same_urls(self, urls->items, urls->n)) {
        /* New members get this URL. It may be from a time without TLS. */
        submit(s,
            &(struct store_call){.kind = STORE_MEMBER_UPDATE,
                .member = {.id = self->id, .peer_urls = urls->items, .n_peer_urls = urls->n}});
    } else if (s->invitation.endpoints != NULL) {
        invite(s);
    } else if (expired != NULL) {
        change(s, AUTH_TOKEN_DELETE, expired, (struct bytes){0});
    }
}

static void keep_state(struct secure *s)
{
    const struct store_member *self = members_find(replica_members(s->store), replica_id(s->store));
    const struct auth *a = store_auth(s->store);
    struct digest key;

    /* A joining member or a relay has nothing to add. A removed leader must not make the next CA.
     */
    if (s->is_calling || s->initial_cluster != NULL || !s->has_files || self == NULL ||
        self->relay || !store_has_leader(s->store)) {
        return;
    }
    if (trust_ca(a).generation == 0) {
        change(s, AUTH_CA_SET, "", strbuf_bytes(&s->authority));
    } else if (auth_record(a, AUTH_KEYS, s->name.text).len == 0) {
        key = cert_digest(strbuf_bytes(&s->key));
        change(s, AUTH_REGISTER, s->name.text, digest_bytes(&key));
    } else if (replica_leads_now(s->store)) {
        lead(s, self);
    }
}

/* ---- the timer ---- */

/* The registration of the own key comes after the CA, and after the addition of a new member. */
static bool is_registered(const struct secure *s)
{
    const struct auth *a = store_auth(s->store);

    return auth_record(a, AUTH_KEYS, s->name.text).len != 0;
}

/* A new member is ready when it has its vote: an operator may stop another member then. */
static bool awaits_vote(const struct secure *s)
{
    const struct store_member *self = members_find(replica_members(s->store), replica_id(s->store));

    return s->initial_cluster != NULL && self != NULL && self->joining;
}

static void await_start(struct secure *s)
{
    _cleanup_free_ char *joining = xasprintf("%s/" CREDENTIALS_CLUSTER, s->dir);
    void (*ready)(void *data) = s->ready;

    if (s->has_files && is_registered(s) && !awaits_vote(s) && s->invitation.endpoints == NULL) {
        (void)unlink(joining);
        free(TAKE_PTR(s->initial_cluster));
        s->ready = NULL;
        uv_timer_set_repeat(&s->timer, LOOK_MS);
        ready(s->ready_data);
    } else if (clock_wall_s() >= s->hint_s) {
        s->hint_s = clock_wall_s() + HINT_S;
        log_warn("serves no clients before it has the cluster's data: a majority must run, and "
                 "reach this member's peer port url=%s",
            s->addresses->peer_urls.n > 0 ? s->addresses->peer_urls.items[0] : "");
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct secure *s = timer->data;

    /* Until then a joining member's log shows CAs that are older than its certificate. */
    if (!s->is_working && (s->initial_cluster == NULL || is_registered(s))) {
        keep_files(s);
    }
    if (!s->is_working) {
        keep_state(s);
    }
    if (!s->is_working && !s->tls->is_reading && s->ready != NULL) {
        await_start(s);
    }
}

/* ---- joining ---- */

/* The agent's program has the client for this, which the store does without. The token goes through
 * the environment, since all users of the host see a command line. */
int secure_enrol(const struct options *o, const char *dir, const char *name,
    const struct str_list *peer_urls, struct err *reterr)
{
    _cleanup_free_ char *program = program_path("decreed-agent");
    const char *argv[OPTION_ITEMS_MAX + 5] = {program, JOIN_MEMBER_WORD, dir, name};
    int rc;

    for (size_t i = 0; i < peer_urls->n; i++) {
        argv[4 + i] = peer_urls->items[i];
    }
    (void)setenv(JOIN_VARIABLE, option_string(o, OPT_JOIN), 1);
    (void)setenv(JOIN_AGENT_KEY_VARIABLE, o->agent_key != NULL ? o->agent_key : "", 1);
    rc = offline_run(argv, reterr);
    (void)unsetenv(JOIN_VARIABLE);
    (void)unsetenv(JOIN_AGENT_KEY_VARIABLE);
    if (rc == JOIN_EXIT_NAME_TAKEN) {
        return err_set(reterr, -EADDRINUSE, "this host has not joined");
    }
    if (rc == EX_TEMPFAIL) {
        return err_set(
            reterr, -EHOSTUNREACH, "this host has not joined, since it cannot reach the store");
    }
    return rc > 0 ? err_set(reterr, -EACCES, "this host has not joined") : rc;
}

/* The option may stay in a unit file. But a token of another cluster is a mistake. */
static int check_own_token(const struct secure *s, const char *data_dir, struct err *reterr)
{
    _cleanup_free_ char *cas = file_load(s->dir, CREDENTIALS_ALL_CAS), *found = NULL;
    _cleanup_join_token_ struct join_token token = {0};

    (void)join_token_parse(option_string(s->o, OPT_JOIN), &token, NULL);
    found = cert_find(cas != NULL ? cas : "", &token.ca);
    return found != NULL || own_ca(s).generation > AUTHORITY_GENERATIONS
        ? 0
        : err_set(reterr, DECREE_EINVALID_CONFIG,
              "%s holds another cluster than the token's, and nothing was changed. To join, move "
              "the directory away or name another --data-dir; decree export and decree import move "
              "keys. To keep this cluster, leave out %s",
              data_dir, option_origin(s->o, OPT_JOIN));
}

static int join(const struct secure *s, const char *data_dir, struct err *reterr)
{
    int rc = wal_disk_check(data_dir, reterr);

    return rc < 0                ? rc
        : rc == WAL_DISK_HAS_LOG ? check_own_token(s, data_dir, reterr)
                                 : secure_enrol(s->o, data_dir, option_string(s->o, OPT_NAME),
                                       &s->addresses->peer_urls, reterr);
}

/* The first start of a joining member may have named an address that no member can reach. */
static int check_same_place(const struct secure *s, const char *data_dir, struct err *reterr)
{
    const struct str_list *urls = &s->addresses->peer_urls;
    _cleanup_free_ char *place = xasprintf("%s=%s", option_string(s->o, OPT_NAME), urls->items[0]);
    _cleanup_free_ char *cert = file_load(s->dir, CREDENTIALS_CERT);
    struct cert_facts facts = {0};

    (void)cert_read(cert, &facts);
    return strstr(s->initial_cluster, place) != NULL
        ? 0
        : err_set(reterr, DECREE_EINVALID_CONFIG,
              "this host began to join under another name or peer URL. To begin again, remove %s, "
              "run decree member remove %" PRIx64 " on a member, and get a new token there",
              data_dir, join_member_id(facts.name));
}

/* ---- life ---- */

int secure_new(const struct options *o, const struct addresses *a, struct store_tls *tls,
    struct secure **ret, struct err *reterr)
{
    struct secure *s = *ret = xcalloc(1, sizeof(*s));
    _cleanup_free_ char *data_dir = option_data_dir(o), *path = NULL, *root = NULL;
    int rc;

    s->o = o;
    s->addresses = a;
    s->tls = tls;
    s->dir = xasprintf("%s/" CREDENTIALS_DIR, data_dir);
    tls->peers.has_key = has_key;
    tls->peers.data = s;
    path = xasprintf("%s/" CREDENTIALS_AUTHORITY, s->dir);
    (void)file_read(path, AUTHORITY_BYTES_MAX, &s->authority, NULL);
    rc = option_is_set(o, OPT_JOIN) ? join(s, data_dir, reterr) : 0;
    s->initial_cluster = file_load(s->dir, CREDENTIALS_CLUSTER);
    root = file_load(s->dir, CREDENTIALS_CA);
    (void)cert_read(root, &s->ca);
    rc = rc == 0 && s->initial_cluster == NULL ? founding_check_data(o, data_dir, reterr) : rc;
    rc = rc == 0 && s->initial_cluster != NULL ? check_same_place(s, data_dir, reterr) : rc;
    return rc == 0 && s->initial_cluster != NULL ? store_tls_open_own(tls, o, s->dir, reterr) : rc;
}

const char *secure_initial_cluster(const struct secure *s)
{
    return s->initial_cluster;
}

static int found(struct secure *s, struct err *reterr)
{
    const struct str_list *urls = &s->addresses->client_urls;
    const struct trust_ca none = trust_ca_decode((struct bytes){0});
    struct strbuf endpoints = {0};
    size_t n_keys;

    if (!replica_is_alone(s->store)) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "--secure: this cluster has several members and no CA. A single member makes the CA, "
            "and the other hosts join it: see \"Securing an existing cluster\" in "
            "docs/operations/security.md");
    }
    (void)auth_records(store_auth(s->store), AUTH_KEYS, &n_keys);
    if (n_keys > 0) {
        log_warn("makes a new CA for a restored cluster, so each agent and user needs a new token. "
                 "To avoid this, restore again, and copy the old %s/" CREDENTIALS_AUTHORITY
                 " before the start",
            s->dir);
    }
    strbuf_clear(&s->authority);
    authority_next(&none, &s->authority);
    authority_endpoints(
        &(struct store_member){.client_urls = urls->items, .n_client_urls = urls->n}, 1,
        &endpoints);
    join_token_init(&s->invitation, JOIN_MEMBER);
    s->invitation.endpoints = strbuf_take_cstr(&endpoints);
    return 0;
}

/* Hosts accept only the CA of the backup's time, and its successors. */
static void check_restored_ca(const struct secure *s)
{
    struct bytes saved = auth_record(store_auth(s->store), AUTH_TOKENS, TRUST_SAVED_CA);
    _cleanup_free_ char *roots =
        xasprintf("%.*s", (int)saved.len, saved.len > 0 ? (const char *)saved.data : "");
    _cleanup_free_ char *found = NULL;
    struct cert_facts ca;

    if (own_ca(s).generation != 0 && cert_read(roots, &ca) &&
        (found = cert_find(own_ca(s).roots, &ca.key)) == NULL) {
        log_error("%s/" CREDENTIALS_AUTHORITY
                  " does not fit the restored snapshot: it has an older CA, or "
                  "the CA of another cluster. Hosts will refuse this member. Restore again with a "
                  "newer copy of the file, or give each host a new token",
            s->dir);
    }
}

static int load_key(struct secure *s, struct err *reterr)
{
    int rc = dir_make(s->dir, reterr);
    struct digest key;

    rc = rc == 0 ? cert_key_keep(s->dir, CREDENTIALS_KEY, &s->key, reterr) : rc;
    key = cert_digest(strbuf_bytes(&s->key));
    if (rc == 0 && trust_standing(store_auth(s->store), s->name.text, &key) == TRUST_OTHER_KEY) {
        log_error("the cluster knows this member by another key, and refuses it: put back "
                  "%s/" CREDENTIALS_KEY ", or replace the member (decree member replace)",
            s->dir);
    }
    return rc;
}

/* A relay starts without the voters, and waits for them if its certificate has expired. The timer
 * renews it. */
static int write_first_files(struct secure *s, struct err *reterr)
{
    const struct trust_ca ca = own_ca(s);
    _cleanup_free_ char *cert = file_load(s->dir, CREDENTIALS_CERT);
    struct cert_facts facts;
    int rc;

    if (trust_ca_key_is_hidden(&ca) && cert_read(cert, &facts) &&
        strcmp(facts.name, s->name.text) == 0) {
        s->has_files = clock_wall_s() < facts.end_s;
        return 0;
    }
    rc = write_files(s, reterr);
    take_written(s);
    return rc;
}

int secure_start(struct secure *s, uv_loop_t *loop, struct store *store, void (*ready)(void *data),
    void *data, struct err *reterr)
{
    int rc = 0;

    s->store = store;
    s->name = join_member_name(replica_id(store));
    s->proof = authority_relay_proof(replica_incarnation(store));
    s->ready = ready;
    s->ready_data = data;
    s->hint_s = clock_wall_s() + HINT_S;
    if (s->initial_cluster == NULL) {
        take_newer_ca(s);
        check_restored_ca(s);
        rc = own_ca(s).generation == 0 && s->ca.end_s == 0 ? found(s, reterr) : 0;
    }
    rc = rc == 0 ? load_key(s, reterr) : rc;
    rc = rc == 0 && own_ca(s).generation != 0 ? write_first_files(s, reterr) : rc;
    rc = rc == 0 ? store_tls_open_own(s->tls, s->o, s->dir, reterr) : rc;
    if (rc == 0) {
        s->is_running = true;
        (void)uv_timer_init(loop, &s->timer);
        s->timer.data = s;
        (void)uv_timer_start(&s->timer, on_timer, 0, STARTING_MS);
    }
    return rc;
}

void secure_stop(struct secure *s)
{
    if (s->is_calling) {
        store_cancel(s->store, &s->call);
    }
    if (s->is_running) {
        uv_close((uv_handle_t *)&s->timer, NULL);
    }
    s->is_calling = s->is_running = false;
}

struct secure *secure_free(struct secure *s)
{
    if (s != NULL) {
        free(s->dir);
        free(s->initial_cluster);
        free(s->proof);
        strbuf_deinit(&s->signers);
        strbuf_deinit(&s->key);
        strbuf_deinit(&s->authority);
        strbuf_deinit(&s->next_ca);
        arena_deinit(&s->call_memory);
        join_token_deinit(&s->invitation);
        free(s);
    }
    return NULL;
}
