/* The promises of an apply. The judge looks at files and visitors, and at the command only for what
 * the command claims.
 *
 * - whole: In the end each host has the previous files, unless the version is written.
 * - verdict: apply_sim_verdict.c, which also has the next three promises.
 * - plan: No plan passes if the new files fail the check of a healthy host.
 * - urgent: The plan of a rollback waits 10 s at most, also for a hanging host.
 * - exit: The exit code is 7 if no changed host has taken part, and not if a host has passed.
 * - outage: A short outage of the store makes no host refuse a good rollback.
 * - write: A host that fails after its confirmation still stops the write, if it reaches the store.
 * - lock: No job takes back a permission that the plan of another job needs.
 * - consent: No version is written unless half of the hosts of each group have taken part.
 * - skip: No healthy host is skipped, whatever the store compacts or answers.
 * - harm: A fault that each host would meet harms one host of a kind, also if a put brings it.
 *   A repeated apply leaves no second host down.
 * - veto: A good version reaches all healthy hosts, whatever was broken before.
 * - pace: Restarts never take a whole group down, also when the command is killed. No more hosts
 *   install the version at a time than their pace allows.
 * - bake: No host of a wave gets the version before all earlier hosts have had it for a bake.
 * - pause: A paused host ends its turn with its previous files, and then changes nothing.
 * - proof: No host counts as proven unless a host of its kind has served the version.
 * - live: A healthy host follows the live key within seconds, whatever the apply does. No rollback
 * of a version brings a replaced backend back.
 * - drain: With drains, no version is loaded or rolled back while the instance gets requests.
 * - restart: `decree restart` restarts each healthy host once. A restart of all agents restarts no
 *   program of a later wave.
 * - late: A late host keeps no version that locks it out, and gets a good version.
 * - units: No rollback waits for the stop of another service. A unit that has stopped along with
 *   another runs again when its service comes to rest, also after a failed write.
 * - progress: The apply ends, and all hosts come to rest. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "apply_sim.h"

enum { LIVE_MS = 10 * 1000 };

void sim_trace(const struct sim *sim, const char *format, ...)
{
    va_list ap;

    if (sim->is_traced) {
        va_start(ap, format);
        (void)printf("%8" PRIu64 " ms: ", sim->now_ms);
        (void)vprintf(format, ap);
        (void)putchar('\n');
        va_end(ap);
    }
}

void sim_violate(struct sim *sim, const char *format, ...)
{
    va_list ap;

    if (!sim->has_failed) {
        va_start(ap, format);
        (void)printf(
            "seed %" PRIu64 " with %u hosts in an apply FAILED: ", sim->seed, sim->n_hosts);
        (void)vprintf(format, ap);
        (void)putchar('\n');
        va_end(ap);
    }
    sim->has_failed = true;
}

static bool was_healthy(const struct sim_host *h)
{
    return !sim_is_unable(&h->services[0]) && !sim_is_unable(&h->services[1]);
}

static bool has_trouble(struct sim *sim)
{
    sim_for_each_host (h, sim) {
        if (h->has_trouble) {
            return true;
        }
    }
    return false;
}

/* Whether all its changed services have and run the new files, or all the previous files. A service
 * that was down may lack the new files. */
static bool has_all_files(const struct sim_host *h, bool is_new)
{
    for (unsigned i = 0; i < h->n_services; i++) {
        const struct sim_service *s = &h->services[i];

        if (s->is_changed && !(is_new && sim_is_unable(s)) &&
            (s->files.is_new != is_new || (s->running.is_new != is_new && !s->is_owed))) {
            return false;
        }
    }
    return true;
}

/* ---- at each moment ---- */

void sim_judge_reload(struct sim *sim, const struct sim_host *h, const struct sim_service *s)
{
    const struct sim_runner *r = &s->runner;
    const bool is_of_version = r->policy.is_single && !r->work.is_back;

    if (is_of_version && s->files.backend < s->running.backend) {
        sim_violate(sim, "live: %s goes back to a replaced backend", h->name);
    }
    if (is_of_version && sim->scene.drains && !r->is_drained) {
        sim_violate(sim, "drain: %s reloads while it gets requests", h->name);
    }
    if (h->is_spared && !s->was_down && !sim->command.has_ended &&
        sim->command.machine.stop == APPLY_GOES_ON) {
        sim_violate(sim, "restart: %s restarts together with its agent", h->name);
    }
}

