/* Does the work that the ledger asks for. An exit is named by the key of its instance. The claims
 * of the whole host go on to host_drain.c. */
#include "drains.h"

#include "clock.h"
#include "farewell.h"
#include "list.h"
#include "log.h"

struct drains {
    struct announcer *announcer;
    void (*on_news)(void *data);
    void *data;

    struct drain_ledger ledger;
    struct host_drain *host; /* owned; NULL without a drain's file */
    struct list leaving;     /* owned */
    uv_timer_t timer;
    bool is_stopping;
    struct drain_gap gap;
    struct arena gap_memory;
};

struct leaving {
    struct list link;
    struct drains *drains;
    char *key; /* owned */
    struct farewell *farewell;
};

static void step(struct drains *d);

static void settle(struct drains *d, const char *name, const char *why_stays)
{
    if (why_stays != NULL) {
        log_warn("does not drain %s: %s", name, why_stays);
    } else {
        log_info("drains %s", name);
    }
    drain_ledger_settle(&d->ledger, name,
        (struct drain_exit){.state = why_stays != NULL ? EXIT_STAYS : EXIT_OUT,
            .left_ms = clock_boot_ms(),
            .why_stays = (char *)why_stays});
}

/* ---- the whole host ---- */

static void tell_host(const struct drains *d)
{
    const char *service = nullptr;
    const struct host_claim claim = drain_ledger_host_claim(&d->ledger, &service);

    host_drain_claim(d->host, claim, service);
}

/* The instances of a host leave together with it. */
static void follow_host(struct drains *d)
{
    const bool has_file = host_drain_has_file(d->host);

    if (has_file != announcer_suspends_checks(d->announcer)) {
        announcer_suspend_checks(d->announcer, has_file);
    }
    if (host_drain_exit(d->host)->phase < DRAIN_DRAINING || !has_file) {
        return;
    }
    for (size_t i = 0; i < d->ledger.n_claims; i++) {
        struct drain_claim *claim = &d->ledger.claims[i];

        if (claim->lacks_exits) {
            claim->lacks_exits = false;
            announcer_list_keys(d->announcer, nullptr, &claim->exits);
        }
    }
}

static void on_host_news(void *data)
{
    struct drains *d = data;

    step(d);
    d->on_news(d->data);
}

/* ---- instances ---- */

static void leaving_free(struct leaving *x)
{
    list_del(&x->link);
    (void)farewell_free(x->farewell);
    free(x->key);
    free(x);
}

static void on_farewell(void *data, const char *why_stays)
{
    struct leaving *x = data;
    struct drains *d = x->drains;

    if (why_stays != NULL) {
        announcer_release(d->announcer, x->key, ANNOUNCER_KEEPS_RESULT);
    }
    settle(d, x->key, why_stays);
    leaving_free(x);
    step(d);
    d->on_news(d->data);
}

static void take_instance_out(struct drains *d, const char *key)
{
    struct leaving *x;

    if (!announcer_withhold(d->announcer, key)) {
        drain_ledger_settle(&d->ledger, key, (struct drain_exit){.state = EXIT_IDLE});
        return;
    }
    x = xmalloc(sizeof(*x));
    *x = (struct leaving){.drains = d, .key = xstrdup(key)};
    x->farewell = farewell_new(d->announcer, key, on_farewell, x);
    list_add_tail(&d->leaving, &x->link);
}

static void bring_instance_back(struct drains *d, const char *key)
{
    list_for_each_safe (it, &d->leaving) {
        struct leaving *x = list_entry(it, struct leaving, link);

        if (strcmp(x->key, key) == 0) {
            leaving_free(x);
        }
    }
    announcer_release(d->announcer, key, ANNOUNCER_CHECKS_ANEW);
}

/* ---- steps ---- */

static void on_timer(uv_timer_t *timer)
{
    struct drains *d = timer->data;

    step(d);
    d->on_news(d->data);
}

