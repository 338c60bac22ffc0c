/* /v2/members, /v2/machines, /v2/stats and /config/local/log. Reads show this member's own view, so
 * they also work without a leader. */
#include <jansson.h>

#include "clock.h"
#include "v2_impl.h"

static void reply_line(struct v2_request *r, int status, struct strbuf *body)
{
    strbuf_append_char(body, '\n');
    v2_reply(r, status, strbuf_bytes(body));
}

static void list_members(struct v2_request *r, v2_step next)
{
    v2_call(r, &(struct store_call){.kind = STORE_MEMBER_LIST}, true, next);
}

static const struct store_member *find_member(const struct store_reply *reply, uint64_t id)
{
    for (size_t i = 0; i < reply->members.n; i++) {
        if (reply->members.list[i].id == id) {
            return &reply->members.list[i];
        }
    }
    return NULL;
}

/* ---- members ---- */

static void write_urls(struct strbuf *out, const char *field, const char *const *urls, size_t n)
{
    strbuf_printf(out, ",\"%s\":[", field);
    for (size_t i = 0; i < n; i++) {
        v2_json_comma(out);
        json_text_string(out, bytes_str(urls[i]));
    }
    strbuf_append_char(out, ']');
}

static void write_member(struct strbuf *out, const struct store_member *m)
{
    strbuf_printf(out, "{\"id\":\"%" PRIx64 "\",\"name\":", m->id);
    json_text_string(out, bytes_str(m->name));
    write_urls(out, "peerURLs", m->peer_urls, m->n_peer_urls);
    write_urls(out, "clientURLs", m->client_urls, m->n_client_urls);
    strbuf_append_char(out, '}');
}

static void on_members(struct v2_request *r, const struct store_reply *reply)
{
    _cleanup_strbuf_ struct strbuf body = {0};

    strbuf_append_str(&body, "{\"members\":[");
    for (size_t i = 0; i < reply->members.n; i++) {
        v2_json_comma(&body);
        write_member(&body, &reply->members.list[i]);
    }
    strbuf_append_str(&body, "]}");
    reply_line(r, 200, &body);
}

static void on_leader(struct v2_request *r, const struct store_reply *reply)
{
    const struct store_member *leader = find_member(reply, reply->header.leader);
    _cleanup_strbuf_ struct strbuf body = {0};

    if (leader == NULL) {
        v2_message(r, 503, "During election");
        return;
    }
    write_member(&body, leader);
    reply_line(r, 200, &body);
}

static void on_changed(struct v2_request *r, const struct store_reply *reply)
{
    _cleanup_strbuf_ struct strbuf body = {0};

    if (r->ex->verb != VERB_POST) {
        v2_reply(r, 204, (struct bytes){0});
        return;
    }
    write_member(&body, reply->members.added);
    reply_line(r, 201, &body);
}

static void on_refused(struct v2_request *r, int code)
{
    if (code == DECREE_EMEMBER_NOT_FOUND && r->ex->verb == VERB_DELETE &&
        store_member_was_removed(api_store(r->ex), strtoull(r->work, NULL, 16))) {
        v2_message(r, 410, "Member permanently removed: %s", (const char *)r->work);
    } else if (code == DECREE_EMEMBER_NOT_FOUND) {
        v2_message(r, 404, "No such member: %s", (const char *)r->work);
    } else if (code == DECREE_EPEER_URL_EXISTS || code == DECREE_EBAD_PEER_URLS) {
        v2_message(r, code == DECREE_EBAD_PEER_URLS ? 400 : 409, "%s", err_text(code));
    } else if (code == DECREE_EAUTH_OLD_REVISION) {
        v2_begin(r);
    } else {
        v2_fail(r, code);
    }
}

/* False: the request has ended. */
static bool read_urls(struct v2_request *r, struct store_member_request *ret)
{
    json_auto_t *body = NULL;
    const json_t *list;
    const char **urls;

    if (!bytes_starts_with(r->ex->content_type, BYTES_LITERAL("application/json"))) {
        v2_message(r, 415, "Bad Content-Type, accept application/json");
        return false;
    }
    body = v2_body(r);
    if (body == NULL) {
        return false;
    }
    list = json_object_get(body, "peerURLs");
    ret->n_peer_urls = json_array_size(list);
    ret->peer_urls = urls = arena_calloc(&r->attempt, ret->n_peer_urls + 1, sizeof(*urls));
    for (size_t i = 0; i < ret->n_peer_urls; i++) {
        const char *url = json_string_value(json_array_get(list, i));

        urls[i] = url != NULL ? (const char *)arena_copy(&r->attempt, bytes_str(url)).data : "";
    }
    return true;
}

