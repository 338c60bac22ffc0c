/* Each callback only wakes `step`, which gathers the facts and does the work of the host's exit. */
#include "host_drain.h"

#include <inttypes.h>

#include "clock.h"
#include "drain_board.h"
#include "drain_file.h"
#include "due_time.h"
#include "log.h"
#include "open_connections.h"
#include "record_store.h"
#include "state_queue.h"

/* This file in the state directory says that a new host has yet to pass, also to the next agent. */
#define NEW_HOST_FILE "new-host"
#define BAR_FORMAT                                                                                 \
    "%s, although the drain has ended. If nginx has open_file_cache, add open_file_cache off to "  \
    "this location; if the URL has moved, set health"

/* A shorter wait for the health URL is not worth a line. */
constexpr uint64_t URL_NAMED_MS = 1000;
/* The helper gets so long beyond its own limit, since a master may be slow to load its files. */
constexpr uint64_t CLOSING_MARGIN_MS = 10 * 1000;

struct host_drain {
    struct host_drain_env env;
    void (*on_news)(void *data);
    void *data;

    struct host_exit exit;
    struct host_claim claim;
    struct drain_board board;
    struct health_urls urls;
    struct service_command closing;
    uv_timer_t timer;

    char *name; /* owned, as are all texts; or nullptr */
    int64_t lease;
    struct str_list proposed; /* the services for which the last plan has a drain */
    int64_t plan;
    uint64_t drain_ms; /* as in the last survey */
    bool had_files;    /* of any service, when the agent started */
    bool is_new;       /* as NEW_HOST_FILE says */
    bool has_begun;    /* each service has had its first round, or some round has come to a drain */
    bool has_file;
    bool outlasts_agent;
    const char *maintenance; /* as from host_drain_explain */
    int64_t away_ms;
    struct str_list inherited_urls; /* they are barred, but the services may not know them yet */

    char *service, *awaited_host;
    char *why_stays, *closing_gap, *return_failure;
    struct host_absence absence;
    char *absence_reason;
    bool has_news;
};

static void on_timer(uv_timer_t *timer);

void host_drain_wake(struct host_drain *d)
{
    (void)uv_timer_start(&d->timer, on_timer, 0, 0);
}

static void on_event(void *data)
{
    host_drain_wake(data);
}

static void on_url(void *data)
{
    struct host_drain *d = data;

    d->has_news = true;
    host_drain_wake(d);
}

/* Returns whether the text has changed. Both may be nullptr. */
static bool set_text(char **slot, const char *text)
{
    if (*slot == text || (*slot != nullptr && text != nullptr && strcmp(*slot, text) == 0)) {
        return false;
    }
    free(*slot);
    *slot = text != nullptr ? xstrdup(text) : nullptr;
    return true;
}

/* ---- the work ---- */

static void leave(struct host_drain *d)
{
    _cleanup_err_ struct err e = {};

    d->has_file = drain_file_create(d->env.file, &e) == 0;
    (void)set_text(&d->why_stays, e.text);
    (void)set_text(&d->closing_gap, nullptr);
    if (d->has_file) {
        log_info("drains this host");
    } else if (d->exit.phase == DRAIN_NEW) {
        log_error("this new host may get visitors before its services work: %s", e.text);
    }
}

static void bar_inherited_urls(struct host_drain *d)
{
    _cleanup_str_list_ struct str_list urls = d->inherited_urls;
    _cleanup_arena_ struct arena memory = {};

    d->inherited_urls = (struct str_list){};
    if (urls.n > 0) {
        health_urls_resume(&d->urls, d->env.list_targets(d->env.services, &memory),
            (struct texts){(char *const *)urls.items, urls.n});
    }
}

static void come_back(struct host_drain *d)
{
    bar_inherited_urls(d);
    service_command_cancel(&d->closing);
    (void)set_text(&d->return_failure, nullptr);
    if (d->has_file) {
        d->has_file = false;
        drain_file_remove(d->env.file);
        log_info("ends the drain of this host");
    }
}

static void on_closed_connections(struct service_command *c)
{
    struct host_drain *d = container_of(c, struct host_drain, closing);

    if (!c->ok && d->exit.phase == DRAIN_CLOSING) {
        (void)set_text(&d->closing_gap,
            "connections have outlasted the drain, and the reload that should close them has "
            "failed; see the log of nginx or HAProxy");
    }
    host_drain_wake(d);
}

