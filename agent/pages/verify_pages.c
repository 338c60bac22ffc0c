/* A certificate counts only if it was valid before the change, since many hosts have private or
 * self-signed certificates. It shows that a virtual host is lost although the default server
 * answers in its place. */
#include "verify_pages.h"

#include "buf.h"

enum {
    STATUS_GOOD_MIN = 200,
    STATUS_GOOD_MAX = 399,
    STATUS_SERVER_ERROR = 500,
    STATUS_MAINTENANCE = 503
};

/* ---- the list ---- */

struct page *pages_find(const struct pages *all, const char *url)
{
    for (size_t i = 0; all != NULL && i < all->n; i++) {
        if (strcmp(all->items[i].url, url) == 0) {
            return &all->items[i];
        }
    }
    return NULL;
}

struct page *pages_put(struct pages *all, const char *url)
{
    struct page *p = pages_find(all, url);

    if (p == NULL) {
        p = &LIST_ADD(all->items, all->n);
        *p = (struct page){.url = xstrdup(url)};
    }
    return p;
}

static char *copy_text(const char *text)
{
    return text != NULL ? xstrdup(text) : NULL;
}

void pages_copy(struct pages *to, const struct pages *from)
{
    pages_deinit(to);
    for (size_t i = 0; i < from->n; i++) {
        struct page p = from->items[i];

        p.url = xstrdup(p.url);
        p.error = copy_text(p.error);
        p.certificate_error = copy_text(p.certificate_error);
        LIST_ADD(to->items, to->n) = p;
    }
}

void pages_deinit(struct pages *all)
{
    for (size_t i = 0; i < all->n; i++) {
        free(all->items[i].url);
        free(all->items[i].error);
        free(all->items[i].certificate_error);
    }
    free(all->items);
    *all = (struct pages){0};
}

/* ---- the rules ---- */

char *page_address(const struct page *p)
{
    return xstrndup(p->url, strcspn(p->url, " "));
}

/* 0: none. */
static long expected_status(const struct page *p)
{
    return strtol(p->url + strcspn(p->url, " "), NULL, 10);
}

bool page_works(const struct page *p)
{
    if (expected_status(p) != 0) {
        return p->status == expected_status(p);
    }
    return p->status >= STATUS_GOOD_MIN && p->status <= STATUS_GOOD_MAX;
}

static bool is_excused(const struct page *before)
{
    return before != NULL && before->is_excused;
}

static bool had_valid_certificate(const struct page *before)
{
    if (before == NULL || !before->checks_certificate) {
        return false;
    }
    return before->status != 0 && before->certificate_error == NULL;
}

static bool has_lost_ipv4(const struct page *p, const struct page *before)
{
    if (!p->needs_ipv4 || !p->lacks_ipv4) {
        return false;
    }
    return before != NULL && before->status != 0 && !before->lacks_ipv4;
}

static bool passes(const struct page *p, const struct page *before)
{
    if (has_lost_ipv4(p, before)) {
        return false;
    }
    return page_works(p) && (p->certificate_error == NULL || !had_valid_certificate(before));
}

void pages_recall_hangs(struct pages *all, const struct pages *latest, uint64_t now_ms)
{
    for (struct page *p = all->items; p < all->items + all->n; p++) {
        const struct page *last = pages_find(latest, p->url);

        p->hangs_until_ms = last != NULL ? last->hangs_until_ms : 0;
        p->is_known_to_hang = now_ms < p->hangs_until_ms;
    }
}

void pages_note_hangs(struct pages *all, uint64_t until_ms)
{
    for (struct page *p = all->items; p < all->items + all->n; p++) {
        if (!p->has_hung) {
            p->hangs_until_ms = 0;
        } else if (!p->is_known_to_hang) {
            p->hangs_until_ms = until_ms;
        }
    }
}

/* An excused page may hang, so it is asked only if no other page can pass. */
struct pages pages_choose(char *const *urls, const struct pages *baseline)
{
    struct pages chosen = {0};
    bool are_all_excused = true;

    for (char *const *url = urls; *url != NULL; url++) {
        are_all_excused = are_all_excused && is_excused(pages_find(baseline, *url));
    }
    for (char *const *url = urls; *url != NULL; url++) {
        const struct page *before = pages_find(baseline, *url);

        if (are_all_excused || !is_excused(before)) {
            pages_put(&chosen, *url)->checks_certificate = had_valid_certificate(before);
        }
    }
    return chosen;
}

