/* The shell of the participant, as agent/turn/turn_shell.c and call_link.c are on a real host. It
 * decides nothing. In some ticks the host reaches the store, and then exchanges all news. */
#include "apply_sim.h"

enum { REACH_PERMILLE = 500 };

/* ---- the store ---- */

static void put_answer(struct sim *sim, struct sim_host *h, struct call_answer answer)
{
    answer.plan = SIM_PLAN;
    answer.turn = h->agent.call.turn;
    while (sim_store_delays(sim, &h->writer, (struct sim_copy){h, .answer = answer})) {}
    sim_trace(sim, "%s answers %s", h->name, call_result_names[answer.result]);
    sim->totals->outdated += answer.result == CALL_OUTDATED;
    sim->totals->recovered += answer.result == CALL_RECOVERED;
    h->keys.has_answer = true;
    if (answer.result <= CALL_PASSED) {
        h->has_sent_pass = answer.result == CALL_PASSED;
    }
    sim_store_add_event(sim, h, &answer);
}

static uint64_t lease_ms(const struct sim_host *h)
{
    return (uint64_t)turn_lease_s(&h->keys.call) * 1000;
}

static void expire_lease(struct sim *sim, struct sim_host *h)
{
    if (h->keys.has_answer && sim->now_ms - h->keys.renewed_ms >= lease_ms(h)) {
        h->keys.has_answer = false;
        sim_store_add_event(sim, h, NULL);
    }
}

static void begin_turn(struct sim_agent *a, const struct host_call *call)
{
    a->has_call = true;
    a->call = *call;
    a->fate = FATE_OPEN;
    a->is_reading = a->is_read = a->has_recovered = false;
    a->n_errors = 0;
    a->trouble = CHANGES_NONE;
    a->failed_service = NULL;
}

bool sim_host_takes_part(const struct sim *sim, const struct sim_host *h)
{
    return sim->now_ms < h->life_ends_ms && !h->is_paused;
}

bool sim_host_is_late(const struct sim *sim, const struct sim_host *h)
{
    const struct version_proof *proof = &sim->proofs[h->group];

    if (!sim->is_written || sim->scene.rules.is_restart || !sim_changes(h) || h->hangs) {
        return false;
    }
    if (h->has_failed_late || h->is_paused || texts_have(proof->failed, h->name)) {
        return false;
    }
    if (h->services[0].is_committed && h->services[1].is_committed == h->services[1].is_changed) {
        return false;
    }
    return version_proof_vouches(proof, sim_service_names[0], h->name);
}

static void claim_late_slot(struct sim *sim, struct sim_host *h)
{
    struct host_call call = late_call(&sim->proofs[h->group], h->name);
    size_t n = 0, n_late = 0;

    sim_for_each_host (other, sim) {
        n += other->group == h->group;
        n_late += other->group == h->group && other->agent.is_late;
    }
    if (n_late < late_width(sim->scene.pace, n, sim->has_late_passed[h->group])) {
        sim_trace(sim, "%s takes the version late", h->name);
        call.services =
            (struct texts){(char **)sim_service_names, h->services[1].is_changed ? 2 : 1};
        begin_turn(&h->agent, &call);
        h->agent.is_late = h->agent.is_read = true;
        h->has_put = false;
    }
}

static void claim(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const struct host_call *call = &h->keys.call;

    if (!h->keys.has_call || call->is_called_off || call->turn == a->done_turn) {
        return;
    }
    begin_turn(a, call);
    a->call.plan = SIM_PLAN;
    a->done_turn = call->turn;
    a->run = sim->command.run;
    h->has_said_pass = h->has_left_unproven = false;
    sim->totals->resumed += a->leftovers.call.plan != 0;
    leftovers_clear(&a->leftovers);
    a->renewed_ms = h->keys.renewed_ms = sim->now_ms;
    put_answer(sim, h, (struct call_answer){.result = CALL_CLAIMED, .service = ""});
}

