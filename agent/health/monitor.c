/* Schedules the runs of the signs, and asks the judge after each of them.
 *
 * Most late failures come soon after a change, so the intervals at rest begin short, and double. A
 * failed run is repeated quickly, to measure its outage. In a watch, a few quick samples follow
 * each outage, so even a short bake tells an accident from a habit.
 *
 * The first verdict stays while the service fails, so it causes no further write to the store.
 */
#include "monitor.h"

#include "log.h"

enum {
    FIRST_MS = 2000,
    FAILING_MS = 1000,
    WATCH_RETRY_MS = 250, /* also the outage that makes a baseline fail */
    FOLLOW_UP_MS = 500,
    FOLLOW_UPS = 5,
};

void monitor_deinit(struct monitor *m)
{
    judge_deinit(&m->judge);
    finding_clear(&m->unhealthy);
    monitor_unwatch(m);
    monitor_end_inquiry(m);
}

/* ---- an inquiry ---- */

void monitor_end_inquiry(struct monitor *m)
{
    finding_clear(&m->inquiry.failure);
    m->inquiry = (struct monitor_inquiry){};
}

void monitor_inquire(struct monitor *m)
{
    monitor_end_inquiry(m);
    m->inquiry.state = INQUIRY_ASKED;
}

static void answer_inquiry(struct monitor_inquiry *q, bool is_void, const struct monitor_result *r)
{
    if (q->state != INQUIRY_RUNNING) {
        return;
    }
    if (is_void) {
        q->state = INQUIRY_ASKED;
        return;
    }
    q->state = INQUIRY_ANSWERED;
    q->ok = r->ok && !r->found_stopped;
    q->has_bad_page = r->has_bad_page;
    if (!q->ok || q->has_bad_page) {
        finding_set(&q->failure, SERVICE_UNHEALTHY, &r->why);
    }
}

/* ---- at rest ---- */

static void schedule(struct monitor *m, const struct monitor_facts *f, uint64_t interval_ms)
{
    m->interval_ms = MIN(MAX(interval_ms, (uint64_t)FAILING_MS), f->interval_ms);
    m->due_ms = f->now_ms + m->interval_ms;
}

void monitor_hurry(struct monitor *m, const struct monitor_facts *f)
{
    schedule(m, f, FIRST_MS);
}

void monitor_doubt(struct monitor *m, const struct monitor_facts *f)
{
    if (m->due_ms > f->now_ms + FAILING_MS) {
        schedule(m, f, FAILING_MS);
    }
}

static bool verifies_at_rest(const struct monitor_facts *f)
{
    return f->has_sign[SIGN_VERIFY] && f->interval_ms != 0;
}

/* The announced check does not count here, since operators drain a host by failing it. */
void monitor_review(struct monitor *m, const struct monitor_facts *f)
{
    const struct judge_question q = {.occasion = OCCASION_REST,
        .now_ms = f->now_ms,
        .timeout_ms = f->timeout_ms,
        .heeds[SIGN_VERIFY] = verifies_at_rest(f),
        .heeds[SIGN_PAGES] = verifies_at_rest(f),
        .crashes = JUDGE_CRASHES};

    m->review_ms = judge_next_expiry_ms(&m->judge, f->now_ms);
    if (finding_is_set(&m->unhealthy)) {
        if (!judge_finds_failure(&m->judge, &q, NULL)) {
            log_info("the service works again service=%s", f->service);
            finding_clear(&m->unhealthy);
        }
    } else if (f->is_at_rest && judge_finds_failure(&m->judge, &q, &m->unhealthy)) {
        _cleanup_free_ char *sentence = reason_sentence(&m->unhealthy.reason, NULL);

        log_warn("the service fails with files that it has accepted; they stay as they are: %s "
                 "service=%s",
            sentence, f->service);
    }
}

void monitor_forgive(struct monitor *m)
{
    judge_forgive(&m->judge);
    m->review_ms = 1;
}

