/* Hands each event of a cycle to the monitor, and to the phase of the round (round_phases.h). */
#include "round_phases.h"

static void step_at_rest(struct round_step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_STOP) {
        round_stop(s);
    } else if (kind == EVENT_WAKE) {
        c->failures = 0;
        round_wait_quiet(s);
    } else if (kind == EVENT_RELOAD) {
        c->attempt.staged.as = STAGED_NONE;
        round_start_attempt(s);
    } else if (kind == EVENT_TIMER && s->event->ok && c->state == CYCLE_IDLE && !c->lacks_values) {
        round_set_timer(
            /* No local file has changed. Do not render, since a template that prints the time would
             * then change its file. */
            s, ROUND_PATHS_MS);
    } else if (kind == EVENT_TIMER || (kind == EVENT_LOOK && c->state == CYCLE_IDLE)) {
        c->values.tried = kind == EVENT_TIMER ? 0 : c->values.tried;
        round_begin(s);
    }
}

static void step_rendering(struct round_step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_STOP) {
        round_stop(s);
    } else if (kind == EVENT_DONE) {
        (c->state == CYCLE_READING ? round_after_read : round_after_render)(s);
    } else if (kind == EVENT_RESOLVED && c->round.past != NULL) {
        round_render(s);
    } else if (kind == EVENT_RESOLVED) {
        round_move(s, CYCLE_READING, WORK_READ);
    } else if (kind == EVENT_RESTART || kind == EVENT_INTERRUPT) {
        c->values.tried = 0;
        round_begin_again(s);
    }
}

static void step_asking(struct round_step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_STOP) {
        round_stop(s);
    } else if (kind == EVENT_HALT || (kind == EVENT_WAKE && s->facts->is_paused)) {
        round_begin_again(s);
    } else if (kind == EVENT_WAKE) {
        round_wait_quiet(s);
    } else if (kind == EVENT_TIMER || kind == EVENT_LOST) {
        c->values.tried = kind == EVENT_TIMER ? 0 : c->values.tried;
        round_begin_again(s);
    } else if (kind == EVENT_CLAIM && !c->attempt.staged.is_refused) {
        /* Previously refused files are not staged early: there is nothing to check, and their
         * verdict needs the turn. */
        c->attempt.turn = TURN_CLAIMED;
        round_stage_in_turn(s);
    } else if (kind == EVENT_GO) {
        round_on_go(s);
    } else if (kind == EVENT_PAST) {
        round_on_past(s);
    } else if (kind == EVENT_WAIT) {
        round_on_wait(s);
    }
}

/* Translates an EVENT_EDIT into the event to handle, or returns EVENT_EDIT to ignore it. The
 * agent's own writes cause this event too. So it must start no round after a refusal, or each
 * rollback would lead to another try of the refused change. */
static enum cycle_event_kind meaning_of_edit(struct cycle *c)
{
    enum service_state state = c->status.whole.state;

    if (c->state == CYCLE_ASKING) {
        return EVENT_WAKE;
    }
    if (c->state != CYCLE_IDLE || service_state_has(state, TRAIT_REFUSAL) ||
        state == SERVICE_PARTIAL) {
        return EVENT_EDIT;
    }
    c->news.is_look = state == SERVICE_OK || state == SERVICE_EDITED ||
        state == SERVICE_RENDER_ERROR || state == SERVICE_MISSING_KEY;
    return EVENT_LOOK;
}

static bool brings_news(const struct round_step *s, enum cycle_event_kind kind)
{
    if (kind == EVENT_LOOK) {
        return s->facts->is_redefined;
    }
    return kind == EVENT_WAKE || kind == EVENT_RETRY;
}

/* Records the effects of an event that are the same in every state: stops, halts and news.
 * Returns the kind of event for the current state. */
static enum cycle_event_kind note(struct round_step *s)
{
    struct cycle *c = s->c;
    enum cycle_event_kind kind = s->event->kind == EVENT_EDIT ? meaning_of_edit(c) : s->event->kind;

