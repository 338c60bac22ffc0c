/* The URLs of a `verify` with their answers, and the rules that judge them. Pure.
 *
 * A *baseline* is the list of answers from before a change. A page that has failed there may be
 * *excused*, so that the outage of one application leaves the others a working test. */
#ifndef DECREE_AGENT_VERIFY_PAGES_H
#define DECREE_AGENT_VERIFY_PAGES_H

#include <stdint.h>

#include "alloc.h"

/* The texts are owned. */
struct page {
    char *url;               /* as in page_urls.h: a blank and the expected status may follow */
    bool is_local;           /* given: even an address leads to loopback */
    bool needs_ipv4;         /* given */
    bool checks_certificate; /* given */
    bool is_known_to_hang;   /* given */
    uint64_t hangs_until_ms; /* so long it is known to hang */
    bool is_excused;         /* in a baseline */

    long status;             /* 0: no answer */
    char *error;             /* why there is no answer; or NULL */
    char *certificate_error; /* NULL unless the certificate was checked, and is not valid */
    bool has_hung;
    bool is_at_loopback; /* the request went there, whatever host the URL names */
    bool lacks_ipv4;     /* nobody listens at 127.0.0.1, so the request went to ::1 */
};

/* Begin with {0}. */
struct pages {
    struct page *items;
    size_t n;
};

/* Returns the page with this URL, which is new unless the list has it. */
struct page *pages_put(struct pages *all, const char *url);
struct page *pages_find(const struct pages *all, const char *url);
void pages_copy(struct pages *to, const struct pages *from);
void pages_deinit(struct pages *all);

/* The URL without its status; the caller's. */
char *page_address(const struct page *p);
/* It answers with its expected status, or else with 2xx or 3xx. */
bool page_works(const struct page *p);
bool pages_any_works(const struct pages *all);
/* "URL answers 502"; the caller's. */
char *page_describe(const struct page *p);
/* The same for a page that passes with another status than before; else NULL. */
char *page_describe_new_status(const struct page *p, const struct page *before);

/* Sets is_known_to_hang, before the pages are asked. */
void pages_recall_hangs(struct pages *all, const struct pages *latest, uint64_t now_ms);
/* After the answers. Only a page that has hung for the whole timeout gets the new time. */
void pages_note_hangs(struct pages *all, uint64_t until_ms);

/* The pages that a change has to ask. Here and below, the URLs end with NULL. */
struct pages pages_choose(char *const *urls, const struct pages *baseline);

struct pages_verdict {
    bool ok;
    bool has_hung; /* each failed page has */
    char *cause;   /* the caller's; names a failed page, even if ok. NULL if none has failed */
};

/* At least one page must work. Unless baseline is NULL, each page without an excuse must work. */
struct pages_verdict pages_judge(
    char *const *urls, const struct pages *answers, const struct pages *baseline);

#endif
