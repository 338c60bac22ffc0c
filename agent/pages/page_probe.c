/* Each request has a new connection, since an old worker keeps its connections after a reload. It
 * ends with the first byte of the body.
 *
 * A request is repeated without the check of the certificate if this check fails, and at ::1 if
 * nobody listens at 127.0.0.1. */
#include "page_probe.h"

#include <arpa/inet.h>

#include "health_url.h"

struct page_request {
    struct page_probe *probe;
    struct page *page;
    struct v3_http_request *running;
    enum { AT_ITS_ADDRESS, AT_IPV4_LOOPBACK, AT_IPV6_LOOPBACK } place;
    bool is_repeated;
};

struct page_probe {
    struct page_probe_spec spec;
    struct page_request *requests; /* one for each page */
    uint64_t began_ms;
    uv_timer_t timer;
    bool is_canceled;
};

static void on_closed(uv_handle_t *timer)
{
    _cleanup_free_ struct page_probe *p = timer->data;

    free(p->requests);
    p->spec.done(p->spec.data, p->is_canceled);
}

static void finish(uv_timer_t *timer)
{
    const struct page_probe *p = timer->data;

    for (struct page_request *r = p->requests; r < p->requests + p->spec.pages->n; r++) {
        if (r->running != NULL) {
            v3_http_abort(TAKE_PTR(r->running));
            free(r->page->error);
            r->page->error = xstrdup("timed out");
            r->page->has_hung = true;
        }
    }
    if (!uv_is_closing((uv_handle_t *)timer)) {
        uv_close((uv_handle_t *)timer, on_closed);
    }
}

static void set_timer(struct page_probe *p)
{
    const uint64_t age_ms = uv_now(p->spec.loop) - p->began_ms;
    uint64_t ms = 0;

    for (const struct page_request *r = p->requests; r < p->requests + p->spec.pages->n; r++) {
        if (r->running != NULL) {
            ms = MAX(
                ms, r->page->is_known_to_hang ? p->spec.hanging_timeout_ms : p->spec.timeout_ms);
        }
    }
    (void)uv_timer_start(&p->timer, finish, ms - MIN(ms, age_ms), 0);
}

static void send_request(struct page_request *r);

static void on_answer(void *data, const struct v3_http_result *result)
{
    struct page_request *r = data;
    struct page *page = r->page;
    const char *error = result->library_error != NULL ? result->library_error : "no status";

    r->running = NULL;
    if (result->is_untrusted && page->certificate_error == NULL) {
        page->certificate_error = xstrdup(error);
        send_request(r);
        return;
    }
    page->status = result->status;
    /* A host without IPv6 would give a misleading second reason. */
    if (page->status == 0 && (page->error == NULL || !result->is_unreachable)) {
        free(page->error);
        page->error = xstrdup(error);
    }
    if (result->is_unreachable && r->place == AT_IPV4_LOOPBACK) {
        r->place = AT_IPV6_LOOPBACK;
        page->lacks_ipv4 = true;
        send_request(r);
    } else if (!page_works(page) && r->probe->spec.asks_twice && !r->is_repeated) {
        r->is_repeated = true;
        send_request(r);
    } else {
        set_timer(r->probe);
    }
}

static void send_request(struct page_request *r)
{
    /* Without a port, libcurl keeps the port of the URL. */
    static const char *const routes[] = {
        [AT_IPV4_LOOPBACK] = "127.0.0.1:", [AT_IPV6_LOOPBACK] = "[::1]:"};
    const bool checks = r->page->checks_certificate && r->page->certificate_error == NULL;
    _cleanup_free_ char *url = page_address(r->page);

    r->running = v3_http_start(r->probe->spec.http,
        &(struct v3_http_spec){.url = url,
            .tls = &(struct tls_files){.ca_text = checks ? NULL : ""},
            .connect_to = routes[r->place],
            .timeout_ms = 2 * r->probe->spec.timeout_ms, /* the probe's timer comes first */
            .limits_all = true,
            .once = true,
            .closes = true,
            .on_done = on_answer,
            .data = r});
}

static bool has_address(const struct page *page)
{
    _cleanup_free_ char *url = page_address(page);
    _cleanup_health_url_ struct health_url parts = {0};
    struct in_addr address;

    if (page->is_local || !health_url_parse(url, NULL, &parts)) {
        return false;
    }
    return parts.host_port[0] == '[' || inet_pton(AF_INET, parts.host, &address) == 1;
}

struct page_probe *page_probe_start(const struct page_probe_spec *spec)
{
    const size_t n = spec->pages->n;
    struct page_probe *p = xmalloc(sizeof(*p));

    decree_assert(n > 0);
    *p = (struct page_probe){.spec = *spec, .requests = xcalloc(n, sizeof(*p->requests))};
    (void)uv_timer_init(spec->loop, &p->timer);
    p->timer.data = p;
    uv_update_time(spec->loop);
    p->began_ms = uv_now(spec->loop);
    for (size_t i = 0; i < n; i++) {
        struct page *page = &spec->pages->items[i];

        p->requests[i] = (struct page_request){
            p, page, .place = has_address(page) ? AT_ITS_ADDRESS : AT_IPV4_LOOPBACK};
        if (page->error == NULL) {
            page->is_at_loopback = p->requests[i].place == AT_IPV4_LOOPBACK;
            send_request(&p->requests[i]);
        }
    }
    set_timer(p);
    return p;
}

void page_probe_cancel(struct page_probe *p)
{
    p->is_canceled = true;
    finish(&p->timer);
}