/* The URL may name a public host, although the request never leaves this host. */
static const char *describe_route(const struct page *p)
{
    if (!p->is_at_loopback) {
        return "";
    }
    return p->lacks_ipv4 ? " at 127.0.0.1 or ::1" : " at 127.0.0.1";
}

char *page_describe(const struct page *p)
{
    _cleanup_free_ char *url = page_address(p);

    if (p->status == 0) {
        return xasprintf("%s does not answer%s (%s)", url, describe_route(p), p->error);
    }
    if (expected_status(p) != 0 && !page_works(p)) {
        return xasprintf("%s answers %ld instead of %ld", url, p->status, expected_status(p));
    }
    return xasprintf("%s answers %ld", url, p->status);
}

char *page_describe_new_status(const struct page *p, const struct page *before)
{
    if (before == NULL || before->status == p->status) {
        return NULL;
    }
    if (!page_works(p) || !page_works(before)) {
        return NULL;
    }
    return xasprintf("%s answers %ld, and answered %ld before; to allow only one status, write it "
                     "after the URL in verify",
        p->url, p->status, before->status);
}

static bool may_be_meant(long status)
{
    return status != 0 && (status < STATUS_SERVER_ERROR || status == STATUS_MAINTENANCE);
}

static void append_advice(const struct page *p, const struct page *before, struct strbuf *text)
{
    if (page_works(p) && has_lost_ipv4(p, before)) {
        strbuf_append_str(
            text, "; if this is meant, change verify too, as by a status after the URL");
    } else if (!page_works(p) && may_be_meant(p->status)) {
        strbuf_printf(text, "; if this is meant, write %ld after the URL in verify", p->status);
    }
}

static struct strbuf describe_failure(
    const struct page *p, const struct page *before, size_t n_more)
{
    _cleanup_free_ char *answer = page_describe(p), *url = page_address(p);
    struct strbuf text = {0};

    if (page_works(p) && has_lost_ipv4(p, before)) {
        strbuf_printf(&text, "%s answers only over IPv6, and answered over IPv4 before", url);
    } else if (page_works(p)) {
        strbuf_printf(&text, "%s has an invalid certificate (%s), and had a valid one before", url,
            p->certificate_error);
    } else if (before == NULL) {
        strbuf_append_str(&text, answer);
    } else if (before->status == 0) {
        strbuf_printf(&text, "%s, and did not answer before", answer);
    } else {
        strbuf_printf(&text, "%s, and answered %ld before", answer, before->status);
    }
    if (n_more > 0) {
        strbuf_printf(&text, "; %zu more %s", n_more, n_more == 1 ? "URL fails" : "URLs fail");
    }
    return text;
}

struct pages_verdict pages_judge(
    char *const *urls, const struct pages *answers, const struct pages *baseline)
{
    const struct page *named = NULL;
    size_t n_passed = 0, n_failed = 0, n_hung = 0;
    bool is_blamed = false;
    struct strbuf cause;

    for (char *const *url = urls; *url != NULL; url++) {
        const struct page *p = pages_find(answers, *url), *before = pages_find(baseline, *url);
        const bool must_pass = baseline != NULL && !is_excused(before);

        if (p == NULL) {
            continue;
        }
        if (passes(p, before)) {
            n_passed++;
            continue;
        }
        if (named == NULL || (must_pass && !is_blamed)) {
            named = p;
        }
        is_blamed = is_blamed || must_pass;
        n_hung += p->has_hung;
        n_failed++;
    }
    if (named == NULL) {
        return (struct pages_verdict){.ok = true};
    }
    cause = describe_failure(named, pages_find(baseline, named->url), n_failed - 1);
    if (is_blamed) {
        append_advice(named, pages_find(baseline, named->url), &cause);
    }
    return (struct pages_verdict){.ok = n_passed > 0 && !is_blamed,
        .has_hung = n_hung == n_failed,
        .cause = strbuf_take_cstr(&cause)};
}

bool pages_any_works(const struct pages *all)
{
    for (size_t i = 0; i < all->n; i++) {
        if (page_works(&all->items[i])) {
            return true;
        }
    }
    return false;
}