void sim_judge_result(struct sim *sim, const struct sim_host *h, enum turn_result result)
{
    const bool is_skipped = result == RESULT_SKIPPED || result == RESULT_BROKEN;

    if (is_skipped && sim_changes(h) && was_healthy(h) && !has_trouble(sim) &&
        !sim->scene.has_fault) {
        sim_violate(sim, "skip: %s is skipped, although it is healthy", h->name);
    }
    if (result == RESULT_REFUSED && sim->scene.rules.is_revert && was_healthy(h) &&
        !h->has_long_trouble && !sim->scene.has_fault && !sim->store.errs_for_ever) {
        sim_violate(sim, "outage: %s refuses a good rollback", h->name);
    }
}

static void judge_live_key(struct sim *sim, struct sim_host *h)
{
    struct sim_service *s = &h->services[0];

    if (s->running.backend == sim->backend || h->has_trouble || !was_healthy(h)) {
        s->current_ms = sim->now_ms;
    }
    if (!sim->scene.has_fault && sim->now_ms - s->current_ms > LIVE_MS) {
        sim_violate(sim, "live: %s keeps a replaced backend", h->name);
    }
}

static void judge_pace(struct sim *sim, unsigned group)
{
    unsigned n = 0, n_restarting = 0;

    sim_for_each_host (h, sim) {
        if (h->group == group && was_healthy(h)) {
            n++;
            n_restarting += sim->now_ms < h->services[0].starts_at_ms;
        }
    }
    if (n >= 3 && n_restarting == n && !sim->scene.has_fault && !has_trouble(sim)) {
        sim_violate(sim, "pace: all %u hosts of group %u restart", n, group);
    }
}

static void judge_width(struct sim *sim, unsigned group)
{
    size_t n = 0, n_installing = 0;

    sim_for_each_host (h, sim) {
        const bool is_installing = h->agent.machine.state == PARTICIPANT_INSTALLING;

        n += h->group == group;
        n_installing += h->group == group && is_installing && was_healthy(h) &&
            h->agent.call.role == CALL_FOLLOWER;
    }
    if (n_installing > MAX(amount_of(sim->scene.pace, n), (size_t)1) && !has_trouble(sim)) {
        sim_violate(sim, "pace: %zu of %zu hosts install at a time", n_installing, n);
    }
}

static void note_harm(struct sim *sim, struct sim_host *victim)
{
    victim->is_harmed = true;
    sim_for_each_host (h, sim) {
        if (h != victim && h->kind == victim->kind && h->is_harmed && !has_trouble(sim)) {
            sim_violate(sim, "harm: both %s and %s have got the fault", h->name, victim->name);
        }
    }
}

static void judge_bake(struct sim *sim, struct sim_host *newest)
{
    const struct apply_host *entry = sim_entry_of(sim, newest);

    newest->changed_ms = sim->now_ms;
    sim_for_each_host (h, sim) {
        const struct apply_host *other = sim_entry_of(sim, h);
        const bool is_earlier =
            other->turn.state == TURN_HOLDING && other->wave_number < entry->wave_number;

        if (entry->turn.call.role != CALL_FOLLOWER || !is_earlier || h->changed_ms == 0) {
            continue;
        }
        if (sim->now_ms - h->changed_ms < sim->scene.rules.waves.bake_ms) {
            sim_violate(sim, "bake: %s follows %s too early", newest->name, h->name);
        }
    }
}

static void judge_pause(struct sim *sim, struct sim_host *h)
{
    if (h->has_rested && h->services[0].has_checkpoint) {
        sim_violate(sim, "pause: %s changes its files", h->name);
    }
    if (h->is_paused && !h->services[0].runner.is_in_tryout && h->away_until_ms == 0) {
        h->has_rested = true;
    }
}