static void read_proposal(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const bool has_proposal = a->call.role != CALL_WITNESS && !a->call.is_restart;
    enum read_remedy remedy;

    if (has_proposal && sim_is_denied(sim)) {
        sim->totals->denied++;
        a->is_reading = false;
        a->trouble = CHANGES_UNFIT;
        return;
    }
    if (!has_proposal || !sim_store_rejects_read(sim, h)) {
        a->is_read = true;
        h->has_put = sim->revision > SIM_PLAN;
        return;
    }
    a->read_at_ms = sim->now_ms + READ_AGAIN_MS;
    remedy = read_remedy_for(READ_STORE_ERROR, &a->n_errors);
    if (remedy != READ_AGAIN) {
        sim->totals->failed_reads++;
        a->is_reading = false;
        a->trouble = remedy == READ_FAILS_PLAN ? CHANGES_FAILED : CHANGES_UNFIT;
    }
}

static void reach_store(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const bool is_open = sim->now_ms < sim->plan_ends_ms;
    const bool is_of_last_run = a->run == sim->command.run;

    h->life_ends_ms = sim->now_ms + SIM_LIFE_MS;
    if (a->has_answer) {
        a->has_answer = false;
        put_answer(sim, h, a->answer);
    }
    a->backend = sim->backend;
    if (!a->has_call && !a->is_stopping && a->goal == GOAL_HALT && !h->hangs) {
        h->rested_ms = a->leftovers.call.plan == 0 ? sim->now_ms : h->rested_ms;
        if (is_open) {
            claim(sim, h);
        } else if (a->leftovers.call.plan == 0 && sim_host_is_late(sim, h)) {
            claim_late_slot(sim, h);
        }
        return;
    }
    if (!a->has_call || a->is_late) {
        return;
    }
    if (a->fate == FATE_OPEN && sim->now_ms - a->renewed_ms >= turn_renew_ms(&a->call)) {
        a->renewed_ms = h->keys.renewed_ms = sim->now_ms;
    }
    if (sim->is_written || !is_open || !is_of_last_run) {
        const bool has_files = a->call.role != CALL_WITNESS && !a->call.is_restart;

        a->fate = sim->is_written && has_files && is_of_last_run ? FATE_WRITTEN : FATE_ABANDONED;
    } else if (h->keys.call.turn == a->call.turn) {
        a->call.round = h->keys.call.round;
        a->call.is_called_off = h->keys.call.is_called_off;
    }
    if (a->is_reading && !a->is_read && sim->now_ms >= a->read_at_ms) {
        read_proposal(sim, h);
    }
}

/* ---- health tests ---- */

static struct monitor *monitor_of(struct sim_host *h, unsigned service)
{
    return &h->services[service].runner.cycle.monitor;
}

static struct monitor_facts connection_facts(const struct sim *sim, const struct sim_host *h)
{
    return (struct monitor_facts){.now_ms = sim->now_ms,
        .has_sign[SIGN_VERIFY] = true,
        .timeout_ms = baseline_connection_timeout_ms(&h->agent.call)};
}

static void ask_services(struct sim_host *h)
{
    for (unsigned i = 0; i < h->n_services; i++) {
        monitor_ask(monitor_of(h, i));
    }
}

static void watch(const struct sim *sim, struct sim_host *h)
{
    const struct host_call *call = &h->agent.call;

    for (unsigned i = 0; i < h->n_services; i++) {
        const enum service_state state = cycle_finding(&h->services[i].runner.cycle)->state;
        const enum baseline verify = call->has_baseline
            ? baseline_by_call(call, sim_service_names[i], state)
            : BASELINE_UNKNOWN;

        monitor_watch(monitor_of(h, i), sim->now_ms, verify, BASELINE_UNKNOWN);
    }
    monitor_watch(&h->agent.connection, sim->now_ms, baseline_of_connection(call), BASELINE_NONE);
    monitor_ask(&h->agent.connection);
    ask_services(h);
    h->agent.is_watching = true;
}

static void judge(const struct sim *sim, struct sim_host *h)
{
    const struct monitor_facts connection = connection_facts(sim, h);

    monitor_judge(&h->agent.connection, &connection, JUDGE_CRASHES);
    for (unsigned i = 0; i < h->n_services; i++) {
        const struct monitor_facts f = sim_signs(sim, h, i);

        monitor_judge(monitor_of(h, i), &f, JUDGE_CRASHES);
    }
}

static bool can_connect(const struct sim *sim, const struct sim_host *h)
{
    const bool is_shut_in = h->is_shut_in && h->services[0].running.is_new;

    return !is_shut_in && sim->now_ms >= h->cut_until_ms;
}

