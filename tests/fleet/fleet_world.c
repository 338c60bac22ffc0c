/* A seed chooses the fleet and the kinds of its troubles, and then a row of events. After a long
 * calm, and at the end, progress and truth are judged. At the end the operator corrects all
 * mistakes. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "fleet.h"

enum { EVENTS = 30, CALM_MS = 15 * 60 * 1000, STEPS_MAX = 2000 * 1000 };

enum happening {
    HAPPENS_PUT,
    HAPPENS_BACKEND,
    HAPPENS_MISTAKE,
    HAPPENS_PUT_AGAIN,
    HAPPENS_CORRECT,
    HAPPENS_TEMPLATE,
    HAPPENS_START,
    HAPPENS_VANISH,
    HAPPENS_RESTART_AGENT,
    HAPPENS_FREEZE,
    HAPPENS_BREAK,
    HAPPENS_MEND,
    HAPPENS_COMPACT,
    HAPPENS_ORDER,
    HAPPENS_CALM,
    HAPPENS_APPLY,
    HAPPENS_END
};

struct totals totals;

void trace(const struct world *w, const char *fmt, ...)
{
    va_list ap;

    if (w->is_traced) {
        va_start(ap, fmt);
        (void)printf("%8" PRIu64 " ms, rev %3" PRId64 ": ", w->now_ms, w->revision);
        (void)vprintf(fmt, ap);
        (void)putchar('\n');
        va_end(ap);
    }
}

void violate(struct world *w, const char *fmt, ...)
{
    va_list ap;

    if (!w->has_failed) {
        va_start(ap, fmt);
        (void)printf("seed %" PRIu64 " with %u hosts FAILED: ", w->seed, w->n_hosts);
        (void)vprintf(fmt, ap);
        (void)putchar('\n');
        va_end(ap);
    }
    w->has_failed = true;
}

static unsigned below(struct world *w, unsigned n)
{
    return (unsigned)chance_below(&w->chance, n);
}

/* ---- time ---- */

static enum alarm next_alarm(const struct host *h)
{
    enum alarm first = 0;

    for (enum alarm a = 1; a < ALARMS; a++) {
        first = h->alarms_ms[a] < h->alarms_ms[first] ? a : first;
    }
    return first;
}

static uint64_t next_ms(const struct host *h)
{
    return MIN(MAX(h->alarms_ms[next_alarm(h)], h->frozen_until_ms), h->lease_end_ms);
}

static void pass(struct world *w, uint64_t ms)
{
    uint64_t end_ms = w->now_ms + ms;

    for (unsigned n = 0; !w->has_failed; n++) {
        struct host *first = w->hosts;
        uint64_t first_ms = NEVER;

        for (struct host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
            uint64_t ms_of_host = next_ms(h);

            first = ms_of_host < first_ms ? h : first;
            first_ms = MIN(first_ms, ms_of_host);
        }
        w->now_ms = MAX(w->now_ms, MIN(first_ms, end_ms));
        if (w->now_ms == end_ms) {
            return;
        }
        if (n == STEPS_MAX) {
            violate(w, "progress: the hosts never come to rest");
        } else if (first->lease_end_ms == w->now_ms) {
            first->lease_end_ms = NEVER;
            store_drop_keys(w, first);
            turns_wake(w, first);
        } else {
            host_step(w, first, next_alarm(first));
        }
    }
}

static void judge_truth(struct world *w, struct host *h, const struct files *right)
{
    struct machine *m = &h->machine;
    enum service_state state = cycle_finding(&h->cycle)->state;
    bool serves = machine_serves(w, m);

    totals.unhealthy += state == SERVICE_UNHEALTHY;
    if (h->cycle.state == CYCLE_ATTEMPTING) {
        return; /* a retry */
    }
    if (state == SERVICE_OK &&
        (!files_equal(&m->live, right) || (serves && !files_equal(&m->running, right)))) {
        violate(w, "truth: h%u says ok with other files", h->number);
    }
    if (state == SERVICE_OK && !serves && w->service.has_verify) {
        violate(w, "truth: h%u says ok, and its service fails", h->number);
    }
    if (state == SERVICE_UNHEALTHY && serves) {
        violate(w, "truth: h%u says unhealthy, and its service works", h->number);
    }
    if (service_state_has(state, TRAIT_REFUSAL) && m->refused.template != 0 &&
        files_equal(&m->live, &m->refused)) {
        violate(w, "truth: h%u still has the files that it has refused", h->number);
    }
}

