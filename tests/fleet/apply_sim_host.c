/* The shell of the participant, as agent/plan/turn_shell.c and call_link.c are on a real host. It
 * decides nothing. In some ticks the host reaches the store, and then exchanges all news. */
#include "apply_sim.h"

enum { CONNECTION = SIM_SERVICES, STORE_TIMEOUT_MS = 10 * 1000, REACH_PERMILLE = 500 };

/* ---- the store ---- */

static void add_event(struct sim *sim, const struct sim_host *h, const struct call_answer *answer)
{
    struct sim_command *c = &sim->command;

    decree_assert(c->n_events < SIM_EVENTS_MAX);
    c->events[c->n_events++] = (struct sim_event){.host = (unsigned)(h - sim->hosts),
        .is_loss = answer == NULL,
        .answer = answer != NULL ? *answer : (struct call_answer){0}};
}

static void put_answer(struct sim *sim, struct sim_host *h, struct call_answer answer)
{
    answer.plan = SIM_PLAN;
    answer.turn = h->agent.call.turn;
    sim_trace(sim, "%s answers %s", h->name, call_result_names[answer.result]);
    sim->totals->outdated += answer.result == CALL_OUTDATED;
    h->keys.has_answer = true;
    add_event(sim, h, &answer);
}

static uint64_t lease_ms(const struct sim_host *h)
{
    return (uint64_t)turn_lease_s(&h->keys.call) * 1000;
}

static void expire_lease(struct sim *sim, struct sim_host *h)
{
    if (h->keys.has_answer && sim->now_ms - h->keys.renewed_ms >= lease_ms(h)) {
        h->keys.has_answer = false;
        add_event(sim, h, NULL);
    }
}

static void claim(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const struct host_call *call = &h->keys.call;

    if (!h->keys.has_call || call->is_called_off || call->turn == a->done_turn) {
        return;
    }
    *a = (struct sim_agent){.has_call = true, .call = *call, .done_turn = call->turn};
    a->renewed_ms = h->keys.renewed_ms = sim->now_ms;
    put_answer(sim, h, (struct call_answer){.result = CALL_CLAIMED, .service = ""});
}

static void reach_store(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const bool is_open = sim->now_ms < sim->plan_ends_ms;

    if (a->has_answer) {
        a->has_answer = false;
        put_answer(sim, h, a->answer);
    }
    if (!a->has_call) {
        if (is_open && !a->is_stopping) {
            claim(sim, h);
        }
        return;
    }
    if (a->fate == FATE_OPEN && sim->now_ms - a->renewed_ms >= turn_renew_ms(&a->call)) {
        a->renewed_ms = h->keys.renewed_ms = sim->now_ms;
    }
    if (sim->is_written || !is_open) {
        a->fate = sim->is_written && a->call.role != CALL_WITNESS ? FATE_WRITTEN : FATE_ABANDONED;
    } else if (h->keys.call.turn == a->call.turn) {
        a->call.round = h->keys.call.round;
        a->call.is_called_off = h->keys.call.is_called_off;
    }
    if (a->is_reading && !a->is_read) {
        a->is_read = true;
        h->has_put = sim->revision > SIM_PLAN;
    }
}

/* ---- health tests ---- */

static void add_test(struct sim_host *h, unsigned i, enum test_baseline baseline)
{
    h->agent.tests[i] = (struct sim_test){.exists = true, .health.baseline = baseline};
}

static void ask_tests(struct sim_host *h, unsigned end)
{
    for (unsigned i = 0; i < end; i++) {
        if (h->agent.tests[i].exists) {
            health_test_ask(&h->agent.tests[i].health);
        }
    }
}

static void make_tests(struct sim_host *h)
{
    const struct host_call *call = &h->agent.call;
    const enum test_baseline usual = call->has_baseline ? BASELINE_PASSES : BASELINE_UNKNOWN;

    for (unsigned i = 0; i < h->n_services; i++) {
        const bool is_failing = texts_have(call->baseline.failing, sim_service_names[i]);

        if (!h->services[i].is_changed) {
            add_test(h, i, call->has_baseline && is_failing ? BASELINE_FAILS : usual);
        }
    }
    add_test(h, CONNECTION, usual);
    ask_tests(h, call->has_baseline ? 0 : CONNECTION + 1);
}

static bool can_connect(const struct sim *sim, const struct sim_host *h)
{
    const bool is_shut_in = sim->scene.has_firewall && h->services[0].runs_new_files;

    return !is_shut_in && sim->now_ms >= h->cut_until_ms;
}

static enum health_state run_tests(struct sim *sim, struct sim_host *h)
{
    enum health_state state = HEALTH_WELL;

    for (unsigned i = 0; i <= CONNECTION; i++) {
        struct sim_test *t = &h->agent.tests[i];

        if (t->health.is_running && sim->now_ms >= t->done_ms && i == CONNECTION) {
            health_test_end(&t->health, can_connect(sim, h), sim->now_ms, STORE_TIMEOUT_MS);
        } else if (t->health.is_running && sim->now_ms >= t->done_ms) {
            health_test_end(&t->health, sim_serves(sim, h, i), sim->now_ms, SIM_VERIFY_MS);
        }
        if (health_test_begin(&t->health, sim->now_ms)) {
            t->done_ms = sim->now_ms + chance_exp(&sim->chance, 20);
        }
        if (t->health.has_failed) {
            h->agent.failed_service = i == CONNECTION ? "" : sim_service_names[i];
        }
        state = MAX(state, health_test_state(&t->health));
    }
    return state;
}

/* ---- the changed services ---- */

