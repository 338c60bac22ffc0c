/* A service has its previous files or the new ones, and runs with either. The real cycle moves the
 * files, as under agent/runner. */
#include "apply_sim.h"

enum { WORK_MS = 20, SLOW_WORK_MS = 200, RESTART_MS = 600, LATE_MS_MAX = 6000, CRASH_MS = 700 };

const char *const sim_service_names[SIM_SERVICES] = {"a", "b"};

/* ---- visitors ---- */

static bool has_moved_first_group(const struct sim *sim)
{
    for (unsigned i = 0; i < sim->n_hosts; i++) {
        if (sim->hosts[i].group == 0 && !sim->hosts[i].services[0].running.is_new) {
            return false;
        }
    }
    return true;
}

bool sim_serves(const struct sim *sim, const struct sim_host *h, unsigned service)
{
    const struct sim_service *s = &h->services[service];

    if (sim->now_ms < s->starts_at_ms || s->is_killed) {
        return false;
    }
    if (h->shares_program && h->services[0].files.is_new != h->services[1].files.is_new) {
        return false;
    }
    if (h->group == SIM_GROUPS - 1 && sim->scene.harms_witnesses && has_moved_first_group(sim)) {
        return false;
    }
    if (!s->running.is_new) {
        return !s->was_down;
    }
    if (h->has_put && sim->scene.has_harmful_put) {
        return false;
    }
    return s->fault == FAULT_LATE ? sim->now_ms < s->dies_at_ms : s->fault < FAULT_WRONG;
}

bool sim_is_announced(const struct sim *sim, const struct sim_host *h, unsigned service)
{
    const struct sim_service *s = &h->services[service];
    const bool is_dead =
        s->running.is_new && s->fault == FAULT_INSTANCE && sim->now_ms >= s->dies_at_ms;

    return sim_serves(sim, h, service) && !is_dead;
}

bool sim_changes(const struct sim_host *h)
{
    return h->services[0].is_changed;
}

bool sim_passes_check(const struct sim_service *s, bool has_new_files)
{
    return s->past != PAST_BAD_CHECK && !(has_new_files && s->fault == FAULT_CHECK);
}

bool sim_is_unable(const struct sim_service *s)
{
    if (s->was_down) {
        return true;
    }
    if (s->past == PAST_EDIT || s->past == PAST_FAILED_WRITE) {
        return s->fault == FAULT_WRITE; /* nobody can tell whose fault this write is */
    }
    return s->past == PAST_EDIT_IN_THE_WAY || s->past == PAST_FULL_DISK ||
        s->past == PAST_BAD_CHECK;
}

/* ---- units ---- */

bool sim_has_units(const struct sim *sim, unsigned service)
{
    return service == 1 && sim->scene.stop_ms != 0;
}

uint64_t sim_stop_units(const struct sim *sim, struct sim_service *s)
{
    if (!s->is_dependent_stopped) {
        s->stopped_at_ms = sim->now_ms + sim->scene.stop_ms;
    }
    s->has_unit_tasks = s->is_dependent_stopped = true;
    return s->stopped_at_ms;
}

static void start_units(struct sim_service *s)
{
    if (!s->runner.is_canceled) {
        s->has_unit_tasks = s->is_dependent_stopped = false;
    }
}

/* ---- the work of a cycle ---- */

static void begin_reload(struct sim *sim, const struct sim_host *h, struct sim_service *s)
{
    const unsigned life_ms = s->fault == FAULT_CRASH ? CRASH_MS : LATE_MS_MAX;

    sim_judge_reload(sim, h, s);
    if (!s->running.is_new) {
        s->changed_ms = sim->now_ms;
        s->dies_at_ms = sim->now_ms + chance_below(&sim->chance, life_ms);
    }
    s->running = s->files;
    s->is_killed = s->is_killed || (s->files.is_new && s->fault == FAULT_FATAL && !s->was_down);
    s->starts_at_ms = sim->scene.restarts ? sim->now_ms + RESTART_MS : 0;
    s->was_down = s->was_down && !sim->scene.rules.is_restart;
    s->n_reloads++;
}

bool sim_undo(struct sim_service *s, bool with_checkpoint)
{
    const bool goes_to_checkpoint = with_checkpoint && s->has_checkpoint;

    if (!s->is_swapped && !goes_to_checkpoint) {
        return false;
    }
    s->files = goes_to_checkpoint ? s->checkpoint : s->undo;
    s->has_checkpoint = s->has_checkpoint && !with_checkpoint;
    s->is_swapped = false;
    return s->is_owed = true;
}

static bool has_version_terms(const struct sim_runner *r)
{
    return r->policy.leaves_failure;
}

