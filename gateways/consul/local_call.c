/* The gateway writes with its own rights, so it asks a member whether the caller may do the same. A
 * permit counts for 30 s. While no member answers, a permit in use is prolonged: else an outage
 * would let all TTL checks expire. Its token may be revoked by now, so this has limits. */
#include "local_call.h"

#include <curl/curl.h>

#include "cert.h"
#include "duration.h"
#include "log.h"

enum {
    PERMIT_MS = 30 * 1000,
    PERMIT_IDLE_MS = 2 * 60 * 1000, /* from its end to a prolongation */
    PERMIT_AGE_MS = 60 * 60 * 1000, /* from a member's yes to a prolongation */
    PERMITS_MAX = 4 * REGISTRY_SERVICES_MAX,
    PERMIT_TIMEOUT_MS = 2000,
    ANSWER_MS = 15 * 1000, /* a write may wait for an election */
    WAIT_DEFAULT_MS = 5 * 60 * 1000,
    WAIT_MAX_MS = 10 * 60 * 1000,
};

void local_call_free(void *call)
{
    struct local_call *c = call;

    upstream_cancel(&c->upstream);
    list_del(&c->link);
    arena_deinit(&c->arena);
    free(c->key);
    free(c);
}

/* ---- the request ---- */

static char *keep(struct local_call *c, struct bytes text)
{
    return (char *)arena_copy(&c->arena, text).data;
}

static const char *decode(struct local_call *c, const char *text)
{
    char *decoded = curl_easy_unescape(NULL, text, 0, NULL), *kept;

    if (decoded == NULL) {
        decree_fatal("out of memory in libcurl");
    }
    kept = keep(c, bytes_str(decoded));
    curl_free(decoded);
    return kept;
}

static char *raw_param(struct local_call *c, const char *name)
{
    struct bytes query = bytes_str(c->request->target);

    for ((void)bytes_cut(&query, '?'); query.len > 0;) {
        struct bytes value = bytes_cut(&query, '&');

        if (bytes_is(bytes_cut(&value, '='), name)) {
            return keep(c, value);
        }
    }
    return NULL;
}

const char *local_call_param(struct local_call *c, const char *name)
{
    char *value = raw_param(c, name);

    for (char *p = value; p != NULL && (p = strchr(p, '+')) != NULL;) {
        *p = ' ';
    }
    return value != NULL ? decode(c, value) : NULL;
}

static const char *header(const struct local_call *c, const char *name)
{
    const char *value = gateway_request_header(c->request, name);

    return value != NULL ? value : "";
}

/* A page of another site can point its own name at 127.0.0.1 (DNS rebinding). */
static bool is_from_foreign_page(const struct local_call *c)
{
    const char *host = header(c, "Host");
    _cleanup_free_ char *name = xstrndup(host, strcspn(host, ":"));
    bool is_browser = strstr(header(c, "User-Agent"), "Mozilla/") != NULL ||
        (gateway_request_header(c->request, "Accept-Language") != NULL &&
            strcmp(header(c, "Accept-Language"), "*") != 0);

    return header(c, "Origin")[0] != '\0' ||
        (is_browser && name[0] != '[' && !address_is_ip(name) && strcmp(name, "localhost") != 0);
}

void local_api_on_request(void *data, struct gateway_request *r)
{
    struct local_call *c = xmalloc(sizeof(*c));
    struct local_api *api = data;
    const char *path;

    *c = (struct local_call){
        .api = api, .request = r, .upstream = {.all = &api->upstreams, .caller = r}};
    list_init(&c->link);
    path = keep(c, bytes_make(r->target, strcspn(r->target, "?")));
    c->path = decode(c, path);
    r->on_abort = local_call_free;
    r->data = c;
    api->n_requests++;
    if (is_from_foreign_page(c)) {
        local_call_fail(c, 403, "A page in a browser may not use this port");
    } else if (!bytes_starts_with(bytes_str(path), BYTES_LITERAL("/v1/"))) {
        local_call_fail(c, 404, "Consul's API is below /v1/; members have Decree's page");
    } else if (strstr(path, "%00") != NULL || strchr(r->target, '#') != NULL) {
        local_call_fail(c, 400, "Invalid URL path: write %%23 for #, and use no NUL");
    } else {
        local_api_serve(c);
    }
}

/* ---- replies ---- */

void local_call_fail(struct local_call *c, int status, const char *fmt, ...)
{
    _cleanup_free_ char *text = NULL;
    va_list ap;

    va_start(ap, fmt);
    text = xvasprintf(fmt, ap);
    va_end(ap);
    gateway_reply_text(c->request, status, "%s", text);
    local_call_free(c);
}

void local_call_reply(struct local_call *c, json_t *value_consume)
{
    local_call_reply_as(c, 200, value_consume);
}

void local_call_reply_as(struct local_call *c, int status, json_t *value_consume)
{
    _cleanup_free_ char *text =
        json_dumps(value_consume, raw_param(c, "pretty") != NULL ? JSON_INDENT(4) : JSON_COMPACT);

    gateway_reply(c->request, status, text != NULL ? "Content-Type: application/json\r\n" : "",
        bytes_str(text != NULL ? text : ""));
    json_decref(value_consume);
    local_call_free(c);
}

