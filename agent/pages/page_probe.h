/* Asks pages at this host, all at once. The name in a URL leads to loopback, and stays in the
 * header Host and in SNI. An address is used as it is. Redirects are not followed. */
#ifndef DECREE_AGENT_PAGE_PROBE_H
#define DECREE_AGENT_PAGE_PROBE_H

#include "http.h"
#include "verify_pages.h"

struct page_probe;

struct page_probe_spec {
    uv_loop_t *loop;
    struct v3_http *http;
    struct pages
        *pages; /* borrowed until done; gets the answers. A page with an error is not asked */
    uint64_t timeout_ms; /* for all together */
    bool asks_twice;     /* after a failure */
    /* Runs once, later. The probe is gone by then. */
    void (*done)(void *data, bool is_canceled);
    void *data;
    uint64_t hanging_timeout_ms; /* for pages that are known to hang */
};

struct page_probe *page_probe_start(const struct page_probe_spec *spec);
/* done follows. */
void page_probe_cancel(struct page_probe *p);

#endif