static void judge_progress(struct world *w, bool allows_holds)
{
    pass(w, CALM_MS);
    for (struct host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        _cleanup_inputs_ struct inputs *newest = store_inputs(w, h, w->revision);
        struct files right = host_render(h, newest);
        struct machine *m = &h->machine;
        bool is_held = allows_holds && rollout_turn_exists(&w->groups[h->group].record.hold);

        if (!h->is_running) {
            continue;
        }
        judge_truth(w, h, &right);
        if (!machine_serves(w, m) || m->has_defect) {
            continue;
        }
        if (h->has_kept_templates &&
            memcmp(right.values + SHARED_KEYS, m->live.values + SHARED_KEYS, LIVE_KEYS) != 0) {
            violate(w, "progress: h%u lacks a live key", h->number);
        }
        if (!is_held && mistake_of(w, &right) == MISTAKE_NONE && !files_equal(&right, &m->live)) {
            violate(w, "progress: h%u lacks a good change", h->number);
        }
    }
}

/* ---- the operator ---- */

/* Only mistakes that the commands of the service can find. */
static void plant_mistake(struct world *w, unsigned value)
{
    enum mistake least = w->service.has_verify ? (w->seed % 3 == 0 ? MISTAKE_LATE : MISTAKE_WRONG)
        : w->service.has_instance              ? MISTAKE_WRONG
                                               : MISTAKE_RELOAD;

    w->mistakes[value] = least + below(w, MISTAKES - least);
    w->n_mistakes++;
}

/* A key in four is deleted. */
static void make_values(struct world *w, unsigned mask, bool has_mistake, uint8_t values[KEYS])
{
    for (unsigned k = 0; k < KEYS; k++) {
        if ((mask >> k & 1) != 0 && below(w, 4) != 0) {
            decree_assert(w->n_values < VALUES_MAX - 1);
            values[k] = (uint8_t)++w->n_values;
            if (has_mistake && below(w, 2) == 0) {
                plant_mistake(w, values[k]);
            }
        }
    }
}

static void put(struct world *w, unsigned mask, bool has_mistake)
{
    uint8_t values[KEYS] = {0};

    make_values(w, mask, has_mistake, values);
    store_put(w, mask, values);
}

static unsigned some_keys(struct world *w)
{
    unsigned first = 1U << below(w, SHARED_KEYS);

    return first | 1U << below(w, SHARED_KEYS);
}

/* Gives each wrong key a new value, or its last good value. */
static void correct(struct world *w)
{
    for (unsigned k = 0; k < SHARED_KEYS; k++) {
        const struct keyspace *at = store_now(w);

        while (w->mistakes[at->values[k]] != MISTAKE_NONE) {
            at--;
        }
        if (at != store_now(w) && below(w, 2) == 0) {
            store_put(w, 1U << k, at->values);
        } else if (at != store_now(w)) {
            put(w, 1U << k, false);
        }
    }
}

static void deploy(struct world *w, unsigned template, unsigned percent)
{
    for (struct host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        if (below(w, 100) < percent) {
            trace(w, "h%u gets the template of group %u", h->number, template);
            h->template = template;
            w->proof.revision = 0;
            host_tell(w, h, 0);
        }
    }
}

/* A new template, good or bad, or an earlier template. */
static void change_template(struct world *w)
{
    bool is_new = w->n_templates < GROUPS_MAX && below(w, 2) == 0;
    unsigned template = is_new ? w->n_templates++ : below(w, w->n_templates);

    if (is_new && below(w, 2) == 0) {
        plant_mistake(w, template + 1);
    }
    deploy(w, template, 30 + below(w, 150));
}

static void end_holds(struct world *w, enum rollout_order order)
{
    for (unsigned g = 0; g < GROUPS_MAX; g++) {
        if (rollout_turn_exists(&w->groups[g].record.hold)) {
            store_order(w, g, order);
        }
    }
}