static void judge_units(struct sim *sim, struct sim_host *h)
{
    struct sim_service *first = &h->services[0];
    const struct sim_runner *second = &h->services[1].runner;
    const bool awaits_rollback = second->is_in_tryout && second->tryout.state > TRYOUT_SERVING;
    const bool has_failed_write = second->cycle.status.whole.state == SERVICE_WRITE_FAILED;
    const bool rests =
        (!awaits_rollback || has_failed_write) && second->cycle.state <= CYCLE_BACKOFF;

    if (!first->runner.is_in_tryout || first->runner.tryout.state != TRYOUT_RESTORED ||
        h->has_trouble) {
        first->unhindered_ms = sim->now_ms;
    }
    if (sim->now_ms - first->unhindered_ms > LIVE_MS) {
        sim_violate(sim, "units: the rollback on %s waits for a stop", h->name);
    }
    if (h->services[1].is_dependent_stopped && rests && !h->has_trouble) {
        sim_violate(sim, "units: %s leaves a unit stopped", h->name);
    }
}

void sim_judge_tick(struct sim *sim)
{
    sim_for_each_host (h, sim) {
        const bool is_wrong =
            sim->scene.is_wrong_for_all || (h->has_put && sim->scene.has_harmful_put);

        judge_pause(sim, h);
        judge_live_key(sim, h);
        judge_units(sim, h);
        if (!h->services[0].running.is_new || sim->is_written) {
            continue;
        }
        if (h->changed_ms == 0) {
            judge_bake(sim, h);
        }
        h->has_served_new_files = h->has_served_new_files || sim_serves(sim, h, 0);
        if (is_wrong && !h->is_harmed && was_healthy(h)) {
            note_harm(sim, h);
        }
    }
    for (unsigned group = 0; group < SIM_GROUPS && sim->scene.restarts; group++) {
        judge_pace(sim, group);
    }
    for (unsigned group = 0;
        group < SIM_GROUPS && sim->scene.pace.n > 0 && !sim->scene.rules.is_restart; group++) {
        judge_width(sim, group);
    }
}

/* ---- at the write ---- */

static bool has_failed_unnoticed(const struct sim *sim, const struct sim_host *h)
{
    for (unsigned i = 0; i < h->n_services; i++) {
        const struct sim_service *s = &h->services[i];

        if (s->is_changed && !s->was_down && sim_is_long_dead(sim, h, i)) {
            return true;
        }
    }
    return h->is_shut_in && h->services[0].running.is_new;
}

static void judge_holder(struct sim *sim, const struct sim_host *h)
{
    if (h->has_trouble || h->agent.has_answer) { /* the command cannot know of that yet */
        return;
    }
    if (h->agent.machine.state == PARTICIPANT_RETURNING || !has_all_files(h, true)) {
        sim_violate(sim, "write: %s does not hold the version", h->name);
    } else if (h->agent.machine.result != CALL_PASSED) {
        sim_violate(sim, "write: %s has taken its pass back", h->name);
    } else if (has_failed_unnoticed(sim, h)) {
        sim_violate(sim, "write: %s has failed unnoticed", h->name);
    }
}

static void judge_witnesses(struct sim *sim)
{
    const struct coordinator *c = &sim->command.machine;

    sim_for_each_host (h, sim) {
        const bool is_harmed = h->group == SIM_GROUPS - 1 && !sim_serves(sim, h, 0);

        if (is_harmed && was_healthy(h) && c->counts[TURN_FAILED] == 0 && !has_trouble(sim)) {
            sim_violate(sim, "write: nobody has asked a witness such as %s", h->name);
        }
    }
}

static void judge_proof(struct sim *sim, const struct sim_host *proven)
{
    sim_for_each_host (h, sim) {
        if (h->kind == proven->kind && h->has_served_new_files) {
            return;
        }
    }
    sim_violate(sim, "proof: no host of the kind of %s has served the version", proven->name);
}

static void judge_consent(struct sim *sim, unsigned group)
{
    unsigned n = 0, n_silent = 0;

    sim_for_each_host (h, sim) {
        const struct apply_host *entry = sim_entry_of(sim, h);

        if (h->group == group && apply_host_changes(entry) && !entry->has_missed_plan) {
            n++;
            n_silent += h->changed_ms == 0 && was_healthy(h) && entry->turn.state == TURN_SKIPPED;
        }
    }
    if (2 * n_silent > n) {
        sim_violate(sim, "consent: %u of %u hosts have never had the version", n_silent, n);
    }
}

