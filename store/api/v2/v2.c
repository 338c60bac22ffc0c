/* The life of a v2 request:
 *
 *     receiving --> queued --> attempt: user, right, calls of the store --> reply, or a wait
 *                                 ^--- the password is right; rights or keys have changed ---'
 *
 * The first attempt leaves a large form to a worker (decoder.h), and then begins again.
 * api.c has checked the browser's origin before. */
#include <jansson.h>
#include <stdio.h>

#include "audit.h"
#include "clock.h"
#include "intake.h"
#include "json_scan.h"
#include "login.h"
#include "v2_impl.h"

struct v2_path {
    const char *path;
    bool has_children;
    const char *verbs;
    void (*handle)(struct v2_request *r);
    enum store_right to_read, to_write; /* RIGHT_RULE: the handler asks v2_find_rights */
};

static const struct v2_path paths[] = {
    {"/v2/keys", true, "HEAD,GET,PUT,POST,DELETE", v2_keys, RIGHT_RULE, RIGHT_RULE},
    {"/v2/auth/enable", false, "GET,PUT,DELETE", v2_auth_enable, RIGHT_NONE, RIGHT_ROOT},
    {"/v2/auth/users", true, "GET,PUT,DELETE", v2_auth_users, RIGHT_ROOT, RIGHT_ROOT},
    {"/v2/auth/roles", true, "GET,PUT,DELETE", v2_auth_roles, RIGHT_ROOT, RIGHT_ROOT},
    {"/v2/members", true, "GET,POST,DELETE,PUT", v2_members, RIGHT_USER, RIGHT_ROOT},
    {"/v2/machines", false, "GET,HEAD", v2_machines, RIGHT_USER, RIGHT_ROOT},
    {"/v2/stats/self", false, "GET", v2_stats_self, RIGHT_USER, RIGHT_ROOT},
    {"/v2/stats/leader", false, "GET", v2_stats_leader, RIGHT_USER, RIGHT_ROOT},
    {"/v2/stats/store", false, "GET", v2_stats_store, RIGHT_USER, RIGHT_ROOT},
    {"/config/local/log", false, "PUT", v2_log_level, RIGHT_ROOT, RIGHT_ROOT},
    {LOG_LEVEL_PATH, false, "POST", v2_log_level, RIGHT_ROOT, RIGHT_ROOT},
};

static const struct v2_path *find_path(struct bytes path)
{
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        struct bytes known = bytes_str(paths[i].path);

        if (bytes_starts_with(path, known) &&
            (path.len == known.len || (paths[i].has_children && path.data[known.len] == '/'))) {
            return &paths[i];
        }
    }
    return NULL;
}

bool v2_has_path(struct bytes path)
{
    return find_path(path) != NULL;
}

static bool is_for_keys(const struct v2_request *r)
{
    return r->path->handle == v2_keys;
}

static bool is_read(const struct v2_request *r)
{
    return r->ex->verb == VERB_GET || r->ex->verb == VERB_HEAD;
}

/* ---- replies ---- */

static void release(struct v2_request *r)
{
    r->wait = v2_wait_free(r->wait);
    segq_deinit(&r->values);
    if (r->is_numbered) {
        r->v2->n_numbered--;
        r->is_numbered = false;
    }
    if (r->path->handle == v2_auth_users) {
        strbuf_wipe(&r->ex->in);
    }
    r->awaits_rights = false;
    api_call_release(r->ex, &r->call);
    login_release(r->ex);
    exchange_count(r->ex);
    arena_deinit(&r->arena);
    arena_deinit(&r->attempt);
}

static inline void add_header(struct v2_request *r, const char *name, uint64_t value, unsigned base)
{
    size_t i = r->ex->n_headers++;

    r->headers[i] = (struct header){bytes_str(name), digits_of(&r->header_texts[i], value, base)};
}

