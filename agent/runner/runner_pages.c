/* Runs a `verify` with URLs (verify_pages.h). A *survey* requests all pages, and its answers become
 * the baseline of the next change. All other runs compare the pages with a baseline. A page that is
 * *excused* in the baseline, usually because it failed already, cannot fail the change.
 *
 * An apply has a baseline of its own, from the plan or from just before its swap. Later surveys do
 * not replace this baseline, since they would excuse the pages that the version has broken. */
#include <inttypes.h>

#include "argv.h"
#include "log.h"
#include "page_urls.h"
#include "runner_impl.h"
#include "service_inputs.h"
#include "url_values.h"

static bool is_of_change(const struct runner *r)
{
    return r->pages.command == &r->command;
}

static enum baseline watched_as(const struct runner *r)
{
    return r->cycle.monitor.watch.signs[SIGN_VERIFY].baseline;
}

/* A new host makes no survey before its first files, and may come up during an outage. */
static const struct pages *baseline_of_own_change(const struct runner *r)
{
    if (r->pages.latest.n == 0 && !r->cycle.attempt.staged.was_taken) {
        return nullptr;
    }
    return &r->pages.latest;
}

/* Returns the answers with which this run is compared, or NULL if it only asks whether any page
 * works. */
static const struct pages *baseline_of_run(const struct runner *r)
{
    if (is_of_change(r) && !r->pages.is_survey) {
        return runner_has_terms(r) ? &r->pages.of_apply : baseline_of_own_change(r);
    }
    return watched_as(r) == BASELINE_PASSES ? &r->pages.of_apply : NULL;
}

/* ---- the URLs of a run ---- */

static void url_list_deinit(struct url_list *list)
{
    (void)argv_free(list->words);
    str_list_deinit(&list->with_values);
    free(list->error);
    *list = (struct url_list){0};
}

/* Fills the values into the URLs of verify. If `values` is NULL, the service keeps no values,
 * and the newest values are used. */
static void fill_values(
    struct runner *r, const struct service *s, const struct inputs *values, struct url_list *ret)
{
    struct feed_values newest = {0};
    _cleanup_inputs_ struct inputs *all = NULL;
    _cleanup_err_ struct err e = {0};
    struct mirror *m;

    if (values == NULL && !feed_values(&r->feed, &newest)) {
        ret->error = xstrdup("the host has no values yet");
        return;
    }
    all = values != NULL ? service_adopt_inputs(s, values)
                         : service_inputs(s, newest.mirror, newest.revision);
    m = service_mirror(s, all);
    ret->words = url_values_fill(s, m, marks_known(r->env->marks), &e);
    ret->error = TAKE_PTR(e.text);
    (void)mirror_free(m);
}

static struct url_list list_urls(
    struct runner *r, const struct service *s, const struct inputs *values)
{
    struct url_list list = {0};

    if (s != NULL && s->verify.keys.n > 0) {
        fill_values(r, s, values, &list);
    }
    if (list.words == NULL) {
        list.words = xcalloc(PAGE_URLS_MAX + 1, sizeof(*list.words));
    }
    for (size_t i = 0; s != NULL && s->verify.argv[i] != NULL; i++) {
        if (list.words[i] == NULL) {
            list.words[i] = page_url_without_values(s->verify.argv[i]);
        }
        if (page_url_has_value(s->verify.argv[i])) {
            str_list_put(&list.with_values, list.words[i]);
        }
    }
    return list;
}

/* Returns the values to fill into the URLs, which must match the files that serve them. A change
 * uses the new values, even in its survey before the swap, until it rolls back. */
static const struct inputs *values_of_run(const struct runner *r, const struct service *s)
{
    if (s != r->s) {
        return cycle_own_values(&r->cycle)->kept;
    }
    if (is_of_change(r) && r->cycle.attempt.files != FILES_BACK && r->renderer.inputs != NULL) {
        return r->renderer.inputs;
    }
    return r->cycle.values.kept;
}

char *runner_first_page(struct runner *r)
{
    const struct inputs *values =
        r->renderer.inputs != nullptr ? r->renderer.inputs : r->cycle.values.kept;

    if (!r->s->verify.has_urls) {
        return nullptr;
    }
    _cleanup_(url_list_deinit) struct url_list list = list_urls(r, r->s, values);

    return xstrdup(list.words[0]);
}

static void find_urls(struct runner *r, const struct service *s)
{
    const struct service *installed = r->installed;
    const bool had_urls =
        installed != NULL && installed->verify.has_urls && !runner_is_installed_off(r);
    struct runner_pages *p = &r->pages;

    url_list_deinit(&p->urls);
    url_list_deinit(&p->previous);
    p->urls = list_urls(r, s, values_of_run(r, s));
    p->previous = list_urls(r, had_urls ? installed : NULL, cycle_own_values(&r->cycle)->kept);
}

static bool is_verify_unchanged(const struct runner *r, const struct service *s)
{
    return r->installed != NULL && argv_equal(s->verify.argv, r->installed->verify.argv);
}

static void mark_if_from_values(const struct url_list *list, struct page *page)
{
    if (!page->is_local && str_list_has(&list->with_values, page->url)) {
        page->is_local = true;
        page->error = list->error != NULL ? xstrdup(list->error) : NULL;
    }
}