static bool is_undecided(const struct sign *s, const struct monitor_facts *f)
{
    return (s->outage.n_runs > 0 || sign_flaps(s)) && !sign_has_lasted(s, f->timeout_ms);
}

static void schedule_after_verify(struct monitor *m, const struct monitor_facts *f)
{
    const struct sign *signs = m->judge.signs;
    const bool is_urgent =
        is_undecided(&signs[SIGN_VERIFY], f) || is_undecided(&signs[SIGN_PAGES], f);

    schedule(m, f, is_urgent ? FAILING_MS : 2 * m->interval_ms);
}

/* ---- the watch ---- */

static bool counts(const struct monitor *m, enum sign_id id)
{
    return m->watch.crashes_max > 0 && m->watch.signs[id].baseline == BASELINE_PASSES;
}

static bool needs_runs(const struct monitor *m, enum sign_id id)
{
    return counts(m, id) || m->watch.signs[id].baseline == BASELINE_UNKNOWN;
}

/* Only the sign that has just run is heeded, since a change may have left an outage behind. */
static void judge_watched(struct monitor *m, const struct monitor_facts *f, enum sign_id id)
{
    struct judge_question q = {.occasion = m->watch.is_untouched ? OCCASION_CHANGE : OCCASION_APPLY,
        .now_ms = f->now_ms,
        .timeout_ms = f->timeout_ms,
        .crashes = m->watch.crashes == BASELINE_PASSES ? m->watch.crashes_max : 0};

    if (id != SIGNS) {
        q.heeds[id] = true;
    }
    if (!finding_is_set(&m->watch.failure)) {
        (void)judge_finds_failure(&m->judge, &q, &m->watch.failure);
    }
}

static void ask_at(struct sign_watch *w, uint64_t due_ms)
{
    w->is_asked = true;
    w->due_ms = due_ms;
}

/* A wrong baseline hides all later failures of a sign, so a quick failure is repeated. */
static void find_baseline(struct sign_watch *w, const struct sign *s, uint64_t now_ms)
{
    if (sign_flaps(s) || sign_has_lasted(s, WATCH_RETRY_MS)) {
        *w = (struct sign_watch){.baseline = BASELINE_FAILS};
    } else if (s->outage.n_runs == 0) {
        *w = (struct sign_watch){.baseline = BASELINE_PASSES};
    } else {
        ask_at(w, now_ms + WATCH_RETRY_MS);
    }
}

static void follow_up(struct sign_watch *w, bool ok, uint64_t now_ms)
{
    w->is_doubted = !ok;
    if (!ok) {
        w->n_wanted = FOLLOW_UPS;
        ask_at(w, now_ms + WATCH_RETRY_MS);
    } else if (w->n_wanted > 0 && w->n_allowed > 0) {
        w->n_wanted--;
        w->n_allowed--;
        ask_at(w, now_ms + FOLLOW_UP_MS);
    }
}

void monitor_watch(struct monitor *m, uint64_t now_ms, enum baseline verify, enum baseline instance)
{
    const struct judge_question crashes = {.now_ms = now_ms, .crashes = JUDGE_CRASHES};

    monitor_unwatch(m);
    m->watch.signs[SIGN_VERIFY].baseline = m->watch.crashes = verify;
    m->watch.signs[SIGN_INSTANCE].baseline = instance;
    if (verify == BASELINE_UNKNOWN) {
        m->watch.crashes =
            judge_finds_failure(&m->judge, &crashes, NULL) ? BASELINE_FAILS : BASELINE_PASSES;
    }
    if (instance == BASELINE_UNKNOWN) { /* it has not run since the last change or apply */
        m->judge.signs[SIGN_INSTANCE] = (struct sign){0};
    }
}

/* Earlier failures are older than the version, or come from a moment in which the host had only a
 * part of it. */