static void close_connections(struct host_drain *d)
{
    _cleanup_str_list_ struct str_list words = {};
    _cleanup_free_ char *agent = service_command_helper("decreed-agent");
    _cleanup_free_ char *limit = xasprintf("%" PRIu64, d->claim.wait_ms);

    str_list_put(&words, agent);
    str_list_put(&words, OPEN_CONNECTIONS_WORD);
    str_list_put(&words, limit);
    const struct service *s = d->env.list_masters(d->env.services, &words);

    if (s == nullptr) {
        return;
    }
    LIST_ADD(words.items, words.n) = nullptr;
    service_command_start(&d->closing, s,
        &(struct command){
            .argv = (char **)words.items, .timeout_ms = d->claim.wait_ms + CLOSING_MARGIN_MS},
        nullptr, nullptr, nullptr, on_closed_connections);
}

static void work(struct host_drain *d, enum host_exit_work what)
{
    _cleanup_arena_ struct arena memory = {};

    switch (what) {
    case HOST_EXIT_WAIT:
    case HOST_EXIT_GO_ON:
        break;
    case HOST_EXIT_SAMPLE:
        health_urls_sample(&d->urls, d->env.list_targets(d->env.services, &memory));
        break;
    case HOST_EXIT_LEAVE:
        leave(d);
        break;
    case HOST_EXIT_PROVE:
        health_urls_prove(&d->urls);
        break;
    case HOST_EXIT_CLOSE:
        close_connections(d);
        break;
    case HOST_EXIT_RETURN:
        come_back(d);
        break;
    case HOST_EXIT_RECHECK:
        health_urls_recheck(&d->urls, d->env.list_targets(d->env.services, &memory));
        break;
    }
}

/* ---- reports ---- */

static void note_obstacle(struct host_drain *d)
{
    _cleanup_free_ char *refusal = d->board.refusal != nullptr
        ? xasprintf("the store refuses its question: %s", d->board.refusal)
        : nullptr;

    switch (d->exit.obstacle) {
    case STAYS_AS_LAST_HOST:
        (void)set_text(&d->why_stays, DRAIN_LAST_HOST_TEXT);
        break;
    case STAYS_WITHOUT_STORE:
        (void)set_text(&d->why_stays, refusal != nullptr ? refusal : "the store does not answer");
        break;
    case STAYS_BY_FORCE:
        (void)set_text(&d->why_stays, DRAIN_FORCED_TEXT);
        break;
    case STAYS_WITHOUT_FILE:
        break;
    }
    if (!d->claim.is_maintenance) {
        log_warn("does not drain this host: %s service=%s", d->why_stays, d->service);
    }
}

static void note_move(struct host_drain *d, enum drain_phase before)
{
    const struct health_bar bar = health_urls_bar(&d->urls);

    if (d->exit.phase == DRAIN_STAYING && before != DRAIN_STAYING) {
        note_obstacle(d);
    }
    if (before == DRAIN_RETURNING && d->exit.phase == DRAIN_IN && bar.is_of_last_drain) {
        d->return_failure = xasprintf(BAR_FORMAT, bar.answer);
        log_error("%s", d->return_failure);
    }
}

/* Returns the reason, which the caller frees, or nullptr if the host is in and does not wait. */
static char *explain_absence(
    const struct host_drain *d, const struct drain_survey *survey, struct host_absence *ret)
{
    const struct health_bar bar = health_urls_bar(&d->urls);

    *ret = (struct host_absence){.state = ABSENCE_OUT};
    if (d->exit.phase == DRAIN_NEW && d->has_file) {
        ret->cause = ABSENT_AS_NEW_HOST;
        return xasprintf("it is new, and %s has yet to pass",
            survey->missing != nullptr ? survey->missing : d->service);
    }
    if (d->exit.phase < DRAIN_DRAINING && bar.url != nullptr) {
        ret->cause = ABSENT_BY_HEALTH_URL;
        return xasprintf(BAR_FORMAT, bar.answer);
    }
    if (d->exit.phase >= DRAIN_DRAINING && d->maintenance != nullptr) {
        ret->cause = ABSENT_FOR_MAINTENANCE;
        return xstrdup(d->maintenance);
    }
    ret->drain_ms = (int64_t)survey->drain_ms;
    if (d->exit.phase >= DRAIN_DRAINING) {
        return xasprintf("a change of %s", d->service);
    }
    if (d->awaited_host != nullptr) {
        ret->state = ABSENCE_WAITING;
        return xasprintf("%s must serve first", d->awaited_host);
    }
    *ret = (struct host_absence){};
    return nullptr;
}

static void note_absence(struct host_drain *d, const struct drain_survey *survey)
{
    struct host_absence now = {};
    _cleanup_free_ char *reason = explain_absence(d, survey, &now);

    if (set_text(&d->absence_reason, reason)) {
        d->has_news = true;
    }
    now.reason = d->absence_reason;
    now.since_ms = now.state == d->absence.state ? d->absence.since_ms : (int64_t)clock_wall_ms();
    if (d->away_ms != 0) {
        now.since_ms = d->away_ms;
    }
    d->absence = now;
}