static void conclude(struct sim *sim, struct sim_host *h, unsigned i)
{
    struct sim_service *s = &h->services[i];

    if (h->agent.is_committed && cycle_is_holding(&s->cycle)) {
        sim_cycle_tell(sim, h, i, EVENT_COMMIT);
    } else if (!h->agent.is_committed && s->cycle.state == CYCLE_ATTEMPTING) {
        sim_cycle_tell(sim, h, i, EVENT_WITHDRAW);
    } else if (s->done_ms == 0 || s->cycle.state != CYCLE_ATTEMPTING) {
        sim_cycle_end(s);
    }
}

static enum changes_state look_at_changes(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    enum changes_state all = a->is_started && !a->is_ending ? CHANGES_HOLDING : CHANGES_NONE;

    for (unsigned i = 0; i < h->n_services; i++) {
        enum changes_state state = CHANGES_INSTALLING;

        if (h->services[i].has_cycle && a->is_ending) {
            conclude(sim, h, i);
        }
        if (!h->services[i].has_cycle) {
            continue;
        }
        if (!a->is_ending) {
            state = proposed_cycle_state(&h->services[i].cycle, &a->call);
        }
        if (state >= CHANGES_UNFIT && a->failed_service == NULL) {
            a->failed_service = sim_service_names[i];
        }
        all = MAX(all, state);
    }
    return all;
}

static void work_on_service(
    struct sim *sim, struct sim_host *h, unsigned i, enum participant_work what)
{
    if (what == PARTICIPANT_PREPARE) {
        sim_cycle_start(sim, h, i);
    } else if (what == PARTICIPANT_SWAP && cycle_is_ready(&h->services[i].cycle)) {
        sim_cycle_tell(sim, h, i, EVENT_SWAP);
    } else if (what == PARTICIPANT_TEST && !h->agent.tests[i].exists) {
        add_test(h, i, BASELINE_PASSES);
    }
}

/* ---- the machine's work ---- */

static void answer(struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const bool names_service = a->machine.cause == NULL && a->failed_service != NULL;

    a->has_answer = true;
    a->answer = (struct call_answer){.round = a->machine.round,
        .result = a->machine.result,
        .revision = SIM_PLAN + h->has_put,
        .service = names_service ? a->failed_service : "",
        .state = names_service ? SERVICE_VERIFY_FAILED : SERVICE_UNKNOWN};
}

static void work(struct sim *sim, struct sim_host *h, enum participant_work what)
{
    struct sim_agent *a = &h->agent;

    switch (what) {
    case PARTICIPANT_READ:
        a->is_reading = true;
        break;
    case PARTICIPANT_BORROW:
        make_tests(h);
        break;
    case PARTICIPANT_PREPARE:
        a->is_started = true;
        break;
    case PARTICIPANT_TEST:
    case PARTICIPANT_SWEEP:
        ask_tests(h, what == PARTICIPANT_TEST ? CONNECTION + 1 : CONNECTION);
        break;
    case PARTICIPANT_ANSWER:
        answer(h);
        break;
    case PARTICIPANT_COMMIT:
    case PARTICIPANT_ROLL_BACK:
        sim_trace(sim, "%s %s", h->name, what == PARTICIPANT_COMMIT ? "commits" : "rolls back");
        a->is_committed = what == PARTICIPANT_COMMIT;
        a->is_ending = true;
        memset(a->tests, 0, sizeof(a->tests));
        break;
    case PARTICIPANT_FINISH:
        a->has_call = false;
        break;
    default:
        break;
    }
    for (unsigned i = 0; i < h->n_services; i++) {
        if (h->services[i].is_changed) {
            work_on_service(sim, h, i, what);
        }
    }
}

static enum participant_work step(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const struct participant_facts f = {.now_ms = sim->now_ms,
        .call = &a->call,
        .fate = a->fate,
        .is_stopping = a->is_stopping,
        .is_paused = h->is_paused,
        .is_read = a->is_read,
        .put_revision = SIM_PLAN + h->has_put,
        .is_at_rest = true,
        .changes = look_at_changes(sim, h),
        .health = run_tests(sim, h),
        .has_version = true};
    const enum participant_work what = participant_step(&a->machine, &f);

    work(sim, h, what);
    return what;
}

/* ---- life ---- */

void sim_host_crash(struct sim *sim, struct sim_host *h, uint64_t away_ms)
{
    sim_trace(sim, "%s: its agent ends", h->name);
    for (unsigned i = 0; i < h->n_services; i++) {
        sim_cycle_end(&h->services[i]);
    }
    h->agent = (struct sim_agent){0};
    h->away_until_ms = sim->now_ms + away_ms;
    h->has_trouble = true;
}

void sim_host_tick(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;

    expire_lease(sim, h);
    if (sim->now_ms < h->away_until_ms) {
        return;
    }
    for (unsigned i = 0; i < h->n_services; i++) {
        if (h->away_until_ms != 0) {
            sim_recover(sim, h, i);
        }
        sim_cycle_tick(sim, h, i);
    }
    h->away_until_ms = 0;
    if (sim->now_ms >= h->cut_until_ms && chance_permille(&sim->chance, REACH_PERMILLE)) {
        reach_store(sim, h);
    }
    if (a->fate == FATE_OPEN && sim->now_ms - a->renewed_ms >= lease_ms(h)) {
        a->fate = FATE_UNKNOWN;
    }
    while (a->has_call && step(sim, h) != PARTICIPANT_WAIT) {}
    if (a->is_stopping && !a->has_call && !a->has_answer) {
        sim_host_crash(sim, h, chance_below(&sim->chance, 8000));
    }
}
