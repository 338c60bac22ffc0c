/* The states of a cycle with their legal moves, and the beginning of a round. */
#include <inttypes.h>

#include "log.h"
#include "round_phases.h"

#define TO(state) (1U << CYCLE_##state)

/* Each row lists the states that may follow. A finished round goes to IDLE, and a restarted round
 * goes straight to READING. Each state may also move to STOPPED. */
static const struct {
    const char *name;
    unsigned moves;
} states[] = {
    [CYCLE_IDLE] = {"idle", TO(BACKOFF) | TO(QUIET) | TO(READING) | TO(ATTEMPTING)},
    [CYCLE_BACKOFF] = {"backoff", TO(QUIET) | TO(READING) | TO(ATTEMPTING)},
    [CYCLE_QUIET] = {"quiet", TO(READING) | TO(ATTEMPTING)},
    [CYCLE_READING] = {"reading", TO(RENDERING) | TO(READING) | TO(IDLE)},
    [CYCLE_RENDERING] = {"rendering", TO(STAGING) | TO(RENDERING) | TO(READING) | TO(IDLE)},
    [CYCLE_STAGING] = {"staging", TO(READING) | TO(ASKING) | TO(ATTEMPTING) | TO(IDLE)},
    [CYCLE_ASKING] = {"asking", TO(STAGING) | TO(RENDERING) | TO(READING)},
    [CYCLE_ATTEMPTING] = {"attempting", TO(READING) | TO(IDLE)},
    [CYCLE_STOPPED] = {"stopped", 0},
};
static_assert(ARRAY_SIZE(states) == CYCLE_STOPPED + 1, "each state has a row");

void round_move(struct round_step *s, enum cycle_state to, enum cycle_work work)
{
    struct cycle *c = s->c;

    decree_assert(c->state != CYCLE_STOPPED);
    decree_assert(to == CYCLE_STOPPED || (states[c->state].moves >> to & 1) != 0);
    log_debug("state=%s service=%s rev=%" PRId64, states[to].name, s->facts->service, c->revision);
    c->state = to;
    c->deadline_ms = 0;
    s->action.work = work;
}

void round_set_timer(struct round_step *s, uint64_t ms)
{
    s->c->deadline_ms = ms != 0 ? s->facts->now_ms + ms : 0;
}

void round_show(struct round_step *s, enum service_state state, const struct reason *reason)
{
    finding_set(&s->c->status.whole, state, reason);
    s->action.notices |= NOTICE_STATUS;
}

void round_call_monitor(
    struct round_step *s, void (*call)(struct monitor *m, const struct monitor_facts *f))
{
    const struct monitor_facts f = cycle_monitor_facts(s->c, s->facts);

    call(&s->c->monitor, &f);
}

void round_release(struct round_step *s)
{
    cycle_release_round(s->c);
    s->action.notices |= NOTICE_RELEASE;
}

void round_stop(struct round_step *s)
{
    round_release(s);
    round_move(s, CYCLE_STOPPED, WORK_END);
}

void round_begin(struct round_step *s)
{
    s->c->quiet_deadline_ms = 0;
    s->action.notices |= NOTICE_BEGIN;
    if (s->facts->is_redefined && s->c->monitor.due_ms != 0) {
        round_call_monitor(s, monitor_hurry);
    }
    round_move(s, CYCLE_READING, WORK_READ);
}

/* Drops the rendered files, and begins a new round. If an operator has asked to retry refused
 * files, the new round does so. */
void round_begin_again(struct round_step *s)
{
    struct cycle *c = s->c;

    c->news.retries_refused = c->news.retries_refused || c->round.retries_refused;
    c->news.has_other = c->news.has_other || !c->round.is_live_only;
    if (c->attempt.check.is_obsolete && !omits_shared(c->round.omits) && s->facts->has_live_keys &&
        cycle_values_apart(&c->values, s->facts) != 0) {
        (void)cycle_values_split(&c->values, s->facts, INPUT_LIVE);
    }
    if (c->stop != STOP_NONE) {
        round_stop(s);
    } else {
        round_release(s);
        round_begin(s);
    }
}

/* Waits until no change has come for quiet_min, but at most for quiet_max, and until systemd's
 * start limit allows a restart. In CYCLE_ASKING this time overlaps the wait for the turn, so the
 * host can follow as soon as its canary accepts. */
void round_wait_quiet(struct round_step *s)
{
    struct cycle *c = s->c;
    const struct cycle_facts *f = s->facts;
    uint64_t ms;

    if (c->state != CYCLE_QUIET && c->state != CYCLE_ASKING) {
        round_move(s, CYCLE_QUIET, WORK_NONE);
    }
    if (c->quiet_deadline_ms == 0) {
        c->quiet_deadline_ms = f->now_ms + f->quiet_max_ms;
    }
    ms = c->quiet_deadline_ms > f->now_ms ? MIN(f->quiet_min_ms, c->quiet_deadline_ms - f->now_ms)
                                          : 0;
    ms = MAX(ms, attempt_restart_wait_ms(&c->memory, f));
    if (ms != 0) {
        round_set_timer(s, ms);
    } else if (c->state == CYCLE_ASKING && c->status.awaits_version) {
        round_begin_again(s);
    } else if (c->state == CYCLE_ASKING) {
        /* Let the rollout answer the pending request first. Otherwise a stream of changes could
         * keep it from ever answering. */
        c->quiet_deadline_ms = 0;
        s->action.notices |= NOTICE_NUDGE;
    } else {
        round_begin(s);
    }
}
