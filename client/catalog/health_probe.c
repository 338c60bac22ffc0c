/* Each try has a new connection. The timeout counts for the whole try, with its redirects. The
 * interval counts from the end of a try.
 *
 * libcurl would follow a redirect to any host, so the probe follows them itself, by the rules of
 * Go's client, which Consul uses. */
#include "health_probe.h"

#include <strings.h>

#include "health_grpc.h"
#include "health_url.h"

enum { BODY_BYTES_MAX = 64 * 1024, HTTP_TOO_MANY_REQUESTS = 429, REDIRECTS_MAX = 10 };

/* A request of the present try. */
struct hop {
    char *url; /* owned */
    unsigned number;
    bool is_get;       /* a redirect has dropped the method and the body */
    bool is_elsewhere; /* a redirect has named another host */
    bool is_blind;
};

struct health_probe {
    uv_timer_t timer;
    struct v3_http *http;
    struct health_probe_spec spec;
    struct v3_http_request *request;
    struct health_grpc *grpc; /* owned; or NULL */
    struct hop hop;
    uint64_t end_ms;
    char *title; /* owned; without the secrets that a URL may have */
};

char *health_probe_host(const char *url)
{
    _cleanup_health_url_ struct health_url u = {0};

    return health_url_parse(url, NULL, &u) ? TAKE_PTR(u.host) : NULL;
}

char *health_probe_output(struct bytes text)
{
    struct strbuf out = {0};

    text.len = MIN(text.len, (size_t)CATALOG_TEXT_BYTES_MAX);
    while (out.len < text.len) {
        size_t n = text.data[out.len] != 0 ? bytes_utf8_len(text, out.len) : 0;

        strbuf_append_bytes(&out, n > 0 ? bytes_make(text.data + out.len, n) : BYTES_LITERAL("?"));
    }
    return strbuf_take_cstr(&out);
}

static void on_timer(uv_timer_t *timer);

static void finish(struct health_probe *p, enum catalog_status status, const char *what)
{
    _cleanup_free_ char *text = xasprintf("%s: %s", p->title, what);
    _cleanup_free_ char *output = health_probe_output(bytes_str(text));

    p->request = NULL;
    (void)uv_timer_start(&p->timer, on_timer, p->spec.interval_ms, 0);
    p->spec.on_result(p->spec.data, status, output);
}

static void on_connected(void *data, _unused_ int fd)
{
    struct health_probe *p = data;

    v3_http_abort(p->request);
    finish(p, CATALOG_PASSING, "Success");
}

static void on_grpc(void *data, bool is_serving, const char *text)
{
    finish(data, is_serving ? CATALOG_PASSING : CATALOG_CRITICAL, text);
}

static void send_hop(struct health_probe *p);

/* Ends the try if it cannot go on. */
static void follow(struct health_probe *p, long status, const char *location)
{
    _cleanup_free_ char *url = health_url_resolve(p->hop.url, location, p->spec.server_name);
    _cleanup_free_ char *host = url != NULL ? health_probe_host(url) : NULL;
    _cleanup_free_ char *first = health_probe_host(p->spec.url), *text = NULL;
    enum health_aim aim = host != NULL ? p->spec.may_aim(p->spec.data, host) : HEALTH_AIM_NOT;

    if (aim == HEALTH_AIM_NOT || p->hop.number + 1 == REDIRECTS_MAX) {
        text = aim != HEALTH_AIM_NOT
            ? xasprintf("%ld: stopped after %d redirects", status, REDIRECTS_MAX)
            : host == NULL
            ? xasprintf("%ld: the redirect names no HTTP URL", status)
            : xasprintf(
                  "%ld: redirected to %s, at which this check may not aim (see --check-any-host)",
                  status, host);
        finish(p, CATALOG_CRITICAL, text);
        return;
    }
    free(p->hop.url);
    p->hop.url = TAKE_PTR(url);
    p->hop.number++;
    p->hop.is_get |= status < 307;
    p->hop.is_elsewhere |= strcasecmp(host, first) != 0;
    p->hop.is_blind |= aim == HEALTH_AIM_BLIND;
    send_hop(p);
}

static bool is_redirect(long status)
{
    return (status >= 301 && status <= 303) || status == 307 || status == 308;
}

static void on_done(void *data, const struct v3_http_result *result)
{
    struct health_probe *p = data;
    _cleanup_strbuf_ struct strbuf text = {0};
    enum catalog_status status = result->status / 100 == 2 ? CATALOG_PASSING : CATALOG_CRITICAL;
    const char *location = is_redirect(result->status) ? v3_http_header(result, "Location") : NULL;

    if (result->error != NULL && !result->too_large) {
        finish(p, CATALOG_CRITICAL, result->error);
        return;
    }
    if (location != NULL && p->spec.may_aim != NULL) {
        follow(p, result->status, location);
        return;
    }
    strbuf_printf(&text, "%ld", result->status);
    if (!p->hop.is_blind) {
        strbuf_append_str(&text, " Output: ");
        strbuf_append_bytes(&text, result->body);
    }
    finish(
        p, result->status == HTTP_TOO_MANY_REQUESTS ? CATALOG_WARNING : status, strbuf_cstr(&text));
}