void v2_set_headers(struct v2_request *r, int status)
{
    struct store *store = api_store(r->ex);
    struct store_header header = store_header(store);

    r->ex->headers = r->headers;
    add_header(r, "X-Etcd-Cluster-Id", header.cluster_id, 16);
    if (is_for_keys(r)) {
        add_header(r, "X-Etcd-Index", (uint64_t)r->index, 10);
    }
    if (is_for_keys(r) && status < 300) {
        add_header(r, "X-Raft-Index", header.raft_index, 10);
        add_header(r, "X-Raft-Term", header.raft_term, 10);
    }
}

struct bytes v2_keep_value(struct v2_request *r, const struct v2_node *n)
{
    if (n->shared == NULL) {
        return arena_copy(&r->attempt, n->value);
    }
    segq_append_value(&r->values, n->shared, NULL, n->value.len);
    return n->value;
}

void v2_reply(struct v2_request *r, int status, struct bytes json)
{
    struct exchange *ex = r->ex;

    segq_append(&ex->out, json.data, json.len);
    release(r);
    if (ex->responded) {
        exchange_done(ex);
        return;
    }
    if (r->is_parsed) {
        (status < 300 ? r->v2->succeeded : r->v2->failed)[r->action]++;
    }
    v2_set_headers(r, status);
    exchange_page(ex, status, "application/json", (struct bytes){0});
}

void v2_error(struct v2_request *r, enum v2_error error, struct bytes cause)
{
    _cleanup_strbuf_ struct strbuf body = {0};
    int status = v2_json_error(&body, error, cause, r->index);

    v2_reply(r, status, strbuf_bytes(&body));
}

void v2_message(struct v2_request *r, int status, const char *fmt, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0}, body = {0};
    va_list ap;

    va_start(ap, fmt);
    strbuf_vprintf(&text, fmt, ap);
    va_end(ap);
    strbuf_append_str(&body, "{\"message\":");
    json_text_string(&body, strbuf_bytes(&text));
    strbuf_append_char(&body, '}');
    v2_reply(r, status, strbuf_bytes(&body));
}

void v2_not_allowed(struct v2_request *r, const char *verbs)
{
    r->ex->allow = verbs;
    exchange_page(r->ex, 405, "text/plain; charset=utf-8", BYTES_LITERAL("Method Not Allowed\n"));
}

void v2_fail(struct v2_request *r, int code)
{
    bool is_denied = code == DECREE_EPERMISSION_DENIED || code == DECREE_EAUTH_FAILED ||
        code == DECREE_EINVALID_TOKEN || code == DECREE_EUSER_EMPTY || code == DECREE_ECERT_REVOKED;
    const char *text = is_denied ? "Insufficient credentials" : err_text(code);

    audit_refusal(
        r->ex, code, r->form.path.len != 0 ? r->form.path : r->ex->path, (struct bytes){0});
    segq_clear(&r->ex->out);
    r->index = 0;
    if (r->ex->responded) { /* the client may have half of an event */
        release(r);
        r->ex->transport->abort(r->ex);
    } else if (is_for_keys(r) && code == DECREE_ENO_SPACE) {
        v2_error(r, V2_NO_SPACE, BYTES_LITERAL("database space exceeded; " NO_SPACE_ADVICE));
    } else if (is_for_keys(r) && code == DECREE_ETOO_LARGE && !is_read(r)) {
        v2_error(r, V2_INVALID_FORM,
            BYTES_LITERAL(
                "request is too large: a value has less than 1.5 MiB, and a form 2.6 MiB"));
    } else if (is_for_keys(r) && code == DECREE_EREPLY_DROPPED) {
        v2_error(r, V2_NO_REPLY, bytes_str(text));
    } else if (is_for_keys(r)) {
        v2_error(r, is_denied ? V2_UNAUTHORIZED : V2_INTERNAL, bytes_str(text));
    } else {
        v2_message(r, is_denied ? 401 : 500, "%s", text);
    }
}

/* ---- attempts ---- */