static void step(struct drains *d)
{
    const uint64_t now_ms = clock_boot_ms();
    uint64_t deadline_ms;

    if (d->host != nullptr) {
        follow_host(d);
    }
    for (char *name; (name = drain_ledger_next_to_return(&d->ledger)) != NULL; free(name)) {
        bring_instance_back(d, name);
    }
    for (char *name; (name = drain_ledger_next_to_leave(&d->ledger)) != NULL; free(name)) {
        take_instance_out(d, name);
    }
    /* A running timer may be due, and its news must not get lost. */
    deadline_ms = drain_ledger_deadline_ms(&d->ledger, now_ms);
    if (deadline_ms == 0) {
        return;
    }
    uv_update_time(d->timer.loop);
    if (!uv_is_active((uv_handle_t *)&d->timer) ||
        deadline_ms - now_ms < uv_timer_get_due_in(&d->timer)) {
        (void)uv_timer_start(&d->timer, on_timer, deadline_ms - now_ms + 1, 0);
    }
}

void drains_claim(struct drains *d, const struct drain_wish *wish)
{
    struct drain_claim claim = {.is_of_turn = wish->who.is_of_turn, .wait_ms = wish->wait_ms};

    if (d == NULL || d->is_stopping || drain_ledger_find(&d->ledger, wish->who) != NULL) {
        return;
    }
    claim.service = xstrdup(wish->who.service);
    if (wish->takes_host && d->host != nullptr) {
        claim.host = (struct host_claim){
            true, wish->is_forced, wish->may_restart, wish->wait_ms, wish->is_maintenance};
        claim.lacks_exits = !wish->is_forced;
    } else if (wish->instance != NULL) {
        announcer_list_keys(d->announcer, wish->instance, &claim.exits);
    }
    drain_ledger_claim(&d->ledger, claim);
    if (claim.host.exists) {
        tell_host(d);
    }
    step(d);
}

/* Its instances have left the catalog already. */
void drains_resume(struct drains *d, struct drain_claimant who, struct texts barred_urls)
{
    host_drain_resume(d->host, barred_urls);
    drain_ledger_claim(&d->ledger,
        (struct drain_claim){
            .service = xstrdup(who.service), .host = {.exists = true, .is_maintenance = true}});
    tell_host(d);
    step(d);
}

static bool waits_for_host(const struct drains *d, struct drain_claimant who)
{
    return drain_ledger_takes_host(&d->ledger, who) &&
        !host_exit_is_ready(host_drain_exit(d->host));
}

bool drains_wait(const struct drains *d, struct drain_claimant who)
{
    if (d == nullptr || d->is_stopping) {
        return false;
    }
    return waits_for_host(d, who) || drain_ledger_waits(&d->ledger, who, clock_boot_ms());
}

/* Nobody knows when a host may leave, so until then its whole drain is left. */
static uint64_t host_left_ms(const struct drains *d, uint64_t now_ms)
{
    const char *service = nullptr;
    const struct host_claim claim = drain_ledger_host_claim(&d->ledger, &service);

    if (!claim.exists || host_exit_is_ready(host_drain_exit(d->host))) {
        return 0;
    }
    const struct host_exit *x = host_drain_exit(d->host);
    const uint64_t end_ms = x->left_ms + claim.wait_ms;

    return x->phase == DRAIN_DRAINING && now_ms < end_ms ? end_ms - now_ms : claim.wait_ms;
}

uint64_t drains_left_ms(const struct drains *d)
{
    const uint64_t now_ms = clock_boot_ms();

    if (d == nullptr || d->is_stopping) {
        return 0;
    }
    return MAX(drain_ledger_left_ms(&d->ledger, now_ms), host_left_ms(d, now_ms));
}

