/* Requests, and the rules of v3.h for choosing an endpoint.
 *
 * A request asks one endpoint at a time and judges the answer. Only pass_on() sends a request to
 * the next endpoint, and only finish() ends it. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "address.h"
#include "clock.h"
#include "endpoints.h"
#include "grpc.h"
#include "grpc_channel.h"
#include "http.h"
#include "list.h"
#include "log.h"
#include "v3.h"

struct v3_client {
    struct v3_http *http;
    struct grpc_channels channels;
    struct v3_options options;
    char *given;       /* owned; the endpoints in the options */
    char *token;       /* owned; of the client's own login */
    bool doubts_token; /* no endpoint has answered the last request with the given token */
    enum v3_store store;
    struct fence fence;
    struct endpoints endpoints;
    uv_timer_t *members_timer;   /* owned; NULL unless the client follows them */
    uint64_t members_changed_ms; /* or may have */
    struct list requests;
    struct endpoints relays;
    uv_timer_t *relays_timer; /* owned; NULL without relays. Ends a pause, or tries a relay */
    bool has_been_served;     /* since the last pause: several dead relays cost a single pause */
    bool is_pausing;          /* between a failed relay and the next endpoint */
    struct v3_request *probe; /* asks a relay, while a member serves */
};

enum login { LOGIN_UNTRIED, LOGIN_ASKING, LOGIN_DONE }; /* once, unless roles change meanwhile */

struct v3_request {
    struct v3_client *client;
    struct list link;
    struct v3_http_request *http; /* NULL between two endpoints */
    struct grpc_call *call;       /* in the place of `http` */
    bool is_grpc;
    bool is_paused;    /* has no transfer, until the pause of the client ends */
    bool has_switched; /* the protocol, at this endpoint */
    enum v3_kind kind;
    struct fence *fence;          /* borrowed; NULL unless the kind has one */
    struct fence_attempt attempt; /* the last one; FENCE_UNGUARDED once it has ended */
    enum login login;
    unsigned n_overtaken;      /* by a change of users or roles */
    const char *path;          /* the caller's; a literal */
    json_t *body;              /* owned */
    struct endpoint *endpoint; /* being asked; a reference */
    size_t untried;            /* endpoints that may be asked after it */
    struct strbuf why;         /* failed endpoints, each with its reason */
    bool answered, maybe_done, may_be_served;
    bool has_token;                                /* at the last endpoint */
    bool begun;                                    /* the first result of a stream has come */
    bool in_callback;                              /* of on_result */
    bool canceled;                                 /* in that callback */
    void (*on_result)(void *data, json_t *result); /* NULL unless the answer is a stream */
    v3_reply_cb on_reply;
    void *data;
};

enum verdict {
    REFUSED,      /* the cluster's answer is no */
    NOT_HERE,     /* nothing was done; this endpoint never serves such requests, another may */
    NOTHING_DONE, /* nothing was done */
    UNSURE,       /* perhaps it was done */
};

/* ---- the members ---- */

static void pause_requests(struct v3_client *c);
static void leave_own_member(struct v3_client *c);
static void prefer_relays(struct v3_client *c, uv_loop_t *loop);
static void on_members_timer(uv_timer_t *timer);

static bool has_own_member(const struct v3_client *c)
{
    return c->options.load_member_tls != NULL;
}

static bool load_member_tls(struct v3_client *c)
{
    return has_own_member(c) && c->options.load_member_tls(c->options.data, &c->options.tls);
}

static void plan_members_request(struct v3_client *c)
{
    uint64_t ms = MAX((clock_boot_ms() - c->members_changed_ms) / 8, (uint64_t)V3_MEMBERS_MIN_MS);

    (void)uv_timer_start(
        c->members_timer, on_members_timer, MIN(ms, (uint64_t)V3_MEMBERS_MAX_MS), 0);
}

static void on_members(void *data, const struct v3_reply *reply)
{
    struct v3_client *c = data;
    _cleanup_free_ char *members = NULL;

    if (reply->outcome == V3_OK) {
        members = endpoints_follow(&c->endpoints, reply->body, c->given);
    }
    if (members != NULL) {
        log_info("the store has members=%s", members);
        c->members_changed_ms = clock_boot_ms();
        c->options.on_members(c->options.data, members);
    }
    plan_members_request(c);
}

static struct v3_request *request_members(struct v3_client *c)
{
    return v3_post(c, V3_READ, "/cluster/member/list", json_object(), on_members, c);
}

static void on_members_timer(uv_timer_t *timer)
{
    struct v3_client *c = timer->data;

    if (!has_own_member(c)) {
        (void)request_members(c);
    } else if (load_member_tls(c) && c->endpoints.current == 0) {
        request_members(c)->untried =
            0; /* only the own member's reply tells which are the others */
    } else {
        plan_members_request(c);
    }
}

