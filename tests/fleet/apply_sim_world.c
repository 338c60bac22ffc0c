/* A seed chooses the hosts, at most one fault of the version, and the troubles that have nothing to
 * do with the version. Then time passes in ticks, until everything rests. */
#include <stdio.h>

#include "apply_sim.h"
#include "plan_keys.h"

enum {
    START_MS = 1000 * 1000,
    BUSY_MS = 12 * 1000, /* most applies take this long, so troubles come within this time */
    LIVE_KEY_MS = 4500,
    SHORT_OUTAGE_MS = 14 * 1000, /* the lease of a turn outlasts it */
    RESULT_MS = 60 * 1000,
    END_MS = START_MS + 60 * 60 * 1000,
};

static unsigned below(struct sim *sim, unsigned n)
{
    return (unsigned)chance_below(&sim->chance, n);
}

static bool one_in(struct sim *sim, unsigned n)
{
    return below(sim, n) == 0;
}

static uint64_t some_time_ms(struct sim *sim)
{
    return sim->now_ms + below(sim, one_in(sim, 2) ? BUSY_MS : BUSY_MS / 4);
}

static struct sim_host *some_host(struct sim *sim)
{
    return &sim->hosts[below(sim, sim->n_hosts)];
}

/* ---- the scene ---- */

static void make_hosts(struct sim *sim)
{
    const bool changes_second_group = one_in(sim, 2), changes_both = one_in(sim, 2);
    const unsigned n_services = 1 + below(sim, SIM_SERVICES), n_branches = 1 + below(sim, 2);
    const bool shares_program = n_services == 2 && changes_both && one_in(sim, 2);

    sim->n_hosts = 1 + below(sim, SIM_HOSTS_MAX);
    sim_for_each_host (h, sim) {
        (void)snprintf(h->name, sizeof(h->name), "h%u", (unsigned)(h - sim->hosts) % 100);
        h->group = h == sim->hosts || one_in(sim, 2) ? 0 : below(sim, SIM_GROUPS);
        h->kind = h->group * n_branches + below(sim, n_branches);
        h->n_services = n_services;
        h->away_until_ms = sim->now_ms;
        h->life_ends_ms = sim->now_ms + SIM_LIFE_MS;
        h->services[0].is_changed = h->group == 0 || (h->group == 1 && changes_second_group);
        h->services[1].is_changed = sim_changes(h) && n_services == 2 && changes_both;
        h->shares_program = shares_program && sim_changes(h);
        h->services[0].was_down = one_in(sim, 12);
        /* The version is the fix for only some broken hosts. The first host can be the canary. */
        h->services[0].was_down = h->services[0].was_down && h != sim->hosts;
        if (h->services[0].was_down && h->group == 0 && one_in(sim, 2)) {
            h->services[0].fault = FAULT_WRONG;
        }
    }
}

/* The first host has no past, so it can be the canary. A service that shares its program cannot go
 * alone, so its excuse would not help the version. */
static void make_pasts(struct sim *sim)
{
    const bool has_pasts = one_in(sim, 2) && !sim->scene.rules.is_restart;

    for (struct sim_host *h = sim->hosts + 1; h < sim->hosts + sim->n_hosts && has_pasts; h++) {
        struct sim_service *s = &h->services[0];

        if (h->group != 0 || h->shares_program) {
            continue;
        }
        s->recovers = s->was_down && one_in(sim, 2) && !sim->scene.rules.is_revert;
        sim->scene.has_fault = sim->scene.has_fault || (s->recovers && s->fault != FAULT_NONE);
        if (s->was_down || !one_in(sim, 3)) {
            continue;
        }
        s->past = (enum sim_past)(1 + below(sim, SIM_PASTS - 1));
        if (s->past == PAST_BAD_CHECK && sim->scene.skips_checks) {
            s->past = PAST_NONE; /* only a plan finds out that the host is at fault */
        }
        if (s->fault == FAULT_NONE && one_in(sim, 4)) {
            s->fault = one_in(sim, 2) ? FAULT_WRONG : FAULT_RELOAD;
            sim->scene.has_fault = true;
        }
    }
}

