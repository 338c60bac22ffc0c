/* The shell of a cycle, as agent/runner is on a real host. It decides nothing: it gives
 * the work of the machine a duration, and turns alarms into events. */
#include "fleet.h"

static struct cycle_facts facts_of(const struct world *w, const struct host *h)
{
    static const struct finding ok = {.state = SERVICE_OK};
    struct cycle_facts f = w->service;

    f.now_ms = w->now_ms;
    f.is_redefined = h->template != h->group;
    f.is_awaited = rollout_host_is_awaited(&h->turns.view, &h->turns.rules, true);
    f.has_kept_templates = h->has_kept_templates;
    f.leftover = &ok;
    f.proof = w->proof.revision != 0 ? &w->proof : NULL;
    f.last_version = &w->last_version;
    return f;
}

/* ---- life ---- */

void host_vanish(struct world *w, const struct host *h)
{
    struct group *g = &w->groups[h->group];

    if (rollout_turn_is_own(&g->record.trial, &h->turns.rules) ||
        h->turns.rules.verdict.outcome == ROLLOUT_REFUSED) {
        w->n_vanished++;
        g->vanished[h->wanted.template] |= UINT64_C(1) << h->number;
        for (unsigned k = 0; k < KEYS; k++) {
            g->vanished[h->wanted.values[k]] |= UINT64_C(1) << h->number;
        }
    }
}

static void clear_alarms(struct host *h)
{
    for (size_t i = 0; i < ALARMS; i++) {
        h->alarms_ms[i] = NEVER;
    }
}

void host_kill(struct world *w, struct host *h)
{
    trace(w, "h%u ends", h->number);
    host_vanish(w, h);
    turns_end(h);
    h->turns.rules.verdict.outcome = ROLLOUT_NO_VERDICT;
    cycle_deinit(&h->cycle);
    h->cycle.state = CYCLE_STOPPED;
    h->is_running = false;
    clear_alarms(h);
    h->lease_end_ms = w->now_ms + chance_between(&w->chance, 1, LEASE_MS);
}

static void configure(struct world *w, struct host *h, struct inputs *kept)
{
    turns_join(w, h);
    cycle_adopt_values(&h->cycle, inputs_ref(kept), true);
    h->has_kept_templates =
        h->has_kept_templates || (kept != NULL && kept->definition == h->group + 1);
}

void host_start(struct world *w, struct host *h)
{
    h->is_running = true;
    h->has_kept_templates = false;
    h->lease_end_ms = NEVER;
    h->frozen_until_ms = 0;
    clear_alarms(h);
    late_writer_start(&h->writer);
    cycle_init(&h->cycle, chance_next(&w->chance));
    configure(w, h, h->machine.kept);
    host_tell(w, h, 1);
}

void host_tell(struct world *w, struct host *h, unsigned mask)
{
    if (!h->is_running) {
        return;
    }
    if (mask == 0 && h->template != h->group) {
        cycle_redefine(&h->cycle, false);
    }
    h->has_live_news = h->has_live_news || mask >> SHARED_KEYS != 0;
    h->has_other_news = h->has_other_news || mask == 0 || (mask & ((1U << SHARED_KEYS) - 1)) != 0;
    h->alarms_ms[ALARM_NEWS] =
        MIN(h->alarms_ms[ALARM_NEWS], w->now_ms + chance_between(&w->chance, 1, 40));
}

/* ---- steps ---- */

static void heed(struct world *w, struct host *h, unsigned notices)
{
    h->is_canceled = h->is_canceled || (notices & NOTICE_CANCEL) != 0;
    h->has_kept_templates = h->has_kept_templates || (notices & NOTICE_KEEP) != 0;
    if ((notices & NOTICE_SAVE) != 0) {
        inputs_replace(&h->machine.kept, inputs_ref(h->cycle.values.kept));
    }
    if ((notices & NOTICE_RECHECK) != 0) {
        h->alarms_ms[ALARM_RECHECK] = w->now_ms + 1 + chance_exp(&w->chance, 30);
    }
    turns_heed(w, h, notices);
    if ((notices & NOTICE_BEGIN) != 0 && h->template != h->group) {
        configure(w, h, h->cycle.values.kept);
    }
}