static struct staged stage(struct sim_service *s)
{
    const struct sim_files *wanted = &s->runner.rendered;

    (void)sim_undo(s, !has_version_terms(&s->runner));
    return (struct staged){
        .as = wanted->is_new == s->files.is_new && wanted->backend == s->files.backend
            ? STAGED_SAME
            : STAGED_READY,
        .needs_reload = s->is_owed || s->has_unit_tasks,
        .was_taken = true};
}

static void swap(struct sim_service *s)
{
    if (has_version_terms(&s->runner) && !s->has_checkpoint) {
        s->checkpoint = s->files;
        s->has_checkpoint = true;
    }
    s->undo = s->files;
    s->files = s->runner.rendered;
    s->is_swapped = true;
}

static void end_job(struct sim_service *s, const struct cycle_action *a)
{
    if (a->work == WORK_SWAP) {
        swap(s);
    } else if (a->work == WORK_RESTORE) {
        s->files = s->undo;
    } else {
        s->files = a->work == WORK_REAPPLY ? s->runner.rendered : s->files;
        s->is_owed = a->work == WORK_REFUSE ? a->stays_down : a->work != WORK_ACCEPT;
        s->is_swapped = false;
    }
}

static struct cycle_event end_work(struct sim *sim, struct sim_host *h, unsigned service)
{
    struct sim_service *s = &h->services[service];
    struct sim_runner *r = &s->runner;
    struct cycle_event e = {.kind = EVENT_DONE, .ok = true, .reason.cause = "a fault"};

    switch (r->work.work) {
    case WORK_STAGE:
        e.staged = stage(s);
        if (s->past == PAST_EDIT_IN_THE_WAY && r->rendered.is_new) {
            e.staged.as = STAGED_LEFT;
            e.failure = SERVICE_EDITED;
            sim->totals->unwritable++;
        }
        e.staged.has_units = sim_has_units(sim, service) && e.staged.as == STAGED_READY;
        return e;
    case WORK_START_UNITS:
        sim->totals->started_after_failure++;
        start_units(s);
        break;
    case WORK_CHECK:
        e.ok = !r->rendered.is_new || sim_passes_check(s, true);
        break;
    case WORK_VERIFY:
        e.ok = sim_serves(sim, h, service);
        break;
    case WORK_CHECK_INSTANCE:
        e.ok = sim_is_announced(sim, h, service);
        break;
    case WORK_DRAIN:
        r->is_drained = true;
        sim->totals->drained++;
        break;
    case WORK_RELOAD:
        e.ok = !s->files.is_new || s->fault != FAULT_RELOAD;
        start_units(s);
        break;
    case WORK_CONTROL:
    case WORK_STOP_UNITS:
        break;
    default:
        e.reason.is_host_defect = s->past == PAST_FULL_DISK;
        e.ok = r->work.work != WORK_SWAP || !r->rendered.is_new ||
            (s->fault != FAULT_WRITE && !e.reason.is_host_defect);
        if (e.ok) {
            end_job(s, &r->work);
        }
        return e;
    }
    e.ok = e.ok && !r->is_canceled;
    return e;
}

static void begin_work(
    struct sim *sim, const struct sim_host *h, struct sim_service *s, struct cycle_action action)
{
    /* A swap waits for the disk. It must span several ticks, or no news would arrive during it. */
    const bool is_slow =
        action.work == WORK_CHECK || action.work == WORK_SWAP || action.work == WORK_DRAIN;
    struct sim_runner *r = &s->runner;

    decree_assert(r->done_ms == 0 && r->job == TRYOUT_WAIT);
    r->work = action;
    r->is_canceled = false;
    r->done_ms = sim->now_ms + 1 + chance_exp(&sim->chance, is_slow ? SLOW_WORK_MS : WORK_MS);
    if (action.work == WORK_STOP_UNITS) {
        r->done_ms = MAX(r->done_ms, sim_stop_units(sim, s));
    }
    if (action.work == WORK_RELOAD || action.work == WORK_START_UNITS) {
        r->done_ms = MAX(r->done_ms, s->stopped_at_ms);
    }
    if (action.work == WORK_RELOAD) {
        begin_reload(sim, h, s);
        r->done_ms = MAX(r->done_ms, s->starts_at_ms);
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
        .has_instance = sim->scene.has_instance,
        .drains = sim->scene.drains,
        .verify_timeout_ms = SIM_VERIFY_MS,
        .policy = h->services[service].runner.policy,
        .signs = {true, sim->scene.has_instance, SIM_VERIFY_MS, 60 * 1000},
        .leftover = &ok};
}