/* Begins anywhere, and follows the list of members. */
static void follow_members(struct v3_client *c, uv_loop_t *loop)
{
    const char *members = c->options.members;
    uint32_t chance = 0;

    if (c->endpoints.list[0]->unix_socket != NULL && !has_own_member(c)) {
        return;
    }
    if (has_own_member(c) && !load_member_tls(c)) {
        members = NULL;
    }
    (void)endpoints_add(&c->endpoints, members != NULL ? members : "", NULL);
    c->options.members = NULL; /* the caller's */
    (void)uv_random(NULL, NULL, &chance, sizeof(chance), 0, NULL);
    c->endpoints.current = chance % c->endpoints.n;
    c->members_timer = xcalloc(1, sizeof(*c->members_timer));
    (void)uv_timer_init(loop, c->members_timer);
    c->members_timer->data = c;
    c->members_changed_ms = clock_boot_ms();
    (void)uv_timer_start(
        c->members_timer, on_members_timer, V3_MEMBERS_MIN_MS + chance % V3_MEMBERS_MIN_MS, 0);
}

/* The endpoint did not serve. Perhaps its member was replaced, and others will be. */
static void leave_endpoint(struct v3_client *c, struct endpoint *endpoint)
{
    if (endpoint->is_relay && endpoint == c->endpoints.list[c->endpoints.current]) {
        (has_own_member(c) ? leave_own_member : pause_requests)(c);
    }
    endpoint->lacks_json = endpoint->lacks_grpc = false;
    endpoints_leave(&c->endpoints, endpoint);
    c->members_changed_ms = clock_boot_ms();
    if (c->members_timer != NULL && uv_is_active((uv_handle_t *)c->members_timer) &&
        uv_timer_get_due_in(c->members_timer) > V3_MEMBERS_MIN_MS) {
        (void)uv_timer_start(c->members_timer, on_members_timer, V3_MEMBERS_MIN_MS, 0);
    }
}

static void on_timer_closed(uv_handle_t *timer)
{
    free(timer);
}

/* ---- the client ---- */

/* libcurl notices a missing file only when it connects, and then names no file. */
static int check_files(const struct tls_files *tls, struct err *reterr)
{
    const char *const files[] = {tls->ca, tls->cert, tls->key};

    if ((tls->cert == NULL) != (tls->key == NULL)) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "a certificate and its key belong together: give --cert and --key");
    }
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        if (files[i] != NULL && access(files[i], R_OK) < 0) {
            return err_set(
                reterr, DECREE_EINVALID_CONFIG, "cannot read %s: %s", files[i], strerror(errno));
        }
    }
    return 0;
}

int v3_client_new(
    uv_loop_t *loop, const struct v3_options *options, struct v3_client **ret, struct err *reterr)
{
    struct v3_client *c = xcalloc(1, sizeof(*c));
    int rc;

    list_init(&c->requests);
    c->options = *options;
    grpc_channels_init(&c->channels, loop);
    c->options.reply_bytes_max =
        options->reply_bytes_max != 0 ? options->reply_bytes_max : V3_REPLY_BYTES_MAX;
    c->options.separator = options->separator != NULL ? options->separator : "; ";
    c->given = xstrdup(options->endpoints);
    c->options.endpoints = c->given;
    rc = endpoints_add(&c->endpoints, c->given, reterr);
    if (rc == 0 && c->endpoints.n == 0) {
        rc = address_parse("", ADDRESS_ENDPOINT, &(struct address){0}, reterr);
    }
    if (rc == 0 && has_own_member(c)) {
        rc = endpoints_add(&c->relays, c->given, reterr);
    } else if (rc == 0 && options->relays != NULL && options->on_members != NULL) {
        rc = endpoints_add(&c->relays, options->relays, reterr);
    }
    rc = rc == 0 ? check_files(&options->tls, reterr) : rc;
    if (rc < 0) {
        v3_client_free(c);
        return rc;
    }
    if (options->on_members != NULL) {
        follow_members(c, loop);
    }
    if (c->relays.n > 0) {
        prefer_relays(c, loop);
    }
    c->http = v3_http_new(loop);
    *ret = c;
    return 0;
}

struct v3_client *v3_client_free(struct v3_client *c)
{
    if (c == NULL) {
        return NULL;
    }
    list_for_each_safe (it, &c->requests) {
        v3_cancel(list_entry(it, struct v3_request, link));
    }
    grpc_channels_deinit(&c->channels);
    v3_http_free(c->http);
    if (c->members_timer != NULL) {
        uv_close((uv_handle_t *)c->members_timer, on_timer_closed);
    }
    if (c->relays_timer != NULL) {
        uv_close((uv_handle_t *)c->relays_timer, on_timer_closed);
    }
    endpoints_deinit(&c->relays);
    endpoints_deinit(&c->endpoints);
    free(c->token);
    free(c->given);
    free(c);
    return NULL;
}

const char *v3_client_current_endpoint(const struct v3_client *c)
{
    return c->endpoints.list[c->endpoints.current]->text;
}

const char *v3_client_endpoint(const struct v3_client *c)
{
    return has_own_member(c) ? c->given : v3_client_current_endpoint(c);
}

struct fence *v3_client_fence(struct v3_client *c)
{
    return &c->fence;
}

size_t v3_client_position(const struct v3_client *c)
{
    return c->endpoints.current;
}