static void change_member(struct v2_request *r, const char *id)
{
    enum http_verb verb = r->ex->verb;
    struct store_call call = {.kind = verb == VERB_POST ? STORE_MEMBER_ADD
            : verb == VERB_PUT                          ? STORE_MEMBER_UPDATE
                                                        : STORE_MEMBER_REMOVE,
        .member = {.id = strtoull(id, NULL, 16)}};

    r->work = (void *)(uintptr_t)id;
    if (verb != VERB_POST && *id == '\0') {
        v2_not_allowed(r, "GET,POST");
    } else if (id[strspn(id, "0123456789abcdefABCDEF")] != '\0') {
        on_refused(r, DECREE_EMEMBER_NOT_FOUND);
    } else if (verb == VERB_DELETE || read_urls(r, &call.member)) {
        int err = api_call_check_urls(r->ex, &call);

        if (err < 0) {
            on_refused(r, err);
            return;
        }
        r->refused = on_refused;
        v2_call(r, &call, false, on_changed);
    }
}

void v2_members(struct v2_request *r)
{
    struct bytes name = bytes_skip(r->rest, r->rest.len != 0);

    if (r->ex->verb != VERB_GET) {
        change_member(r, (const char *)arena_copy(&r->attempt, name).data);
    } else if (name.len == 0 || bytes_eq(name, BYTES_LITERAL("leader"))) {
        list_members(r, name.len == 0 ? on_members : on_leader);
    } else {
        v2_message(r, 404, "Not found");
    }
}

static int compare_urls(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void on_machines(struct v2_request *r, const struct store_reply *reply)
{
    _cleanup_free_ const char **urls = NULL;
    size_t n = 0, cap = 0;

    for (size_t i = 0; i < reply->members.n; i++) {
        const struct store_member *m = &reply->members.list[i];

        for (size_t j = 0; j < m->n_client_urls && !m->learner; j++) {
            urls = xgrow(urls, n, &cap, sizeof(*urls));
            urls[n++] = m->client_urls[j];
        }
    }
    if (n > 1) {
        qsort(urls, n, sizeof(*urls), compare_urls);
    }
    for (size_t i = 0; i < n; i++) {
        segq_append_str(&r->ex->out, i != 0 ? ", " : "");
        segq_append_str(&r->ex->out, urls[i]);
    }
    exchange_page(r->ex, 200, "text/plain; charset=utf-8", (struct bytes){0});
}

void v2_machines(struct v2_request *r)
{
    list_members(r, on_machines);
}

/* ---- figures ---- */

static void update_rate(struct v2_rate *rate, struct store_appends total, uint64_t ms)
{
    rate->per_s.n = ((total.n - rate->total.n) * 1000 + ms / 2) / ms;
    rate->per_s.bytes = (total.bytes - rate->total.bytes) * 1000 / ms;
    rate->total = total;
}

void v2_stats_sample(struct deadline *sample)
{
    enum { SAMPLE_MS = 1000 };
    struct v2 *v2 = container_of(sample, struct v2, sample);
    uint64_t now_ms = uv_now(v2->env->http.loop),
             ms = MAX(now_ms - v2->sampled_ms, (uint64_t)SAMPLE_MS);
    struct store_metrics m;

    store_metrics(v2->env->store, &m);
    update_rate(&v2->sent, m.appends_sent, ms);
    update_rate(&v2->received, m.appends_received, ms);
    v2->sampled_ms = now_ms;
    deadline_set(&v2->env->http.deadlines, sample, SAMPLE_MS);
}

static void write_appends(
    struct strbuf *out, const char *way, uint64_t n, struct store_appends per_s)
{
    strbuf_printf(out, ",\"%sAppendRequestCnt\":%" PRIu64, way, n);
    if (per_s.n != 0) { /* as etcd */
        strbuf_printf(out, ",\"%sPkgRate\":%" PRIu64 ",\"%sBandwidthRate\":%" PRIu64, way, per_s.n,
            way, per_s.bytes);
    }
}

/* Newton's method, so that the store needs no libm. */
static double square_root(double square)
{
    double root = square;

    for (int i = 0; i < 64 && root > 0; i++) {
        root = (root + square / root) / 2;
    }
    return MAX(root, 0.0);
}

static void write_latency(struct strbuf *out, const struct store_histogram *trips)
{
    double n = (double)MAX(trips->n, UINT64_C(1)), mean_us = (double)trips->sum_us / n;

    strbuf_printf(out,
        "{\"current\":%.3f,\"average\":%.3f,\"standardDeviation\":%.3f,\"minimum\":%.3f,"
        "\"maximum\":%.3f}",
        (double)trips->last_us / 1000, mean_us / 1000,
        square_root(trips->sum_squares / n - mean_us * mean_us) / 1000,
        (double)trips->min_us / 1000, (double)trips->max_us / 1000);
}

static void on_self(struct v2_request *r, const struct store_reply *reply)
{
    const struct store_header *h = &reply->header;
    const struct store_member *self = find_member(reply, h->member_id);
    _cleanup_strbuf_ struct strbuf body = {0};
    struct store_metrics m;

    store_metrics(api_store(r->ex), &m);
    strbuf_append_str(&body, "{\"name\":");
    json_text_string(&body, bytes_str(self != NULL ? self->name : ""));
    strbuf_printf(&body,
        ",\"id\":\"%" PRIx64 "\",\"state\":\"State%s\",\"startTime\":", h->member_id,
        h->leader == h->member_id ? "Leader" : "Follower");
    v2_json_time(&body, r->v2->started_ms);
    strbuf_printf(&body,
        ",\"leaderInfo\":{\"leader\":\"%.0" PRIx64 "\",\"uptime\":\"%.3fs\",\"startTime\":",
        h->leader, (double)m.leader_age_ms / 1000);
    v2_json_time(&body, clock_wall_ms() - m.leader_age_ms);
    strbuf_append_char(&body, '}');
    write_appends(&body, "recv", m.appends_received.n, r->v2->received.per_s);
    write_appends(&body, "send", m.appends_sent.n, r->v2->sent.per_s);
    strbuf_append_char(&body, '}');
    reply_line(r, 200, &body);
}

void v2_stats_self(struct v2_request *r)
{
    list_members(r, on_self);
}

void v2_stats_leader(struct v2_request *r)
{
    _cleanup_strbuf_ struct strbuf body = {0};
    struct store_metrics m;

    store_metrics(api_store(r->ex), &m);
    if (!m.is_leader) {
        v2_message(r, 403, "not current leader");
        return;
    }
    strbuf_printf(&body, "{\"leader\":\"%" PRIx64 "\",\"followers\":{",
        store_header(api_store(r->ex)).member_id);
    for (size_t i = 0; i < m.n_peers; i++) {
        const struct store_histogram *trips = &m.peers[i].round_trips;

        v2_json_comma(&body);
        strbuf_printf(&body, "\"%" PRIx64 "\":{\"latency\":", m.peers[i].id);
        write_latency(&body, trips);
        strbuf_printf(&body, ",\"counts\":{\"fail\":%" PRIu64 ",\"success\":%" PRIu64 "}}",
            m.peers[i].sent_failures, trips->n);
    }
    strbuf_append_str(&body, "}}");
    reply_line(r, 200, &body);
}

void v2_stats_store(struct v2_request *r)
{
    static const char *const names[V2_EXPIRE] = {
        "gets", "sets", "create", "update", "compareAndSwap", "delete", "compareAndDelete"};
    _cleanup_strbuf_ struct strbuf body = {0};
    const struct v2 *v2 = r->v2;

    strbuf_append_char(&body, '{');
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        strbuf_printf(&body, "\"%sSuccess\":%" PRIu64 ",\"%sFail\":%" PRIu64 ",", names[i],
            v2->succeeded[i], names[i], v2->failed[i]);
    }
    strbuf_printf(&body, "\"expireCount\":%" PRIu64 ",\"watchers\":%zu}", v2->succeeded[V2_EXPIRE],
        v2->n_waits);
    reply_line(r, 200, &body);
}

