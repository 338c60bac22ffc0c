/* The promises of drain_sim.h. News takes some time from host to host, so the judge counts a host
 * as surely well, or as surely ill, only after MARGIN_MS. */
#include <inttypes.h>
#include <stdio.h>

#include "drain_sim.h"
#include "macros.h"

constexpr uint64_t MARGIN_MS = 3000;
constexpr uint64_t GRACE_MS = 60 * 1000;
constexpr uint64_t STORE_PATIENCE_MS = 5000;

static void violate(struct drain_sim *sim, const struct drain_host *h, const char *text)
{
    if (!sim->has_failed) {
        (void)printf("drain seed %" PRIu64 " FAILED: %s (%s)\n", sim->seed, text, h->name);
    }
    sim->has_failed = true;
}

static bool has_lasted(const struct drain_sim *sim, uint64_t since_ms, uint64_t ms)
{
    return since_ms != 0 && sim->now_ms >= since_ms + ms;
}

static bool is_store_calm(const struct drain_sim *sim)
{
    return sim->now_ms >= sim->outage_until_ms + MARGIN_MS;
}

/* ---- faults that the store has not heard of ---- */

void drain_judge_hide(const struct drain_sim *sim, struct drain_host *h)
{
    if (sim->posts[h - sim->hosts].is_well || h->board.lands_ms != 0) {
        h->hidden_since_ms = MAX(sim->now_ms, h->notices_ms);
    }
}

void drain_judge_hear(const struct drain_sim *sim, struct drain_host *h, uint64_t sent_ms)
{
    if (h->hidden_since_ms != 0 && sent_ms + DRAIN_TICK_MS >= h->hidden_since_ms) {
        h->hidden_since_ms = 0;
        h->excused_until_ms = sim->now_ms + MARGIN_MS;
    }
}

static bool is_hidden(const struct drain_sim *sim, const struct drain_host *h)
{
    const bool has_noticed =
        sim->now_ms < h->dead_until_ms && has_lasted(sim, h->notices_ms, MARGIN_MS);

    /* An agent that knows of a dead program has no excuse for its silence. */
    if (has_noticed && is_store_calm(sim) && sim->posts[h - sim->hosts].serves) {
        return false;
    }
    return h->hidden_since_ms != 0 || sim->now_ms < h->excused_until_ms;
}

/* A hidden fault misleads only while the store says that the host serves. */
static bool counts_as_in(const struct drain_sim *sim, const struct drain_host *h)
{
    const bool is_believed = sim->posts[h - sim->hosts].serves || sim->now_ms < h->excused_until_ms;

    return (h->is_listed && !h->has_file) || (is_hidden(sim, h) && is_believed);
}

/* ---- who is well ---- */

static bool is_well(const struct drain_sim *sim, const struct drain_host *h)
{
    if (!drain_sim_has_agent(sim, h)) {
        return false;
    }
    if (h->out_since_ms != 0) {
        return !has_lasted(sim, h->out_since_ms, sim->drain_ms + GRACE_MS);
    }
    return drain_sim_is_active(sim, h) && h->failing_since_ms == 0 && h->exit.phase != DRAIN_NEW;
}

static void note_health(struct drain_sim *sim, struct drain_host *h)
{
    const bool is_out = h->exit.phase >= DRAIN_SAMPLING;
    const bool is_failing = drain_sim_is_down(sim, h) || h->is_barred;

    if (is_failing != (h->failing_since_ms != 0)) {
        h->failing_since_ms = is_failing ? sim->now_ms : 0;
        h->sound_since_ms = is_failing ? 0 : sim->now_ms;
    }
    if (is_out != (h->out_since_ms != 0)) {
        h->out_since_ms = is_out ? sim->now_ms : 0;
    }
    if (is_well(sim, h) == (h->well_since_ms != 0)) {
        return;
    }
    h->well_since_ms = is_well(sim, h) ? sim->now_ms : 0;
    h->ill_since_ms = is_well(sim, h) ? 0 : sim->now_ms;
    sim->shaken_ms = sim->now_ms;
}

struct pool_census {
    size_t n_in, n_surely_well, n_perhaps_well;
};

static struct pool_census count_others(
    struct drain_sim *sim, const struct drain_host *h, unsigned pool)
{
    struct pool_census c = {};

    drain_hosts_for_each (other, sim) {
        if (other != h && (other->pools & pool) != 0) {
            c.n_in += counts_as_in(sim, other);
            c.n_surely_well += has_lasted(sim, other->well_since_ms, MARGIN_MS);
            c.n_perhaps_well +=
                !has_lasted(sim, other->ill_since_ms, MARGIN_MS) || is_hidden(sim, other);
        }
    }
    return c;
}

/* ---- decisions ---- */

static void note_overtaken(struct drain_sim *sim, const struct drain_host *h)
{
    drain_hosts_for_each (other, sim) {
        /* A host that is not well has no key, and so holds no place. */
        const bool has_asked_first = other->well_since_ms != 0 && other->board.ticket != 0 &&
            other->board.ticket < h->board.ticket;

        if (other->exit.phase == DRAIN_ASKING && other->pools == h->pools && has_asked_first) {
            other->overtaken_ms = sim->now_ms;
        }
    }
}

