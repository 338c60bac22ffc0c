/* The events of a seed, its rollouts and its balancer. */
#include <inttypes.h>
#include <stdio.h>

#include "drain_sim.h"
#include "macros.h"
#include "splitmix.h"

constexpr uint64_t SECOND_MS = 1000;
constexpr uint64_t BEGINS_MS = 1000 * SECOND_MS;
constexpr uint64_t EVENTS_MS = 150 * SECOND_MS;
constexpr uint64_t ENDS_MS = BEGINS_MS + 3600 * SECOND_MS;
constexpr uint64_t DRAIN_MIN_MS = 2 * SECOND_MS;
constexpr uint64_t DRAIN_SPREAD_MS = 10 * SECOND_MS;
constexpr uint64_t TICKS_PER_EVENT = 150;
constexpr uint64_t FAULT_MS = 100 * SECOND_MS;
constexpr uint64_t OUTAGE_MS = 30 * SECOND_MS;
constexpr uint64_t NOTICE_MS = 3 * SECOND_MS;
constexpr uint64_t RESTART_MS = 5 * SECOND_MS;

static const char *const event_names[DRAIN_EVENTS] = {"applies", "failed applies",
    "forced rollbacks", "late hosts", "new hosts", "dead programs", "pauses", "crashed agents",
    "power cuts", "outages", "hanging reloads", "cached URLs"};

uint64_t drain_sim_draw(struct drain_sim *sim, uint64_t most)
{
    return splitmix_next(&sim->chance) % (most + 1);
}

void drain_sim_say(const struct drain_sim *sim, const struct drain_host *h, const char *text)
{
    if (sim->is_verbose) {
        (void)printf("%7" PRIu64 " %s: %s\n", sim->now_ms - BEGINS_MS, h->name, text);
    }
}

bool drain_sim_has_outage(const struct drain_sim *sim)
{
    return sim->now_ms < sim->outage_until_ms;
}

bool drain_sim_has_agent(const struct drain_sim *sim, const struct drain_host *h)
{
    return sim->now_ms >= h->agentless_until_ms;
}

/* ---- the balancer ---- */

/* On a new host, the web server runs from the agent's first round on. */
bool drain_sim_answers(const struct drain_sim *sim, const struct drain_host *h)
{
    const uint64_t fault_ms = MAX(MAX(h->off_until_ms, h->dead_until_ms), h->cached_until_ms);

    if (h->has_file || sim->now_ms < fault_ms) {
        return false;
    }
    if (sim->now_ms < h->new_until_ms) {
        return sim->now_ms >= h->begins_ms;
    }
    for (size_t i = 0; i < DRAIN_ROLLOUTS_MAX; i++) {
        if (h->changes[i].ends_ms != 0) {
            return false;
        }
    }
    return true;
}

static void step_balancer(struct drain_sim *sim, struct drain_host *h)
{
    if (drain_sim_answers(sim, h) == h->is_listed) {
        h->flips_ms = 0;
        return;
    }
    if (h->flips_ms == 0) {
        const uint64_t longest_ms = (h->is_listed ? 1 : 2) * sim->drain_ms - 2 * DRAIN_TICK_MS;

        h->flips_ms = sim->now_ms + drain_sim_draw(sim, longest_ms);
    }
    if (sim->now_ms >= h->flips_ms) {
        h->is_listed = !h->is_listed;
        h->flips_ms = 0;
        drain_sim_say(sim, h, h->is_listed ? "is listed" : "is dropped");
    }
}

/* ---- rollouts ---- */

static void begin_rollout(struct drain_sim *sim, enum drain_event kind)
{
    struct sim_rollout *r = &sim->rollouts[drain_sim_draw(sim, DRAIN_ROLLOUTS_MAX - 1)];

    if (r->n > 0) {
        return;
    }
    *r = (struct sim_rollout){.n = kind == DRAINS_LATE_HOST ? 1 : sim->n,
        .width = kind == DRAINS_FORCED_ROLLBACK ? sim->n : 1 + drain_sim_draw(sim, sim->n - 1),
        .n_until_failure = kind == DRAINS_FAILED_APPLY ? 1 + drain_sim_draw(sim, sim->n - 1) : 0,
        .is_forced = kind == DRAINS_FORCED_ROLLBACK};
    for (size_t i = 0; i < sim->n; i++) {
        const size_t k = drain_sim_draw(sim, i);

        r->order[i] = r->order[k];
        r->order[k] = i;
    }
}

static void step_rollout(struct drain_sim *sim, size_t number)
{
    struct sim_rollout *r = &sim->rollouts[number];
    size_t n_at_work = 0;

    drain_hosts_for_each (h, sim) {
        n_at_work += h->changes[number].is_wanted;
    }
    if (r->n_until_failure != 0 && r->next >= r->n_until_failure) {
        if (n_at_work == 0) {
            r->n = r->next;
            r->next = 0;
            r->n_until_failure = 0;
        }
        return;
    }
    if (r->next == r->n && n_at_work == 0) {
        *r = (struct sim_rollout){};
    } else if (r->next < r->n && n_at_work < r->width) {
        struct drain_host *h = &sim->hosts[r->order[r->next++]];

        if (drain_sim_has_agent(sim, h) && sim->now_ms >= h->paused_until_ms) {
            h->changes[number] = (struct sim_change){true, r->is_forced, .wanted_ms = sim->now_ms};
        }
    }
}

/* ---- events ---- */

static void stop_agent(struct drain_sim *sim, struct drain_host *h, uint64_t ms)
{
    drain_sim_end_agent(sim, h);
    h->agentless_until_ms = sim->now_ms + DRAIN_TICK_MS + ms;
    h->begins_ms = h->agentless_until_ms + 2 * DRAIN_TICK_MS;
}