void v3_client_start_at(struct v3_client *c, size_t endpoint)
{
    decree_assert(endpoint < c->endpoints.n);
    c->endpoints.current = endpoint;
}

/* ---- the life of a request ---- */

static void abandon_attempt(struct v3_request *r)
{
    if (r->fence != NULL) {
        fence_abandon(r->fence, r->attempt);
        r->attempt.step = FENCE_UNGUARDED;
    }
}

static void request_free(struct v3_request *r)
{
    list_del(&r->link);
    strbuf_deinit(&r->why);
    endpoint_unref(r->endpoint);
    json_decref(r->body);
    free(r);
}

/* A given token has worked, so the client must not become another user halfway. Only the calls
 * about keys prove a token, since some other calls need none. */
static void drop_other_login(const struct v3_request *r)
{
    struct v3_options *o = &r->client->options;
    const bool is_given = r->has_token && r->client->token == NULL && o->token != NULL;

    if (is_given && o->is_login_optional && strncmp(r->path, "/kv/", strlen("/kv/")) == 0) {
        o->user = NULL;
        o->is_login_optional = false;
    }
}

static void finish(struct v3_request *r, struct v3_reply reply)
{
    reply.code = reply.outcome != V3_OK ? v3_error_code(reply.error) : 0;
    r->client->has_been_served |= reply.outcome == V3_OK;
    r->client->doubts_token &= reply.outcome != V3_OK || !r->has_token;
    if (reply.outcome == V3_OK) {
        drop_other_login(r);
    }
    list_del(&r->link);
    r->on_reply(r->data, &reply);
    request_free(r);
}

static void abort_transfer(struct v3_request *r)
{
    if (r->is_paused) {
        return;
    }
    if (r->call != NULL) {
        grpc_channels_abort(TAKE_PTR(r->call));
    } else {
        v3_http_abort(TAKE_PTR(r->http));
    }
}

static void ask(struct v3_request *r);
static bool logs_in_first(const struct v3_request *r);

/* A simple token of etcd contains an index of its log, and a member waits for that index before it
 * judges the token. After a restore the index may never come, so the request times out. Returns
 * whether the request logs in and begins again. Only a token from outside gets this second round:
 * the caller would bring it back each time. */
static bool give_up_token(struct v3_request *r)
{
    struct v3_client *c = r->client;
    const bool is_given = c->token == NULL && c->options.token != NULL;

    if (c->options.user == NULL) {
        c->doubts_token = true;
        return false;
    }
    free(TAKE_PTR(c->token));
    c->options.token = NULL;
    if (!is_given || r->login != LOGIN_UNTRIED || !v3_kind_repeats(r->kind)) {
        return false;
    }
    r->login = LOGIN_ASKING;
    r->untried = c->endpoints.n - 1;
    strbuf_clear(&r->why);
    ask(r);
    return true;
}

/* The endpoint did not serve the request. */
static void pass_on(struct v3_request *r, enum verdict verdict, const char *reason)
{
    struct v3_client *c = r->client;
    struct endpoint *next;

    strbuf_printf(
        &r->why, "%s%s: %s", r->why.len > 0 ? c->options.separator : "", r->endpoint->text, reason);
    r->maybe_done = r->maybe_done || verdict == UNSURE;
    r->may_be_served = r->may_be_served || verdict != NOT_HERE;
    if (verdict == UNSURE) {
        abandon_attempt(r);
    }
    if (r != c->probe) {
        leave_endpoint(c, r->endpoint);
    }
    if (r->untried > 0 && (verdict != UNSURE || v3_kind_repeats(r->kind))) {
        r->untried--;
        next = endpoint_ref(endpoints_next(&c->endpoints, r->endpoint));
        endpoint_unref(r->endpoint);
        r->endpoint = next;
        r->has_switched = false;
        if (r->has_token && c->options.token == NULL && logs_in_first(r)) {
            r->login = LOGIN_ASKING; /* another request has given the token up */
        }
        ask(r);
        return;
    }
    if (r->has_token && r->maybe_done && r != c->probe && give_up_token(r)) {
        return;
    }
    finish(r,
        (struct v3_reply){.outcome = V3_UNREACHABLE,
            .error = strbuf_cstr(&r->why),
            .reason = reason,
            .answered = r->answered,
            .is_unserved = !r->may_be_served,
            .maybe_done = r->maybe_done});
}

static void refuse(struct v3_request *r, int grpc_code, const char *reason)
{
    finish(r,
        (struct v3_reply){.outcome = V3_REFUSED,
            .grpc_code = grpc_code,
            .error = reason,
            .reason = reason,
            .answered = true});
}

static void end_stream(struct v3_request *r, const char *reason)
{
    _cleanup_free_ char *error = xasprintf("%s: %s", r->endpoint->text, reason);

    leave_endpoint(r->client, r->endpoint);
    finish(r,
        (struct v3_reply){.outcome = V3_ENDED, .error = error, .reason = reason, .answered = true});
}

