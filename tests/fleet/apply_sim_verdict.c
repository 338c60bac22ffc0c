/* The first promise: a version is stored only if each host has confirmed it.
 *
 * This judge asks the command for nothing but the times of its steps. It compares the stored
 * version with what each host has really done, whatever troubles the host has had. A changed
 * service is in order if its host has said truthfully, after the last wave, that it passes; or if
 * it was down or unable to take files before any version came. A host is in order if all its
 * changed services are, or if it was absent at some time since the last wave. It must not have left
 * with files that had yet to pass. No more hosts may be out of order than max_failures allows. */
#include "apply_sim.h"

enum { NOTICE_MS = 9000 }; /* a sweep has shown a dead service by then */

bool sim_is_long_dead(const struct sim *sim, const struct sim_host *h, unsigned service)
{
    const struct sim_service *s = &h->services[service];
    const bool is_recent = s->fault < FAULT_WRONG && sim->now_ms < s->dies_at_ms + NOTICE_MS;
    const bool works = (s->was_down ? sim_serves : sim_is_announced)(sim, h, service);

    if (s->fault == FAULT_CRASH && sim->now_ms >= s->changed_ms + NOTICE_MS) {
        return true;
    }
    return !works && !is_recent;
}

void sim_note_answer(struct sim *sim, struct sim_host *h, enum call_result result)
{
    if (result <= CALL_PASSED) {
        h->has_said_pass = result == CALL_PASSED;
    }
    for (unsigned i = 0; i < h->n_services && result == CALL_PASSED; i++) {
        struct sim_service *s = &h->services[i];

        if (s->files.is_new && s->running.is_new && !sim_is_long_dead(sim, h, i)) {
            s->confirmed_ms = sim->now_ms;
        }
    }
}

void sim_note_absences(struct sim *sim)
{
    sim_for_each_host (h, sim) {
        if (!sim_host_takes_part(sim, h) || h->agent.is_stopping) {
            h->absent_ms = sim->now_ms;
        }
    }
}

void sim_note_departure(struct sim *sim, struct sim_host *h)
{
    const struct sim_agent *a = &h->agent;
    const bool has_turn = a->has_call && a->run == sim->command.run && a->goal == GOAL_SWAP;

    if (has_turn && !h->has_said_pass && !h->has_sent_pass) {
        h->has_left_unproven = true;
    }
}

static bool are_services_in_order(const struct sim *sim, const struct sim_host *h)
{
    for (unsigned i = 0; i < h->n_services; i++) {
        const struct sim_service *s = &h->services[i];

        if (s->is_changed && !sim_is_unable(s) && s->confirmed_ms < sim->command.wave_ms) {
            return false;
        }
    }
    return true;
}

static bool is_in_order(const struct sim *sim, const struct sim_host *h)
{
    if (are_services_in_order(sim, h)) {
        return true;
    }
    return h->absent_ms >= sim->command.wave_ms && !h->has_left_unproven;
}

void sim_judge_version(struct sim *sim)
{
    unsigned n = 0;

    sim_for_each_host (h, sim) {
        if (!is_in_order(sim, h) && ++n > sim->scene.rules.max_failures.n) {
            sim_violate(sim, "verdict: %s has not confirmed the stored version", h->name);
        }
    }
}

/* ---- the plan ---- */

void sim_judge_plan(struct sim *sim, struct sim_plan *p, bool passes)
{
    constexpr uint64_t URGENT_MS = 11 * 1000;

    if (sim->scene.rules.is_revert && !sim->scene.rules.is_strict &&
        sim->now_ms - p->wait.began_ms > URGENT_MS) {
        sim_violate(sim, "urgent: a rollback waits too long for a host");
    }
    sim_for_each_host (h, sim) {
        const bool has_answered = sim_host_takes_part(sim, h) && h->rested_ms > p->wait.began_ms;

        for (unsigned i = 0; i < h->n_services && has_answered && passes; i++) {
            const struct sim_service *s = &h->services[i];
            const bool has_check = s->is_changed && !sim->scene.skips_checks;
            const bool is_excused = sim->scene.rules.is_revert && s->past != PAST_NONE;

            if (has_check && !is_excused && sim_passes_check(s, false) &&
                !sim_passes_check(s, true) && sim_plan_find(p, h)->answer.number != 0) {
                sim_violate(sim, "plan: it passes, although the check fails on %s", h->name);
            }
        }
    }
}

/* ---- the exit code ---- */

void sim_judge_exit_code(struct sim *sim, bool reaches_no_host)
{
    bool is_any_present = false, is_any_holding = false;

    sim_for_each_host (h, sim) {
        if (sim_changes(h)) {
            is_any_present = is_any_present || sim_host_takes_part(sim, h) || h->changed_ms != 0;
            is_any_holding = is_any_holding || (h->changed_ms != 0 && !h->has_trouble);
        }
    }
    sim->totals->unreached += reaches_no_host;
    if (!reaches_no_host && !is_any_present) {
        sim_violate(sim, "exit: the code is 0, although no changed host has taken part");
    }
    if (reaches_no_host && is_any_holding) {
        sim_violate(sim, "exit: the code is 7, although a host has tested the version");
    }
}
