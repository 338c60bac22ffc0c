/* Stands for the requests and watches of agent/rollout/rollout.c, with a single request or answer
 * in each step. Between two steps anything may happen to the host, or to the store. */
#include <stdio.h>

#include "fleet.h"

enum { REPORT_AFTER_MS = 2000 };

void turns_wake(struct world *w, struct host *h)
{
    if (h->is_running) {
        h->alarms_ms[ALARM_TURNS] =
            MIN(h->alarms_ms[ALARM_TURNS], w->now_ms + chance_between(&w->chance, 1, 40));
    }
}

void turns_end(struct host *h)
{
    rollout_host_forget_pasts(&h->turns.rules, ROLLOUT_PASTS);
    inputs_replace(&h->turns.rules.newest, NULL);
    inputs_replace(&h->turns.rules.kept, NULL);
}

/* A service that leaves its cohort still tells its verdict. */
static void leave(struct world *w, struct host *h)
{
    struct turns *t = &h->turns;

    if (t->rules.verdict.outcome != ROLLOUT_NO_VERDICT) {
        struct rollout_step s;

        store_read(w, h);
        s = rollout_decide(&t->view, &t->rules);
        (void)store_write(w, h, &s);
    }
    store_drop_keys(w, h);
}

void turns_join(struct world *w, struct host *h)
{
    struct turns *t = &h->turns;

    if (h->group != h->template) {
        leave(w, h);
        h->group = h->template;
    }
    turns_end(h);
    *t = (struct turns){
        .rules = {.policy = w->policy, .has_restarted = true}, .verdict_at_ms = w->now_ms};
    (void)snprintf(t->rules.name.text, sizeof(t->rules.name.text), "h%u", h->number);
    store_read(w, h);
}

static void begin(struct turns *t)
{
    t->rules.phase = ROLLOUT_BUSY;
    t->claim = t->claim == CLAIM_ANNOUNCED ? CLAIM_LOST : t->claim;
}

static void end_wait(struct turns *t)
{
    t->claim = CLAIM_NONE;
    t->waits_since_ms = t->free_since_ms = 0;
    t->rules.phase = ROLLOUT_BUSY;
}

void turns_heed(struct world *w, struct host *h, unsigned notices)
{
    struct turns *t = &h->turns;
    const struct cycle *c = &h->cycle;

    if ((notices & NOTICE_HEALTH) != 0) {
        t->rules.is_broken = c->memory.is_broken;
    }
    if ((notices & NOTICE_VERDICT) != 0) {
        trace(w, "h%u tells outcome %d", h->number, c->verdict.outcome);
        rollout_host_tell(&t->rules, &c->verdict, c->has_files);
        t->verdict_at_ms = w->now_ms;
    }
    if ((notices & NOTICE_REST) != 0) {
        end_wait(t);
    }
    if ((notices & (NOTICE_REST | NOTICE_ASK)) != 0) {
        rollout_host_wish(&t->rules, (notices & NOTICE_ASK) != 0 ? ROLLOUT_ASKS : ROLLOUT_RESTS,
            &c->values.wish, c->values.newest, c->values.kept);
        t->versioned_at =
            w->versioned_at <= c->values.newest->version.revision ? w->versioned_at : 0;
        t->view.revision = MAX(t->view.revision, c->values.newest->version.revision);
        t->waits_since_ms =
            t->waits_since_ms == 0 && (notices & NOTICE_ASK) != 0 ? w->now_ms : t->waits_since_ms;
    }
    if ((notices & NOTICE_BEGIN) != 0) {
        begin(t);
    }
    if ((notices & (NOTICE_VERDICT | NOTICE_REST | NOTICE_ASK | NOTICE_NUDGE)) != 0) {
        turns_wake(w, h);
    }
}

static void read_past(struct world *w, struct host *h, const struct rollout_step *s)
{
    struct rollout_past *past = &h->turns.rules.pasts[s->past];

    (void)inputs_unref(past->inputs);
    *past =
        (struct rollout_past){.revision = s->revision, .inputs = store_inputs(w, h, s->revision)};
    if (past->inputs != NULL && s->past != ROLLOUT_PAST_REFUSED) {
        _cleanup_inputs_ struct inputs *wanted =
            cycle_values_blend(&h->cycle.values, h->cycle.round.omits, past->inputs);

        (void)inputs_unref(host_describe(w, h, wanted, &past->change));
    }
    turns_wake(w, h);
}

