/* A seed chooses the fleet and the kinds of its troubles, and then a row of events. After a long
 * calm, and at the end, progress is judged. At the end the operator corrects all mistakes. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "fleet.h"

enum { EVENTS = 30, CALM_MS = 15 * 60 * 1000, STEPS_MAX = 2000 * 1000 };

enum event {
    EVENT_PUT,
    EVENT_BACKEND,
    EVENT_MISTAKE,
    EVENT_PUT_AGAIN,
    EVENT_CORRECT,
    EVENT_TEMPLATE,
    EVENT_START,
    EVENT_VANISH,
    EVENT_FREEZE,
    EVENT_BREAK,
    EVENT_MEND,
    EVENT_COMPACT,
    EVENT_ORDER,
    EVENT_CALM,
    EVENT_END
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

static uint64_t next_ms(const struct host *h)
{
    uint64_t step_ms = MAX(h->wake_ms, h->frozen_until_ms);

    return MIN(step_ms, h->lease_end_ms);
}

static void pass(struct world *w, uint64_t ms)
{
    uint64_t end_ms = w->now_ms + ms;

    for (unsigned n = 0; !w->has_failed; n++) {
        struct host *first = w->hosts;

        for (struct host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
            first = next_ms(h) < next_ms(first) ? h : first;
        }
        w->now_ms = MIN(next_ms(first), end_ms);
        if (w->now_ms == end_ms) {
            return;
        }
        if (n == STEPS_MAX) {
            violate(w, "progress: the hosts never come to rest");
        } else if (first->lease_end_ms == w->now_ms) {
            first->lease_end_ms = NEVER;
            store_drop_keys(w, first);
            host_wake(w, first);
        } else {
            host_step(w, first);
        }
    }
}

static void judge_progress(struct world *w, bool allows_holds)
{
    pass(w, CALM_MS);
    for (const struct host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        _cleanup_inputs_ struct inputs *newest = store_inputs(w, h, w->revision);
        struct files right = host_render(h, newest);
        bool is_held = allows_holds && rollout_turn_exists(&w->groups[h->group].record.hold);

        if (!h->is_running || !h->is_up || h->has_defect) {
            continue;
        }
        if (h->rules.kept != NULL &&
            memcmp(right.values + SHARED_KEYS, h->files.values + SHARED_KEYS, LIVE_KEYS) != 0) {
            violate(w, "progress: h%u lacks a live key", h->number);
        }
        if (!is_held && mistake_of(w, &right) == MISTAKE_NONE &&
            memcmp(&right, &h->files, sizeof(right)) != 0) {
            violate(w, "progress: h%u lacks a good change", h->number);
        }
    }
}

/* ---- the operator ---- */

static void plant_mistake(struct world *w, unsigned value)
{
    w->mistakes[value] = (enum mistake)(1 + below(w, 3));
    w->n_mistakes++;
}

/* A key in four is deleted. */
static void put(struct world *w, unsigned mask, bool has_mistake)
{
    uint8_t values[KEYS] = {0};

    for (unsigned k = 0; k < KEYS; k++) {
        if ((mask >> k & 1) != 0 && below(w, 4) != 0) {
            decree_assert(w->n_values < VALUES_MAX - 1);
            values[k] = (uint8_t)++w->n_values;
            if (has_mistake && below(w, 2) == 0) {
                plant_mistake(w, values[k]);
            }
        }
    }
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
            host_wake(w, h);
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
    h->is_up = true;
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

static void mend(struct world *w, struct host *h)
{
    h->has_defect = false;
    h->is_up = mistake_of(w, &h->files) == MISTAKE_NONE;
    h->is_dirty = true; /* the agent tries a failed step again */
    host_wake(w, h);
}

static void happen(struct world *w, enum event event)
{
    struct host *h = choose_host(w);

    trace(w, "event %d, h%u", event, h->number);
    if (event == EVENT_PUT || event == EVENT_MISTAKE) {
        put(w, some_keys(w), event == EVENT_MISTAKE);
    } else if (event == EVENT_BACKEND) {
        put(w, 1U << (SHARED_KEYS + below(w, LIVE_KEYS)), false);
    } else if (event == EVENT_PUT_AGAIN) {
        store_put(w, some_keys(w), store_now(w)->values);
    } else if (event == EVENT_CORRECT) {
        correct(w);
    } else if (event == EVENT_TEMPLATE) {
        change_template(w);
    } else if (event == EVENT_START && !h->is_running) {
        host_start(w, h);
    } else if (event == EVENT_START && w->n_hosts < HOSTS_MAX) {
        add_host(w);
    } else if (event == EVENT_VANISH && h->is_running) {
        host_kill(w, h);
    } else if (event == EVENT_FREEZE && h->is_running && h->frozen_until_ms < w->now_ms) {
        freeze(w, h);
    } else if (event == EVENT_BREAK && h->work == WORK_NONE) {
        h->has_defect = below(w, 2) == 0;
        h->is_up = h->is_up && h->has_defect;
    } else if (event == EVENT_MEND && h->work == WORK_NONE) {
        mend(w, h);
    } else if (event == EVENT_COMPACT) {
        w->compacted = w->revision;
    } else if (event == EVENT_ORDER || event == EVENT_CALM) {
        judge_progress(w, true);
        if (event == EVENT_ORDER) {
            end_holds(w, below(w, 2) == 0 ? ROLLOUT_RETRIED : ROLLOUT_ABORTED);
        }
    }
}

bool world_run(uint64_t seed, bool is_traced)
{
    static const struct rollout_policy policies[] = {
        {ROLLOUT_CANARY, 0}, {ROLLOUT_CANARY, 0}, {ROLLOUT_COUNT, 1}, {ROLLOUT_PERCENT, 40}};
    static const uint64_t pauses_ms[] = {20, 500, 3000, 40000};
    static struct world world;
    struct world *w = memset(&world, 0, sizeof(world));
    unsigned absent;

    w->seed = seed;
    w->chance = chance_of(seed, 0);
    w->is_traced = is_traced;
    w->policy = policies[below(w, ARRAY_SIZE(policies))];
    w->has_own_keys = below(w, 2) == 0;
    w->ends_hosts = seed % 5 == 0;
    w->n_values = GROUPS_MAX;
    w->n_templates = 1;
    absent = below(w, 1U << EVENT_END) & ~(1U << EVENT_PUT);
    absent &= below(w, 1U << EVENT_END);
    put(w, (1U << KEYS) - 1, false);
    for (unsigned n = 1 + below(w, below(w, 25) == 0 ? HOSTS_MAX : 7); n > 0; n--) {
        add_host(w);
    }
    judge_progress(w, false);
    for (unsigned n = 0; n < EVENTS && !w->has_failed; n++) {
        enum event event = below(w, EVENT_END);

        happen(w, (absent >> event & 1) == 0 ? event : EVENT_PUT);
        pass(w, chance_exp(&w->chance, pauses_ms[below(w, ARRAY_SIZE(pauses_ms))]));
    }
    judge_progress(w, true);
    correct(w);
    deploy(w, 0, 100);
    judge_progress(w, true);
    end_holds(w, ROLLOUT_RETRIED);
    judge_progress(w, false);
    for (struct host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        host_kill(w, h);
        (void)inputs_unref(h->rules.kept);
    }
    free(w->history);
    return !w->has_failed;
}