/* The version has the value of the refused put, which has harmed its canary already. */
static void blame_refused_put(struct sim *sim)
{
    sim_for_each_host (h, sim) {
        if (h->services[0].past == PAST_REFUSED_PUT && sim->scene.is_wrong_for_all) {
            h->is_harmed = true;
        }
    }
}

/* In some scenes no changed host takes part, or a host hangs in an earlier apply. */
static void make_absences(struct sim *sim)
{
    const bool are_all_absent = one_in(sim, 40);
    struct sim_host *odd = some_host(sim);

    sim_for_each_host (h, sim) {
        if (are_all_absent && sim_changes(h)) {
            h->has_trouble = h->has_long_trouble = true;
            h->is_paused = one_in(sim, 2);
            h->away_until_ms += h->is_paused ? 0 : RESULT_MS;
            h->life_ends_ms = h->is_paused ? h->life_ends_ms : 0;
        }
    }
    if (sim->scene.rules.is_revert && !sim->scene.rules.is_strict && one_in(sim, 4)) {
        odd->hangs = odd->has_trouble = odd->has_long_trouble = true;
        sim->totals->hanging++;
    }
}

static void make_fault(struct sim *sim)
{
    struct sim_scene *scene = &sim->scene;
    const enum sim_fault fault = (enum sim_fault)(1 + below(sim, SIM_FAULTS - 1));
    struct sim_host *odd = some_host(sim);

    scene->has_fault = true;
    scene->has_instance = scene->has_instance || fault == FAULT_INSTANCE;
    switch (below(sim, 14)) {
    case 0:
        scene->is_wrong_for_all = fault >= FAULT_WRONG;
        sim_for_each_host (h, sim) {
            h->services[0].fault = fault;
        }
        break;
    case 1:
    case 2:
        odd->services[odd->services[1].is_changed ? below(sim, 2) : 0].fault = fault;
        break;
    case 3:
        odd->services[0].fault = FAULT_LATE;
        break;
    case 4:
        scene->harms_witnesses = true;
        break;
    case 5:
        scene->is_wrong_for_all = true;
        sim_for_each_host (h, sim) {
            h->is_shut_in = true;
        }
        break;
    case 6:
        scene->has_harmful_put = true;
        scene->put_at_ms = some_time_ms(sim);
        break;
    case 7: /* it comes late */
        odd->is_shut_in = odd->has_trouble = odd->has_long_trouble = true;
        odd->away_until_ms += one_in(sim, 2) ? RESULT_MS : below(sim, BUSY_MS);
        odd->life_ends_ms = 0;
        break;
    default:
        scene->has_fault = false;
    }
}

static void make_waves(struct sim *sim)
{
    struct coordinator_rules *rules = &sim->scene.rules;

    if (rules->is_revert || one_in(sim, 2)) {
        return;
    }
    rules->waves.sizes =
        (struct wave_sizes){{{1 + below(sim, 3), false}, {50, true}}, below(sim, 3)};
    rules->waves.bake_ms = one_in(sim, 3) ? 0 : 500 + below(sim, 6000);
    rules->gate_interval_ms = 2000;
    if (one_in(sim, 2)) {
        sim_for_each_host (h, sim) {
            h->zone = below(sim, SIM_ZONES);
        }
    }
}

/* A shared program would fail for as long as the stop lasts. */
static void make_units(struct sim *sim)
{
    enum { QUICK_STOP_MS = 50, SLOW_STOP_MS = 12 * 1000 };

    if (!sim->hosts[0].services[1].is_changed || sim->hosts[0].shares_program ||
        sim->scene.rules.is_restart) {
        return;
    }
    sim->scene.stop_ms = sim->scene.restarts || one_in(sim, 3) ? QUICK_STOP_MS : SLOW_STOP_MS;
    if (one_in(sim, 4)) {
        sim->scene.has_fault = true;
        some_host(sim)->services[1].fault = FAULT_WRITE;
    }
}

