/* The shell of the coordinator, as cli/apply/apply_turns.c is in the real command. The answers of
 * the hosts reach it in their order, but late. */
#include "apply_sim.h"
#include "newcomers.h"

enum { NEWS_PERMILLE = 600, GATE_MS_MAX = 8000 };

static const char *const zone_names[SIM_ZONES] = {"", "east", "west"};

/* ---- the table ---- */

const struct apply_host *sim_entry_of(const struct sim *sim, const struct sim_host *h)
{
    static const struct apply_host unknown = {.turn.state = TURN_SKIPPED};
    const struct apply_host *entry = host_roll_entry(&sim->command.roll, h->name);

    return entry != NULL ? entry : &unknown;
}

static struct sim_host *host_of(struct sim *sim, const struct apply_host *entry)
{
    return &sim->hosts[strtoul(entry->candidate.host + strlen("h"), nullptr, 10)];
}

static struct roll_facts facts_of(
    struct sim *sim, const struct sim_host *h, const struct host_record *record)
{
    return (struct roll_facts){.name = h->name,
        .groups = sim_groups_of(h),
        .record = record,
        .asked = sim_plan_find(sim->command.plan, h),
        .zone = zone_names[h->zone]};
}

static void on_result(void *data, const struct apply_host *h, enum turn_result result,
    const struct call_answer *answer)
{
    struct sim *sim = data;
    const char *cause = answer->reason.cause;

    sim_trace(sim, "command: %s is %s %s", h->candidate.host, turn_result_names[result],
        cause != NULL ? cause : "");
    sim_judge_result(sim, host_of(sim, h), result);
    if (result == RESULT_PASSED && apply_host_changes(h)) {
        sim->command.wave_ms = sim->now_ms;
        sim->totals->set_aside += h->set_aside.n > 0;
    }
    sim->totals->lost += result == RESULT_LOST;
}

/* The calls of the last apply have ended with its plan. */
static void forget_last_run(struct sim *sim)
{
    sim->totals->repeated += sim->command.run > 0;
    coordinator_deinit(&sim->command.machine);
    host_roll_deinit(&sim->command.roll);
    sim->command.plan = sim_plan_free(sim->command.plan);
    sim_store_drop_calls(sim);
    sim_for_each_host (h, sim) {
        h->keys.has_call = h->is_spared = h->has_left_unproven = false;
        h->is_harmed = h->is_harmed && (h->services[0].is_killed || sim->command.run == 0);
        h->changed_ms = 0;
    }
}

static void call_roll(struct sim *sim, const bool has_failed[SIM_HOSTS_MAX])
{
    struct sim_command *c = &sim->command;
    const struct texts concerned = c->plan->terms.proposed;

    sim_for_each_host (h, sim) {
        struct roll_facts f = facts_of(sim, h, c->plan->records[h - sim->hosts]);

        f.has_failed_before = has_failed[h - sim->hosts];
        host_roll_add(&c->roll, &f);
    }
    for (size_t i = 0; i < concerned.n; i++) {
        host_roll_count_group(&c->roll, sim_plan_hosts(c->plan), concerned.items[i]);
    }
}

/* The turns go on counting, which stands for the new number of the plan. */
void sim_command_start(struct sim *sim, struct sim_plan *plan_consume)
{
    struct sim_command *c = &sim->command;
    const int64_t n_turns = c->machine.n_turns;
    bool has_failed[SIM_HOSTS_MAX] = {};

    sim_for_each_host (h, sim) {
        has_failed[h - sim->hosts] = sim_entry_of(sim, h)->turn.state == TURN_FAILED;
    }
    forget_last_run(sim);
    c->plan = plan_consume;
    c->run++;
    c->has_ended = false;
    c->gate_ends_ms = 0;
    c->n_events = c->n_seen = 0;
    c->wave_ms = c->plan->wait.began_ms;
    sim->plan_ends_ms = SIM_NEVER;
    c->machine = (struct coordinator){
        .rules = sim->scene.rules, .on_result = on_result, .data = sim, .n_turns = n_turns};
    c->machine.rules.verified_groups = (struct texts){(char *const *)sim_group_names, SIM_GROUPS};
    call_roll(sim, has_failed);
    coordinator_init(&c->machine);
}

void sim_command_end(struct sim *sim)
{
    coordinator_deinit(&sim->command.machine);
    host_roll_deinit(&sim->command.roll);
    (void)sim_plan_free(sim->command.plan);
    arena_deinit(&sim->command.memory);
}

/* ---- steps ---- */

static enum departure departure_of(const struct sim *sim, const struct sim_host *h)
{
    if (h->is_paused) {
        return DEPARTURE_PAUSED;
    }
    return sim_host_takes_part(sim, h) ? DEPARTURE_NONE : DEPARTURE_GONE;
}