bool v2_count(struct v2_request *r)
{
    struct exchange *ex = r->ex;

    ex->memory.service = r->arena.used + r->attempt.used + r->values.held;
    exchange_count(ex);
    if (ex->memory.out > LARGE_REPLY_BYTES_MAX) {
        v2_fail(r, DECREE_ETOO_LARGE);
        return false;
    }
    if (ex->memory.out > CONN_BYTES_HIGH && r->action == V2_GET && !exchange_take_oversized(ex)) {
        conn_mark_dirty(ex->conn); /* the budget must count the list while an error is possible */
    }
    return true;
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct v2_request *r = call->data;
    void (*refused)(struct v2_request * r, int code) = r->refused;

    r->refused = NULL;
    intake_set_phase(r->ex, PHASE_REPLYING);
    if (status == 0) {
        audit_reply(r->ex, call, reply);
        r->next(r, reply);
    } else if (refused != NULL) {
        refused(r, status);
    } else if (status == DECREE_EAUTH_OLD_REVISION || status == DECREE_EUSER_EMPTY ||
        status == DECREE_ECOMPACTED) {
        v2_begin(r);
    } else if (status == DECREE_ENO_SPACE && v2_action_deletes(r->action) && !r->is_full) {
        r->is_full = true;
        v2_begin(r);
    } else if (status == DECREE_ELEASE_NOT_FOUND) {
        r->lease = 0; /* it has expired before the write */
        v2_begin(r);
    } else {
        v2_fail(r, status);
    }
}

void v2_call(struct v2_request *r, const struct store_call *call, bool is_checked, v2_step next)
{
    struct store_call *c = &r->call;

    if (!v2_count(r)) {
        return;
    }
    *c = *call;
    c->by = r->by;
    c->by.is_checked = is_checked;
    c->cb = on_reply;
    c->data = r;
    r->next = next;
    r->has_written = r->has_written || !api_call_is_read(c);
    api_call_submit(r->ex, c);
}

void v2_yield(struct v2_request *r, v2_step next)
{
    if (v2_count(r)) {
        r->next = next;
        job_list_add(&r->v2->yielded, &r->ex->intake.link);
    }
}

static void go_on(struct list *link)
{
    struct v2_request *r = list_entry(link, struct exchange, intake.link)->state;
    const struct auth *a = store_auth(api_store(r->ex));

    if (auth_is_enabled(a) && r->by.auth_revision != auth_revision(a)) {
        v2_begin(r);
    } else {
        r->next(r, NULL);
    }
}

void v2_begin(struct v2_request *r)
{
    struct exchange *ex = r->ex;
    enum store_right right = is_read(r) ? r->path->to_read : r->path->to_write;
    int rc = right != RIGHT_NONE ? v2_identify(r) : 0;

    arena_reset(&r->attempt);
    segq_clear(&r->values);
    segq_clear(&ex->out);
    if (uv_now(ex->server->loop) > r->give_up_ms) {
        v2_fail(r, DECREE_ETIMEOUT);
    } else if (rc == LOGIN_PASSWORD_NEEDED) {
        v2_login(r);
    } else if (rc < 0 || !v2_has_right(r, right)) {
        v2_deny(r, rc < 0 ? rc : DECREE_EPERMISSION_DENIED);
    } else {
        r->path->handle(r);
    }
}

struct json_t *v2_body(struct v2_request *r)
{
    json_t *body;

    if (json_check(strbuf_bytes(&r->ex->in), LOOP_JSON_VALUES, NULL) == DECREE_ETOO_MANY_OPS) {
        v2_message(r, 400, "The request body has more than %d values.", LOOP_JSON_VALUES);
        return NULL;
    }
    body = json_loadb((const char *)r->ex->in.data, r->ex->in.len, 0, NULL);
    if (!json_is_object(body)) {
        json_decref(body);
        v2_message(r, 400, "Invalid JSON in request body.");
        return NULL;
    }
    return body;
}

/* ---- the service ---- */

static void start(struct exchange *ex)
{
    struct v2_request *r = ex->state;

    r->ex = ex;
    r->v2 = container_of(ex->service, struct v2, service);
    r->path = find_path(ex->path);
    r->rest = bytes_skip(ex->path, strlen(r->path->path));
    ex->needs_whole_body = true;
    exchange_own(ex, sizeof(*r));
    if (ex->login.token.len != 0 || r->path->handle == v2_auth_users) {
        ex->conn->login.has_password = true;
    }
}