static void make_scene(struct sim *sim)
{
    struct sim_scene *scene = &sim->scene;

    scene->restarts = one_in(sim, 3);
    if (scene->restarts) {
        scene->pace = (struct amount){one_in(sim, 4) ? 0 : 25, true};
    } else if (one_in(sim, 2)) {
        scene->pace = (struct amount){1 + below(sim, 3), false};
    }
    scene->settle_ms = one_in(sim, 3) ? 1000 : 0;
    scene->rules = (struct coordinator_rules){.is_revert = one_in(sim, 10),
        .is_strict = one_in(sim, 10),
        .has_gate = one_in(sim, 5),
        .max_failures.n = one_in(sim, 4),
        .result_ms = RESULT_MS,
        .silence_ms = SIM_SILENCE_MS};
    scene->gate_says_no = scene->rules.has_gate && one_in(sim, 4);
    scene->skips_checks = one_in(sim, 3);
    scene->put_at_ms = one_in(sim, 4) ? some_time_ms(sim) : SIM_NEVER;
    scene->kill_at_ms = one_in(sim, 4) ? some_time_ms(sim) : SIM_NEVER;
    scene->n_troubles = one_in(sim, 3) ? 1 + below(sim, 3) : 0;
    scene->trouble_at_ms = one_in(sim, 4) ? sim->now_ms : some_time_ms(sim);
    scene->has_instance = one_in(sim, 3);
    scene->drains = scene->has_instance && one_in(sim, 2);
    scene->has_live_key = !scene->restarts && one_in(sim, 2); /* it would restart all hosts */
    if (scene->has_live_key && one_in(sim, 8)) {
        scene->settle_ms = BUSY_MS;
    }
    scene->rules.is_restart = scene->restarts && !scene->rules.is_revert && one_in(sim, 5);
    make_hosts(sim);
    if (!scene->rules.is_restart) {
        make_fault(sim);
    }
    make_pasts(sim);
    blame_refused_put(sim);
    make_absences(sim);
    make_waves(sim);
    make_units(sim);
    if (!scene->has_fault && scene->n_troubles == 0 && scene->put_at_ms == SIM_NEVER) {
        scene->upgrades_in_bake = scene->restarts && one_in(sim, 2);
    }
}

/* ---- events ---- */

static void make_trouble(struct sim *sim)
{
    struct sim_host *h = some_host(sim);
    const unsigned longest_ms[] = {3000, SHORT_OUTAGE_MS, 5 * TURN_LEASE_S * 1000};
    const uint64_t ms = 1 + below(sim, longest_ms[below(sim, ARRAY_SIZE(longest_ms))]);
    const unsigned kind = below(sim, 7);

    h->has_long_trouble = h->has_trouble || kind != 2 || ms > SHORT_OUTAGE_MS;
    h->has_trouble = true;
    switch (kind) {
    case 0:
        sim_host_crash(sim, h, ms);
        break;
    case 1:
        sim_trace(sim, "%s: its agent stops", h->name);
        h->agent.is_stopping = true;
        break;
    case 2:
        sim_trace(sim, "%s loses its link", h->name);
        h->cut_until_ms = sim->now_ms + ms;
        break;
    case 3:
        sim_trace(sim, "%s is paused", h->name);
        h->is_paused = true;
        h->paused_ms = sim->now_ms;
        sim->totals->paused += h->agent.has_call;
        break;
    case 4:
        sim_trace(sim, "%s is busy", h->name);
        h->busy_until_ms = sim->now_ms + ms;
        break;
    case 5:
        sim_trace(sim, "root revokes the permission");
        sim->jobs.revoked_until_ms = sim->now_ms + ms;
        break;
    default:
        sim_trace(sim, "all hosts lose the store");
        sim_for_each_host (each, sim) {
            each->has_long_trouble =
                each->has_long_trouble || each->has_trouble || ms > SHORT_OUTAGE_MS;
            each->has_trouble = true;
            each->cut_until_ms = sim->now_ms + ms;
        }
    }
}

