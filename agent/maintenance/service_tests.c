/* The monitor of each service runs its verify (monitor_inquire), so no verify runs twice at once.
 */
#include "service_tests.h"

#include "clock.h"
#include "service_drains.h"

constexpr size_t RUNNING_MAX = 16; /* a host may have a thousand services */
constexpr uint64_t ROUND_PAUSE_MS = 500;

static bool counts(const struct service_entry *e)
{
    return !e->is_leaving && !e->is_retiring && !runner_is_off(e->runner);
}

static struct monitor_inquiry *inquiry_of(const struct service_entry *e)
{
    return &runner_monitor(e->runner)->inquiry;
}

static bool has_verify(const struct service_entry *e)
{
    return runner_monitor_facts(e->runner).has_sign[SIGN_VERIFY];
}

static bool is_tested(const struct service_entry *e)
{
    return !has_verify(e) || inquiry_of(e)->state == INQUIRY_ANSWERED;
}

/* Starts the missing runs. Returns whether all services have their results. */
static bool inquire(const struct service_set *set)
{
    size_t n_open = 0;

    service_set_for_each (e, set) {
        if (!counts(e) || is_tested(e)) {
            continue;
        }
        if (n_open++ < RUNNING_MAX && inquiry_of(e)->state == INQUIRY_NONE) {
            monitor_inquire(runner_monitor(e->runner));
            runner_wake_monitor(e->runner);
        }
    }
    return n_open == 0;
}

static void forget_results(const struct service_set *set)
{
    service_set_for_each (e, set) {
        monitor_end_inquiry(runner_monitor(e->runner));
    }
}

static enum fitness fitness_of(const struct service_entry *e)
{
    const struct monitor_inquiry *inquiry = inquiry_of(e);

    if (!has_verify(e)) {
        return service_drains_is_down(e->runner) ? FITNESS_FAILS : FITNESS_WORKS;
    }
    if (!inquiry->ok || finding_is_set(&runner_monitor(e->runner)->unhealthy)) {
        return inquiry->ok && inquiry->has_bad_page ? FITNESS_PARTLY : FITNESS_FAILS;
    }
    return inquiry->has_bad_page ? FITNESS_PARTLY : FITNESS_WORKS;
}

/* Returns whether the service has refused the files of the store, or cannot make them. */
static bool is_stuck(const struct service_entry *e)
{
    const struct finding *gate = service_set_awaits_version(e);

    if (gate != nullptr) {
        return gate->state != SERVICE_QUEUED;
    }
    return service_state_coarse(runner_status(e->runner).state) == HOST_REFUSED;
}

void service_tests_reset(struct service_tests *t)
{
    forget_results(t->set);
    free(t->detail);
    *t = (struct service_tests){.set = t->set, .verdict = COMEBACK_WAITS};
}

void service_tests_deinit(struct service_tests *t)
{
    free(TAKE_PTR(t->detail));
}

/* ---- before the maintenance ---- */

bool service_tests_survey(struct service_tests *t, struct arena *a, struct service_baseline *ret)
{
    if (!inquire(t->set)) {
        return false;
    }
    *ret = (struct service_baseline){};
    service_set_for_each (e, t->set) {
        const enum fitness fitness = counts(e) ? fitness_of(e) : FITNESS_WORKS;

        if (fitness != FITNESS_WORKS) {
            texts_add(a, fitness == FITNESS_FAILS ? &ret->failing : &ret->partly_failing, e->name);
        }
        if (is_stuck(e) || feed_is_ahead(e->feed) || feed_revision(e->feed) == 0) {
            texts_add(a, &ret->behind, e->name);
        }
    }
    return true;
}

/* ---- afterwards ---- */

static bool lacks_version(const struct service_entry *e)
{
    const struct service_line line = runner_status(e->runner);

    if (feed_is_withheld(e->feed) || is_stuck(e) || service_set_awaits_version(e) != nullptr) {
        return true;
    }
    if (line.is_stale || line.is_redefined || line.state == SERVICE_PAUSED) {
        return true;
    }
    return e->feed->is_dirty || service_state_has(line.state, TRAIT_PENDING);
}

