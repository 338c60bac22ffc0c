/* A service has its previous files or the new ones, and runs with either. The real cycle moves the
 * files, as under agent/change/runner.c. */
#include "apply_sim.h"

enum { WORK_MS = 20, SLOW_WORK_MS = 200, RESTART_MS = 600, LATE_MS_MAX = 6000 };

const char *const sim_service_names[SIM_SERVICES] = {"a", "b"};

/* ---- visitors ---- */

static bool has_moved_first_group(const struct sim *sim)
{
    for (unsigned i = 0; i < sim->n_hosts; i++) {
        if (sim->hosts[i].group == 0 && !sim->hosts[i].services[0].runs_new_files) {
            return false;
        }
    }
    return true;
}

bool sim_serves(const struct sim *sim, const struct sim_host *h, unsigned service)
{
    const struct sim_service *s = &h->services[service];

    if (sim->now_ms < s->starts_at_ms) {
        return false;
    }
    if (h->shares_program && h->services[0].has_new_files != h->services[1].has_new_files) {
        return false;
    }
    if (h->group == SIM_GROUPS - 1 && sim->scene.harms_witnesses && has_moved_first_group(sim)) {
        return false;
    }
    if (!s->runs_new_files) {
        return !s->was_down;
    }
    if (h->has_put && sim->scene.has_harmful_put) {
        return false;
    }
    return s->fault == FAULT_NONE || (s->fault == FAULT_LATE && sim->now_ms < s->dies_at_ms);
}

bool sim_changes(const struct sim_host *h)
{
    return h->services[0].is_changed;
}

/* ---- the work of a cycle ---- */

static void begin_reload(struct sim *sim, struct sim_service *s)
{
    sim->totals->old_backends += s->has_cycle && s->backend < s->running_backend;
    s->running_backend = s->backend;
    s->runs_new_files = s->has_new_files;
    s->starts_at_ms = sim->scene.restarts ? sim->now_ms + RESTART_MS : 0;
    s->dies_at_ms = sim->now_ms + chance_below(&sim->chance, LATE_MS_MAX);
}

static void exchange(struct sim_service *s)
{
    s->backend = s->is_swapped ? s->saved_backend : s->rendered_backend;
    s->has_new_files = !s->has_new_files;
    s->is_swapped = !s->is_swapped;
}

static struct cycle_event end_work(struct sim *sim, struct sim_host *h, unsigned service)
{
    struct sim_service *s = &h->services[service];
    struct cycle_event e = {.kind = EVENT_DONE, .ok = true, .reason.cause = "a fault"};

    switch (s->work.work) {
    case WORK_STAGE:
        e.staged = (struct staged){.as = STAGED_READY, .was_taken = true};
        break;
    case WORK_CHECK:
        e.ok = s->fault != FAULT_CHECK;
        break;
    case WORK_VERIFY:
        e.ok = sim_serves(sim, h, service);
        break;
    case WORK_SWAP:
    case WORK_RESTORE:
        exchange(s);
        break;
    case WORK_RELOAD:
        e.ok = !s->has_new_files || s->fault != FAULT_RELOAD;
        break;
    case WORK_ACCEPT:
    case WORK_REFUSE:
        s->is_swapped = false;
        break;
    case WORK_CONTROL:
        break;
    default:
        decree_fatal("a tentative attempt has no work %d", s->work.work);
    }
    e.ok = e.ok && (!s->is_canceled || s->work.work == WORK_SWAP); /* no job is canceled */
    return e;
}

static void begin_work(struct sim *sim, struct sim_service *s, struct cycle_action action)
{
    /* A swap waits for the disk. It must span several ticks, or no news would arrive during it. */
    const bool is_slow = action.work == WORK_CHECK || action.work == WORK_SWAP;

    s->work = action;
    s->is_canceled = false;
    s->done_ms = sim->now_ms + 1 + chance_exp(&sim->chance, is_slow ? SLOW_WORK_MS : WORK_MS);
    if (action.work == WORK_RELOAD) {
        begin_reload(sim, s);
        s->done_ms = MAX(s->done_ms, s->starts_at_ms);
    }
}

/* ---- the shell of a cycle ---- */

static struct cycle_facts facts_of(
    const struct sim *sim, const struct sim_host *h, unsigned service)
{
    static const struct finding ok = {.state = SERVICE_OK};

    return (struct cycle_facts){.now_ms = sim->now_ms,
        .host = h->name,
        .service = sim_service_names[service],
        .cohort = "",
        .has_check = true,
        .has_reload = true,
        .has_verify = true,
        .verify_timeout_ms = SIM_VERIFY_MS,
        .settle_ms = sim->scene.settle_ms,
        .has_former = true,
        .former_verify_timeout_ms = SIM_VERIFY_MS,
        .former_has_reload = true,
        .policy = proposed_cycle_policy(&h->agent.call, sim_service_names[service]),
        .is_awaited = true,
        .leftover = &ok};
}

static void step(struct sim *sim, struct sim_host *h, unsigned service, struct cycle_event e)
{
    const struct cycle_facts f = facts_of(sim, h, service);
    struct sim_service *s = &h->services[service];
    struct cycle_action a;

    do {
        a = cycle_step(&s->cycle, &f, &e);
        s->rendered_backend = a.work == WORK_READ ? sim->backend : s->rendered_backend;
        s->is_canceled = s->is_canceled || (a.notices & NOTICE_CANCEL) != 0;
        e = (struct cycle_event){.kind = EVENT_DONE, .ok = true, .read.revision = SIM_PLAN};
    } while (a.work == WORK_READ || a.work == WORK_RENDER || a.work == WORK_YIELD);
    if (a.work != WORK_NONE) {
        sim_trace(sim, "%s %s: work %d", h->name, f.service, a.work);
        begin_work(sim, s, a);
    }
}

void sim_cycle_tell(struct sim *sim, struct sim_host *h, unsigned service, enum cycle_event_kind e)
{
    step(sim, h, service, (struct cycle_event){.kind = e});
}

void sim_cycle_start(struct sim *sim, struct sim_host *h, unsigned service)
{
    h->services[service].has_cycle = true;
    cycle_init(&h->services[service].cycle, chance_next(&sim->chance));
    sim_cycle_tell(sim, h, service, EVENT_RETRY);
}

void sim_cycle_tick(struct sim *sim, struct sim_host *h, unsigned service)
{
    struct sim_service *s = &h->services[service];
    uint64_t deadline_ms;

    if (!s->has_cycle) {
        return;
    }
    if (s->done_ms != 0 && sim->now_ms >= s->done_ms) {
        s->done_ms = 0;
        step(sim, h, service, end_work(sim, h, service));
    }
    deadline_ms = s->cycle.state == CYCLE_ATTEMPTING ? s->cycle.attempt.deadline_ms : 0;
    if (s->done_ms == 0 && deadline_ms != 0 && sim->now_ms >= deadline_ms) {
        sim_cycle_tell(sim, h, service, EVENT_TIMER);
    }
}

void sim_cycle_end(struct sim_service *s)
{
    if (s->has_cycle) {
        cycle_deinit(&s->cycle);
    }
    s->has_cycle = false;
    s->done_ms = 0;
}

void sim_recover(struct sim *sim, struct sim_host *h, unsigned service)
{
    struct sim_service *s = &h->services[service];

    if (s->is_swapped) {
        exchange(s);
    }
    if (s->runs_new_files != s->has_new_files) {
        begin_reload(sim, s);
    }
}