static void resume(struct exchange *ex)
{
    struct v2_request *r = v2_request_of(ex);

    intake_set_phase(ex, PHASE_REPLYING);
    if (ex->verb == VERB_OTHER || strstr(r->path->verbs, http_verb_names[ex->verb]) == NULL) {
        v2_not_allowed(r, r->path->verbs);
        return;
    }
    r->give_up_ms = uv_now(ex->server->loop) + V2_ATTEMPTS_MS;
    v2_begin(r);
}

static void input(struct exchange *ex)
{
    if (ex->in.len >
        (is_for_keys(v2_request_of(ex)) ? JSON_BODY_BYTES_MAX : SMALL_MESSAGE_BYTES_MAX)) {
        v2_fail(v2_request_of(ex), DECREE_ETOO_LARGE);
    } else if (ex->in_done && ex->intake.phase == PHASE_RECEIVING) {
        ex->intake.call_bytes = ex->in.len;
        deadline_drop(&ex->deadline); /* the store limits the time of each call */
        if (intake_admits_request(ex)) {
            resume(ex);
        }
    }
}

static void drained(struct exchange *ex)
{
    if (v2_request_of(ex)->wait != NULL) {
        v2_wait_drained(v2_request_of(ex)->wait);
    }
}

static void overloaded(struct exchange *ex)
{
    v2_fail(v2_request_of(ex),
        v2_request_of(ex)->has_written ? DECREE_EREPLY_DROPPED : DECREE_ETOO_MANY_REQUESTS);
}

/* After an empty response clients wait again. */
static void stop(struct exchange *ex)
{
    if (v2_request_of(ex)->wait != NULL) {
        v2_reply(v2_request_of(ex), 200, (struct bytes){0});
    }
}

static void rights_changed(struct exchange *ex)
{
    struct v2_request *r = v2_request_of(ex);
    int err = r->wait != NULL ? v2_wait_check(r->wait) : 0;

    if (err == AUTH_LATER && v2_prepare_rights(r)) {
        err = v2_wait_check(r->wait);
    }
    if (err == AUTH_LATER) {
        exchange_recheck(ex);
    } else if (err < 0) {
        v2_fail(r, err);
    } else if (r->wait != NULL) {
        drained(ex); /* its watcher may have waited for the check */
    } else if (r->awaits_rights) {
        r->awaits_rights = false;
        v2_begin(r);
    }
}

static void gone(struct exchange *ex)
{
    release(v2_request_of(ex));
    if (ex->login.token.len != 0) {
        explicit_bzero((void *)(uintptr_t)ex->login.token.data, ex->login.token.len);
    }
}

static const struct service service = {
    .state_bytes = sizeof(struct v2_request),
    .start = start,
    .input = input,
    .resume = resume,
    .drained = drained,
    .overloaded = overloaded,
    .stop = stop,
    .rights_changed = rights_changed,
    .gone = gone,
};

struct service *v2_route(struct v2 *v2, const struct exchange *ex)
{
    bool is_known =
        v2->env->options.enable_v2 ? v2_has_path(ex->path) : bytes_is(ex->path, LOG_LEVEL_PATH);

    return is_known && !ex->is_websocket ? &v2->service : NULL;
}

struct v2 *v2_new(struct api_env *env)
{
    struct v2 *v2 = xcalloc(1, sizeof(*v2));

    v2->service = service;
    v2->env = env;
    if (env->options.enable_v2) {
        v2->started_ms = clock_wall_ms();
        v2->waits = v2_waits_new(v2);
        v2->expiry = v2_expiry_new(v2);
        job_list_init(&v2->yielded, &env->http.jobs, go_on);
        deadline_init(&v2->sample, v2_stats_sample);
        v2_stats_sample(&v2->sample);
    }
    return v2;
}

struct v2 *v2_free(struct v2 *v2)
{
    if (v2->env->options.enable_v2) {
        job_cancel(&v2->yielded.job);
        deadline_drop(&v2->sample);
        v2_waits_free(v2->waits);
        v2_expiry_free(v2->expiry);
    }
    free(v2);
    return NULL;
}
