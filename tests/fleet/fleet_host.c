/* A host does with the rules what agent/change and agent/rollout/rollout.c do, one request or one
 * command in each step. Between two steps anything may happen to it, or to the store. */
#include <stdio.h>

#include "fleet.h"

/* ---- templates ---- */

/* Each second template reads a further key. */
static bool reads_key(const struct host *h, int64_t template, unsigned k)
{
    return (h->unread >> k & 1) == 0 && (k != 0 || template % 2 == 0);
}

struct files host_render(const struct host *h, const struct inputs *inputs)
{
    struct files f = {.template = (uint8_t)inputs->definition};

    for (size_t i = 0; i < inputs->n; i++) {
        unsigned k = inputs->list[i].key.data[0] - (unsigned)'a';

        if (reads_key(h, f.template, k) && (h->overridden >> k & 1) == 0) {
            f.values[k] = inputs->list[i].value.data[0];
        }
    }
    return f;
}

enum mistake mistake_of(const struct world *w, const struct files *f)
{
    enum mistake worst = w->mistakes[f->template];

    for (unsigned k = 0; k < KEYS; k++) {
        worst = MAX(worst, w->mistakes[f->values[k]]);
    }
    return worst;
}

static bool on_reads(void *data, struct bytes key)
{
    const struct host *h = data;

    return reads_key(h, h->group + 1, key.data[0] - (unsigned)'a');
}

static bool on_is_same(void *data, const struct inputs *other)
{
    const struct host *h = data;
    struct files f = host_render(h, other);

    return memcmp(&f, &h->wanted, sizeof(f)) == 0;
}

/* Renders these shared keys with the newest live keys. */
static void prepare(const struct world *w, struct host *h, const struct inputs *shared)
{
    const struct rollout_render render = {on_reads, on_is_same, h, h->unread, w->has_own_keys};
    _cleanup_inputs_ struct inputs *wanted = inputs_blend(shared, INPUT_SHARED, h->rules.newest);

    h->wanted = host_render(h, wanted);
    inputs_replace(&h->next, rollout_change_describe(h->rules.kept, wanted, &render, &h->what));
}

/* ---- life ---- */

static void forget_pasts(struct host *h)
{
    for (size_t i = 0; i < ROLLOUT_PASTS; i++) {
        inputs_replace(&h->rules.pasts[i].inputs, NULL);
        h->rules.pasts[i].revision = 0;
    }
}

void host_wake(struct world *w, struct host *h)
{
    if (h->is_running && h->work == WORK_NONE) {
        h->wake_ms = MIN(h->wake_ms, w->now_ms + chance_between(&w->chance, 1, 40));
    }
}

void host_vanish(struct world *w, const struct host *h)
{
    struct group *g = &w->groups[h->group];

    if (rollout_turn_is_own(&g->record.trial, &h->rules)) {
        w->n_vanished++;
        g->vanished[h->wanted.template] |= UINT64_C(1) << h->number;
        for (unsigned k = 0; k < KEYS; k++) {
            g->vanished[h->wanted.values[k]] |= UINT64_C(1) << h->number;
        }
    }
}

void host_kill(struct world *w, struct host *h)
{
    host_vanish(w, h);
    forget_pasts(h);
    inputs_replace(&h->rules.newest, NULL);
    inputs_replace(&h->next, NULL);
    h->is_running = false;
    h->work = WORK_NONE;
    h->wake_ms = NEVER;
    h->lease_end_ms = w->now_ms + chance_between(&w->chance, 1, LEASE_MS);
}

void host_start(struct world *w, struct host *h)
{
    h->rules =
        (struct rollout_host){.policy = w->policy, .kept = h->rules.kept, .has_restarted = true};
    (void)snprintf(h->rules.name.text, sizeof(h->rules.name.text), "h%u", h->number);
    if (h->group != h->template) {
        store_drop_keys(w, h);
        h->group = h->template;
    }
    h->is_running = h->is_dirty = true;
    h->wake_ms = h->lease_end_ms = NEVER;
    h->verdict_at_ms = w->now_ms;
    h->frozen_until_ms = h->free_since_ms = 0;
    store_read(w, h);
    host_wake(w, h);
}

/* ---- a cycle ---- */

static void keep(struct host *h)
{
    h->files = h->wanted;
    inputs_replace(&h->rules.kept, TAKE_PTR(h->next));
    forget_pasts(h);
    if (!h->is_past) {
        h->rules.wish.change.n_keys = 0;
        h->rules.wish.change.has_new_templates = h->rules.has_refused = false;
    }
}