static void choose_routes(struct runner *r, const struct service *s)
{
    struct runner_pages *p = &r->pages;
    /* A page must not silently lose IPv4. So if verify is unchanged, its pages must keep working
     * over IPv4. A rollback is exempt, since nobody can edit the old verify to ask for IPv6
     * alone. */
    const bool needs_ipv4 = is_verify_unchanged(r, s) && !runner_excuses(r).unshared_pages;

    for (struct page *page = p->answers.items; page < p->answers.items + p->answers.n; page++) {
        page->needs_ipv4 = needs_ipv4;
        mark_if_from_values(&p->urls, page);
        mark_if_from_values(&p->previous, page);
    }
}

/* ---- surveys ---- */

static void add_to_survey(struct pages *survey, char *const *urls)
{
    for (; *urls != NULL; urls++) {
        pages_put(survey, *urls)->checks_certificate = true;
    }
}

static bool was_listed(const struct runner *r, const struct page *page)
{
    for (char *const *url = r->pages.previous.words; *url != NULL; url++) {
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
    /* The service has had no files yet, so the answers before the change say nothing. Outside a
     * tryout all pages are excused, since a new host may come up during an outage. */
    if (a->staged.revision == 0) {
        return !runner_has_terms(r);
    }
    if (page_works(page) || a->is_live_only) {
        return !page_works(page);
    }
    return was_listed(r, page) && (!may_have_change || !pages_any_works(&r->pages.answers));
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
    pages_note_hangs(&p->answers, uv_now(p->command->loop) + SIGN_HANG_MEMORY_MS);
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

/* Reports the pages whose HTTP status differs from the apply's baseline. It runs after the
 * monitor's tests too, since an old worker may have answered the first verify. */
static void name_new_statuses(struct runner *r)
{
    const struct pages *all = &r->pages.answers;

    for (const struct page *now = all->items; now < all->items + all->n; now++) {
        _cleanup_free_ char *line =
            page_describe_new_status(now, pages_find(&r->pages.of_apply, now->url));

        if (line != NULL && was_listed(r, now)) {
            str_list_put(&r->evidence.gaps, line);
        }
    }
}

/* Returns the URLs that decide this run. If only the values of verify change, the survey before
 * the swap judges the previous URLs: a host is healthy even if it does not serve its next domain
 * yet. */
static char *const *urls_to_judge(const struct runner *r)
{
    const struct runner_pages *p = &r->pages;

    if (!p->is_survey || !is_of_change(r) || p->previous.words[0] == NULL) {
        return p->urls.words;
    }
    return is_verify_unchanged(r, p->command->s) ? p->previous.words : p->urls.words;
}

/* Returns whether a rollback has no URL to test. This happens if the same verify gets other URLs
 * from its values, and all of them are excused. */
static bool lacks_shared_test(const struct runner *r)
{
    const struct runner_pages *p = &r->pages;

    if (p->is_survey || !runner_excuses(r).unshared_pages) {
        return false;
    }
    for (char *const *url = p->urls.words; *url != NULL; url++) {
        const struct page *before = pages_find(baseline_of_run(r), *url);

        if (before == NULL || !before->is_excused) {
            return false;
        }
    }
    return is_verify_unchanged(r, p->command->s) && !argv_equal(p->urls.words, p->previous.words);
}

static void on_answers(void *data, bool is_canceled)
{
    struct runner *r = data;
    struct runner_pages *p = &r->pages;
    char *const *urls = urls_to_judge(r);
    struct pages_verdict v;

    if (is_canceled) {
        service_command_end_probe(p->command, (struct pages_verdict){.cause = xstrdup("canceled")});
        return;
    }
    if (p->is_survey) {
        keep_survey(r);
    }
    v = pages_judge(urls, &p->answers, baseline_of_run(r));
    v.ok = v.ok || lacks_shared_test(r);
    if (v.ok && is_of_change(r) && !p->is_survey) {
        name_excused(r, urls);
    }
    if (v.ok && !p->is_survey && r->terms.checkpoint != NULL) {
        name_new_statuses(r);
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

/* After the previous files are back, this excuses each page that failed in the baseline. The
 * previous files need not serve a URL that came with the change. */
static void excuse_all_failures(struct pages *baseline)
{
    for (size_t i = 0; i < baseline->n; i++) {
        baseline->items[i].is_excused = !page_works(&baseline->items[i]);
    }
}

/* Also asks the URLs that a rollback brings back. They decide nothing, but the operator learns
 * whether they work again. */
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
    find_urls(r, s);
    if (is_of_change(r) && r->cycle.attempt.files == FILES_BACK) {
        excuse_all_failures(&p->latest);
    }
    if (p->is_survey) {
        add_to_survey(&p->answers, p->urls.words);
        add_to_survey(&p->answers, p->previous.words); /* a rollback needs their baseline */
    } else {
        p->answers = pages_choose(p->urls.words, baseline_of_run(r));
    }
    if (is_of_change(r) && runner_excuses(r).unshared_pages) {
        add_returning_pages(r, p->urls.words);
    }
    if (p->is_survey && is_of_change(r) && r->cycle.attempt.is_live_only) {
        pages_recall_hangs(&p->answers, &p->latest, uv_now(c->loop));
    }
    choose_routes(r, s);
    service_command_start_probe(c, s,
        &(struct page_probe_spec){c->loop, r->env->http, &p->answers, timeout_ms, p->is_survey,
            on_answers, r, MIN(timeout_ms, (uint64_t)ATTEMPT_HANGING_TEST_MS)},
        done);
}

void runner_deinit_pages(struct runner *r)
{
    url_list_deinit(&r->pages.urls);
    url_list_deinit(&r->pages.previous);
    pages_deinit(&r->pages.answers);
    pages_deinit(&r->pages.latest);
    pages_deinit(&r->pages.of_apply);
}