void v3_client_leave(struct v3_client *c, const char *reason)
{
    struct endpoint *left = c->endpoints.list[c->endpoints.current];
    struct list leaving = LIST_EMPTY_AT(leaving);

    if (c->endpoints.n == 1) {
        return;
    }
    /* A callback may cancel any of these requests, and start further requests. */
    list_for_each_safe (it, &c->requests) {
        if (list_entry(it, struct v3_request, link)->endpoint == left) {
            list_del(it);
            list_add_tail(&leaving, it);
        }
    }
    leave_endpoint(c, left);
    while (!list_empty(&leaving)) {
        struct v3_request *r = list_entry(leaving.next, struct v3_request, link);

        list_del(&r->link);
        list_add_tail(&c->requests, &r->link);
        abort_transfer(r);
        if (r->begun) {
            end_stream(r, reason);
        } else {
            pass_on(r, UNSURE, reason);
        }
    }
}

/* ---- what an answer means ---- */

/* Reads both forms of an error: {"error":TEXT,"message":TEXT,"code":N} of a call, and
 * {"error":{"message":TEXT,"grpc_code":N}} of a stream. */
static enum verdict judge(
    const json_t *answer, enum v3_kind kind, int *ret_code, const char **ret_text)
{
    const json_t *error = json_object_get(answer, "error");
    const json_t *where = json_is_object(error) ? error : answer;
    const char *text = v3_text(where, "message");
    const char *exact = json_is_string(error) ? json_string_value(error) : text;

    *ret_code = (int)v3_int(where, json_object_get(where, "code") != NULL ? "code" : "grpc_code");
    text = *text == '\0' ? exact : text;
    *ret_text = *text != '\0' ? text : "an error without a text";
    if (strcmp(exact, err_text(DECREE_ELEARNER)) == 0) {
        return NOT_HERE;
    }
    /* These have the code of a time-out, but are said before anything is done. The leader refuses a
     * change of the members, whichever endpoint passes it on. */
    if (strcmp(exact, err_text(DECREE_EUNHEALTHY)) == 0) {
        return kind == V3_WRITE ? REFUSED : NOTHING_DONE;
    }
    /* A leader of etcd drops each write while it hands its office over. */
    if (strcmp(exact, err_text(DECREE_ENO_LEADER)) == 0 ||
        strcmp(exact, "raft proposal dropped") == 0) {
        return NOTHING_DONE;
    }
    if (strcmp(exact, err_text(DECREE_EREPLY_DROPPED)) == 0) {
        return UNSURE;
    }
    return *ret_code == GRPC_UNAVAILABLE || *ret_code == GRPC_DEADLINE_EXCEEDED ? UNSURE : REFUSED;
}

/* Sends the request itself. token: NULL without a login. */
static void end_login(struct v3_request *r, const char *token)
{
    struct v3_client *c = r->client;

    free(c->token);
    c->options.token = c->token = token != NULL ? xstrdup(token) : NULL;
    r->login = LOGIN_DONE;
    ask(r);
}

/* etcd rejects a request if any user or role changes while the request is under way. An apply
 * changes many roles in a row. */
static bool is_overtaken(const struct v3_request *r, const char *text)
{
    enum { OVERTAKEN_MAX = 10 };

    return !r->begun && r->n_overtaken < OVERTAKEN_MAX &&
        v3_error_code(text) == DECREE_EAUTH_OLD_REVISION;
}

/* Without a password, the client falls back to its certificate. */
static bool may_drop_token(const struct v3_request *r)
{
    const struct v3_options *o = &r->client->options;

    return r->has_token && !r->begun && o->is_login_optional && o->user == NULL;
}

/* Acts on an error answer. The endpoint's "no" counts as the cluster's when nobody else can be
 * asked. */
static void take_error(struct v3_request *r, enum verdict verdict, int code, const char *text)
{
    bool alone = r->untried == 0 && r->why.len == 0;

    r->answered = true;
    if (r->login == LOGIN_ASKING && strcmp(text, err_text(DECREE_EAUTH_NOT_ENABLED)) == 0) {
        end_login(r, NULL);
    } else if (r->login == LOGIN_ASKING && verdict == REFUSED &&
        r->client->options.is_login_optional) {
        r->client->options.user = NULL;
        end_login(r, NULL);
    } else if (r->login == LOGIN_UNTRIED && r->client->options.user != NULL &&
        (code == GRPC_UNAUTHENTICATED || strcmp(text, err_text(DECREE_EAUTH_OLD_REVISION)) == 0)) {
        r->login = LOGIN_ASKING;
        ask(r);
    } else if (code == GRPC_UNAUTHENTICATED && may_drop_token(r)) {
        end_login(r, NULL);
    } else if (is_overtaken(r, text)) {
        r->n_overtaken++;
        r->login = r->login == LOGIN_DONE ? LOGIN_UNTRIED : r->login;
        ask(r);
    } else if (verdict == REFUSED || (verdict == NOT_HERE && alone)) {
        refuse(r, code, text);
    } else if (r->begun) {
        end_stream(r, text);
    } else {
        pass_on(r, verdict, text);
    }
}