struct monitor_facts sim_signs(const struct sim *sim, const struct sim_host *h, unsigned service)
{
    const struct cycle_facts f = facts_of(sim, h, service);

    return cycle_monitor_facts(&h->services[service].runner.cycle, &f);
}

static void heed(struct sim *sim, struct sim_runner *r, unsigned notices)
{
    r->is_canceled = r->is_canceled || (notices & NOTICE_CANCEL) != 0;
    if (r->is_canceled && r->work.work == WORK_STOP_UNITS) { /* systemd goes on alone */
        r->done_ms = MIN(r->done_ms, sim->now_ms);
    }
    r->is_drained = r->is_drained && (notices & NOTICE_RELEASE) == 0;
    if ((notices & NOTICE_RECHECK) != 0) {
        r->sign_done_ms = sim->now_ms + 1 + chance_exp(&sim->chance, WORK_MS);
    }
}

static void step(struct sim *sim, struct sim_host *h, unsigned service, struct cycle_event e)
{
    const struct cycle_facts f = facts_of(sim, h, service);
    struct sim_service *s = &h->services[service];
    struct sim_runner *r = &s->runner;
    struct cycle_action a;

    do {
        a = cycle_step(&r->cycle, &f, &e);
        heed(sim, r, a.notices);
        e = (struct cycle_event){.kind = EVENT_DONE, .ok = true, .read.revision = SIM_PLAN};
        if (a.work == WORK_READ) {
            e.ok = !h->is_paused || r->policy.knows_health;
        } else if (a.work == WORK_RENDER) {
            r->rendered = (struct sim_files){
                has_version_terms(r) || s->is_committed, service == 0 ? h->agent.backend : 0};
        }
    } while (a.work == WORK_READ || a.work == WORK_RENDER || a.work == WORK_YIELD);
    if (a.work != WORK_NONE) {
        sim_trace(sim, "%s %s: work %d", h->name, f.service, a.work);
        begin_work(sim, h, s, a);
    }
}

void sim_cycle_tell(struct sim *sim, struct sim_host *h, unsigned service, enum cycle_event_kind e)
{
    step(sim, h, service, (struct cycle_event){.kind = e});
}

static void tell_news(struct sim *sim, struct sim_host *h, unsigned service)
{
    struct sim_service *s = &h->services[service];
    struct sim_runner *r = &s->runner;
    const bool follows = service == 0 && (!r->is_in_tryout || r->tryout.state == TRYOUT_SERVING);

    if (follows && r->told_backend != h->agent.backend) {
        r->told_backend = h->agent.backend;
        step(sim, h, service,
            (struct cycle_event){.kind = EVENT_WAKE, .has_live = true, .is_live = true});
    }
    if (s->fault == FAULT_CRASH && s->running.is_new && sim->now_ms >= s->dies_at_ms) {
        s->dies_at_ms = sim->now_ms + CRASH_MS;
        step(sim, h, service, (struct cycle_event){.kind = EVENT_CRASH, .unit = "app.service"});
    }
}

/* A service recovers before its host has claimed any call, so the host must notice that. */
static void recover(struct sim *sim, struct sim_host *h, struct sim_service *s)
{
    if (s->recovers && sim->command.run > 0) {
        s->recovers = false;
        s->was_down = h->agent.done_turn != 0 || h->has_trouble;
    }
}

void sim_cycle_tick(struct sim *sim, struct sim_host *h, unsigned service)
{
    struct sim_runner *r = &h->services[service].runner;
    const struct cycle_facts f = facts_of(sim, h, service);
    uint64_t deadline_ms;

    if (!r->is_in_tryout && !h->services[service].running.is_new && sim_serves(sim, h, service)) {
        h->services[service].is_left_down = false;
    }
    recover(sim, h, &h->services[service]);
    tell_news(sim, h, service);
    if (r->done_ms != 0 && sim->now_ms >= r->done_ms) {
        r->done_ms = 0;
        step(sim, h, service, end_work(sim, h, service));
    }
    if (r->sign_done_ms != 0 && sim->now_ms >= r->sign_done_ms) {
        const bool ok = (r->cycle.monitor.run.sign == SIGN_VERIFY ? sim_serves : sim_is_announced)(
            sim, h, service);

        r->sign_done_ms = 0;
        step(sim, h, service,
            (struct cycle_event){.kind = EVENT_RECHECKED, .ok = ok, .reason.cause = "a fault"});
    }
    deadline_ms = cycle_deadline_ms(&r->cycle, &f);
    if (deadline_ms != 0 && sim->now_ms >= deadline_ms) {
        sim_cycle_tell(sim, h, service, EVENT_TIMER);
    }
}