static void cut_power(struct drain_sim *sim, struct drain_host *h, uint64_t ms)
{
    stop_agent(sim, h, ms);
    h->off_until_ms = h->agentless_until_ms;
    h->is_listed = false;
}

static void harm(struct drain_sim *sim, struct drain_host *h, enum drain_event kind)
{
    const uint64_t ms = drain_sim_draw(sim, FAULT_MS);

    switch (kind) {
    case DRAINS_NEW_HOST:
        cut_power(sim, h, RESTART_MS);
        h->new_until_ms = h->begins_ms + ms;
        break;
    case DRAINS_DEAD_PROGRAM:
        h->notices_ms = sim->now_ms + drain_sim_draw(sim, NOTICE_MS);
        h->dead_until_ms = h->notices_ms + SECOND_MS + ms;
        break;
    case DRAINS_PAUSE:
        h->paused_until_ms = sim->now_ms + SECOND_MS + ms;
        break;
    case DRAINS_AGENT_CRASH:
        stop_agent(sim, h, drain_sim_draw(sim, RESTART_MS));
        break;
    default:
        cut_power(sim, h, ms);
        break;
    }
    drain_judge_hide(sim, h);
}

static void make_event(struct drain_sim *sim, bool has_faults)
{
    const enum drain_event last = has_faults ? DRAIN_EVENTS - 1 : DRAINS_FAILED_APPLY;
    const enum drain_event kind =
        drain_sim_draw(sim, 1) == 0 ? DRAINS_APPLY : (enum drain_event)drain_sim_draw(sim, last);
    struct drain_host *h = &sim->hosts[drain_sim_draw(sim, sim->n - 1)];
    const uint64_t busy_ms = MAX(MAX(h->begins_ms, h->dead_until_ms), h->new_until_ms);

    if (kind <= DRAINS_LATE_HOST) {
        begin_rollout(sim, kind);
    } else if (kind == DRAINS_OUTAGE && !drain_sim_has_outage(sim)) {
        sim->outage_since_ms = sim->now_ms;
        sim->outage_until_ms = sim->now_ms + drain_sim_draw(sim, OUTAGE_MS);
    } else if (kind == DRAINS_HANG) {
        h->hangs = true;
    } else if (kind == DRAINS_CACHED_URL) {
        h->has_cache = true;
    } else if (kind != DRAINS_OUTAGE && sim->now_ms >= busy_ms) {
        harm(sim, h, kind);
    } else {
        return;
    }
    sim->totals->events[kind]++;
    drain_sim_say(sim, h, event_names[kind]);
}

/* ---- a seed ---- */

/* Most hosts have the first pool, and some have the second too, or only the second. */
static void make_fleet(struct drain_sim *sim)
{
    const bool has_two_pools = drain_sim_draw(sim, 2) == 0;

    sim->drain_ms = DRAIN_MIN_MS + drain_sim_draw(sim, DRAIN_SPREAD_MS);
    sim->n = 1 + drain_sim_draw(sim, drain_sim_draw(sim, 1) == 0 ? 2 : DRAIN_HOSTS_MAX - 1);
    for (size_t i = 0; i < sim->n; i++) {
        sim->hosts[i] = (struct drain_host){.name = {'h', (char)('1' + i)},
            .pools = has_two_pools ? 1 + (unsigned)drain_sim_draw(sim, 2) : 1,
            .is_listed = true,
            .well_since_ms = 1,
            .sound_since_ms = 1};
        sim->posts[i] = (struct stored_post){.is_well = true, .serves = true};
    }
}

static void tick(struct drain_sim *sim)
{
    for (size_t i = 0; i < DRAIN_ROLLOUTS_MAX; i++) {
        step_rollout(sim, i);
    }
    drain_hosts_for_each (h, sim) {
        drain_sim_step_host(sim, h);
        step_balancer(sim, h);
    }
    drain_judge_tick(sim);
}

bool drain_sim_run(uint64_t seed, bool is_verbose, struct drain_totals *totals)
{
    struct drain_sim sim = {.seed = seed,
        .chance = splitmix_mix(seed),
        .now_ms = BEGINS_MS,
        .is_verbose = is_verbose,
        .totals = totals};
    const bool has_faults = drain_sim_draw(&sim, 3) != 0;

    make_fleet(&sim);
    for (; !sim.has_failed; sim.now_ms += DRAIN_TICK_MS) {
        const bool has_events = sim.now_ms < BEGINS_MS + EVENTS_MS;

        if (has_events && drain_sim_draw(&sim, TICKS_PER_EVENT) == 0) {
            make_event(&sim, has_faults);
        }
        tick(&sim);
        if (!has_events && drain_judge_end(&sim, sim.now_ms >= ENDS_MS)) {
            break;
        }
    }
    return !sim.has_failed;
}

void drain_totals_print(const struct drain_totals *t)
{
    (void)printf("drains: %" PRIu64 " hosts left, %" PRIu64 " after a wait; %" PRIu64
                 " stayed as the last, %" PRIu64 " without the store",
        t->left, t->waited, t->stayed, t->stayed_without_store);
    for (size_t i = 0; i < DRAIN_EVENTS; i++) {
        (void)printf("%s %" PRIu64 " %s", i == 0 ? ";" : ",", t->events[i], event_names[i]);
    }
    (void)putchar('\n');
}

bool drain_totals_are_complete(const struct drain_totals *t)
{
    for (size_t i = 0; i < DRAIN_EVENTS; i++) {
        if (t->events[i] == 0) {
            return false;
        }
    }
    return t->waited > 0 && t->stayed > 0 && t->stayed_without_store > 0;
}