static bool wait(
    struct world *w, struct host *h, const struct rollout_step *s, struct cycle_event *ret)
{
    static struct rollout_wait told;
    struct turns *t = &h->turns;
    uint64_t report_ms = t->waits_since_ms + REPORT_AFTER_MS;
    bool is_short = s->action != ROLLOUT_WAIT_HELD && w->now_ms < report_ms;

    if (s->action != ROLLOUT_WAIT_FIRST || t->free_since_ms == 0) {
        t->free_since_ms = s->action == ROLLOUT_WAIT_FIRST ? w->now_ms : 0;
    }
    h->alarms_ms[ALARM_TURNS] = s->again_ms != 0 ? w->now_ms + s->again_ms : NEVER;
    if (s->action == ROLLOUT_REST) {
        return false;
    }
    h->alarms_ms[ALARM_TURNS] = MIN(h->alarms_ms[ALARM_TURNS], is_short ? report_ms : NEVER);
    told = (struct rollout_wait){s->action, "", s->action == ROLLOUT_WAIT_HELD ? "held" : "queued",
        rollout_turn_is_own(&s->record.hold, &t->rules) && s->record.order != ROLLOUT_ABORTED
            ? t->view.record.reason.text
            : NULL};
    *ret = (struct cycle_event){.kind = EVENT_WAIT, .wait = is_short ? NULL : &told};
    return true;
}

static bool act(
    struct world *w, struct host *h, const struct rollout_step *s, struct cycle_event *ret)
{
    struct turns *t = &h->turns;

    if (s->action != ROLLOUT_REST) {
        trace(w, "h%u: action %d, role %d", h->number, s->action, s->role);
    }
    if (s->action == ROLLOUT_GO) {
        end_wait(t);
        *ret = (struct cycle_event){.kind = EVENT_GO, .role = s->role};
    } else if (t->claim == CLAIM_ANNOUNCED) {
        begin(t);
        *ret = (struct cycle_event){.kind = EVENT_LOST};
    } else if (s->action == ROLLOUT_READ) {
        read_past(w, h, s);
        return false;
    } else if (s->action == ROLLOUT_GO_PAST) {
        totals.pasts++;
        if (t->rules.pasts[s->past].revision < t->versioned_at) {
            violate(w, "past: h%u moves on to values from before the last version", h->number);
        }
        end_wait(t);
        *ret = (struct cycle_event){.kind = EVENT_PAST, .past = t->rules.pasts[s->past].inputs};
    } else if (s->action == ROLLOUT_RETRY) {
        t->rules.retried_record = s->record.mod_revision;
        turns_wake(w, h);
        *ret = (struct cycle_event){.kind = EVENT_RETRY};
    } else {
        return t->rules.phase != ROLLOUT_BUSY && wait(w, h, s, ret);
    }
    return true;
}

static struct rollout_step decide(struct world *w, struct host *h)
{
    struct turns *t = &h->turns;

    t->rules.free_ms = t->free_since_ms != 0 ? w->now_ms - t->free_since_ms : 0;
    t->rules.verdict_ms = w->now_ms - t->verdict_at_ms;
    if (h->former_group != h->group && t->rules.newest != NULL) {
        struct rollout_step s =
            rollout_inherit(&t->view, &t->rules, &w->groups[h->former_group].record);

        if (s.writes_record) {
            return s;
        }
        h->former_group = h->group;
    }
    return h->former_group == h->group ? rollout_decide(&t->view, &t->rules)
                                       : (struct rollout_step){.keys = t->view.own};
}

bool turns_step(struct world *w, struct host *h, struct cycle_event *ret)
{
    struct turns *t = &h->turns;
    struct rollout_step s = decide(w, h);
    bool has_verdict = t->rules.verdict.outcome != ROLLOUT_NO_VERDICT;
    bool claims = s.role == ROLE_CANARY && s.writes_record && t->claim == CLAIM_NONE;

    if (rollout_step_writes(&s, &t->view)) { /* also on an old view */
        if (store_write(w, h, &s) && s.writes_record && has_verdict &&
            h->former_group == h->group) {
            rollout_verdict_told(&t->rules);
        }
        store_read(w, h);
    } else if (!t->is_fresh) {
        store_read(w, h);
    } else if (has_verdict) {
        rollout_verdict_told(&t->rules);
    } else {
        return act(w, h, &s, ret);
    }
    turns_wake(w, h);
    if (claims) {
        t->claim = CLAIM_ANNOUNCED;
        *ret = (struct cycle_event){.kind = EVENT_CLAIM};
    }
    return claims;
}