/* With --debug. Requests and replies about logins contain passwords and tokens. */
static void show(const struct v3_request *r, const char *before, struct bytes text)
{
    if (r->client->options.debug && text.len > 0) {
        text = r->login == LOGIN_ASKING || strncmp(r->path, "/auth/", 6) == 0
            ? BYTES_LITERAL("(secret)")
            : text;
        (void)fprintf(
            stderr, "%s %.*s\n", before, (int)MIN(text.len, (size_t)4000), (const char *)text.data);
    }
}

static void show_json(const struct v3_request *r, const char *before, const json_t *value)
{
    _cleanup_free_ char *text = r->client->options.debug ? json_dumps(value, JSON_COMPACT) : NULL;

    show(r, before, bytes_str(text != NULL ? text : ""));
}

/* The address of a lost member may have gone to another cluster. */
static const char foreign[] = "it is a member of another cluster now";

static bool is_at_foreign_member(const struct v3_request *r, const json_t *answer)
{
    return !r->client->options.has_own_ca && endpoint_is_foreign(r->endpoint, answer);
}

/* May a v3 server have done the request, although this is no v3 answer? A proxy passed it on and
 * got no answer in time, or lost part of the answer. */
static bool may_be_done(long status, struct bytes answer)
{
    return status >= 500 || status == 408 ||
        (status < 300 && (answer.len == 0 || answer.data[0] == '{'));
}

static bool wants_tls(const struct v3_http_result *result)
{
    return bytes_starts_with(result->body, BYTES_LITERAL("This port speaks TLS"));
}

/* etcd answers 404 without its gateway, and 400 with a plain text to a user's certificate. Its
 * gateway has a connection error if etcd's own certificate is not made for clients. Behind a proxy
 * that passes on HTTP/1.1, a gRPC call is an unknown page. */
static bool refuses_protocol(
    const struct v3_request *r, const struct v3_http_result *result, const json_t *answer)
{
    if (result->error != NULL || wants_tls(result)) {
        return result->is_other_protocol;
    }
    if (answer != NULL) {
        const char *text = v3_text(answer, "message");

        return !r->is_grpc && v3_int(answer, "code") == GRPC_UNAVAILABLE &&
            (strstr(text, "connection error") != NULL ||
                (v3_kind_repeats(r->kind) && strcmp(text, "connection closed") == 0));
    }
    return result->status >= 400 &&
        (!may_be_done(result->status, result->body) || (r->is_grpc && v3_kind_repeats(r->kind)));
}

/* Returns whether the request goes to the same endpoint again, by the other protocol. */
static bool switch_protocol(
    struct v3_request *r, const struct v3_http_result *result, const json_t *answer)
{
    /* JSON has the last word: its answers tell more about a wrong address. */
    if (r->begun || (r->has_switched && !r->is_grpc) || grpc_method_find(r->path) == NULL ||
        !refuses_protocol(r, result, answer)) {
        return false;
    }
    abandon_attempt(r);
    r->has_switched = true;
    r->endpoint->lacks_grpc = r->is_grpc;
    r->endpoint->lacks_json = !r->is_grpc;
    ask(r);
    return true;
}

static void take_answer(struct v3_request *r, json_t *answer)
{
    struct fence_reply fenced;

    if (r->fence != NULL && !fence_txn_take(answer, r->attempt, &fenced)) {
        pass_on(r, UNSURE, "its reply does not fit the txn");
        return;
    }
    if (r->fence != NULL && !fence_end(r->fence, r->attempt, fenced)) {
        ask(r);
        return;
    }
    finish(r,
        (struct v3_reply){.body = answer,
            .error = r->why.len > 0 ? strbuf_cstr(&r->why) : NULL,
            .answered = true});
}

static void take_end(struct v3_request *r, const struct v3_http_result *result, json_t *answer)
{
    size_t max = r->client->options.reply_bytes_max;
    struct bytes b = result->body;
    _cleanup_free_ char *text = NULL;
    const char *reason;
    int code = 0;

    if (switch_protocol(r, result, answer)) {
        return;
    }
    if (result->too_large) {
        text = xasprintf("the reply is longer than %zu MiB; ask for less with a limit", max >> 20);
        refuse(r, 0, text);
        return;
    }
    if (r->begun && (answer == NULL || !r->is_grpc)) {
        end_stream(r, result->error != NULL ? result->error : "the stream was closed");
        return;
    }
    if (result->error != NULL) {
        r->answered = r->answered || result->answered;
        pass_on(r, result->sent ? UNSURE : NOTHING_DONE, result->error);
        return;
    }
    if (wants_tls(result)) {
        take_error(r, NOT_HERE, 0,
            "this port speaks TLS: write https://. For a cluster with its own CA, be root on a "
            "member's host, or use decree login TOKEN");
    } else if (!json_is_object(answer)) {
        text = xasprintf("it answers HTTP %ld instead of v3 JSON; is that a decreed or etcd client "
                         "address?%s",
            result->status,
            result->status == 404
                ? " A server with only the v2 API is not enough: use Decree, or etcd 3.4 or later"
                : "");
        take_error(r, may_be_done(result->status, b) ? UNSURE : NOT_HERE, 0, text);
    } else if (result->status != 200) {
        enum verdict verdict = judge(answer, r->kind, &code, &reason);

        if (verdict == REFUSED && code == 0 && result->status >= 500) {
            verdict = UNSURE; /* a proxy's error, not the cluster's */
        }
        take_error(r, verdict, code, reason);
    } else if (is_at_foreign_member(r, answer)) {
        pass_on(r, NOTHING_DONE, foreign);
    } else if (r->login == LOGIN_ASKING) {
        end_login(r, v3_text(answer, "token"));
    } else if (r->on_result != NULL) {
        pass_on(r, UNSURE, "the stream ended before it began");
    } else {
        take_answer(r, answer);
    }
}

