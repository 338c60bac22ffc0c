/* `decree apply` of some values: a canary runs the real cycle for a proposal, as in
 * agent/plan/canary.c. At any of its steps the command may end, or the agent. All other hosts rest
 * meanwhile. */
#include "fleet.h"

enum { STEPS_AT_MOST = 24 }; /* until the interruption */

enum ending { ENDING_WRITE, ENDING_WITHDRAW, ENDING_KILL, ENDING_RENEW, ENDINGS };

struct canary {
    struct world *w;
    struct host host; /* a copy, with the cycle of the proposal */
    uint64_t done_ms; /* of its work */
};

static void step(struct canary *c, struct cycle_event e)
{
    static const struct finding ok = {.state = SERVICE_OK};
    struct cycle_facts f = c->w->service;
    struct cycle_action a;

    f.now_ms = c->w->now_ms;
    f.is_canary = f.is_awaited = f.has_former = f.former_has_reload = true;
    f.former_verify_timeout_ms = f.has_verify ? f.verify_timeout_ms : 0;
    f.former_has_instance = f.has_instance;
    f.has_rollout = false;
    f.recheck_ms = f.quiet_min_ms = 0;
    f.leftover = &ok;
    do {
        a = cycle_step(&c->host.cycle, &f, &e);
        trace(c->w, "canary h%u: event %d (ok %d) gives work %d", c->host.number, e.kind, e.ok,
            a.work);
        c->host.is_canceled = c->host.is_canceled || (a.notices & NOTICE_CANCEL) != 0;
        e = (struct cycle_event){.kind = EVENT_DONE, .ok = true, .read.revision = c->w->revision};
    } while (a.work == WORK_READ || a.work == WORK_RENDER || a.work == WORK_YIELD);
    if (a.work != WORK_NONE) {
        c->host.work = a;
        c->host.is_canceled = false;
        c->done_ms = c->w->now_ms + 1 + chance_exp(&c->w->chance, 20);
    }
}

/* Until it holds its files or rests, or for so many steps. */
static void run(struct canary *c, uint64_t n_steps)
{
    const struct cycle *cycle = &c->host.cycle;

    for (; n_steps > 0 && !cycle_is_holding(cycle) && !cycle_is_at_rest(cycle); n_steps--) {
        if (c->done_ms != 0) {
            c->w->now_ms = c->done_ms;
            c->done_ms = 0;
            step(c, machine_work(c->w, &c->host));
        } else if (cycle->attempt.state == ATTEMPT_READY) {
            step(c, (struct cycle_event){.kind = EVENT_SWAP});
        } else {
            c->w->now_ms = MAX(c->w->now_ms, cycle->attempt.deadline_ms);
            step(c, (struct cycle_event){.kind = EVENT_TIMER});
        }
    }
}

static void withdraw(struct canary *c)
{
    while (!cycle_is_at_rest(&c->host.cycle)) {
        if (c->host.cycle.state == CYCLE_ATTEMPTING) {
            step(c, (struct cycle_event){.kind = EVENT_WITHDRAW});
        }
        run(c, 1);
    }
}

/* Returns whether the version may be written. */
static bool take_turn(struct canary *c, enum ending ending)
{
    const struct cycle *cycle = &c->host.cycle;

    step(c, (struct cycle_event){.kind = EVENT_RETRY});
    if (ending == ENDING_WITHDRAW || ending == ENDING_KILL) {
        run(c, chance_below(&c->w->chance, STEPS_AT_MOST));
        if (ending == ENDING_WITHDRAW) {
            withdraw(c);
        }
        return false;
    }
    run(c, NEVER);
    if (ending == ENDING_RENEW && cycle_is_holding(cycle)) {
        step(c, (struct cycle_event){.kind = EVENT_RENEW});
        run(c, NEVER);
    }
    if (!cycle_is_holding(cycle)) {
        return false;
    }
    step(c, (struct cycle_event){.kind = EVENT_COMMIT});
    run(c, NEVER);
    return true;
}

static void write_version(struct world *w, unsigned mask, const uint8_t values[KEYS])
{
    w->proof = (struct version_proof){
        .revision = w->revision + 1, .plan = w->revision, .deleted = w->deleted};
    for (unsigned k = 0; k < KEYS; k++) {
        const uint8_t name = (uint8_t)('a' + k);

        if ((mask >> k & 1) != 0 && values[k] == 0) {
            w->deleted[w->proof.n_deleted++] = version_proof_id(bytes_make(&name, 1));
        }
    }
    store_put(w, mask, values);
    totals.versions++;
}

void apply_values(struct world *w, struct host *h, unsigned mask, const uint8_t values[KEYS])
{
    const enum ending ending = (enum ending)chance_below(&w->chance, ENDINGS);
    const struct files before = h->machine.live;
    static struct canary c;
    bool has_passed;

    c = (struct canary){w, *h, 0};
    for (unsigned k = 0; k < KEYS; k++) {
        c.host.wanted.values[k] =
            (mask >> k & 1) != 0 && files_use_key(h, &before, k) ? values[k] : before.values[k];
    }
    c.host.wanted.template = before.template;
    if (files_equal(&c.host.wanted, &before)) {
        return;
    }
    cycle_init(&c.host.cycle, chance_next(&w->chance));
    has_passed = take_turn(&c, ending);
    cycle_deinit(&c.host.cycle);
    h->machine = c.host.machine;
    if (has_passed) {
        write_version(w, mask, values);
    } else if (ending == ENDING_KILL) {
        host_kill(w, h);
        host_start(w, h);
    } else if (!files_equal(&h->machine.live, &before) || h->machine.is_swapped ||
        (h->machine.is_up && !h->machine.is_owed &&
            !files_equal(
                h->machine.loads_at_ms != NEVER ? &h->machine.loading : &h->machine.running,
                &before))) {
        violate(w, "undo: h%u has not gone back", h->number);
    }
    totals.unwritten += !has_passed;
    host_tell(w, h, 1);
}
