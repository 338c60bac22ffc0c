/* Runs a `verify` with URLs (pages.h). A *survey* asks all pages, and its answers become the
 * baseline of the next change. All other runs compare the pages with such a baseline.
 *
 * An apply has a baseline of its own, from the plan or from just before its swap. Later surveys
 * leave it alone, since they would excuse the harm of the version. */
#include <inttypes.h>

#include "log.h"
#include "runner_impl.h"

static bool is_of_change(const struct runner *r)
{
    return r->pages.command == &r->command;
}

static enum baseline watched_as(const struct runner *r)
{
    return r->cycle.monitor.watch.signs[SIGN_VERIFY].baseline;
}

/* NULL if the run only asks whether any page works. */
static const struct pages *baseline_of_run(const struct runner *r)
{
    if (is_of_change(r) && !r->pages.is_survey) {
        return runner_has_terms(r) ? &r->pages.of_apply : &r->pages.latest;
    }
    return watched_as(r) == BASELINE_PASSES ? &r->pages.of_apply : NULL;
}

/* ---- surveys ---- */

static char *const *previous_urls(const struct runner *r)
{
    static char *const none[] = {NULL};
    const struct service *s = r->installed;

    return s != NULL && s->verify.has_urls && !s->is_off ? s->verify.argv : none;
}

static void add_to_survey(struct pages *survey, char *const *urls)
{
    for (; *urls != NULL; urls++) {
        pages_put(survey, *urls)->checks_certificate = true;
    }
}

static bool has_working_page(const struct pages *all)
{
    for (size_t i = 0; i < all->n; i++) {
        if (page_works(&all->items[i])) {
            return true;
        }
    }
    return false;
}

