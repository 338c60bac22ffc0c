/* Each server gets its first page that answers with 2xx. A redirect or a login says little about
 * the application behind it. The servers are asked in turn, since they may share a rate limit. */
#include "adoption_pages.h"

#include "page_probe.h"

enum {
    URLS_MAX = 10,
    PAGE_MS = 3000,
    SEARCH_MS = 30 * 1000,
    STATUS_REDIRECT = 300,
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

static void ask(struct adoption_pages *p, struct page_probe_spec spec, const struct str_list *urls)
{
    _cleanup_(pages_deinit) struct pages pages = fetch(spec, urls);

    for (size_t i = 0; i < pages.n; i++) {
        if (page_works(&pages.items[i]) && pages.items[i].status < STATUS_REDIRECT) {
            str_list_put(&p->urls, pages.items[i].url);
            return;
        }
    }
    omit(p, page_describe(&pages.items[0]));
}

struct adoption_pages adoption_pages_choose(const struct proxy_servers *servers)
{
    struct adoption_pages p = {0};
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
            ask(&p, spec, &urls);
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