static enum health_state run_tests(struct sim *sim, struct sim_host *h)
{
    const struct monitor_facts connection = connection_facts(sim, h);
    struct sim_agent *a = &h->agent;
    enum health_state state;

    if (a->machine.state == PARTICIPANT_BORROWING && !a->is_watching &&
        sim_tryouts_slowest(h) > TRYOUT_HALTING && sim->now_ms >= h->busy_until_ms) {
        watch(sim, h);
    }
    if (a->machine.state == PARTICIPANT_BORROWING && a->is_watching) {
        a->has_recovered =
            texts_have(a->call.doubted, sim_service_names[0]) && monitor_was_well(monitor_of(h, 0));
    }
    if (monitor_begin_run(&a->connection, &connection)) {
        monitor_end_run(
            &a->connection, &connection, &(struct monitor_result){.ok = can_connect(sim, h)});
    }
    state = monitor_state(&a->connection, &connection);
    for (unsigned i = 0; i < h->n_services; i++) {
        const struct monitor_facts f = sim_signs(sim, h, i);

        if (finding_is_set(&monitor_of(h, i)->watch.failure) && a->failed_service == NULL) {
            a->failed_service = sim_service_names[i];
            a->failed_state = SERVICE_VERIFY_FAILED;
        }
        state = MAX(state, monitor_state(monitor_of(h, i), &f));
    }
    return state;
}

/* ---- the machine's work ---- */

static void answer(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const bool names_service = a->machine.cause == NULL && a->failed_service != NULL;

    sim_note_answer(sim, h, a->machine.result);
    a->has_answer = !a->is_late;
    a->answer = (struct call_answer){.round = a->machine.round,
        .result = a->machine.result,
        .parting = a->machine.parting,
        .revision = SIM_PLAN + h->has_put,
        .is_busy = a->machine.is_busy,
        .recovered = {(char *const *)sim_service_names, a->has_recovered},
        .service = names_service ? a->failed_service : "",
        .state =
            names_service ? a->failed_state : (h->is_paused ? SERVICE_PAUSED : SERVICE_UNKNOWN)};
}

static void begin_end(struct sim *sim, struct sim_host *h, enum tryout_goal goal)
{
    struct sim_agent *a = &h->agent;

    sim_trace(sim, "%s ends its turn with goal %d", h->name, goal);
    if (a->is_stopping || h->is_paused) {
        sim_note_departure(sim, h);
    }
    a->goal = goal;
    a->is_reading = false;
    a->trouble = CHANGES_NONE;
    a->is_watching = false;
    monitor_deinit(&a->connection);
    a->connection = (struct monitor){0};
    for (unsigned i = 0; i < h->n_services; i++) {
        monitor_unwatch(monitor_of(h, i));
    }
    if (goal == GOAL_LEAVE) {
        h->left_call = a->call;
    }
    if (a->is_late && goal == GOAL_COMMIT) {
        sim->has_late_passed[h->group] = true;
        sim->totals->late++;
    } else if (a->is_late &&
        (a->machine.result == CALL_REFUSED || sim_is_unable(&h->services[0]))) {
        h->has_failed_late = true;
        sim->totals->failed_late++;
    }
}

static void work(struct sim *sim, struct sim_host *h, enum participant_work what)
{
    struct sim_agent *a = &h->agent;

    switch (what) {
    case PARTICIPANT_WAIT:
        break;
    case PARTICIPANT_READ:
        a->is_reading = true;
        break;
    case PARTICIPANT_BORROW:
        sim_tryouts_begin(sim, h, &a->call);
        break;
    case PARTICIPANT_PREPARE:
        a->goal = GOAL_PREPARE;
        break;
    case PARTICIPANT_SWAP:
        a->goal = GOAL_SWAP;
        break;
    case PARTICIPANT_JUDGE:
        judge(sim, h);
        break;
    case PARTICIPANT_TEST:
        judge(sim, h);
        monitor_ask(&a->connection);
        ask_services(h);
        break;
    case PARTICIPANT_SWEEP:
        ask_services(h);
        break;
    case PARTICIPANT_ANSWER:
        answer(sim, h);
        break;
    case PARTICIPANT_COMMIT:
        begin_end(sim, h, GOAL_COMMIT);
        break;
    case PARTICIPANT_ROLL_BACK:
        begin_end(sim, h, GOAL_ROLL_BACK);
        break;
    case PARTICIPANT_LEAVE:
        begin_end(sim, h, GOAL_LEAVE);
        break;
    case PARTICIPANT_FINISH:
        sim_tryouts_finish(sim, h);
        a->has_call = a->is_late = false;
        break;
    }
}