static bool was_listed(const struct runner *r, const struct page *page)
{
    for (char *const *url = previous_urls(r); *url != NULL; url++) {
        if (strcmp(*url, page->url) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_excused(const struct runner *r, const struct page *page)
{
    const struct attempt *a = &r->cycle.attempt;
    /* After a crash of the agent, the program may already run with the files of this change. */
    const bool may_have_change = r->terms.is_resumed || a->staged.needs_reload;

    if (!is_of_change(r)) {
        return !page_works(page) && was_listed(r, page);
    }
    if (runner_excuses(r).unshared_pages) {
        return !page_works(page) || !was_listed(r, page);
    }
    /* A new host may come up during an outage, and its earlier answers say nothing. */
    if (a->staged.revision == 0) {
        return !runner_has_terms(r);
    }
    if (page_works(page) || a->is_live_only) {
        return !page_works(page);
    }
    return was_listed(r, page) && (!may_have_change || !has_working_page(&r->pages.answers));
}

static void mark_hanging_pages(struct runner_pages *p)
{
    for (struct page *page = p->answers.items; page < p->answers.items + p->answers.n; page++) {
        const struct page *last = pages_find(&p->latest, page->url);

        page->is_known_to_hang = last != NULL && last->has_hung;
    }
}

static bool surveys_for_apply(const struct runner *r)
{
    if (r->pages.of_apply.n == 0 || watched_as(r) == BASELINE_UNKNOWN) {
        return true;
    }
    return is_of_change(r) && r->terms.is_new_version;
}

static void keep_survey(struct runner *r)
{
    struct runner_pages *p = &r->pages;

    for (struct page *page = p->answers.items; page < p->answers.items + p->answers.n; page++) {
        page->is_excused = is_excused(r, page);
    }
    pages_copy(&p->latest, &p->answers);
    if (surveys_for_apply(r)) {
        pages_copy(&p->of_apply, &p->answers);
    }
}

void runner_forget_pages(struct runner *r)
{
    pages_deinit(&r->pages.of_apply);
}

int64_t runner_count_excused_pages(const struct runner *r)
{
    int64_t n = 0;

    for (size_t i = 0; i < r->pages.of_apply.n; i++) {
        n += r->pages.of_apply.items[i].is_excused;
    }
    return n;
}

/* ---- runs ---- */

static void name_excused(struct runner *r, char *const *urls)
{
    for (; *urls != NULL; urls++) {
        const struct page *before = pages_find(baseline_of_run(r), *urls);
        const struct page *now = pages_find(&r->pages.answers, *urls);
        _cleanup_free_ char *answer = NULL, *line = NULL;

        if (before == NULL || !before->is_excused || (now != NULL && page_works(now))) {
            continue;
        }
        if (now != NULL && runner_excuses(r).unshared_pages) {
            answer = page_describe(now);
            runner_note_excused(r, answer);
            continue;
        }
        answer = page_describe(page_works(before) && now != NULL ? now : before);
        line = xasprintf("%s%s, so verify leaves it out", answer,
            page_works(before) ? "" : " even before the change");
        log_info("%s service=%s rev=%" PRId64, line, r->s->name, r->cycle.revision);
        if (r->terms.is_new_version) {
            str_list_put(&r->evidence.gaps, line);
        }
    }
}

static void on_answers(void *data, bool is_canceled)
{
    struct runner *r = data;
    struct runner_pages *p = &r->pages;
    char *const *urls = p->command->s->verify.argv;
    struct pages_verdict v;

    if (is_canceled) {
        service_command_end_probe(p->command, (struct pages_verdict){.cause = xstrdup("canceled")});
        return;
    }
    if (p->is_survey) {
        keep_survey(r);
    }
    v = pages_judge(urls, &p->answers, baseline_of_run(r));
    if (v.ok && is_of_change(r) && !p->is_survey) {
        name_excused(r, urls);
    }
    service_command_end_probe(p->command, v);
}

static bool needs_survey(const struct runner *r)
{
    if (is_of_change(r)) {
        return r->cycle.attempt.state == ATTEMPT_BASELINE;
    }
    return watched_as(r) != BASELINE_PASSES || r->pages.of_apply.n == 0;
}

/* The previous files need not serve a URL that came with the change. */
static void excuse_all_failures(struct pages *baseline)
{
    for (size_t i = 0; i < baseline->n; i++) {
        baseline->items[i].is_excused = !page_works(&baseline->items[i]);
    }
}

/* They decide nothing, but the operator learns whether they work again. */
static void add_returning_pages(struct runner *r, char *const *urls)
{
    for (; *urls != NULL; urls++) {
        if (!was_listed(r, &(struct page){.url = *urls})) {
            (void)pages_put(&r->pages.answers, *urls);
        }
    }
}

void runner_ask_pages(struct runner *r, struct service_command *c, const struct service *s,
    uint64_t timeout_ms, void (*done)(struct service_command *c))
{
    struct runner_pages *p = &r->pages;

    decree_assert(p->command == NULL || p->command->probe == NULL);
    pages_deinit(&p->answers);
    p->command = c;
    p->is_survey = needs_survey(r);
    if (is_of_change(r) && r->cycle.attempt.files == FILES_BACK) {
        excuse_all_failures(&p->latest);
    }
    if (p->is_survey) {
        add_to_survey(&p->answers, s->verify.argv);
        add_to_survey(&p->answers, previous_urls(r)); /* for a rollback */
    } else {
        p->answers = pages_choose(s->verify.argv, baseline_of_run(r));
    }
    if (is_of_change(r) && runner_excuses(r).unshared_pages) {
        add_returning_pages(r, s->verify.argv);
    }
    if (p->is_survey && is_of_change(r) && r->cycle.attempt.is_live_only) {
        mark_hanging_pages(p);
    }
    service_command_start_probe(c, s,
        &(struct page_probe_spec){c->loop, r->env->http, &p->answers, timeout_ms, p->is_survey,
            on_answers, r, MIN(timeout_ms, (uint64_t)ATTEMPT_HANGING_TEST_MS)},
        done);
}

void runner_deinit_pages(struct runner *r)
{
    pages_deinit(&r->pages.answers);
    pages_deinit(&r->pages.latest);
    pages_deinit(&r->pages.of_apply);
}