static void begin(struct world *w, struct host *h)
{
    struct rollout_host *r = &h->rules;

    h->is_dirty = h->is_past = false;
    inputs_replace(&r->newest, store_inputs(w, h, MAX(store_now(w)->revision, w->compacted)));
    h->view.revision = MAX(h->view.revision, r->newest->version.revision);
    if (r->kept != NULL && !h->has_defect) { /* the cycle for live keys */
        inputs_replace(&r->kept, inputs_blend(r->newest, INPUT_LIVE, r->kept));
        h->files = host_render(h, r->kept);
    }
    prepare(w, h, r->newest);
    r->wish = (struct rollout_wish){.change = h->what,
        .files_revision = r->kept != NULL ? r->kept->version.revision : 0,
        .is_first = r->kept == NULL,
        .is_owed = !h->is_up,
        .insists = r->wish.insists};
    r->phase = ROLLOUT_ASKS;
    if (rollout_change_is_empty(&h->what) || memcmp(&h->wanted, &h->files, sizeof(h->files)) == 0) {
        keep(h);
        r->phase = ROLLOUT_RESTS;
    }
}

static void end(
    struct world *w, struct host *h, enum rollout_outcome outcome, enum rollout_cause cause)
{
    bool has_files = h->next == NULL;

    trace(w, "h%u ends with outcome %d, up %d", h->number, outcome, h->is_up);
    totals.taken += outcome == ROLLOUT_TAKEN;
    h->rules.verdict =
        (struct rollout_verdict){.outcome = outcome, .change = h->what, .cause = cause};
    h->rules.failed_revision = has_files ? 0 : h->what.version.revision;
    h->rules.phase = ROLLOUT_RESTS;
    h->rules.wish.insists = false;
    h->verdict_at_ms = w->now_ms;
    h->is_dirty = h->is_dirty || h->is_past;
    h->work = WORK_NONE;
}

static void count_harm(struct world *w, const struct host *h, uint8_t value)
{
    struct group *g = &w->groups[h->group];
    int n;

    if (w->mistakes[value] == MISTAKE_NONE) {
        return;
    }
    trace(w, "h%u is harmed by %u", h->number, value);
    g->harmed[value] |= UINT64_C(1) << h->number;
    n = __builtin_popcountll(g->harmed[value]);
    totals.harmed++;
    totals.second_victims += n > 1;
    if (n > 1 + (g->vanished[value] != 0)) {
        violate(w, "harm: mistake %u has harmed %d hosts of group %u", value, n, h->group);
    }
}

/* The rules give a host without files the newest values if its group has accepted none, and the
 * accepted values during a hold. There it may be the first host to use a wrong key. But it must
 * never get a refused key. */
static bool is_protected(const struct world *w, const struct host *h)
{
    const struct rollout_record *r = &h->view.record;
    const struct input *refused[ROLLOUT_KEYS_MAX];

    if (!h->rules.wish.is_first) {
        return true;
    }
    if (!h->is_past || !rollout_turn_exists(&r->hold) || !w->has_own_keys) {
        return r->accepted.revision != 0 || rollout_record_is_open(r);
    }
    rollout_change_find(&r->hold.change, h->next, refused);
    for (size_t i = 0; i < r->hold.change.n_keys; i++) {
        if (refused[i] != NULL && refused[i]->mod_revision == r->hold.change.keys[i].mod_revision) {
            return true;
        }
    }
    return w->mistakes[h->wanted.template] != MISTAKE_NONE;
}

/* The checks, the controls and the swap. */
static void control(struct world *w, struct host *h)
{
    enum mistake mistake = mistake_of(w, &h->wanted);
    bool is_first = h->rules.wish.is_first;

    if (h->has_defect || mistake == MISTAKE_CHECK) {
        h->rules.is_broken = h->has_defect || is_first;
        end(w, h, h->rules.is_broken ? ROLLOUT_NO_VERDICT : ROLLOUT_REFUSED, ROLLOUT_BY_CHECK);
        return;
    }
    h->was_up = h->is_up;
    h->rules.is_broken = !h->is_up;
    if (h->is_up ? h->role == ROLE_UNJUDGED : h->role == ROLE_CANARY && !is_first) {
        h->work = WORK_NONE;
        h->is_dirty = true;
        return;
    }
    if (h->is_up && is_protected(w, h)) {
        count_harm(w, h, h->wanted.template);
        for (unsigned k = 0; k < KEYS; k++) {
            count_harm(w, h, h->wanted.values[k]);
        }
    } else if (is_first && mistake != MISTAKE_NONE) {
        h->was_up = h->is_up = false;
    }
    h->is_up = h->is_up && mistake != MISTAKE_DEADLY;
    h->work = WORK_RELOAD;
    h->wake_ms = w->now_ms + chance_exp(&w->chance, 800);
}