/* ---- hosts ---- */

static void add_host(struct world *w)
{
    struct host *h = &w->hosts[w->n_hosts];

    h->group = h->former_group = h->template = w->hosts[below(w, w->n_hosts + 1)].template;
    h->number = w->n_hosts++;
    machine_start_service(w, &h->machine);
    h->unread = w->has_own_keys && below(w, 3) == 0 ? some_keys(w) : 0;
    h->overridden = w->has_own_keys && below(w, 3) == 0 ? some_keys(w) : 0;
    trace(w, "h%u is new: unread %x, overridden %x", h->number, h->unread, h->overridden);
    host_start(w, h);
}

/* Mostly a host in its turn, or a host that has refused. */
static struct host *choose_host(struct world *w)
{
    for (struct host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        if (h->is_running && w->groups[h->group].keys[h->number].has_slot && below(w, 3) != 0) {
            return h;
        }
    }
    return &w->hosts[below(w, w->n_hosts)];
}

static void freeze(struct world *w, struct host *h)
{
    uint64_t ms = chance_below(&w->chance, 2 * LEASE_MS);

    h->frozen_until_ms = w->now_ms + ms;
    if (ms > LEASE_MS) {
        host_vanish(w, h);
        h->lease_end_ms = w->now_ms + LEASE_MS;
    }
}

/* Without verify, a host takes a service that is down for the victim of the next change. */
static void spoil(struct world *w, struct machine *m)
{
    m->has_defect = below(w, 2) == 0 || !w->service.has_verify;
    m->is_up = m->is_up && m->has_defect;
}

static void mend(struct world *w, struct machine *m)
{
    m->has_defect = false;
    if (!machine_serves(w, m)) {
        machine_start_service(w, m);
    }
}

/* A version that host h has proven, and that all hosts get after its write, as if they had been
 * away. A canary stands only for hosts of its kind, so the fleet must be of a single kind. A revert
 * is an apply of earlier values. */
static void apply(struct world *w, struct host *h)
{
    const unsigned mask = some_keys(w);
    uint8_t values[KEYS] = {0};
    bool is_fit;

    judge_progress(w, true);
    is_fit = !w->has_own_keys && h->is_running && cycle_is_current(&h->cycle) &&
        machine_serves(w, &h->machine) && mistake_of(w, &h->machine.live) == MISTAKE_NONE;
    for (const struct host *other = w->hosts; other < w->hosts + w->n_hosts; other++) {
        is_fit = is_fit && other->template == h->group;
    }
    if (!is_fit) {
        return;
    }
    make_values(w, mask, false, values);
    for (unsigned k = 0; k < SHARED_KEYS && w->n_history > 1 && w->seed % 4 == 1; k++) {
        uint8_t earlier = store_now(w)[-1].values[k];

        values[k] = w->mistakes[earlier] == MISTAKE_NONE && below(w, 2) == 0 ? earlier : values[k];
    }
    store_put_version(w, mask, values);
    if (below(w, 2) == 0) {
        judge_progress(w, true);
        store_put_other_version(w);
    }
}