static void take_news(struct sim *sim)
{
    struct sim_command *c = &sim->command;

    while (c->n_seen < c->n_events && chance_permille(&sim->chance, NEWS_PERMILLE)) {
        const struct sim_event *e = &c->events[c->n_seen++];
        struct apply_host *entry = host_roll_entry(&c->roll, sim->hosts[e->host].name);

        if (entry != NULL && e->is_loss) {
            coordinator_take_loss(&c->machine, entry, sim->now_ms);
        } else if (entry != NULL) {
            coordinator_take_answer(&c->machine, entry, &e->answer, sim->now_ms);
        }
    }
    host_table_for_each (entry, c->machine.all) {
        if (coordinator_misses(&c->machine, entry, sim->now_ms)) {
            coordinator_take_presence(entry, departure_of(sim, host_of(sim, entry)), sim->now_ms);
        }
    }
    if (c->gate_ends_ms != 0 && sim->now_ms >= c->gate_ends_ms) {
        c->gate_ends_ms = 0;
        coordinator_gate_ended(&c->machine, !sim->scene.gate_says_no);
    }
}

/* As the guard of a txn, which cannot see a deleted key. */
static bool has_seen_all_answers(const struct sim_command *c)
{
    for (size_t i = c->n_seen; i < c->n_events; i++) {
        if (!c->events[i].is_loss) {
            return false;
        }
    }
    return true;
}

static struct host_call stored_call(struct sim *sim, struct host_call call)
{
    _cleanup_free_ char *text = nullptr;

    call.is_revert = sim->scene.rules.is_revert;
    text = host_call_format(&call);
    return host_call_parse(&sim->command.memory, bytes_str(text));
}

static void set_calls(struct sim *sim, struct host_list list, bool has_call)
{
    for (size_t i = 0; i < list.n; i++) {
        const struct host_call stored = stored_call(sim, list.hosts[i]->turn.call), *call = &stored;
        struct sim_host *h = host_of(sim, list.hosts[i]);
        const struct sim_copy copy = {h, .is_call = true, .call = *call};

        if (has_call) {
            while (sim_store_delays(sim, &sim->command.writer, copy)) {}
        } else {
            late_writer_send(&sim->command.writer);
        }
        sim_trace(sim, "command: %s %s, role %d, round %d%s", has_call ? "calls" : "withdraws",
            h->name, call->role, (int)call->round, call->is_called_off ? ", off" : "");
        if (call->turn != h->keys.call.turn && sim_changes(h)) {
            sim->command.wave_ms = sim->now_ms;
        }
        h->keys.has_call = has_call;
        h->keys.call = *call;
    }
}

static void recount(struct sim *sim)
{
    struct sim_command *c = &sim->command;
    const struct newcomer_terms terms = {.asked = sim_plan_hosts(c->plan),
        .writes = c->plan->terms.writes,
        .redefined = sim_redefined,
        .data = sim};
    const size_t n_before = c->machine.all.n;

    sim_for_each_host (h, sim) {
        if (newcomer_is_expected(&c->roll, h->name)) {
            struct host_record *record = sim_record_of(sim, h);
            const struct roll_facts f = facts_of(sim, h, record);

            newcomer_admit(&c->roll, &terms, &f);
            (void)host_record_free(record);
        }
    }
    sim->totals->joined += (unsigned)(c->machine.all.n - n_before);
    coordinator_recounted(&c->machine);
}

/* Returns whether there may be more work at once. */
static bool work(struct sim *sim, struct coordinator_action action)
{
    struct sim_command *c = &sim->command;
    const bool is_guarded = action.work == COORDINATOR_WITHDRAW || action.work == COORDINATOR_WRITE;

    if (action.work == COORDINATOR_WAIT || (is_guarded && !has_seen_all_answers(c))) {
        return false;
    }
    switch (action.work) {
    case COORDINATOR_CALL:
        set_calls(sim, action.hosts, true);
        coordinator_called(&c->machine, sim->now_ms);
        break;
    case COORDINATOR_WITHDRAW:
        set_calls(sim, action.hosts, false);
        coordinator_withdrawn(&c->machine);
        break;
    case COORDINATOR_GATE:
        c->gate_ends_ms = sim->now_ms + 1 + chance_below(&sim->chance, GATE_MS_MAX);
        break;
    case COORDINATOR_RECOUNT:
        recount(sim);
        break;
    case COORDINATOR_WRITE:
        sim_write_version(sim);
        coordinator_written(&c->machine);
        break;
    default:
        c->has_ended = true;
        sim->plan_ends_ms = sim->now_ms;
    }
    return !c->has_ended;
}

void sim_command_tick(struct sim *sim)
{
    struct sim_command *c = &sim->command;

    if (!c->has_ended) {
        take_news(sim);
        while (work(sim, coordinator_next(&c->machine, sim->now_ms))) {}
    }
}