bool drains_end(struct drains *d, struct drain_claimant who)
{
    if (d == nullptr || drain_ledger_find(&d->ledger, who) == nullptr) {
        return false;
    }
    const bool takes_host = drain_ledger_takes_host(&d->ledger, who);

    drain_ledger_end(&d->ledger, who);
    if (takes_host) {
        tell_host(d);
    }
    step(d);
    return takes_host && drains_are_returning(d);
}

bool drains_are_returning(const struct drains *d)
{
    return !d->is_stopping && host_drain_exit(d->host)->phase == DRAIN_RETURNING;
}

const char *drains_why_skipped(const struct drains *d, struct drain_claimant who)
{
    const struct drain_claim *claim = d != NULL ? drain_ledger_find(&d->ledger, who) : NULL;

    if (claim == nullptr) {
        return nullptr;
    }
    if (claim->host.exists && host_drain_why_stays(d->host) != nullptr) {
        return host_drain_why_stays(d->host);
    }
    return drain_ledger_why_skipped(&d->ledger, claim);
}

const char *drains_why_instance_stays(const struct drains *d, const struct announce_spec *spec)
{
    _cleanup_str_list_ struct str_list keys = {};

    announcer_list_keys(d->announcer, spec, &keys);
    return drain_ledger_why_skipped(&d->ledger, &(struct drain_claim){.exits = keys});
}

void drains_note_gap(struct drains *d, struct drain_claimant who, int64_t revision)
{
    const struct host_drain *host = drains_claimed_host(d, who);
    struct call_gaps gaps = {};

    if (host == nullptr) {
        return;
    }
    arena_deinit(&d->gap_memory);
    d->gap = (struct drain_gap){};
    if (host_drain_why_stays(host) != nullptr) {
        _cleanup_free_ char *reason = xasprintf(DRAIN_SKIPPED_FORMAT, host_drain_why_stays(host));

        texts_add(&d->gap_memory, &gaps.services, drain_ledger_find(&d->ledger, who)->service);
        texts_add(&d->gap_memory, &gaps.reasons, reason);
    }
    host_drain_list_gaps(host, &d->gap_memory, &gaps);
    if (gaps.reasons.n > 0) {
        d->gap = (struct drain_gap){gaps.services.items[0], gaps.reasons.items[0], revision};
    }
}

struct drain_gap drains_gap(const struct drains *d)
{
    return d != nullptr ? d->gap : (struct drain_gap){};
}

struct host_absence drains_absence(const struct drains *d)
{
    return drains_host(d) != nullptr ? host_drain_absence(d->host) : (struct host_absence){};
}

struct host_drain *drains_host(const struct drains *d)
{
    return d != nullptr ? d->host : nullptr;
}

struct host_drain *drains_claimed_host(const struct drains *d, struct drain_claimant who)
{
    return d != nullptr && drain_ledger_takes_host(&d->ledger, who) ? d->host : nullptr;
}

void drains_stop(struct drains *d)
{
    if (d != NULL) {
        d->is_stopping = true;
        (void)uv_timer_start(&d->timer, on_timer, 0, 0);
    }
}

/* ---- life ---- */

struct drains *drains_new(struct announcer *announcer, const struct host_drain_env *host,
    void (*on_news)(void *data), void *data)
{
    struct drains *d = xmalloc(sizeof(*d));

    *d = (struct drains){.announcer = announcer, .on_news = on_news, .data = data};
    if (host->file != nullptr) {
        d->host = host_drain_new(host, on_host_news, d);
    }
    list_init(&d->leaving);
    (void)uv_timer_init(announcer_loop(announcer), &d->timer);
    d->timer.data = d;
    return d;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct drains *drains_free(struct drains *d)
{
    if (d == NULL) {
        return NULL;
    }
    list_for_each_safe (it, &d->leaving) {
        leaving_free(list_entry(it, struct leaving, link));
    }
    d->host = host_drain_free(d->host);
    drain_ledger_deinit(&d->ledger);
    arena_deinit(&d->gap_memory);
    uv_close((uv_handle_t *)&d->timer, on_closed);
    return NULL;
}
