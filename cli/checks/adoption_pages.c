/* Each server gets its first page that answers with 2xx. Without such a page, a redirect or a 4xx
 * still tells a working application from a wrong upstream. The servers are asked in turn, since
 * they may share a rate limit. */
#include "adoption_pages.h"

#include "page_probe.h"

enum {
    URLS_MAX = 10, /* with 2xx; and as many with another status */
    PAGE_MS = 3000,
    SEARCH_MS = 30 * 1000,
    STATUS_REDIRECT = 300,
    STATUS_CLIENT_ERROR = 400,
    STATUS_TIMEOUT = 408,
    STATUS_TOO_MANY_REQUESTS = 429,
    STATUS_SERVER_ERROR = 500,
};

static void on_answers(void *loop, bool is_canceled _unused_)
{
    uv_stop(loop);
}

static void omit(struct adoption_pages *p, char *sentence_consume)
{
    str_list_put(&p->omitted, sentence_consume);
    free(sentence_consume);
}

static struct pages fetch(struct page_probe_spec spec, const struct str_list *urls)
{
    struct pages pages = {0};

    for (size_t i = 0; i < urls->n; i++) {
        (void)pages_put(&pages, urls->items[i]);
    }
    spec.pages = &pages;
    (void)page_probe_start(&spec);
    (void)uv_run(spec.loop, UV_RUN_DEFAULT);
    return pages;
}

/* The agent will ask them all at once. */
static void drop_limited(struct adoption_pages *p, struct page_probe_spec spec)
{
    _cleanup_(pages_deinit) struct pages pages = fetch(spec, &p->urls);

    str_list_deinit(&p->urls);
    p->urls = (struct str_list){0};
    for (size_t i = 0; i < pages.n; i++) {
        _cleanup_free_ char *answer = page_describe(&pages.items[i]);

        if (page_works(&pages.items[i])) {
            str_list_put(&p->urls, pages.items[i].url);
        } else {
            omit(
                p, xasprintf("%s at the second request; exempt loopback from rate limits", answer));
        }
    }
}

static bool is_lasting_status(long status)
{
    if (status == STATUS_TIMEOUT || status == STATUS_TOO_MANY_REQUESTS) {
        return false;
    }
    return status >= STATUS_REDIRECT && status < STATUS_SERVER_ERROR;
}

static void add_with_status(struct str_list *urls, const struct page *page)
{
    _cleanup_free_ char *word = xasprintf("%s %ld", page->url, page->status);

    str_list_put(urls, page->status >= STATUS_CLIENT_ERROR ? word : page->url);
}

/* Many servers only redirect to HTTPS. They go to `further`, so they displace no application. */
static void ask(struct adoption_pages *p, struct page_probe_spec spec, const struct str_list *urls,
    struct str_list *further)
{
    _cleanup_(pages_deinit) struct pages pages = fetch(spec, urls);

    for (size_t i = 0; i < pages.n; i++) {
        if (page_works(&pages.items[i]) && pages.items[i].status < STATUS_REDIRECT) {
            str_list_put(&p->urls, pages.items[i].url);
            return;
        }
    }
    for (size_t i = 0; i < pages.n && further->n < URLS_MAX; i++) {
        if (is_lasting_status(pages.items[i].status)) {
            add_with_status(further, &pages.items[i]);
            return;
        }
    }
    omit(p, page_describe(&pages.items[0]));
}

struct adoption_pages adoption_pages_choose(const struct proxy_servers *servers)
{
    struct adoption_pages p = {0};
    _cleanup_str_list_ struct str_list further = {0};
    uv_loop_t loop;
    struct page_probe_spec spec = {&loop, .timeout_ms = PAGE_MS, .done = on_answers, .data = &loop};
    uint64_t end_ms;

    if (uv_loop_init(&loop) < 0) {
        return p;
    }
    spec.http = v3_http_new(&loop);
    end_ms = uv_now(&loop) + SEARCH_MS;
    for (size_t i = 0; i < servers->n; i++) {
        const struct proxy_server *s = &servers->items[i];
        _cleanup_str_list_ struct str_list urls = proxy_server_urls(servers, s);

        if (urls.n > 0 && p.urls.n < URLS_MAX && uv_now(&loop) < end_ms) {
            ask(&p, spec, &urls, &further);
        } else if (urls.n > 0) {
            omit(&p,
                xasprintf("%s was not asked, since the search ends after %d pages or %d s",
                    urls.items[0], URLS_MAX, SEARCH_MS / 1000));
        } else if (s->other_address != NULL) {
            omit(&p,
                xasprintf("%s listens at %s, and not at loopback",
                    s->name != NULL ? s->name : "a server", s->other_address));
        }
    }
    str_list_put_all(&p.urls, &further);
    if (p.urls.n > 0) {
        drop_limited(&p, spec);
    }
    (void)v3_http_free(spec.http);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&loop);
    return p;
}

void adoption_pages_deinit(struct adoption_pages *p)
{
    str_list_deinit(&p->urls);
    str_list_deinit(&p->omitted);
}