static bool is_for_first_host(const char *header)
{
    static const char *const names[] = {"Authorization:", "Cookie:", "Host:"};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (strncasecmp(header, names[i], strlen(names[i])) == 0) {
            return true;
        }
    }
    return false;
}

static struct str_list headers_of(const struct health_probe *p, const char *method, bool has_body)
{
    static const char *const with_body[] = {"POST", "PUT", "PATCH"};
    struct str_list all = {0};

    for (const char *const *h = p->spec.headers; h != NULL && *h != NULL; h++) {
        size_t len = strcspn(*h, ":");
        bool is_empty = (*h)[len + strspn(*h + len, ": \t")] == '\0';

        if (!p->hop.is_elsewhere ||
            !is_for_first_host(*h)) { /* libcurl wants "Name;" if it is empty */
            LIST_ADD(all.items, all.n) = is_empty ? xasprintf("%.*s;", (int)len, *h) : xstrdup(*h);
        }
    }
    if (!has_body && names_find(with_body, ARRAY_SIZE(with_body), method) >= 0) {
        LIST_ADD(all.items, all.n) = xstrdup("Content-Length: 0");
    }
    LIST_ADD(all.items, all.n) = NULL;
    return all;
}

static void on_late(uv_timer_t *timer)
{
    struct health_probe *p = timer->data;

    health_grpc_cancel(p->grpc);
    finish(p, CATALOG_CRITICAL, V3_HTTP_LATE);
}

static void send_hop(struct health_probe *p)
{
    const struct tls_files tls = {.ca_text = p->spec.skips_verify ? "" : NULL};
    const char *method =
        p->hop.is_get && strcmp(p->spec.method, "HEAD") != 0 ? "GET" : p->spec.method;
    const char *body = p->hop.is_get ? NULL : p->spec.body;
    uint64_t now_ms = uv_now(p->timer.loop);
    _cleanup_str_list_ struct str_list headers = headers_of(p, method, body != NULL);
    _cleanup_health_url_ struct health_url u = {0};
    struct v3_http_spec spec;

    (void)health_url_parse(p->hop.url, p->spec.server_name, &u);
    spec = (struct v3_http_spec){.url = u.request,
        .connect_to = p->spec.server_name != NULL ? u.host_port : NULL,
        .tls = &tls,
        .method = method,
        .headers = headers.items,
        .body = body,
        .body_len = body != NULL ? strlen(body) : 0,
        .body_max = BODY_BYTES_MAX,
        .timeout_ms = MAX(p->end_ms, now_ms + 1) - now_ms,
        .limits_all = true,
        .is_name = !address_is_ip(u.host),
        .once = true,
        .closes = true,
        .on_connected = u.is_tcp ? on_connected : NULL,
        .on_done = on_done,
        .data = p};
    if (p->grpc != NULL) {
        health_grpc_ask(p->grpc, spec);
        (void)uv_timer_start(&p->timer, on_late, spec.timeout_ms, 0);
    } else {
        p->request = v3_http_start(p->http, &spec);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct health_probe *p = timer->data;

    free(p->hop.url);
    p->hop = (struct hop){.url = xstrdup(p->spec.url), .is_blind = !p->spec.shows_body};
    p->end_ms = uv_now(timer->loop) + p->spec.timeout_ms;
    send_hop(p);
}

struct health_probe *health_probe_new(
    uv_loop_t *loop, struct v3_http *http, const struct health_probe_spec *spec)
{
    _cleanup_health_url_ struct health_url u = {0};
    struct health_probe *p = xmalloc(sizeof(*p));

    (void)health_url_parse(spec->url, NULL, &u);
    *p = (struct health_probe){.http = http, .spec = *spec};
    p->spec.method = spec->method != NULL ? spec->method : "GET";
    if (spec->grpc_service != NULL) {
        p->grpc = health_grpc_new(loop, spec->grpc_service, spec->grpc_uses_tls, on_grpc, p);
        p->title = xasprintf("gRPC check %s/%s", u.host_port, spec->grpc_service);
    } else {
        p->title = u.is_tcp ? xasprintf("TCP connect %s", u.host_port)
                            : xasprintf("HTTP %s %s%s", p->spec.method, u.host_port, u.path);
    }
    (void)uv_timer_init(loop, &p->timer);
    p->timer.data = p;
    (void)uv_timer_start(&p->timer, on_timer, 0, 0);
    return p;
}

static void on_closed(uv_handle_t *handle)
{
    struct health_probe *p = handle->data;

    health_grpc_free(p->grpc);
    free(p->hop.url);
    free(p->title);
    free(p);
}

struct health_probe *health_probe_free(struct health_probe *p)
{
    if (p != NULL) {
        if (p->request != NULL) {
            v3_http_abort(p->request);
        }
        health_grpc_cancel(p->grpc);
        uv_close((uv_handle_t *)&p->timer, on_closed);
    }
    return NULL;
}