void monitor_judge(struct monitor *m, const struct monitor_facts *f, unsigned crashes_max)
{
    if (m->watch.crashes_max > 0) {
        return;
    }
    m->watch.crashes_max = crashes_max;
    for (enum sign_id id = 0; id < SIGNS; id++) {
        if (counts(m, id)) {
            m->judge.signs[id] = (struct sign){.has_passed = true};
        }
    }
    judge_watched(m, f, SIGNS);
}

void monitor_ask(struct monitor *m)
{
    for (enum sign_id id = 0; id < SIGNS; id++) {
        if (needs_runs(m, id)) {
            m->watch.signs[id].is_asked = true;
            m->watch.signs[id].n_allowed = SIGN_SAMPLES;
        }
    }
}

void monitor_unwatch(struct monitor *m)
{
    finding_clear(&m->watch.failure);
    m->watch = (struct monitor_watch){0};
    m->run.is_asked = false;
}

static enum health_state state_of_sign(
    const struct monitor *m, const struct monitor_facts *f, enum sign_id id)
{
    const struct sign_watch *w = &m->watch.signs[id];

    if (!f->has_sign[id]) {
        return HEALTH_WELL;
    }
    if (w->is_doubted) {
        return HEALTH_FAILING;
    }
    /* A hanging reload must not hold a plan up. */
    if (w->baseline == BASELINE_UNKNOWN && f->is_changing) {
        return HEALTH_WELL;
    }
    return w->is_asked || (m->run.is_asked && m->run.sign == id) ? HEALTH_PENDING : HEALTH_WELL;
}

enum health_state monitor_state(const struct monitor *m, const struct monitor_facts *f)
{
    if (finding_is_set(&m->watch.failure)) {
        return HEALTH_FAILED;
    }
    return MAX(state_of_sign(m, f, SIGN_VERIFY), state_of_sign(m, f, SIGN_INSTANCE));
}

bool monitor_was_broken(const struct monitor *m)
{
    return m->watch.signs[SIGN_VERIFY].baseline == BASELINE_FAILS ||
        m->watch.crashes == BASELINE_FAILS;
}

/* ---- runs ---- */

/* Many a verify cannot run twice at once. Returns UINT64_MAX for never. */
static uint64_t next_run_ms(const struct monitor *m, const struct monitor_facts *f, enum sign_id id)
{
    if (m->run.is_running || f->is_changing || !f->has_sign[id]) {
        return UINT64_MAX;
    }
    if (id == SIGN_VERIFY && m->inquiry.state == INQUIRY_ASKED) {
        return 1;
    }
    if (m->watch.signs[id].is_asked) {
        return MAX(m->watch.signs[id].due_ms, UINT64_C(1));
    }
    if (id != SIGN_VERIFY || !f->is_at_rest || !verifies_at_rest(f)) {
        return UINT64_MAX;
    }
    return m->due_ms != 0 ? m->due_ms : UINT64_MAX;
}

uint64_t monitor_deadline_ms(const struct monitor *m, const struct monitor_facts *f)
{
    uint64_t ms = MIN(next_run_ms(m, f, SIGN_VERIFY), next_run_ms(m, f, SIGN_INSTANCE));

    if (m->review_ms != 0) {
        ms = MIN(ms, m->review_ms);
    }
    return ms != UINT64_MAX ? ms : 0;
}

bool monitor_begin_run(struct monitor *m, const struct monitor_facts *f)
{
    const bool is_verify = next_run_ms(m, f, SIGN_VERIFY) <= next_run_ms(m, f, SIGN_INSTANCE);
    const enum sign_id id = is_verify ? SIGN_VERIFY : SIGN_INSTANCE;
    struct sign_watch *w = &m->watch.signs[id];

    if (m->review_ms != 0 && m->review_ms <= f->now_ms) {
        monitor_review(m, f);
    }
    if (next_run_ms(m, f, id) > f->now_ms) {
        return false;
    }
    m->run = (struct monitor_run){
        .is_running = true, .is_asked = w->is_asked, .sign = id, .began_ms = f->now_ms};
    if (is_verify && m->inquiry.state == INQUIRY_ASKED) {
        m->inquiry.state = INQUIRY_RUNNING;
    }
    w->is_asked = false;
    w->due_ms = f->now_ms; /* so the other sign goes next */
    return true;
}

