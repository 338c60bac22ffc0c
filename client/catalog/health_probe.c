/* libcurl makes each try on a new connection. It also reads the URL for health_probe_host, so the
 * host that a caller allows is the host that is contacted. The interval counts from the end of a
 * try. */
#include "health_probe.h"

#include <curl/curl.h>

#define TCP_SCHEME "tcp://"
enum { BODY_BYTES_MAX = 64 * 1024, HTTP_TOO_MANY_REQUESTS = 429 };

struct health_probe {
    uv_timer_t timer;
    struct v3_http *http;
    struct health_probe_spec spec;
    struct v3_http_request *request;
    char *url, *connect_to; /* owned */
    char *title;            /* owned; without the secrets that a URL may have */
    bool is_name;
};

static bool is_tcp(const char *url)
{
    return strncmp(url, TCP_SCHEME, strlen(TCP_SCHEME)) == 0;
}

static void url_freep(CURLU **u)
{
    curl_url_cleanup(*u);
}

static CURLU *url_parse(const char *text)
{
    _cleanup_(url_freep) CURLU *u = curl_url();
    _cleanup_free_ char *url =
        is_tcp(text) ? xasprintf("http://%s", text + strlen(TCP_SCHEME)) : xstrdup(text);
    bool is_http = bytes_starts_with(bytes_str(url), BYTES_LITERAL("http://")) ||
        bytes_starts_with(bytes_str(url), BYTES_LITERAL("https://"));

    return is_http && curl_url_set(u, CURLUPART_URL, url, 0) == CURLUE_OK ? TAKE_PTR(u) : NULL;
}

static char *url_part(CURLU *u, CURLUPart part, unsigned flags)
{
    char *text = NULL, *copy;

    (void)curl_url_get(u, part, &text, flags);
    copy = xstrdup(text != NULL ? text : "");
    curl_free(text);
    return copy;
}

char *health_probe_host(const char *url)
{
    _cleanup_(url_freep) CURLU *u = url_parse(url);
    _cleanup_free_ char *host = url_part(u, CURLUPART_HOST, 0);
    _cleanup_free_ char *port = url_part(u, CURLUPART_PORT, 0);

    if (host[0] == '\0' || (is_tcp(url) && port[0] == '\0')) {
        return NULL;
    }
    return host[0] == '[' ? xstrndup(host + 1, strlen(host) - 2) : TAKE_PTR(host);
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

static void on_done(void *data, const struct v3_http_result *result)
{
    struct health_probe *p = data;
    _cleanup_strbuf_ struct strbuf text = {0};
    enum catalog_status status = result->status / 100 == 2 ? CATALOG_PASSING : CATALOG_CRITICAL;

    if (result->error != NULL && !result->too_large) {
        finish(p, CATALOG_CRITICAL, result->error);
        return;
    }
    strbuf_printf(&text, "%ld", result->status);
    if (p->spec.shows_body) {
        strbuf_append_str(&text, " Output: ");
        strbuf_append_bytes(&text, result->body);
    }
    finish(
        p, result->status == HTTP_TOO_MANY_REQUESTS ? CATALOG_WARNING : status, strbuf_cstr(&text));
}

static void on_timer(uv_timer_t *timer)
{
    struct health_probe *p = timer->data;
    const struct tls_files tls = {.ca_text = p->spec.skips_verify ? "" : NULL};

    p->request = v3_http_start(p->http,
        &(struct v3_http_spec){.url = p->url,
            .connect_to = p->connect_to,
            .tls = &tls,
            .method = p->spec.method,
            .headers = p->spec.headers,
            .body = p->spec.body,
            .body_len = p->spec.body != NULL ? strlen(p->spec.body) : 0,
            .body_max = BODY_BYTES_MAX,
            .timeout_ms = p->spec.timeout_ms,
            .is_name = p->is_name,
            .once = true,
            .closes = true,
            .on_connected = is_tcp(p->spec.url) ? on_connected : NULL,
            .on_done = on_done,
            .data = p});
}

struct health_probe *health_probe_new(
    uv_loop_t *loop, struct v3_http *http, const struct health_probe_spec *spec)
{
    _cleanup_(url_freep) CURLU *u = url_parse(spec->url);
    _cleanup_free_ char *host = url_part(u, CURLUPART_HOST, 0);
    _cleanup_free_ char *port = url_part(u, CURLUPART_PORT, CURLU_DEFAULT_PORT);
    _cleanup_free_ char *path = url_part(u, CURLUPART_PATH, 0);
    struct health_probe *p = xmalloc(sizeof(*p));

    *p = (struct health_probe){
        .http = http, .spec = *spec, .is_name = host[0] != '[' && !address_is_ip(host)};
    p->spec.method = spec->method != NULL ? spec->method : "GET";
    p->title = is_tcp(spec->url) ? xasprintf("TCP connect %s:%s", host, port)
                                 : xasprintf("HTTP %s %s:%s%s", p->spec.method, host, port, path);
    if (spec->server_name != NULL) {
        p->connect_to = xasprintf("%s:%s", host, port);
        (void)curl_url_set(u, CURLUPART_HOST, spec->server_name, 0);
    }
    p->url = url_part(u, CURLUPART_URL, 0);
    (void)uv_timer_init(loop, &p->timer);
    p->timer.data = p;
    (void)uv_timer_start(&p->timer, on_timer, 0, 0);
    return p;
}

static void on_closed(uv_handle_t *handle)
{
    struct health_probe *p = handle->data;

    free(p->url);
    free(p->connect_to);
    free(p->title);
    free(p);
}

struct health_probe *health_probe_free(struct health_probe *p)
{
    if (p != NULL) {
        if (p->request != NULL) {
            v3_http_abort(p->request);
        }
        uv_close((uv_handle_t *)&p->timer, on_closed);
    }
    return NULL;
}