static void upgrade_agents(struct sim *sim)
{
    sim_trace(sim, "all agents restart");
    sim->scene.upgrades_in_bake = false;
    sim_for_each_host (h, sim) {
        h->has_trouble = h->agent.is_stopping = true;
        h->is_spared = h->agent.machine.state == PARTICIPANT_HOLDING && h->agent.call.back.wave > 1;
    }
}

static void happen(struct sim *sim)
{
    struct sim_scene *scene = &sim->scene;

    if (sim->now_ms >= scene->put_at_ms && sim->revision == SIM_PLAN) {
        sim_trace(sim, "somebody puts a key");
        sim->revision++;
    }
    if (sim_jobs_have_ended(sim) || sim->is_written) {
        return;
    }
    sim->backend += scene->has_live_key && sim->now_ms % LIVE_KEY_MS == 0;
    if (scene->upgrades_in_bake && sim->command.machine.phase == PHASE_BAKING &&
        sim->command.machine.wave > 0) {
        upgrade_agents(sim);
    }
    if (sim->now_ms >= scene->kill_at_ms && !sim->command.has_ended) {
        const unsigned lease_s =
            scene->rules.waves.bake_ms > 0 ? (unsigned)BAKE_LEASE_S : APPLY_TTL_S;

        sim_trace(sim, "the command is killed");
        scene->kill_at_ms = SIM_NEVER;
        sim->command.is_killed = sim->command.has_ended = true;
        sim->plan_ends_ms = sim->now_ms + below(sim, lease_s * 1000);
    }
    if (scene->n_troubles > 0 && sim->now_ms >= scene->trouble_at_ms) {
        scene->n_troubles--;
        scene->trouble_at_ms = some_time_ms(sim);
        make_trouble(sim);
    }
}

static bool is_at_rest(struct sim *sim)
{
    sim_for_each_host (h, sim) {
        if (h->agent.has_call || h->agent.is_stopping || h->away_until_ms != 0) {
            return false;
        }
        if (h->agent.leftovers.call.plan != 0 || sim_host_is_late(sim, h)) {
            return false;
        }
        if (h->services[0].runner.done_ms != 0 || h->services[1].runner.done_ms != 0) {
            return false;
        }
    }
    return sim_jobs_have_ended(sim) && sim->now_ms >= sim->plan_ends_ms;
}

bool apply_sim_run(uint64_t seed, bool is_traced, struct apply_totals *counts)
{
    _cleanup_free_ struct sim *sim = xcalloc(1, sizeof(*sim));

    sim->seed = seed;
    sim->now_ms = START_MS;
    sim->chance = chance_of(seed, 1);
    sim->is_traced = is_traced;
    sim->totals = counts;
    sim->command.has_ended = true;
    sim->command.roll.turns = &sim->command.machine;
    sim->revision = SIM_PLAN;
    make_scene(sim);
    sim_store_start(sim);
    sim_jobs_start(sim);
    for (; !is_at_rest(sim) && !sim->has_failed; sim->now_ms += SIM_TICK_MS) {
        happen(sim);
        sim_note_absences(sim);
        sim_store_tick(sim);
        sim_jobs_tick(sim);
        sim_command_tick(sim);
        sim_for_each_host (h, sim) {
            sim_host_tick(sim, h);
        }
        sim_judge_tick(sim);
        if (sim->now_ms >= END_MS) {
            sim_violate(sim, "progress: the apply does not end");
        }
    }
    sim_judge_end(sim);
    sim_for_each_host (h, sim) {
        sim_host_crash(sim, h, 0);
    }
    sim_command_end(sim);
    return !sim->has_failed;
}