void monitor_void_run(struct monitor *m)
{
    m->run.is_void = m->run.is_running;
    if (m->run.is_asked) {
        m->watch.signs[m->run.sign].is_asked = true;
    }
}

void monitor_end_run(
    struct monitor *m, const struct monitor_facts *f, const struct monitor_result *r)
{
    const struct monitor_run run = m->run;
    struct sign_watch *w = &m->watch.signs[run.sign];
    /* At rest an operator may have stopped the unit. In an apply the version may have. */
    const bool must_run = needs_runs(m, run.sign) && !m->watch.is_untouched;
    const bool ok = r->ok && !(r->found_stopped && must_run);

    decree_assert(run.is_running);
    m->run = (struct monitor_run){0};
    answer_inquiry(&m->inquiry, run.is_void, r);
    if (run.is_void) {
        return;
    }
    if (r->found_stopped && w->baseline == BASELINE_UNKNOWN) {
        *w = (struct sign_watch){.baseline = BASELINE_FAILS};
        return;
    }
    judge_take_run(
        &m->judge, run.sign, (struct sign_run){ok, r->has_hung, run.began_ms, f->now_ms}, &r->why);
    if (run.sign == SIGN_VERIFY && w->baseline != BASELINE_PASSES) { /* it has asked all pages */
        judge_take_run(&m->judge, SIGN_PAGES,
            (struct sign_run){!r->has_bad_page, r->has_hung, run.began_ms, f->now_ms}, &r->why);
    }
    if (w->baseline == BASELINE_UNKNOWN) {
        find_baseline(w, &m->judge.signs[run.sign], f->now_ms);
    } else if (counts(m, run.sign)) {
        follow_up(w, ok, f->now_ms);
        judge_watched(m, f, run.sign);
    }
    if (run.sign == SIGN_VERIFY) {
        schedule_after_verify(m, f);
        monitor_review(m, f);
    }
}

void monitor_expect_reload(struct monitor *m, bool is_live_only)
{
    monitor_void_run(m);
    sign_expect_gap(&m->judge.signs[SIGN_VERIFY]);
    sign_expect_gap(&m->judge.signs[SIGN_INSTANCE]);
    if (!is_live_only) {
        sign_expect_gap(&m->judge.signs[SIGN_PAGES]);
        judge_forgive(&m->judge);
    }
}

void monitor_take_baseline(struct monitor *m, enum sign_id id, bool has_hung, uint64_t now_ms)
{
    sign_note_hang(&m->judge.signs[id], has_hung, now_ms);
}

/* Live keys may change all the time, so the success of their change answers a question too. It
 * does not replace the samples after an outage, since a change tries until it succeeds. */
void monitor_take_run_of_change(
    struct monitor *m, enum sign_id id, struct sign_run run, const struct reason *why)
{
    struct sign_watch *w = &m->watch.signs[id];

    judge_take_run(&m->judge, id, run, why);
    if (!counts(m, id)) {
        return;
    }
    if (run.ok) {
        w->is_asked = w->n_wanted > 0 && w->n_allowed > 0;
        w->n_allowed -= w->is_asked;
        w->is_asked |= id == SIGN_VERIFY && m->watch.awaits_dependent;
        w->is_doubted = false;
    } else if (sign_has_lasted(&m->judge.signs[id], FAILING_MS)) {
        w->is_asked = w->is_doubted = true;
    }
}

void monitor_take_crash(struct monitor *m, const struct monitor_facts *f, const char *unit)
{
    judge_take_crash(&m->judge, unit, f->now_ms);
    judge_watched(m, f, SIGNS);
    monitor_doubt(m, f);
    monitor_review(m, f);
}

bool monitor_was_well(const struct monitor *m)
{
    return m->watch.signs[SIGN_VERIFY].baseline == BASELINE_PASSES && !monitor_was_broken(m);
}
