/* A drain works only if the URL that the balancer asks follows the drain's file. A cache, a
 * container or SELinux can break that link, so the agent asks the URL three times:
 *
 *   1. Before the drain it must pass. Otherwise the drain is unproven, and goes by the clock.
 *   2. At the end of the drain it must fail. Otherwise it ignores the drain.
 *   3. After a proven drain it must pass again. Until then the host is *barred*.
 *
 * For example, nginx with open_file_cache answers 200, 503 and 503, so the change fails. */
#ifndef DECREE_AGENT_HEALTH_URLS_H
#define DECREE_AGENT_HEALTH_URLS_H

#include "host_call.h"
#include "page_probe.h"

/* The health URL of a service. The texts are borrowed. */
struct health_target {
    const char *service, *url;
    bool is_guess; /* the service has no option `health` */
    bool is_local; /* as in struct page */
    uint64_t timeout_ms;
};

struct health_targets {
    struct health_target *items;
    size_t n;
};

/* Set the first four members, and zero the rest. */
struct health_urls {
    uv_loop_t *loop;
    struct v3_http *http;
    void (*on_news)(void *data);
    void *data;

    /* Private. */
    struct health_url_state *all;
    size_t n;
    struct health_question *question; /* under way, or nullptr */
};

void health_urls_deinit(struct health_urls *h);

/* These ask the three questions, one at a time. Each forgets the URLs that are no targets any more.
 * on_news follows if there is anything to ask. */
void health_urls_sample(struct health_urls *h, struct health_targets targets);
void health_urls_prove(struct health_urls *h);
void health_urls_recheck(struct health_urls *h, struct health_targets targets);
bool health_urls_are_busy(const struct health_urls *h);

/* Returns the URLs that must pass again after the drain, in the arena. */
struct texts health_urls_list_barred(const struct health_urls *h, struct arena *a);
/* Bars those targets that are among these URLs, since an earlier agent process has proven them. */
void health_urls_resume(struct health_urls *h, struct health_targets targets, struct texts barred);

/* A URL that has not passed since a proven drain. The texts are valid until the loop runs. */
struct health_bar {
    const char *url;    /* nullptr if there is none */
    const char *answer; /* as "URL answers 503" */
    bool is_of_last_drain;
    uint64_t timeout_ms;
};

/* Prefers a URL that the last drain has proven. */
struct health_bar health_urls_bar(const struct health_urls *h);
/* Adds the reasons why the last drain may not have worked. */
void health_urls_list_gaps(const struct health_urls *h, struct arena *a, struct call_gaps *ret);

#endif