static uint64_t duration_ms(struct world *w, enum cycle_work work)
{
    bool is_test = work == WORK_VERIFY || work == WORK_CHECK_INSTANCE;

    return 1 +
        chance_exp(&w->chance,
            work == WORK_CHECK || work == WORK_RELOAD ? 300
                : is_test                             ? 20
                                                      : 5);
}

static void step(struct world *w, struct host *h, struct cycle_event e)
{
    _cleanup_inputs_ struct inputs *result = NULL;
    struct rollout_change change;
    struct cycle_facts facts;
    uint64_t deadline_ms;

    for (bool has_event = true; has_event;) {
        struct cycle_action a;

        facts = facts_of(w, h);
        a = cycle_step(&h->cycle, &facts, &e);
        if (a.work != WORK_NONE) {
            trace(w, "h%u: event %d (ok %d) gives work %d", h->number, e.kind, e.ok, a.work);
        }
        heed(w, h, a.notices);
        e = (struct cycle_event){.kind = EVENT_DONE, .ok = true};
        has_event = a.work == WORK_READ || a.work == WORK_RENDER || a.work == WORK_YIELD;
        if (a.work == WORK_READ) {
            e.read.revision = MAX(store_now(w)->revision, w->compacted);
            inputs_replace(&result, e.read.newest = store_inputs(w, h, e.read.revision));
        } else if (a.work == WORK_RENDER) {
            h->wanted = host_render(h, a.wanted);
            e.render.change = &change;
            inputs_replace(&result,
                e.render.next = a.is_local ? NULL : host_describe(w, h, a.wanted, &change));
        } else if (a.work == WORK_END) {
            host_kill(w, h);
            host_start(w, h);
            return;
        } else if (!has_event && a.work != WORK_NONE) {
            h->work = a;
            h->is_canceled = false;
            h->alarms_ms[ALARM_WORK] = w->now_ms + duration_ms(w, a.work);
        }
    }
    facts = facts_of(w, h);
    deadline_ms = cycle_deadline_ms(&h->cycle, &facts);
    h->alarms_ms[ALARM_TIMER] = deadline_ms != 0 ? deadline_ms : NEVER;
}

void host_stop(struct world *w, struct host *h)
{
    if (h->cycle.stop == STOP_NONE) {
        step(w, h, (struct cycle_event){.kind = EVENT_STOP});
    }
}

static bool event_of(struct world *w, struct host *h, enum alarm alarm, struct cycle_event *ret)
{
    switch (alarm) {
    case ALARM_NEWS:
        *ret = (struct cycle_event){.kind = EVENT_WAKE,
            .has_live = h->has_live_news,
            .is_live = h->has_live_news && !h->has_other_news};
        h->has_live_news = h->has_other_news = false;
        break;
    case ALARM_WORK:
        *ret = machine_work(w, h);
        break;
    case ALARM_TIMER:
        *ret = (struct cycle_event){.kind = EVENT_TIMER};
        break;
    case ALARM_RECHECK:
        *ret = (struct cycle_event){
            .kind = EVENT_RECHECKED, .ok = machine_serves(w, &h->machine), .reason.cause = "down"};
        break;
    case ALARM_COPY:
        store_deliver_copy(w, h);
        return false;
    default:
        return turns_step(w, h, ret);
    }
    return true;
}

void host_step(struct world *w, struct host *h, enum alarm alarm)
{
    struct machine *m = &h->machine;
    struct cycle_event e;

    totals.steps++;
    h->alarms_ms[alarm] = NEVER;
    if (w->ends_hosts && m->is_swapped && h->cycle.attempt.health == HEALTH_UP &&
        !machine_serves(w, m) && mistake_of(w, &m->running) == MISTAKE_DEADLY) {
        host_kill(w, h);
    } else if (event_of(w, h, alarm, &e)) {
        step(w, h, e);
    }
}