static void happen(struct world *w, enum happening event)
{
    struct host *h = choose_host(w);

    trace(w, "event %d, h%u", event, h->number);
    if (event == HAPPENS_PUT || event == HAPPENS_MISTAKE) {
        put(w, some_keys(w), event == HAPPENS_MISTAKE);
    } else if (event == HAPPENS_BACKEND) {
        put(w, 1U << (SHARED_KEYS + below(w, LIVE_KEYS)), false);
    } else if (event == HAPPENS_PUT_AGAIN) {
        store_put(w, some_keys(w), store_now(w)->values);
    } else if (event == HAPPENS_CORRECT) {
        correct(w);
    } else if (event == HAPPENS_TEMPLATE) {
        change_template(w);
    } else if (event == HAPPENS_START && !h->is_running) {
        host_start(w, h);
    } else if (event == HAPPENS_START && w->n_hosts < HOSTS_MAX) {
        add_host(w);
    } else if (event == HAPPENS_VANISH && h->is_running) {
        host_kill(w, h);
    } else if (event == HAPPENS_FREEZE && h->is_running && h->frozen_until_ms < w->now_ms) {
        freeze(w, h);
    } else if (event == HAPPENS_RESTART_AGENT && h->is_running) {
        host_stop(w, h);
    } else if (event == HAPPENS_BREAK && h->cycle.state != CYCLE_ATTEMPTING) {
        spoil(w, &h->machine);
    } else if (event == HAPPENS_MEND && h->cycle.state != CYCLE_ATTEMPTING) {
        mend(w, &h->machine);
    } else if (event == HAPPENS_APPLY) {
        apply(w, h);
    } else if (event == HAPPENS_COMPACT) {
        w->compacted = w->revision;
    } else if (event == HAPPENS_ORDER || event == HAPPENS_CALM) {
        judge_progress(w, true);
        if (event == HAPPENS_ORDER) {
            end_holds(w, below(w, 2) == 0 ? ROLLOUT_RETRIED : ROLLOUT_ABORTED);
        }
    }
}

static struct cycle_facts choose_service(struct world *w)
{
    struct cycle_facts f = {.host = "",
        .service = "app",
        .cohort = "",
        .has_check = true,
        .has_reload = true,
        .has_live_keys = true,
        .has_rollout = true,
        .verify_timeout_ms = 2000,
        .second_verify_ms = 1000};

    f.has_verify = below(w, 4) != 0;
    f.has_instance = below(w, 3) == 0;
    f.settle_ms = below(w, 4) == 0 ? 5000 : 0;
    f.quiet_min_ms = below(w, 4) == 0 ? 300 : 0;
    f.signs = (struct sign_facts){f.has_verify, f.has_instance, f.verify_timeout_ms, 3 * 60 * 1000};
    f.quiet_max_ms = 4 * f.quiet_min_ms;
    return f;
}

bool world_run(uint64_t seed, bool is_traced)
{
    static const struct rollout_policy policies[] = {{.mode = ROLLOUT_CANARY},
        {.mode = ROLLOUT_CANARY}, {.mode = ROLLOUT_COUNT, .width = 1},
        {.mode = ROLLOUT_PERCENT, .width = 40}};
    static const uint64_t pauses_ms[] = {20, 500, 3000, 40000};
    static struct world world;
    struct world *w = memset(&world, 0, sizeof(world));
    unsigned absent;

    w->seed = seed;
    w->chance = chance_of(seed, 0);
    w->network = chance_of(seed, 3);
    w->delays_writes = chance_below(&w->network, 2) == 0;
    w->is_traced = is_traced;
    w->policy = policies[below(w, ARRAY_SIZE(policies))];
    w->now_ms = 1; /* 0 is no time */
    w->service = choose_service(w);
    w->has_own_keys = below(w, 2) == 0;
    w->ends_hosts = seed % 5 == 0;
    w->n_values = GROUPS_MAX;
    w->n_templates = 1;
    absent = below(w, 1U << HAPPENS_END) & ~(1U << HAPPENS_PUT);
    absent &= below(w, 1U << HAPPENS_END);
    put(w, (1U << KEYS) - 1, false);
    for (unsigned n = 1 + below(w, below(w, 25) == 0 ? HOSTS_MAX : 7); n > 0; n--) {
        add_host(w);
    }
    judge_progress(w, false);
    for (unsigned n = 0; n < EVENTS && !w->has_failed; n++) {
        enum happening event = below(w, HAPPENS_END);

        happen(w, (absent >> event & 1) == 0 ? event : HAPPENS_PUT);
        pass(w, chance_exp(&w->chance, pauses_ms[below(w, ARRAY_SIZE(pauses_ms))]));
    }
    judge_progress(w, true);
    correct(w);
    deploy(w, 0, 100);
    judge_progress(w, true);
    end_holds(w, ROLLOUT_RETRIED);
    judge_progress(w, false);
    for (struct host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        if (h->is_running) {
            host_kill(w, h);
        }
        (void)inputs_unref(h->machine.kept);
    }
    free(w->history);
    arena_deinit(&w->memory);
    return !w->has_failed;
}
