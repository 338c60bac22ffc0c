/* Recognizes users by sockets, certificates, tokens and passwords. Workers hash the passwords,
 * within BUDGET_PASSWORDS. Logins that look like guessing wait for each other (guesses.h). */
#include "login.h"

#include <sys/random.h>
#include <sys/un.h>

#include "clock.h"
#include "guesses.h"
#include "tls.h"
#include "token.h"
#include "token_uses.h"
#include "trust.h"

/* A session has a random number below this time in the place of its end, so it is long past. */
enum { SESSION_ENDS_MAX_S = 1000 * 1000 * 1000 };

struct logins {
    struct http_server *server;
    struct passwords passwords;
    struct guesses guesses;
    struct token_uses token_uses;
    struct deadline slow_login; /* for passwords.held */
};

static struct logins *logins_of(const struct exchange *ex)
{
    return api_env_of(ex->server)->logins;
}

static struct auth *auth_of(const struct exchange *ex)
{
    return store_auth(api_store(ex));
}

/* ---- who makes a call ---- */

/* A cluster without its own CA may have further sockets, behind a proxy with the store's account.
 */
static bool admits_own_account(const struct conn *c)
{
    const struct api_options *o = &api_env_of(c->server)->options;
    char path[sizeof(struct sockaddr_un)] = "";
    size_t len = sizeof(path) - 1;

    if (o->has_own_ca) {
        return true;
    }
    if (o->agent_socket == NULL || uv_pipe_getsockname(&c->pipe, path, &len) < 0) {
        return false;
    }
    return strcmp(path, o->agent_socket) == 0;
}

/* These users can read the data directory, and with it a member's certificate. A user namespace
 * shows all foreign users as nobody. */
void login_unix_peer(struct conn *c, uid_t uid)
{
    enum { NOBODY = 65534 };

    if (uid == 0 || (uid == geteuid() && uid != NOBODY && admits_own_account(c))) {
        c->login.user = xstrdup(AUTH_ROOT);
    }
}

/* A member is root: it has all data, and can propose any entry. */
void login_tls_peer(struct conn *c, const struct tls_session *session)
{
    struct conn_login *l = &c->login;

    l->user = tls_session_peer_name(session);
    if (l->user != NULL && api_env_of(c->server)->options.has_own_ca) {
        l->cert_name = l->user;
        l->cert_key = tls_session_peer_key(session);
        l->user = xstrdup(join_member_id(l->cert_name) != 0 ? AUTH_ROOT : l->cert_name);
    }
}

/* The answer may change with each entry of the log. */
static bool is_revoked(const struct exchange *ex)
{
    const struct conn_login *l = &ex->conn->login;

    return l->cert_name != NULL &&
        trust_standing(auth_of(ex), l->cert_name, &l->cert_key) != TRUST_REGISTERED;
}

/* A token that is used goes on being valid, as etcd's tokens do: some clients log in only once.
 * The connection has a note of its own, which no flood of other tokens can push out. */
static bool is_in_use(struct conn *c, struct bytes token, uint64_t end_s)
{
    struct api_env *env = api_env_of(c->server);
    uint64_t now = clock_wall_s(), ttl = env->options.token_ttl_s;
    bool is_same = c->login.token != NULL && bytes_eq(bytes_str(c->login.token), token);
    uint64_t used_s = is_same && end_s >= SESSION_ENDS_MAX_S ? c->login.token_used_s : 0;

    if (now >= end_s && now >= used_s + ttl &&
        now >= token_uses_last_s(&env->logins->token_uses, token) + ttl) {
        return false;
    }
    if (used_s != now && !env->options.has_fixed_ttl) {
        token_uses_note(&env->logins->token_uses, token, now);
    }
    if (!is_same) {
        free(c->login.token);
        c->login.token = xstrndup((const char *)token.data, token.len);
    }
    c->login.token_used_s = now;
    return true;
}

static int identify_by_token(struct exchange *ex)
{
    _cleanup_strbuf_ struct strbuf user = {0};
    uint64_t end_s;
    int err = token_read(auth_of(ex), ex->login.token, &user, &end_s);

    free(ex->login.user);
    ex->login.user = NULL;
    if (err < 0 || !is_in_use(ex->conn, ex->login.token, end_s)) {
        return DECREE_EINVALID_TOKEN;
    }
    ex->login.user = xstrdup(strbuf_cstr(&user));
    return 0;
}

int login_identify(struct exchange *ex, struct requester *ret)
{
    int err = 0;

    *ret = (struct requester){.user = ex->conn->login.user}; /* the journal always wants a name */
    if (!auth_is_enabled(auth_of(ex))) {
        return 0;
    }
    if (ex->login.token.len != 0) {
        err = identify_by_token(ex);
    }
    if (err == 0 && ex->login.user == NULL && is_revoked(ex)) {
        return DECREE_ECERT_REVOKED;
    }
    if (ex->login.user != NULL ||
        (ex->conn->tls != NULL && api_options(ex)->ignores_common_names)) {
        ret->user = ex->login.user;
    }
    ret->auth_revision = auth_revision(auth_of(ex));
    return err < 0 ? err : ex->login.error;
}

void login_keep(struct exchange *ex)
{
    struct requester by;

    ex->login.error = login_identify(ex, &by);
    ex->login.token = (struct bytes){0};
}

bool login_prepare(struct exchange *ex)
{
    struct requester by;

    return login_identify(ex, &by) < 0 || by.user == NULL || auth_prepare(auth_of(ex), by.user);
}

