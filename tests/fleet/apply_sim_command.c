/* The shell of the coordinator, as cli/apply/apply_turns.c is in the real command. The answers of
 * the hosts reach it in their order, but late. */
#include "apply_sim.h"

enum { NEWS_PERMILLE = 600, GATE_MS_MAX = 8000 };

static const char *const group_names[SIM_GROUPS] = {"first", "second", "third"};
static const char *const zone_names[SIM_ZONES] = {"", "east", "west"};

/* ---- the table ---- */

static struct apply_host describe(struct sim *sim, const struct sim_host *h)
{
    struct arena *memory = &sim->command.memory;
    struct amount *paces = arena_calloc(memory, SIM_SERVICES, sizeof(*paces));
    struct apply_host ret = {.candidate = {.host = h->name,
                                 .order = "",
                                 .groups = group_names[h->group],
                                 .kind = h->kind,
                                 .state = CANDIDATE_HEALTHY},
        .paces = paces,
        .restarts = sim->scene.restarts && sim_changes(h),
        .settle_ms = sim->scene.settle_ms,
        .zone = zone_names[h->zone],
        .is_down = h->services[0].was_down && h->n_services == 1};

    texts_add(memory, &ret.groups, group_names[h->group]);
    for (unsigned i = 0; i < h->n_services; i++) {
        _cleanup_free_ char *name = xasprintf("%s/%s", group_names[h->group], sim_service_names[i]);

        if (h->services[i].is_changed) {
            paces[ret.services.n] = sim->scene.pace;
            texts_add(memory, &ret.services, sim_service_names[i]);
            texts_add(memory, &ret.candidate.services, name);
        }
        if (h->services[i].was_down || h->services[i].is_killed) {
            texts_add(memory, &ret.health.failing, sim_service_names[i]);
            texts_add(memory, &ret.excused, sim_service_names[i]);
            ret.candidate.state = CANDIDATE_FAILING;
        }
        if (h->services[i].is_left_down) {
            texts_add(memory, &ret.health.left_down, sim_service_names[i]);
            sim->totals->left_down += h->services[i].is_killed;
        }
    }
    return ret;
}

const struct apply_host *sim_entry_of(const struct sim *sim, const struct sim_host *h)
{
    static const struct apply_host unknown = {.turn.state = TURN_SKIPPED};
    const struct apply_host *entry = sim->command.entries[h - sim->hosts];

    return entry != NULL ? entry : &unknown;
}

static struct sim_host *host_of(const struct apply_host *entry)
{
    return container_of(entry->candidate.host, struct sim_host, name[0]);
}

static struct apply_host *add_entry(struct sim *sim, const struct sim_host *h, size_t position)
{
    struct sim_command *c = &sim->command;

    c->table[position] = describe(sim, h);
    c->entries[h - sim->hosts] = &c->table[position];
    return &c->table[position];
}

static void on_result(void *data, const struct apply_host *h, enum turn_result result,
    const struct call_answer *answer)
{
    struct sim *sim = data;
    const char *cause = answer->reason.cause;

    sim_trace(sim, "command: %s is %s %s", h->candidate.host, turn_result_names[result],
        cause != NULL ? cause : "");
    sim_judge_result(sim, host_of(h), result);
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
    sim_store_drop_calls(sim);
    sim_for_each_host (h, sim) {
        sim->command.entries[h - sim->hosts] = NULL;
        h->keys.has_call = h->is_spared = h->has_left_unproven = false;
        h->is_harmed = h->is_harmed && h->services[0].is_killed;
        h->changed_ms = 0;
    }
}

/* The turns go on counting, which stands for the new number of the plan. */
void sim_command_start(struct sim *sim)
{
    struct sim_command *c = &sim->command;
    const int64_t n_turns = c->machine.n_turns;
    bool has_failed[SIM_HOSTS_MAX];
    size_t n = 0;

    sim_for_each_host (h, sim) {
        has_failed[h - sim->hosts] = sim_entry_of(sim, h)->turn.state == TURN_FAILED;
    }
    forget_last_run(sim);
    sim_for_each_host (h, sim) {
        if (sim_host_takes_part(sim, h)) {
            add_entry(sim, h, n++)->has_failed_before = has_failed[h - sim->hosts];
        }
    }
    c->run++;
    c->has_ended = false;
    c->gate_ends_ms = 0;
    c->n_events = c->n_seen = 0;
    c->wave_ms = sim->now_ms;
    sim->plan_ends_ms = SIM_NEVER;
    c->machine = (struct coordinator){.rules = sim->scene.rules,
        .all = {c->table, n},
        .on_result = on_result,
        .data = sim,
        .n_turns = n_turns};
    for (unsigned i = 0; i < SIM_GROUPS; i++) {
        texts_add(&c->memory, &c->machine.rules.verified_groups, group_names[i]);
    }
    coordinator_init(&c->machine);
}

void sim_command_end(struct sim *sim)
{
    coordinator_deinit(&sim->command.machine);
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
        struct apply_host *entry = c->entries[e->host];

        if (entry != NULL && e->is_loss) {
            coordinator_take_loss(&c->machine, entry, sim->now_ms);
        } else if (entry != NULL) {
            coordinator_take_answer(&c->machine, entry, &e->answer, sim->now_ms);
        }
    }
    host_table_for_each (entry, c->machine.all) {
        if (coordinator_misses(&c->machine, entry, sim->now_ms)) {
            coordinator_take_presence(entry, departure_of(sim, host_of(entry)));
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

static void set_calls(struct sim *sim, struct host_list list, bool has_call)
{
    for (size_t i = 0; i < list.n; i++) {
        const struct host_call *call = &list.hosts[i]->turn.call;
        struct sim_host *h = host_of(list.hosts[i]);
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

static bool has_working_files(const struct sim_host *h)
{
    return h->n_services > 1 || !h->services[0].was_down;
}

static void recount(struct sim *sim)
{
    struct coordinator *c = &sim->command.machine;

    sim_for_each_host (h, sim) {
        struct apply_host *entry = sim->command.entries[h - sim->hosts];

        if (!sim_changes(h) || !sim_host_takes_part(sim, h) || !has_working_files(h)) {
            continue;
        }
        if (entry != NULL) {
            coordinator_take_return(c, entry);
        } else {
            (void)add_entry(sim, h, c->all.n);
            coordinator_take_newcomer(c, (struct host_table){c->all.hosts, c->all.n + 1});
            sim->totals->joined++;
        }
    }
    coordinator_recounted(c);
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
        sim_trace(sim, "command: writes");
        sim_judge_write(sim);
        sim->is_written = true;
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