void local_call_reply_written(struct local_call *c, const char *owner)
{
    const struct local_host *h = &c->api->host;

    if (owner != NULL && catalog_writer_is_busy(h->writer)) {
        c->key = registry_key(&h->registry, h->node.name, owner);
        list_add_tail(&c->api->writing, &c->link);
    } else {
        local_call_reply(c, NULL);
    }
}

void local_api_on_written(void *data, const char *key, const struct v3_reply *reply)
{
    struct local_api *api = data;
    const char *trouble = catalog_writer_trouble(api->host.writer);
    bool is_over = !catalog_writer_is_busy(api->host.writer) || reply->outcome == V3_UNREACHABLE;

    if (trouble != NULL && !api->had_trouble) {
        log_warn("cannot write the catalog, and tries again: %s", trouble);
    } else if (trouble == NULL && api->had_trouble) {
        log_info("writes the catalog again");
    }
    api->had_trouble = trouble != NULL;
    list_for_each_safe (it, &api->writing) {
        struct local_call *c = list_entry(it, struct local_call, link);

        if (reply->outcome == V3_REFUSED &&
            (key == NULL || (c->key != NULL && strcmp(key, c->key) == 0))) {
            local_call_fail(c, 500,
                "The change is saved on this host, but the store refuses the user of decree-consul "
                "for %s: %s",
                key != NULL ? key : "a lease", reply->reason);
        } else if (is_over) {
            local_call_reply(c, NULL);
        }
    }
}

/* ---- members ---- */

void local_call_relay(struct upstream *u, const struct v3_http_result *result)
{
    upstream_relay(u->caller, result);
    local_call_free(container_of(u, struct local_call, upstream));
}

static uint64_t wait_ms_of(struct local_call *c)
{
    static const struct duration_rule rule = {.min_ms = 1, .max_ms = WAIT_MAX_MS};
    const char *wait = local_call_param(c, "wait");
    uint64_t ms;

    if (wait == NULL || duration_parse(wait, &rule, &ms, NULL) < 0) {
        ms = wait == NULL ? WAIT_DEFAULT_MS : WAIT_MAX_MS;
    }
    return raw_param(c, "index") != NULL ? ms : 0;
}

void local_call_pass_on(
    struct local_call *c, void (*on_done)(struct upstream *u, const struct v3_http_result *result))
{
    c->api->n_passed_on++;
    c->upstream.method = c->request->method;
    c->upstream.target = c->request->target;
    c->upstream.body = c->request->body;
    c->upstream.timeout_ms = ANSWER_MS;
    c->upstream.wait_ms = wait_ms_of(c);
    c->upstream.on_done = on_done;
    upstream_start(&c->upstream);
}

static void on_permit(struct upstream *u, const struct v3_http_result *result)
{
    struct local_call *c = container_of(u, struct local_call, upstream);
    json_t *permits = c->api->permits;
    const json_t *old = json_object_getn(permits, c->permit, sizeof(struct digest));
    bool is_away = (result->error != NULL && !result->too_large) || result->status == 500 ||
        result->status == 503;
    uint64_t now = uv_now(c->api->gateway->loop), granted = is_away ? v3_uint(old, "granted") : now;
    bool may_prolong =
        old != NULL && now < v3_uint(old, "end") + PERMIT_IDLE_MS && now < granted + PERMIT_AGE_MS;

    if (is_away && !may_prolong) {
        local_host_doubt(&c->api->host);
    }
    if (is_away ? !may_prolong : result->status != 200) {
        (void)json_object_deln(permits, c->permit, sizeof(struct digest));
        local_call_relay(u, result);
        return;
    }
    if (old == NULL && json_object_size(permits) >= PERMITS_MAX) {
        (void)json_object_clear(permits);
    }
    (void)json_object_setn_new_nocheck(permits, c->permit, sizeof(struct digest),
        json_pack("{sIsI}", "granted", (json_int_t)granted, "end", (json_int_t)now + PERMIT_MS));
    local_api_serve(c);
}

bool local_call_may(struct local_call *c, const char *fmt, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    const char *token = raw_param(c, "token");
    struct digest digest;
    va_list ap;

    va_start(ap, fmt);
    strbuf_vprintf(&text, fmt, ap);
    va_end(ap);
    strbuf_printf(&text, "?stale%s%s", token != NULL ? "&token=" : "", token != NULL ? token : "");
    c->upstream.target = keep(c, strbuf_bytes(&text));
    strbuf_printf(&text, "\n%s\n%s", header(c, "X-Consul-Token"), header(c, "Authorization"));
    digest = cert_digest(strbuf_bytes(&text));
    c->permit = keep(c, bytes_make(&digest, sizeof(digest)));
    if (v3_uint(json_object_getn(c->api->permits, c->permit, sizeof(digest)), "end") >
        uv_now(c->api->gateway->loop)) {
        return true;
    }
    c->upstream.method = "GET";
    c->upstream.timeout_ms = PERMIT_TIMEOUT_MS;
    c->upstream.on_done = on_permit;
    upstream_start(&c->upstream);
    return false;
}