int login_may_read(struct exchange *ex, struct bytes key, struct bytes range_end)
{
    struct requester by;
    int err = login_identify(ex, &by);

    if (err < 0 || !auth_is_enabled(auth_of(ex))) {
        return err;
    }
    return by.user == NULL ? DECREE_EUSER_EMPTY
                           : auth_check_keys(auth_of(ex), by.user, AUTH_READ, key, range_end);
}

int login_check(struct exchange *ex, enum store_right right)
{
    struct requester by;
    int err;

    if (right == RIGHT_NONE || right == RIGHT_RULE || !auth_is_enabled(auth_of(ex))) {
        return 0;
    }
    err = login_identify(ex, &by);
    if (err < 0 || by.user == NULL) {
        return err < 0 ? err : DECREE_EUSER_EMPTY;
    }
    return right == RIGHT_USER || auth_is_root(auth_of(ex), by.user) ? 0
                                                                     : DECREE_EPERMISSION_DENIED;
}

/* ---- sessions ---- */

static bool is_session(const struct exchange *ex)
{
    _cleanup_strbuf_ struct strbuf user = {0};
    uint64_t end_s;

    return token_read(auth_of(ex), ex->login.token, &user, &end_s) == 0 &&
        end_s < SESSION_ENDS_MAX_S;
}

bool login_begin_session(struct exchange *ex, struct strbuf *out)
{
    const size_t start = out->len;
    uint64_t number;

    if (ex->login.token.len == 0 || is_session(ex) || identify_by_token(ex) != 0) {
        return false;
    }
    if (getrandom(&number, sizeof(number), 0) != sizeof(number)) {
        decree_fatal("there are no random numbers");
    }
    token_make(auth_of(ex), ex->login.user, number % SESSION_ENDS_MAX_S, out);
    token_uses_note(
        &logins_of(ex)->token_uses, bytes_skip(strbuf_bytes(out), start), clock_wall_s());
    return true;
}

void login_end_session(struct exchange *ex)
{
    if (is_session(ex)) {
        token_uses_note(&logins_of(ex)->token_uses, ex->login.token, 0);
    }
}

/* ---- passwords ---- */

static void set_job(struct exchange *ex, struct password_job *job)
{
    exchange_hold_place(ex, BUDGET_PASSWORDS, job != NULL);
    ex->login.job = job;
}

void login_release(struct exchange *ex)
{
    if (ex->login.job != NULL) {
        set_job(ex, password_cancel(ex->login.job));
    }
}

void login_hash(struct exchange *ex, const char *password, password_cb cb)
{
    intake_set_phase(ex, PHASE_HASHING);
    set_job(ex, password_hash(&logins_of(ex)->passwords, password, cb, ex));
}

void login_hashed(struct exchange *ex)
{
    set_job(ex, NULL);
}

static struct guess guess_of(const struct exchange *ex, const char *name)
{
    return (struct guess){.address = budget_owner(ex->server->budgets, ex->conn->budget_id),
        .user = name,
        .now_s = (uint32_t)(uv_now(ex->server->loop) / 1000)};
}

static void resume_slow(struct deadline *d)
{
    struct logins *l = container_of(d, struct logins, slow_login);

    if (passwords_release(&l->passwords)) {
        deadline_set(&l->server->deadlines, d, GUESS_PAUSE_MS);
    }
}

void login_compare(struct exchange *ex, const char *name, const char *password, password_cb cb)
{
    const struct auth_user *u = auth_find_user(auth_of(ex), name);
    bool is_slow = guesses_are_many(&logins_of(ex)->guesses, guess_of(ex, name));

    if (is_slow && list_empty(&logins_of(ex)->slow_login.link)) {
        log_warn(
            "slows down logins after many wrong passwords: correct or block the client peer=%s",
            ex->conn->peer);
        deadline_set(&ex->server->deadlines, &logins_of(ex)->slow_login, GUESS_PAUSE_MS);
    }
    intake_set_phase(ex, PHASE_HASHING);
    set_job(ex,
        password_compare(
            &logins_of(ex)->passwords, password, u != NULL ? u->hash : "", is_slow, cb, ex));
}

void login_compared(struct exchange *ex, const char *name, bool is_right)
{
    set_job(ex, NULL);
    if (!is_right) {
        guesses_add(&logins_of(ex)->guesses, guess_of(ex, name));
        log_info("refuses a login: wrong user or password peer=%s", ex->conn->peer);
    }
}

/* ---- start and end ---- */

struct logins *logins_new(struct api_env *env)
{
    struct logins *l = xcalloc(1, sizeof(*l));
    unsigned cost = env->options.bcrypt_cost;

    l->server = &env->http;
    token_uses_init(&l->token_uses);
    passwords_init(&l->passwords, env->http.loop, cost != 0 ? cost : BCRYPT_COST);
    deadline_init(&l->slow_login, resume_slow);
    return l;
}

static void on_idle(struct passwords *p)
{
    struct logins *l = container_of(p, struct logins, passwords);

    http_server_unref(l->server);
    free(l);
}

void logins_close(struct logins *l)
{
    deadline_drop(&l->slow_login);
    token_uses_deinit(&l->token_uses);
    if (l->passwords.running > 0) { /* cancelled jobs, which cannot be interrupted */
        http_server_ref(l->server);
        l->passwords.idle = on_idle;
    } else {
        free(l);
    }
}