static enum participant_work step(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const enum changes_state changes = sim_tryouts_step(sim, h);
    const enum health_state health = run_tests(sim, h);
    const struct participant_facts f = {.now_ms = sim->now_ms,
        .call = &a->call,
        .fate = a->is_late ? late_fate(&a->machine) : a->fate,
        .is_stopping = a->is_stopping,
        .is_paused = h->is_paused,
        .is_read = a->is_read,
        .put_revision = SIM_PLAN + h->has_put,
        .is_at_rest = a->is_watching,
        .changes = MAX(changes, a->trouble),
        .health = health,
        .has_recovered = a->has_recovered,
        .settle_ms = sim->scene.settle_ms,
        .has_version = true};
    const enum participant_work what = participant_step(&a->machine, &f);

    work(sim, h, what);
    return what;
}

static void step_leftovers(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;
    const bool has_store = sim->now_ms >= h->cut_until_ms;

    if (a->goal == GOAL_HALT) {
        a->goal = leftovers_goal(&a->leftovers,
            &(struct leftover_facts){sim->now_ms, sim->is_written && has_store, h->is_paused,
                a->is_stopping, has_store});
    }
    if (a->goal == GOAL_LEAVE) {
        h->left_call = a->leftovers.call;
    }
    if (sim_tryouts_step(sim, h) == CHANGES_NONE && a->goal != GOAL_HALT) {
        sim_tryouts_finish(sim, h);
        leftovers_clear(&a->leftovers);
    }
}

/* ---- life ---- */

void sim_host_crash(struct sim *sim, struct sim_host *h, uint64_t away_ms)
{
    sim_trace(sim, "%s: its agent ends", h->name);
    sim_note_departure(sim, h);
    for (unsigned i = 0; i < h->n_services; i++) {
        struct sim_runner *r = &h->services[i].runner;

        cycle_deinit(&r->cycle);
        finding_clear(&r->tryout.failure);
        *r = (struct sim_runner){0};
    }
    monitor_deinit(&h->agent.connection);
    h->agent = (struct sim_agent){.backend = h->agent.backend};
    h->away_until_ms = sim->now_ms + away_ms;
    h->has_trouble = h->has_long_trouble = true;
}

static void start_agent(struct sim *sim, struct sim_host *h)
{
    const struct host_call left = h->agent.leftovers.call = h->left_call;

    h->left_call = (struct host_call){0};
    h->away_until_ms = 0;
    late_writer_start(&h->writer);
    for (unsigned i = 0; i < h->n_services; i++) {
        cycle_init(&h->services[i].runner.cycle, chance_next(&sim->chance));
        if (!texts_have(left.services, sim_service_names[i])) {
            (void)sim_undo(&h->services[i], true);
            sim_cycle_tell(sim, h, i, EVENT_WAKE);
        }
    }
    sim_tryouts_begin(sim, h, &left);
}

void sim_host_tick(struct sim *sim, struct sim_host *h)
{
    struct sim_agent *a = &h->agent;

    expire_lease(sim, h);
    if (sim->now_ms < h->away_until_ms) {
        return;
    }
    if (h->away_until_ms != 0) {
        start_agent(sim, h);
    }
    for (unsigned i = 0; i < h->n_services; i++) {
        sim_cycle_tick(sim, h, i);
    }
    if (sim->now_ms >= h->cut_until_ms && chance_permille(&sim->chance, REACH_PERMILLE)) {
        reach_store(sim, h);
    }
    if (a->fate == FATE_OPEN && sim->now_ms - a->renewed_ms >= lease_ms(h)) {
        a->fate = FATE_UNKNOWN;
    }
    while (a->has_call && step(sim, h) != PARTICIPANT_WAIT) {}
    if (a->leftovers.call.plan != 0) {
        step_leftovers(sim, h);
    } else if (a->is_stopping && !a->has_call && !a->has_answer) {
        h->life_ends_ms = sim->now_ms >= h->cut_until_ms ? 0 : h->life_ends_ms;
        sim_host_crash(sim, h, chance_below(&sim->chance, h->is_spared ? 1000 : 8000));
    }
}