static void on_done(void *data, const struct v3_http_result *result)
{
    struct v3_request *r = data;
    /* "/lease/keepalive" answers with a stream; its first line is enough. */
    json_auto_t *answer = result->error != NULL
        ? NULL
        : json_loadb((const char *)result->body.data, result->body.len,
              JSON_ALLOW_NUL | JSON_DISABLE_EOF_CHECK, NULL);

    r->http = NULL;
    if (TAKE_PTR(r->call) != NULL && result->is_other_protocol) {
        r->endpoint->lacks_grpc = true;
        r->endpoint->lacks_json = false;
        ask(r);
        return;
    }
    show(r, "<", result->body);
    take_end(r, result, answer);
}

static void on_call_done(void *data, const struct v3_http_result *result, json_t *answer)
{
    struct v3_request *r = data;

    r->call = NULL;
    show_json(r, "<", answer);
    take_end(r, result, answer);
}

/* Takes a message of a stream. Returns false when the request no longer uses this transfer. */
static bool on_message(void *data, json_t *answer)
{
    struct v3_request *r = data;
    json_t *result = json_object_get(answer, "result");
    const char *reason = "it sends what is not v3 JSON";
    enum verdict verdict = UNSURE;
    bool is_foreign = !r->begun && is_at_foreign_member(r, result);
    bool stays = json_is_object(result) && !is_foreign;
    int code = 0;

    show_json(r, "<", answer);
    if (stays) {
        r->begun = true;
        r->in_callback = true;
        r->on_result(r->data, result);
        r->in_callback = false;
        if (r->canceled) {
            v3_cancel(r);
            stays = false;
        }
    } else {
        if (is_foreign) {
            verdict = NOTHING_DONE;
            reason = foreign;
        } else if (answer != NULL) {
            verdict = judge(answer, r->kind, &code, &reason);
        }
        abort_transfer(r);
        take_error(r, verdict, code, reason);
    }
    return stays;
}

static bool take_line(struct v3_request *r, struct bytes line)
{
    json_auto_t *answer = json_loadb((const char *)line.data, line.len, JSON_ALLOW_NUL, NULL);

    return on_message(r, answer);
}

static size_t on_stream_data(void *data, struct bytes arrived)
{
    struct v3_request *r = data;
    size_t used = 0;

    while (used < arrived.len) {
        const uint8_t *start = arrived.data + used;
        const uint8_t *end = memchr(start, '\n', arrived.len - used);

        if (end == NULL) {
            break;
        }
        if (end > start && !take_line(r, bytes_make(start, (size_t)(end - start)))) {
            return SIZE_MAX;
        }
        used += (size_t)(end - start) + 1;
    }
    return used;
}

/* ---- the start of a request ---- */

void v3_client_set_token(struct v3_client *c, const char *token)
{
    c->options.token = token;
}

void v3_client_set_login(
    struct v3_client *c, const char *user, const char *password, bool is_optional)
{
    c->options.user = user;
    c->options.password = password;
    c->options.is_login_optional = is_optional;
}

const char *v3_client_token(const struct v3_client *c)
{
    return c->options.token;
}

bool v3_client_doubts_token(const struct v3_client *c)
{
    return c->doubts_token;
}

bool v3_client_has_login(const struct v3_client *c)
{
    return c->options.user != NULL;
}

enum v3_store v3_client_store(const struct v3_client *c)
{
    return c->options.has_own_ca || has_own_member(c) ? V3_STORE_DECREE : c->store;
}

void v3_client_note_store(struct v3_client *c, enum v3_store store)
{
    c->store = store;
}

void v3_client_prefer_grpc(struct v3_client *c, bool prefers)
{
    c->options.prefers_grpc = prefers;
}

static const char *proxy_socket;

void v3_use_proxy(const char *socket)
{
    proxy_socket = socket;
}

static const char *proxy_for(const struct v3_request *r)
{
    if (r->client->options.is_direct || r->endpoint->unix_socket != NULL) {
        return NULL;
    }
    return proxy_socket != NULL ? proxy_socket : getenv(V3_PROXY_VARIABLE);
}