static struct comeback_facts facts_of(const struct service_tests *t, const struct service_entry *e,
    const struct service_baseline *baseline)
{
    /* A paused host takes no version. */
    const bool needs_version = !e->feed->feeds->is_paused && !texts_have(baseline->behind, e->name);
    const uint64_t failed_ms = t->failing_since_ms != 0 ? clock_boot_ms() - t->failing_since_ms : 0;
    struct comeback_facts f = {.before = FITNESS_WORKS,
        .lacks_version = needs_version && lacks_version(e),
        .has_failed_version = is_stuck(e),
        .is_tested = is_tested(e),
        .now = fitness_of(e),
        .is_overdue = failed_ms > 0 && failed_ms >= runner_monitor_facts(e->runner).timeout_ms};

    if (texts_have(baseline->failing, e->name)) {
        f.before = FITNESS_FAILS;
    } else if (texts_have(baseline->partly_failing, e->name)) {
        f.before = FITNESS_PARTLY;
    }
    return f;
}

/* Returns why the service does not pass, which the caller frees. */
static char *explain(const struct service_entry *e, const struct comeback_facts *f)
{
    const struct service_line line = runner_status(e->runner);
    const struct finding *failure = &inquiry_of(e)->failure;
    const bool has_failed_verify = !f->lacks_version && finding_is_set(failure);

    if (f->lacks_version && !f->has_failed_version) {
        return xasprintf("waits until %s has the current version", e->name);
    }
    if (!f->lacks_version && !f->is_tested) {
        return xasprintf("waits for the verify of %s", e->name);
    }
    _cleanup_free_ char *why =
        reason_sentence(has_failed_verify ? &failure->reason : &line.reason, nullptr);
    _cleanup_strbuf_ struct strbuf masked = {};

    service_set_mask(e->set, bytes_str(why), &masked);
    return xasprintf("%s %s: %s", e->name,
        f->lacks_version ? "cannot take the current version" : "does not work",
        strbuf_cstr(&masked));
}

static void set_verdict(struct service_tests *t, enum comeback verdict, char *detail_consume)
{
    free(t->detail);
    t->detail = detail_consume;
    t->verdict = verdict;
}

/* The result of a verify counts only if it has run with the current files of all services. */
static bool awaits_version(struct service_tests *t, const struct service_baseline *baseline)
{
    const struct feeds *feeds = t->set->runners.feeds;
    const struct service_entry *worst = nullptr;

    if (!feeds->is_paused && (!feeds->is_online || site_follower_is_unread(feeds->site))) {
        set_verdict(
            t, COMEBACK_WAITS, xstrdup("waits for the store, which may have a new version"));
        return true;
    }
    service_set_for_each (e, t->set) {
        const struct comeback_facts f = facts_of(t, e, baseline);
        const bool is_new = runner_status(e->runner).state == SERVICE_WAITING;
        const bool waits = f.lacks_version && maintenance_rules_judge(&f) != COMEBACK_PASSES;

        /* A service with a condition is off until its first round. */
        if (waits && (counts(e) || is_new) && (worst == nullptr || f.has_failed_version)) {
            worst = e;
        }
    }
    if (worst == nullptr) {
        return false;
    }
    const struct comeback_facts f = facts_of(t, worst, baseline);

    set_verdict(t, maintenance_rules_judge(&f), explain(worst, &f));
    return true;
}

static void end_round(struct service_tests *t, const struct service_baseline *baseline)
{
    set_verdict(t, COMEBACK_PASSES, nullptr);
    service_set_for_each (e, t->set) {
        const struct comeback_facts f = facts_of(t, e, baseline);
        const enum comeback verdict = counts(e) ? maintenance_rules_judge(&f) : COMEBACK_PASSES;

        if (verdict > t->verdict) {
            set_verdict(t, verdict, explain(e, &f));
        }
    }
    forget_results(t->set);
    t->next_round_ms = clock_boot_ms() + ROUND_PAUSE_MS;
    if (t->failing_since_ms == 0) {
        t->failing_since_ms = clock_boot_ms();
    }
}

void service_tests_judge(struct service_tests *t, const struct service_baseline *baseline)
{
    if (t->verdict == COMEBACK_PASSES || clock_boot_ms() < t->next_round_ms) {
        return;
    }
    if (awaits_version(t, baseline)) {
        forget_results(t->set);
        t->failing_since_ms = 0;
        return;
    }
    if (inquire(t->set)) {
        end_round(t, baseline);
    } else if (t->failing_since_ms == 0) {
        set_verdict(t, COMEBACK_WAITS, nullptr);
    }
}
