/* A round reads its values, renders them, and has the files compared with those on the host. */
#include "round_phases.h"
#include "round_verdict.h"

void round_render(struct round_step *s)
{
    struct cycle *c = s->c;
    struct cycle_round *r = &c->round;

    inputs_replace(&r->wanted,
        c->values.newest != NULL ? cycle_values_blend(&c->values, r->omits, r->past) : NULL);
    round_move(s, CYCLE_RENDERING, WORK_RENDER);
    s->action.wanted = r->wanted;
    s->action.is_local = omits_shared(r->omits);
}

/* Ends a round without values. The status stays as it is, and the next change wakes the cycle. */
static void wait_for_values(struct round_step *s)
{
    struct cycle *c = s->c;

    round_release(s);
    s->action.notices |= round_conclude(c, s->facts, &(struct finding){.state = SERVICE_WAITING});
    round_move(s, CYCLE_IDLE, WORK_NONE);
    round_set_timer(s, s->event->read.again_ms);
}

/* Shows the beginning or the end of a pause. In SERVICE_PAUSED the monitor runs its health
 * tests, even if the agent has started during the pause. */
static void show_pause(struct round_step *s)
{
    if (s->facts->is_paused == (s->c->status.whole.state == SERVICE_PAUSED)) {
        return;
    }
    round_show(s, s->facts->is_paused ? SERVICE_PAUSED : SERVICE_WAITING, NULL);
    round_call_monitor(s, monitor_hurry);
}

void round_after_read(struct round_step *s)
{
    struct cycle *c = s->c;
    struct cycle_values *v = &c->values;
    const struct cycle_event *e = s->event;
    const bool has_values = e->ok && c->halt == HALT_NONE;

    show_pause(s);
    c->lacks_values = !has_values;
    v->tried = c->news.is_dirty && has_values ? 0 : v->tried;
    if (c->news.is_dirty) {
        /* This is a guess from the events. If the service keeps values, take_change corrects it. */
        c->round.is_live_only = !c->news.has_other;
    }
    c->news.is_dirty = false;
    if (!has_values) {
        wait_for_values(s);
        return;
    }
    c->news.has_other = false;
    c->revision = e->read.revision;
    inputs_replace(&v->newest, inputs_ref(e->read.newest));
    if (v->newest == NULL ||
        cycle_values_choose(v, s->facts, c->news.retries_refused, &c->round.omits)) {
        round_render(s);
        return;
    }
    c->has_values = true;
    s->action.notices |= s->facts->has_rollout ? NOTICE_REST : 0;
    round_move(s, CYCLE_IDLE, WORK_NONE);
    round_idle(s);
}

void round_stage(struct round_step *s, bool needs_turn)
{
    struct cycle *c = s->c;
    struct cycle_round *r = &c->round;

    round_move(s, CYCLE_STAGING, WORK_STAGE);
    s->action.needs_turn = needs_turn;
    s->action.is_guarded = r->is_guarded;
    s->action.is_look = r->is_look = c->news.is_look;
    s->action.retries_refused = r->retries_refused = r->retries_refused || c->news.retries_refused;
    c->news.retries_refused = r->retries_refused && omits_shared(r->omits);
    c->news.is_look = false;
}

static void take_change(struct round_step *s)
{
    struct cycle *c = s->c;
    struct cycle_round *r = &c->round;
    bool is_local = omits_shared(r->omits);

    c->revision = MAX(r->wanted->version.revision, INT64_C(1));
    if (!s->event->ok) {
        /* The render has failed, so it is unknown which keys it reads. Any shared key may be to
         * blame. */
        r->change =
            (struct rollout_change){.version = r->wanted->version, .has_new_templates = true};
    } else if (is_local) {
        r->next = inputs_ref(r->wanted);
    } else {
        r->next = inputs_ref(s->event->render.next);
        r->change = *s->event->render.change;
    }
    if (!is_local && r->past == NULL) {
        c->values.wish.change = r->change;
    }
    r->is_live_only = cycle_values_are_live_only(&c->values, s->facts, r->wanted, &r->change);
    r->is_guarded = r->is_guarded && !r->is_live_only;
}

/* Returns whether the changed files must wait. A change of shared keys or templates waits for
 * the rollout. A late host waits for its missed version, even if only its own keys change. */
static bool needs_turn(const struct round_step *s)
{
    const struct cycle_round *r = &s->c->round;

    if (r->past != NULL) {
        return false;
    }
    if (s->facts->has_rollout && !rollout_change_is_empty(&r->change)) {
        return true;
    }
    return s->facts->awaits_version != NULL && !omits_shared(r->omits) && !r->is_live_only;
}

void round_after_render(struct round_step *s)
{
    struct cycle *c = s->c;
    struct cycle_round *r = &c->round;
    const struct cycle_event *e = s->event;

    /* The shrink guard (shrink_max) must ignore lines that are lost through live keys. It can
     * recognize such a change only by the kept values, so without them it is off for a service with
     * live keys. It is also off for earlier values that the cohort has accepted. */
    r->is_guarded = r->past == NULL && (!s->facts->has_live_keys || c->values.kept != NULL);
    if (r->wanted != NULL) {
        take_change(s);
    }
    if (!e->ok) {
        round_fail(s, &(struct finding){.state = e->failure, .reason = e->reason},
            e->failure == SERVICE_WAITING ? "touched nothing" : "cannot render, touched nothing");
    } else if (e->render.is_shown) {
        round_rest(s, &(struct finding){.state = SERVICE_OK});
    } else {
        round_stage(s, needs_turn(s));
    }
}