/* ---- the facts ---- */

static void note_survey(struct host_drain *d, const struct drain_survey *survey)
{
    /* The first files of a turn count only after its end, though they may serve already. */
    const bool has_no_files = !d->had_files && !survey->has_site_files && !survey->is_in_turn;
    const bool is_new = survey->missing != nullptr && (d->is_new || has_no_files);

    d->drain_ms = survey->drain_ms;
    d->has_begun = d->has_begun || !survey->is_starting || d->claim.exists;
    if (is_new != d->is_new) {
        d->is_new = is_new;
        state_queue_write(d->env.dir, ".", NEW_HOST_FILE, bytes_str(is_new ? "yes\n" : ""));
    }
}

static void ask_store(struct host_drain *d, struct drain_survey *survey, struct host_exit_facts *f)
{
    /* A host without the files of any pool still leaves only if the pools have another host. */
    const struct drain_notice notice = {.host = d->name,
        .lease = d->lease,
        .post = host_exit_post(&d->exit, f),
        .own_pools = survey->own_pools,
        .asked_pools = survey->own_pools.n > 0 ? survey->own_pools : survey->pools};
    struct drain_verdict verdict = {};

    f->has_answer = drain_board_show(&d->board, &notice);
    /* Maintenance also takes out a host without any pool, for which no peer matters. */
    if (notice.asked_pools.n == 0) {
        f->has_answer = true;
        return;
    }
    if (notice.post.reads && !f->has_answer) {
        return;
    }
    if (notice.post.reads) {
        verdict = drain_board_judge(&d->board, &notice, &survey->memory);
    }
    f->answer = verdict.answer;
    if (set_text(&d->awaited_host, verdict.awaited_host) && d->awaited_host != nullptr) {
        log_info("waits to drain this host until %s serves", d->awaited_host);
    }
}

static struct host_exit_facts facts_of(struct host_drain *d, struct drain_survey *survey)
{
    const struct health_bar bar = health_urls_bar(&d->urls);
    struct host_exit_facts f = {.now_ms = clock_boot_ms(),
        .drain_ms = survey->drain_ms,
        .is_active = d->has_begun && !survey->is_paused,
        .fails = survey->fails,
        .is_doubted = survey->doubted_until_ms != 0,
        .is_new = d->is_new,
        .is_in_pool = survey->own_pools.n > 0,
        .claim = d->claim,
        .has_file = d->has_file,
        .is_busy = health_urls_are_busy(&d->urls) || service_command_is_running(&d->closing),
        .awaits_url = bar.is_of_last_drain,
        .is_barred = bar.url != nullptr,
        .patience_ms = bar.timeout_ms};

    ask_store(d, survey, &f);
    return f;
}

/* ---- steps ---- */

/* Returns the time of the next step, or 0. */
static uint64_t step(struct host_drain *d)
{
    struct drain_survey survey = {};
    struct host_exit_facts f = {};

    d->env.survey(d->env.services, &d->proposed, &survey);
    note_survey(d, &survey);
    for (enum host_exit_work what = HOST_EXIT_GO_ON; what != HOST_EXIT_WAIT;) {
        const enum drain_phase before = d->exit.phase;

        f = facts_of(d, &survey);
        what = host_exit_step(&d->exit, &f);
        work(d, what);
        note_move(d, before);
        d->has_news = d->has_news || d->exit.phase != before;
    }
    note_absence(d, &survey);
    arena_deinit(&survey.memory);
    return due_time_earlier_ms(host_exit_deadline_ms(&d->exit, &f), survey.doubted_until_ms);
}

static void on_timer(uv_timer_t *timer)
{
    struct host_drain *d = timer->data;
    const uint64_t deadline_ms = step(d), now_ms = clock_boot_ms();

    if (deadline_ms != 0) {
        uv_update_time(timer->loop);
        (void)uv_timer_start(timer, on_timer, deadline_ms - MIN(deadline_ms, now_ms) + 1, 0);
    }
    if (d->has_news) {
        d->has_news = false;
        d->on_news(d->data);
    }
}

void host_drain_claim(struct host_drain *d, struct host_claim claim, const char *service)
{
    d->claim = claim;
    if (service != nullptr) {
        (void)set_text(&d->service, service);
    }
    (void)step(d);
    host_drain_wake(d);
}

void host_drain_set_host(struct host_drain *d, const char *name, int64_t lease)
{
    (void)set_text(&d->name, name);
    d->lease = lease;
    host_drain_wake(d);
}