/* Writes one message, or each message of an array on a line of its own. */
static char *write_body(const json_t *body)
{
    struct strbuf lines = {0};
    size_t n = json_is_array(body) ? json_array_size(body) : 1;

    for (size_t i = 0; i < n; i++) {
        _cleanup_free_ char *line =
            json_dumps(json_is_array(body) ? json_array_get(body, i) : body, JSON_COMPACT);

        decree_assert(line != NULL);
        strbuf_printf(&lines, "%s%s", i > 0 ? "\n" : "", line);
    }
    return strbuf_take_cstr(&lines);
}

static json_t *login_of(const struct v3_options *o)
{
    json_t *body = json_pack("{ssss}", "name", o->user, "password", o->password);

    return body != NULL ? body : json_object(); /* NULL: not UTF-8 */
}

/* The caller's. */
static json_t *begin_attempt(struct v3_request *r)
{
    if (r->fence == NULL) {
        return json_incref(r->body);
    }
    r->attempt = fence_begin(r->fence);
    return fence_txn_make(r->fence, r->attempt, r->body);
}

static void ask(struct v3_request *r)
{
    struct v3_client *c = r->client;
    const struct endpoint *e = r->endpoint;
    bool logs_in = r->login == LOGIN_ASKING, is_stream = r->on_result != NULL && !logs_in;
    const char *path = logs_in ? "/auth/authenticate" : r->path;
    const struct grpc_method *method = grpc_method_find(path);
    const bool is_page = v3_is_page(path);
    json_auto_t *body = logs_in ? login_of(&c->options) : begin_attempt(r);
    _cleanup_free_ char *url = NULL, *text = NULL;
    struct v3_http_spec spec = {
        .url = e->url,
        .unix_socket = e->unix_socket,
        .proxy = proxy_for(r),
        .is_name = e->is_name,
        .tls = &c->options.tls,
        .token = strcmp(path, "/auth/authenticate") != 0 ? c->options.token : NULL,
        .body_max = c->options.reply_bytes_max,
        .timeout_ms = c->options.timeout_ms != 0 ? c->options.timeout_ms : V3_TIMEOUT_MS,
        .limits_silence = c->options.timeout_ms == 0,
        .never_repeats = r->kind == V3_WRITE || r->fence != NULL,
        .closes = c->options.closes,
        .data = r,
    };

    r->has_token = spec.token != NULL;
    r->is_paused = c->is_pausing;
    if (r->is_paused) {
        return;
    }
    r->is_grpc = method != NULL && (e->lacks_json || (c->options.prefers_grpc && !e->lacks_grpc));
    if (c->options.debug) {
        (void)fprintf(stderr, "> %s %s%s%s (%s)\n", is_page ? "GET" : "POST", e->url,
            r->is_grpc || is_page ? "" : "/v3", r->is_grpc ? method->path : path, e->text);
        show_json(r, ">", body);
    }
    if (r->is_grpc) {
        r->call = grpc_channels_call(&c->channels,
            &(struct grpc_spec){
                spec, method, body, is_stream ? on_message : NULL, on_call_done, NULL});
        return;
    }
    spec.body = text = write_body(body);
    spec.on_data = is_stream ? on_stream_data : NULL;
    spec.on_done = on_done;
    if (c->options.shares_connection && address_is_tls(e->url) && !e->lacks_grpc) {
        r->call =
            grpc_channels_call(&c->channels, &(struct grpc_spec){.http = spec, .json_path = path});
        return;
    }
    spec.method = is_page ? "GET" : NULL;
    spec.url = url = xasprintf("%s%s%s", e->url, is_page ? "" : "/v3", path);
    r->http = v3_http_start(c->http, &spec);
}

static bool logs_in_first(const struct v3_request *r)
{
    const struct v3_client *c = r->client;

    if (c->options.user == NULL || strcmp(r->path, "/auth/authenticate") == 0) {
        return false;
    }
    if (c->token == NULL) {
        return c->options.token == NULL;
    }
    return r->on_result != NULL;
}

/* wish: the members that the caller gives. */
static struct v3_request *start(struct v3_client *c, struct v3_request wish)
{
    struct v3_request *r = xmalloc(sizeof(*r));

    decree_assert(wish.kind != V3_READ || v3_is_read(wish.path, wish.body));
    decree_assert(wish.fence == NULL || strcmp(wish.path, "/kv/txn") == 0);
    *r = wish;
    r->client = c;
    r->endpoint = endpoint_ref(c->endpoints.list[c->endpoints.current]);
    r->untried = c->endpoints.n - 1;
    if (logs_in_first(r)) {
        r->login = LOGIN_ASKING;
    }
    list_add_tail(&c->requests, &r->link);
    ask(r);
    return r;
}

struct v3_request *v3_post_stream(struct v3_client *c, const char *path, json_t *body_consume,
    void (*on_result)(void *data, json_t *result), v3_reply_cb on_reply, void *data)
{
    return start(c,
        (struct v3_request){.kind = V3_READ,
            .path = path,
            .body = body_consume,
            .on_result = on_result,
            .on_reply = on_reply,
            .data = data});
}

