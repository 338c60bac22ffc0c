/* The shell of the holds of a host, as agent/turn/holds.c and held_service.c are on a real host. */
#include "apply_sim.h"

enum { JOB_MS = 100 };

void sim_holds_begin(struct sim *sim, struct sim_host *h, const struct host_call *call)
{
    for (unsigned i = 0; i < h->n_services; i++) {
        struct sim_service *s = &h->services[i];
        struct sim_runner *r = &s->runner;

        if (texts_have(call->services, sim_service_names[i]) && !r->is_held) {
            r->is_held = true;
            r->hold = (struct hold){&r->cycle, call->is_restart ? HOLD_RESTARTS : HOLD_CHANGES,
                .has_checkpoint = s->has_checkpoint};
            sim_cycle_tell(sim, h, i, EVENT_HALT);
        }
    }
}

enum hold_state sim_holds_slowest(const struct sim_host *h)
{
    enum hold_state slowest = HOLD_ENDED;

    for (unsigned i = 0; i < h->n_services; i++) {
        if (h->services[i].runner.is_held) {
            slowest = MIN(slowest, hold_progress(&h->services[i].runner.hold));
        }
    }
    return slowest;
}

static void end_job(struct sim_service *s)
{
    struct sim_runner *r = &s->runner;

    if (r->job == HOLD_COMMIT) {
        (void)sim_undo(s, false);
        s->has_checkpoint = false;
        s->is_committed = true;
    } else if (r->job == HOLD_RESTORE) {
        r->has_undone = sim_undo(s, true) || s->has_unit_tasks;
    } else if (r->job == HOLD_CLOSE) {
        s->is_owed = false;
    }
    r->job = HOLD_WAIT;
}

static void work(struct sim *sim, struct sim_host *h, unsigned i, enum hold_work what)
{
    static const enum cycle_event_kind events[] = {[HOLD_INSTALL] = EVENT_WAKE,
        [HOLD_REFRESH] = EVENT_WAKE,
        [HOLD_RELOAD] = EVENT_RELOAD,
        [HOLD_SWAP] = EVENT_SWAP,
        [HOLD_HALT] = EVENT_HALT,
        [HOLD_INTERRUPT] = EVENT_INTERRUPT};
    struct sim_runner *r = &h->services[i].runner;

    sim->totals->refreshed += what == HOLD_REFRESH;
    if (what >= HOLD_INSTALL && what <= HOLD_RELOAD) {
        r->policy = hold_policy(&r->hold);
        cycle_put_aside(&r->cycle);
        cycle_resume(&r->cycle);
    }
    if (what == HOLD_STOP_UNITS) {
        sim->totals->slow_rollbacks++;
        r->job = what;
        r->job_done_ms = sim_stop_units(sim, &h->services[i]);
    } else if (what >= HOLD_COMMIT) {
        r->job = what;
        r->job_done_ms = sim->now_ms + chance_exp(&sim->chance, JOB_MS);
    } else if (what >= HOLD_INSTALL && what != HOLD_FOLLOW) {
        sim_cycle_tell(sim, h, i, events[what]);
    }
}

static bool step(struct sim *sim, struct sim_host *h, unsigned i)
{
    struct sim_service *s = &h->services[i];
    struct sim_runner *r = &s->runner;
    const bool was_at_risk = r->hold.may_be_left_down;
    enum hold_work what;

    if (r->job != HOLD_WAIT && sim->now_ms >= r->job_done_ms) {
        end_job(s);
    }
    if (r->job != HOLD_WAIT) {
        return false;
    }
    what = hold_step(&r->hold,
        &(struct hold_facts){.goal = h->agent.goal,
            .call = &h->agent.call,
            .slowest = sim_holds_slowest(h),
            .n_delayed =
                h->services[1].runner.is_held && hold_is_delayed(&h->services[1].runner.hold),
            .signs = sim_signs(sim, h, i),
            .has_previous = true,
            .must_stop_units = sim_has_units(sim, i) && s->files.is_new,
            .has_undone = r->has_undone,
            .has_moved = i == 0 && s->files.backend != h->agent.backend});
    if (r->hold.may_be_left_down != was_at_risk) {
        s->is_left_down = r->hold.may_be_left_down;
    }
    work(sim, h, i, what);
    return what != HOLD_WAIT;
}

static void release(struct sim *sim, struct sim_host *h, unsigned i)
{
    struct sim_runner *r = &h->services[i].runner;

    decree_assert(r->hold.state == HOLD_ENDED);
    finding_clear(&r->hold.failure);
    r->is_held = false;
    r->policy = (struct attempt_policy){0};
    cycle_take_back(&r->cycle);
    if (!h->agent.is_stopping) {
        cycle_resume(&r->cycle);
        sim_cycle_tell(sim, h, i, EVENT_WAKE);
    }
}

enum changes_state sim_holds_step(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    enum changes_state all = CHANGES_NONE;

    for (unsigned i = 0; i < h->n_services; i++) {
        const struct sim_runner *r = &h->services[i].runner;

        if (!r->is_held) {
            continue;
        }
        while (step(sim, h, i)) {}
        if (r->hold.verdict != CHANGES_NONE && a->failed_service == NULL) {
            a->failed_service = sim_service_names[i];
            a->failed_state = r->hold.failure.state;
        }
        all = MAX(all, hold_changes(&r->hold, a->goal));
        if (r->hold.state == HOLD_ENDED && sim_holds_slowest(h) > HOLD_RESTORED) {
            release(sim, h, i);
        }
    }
    return all;
}

void sim_holds_finish(struct sim *sim, struct sim_host *h)
{
    for (unsigned i = 0; i < h->n_services; i++) {
        if (h->services[i].runner.is_held) {
            release(sim, h, i);
        }
    }
    h->agent.goal = GOAL_HALT;
}
