/* The steps of a command around its coordinator, as cli/apply/apply_steps.c has them:
 *
 *     lock -> read the roles -> lend -> open the plan -> ask -> call -> give back -> unlock
 *
 * The real site_lock.h decides who goes on. A seed has an apply, and may add plans and repetitions
 * of the apply, which arrive at any time. Each step takes some time, so that the jobs interleave.
 */
#include "apply_sim.h"

enum { STEP_MS = 150, ARRIVAL_MS = 10 * 1000, KILLED_LOCK_MS = 10 * 1000 };

#define sim_for_each_job(j, sim)                                                                   \
    for (struct sim_job * (j) = (sim)->jobs.all; (j) < (sim)->jobs.all + (sim)->jobs.n; (j)++)

bool sim_is_denied(const struct sim *sim)
{
    const struct sim_jobs *jobs = &sim->jobs;

    return (jobs->needs_grant && !jobs->is_granted) || sim->now_ms < jobs->revoked_until_ms;
}

bool sim_jobs_have_ended(const struct sim *sim)
{
    for (unsigned i = 0; i < sim->jobs.n; i++) {
        if (sim->jobs.all[i].state != JOB_ENDED) {
            return false;
        }
    }
    return true;
}

void sim_jobs_start(struct sim *sim)
{
    struct sim_jobs *jobs = &sim->jobs;
    const bool is_apply = !sim->scene.rules.is_revert && !sim->scene.rules.is_restart;

    jobs->chance = chance_of(sim->seed, 3);
    jobs->n = 1;
    if (!is_apply || chance_below(&jobs->chance, 2) == 0) {
        return;
    }
    jobs->needs_grant = chance_below(&jobs->chance, 3) != 0;
    jobs->n += 1 + (unsigned)chance_below(&jobs->chance, SIM_JOBS_MAX - 1);
    for (struct sim_job *j = jobs->all + 1; j < jobs->all + jobs->n; j++) {
        const bool is_prompt = chance_below(&jobs->chance, 2) == 0;

        j->is_dry_run = chance_below(&jobs->chance, 2) == 0;
        j->due_ms = sim->now_ms + chance_below(&jobs->chance, is_prompt ? STEP_MS : ARRIVAL_MS);
    }
}

static void move(struct sim *sim, struct sim_job *j, enum job_state to)
{
    sim_trace(sim, "job %d: state %d", (int)(j - sim->jobs.all), to);
    j->state = to;
    j->began_ms = sim->now_ms;
    j->due_ms = sim->now_ms + (sim->jobs.n > 1 ? chance_exp(&sim->jobs.chance, STEP_MS) : 0);
}

/* ---- the lock ---- */

static bool runs_apply(const struct sim *sim)
{
    const struct sim_job *asking = sim->jobs.asking;

    return (asking != NULL && !asking->is_dry_run) || sim->now_ms < sim->plan_ends_ms;
}

static void seek_lock(struct sim *sim, struct sim_job *j)
{
    struct lock_facts facts = {.manner = j->is_dry_run ? LOCK_WAITS_BRIEFLY : LOCK_QUEUES,
        .has_ticket = j->ticket != 0,
        .runs_apply = runs_apply(sim),
        .waited_ms = sim->now_ms - j->began_ms};

    sim_for_each_job (other, sim) {
        facts.is_locked = facts.is_locked || other->holds_lock;
        facts.n_ahead += other->ticket != 0 && (j->ticket == 0 || other->ticket < j->ticket);
    }
    switch (site_lock_next(&facts)) {
    case LOCK_TAKE:
        j->holds_lock = true;
        move(sim, j, JOB_READING);
        break;
    case LOCK_TAKE_TICKET:
        j->ticket = ++sim->jobs.n_tickets;
        j->queued_since_ms = j->began_ms;
        sim->totals->queued++;
        break;
    case LOCK_GIVE_UP:
        move(sim, j, JOB_ENDED);
        break;
    default:
        break;
    }
}

/* ---- the plan ---- */

static void ask(struct sim *sim, struct sim_job *j)
{
    if (!sim_plan_has_ended(sim, j->plan)) {
        return;
    }
    sim->jobs.asking = NULL;
    if (sim->jobs.needs_grant && !sim->jobs.is_granted) {
        sim_violate(sim, "lock: another job has taken back a permission that a plan needs");
    }
    if (!sim_plan_passes(sim, j->plan) || j->is_dry_run || sim_is_denied(sim)) {
        j->plan = sim_plan_free(j->plan);
        move(sim, j, JOB_GIVING_BACK);
        return;
    }
    sim_command_start(sim, TAKE_PTR(j->plan));
    move(sim, j, JOB_CALLING);
}

/* A killed command gives nothing back, and its lock ends with its lease. */
static void await_coordinator(struct sim *sim, struct sim_job *j)
{
    if (!sim->command.has_ended) {
        return;
    }
    if (sim->plan_ends_ms <= sim->now_ms) {
        move(sim, j, JOB_GIVING_BACK);
        return;
    }
    move(sim, j, JOB_UNLOCKING);
    j->due_ms = sim->now_ms + KILLED_LOCK_MS;
}

static void step(struct sim *sim, struct sim_job *j)
{
    struct sim_jobs *jobs = &sim->jobs;

    switch (j->state) {
    case JOB_ARRIVING:
        move(sim, j, JOB_LOCKING);
        break;
    case JOB_LOCKING:
        seek_lock(sim, j);
        break;
    case JOB_READING:
        j->lends = jobs->needs_grant && !jobs->is_granted;
        move(sim, j, JOB_LENDING);
        break;
    case JOB_LENDING:
        jobs->is_granted = jobs->is_granted || j->lends;
        move(sim, j, JOB_OPENING);
        break;
    case JOB_OPENING:
        if (sim->is_written) {
            move(sim, j, JOB_UNLOCKING);
        } else if (jobs->asking == NULL && sim->now_ms >= sim->plan_ends_ms) {
            jobs->asking = j;
            j->plan = sim_plan_open(sim, j->queued_since_ms);
            move(sim, j, JOB_ASKING);
        }
        break;
    case JOB_ASKING:
        ask(sim, j);
        break;
    case JOB_CALLING:
        await_coordinator(sim, j);
        break;
    case JOB_GIVING_BACK:
        jobs->is_granted = jobs->is_granted && (!j->lends || sim->is_written);
        move(sim, j, JOB_UNLOCKING);
        break;
    default:
        j->holds_lock = false;
        j->ticket = 0;
        move(sim, j, JOB_ENDED);
    }
}

void sim_jobs_tick(struct sim *sim)
{
    sim_for_each_job (j, sim) {
        if (j->state != JOB_ENDED && sim->now_ms >= j->due_ms) {
            step(sim, j);
        }
    }
}