void drain_judge_leave(struct drain_sim *sim, struct drain_host *h)
{
    if (h->exit.phase == DRAIN_NEW) {
        return;
    }
    sim->totals->left++;
    sim->totals->waited += has_lasted(sim, h->asks_since_ms, MARGIN_MS);
    if (!has_lasted(sim, h->sound_since_ms, MARGIN_MS)) {
        return;
    }
    note_overtaken(sim, h);
    for (unsigned pool = 1; pool <= DRAIN_POOLS; pool *= 2) {
        const struct pool_census c = count_others(sim, h, pool);

        if ((h->pools & pool) != 0 && c.n_in == 0) {
            violate(sim, h, "empty: a host leaves, and the balancer has no other");
        }
        if ((h->pools & pool) != 0 && is_store_calm(sim) && c.n_in < (c.n_surely_well + 1) / 2) {
            violate(sim, h, "half: a host leaves, and less than half of the well hosts are in");
        }
    }
}

void drain_judge_stay(struct drain_sim *sim, const struct drain_host *h)
{
    bool is_alone = false;

    if (h->exit.obstacle == STAYS_WITHOUT_STORE) {
        sim->totals->stayed_without_store++;
    }
    if (h->exit.obstacle == STAYS_BY_FORCE || !is_store_calm(sim)) {
        return;
    }
    sim->totals->stayed++;
    for (unsigned pool = 1; pool <= DRAIN_POOLS; pool *= 2) {
        is_alone =
            is_alone || ((h->pools & pool) != 0 && count_others(sim, h, pool).n_surely_well == 0);
    }
    if (!is_alone) {
        violate(sim, h, "undrained: a host changes without a drain, although others are well");
    }
}

void drain_judge_change(struct drain_sim *sim, const struct drain_host *h, bool is_forced)
{
    if (h->exit.phase == DRAIN_OUT && h->is_listed && !is_forced) {
        violate(sim, h, "early: a change begins while the balancer has the host");
    }
}

/* ---- waits ---- */

static void judge_wait(struct drain_sim *sim, const struct drain_host *h)
{
    const uint64_t patience_ms = STORE_PATIENCE_MS + MARGIN_MS;
    const uint64_t since_ms = MAX(h->asks_since_ms, sim->outage_until_ms);

    if (drain_sim_has_outage(sim) &&
        has_lasted(sim, MAX(h->asks_since_ms, sim->outage_since_ms), patience_ms)) {
        violate(sim, h, "wait: a host waits for a dead store");
    }
    if (!has_lasted(sim, since_ms, MARGIN_MS)) {
        return;
    }
    if (has_lasted(sim, h->failing_since_ms, MARGIN_MS)) {
        violate(sim, h, "wait: a failing host waits");
    }
    for (unsigned pool = 1; pool <= DRAIN_POOLS; pool *= 2) {
        if ((h->pools & pool) != 0 && count_others(sim, h, pool).n_perhaps_well == 0) {
            violate(sim, h, "wait: a host waits, although no other is well");
        }
    }
}

/* A failure or a recovery changes the counts of the rule, so the order holds only in calm times. */
static void judge_order(struct drain_sim *sim, struct drain_host *h)
{
    const uint64_t calm_ms = MAX(sim->shaken_ms, sim->outage_until_ms) + MARGIN_MS;
    bool is_calm = calm_ms < h->overtaken_ms;

    if (!has_lasted(sim, h->overtaken_ms, MARGIN_MS)) {
        return;
    }
    h->overtaken_ms = 0;
    drain_hosts_for_each (other, sim) {
        is_calm = is_calm && !has_lasted(sim, other->hidden_since_ms, 0) &&
            other->excused_until_ms + 2 * MARGIN_MS < sim->now_ms;
    }
    if (is_calm) {
        violate(sim, h, "order: a host that has asked later has left first");
    }
}

static void judge_host(struct drain_sim *sim, struct drain_host *h)
{
    const bool asks = h->exit.phase == DRAIN_ASKING || h->exit.phase == DRAIN_CONFIRMING;

    if (asks) {
        h->asks_since_ms = h->asks_since_ms != 0 ? h->asks_since_ms : sim->now_ms;
        judge_wait(sim, h);
        judge_order(sim, h);
    } else if (h->exit.phase != DRAIN_SAMPLING) {
        h->asks_since_ms = h->overtaken_ms = 0;
    }
    if (h->is_listed && sim->now_ms < h->new_until_ms) {
        violate(sim, h, "new: the balancer has a new host without its application");
    }
    for (size_t i = 0; i < DRAIN_ROLLOUTS_MAX; i++) {
        const struct sim_change *c = &h->changes[i];

        /* The return from an earlier drain may take the whole timeout of verify. */
        if (c->is_forced && c->ends_ms == 0 && has_lasted(sim, c->wanted_ms, 3 * MARGIN_MS)) {
            violate(sim, h, "urgent: a forced rollback waits");
        }
    }
}

void drain_judge_tick(struct drain_sim *sim)
{
    drain_hosts_for_each (h, sim) {
        note_health(sim, h);
    }
    drain_hosts_for_each (h, sim) {
        judge_host(sim, h);
    }
}

bool drain_judge_end(struct drain_sim *sim, bool is_over)
{
    bool is_done = true;

    for (size_t i = 0; i < DRAIN_ROLLOUTS_MAX; i++) {
        is_done = is_done && sim->rollouts[i].n == 0;
    }
    drain_hosts_for_each (h, sim) {
        const bool is_in = h->is_listed && !h->has_file && sim->posts[h - sim->hosts].serves;

        is_done = is_done && is_in;
        if (is_over && !is_done) {
            violate(sim, h, "out: a host stays out, or a change never ends");
        }
    }
    return is_done;
}