static void after_reload(struct world *w, struct host *h)
{
    if (w->ends_hosts && h->was_up && !h->is_up) {
        host_kill(w, h);
        return;
    }
    h->rules.is_broken = !h->is_up;
    if (h->was_up && mistake_of(w, &h->wanted) != MISTAKE_NONE) {
        end(w, h, ROLLOUT_REFUSED, h->is_up ? ROLLOUT_BY_RELOAD : ROLLOUT_BY_DEATH);
        return;
    }
    if (h->is_up || h->role != ROLE_REFUSER) {
        keep(h);
    }
    end(w, h, h->is_up ? ROLLOUT_TAKEN : ROLLOUT_NO_VERDICT, ROLLOUT_BY_HARM);
}

/* ---- the rules ---- */

static void read_past(struct world *w, struct host *h, const struct rollout_step *s)
{
    struct rollout_past *past = &h->rules.pasts[s->past];

    (void)inputs_unref(past->inputs);
    *past =
        (struct rollout_past){.revision = s->revision, .inputs = store_inputs(w, h, s->revision)};
    if (past->inputs != NULL && s->past != ROLLOUT_PAST_REFUSED) {
        prepare(w, h, past->inputs);
        past->change = h->what;
        prepare(w, h, h->rules.newest);
    }
}

/* Returns false if the host has nothing to do before the next news. */
static bool act(struct world *w, struct host *h, const struct rollout_step *s)
{
    trace(w, "h%u: action %d, role %d", h->number, s->action, s->role);
    if (s->action != ROLLOUT_WAIT_FIRST || h->free_since_ms == 0) {
        h->free_since_ms = s->action == ROLLOUT_WAIT_FIRST ? w->now_ms : 0;
    }
    if (s->action == ROLLOUT_READ) {
        read_past(w, h, s);
    } else if (s->action == ROLLOUT_RETRY) {
        h->rules.retried_record = s->record.mod_revision;
        h->rules.wish.insists = h->is_dirty = true;
    } else if (s->action == ROLLOUT_GO || s->action == ROLLOUT_GO_PAST) {
        h->is_past = s->action == ROLLOUT_GO_PAST;
        if (h->is_past) {
            totals.pasts++;
            prepare(w, h, h->rules.pasts[s->past].inputs);
        }
        h->role = s->role;
        h->rules.phase = ROLLOUT_BUSY;
        h->work = WORK_CONTROL;
        h->wake_ms = w->now_ms + chance_exp(&w->chance, 100);
    } else if (h->is_dirty) {
        begin(w, h);
    } else {
        h->wake_ms = s->again_ms != 0 ? w->now_ms + s->again_ms : NEVER;
        return false;
    }
    return true;
}

static bool follow_rules(struct world *w, struct host *h)
{
    struct rollout_host *r = &h->rules;
    bool has_verdict = r->verdict.outcome != ROLLOUT_NO_VERDICT;
    struct rollout_step s;

    r->free_ms = h->free_since_ms != 0 ? w->now_ms - h->free_since_ms : 0;
    r->verdict_ms = w->now_ms - h->verdict_at_ms;
    if (h->former_group != h->group) {
        s = rollout_inherit(&h->view, r, &w->groups[h->former_group].record);
        h->former_group = s.writes_record ? h->former_group : h->group;
    }
    if (h->former_group == h->group) {
        s = rollout_decide(&h->view, r);
    }
    if (rollout_step_writes(&s, &h->view)) { /* also on an old view */
        if (store_write(w, h, &s) && s.writes_record && has_verdict) {
            rollout_verdict_told(r);
        }
        store_read(w, h);
    } else if (!h->is_fresh) {
        store_read(w, h);
    } else if (has_verdict) {
        rollout_verdict_told(r);
    } else {
        return act(w, h, &s);
    }
    return true;
}

void host_step(struct world *w, struct host *h)
{
    totals.steps++;
    h->wake_ms = NEVER;
    if (h->work == WORK_CONTROL) {
        control(w, h);
    } else if (h->work == WORK_RELOAD) {
        after_reload(w, h);
    } else if (h->template != h->group && h->rules.verdict.outcome == ROLLOUT_NO_VERDICT) {
        host_kill(w, h);
        host_start(w, h);
    } else if (h->is_dirty && h->rules.phase != ROLLOUT_ASKS) {
        begin(w, h);
    } else if (!follow_rules(w, h)) {
        return;
    }
    host_wake(w, h);
}