    if (kind == EVENT_STOP || kind == EVENT_ABANDON) {
        c->stop = kind == EVENT_STOP ? STOP_ASKED : STOP_ABANDONS;
        return EVENT_STOP;
    }
    if (kind == EVENT_INTERRUPT) {
        c->halt = HALT_AT_ONCE;
    } else if (kind == EVENT_HALT && c->halt == HALT_NONE) {
        c->halt = HALT_AFTER_ROUND;
    }
    if (kind == EVENT_RETRY && c->monitor.due_ms != 0) {
        round_call_monitor(s, monitor_hurry);
    }
    if (brings_news(s, kind)) {
        c->news.is_dirty = true;
        c->news.is_look = false;
        c->news.has_other = c->news.has_other || !s->event->is_live || s->facts->is_redefined;
        c->news.retries_refused = c->news.retries_refused || kind == EVENT_RETRY;
        return EVENT_WAKE;
    }
    return kind;
}

static uint64_t own_deadline_ms(const struct cycle *c)
{
    return c->state == CYCLE_ATTEMPTING ? c->attempt.deadline_ms : c->deadline_ms;
}

static void step_monitor(struct round_step *s)
{
    struct monitor *m = &s->c->monitor;
    const struct monitor_facts f = cycle_monitor_facts(s->c, s->facts);
    const struct cycle_event *e = s->event;

    if (e->kind == EVENT_DOUBT) {
        monitor_doubt(m, &f);
    } else if (e->kind == EVENT_CRASH) {
        monitor_take_crash(m, &f, e->unit);
    } else if (e->kind == EVENT_RECHECKED) {
        monitor_end_run(m, &f,
            &(struct monitor_result){e->ok, e->command.timed_out, e->command.found_stopped,
                e->reason, e->command.has_bad_page});
    } else if (e->kind == EVENT_TIMER && monitor_begin_run(m, &f)) {
        s->action.notices |= NOTICE_RECHECK;
    }
}

static void step_round(struct round_step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_DOUBT || kind == EVENT_RECHECKED) {
        return;
    }
    if (kind == EVENT_TIMER) {
        if (own_deadline_ms(c) == 0 || own_deadline_ms(c) > s->facts->now_ms) {
            return;
        }
        c->deadline_ms = c->attempt.deadline_ms = 0;
    }
    switch (c->state) {
    case CYCLE_IDLE:
    case CYCLE_BACKOFF:
    case CYCLE_QUIET:
        step_at_rest(s, kind);
        break;
    case CYCLE_READING:
    case CYCLE_RENDERING:
        step_rendering(s, kind);
        break;
    case CYCLE_ASKING:
        step_asking(s, kind);
        break;
    case CYCLE_STAGING:
    case CYCLE_ATTEMPTING:
        round_step_working(s, kind);
        break;
    case CYCLE_STOPPED:
        break;
    }
}

/* Returns whether this work must not overlap a health test of the monitor. The runner cancels
 * such a test first. */
static bool runs_alone(enum cycle_work work)
{
    return work == WORK_STOP_UNITS || work == WORK_SWAP || work == WORK_VERIFY;
}

struct cycle_action cycle_step(
    struct cycle *c, const struct cycle_facts *facts, const struct cycle_event *event)
{
    struct round_step s = {.c = c, .facts = facts, .event = event};
    const bool was_unhealthy = finding_is_set(&c->monitor.unhealthy);

    if (c->state == CYCLE_STOPPED) {
        return s.action;
    }
    step_monitor(&s);
    step_round(&s, note(&s));
    if (runs_alone(s.action.work)) {
        monitor_void_run(&c->monitor);
    }
    if (was_unhealthy != finding_is_set(&c->monitor.unhealthy)) {
        s.action.notices |= NOTICE_STATUS;
    }
    return s.action;
}

uint64_t cycle_deadline_ms(const struct cycle *c, const struct cycle_facts *facts)
{
    const struct monitor_facts f = cycle_monitor_facts(c, facts);
    const uint64_t own = own_deadline_ms(c), monitor = monitor_deadline_ms(&c->monitor, &f);

    return own == 0 || monitor == 0 ? own + monitor : MIN(own, monitor);
}
