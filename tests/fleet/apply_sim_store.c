/* The troubles of the store and of the network, apart from lost links: copies of abandoned writes
 * that arrive late, compactions, and errors. They have a stream of random numbers to themselves. */
#include "apply_sim.h"
#include "proposal_rules.h"

enum {
    ABANDON_PERMILLE = 300,
    COMPACT_PERMILLE = 20,
    SHORT_DELAY_MS = 2000,
    SHORT_ERRORS_MS = 10 * 1000, /* a host outlasts them */
};

void sim_store_start(struct sim *sim)
{
    struct sim_store *s = &sim->store;

    s->chance = chance_of(sim->seed, 2);
    s->delays_writes = chance_below(&s->chance, 2) == 0;
    s->compacts = chance_below(&s->chance, 3) == 0;
    if (chance_below(&s->chance, 10) == 0) {
        s->erring_host = &sim->hosts[chance_below(&s->chance, sim->n_hosts)];
        s->errs_for_ever = chance_below(&s->chance, 2) == 0;
        s->errors_end_ms = sim->now_ms + chance_below(&s->chance, SHORT_ERRORS_MS);
    }
    late_writer_start(&sim->command.writer);
}

/* ---- late copies ---- */

/* A copy does most harm right after the answer that takes it back. */
static void hurry_older_answers(struct sim *sim, const struct sim_copy *newer)
{
    struct sim_store *s = &sim->store;

    for (struct sim_copy *c = s->copies; c < s->copies + s->n_copies && !newer->is_call; c++) {
        if (c->host == newer->host && !c->is_call && c->answer.result != newer->answer.result) {
            c->due_ms = chance_below(&s->chance, 2) == 0 ? sim->now_ms : c->due_ms;
        }
    }
}

bool sim_store_delays(struct sim *sim, struct late_writer *writer, struct sim_copy copy)
{
    struct sim_store *s = &sim->store;
    uint64_t delay_ms_max;

    if (!s->delays_writes || s->n_copies == SIM_COPIES_MAX ||
        !chance_permille(&s->chance, ABANDON_PERMILLE)) {
        late_writer_send(writer);
        hurry_older_answers(sim, &copy);
        return false;
    }
    delay_ms_max = chance_below(&s->chance, 4) == 0 ? SHORT_DELAY_MS : LATE_COPY_MS_MAX;
    copy.attempt = late_writer_abandon(writer);
    copy.due_ms = sim->now_ms + chance_below(&s->chance, delay_ms_max);
    s->copies[s->n_copies++] = copy;
    return true;
}

void sim_store_drop_calls(struct sim *sim)
{
    struct sim_store *s = &sim->store;

    for (size_t i = s->n_copies; i-- > 0;) {
        if (s->copies[i].is_call) {
            s->copies[i] = s->copies[--s->n_copies];
        }
    }
}

static void deliver(struct sim *sim, const struct sim_copy *copy)
{
    struct sim_host *h = copy->host;

    if (!late_writer_lets_land(copy->is_call ? &sim->command.writer : &h->writer, copy->attempt)) {
        sim->totals->fenced_copies++;
        return;
    }
    sim_trace(sim, "a late %s of %s lands", copy->is_call ? "call" : "answer", h->name);
    if (copy->is_call) {
        h->keys.has_call = true;
        h->keys.call = copy->call;
    } else if (h->keys.has_answer) { /* else its lease has ended */
        sim_store_add_event(sim, h, &copy->answer);
    }
}

/* ---- history ---- */

void sim_store_add_event(
    struct sim *sim, const struct sim_host *h, const struct call_answer *answer)
{
    struct sim_command *c = &sim->command;

    decree_assert(c->n_events < SIM_EVENTS_MAX);
    c->events[c->n_events++] = (struct sim_event){.host = (unsigned)(h - sim->hosts),
        .is_loss = answer == NULL,
        .answer = answer != NULL ? *answer : (struct call_answer){0}};
}

static bool is_replaced(const struct sim_command *c, size_t event)
{
    for (size_t i = event + 1; i < c->n_events; i++) {
        if (c->events[i].host == c->events[event].host) {
            return true;
        }
    }
    return false;
}

/* In place of the events that it has not seen, the command reads the present state of each key. */
static void compact(struct sim *sim)
{
    struct sim_command *c = &sim->command;
    size_t n = c->n_seen;

    for (size_t i = c->n_seen; i < c->n_events; i++) {
        if (!is_replaced(c, i)) {
            c->events[n++] = c->events[i];
        }
    }
    sim->totals->compacted_answers += (unsigned)(c->n_events - n);
    c->n_events = n;
    sim->store.compacted_revision = SIM_PLAN + 1; /* the first call has come after the plan */
}

bool sim_store_rejects_read(const struct sim *sim, const struct sim_host *h)
{
    const struct sim_store *s = &sim->store;
    json_auto_t *read = proposed_values_read(SIM_PLAN, BYTES_LITERAL("/a"), BYTES_LITERAL("/b"));
    const int64_t revision = v3_int(json_object_get(read, "request_range"), "revision");

    if (revision != 0 && revision < s->compacted_revision) {
        return true;
    }
    return h == s->erring_host && (s->errs_for_ever || sim->now_ms < s->errors_end_ms);
}

void sim_store_tick(struct sim *sim)
{
    struct sim_store *s = &sim->store;

    for (size_t i = s->n_copies; i-- > 0;) {
        if (sim->now_ms >= s->copies[i].due_ms) {
            deliver(sim, &s->copies[i]);
            s->copies[i] = s->copies[--s->n_copies];
        }
    }
    if (s->compacts && chance_permille(&s->chance, COMPACT_PERMILLE)) {
        compact(sim);
    }
}