/* ---- the log ---- */

void v2_log_level(struct v2_request *r)
{
    static const struct {
        const char *name;
        enum log_level level;
    } levels[] = {{"CRITICAL", LOG_LEVEL_ERROR}, {"ERROR", LOG_LEVEL_ERROR},
        {"WARNING", LOG_LEVEL_WARN}, {"NOTICE", LOG_LEVEL_INFO}, {"INFO", LOG_LEVEL_INFO},
        {"DEBUG", LOG_LEVEL_DEBUG}, {"TRACE", LOG_LEVEL_DEBUG}};
    json_auto_t *body = v2_body(r);
    const char *name = json_string_value(json_object_get(body, "level"));
    bool is_v3 = r->ex->verb == VERB_POST;

    if (body == NULL) {
        return;
    }
    name = name != NULL ? name : json_string_value(json_object_get(body, "Level"));
    for (size_t i = 0; i < ARRAY_SIZE(levels) && name != NULL && *name != '\0'; i++) {
        if (strncasecmp(name, levels[i].name, strlen(name)) == 0) {
            log_warn(
                "a client sets the log level level=%s peer=%s", levels[i].name, r->ex->conn->peer);
            log_set_level(levels[i].level);
            v2_reply(r, is_v3 ? 200 : 204, bytes_str(is_v3 ? "{}" : ""));
            return;
        }
    }
    v2_message(r, 400, "Invalid log level: use ERROR, WARNING, INFO or DEBUG");
}