void host_drain_expect(struct host_drain *d, int64_t plan, const struct service *proposed)
{
    if (plan != d->plan) {
        d->plan = plan;
        str_list_deinit(&d->proposed);
        d->proposed = (struct str_list){};
    }
    if (service_drains_host(proposed)) {
        str_list_put(&d->proposed, proposed->name);
    }
    host_drain_wake(d);
}

struct texts host_drain_list_barred(const struct host_drain *d, struct arena *a)
{
    return health_urls_list_barred(&d->urls, a);
}

void host_drain_resume(struct host_drain *d, struct texts barred)
{
    for (size_t i = 0; i < barred.n; i++) {
        str_list_put(&d->inherited_urls, barred.items[i]);
    }
    d->exit = host_exit_resumed();
    d->outlasts_agent = true;
    leave(d);
}

void host_drain_outlast(struct host_drain *d, bool outlasts_agent)
{
    d->outlasts_agent = outlasts_agent;
}

void host_drain_explain(struct host_drain *d, const char *reason, int64_t since_ms)
{
    if (d->maintenance != reason || d->away_ms != since_ms) {
        d->maintenance = reason;
        d->away_ms = since_ms;
        host_drain_wake(d);
    }
}

/* ---- questions ---- */

const struct host_exit *host_drain_exit(const struct host_drain *d)
{
    return &d->exit;
}

bool host_drain_has_file(const struct host_drain *d)
{
    return d->has_file;
}

const char *host_drain_why_stays(const struct host_drain *d)
{
    const bool stays = d->exit.phase == DRAIN_STAYING || d->exit.phase == DRAIN_NEW;

    return stays ? d->why_stays : nullptr;
}

const char *host_drain_return_failure(const struct host_drain *d)
{
    return d->return_failure;
}

struct drain_wait host_drain_wait(const struct host_drain *d)
{
    const bool is_slow_return =
        d->exit.phase == DRAIN_RETURNING && clock_boot_ms() >= d->exit.since_ms + URL_NAMED_MS;

    return (struct drain_wait){.host = d->awaited_host,
        .drain_ms = d->awaited_host != nullptr ? (int64_t)d->drain_ms : 0,
        .url = is_slow_return ? health_urls_bar(&d->urls).url : nullptr};
}

struct host_absence host_drain_absence(const struct host_drain *d)
{
    return d->absence;
}

void host_drain_list_gaps(const struct host_drain *d, struct arena *a, struct call_gaps *ret)
{
    if (d->exit.phase != DRAIN_OUT) {
        return;
    }
    health_urls_list_gaps(&d->urls, a, ret);
    if (d->closing_gap != nullptr && ret->reasons.n < CALL_GAPS_MAX) {
        texts_add(a, &ret->services, d->service);
        texts_add(a, &ret->reasons, d->closing_gap);
    }
}

/* ---- life ---- */

struct host_drain *host_drain_new(
    const struct host_drain_env *env, void (*on_news)(void *data), void *data)
{
    _cleanup_str_list_ struct str_list services = record_store_list_services(env->dir);
    _cleanup_strbuf_ struct strbuf unused = {};
    struct host_drain *d = xmalloc(sizeof(*d));

    *d = (struct host_drain){.env = *env,
        .on_news = on_news,
        .data = data,
        .board = {.client = env->client, .on_news = on_event, .data = d},
        .urls = {.loop = env->command.loop, .http = env->http, .on_news = on_url, .data = d},
        .closing = env->command,
        .had_files = services.n > 0,
        .is_new = state_queue_read(env->dir, ".", NEW_HOST_FILE, &unused)};
    /* The output file of a service belongs to its own commands. */
    d->closing.output_fd = -1;
    d->closing.program = nullptr;
    (void)uv_timer_init(env->command.loop, &d->timer);
    d->timer.data = d;
    drain_board_init(&d->board, env->command.loop);
    host_drain_wake(d);
    return d;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct host_drain *host_drain_free(struct host_drain *d)
{
    if (d == nullptr) {
        return nullptr;
    }
    char *const texts[] = {d->name, d->service, d->awaited_host, d->why_stays, d->closing_gap,
        d->return_failure, d->absence_reason};

    if (d->has_file && !d->outlasts_agent) {
        drain_file_remove(d->env.file);
    }
    service_command_abandon(&d->closing);
    service_command_deinit(&d->closing);
    health_urls_deinit(&d->urls);
    drain_board_close(&d->board);
    str_list_deinit(&d->proposed);
    str_list_deinit(&d->inherited_urls);
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        free(texts[i]);
    }
    uv_close((uv_handle_t *)&d->timer, on_closed);
    return nullptr;
}