struct v3_request *v3_post(struct v3_client *c, enum v3_kind kind, const char *path,
    json_t *body_consume, v3_reply_cb on_reply, void *data)
{
    const bool is_fenced = kind == V3_FENCED || kind == V3_FENCED_ONCE;

    return start(c,
        (struct v3_request){.kind = kind,
            .fence = is_fenced ? &c->fence : NULL,
            .path = path,
            .body = body_consume,
            .on_reply = on_reply,
            .data = data});
}

struct v3_request *v3_post_fenced(
    struct v3_client *c, struct fence *fence, json_t *txn_consume, v3_reply_cb on_reply, void *data)
{
    return start(c,
        (struct v3_request){.kind = V3_FENCED,
            .fence = fence,
            .path = "/kv/txn",
            .body = txn_consume,
            .on_reply = on_reply,
            .data = data});
}

bool v3_send(struct v3_request *r, json_t *message_consume)
{
    decree_assert(r->begun);
    if (r->is_grpc) {
        grpc_channels_send(r->call, message_consume);
    }
    json_decref(message_consume);
    return r->is_grpc;
}

struct v3_request *v3_cancel(struct v3_request *r)
{
    if (r != NULL && r->in_callback) {
        r->canceled = true;
    } else if (r != NULL) {
        abandon_attempt(r);
        abort_transfer(r);
        request_free(r);
    }
    return NULL;
}

/* ---- relays ---- */

static void on_relays_timer(uv_timer_t *timer);

static uint32_t random_below(uint32_t end)
{
    uint32_t chance = 0;

    (void)uv_random(NULL, NULL, &chance, sizeof(chance), 0, NULL);
    return chance % end;
}

static void plan_probe(struct v3_client *c)
{
    (void)uv_timer_start(
        c->relays_timer, on_relays_timer, V3_MOVE_MS + random_below(V3_RETURN_MS - V3_MOVE_MS), 0);
}

static void prefer_relays(struct v3_client *c, uv_loop_t *loop)
{
    endpoints_prefer(&c->endpoints, &c->relays, random_below(UINT32_MAX));
    c->relays_timer = xcalloc(1, sizeof(*c->relays_timer));
    (void)uv_timer_init(loop, c->relays_timer);
    c->relays_timer->data = c;
    plan_probe(c);
}

/* All hosts of a relay lose it in the same moment, and each costs the next server a handshake. */
static void pause_requests(struct v3_client *c)
{
    uint32_t pause_ms = random_below(V3_MOVE_MS);

    if (c->has_been_served) {
        log_info("leaves its relay endpoint=%s pause_ms=%u", v3_client_endpoint(c), pause_ms);
        c->has_been_served = false;
        c->is_pausing = true;
        (void)uv_timer_start(c->relays_timer, on_relays_timer, pause_ms, 0);
    }
}

/* A single host needs no pause. The timer ends the streams, which a frozen member leaves open. */
static void leave_own_member(struct v3_client *c)
{
    if (c->endpoints.n > 1) {
        (void)load_member_tls(c);
        (void)uv_timer_start(c->relays_timer, on_relays_timer, 0, 0);
    }
}

static struct v3_request *stream_elsewhere(const struct v3_client *c)
{
    list_for_each (it, &c->requests) {
        struct v3_request *r = list_entry(it, struct v3_request, link);

        if (r->begun && r->endpoint != c->endpoints.list[c->endpoints.current]) {
            return r;
        }
    }
    return NULL;
}

static void on_probed(void *data, const struct v3_reply *reply)
{
    struct v3_client *c = data;
    const struct v3_request *probe = TAKE_PTR(c->probe);

    for (size_t i = 0; reply->outcome == V3_OK && !c->is_pausing && i < c->relays.n; i++) {
        if (c->endpoints.list[i] == probe->endpoint) {
            log_info("returns to its %s endpoint=%s", has_own_member(c) ? "member" : "relay",
                probe->endpoint->text);
            c->endpoints.current = i;
            (void)uv_timer_start(c->relays_timer, on_relays_timer, 0, 0);
        }
    }
}

/* Only a relay that has caught up with a leader answers a linearizable read. */
static void probe_relays(struct v3_client *c)
{
    size_t current = c->endpoints.current;

    c->endpoints.current = 0;
    c->probe = v3_post(
        c, V3_READ, "/cluster/member/list", json_pack("{s:b}", "linearizable", 1), on_probed, c);
    c->probe->untried = c->relays.n - 1;
    c->endpoints.current = current;
}

static void on_relays_timer(uv_timer_t *timer)
{
    struct v3_client *c = timer->data;
    struct v3_request *r;

    plan_probe(c);
    if (c->is_pausing) {
        c->is_pausing = false;
        list_for_each (it, &c->requests) {
            r = list_entry(it, struct v3_request, link);
            if (r->is_paused) {
                ask(r);
            }
        }
    } else if (c->endpoints.current >= c->relays.n && c->probe == NULL) {
        probe_relays(c);
    }
    /* A callback may cancel any request, so each search begins anew. */
    while ((r = stream_elsewhere(c)) != NULL) {
        abort_transfer(r);
        end_stream(r, "this host has moved to another endpoint");
    }
    grpc_channels_close_idle(&c->channels);
}
