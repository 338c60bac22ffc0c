/* A host may have several health URLs, one for each service with a drain. They are asked together,
 * and each has its own result. */
#include "health_urls.h"

/* A balancer would not wait longer for an answer. */
constexpr uint64_t QUESTION_MS = 2000;

enum url_result { URL_UNASKED, URL_UNPROVEN, URL_PASSES, URL_IGNORES_DRAIN, URL_PROVEN };

struct health_url_state {
    char *service, *url; /* owned */
    bool is_guess, is_local;
    uint64_t timeout_ms;
    enum url_result result; /* of the last drain */
    bool is_barred;
    char *answer; /* owned; the last answer, for people */
};

enum occasion { BEFORE_DRAIN, AT_END_OF_DRAIN, AFTER_DRAIN };

/* It outlives its owner if the agent ends meanwhile. */
struct health_question {
    struct health_urls *owner;
    enum occasion occasion;
    struct pages pages;
    struct page_probe *probe;
};

/* ---- the list ---- */

static void state_deinit(struct health_url_state *u)
{
    free(u->service);
    free(u->url);
    free(u->answer);
}

static struct health_url_state *find(const struct health_urls *h, const char *url)
{
    for (size_t i = 0; i < h->n; i++) {
        if (strcmp(h->all[i].url, url) == 0) {
            return &h->all[i];
        }
    }
    return nullptr;
}

static bool is_target(struct health_targets targets, const char *url)
{
    for (size_t i = 0; i < targets.n; i++) {
        if (strcmp(targets.items[i].url, url) == 0) {
            return true;
        }
    }
    return false;
}

static void keep_only(struct health_urls *h, struct health_targets targets)
{
    size_t n_kept = 0;

    for (size_t i = 0; i < h->n; i++) {
        if (is_target(targets, h->all[i].url)) {
            h->all[n_kept++] = h->all[i];
        } else {
            state_deinit(&h->all[i]);
        }
    }
    h->n = n_kept;
}

static void put(struct health_urls *h, const struct health_target *target)
{
    if (find(h, target->url) == nullptr) {
        LIST_ADD(h->all, h->n) = (struct health_url_state){.url = xstrdup(target->url)};
    }
    struct health_url_state *u = find(h, target->url);

    free(u->service);
    u->service = xstrdup(target->service);
    u->is_guess = target->is_guess;
    u->is_local = target->is_local;
    u->timeout_ms = target->timeout_ms;
    u->result = URL_UNASKED;
}

/* ---- questions ---- */

static void take_answer(struct health_url_state *u, enum occasion occasion, const struct page *page)
{
    const bool passes = page_works(page);

    free(u->answer);
    u->answer = page_describe(page);
    u->is_barred = !passes && (u->is_barred || occasion == AT_END_OF_DRAIN);
    if (occasion == BEFORE_DRAIN) {
        u->result = passes ? URL_PASSES : URL_UNPROVEN;
    } else if (occasion == AT_END_OF_DRAIN) {
        u->result = passes ? URL_IGNORES_DRAIN : URL_PROVEN;
    }
}

static void on_answers(void *data, bool)
{
    _cleanup_free_ struct health_question *q = data;
    struct health_urls *h = q->owner;

    for (size_t i = 0; h != nullptr && i < q->pages.n; i++) {
        take_answer(find(h, q->pages.items[i].url), q->occasion, &q->pages.items[i]);
    }
    pages_deinit(&q->pages);
    if (h != nullptr) {
        h->question = nullptr;
        h->on_news(h->data);
    }
}

static bool is_asked(const struct health_url_state *u, enum occasion occasion)
{
    if (occasion == BEFORE_DRAIN) {
        return true;
    }
    return occasion == AT_END_OF_DRAIN ? u->result == URL_PASSES : u->is_barred;
}

