/* The shell of the tryouts of a host, as agent/turn/tryouts.c and tryout_service.c are on a real
 * host. */
#include "apply_sim.h"

enum { JOB_MS = 100 };

void sim_tryouts_begin(struct sim *sim, struct sim_host *h, const struct host_call *call)
{
    for (unsigned i = 0; i < h->n_services; i++) {
        struct sim_service *s = &h->services[i];
        struct sim_runner *r = &s->runner;

        if (texts_have(call->services, sim_service_names[i]) && !r->is_in_tryout) {
            r->is_in_tryout = true;
            r->tryout =
                (struct tryout){&r->cycle, call->is_restart ? TRYOUT_RESTARTS : TRYOUT_CHANGES,
                    .has_checkpoint = s->has_checkpoint};
            sim_cycle_tell(sim, h, i, EVENT_HALT);
        }
    }
}

enum tryout_state sim_tryouts_slowest(const struct sim_host *h)
{
    enum tryout_state slowest = TRYOUT_ENDED;

    for (unsigned i = 0; i < h->n_services; i++) {
        if (h->services[i].runner.is_in_tryout) {
            slowest = MIN(slowest, tryout_progress(&h->services[i].runner.tryout));
        }
    }
    return slowest;
}

static void end_job(struct sim_service *s)
{
    struct sim_runner *r = &s->runner;

    if (r->job == TRYOUT_COMMIT) {
        (void)sim_undo(s, false);
        s->has_checkpoint = false;
        s->is_committed = true;
    } else if (r->job == TRYOUT_RESTORE) {
        r->has_undone = sim_undo(s, true) || s->has_unit_tasks;
    } else if (r->job == TRYOUT_CLOSE) {
        s->is_owed = false;
    }
    r->job = TRYOUT_WAIT;
}

static void work(struct sim *sim, struct sim_host *h, unsigned i, enum tryout_work what)
{
    static const enum cycle_event_kind events[] = {[TRYOUT_INSTALL] = EVENT_WAKE,
        [TRYOUT_REFRESH] = EVENT_WAKE,
        [TRYOUT_RELOAD] = EVENT_RELOAD,
        [TRYOUT_SWAP] = EVENT_SWAP,
        [TRYOUT_HALT] = EVENT_HALT,
        [TRYOUT_INTERRUPT] = EVENT_INTERRUPT};
    struct sim_runner *r = &h->services[i].runner;

    sim->totals->refreshed += what == TRYOUT_REFRESH;
    if (what >= TRYOUT_INSTALL && what <= TRYOUT_RELOAD) {
        r->policy = tryout_policy(&r->tryout);
        cycle_put_aside(&r->cycle);
        cycle_resume(&r->cycle);
    }
    if (what == TRYOUT_STOP_UNITS) {
        sim->totals->slow_rollbacks++;
        r->job = what;
        r->job_done_ms = sim_stop_units(sim, &h->services[i]);
    } else if (what >= TRYOUT_COMMIT) {
        r->job = what;
        r->job_done_ms = sim->now_ms + chance_exp(&sim->chance, JOB_MS);
    } else if (what >= TRYOUT_INSTALL && what != TRYOUT_FOLLOW) {
        sim_cycle_tell(sim, h, i, events[what]);
    }
}

static bool step(struct sim *sim, struct sim_host *h, unsigned i)
{
    struct sim_service *s = &h->services[i];
    struct sim_runner *r = &s->runner;
    const bool was_at_risk = r->tryout.may_be_left_down;
    enum tryout_work what;

    if (r->job != TRYOUT_WAIT && sim->now_ms >= r->job_done_ms) {
        end_job(s);
    }
    if (r->job != TRYOUT_WAIT) {
        return false;
    }
    what = tryout_step(&r->tryout,
        &(struct tryout_facts){.goal = h->agent.goal,
            .call = &h->agent.call,
            .slowest = sim_tryouts_slowest(h),
            .n_delayed = h->services[1].runner.is_in_tryout &&
                tryout_is_delayed(&h->services[1].runner.tryout),
            .signs = sim_signs(sim, h, i),
            .has_previous = true,
            .must_stop_units = sim_has_units(sim, i) && s->files.is_new,
            .has_undone = r->has_undone,
            .has_moved = i == 0 && s->files.backend != h->agent.backend});
    if (r->tryout.may_be_left_down != was_at_risk) {
        s->is_left_down = r->tryout.may_be_left_down;
    }
    work(sim, h, i, what);
    return what != TRYOUT_WAIT;
}

static void release(struct sim *sim, struct sim_host *h, unsigned i)
{
    struct sim_runner *r = &h->services[i].runner;

    decree_assert(r->tryout.state == TRYOUT_ENDED);
    finding_clear(&r->tryout.failure);
    r->is_in_tryout = false;
    r->policy = (struct attempt_policy){0};
    cycle_take_back(&r->cycle);
    if (!h->agent.is_stopping) {
        cycle_resume(&r->cycle);
        sim_cycle_tell(sim, h, i, EVENT_WAKE);
    }
}

enum changes_state sim_tryouts_step(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    enum changes_state all = CHANGES_NONE;

    for (unsigned i = 0; i < h->n_services; i++) {
        const struct sim_runner *r = &h->services[i].runner;

        if (!r->is_in_tryout) {
            continue;
        }
        while (step(sim, h, i)) {}
        if (r->tryout.verdict != CHANGES_NONE && a->failed_service == NULL) {
            a->failed_service = sim_service_names[i];
            a->failed_state = r->tryout.failure.state;
        }
        all = MAX(all, tryout_changes(&r->tryout, a->goal));
        if (r->tryout.state == TRYOUT_ENDED && sim_tryouts_slowest(h) > TRYOUT_RESTORED) {
            release(sim, h, i);
        }
    }
    return all;
}

void sim_tryouts_finish(struct sim *sim, struct sim_host *h)
{
    for (unsigned i = 0; i < h->n_services; i++) {
        if (h->services[i].runner.is_in_tryout) {
            release(sim, h, i);
        }
    }
    h->agent.goal = GOAL_HALT;
}