void sim_judge_write(struct sim *sim)
{
    const struct coordinator *c = &sim->command.machine;

    if (c->rules.is_restart) {
        return;
    }
    sim_for_each_host (h, sim) {
        const struct apply_host *entry = sim_entry_of(sim, h);

        if (entry->turn.state == TURN_HOLDING) {
            judge_holder(sim, h);
        } else if (sim_changes(h) && entry->turn.state == TURN_WAITING) {
            sim_violate(sim, "write: %s was never called", h->name);
        }
        if (sim_changes(h) && !c->rules.is_revert &&
            version_proof_names(&sim->proofs[h->group], sim_service_names[0], h->name)) {
            judge_proof(sim, h);
        }
    }
    if (c->rules.is_revert) {
        return;
    }
    judge_witnesses(sim);
    for (unsigned group = 0; group < SIM_GROUPS; group++) {
        judge_consent(sim, group);
    }
    sim_judge_version(sim);
}

/* ---- at the end ---- */

static bool must_succeed(struct sim *sim)
{
    if (sim->scene.has_fault || sim->scene.gate_says_no || sim->command.is_killed) {
        return false;
    }
    if (sim->store.errs_for_ever) {
        return false;
    }
    sim_for_each_host (h, sim) {
        /* The excuse of the first service does not cover the second, which cannot go alone. */
        const bool needs_broken_service = h->shares_program && h->services[0].fault != FAULT_NONE;

        if ((sim->scene.rules.is_strict || needs_broken_service) && !was_healthy(h)) {
            return false;
        }
    }
    return !has_trouble(sim);
}

static void count_ending(struct sim *sim)
{
    const struct coordinator *c = &sim->command.machine;
    struct apply_totals *t = sim->totals;

    t->written += sim->is_written;
    t->partial += sim->is_written && c->counts[TURN_FAILED] > 0;
    t->stopped_in_bake += c->stop != APPLY_GOES_ON && c->watch.began_ms != 0;
    t->killed += sim->command.is_killed;
    t->stopped_by_canary += c->stop == APPLY_CANARY_FAILED;
    host_table_for_each (h, c->all) {
        if (c->stop == APPLY_HOSTS_FAILED && h->turn.state == TURN_FAILED) {
            (apply_host_changes(h) ? &t->stopped_by_follower : &t->stopped_by_witness)[0]++;
            return;
        }
    }
}

static void judge_restarts(struct sim *sim)
{
    sim_for_each_host (h, sim) {
        if (was_healthy(h) && h->services[0].n_reloads != sim_changes(h)) {
            sim_violate(
                sim, "restart: %s has restarted %u times", h->name, h->services[0].n_reloads);
        }
    }
    sim->totals->restarted++;
}

static void judge_late_host(struct sim *sim, const struct sim_host *h)
{
    if (h->is_shut_in && h->services[0].is_committed && h->cut_until_ms == 0) {
        sim_violate(sim, "late: %s has locked itself out", h->name);
    }
    if (h->has_failed_late && was_healthy(h) && !sim->scene.has_fault) {
        sim_violate(sim, "late: %s has refused a good version", h->name);
    }
}

void sim_judge_end(struct sim *sim)
{
    const bool is_due = must_succeed(sim);

    count_ending(sim);
    if (is_due && !sim->is_written) {
        sim_violate(sim, "veto: a good version is not written");
    }
    if (is_due && sim->scene.rules.is_restart) {
        judge_restarts(sim);
        return;
    }
    sim_for_each_host (h, sim) {
        const bool is_new = sim->is_written && has_all_files(h, true);

        judge_late_host(sim, h);
        if (h->services[1].is_dependent_stopped && h->away_until_ms == 0 && !h->is_paused) {
            sim_violate(sim, "units: %s ends with a stopped unit", h->name);
        }
        if (!is_new && !has_all_files(h, false)) {
            sim_violate(sim, "whole: %s has new files that it should not have", h->name);
        }
        if (h->services[0].has_checkpoint || h->services[1].has_checkpoint) {
            sim_violate(sim, "whole: %s has not decided its change", h->name);
        }
        if (is_due && was_healthy(h) && !is_new) {
            sim_violate(sim, "veto: %s has not got a good version", h->name);
        }
    }
}