static void ask(struct health_urls *h, enum occasion occasion)
{
    struct pages pages = {};

    decree_assert(h->question == nullptr);
    for (size_t i = 0; i < h->n; i++) {
        if (is_asked(&h->all[i], occasion)) {
            pages_put(&pages, h->all[i].url)->is_local = h->all[i].is_local;
        }
    }
    if (pages.n == 0) {
        return;
    }
    h->question = xmalloc(sizeof(*h->question));
    *h->question = (struct health_question){.owner = h, .occasion = occasion, .pages = pages};
    h->question->probe = page_probe_start(&(struct page_probe_spec){.loop = h->loop,
        .http = h->http,
        .pages = &h->question->pages,
        .timeout_ms = QUESTION_MS,
        .done = on_answers,
        .data = h->question});
}

void health_urls_sample(struct health_urls *h, struct health_targets targets)
{
    keep_only(h, targets);
    for (size_t i = 0; i < targets.n; i++) {
        put(h, &targets.items[i]);
    }
    ask(h, BEFORE_DRAIN);
}

void health_urls_prove(struct health_urls *h)
{
    ask(h, AT_END_OF_DRAIN);
}

void health_urls_recheck(struct health_urls *h, struct health_targets targets)
{
    keep_only(h, targets);
    ask(h, AFTER_DRAIN);
}

bool health_urls_are_busy(const struct health_urls *h)
{
    return h->question != nullptr;
}

/* ---- results ---- */

struct texts health_urls_list_barred(const struct health_urls *h, struct arena *a)
{
    struct texts urls = {};

    for (size_t i = 0; i < h->n; i++) {
        if (h->all[i].is_barred) {
            texts_add(a, &urls, h->all[i].url);
        }
    }
    return urls;
}

void health_urls_resume(struct health_urls *h, struct health_targets targets, struct texts barred)
{
    for (size_t i = 0; i < targets.n; i++) {
        if (!texts_have(barred, targets.items[i].url)) {
            continue;
        }
        put(h, &targets.items[i]);
        struct health_url_state *u = find(h, targets.items[i].url);

        free(u->answer);
        u->answer = xasprintf("%s has not answered", u->url);
        u->result = URL_PROVEN;
        u->is_barred = true;
    }
}

struct health_bar health_urls_bar(const struct health_urls *h)
{
    struct health_bar bar = {};

    for (size_t i = 0; i < h->n && !bar.is_of_last_drain; i++) {
        const struct health_url_state *u = &h->all[i];

        if (u->is_barred) {
            bar = (struct health_bar){u->url, u->answer, u->result == URL_PROVEN, u->timeout_ms};
        }
    }
    return bar;
}

static bool has_proof(const struct health_urls *h)
{
    for (size_t i = 0; i < h->n; i++) {
        if (h->all[i].result == URL_PROVEN) {
            return true;
        }
    }
    return false;
}

static char *describe_gap(const struct health_url_state *u)
{
    if (u->result == URL_UNPROVEN) {
        return xasprintf("the drain is unproven, since %s even before it%s", u->answer,
            u->is_guess ? ". Set health to the URL that your balancer asks, or to none" : "");
    }
    if (u->result == URL_IGNORES_DRAIN) {
        return xasprintf("%s ignores the drain. Its location may lack the test for the drain's "
                         "file, nginx's open_file_cache may be on, or a container or SELinux may "
                         "hide the file",
            u->url);
    }
    return nullptr;
}

/* The application behind nginx may have a drain too, but the balancer asks only nginx. So a guessed
 * URL is no gap if another URL is proven. */
void health_urls_list_gaps(const struct health_urls *h, struct arena *a, struct call_gaps *ret)
{
    for (size_t i = 0; i < h->n && ret->reasons.n < CALL_GAPS_MAX; i++) {
        const struct health_url_state *u = &h->all[i];
        _cleanup_free_ char *gap = u->is_guess && has_proof(h) ? nullptr : describe_gap(u);

        if (gap != nullptr) {
            texts_add(a, &ret->services, u->service);
            texts_add(a, &ret->reasons, gap);
        }
    }
}

void health_urls_deinit(struct health_urls *h)
{
    if (h->question != nullptr) {
        h->question->owner = nullptr;
        page_probe_cancel(h->question->probe);
    }
    keep_only(h, (struct health_targets){});
    free(h->all);
}
