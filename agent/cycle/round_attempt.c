/* Handles the result of WORK_STAGE. Either the installed files stay as they are, or an attempt
 * (attempt.h) installs the staged files, and its verdict ends the round. */
#include <inttypes.h>

#include "log.h"
#include "round_phases.h"
#include "round_verdict.h"

static struct attempt_step attempt_step_of(struct round_step *s)
{
    s->c->attempt.stop = s->c->stop;
    s->c->attempt.is_interrupted = s->c->halt == HALT_AT_ONCE;
    return (struct attempt_step){&s->c->attempt, &s->c->memory, &s->c->monitor, s->facts, s->event,
        &s->action, s->c->revision};
}

static void after_attempt_step(struct round_step *s)
{
    struct cycle *c = s->c;
    struct attempt *a = &c->attempt;

    if (finding_is_set(&a->progress) && (s->action.notices & NOTICE_STATUS) != 0) {
        round_show(s, a->progress.state, &a->progress.reason);
    }
    if (a->files != FILES_PRESENT || a->has_reloaded) {
        /* New files or a reload make the monitor test the service again. monitor_hurry restarts the
         * interval, so a stream of changes could keep postponing the test. If this round may have
         * missed an outage, use monitor_doubt, which never postpones it. */
        const bool may_miss_outage = a->skips_verify || (a->is_live_only && s->facts->has_pages);

        round_call_monitor(s, may_miss_outage ? monitor_doubt : monitor_hurry);
    }
    if (a->state != ATTEMPT_DONE) {
        return;
    }
    c->last_refusal = finding_is_set(&a->failure) ? a->failure.state : c->last_refusal;
    switch (a->end) {
    case END_TAKEN:
        round_succeed(s);
        break;
    case END_REFUSED:
        s->action.notices |= round_conclude(c, s->facts, &a->failure);
        round_rest(s, &a->failure);
        break;
    case END_FAILED:
        round_fail(s, &a->failure, a->summary);
        break;
    case END_AGAIN:
        c->values.tried = a->files != FILES_PRESENT ? 0 : c->values.tried;
        round_begin_again(s);
        break;
    case END_STOPPED:
        round_stop(s);
        break;
    }
}

void round_start_attempt(struct round_step *s)
{
    struct cycle *c = s->c;
    struct attempt *a = &c->attempt;
    struct attempt_step step = attempt_step_of(s);

    /* A service without any of its files has probably never run. The exception is a service with
     * kept values and new templates, which may only have moved to new paths. */
    a->is_unstarted =
        a->staged.is_first && (c->values.kept == NULL || !c->round.change.has_new_templates);
    a->replaces_defaults = s->facts->is_of_new_host && a->staged.revision == 0 &&
        !a->staged.was_taken && !a->staged.has_own_files;
    a->is_newcomer = a->staged.is_first || c->values.kept == NULL;
    a->is_live_only = c->round.is_live_only;
    a->follows_cycle = c->values.tried != 0;
    round_move(s, CYCLE_ATTEMPTING, WORK_NONE);
    attempt_start(&step);
    after_attempt_step(s);
}

static void leave_files(struct round_step *s, enum service_state state)
{
    const struct finding outcome = {.state = state, .reason = s->event->reason};

    if (!finding_has_cause(&s->c->status.whole, outcome.reason.cause)) {
        log_warn("left the files as they are: %s service=%s rev=%" PRId64, outcome.reason.cause,
            s->facts->service, s->c->revision);
    }
    s->action.notices |= round_conclude(s->c, s->facts, &outcome);
    if (state == SERVICE_EDITED && s->c->round.omits == 0) {
        /* The new definition is installed, except for the manually edited files. */
        s->c->status.is_redefined = s->facts->is_redefined;
    }
    round_rest(s, &outcome);
}

static bool needs_no_command(const struct staged *staged)
{
    return staged->as == STAGED_SAME && !staged->needs_reload && !staged->has_new_check;
}

static void after_stage(struct round_step *s)
{
    struct cycle *c = s->c;
    const struct cycle_event *e = s->event;
    enum staged_as as = e->staged.as;

    c->attempt.staged = e->staged;
    if (!e->ok) {
        round_fail(s, &(struct finding){.state = SERVICE_WRITE_FAILED, .reason = e->reason},
            "cannot write the files");
    } else if (as == STAGED_LEFT) {
        leave_files(s, e->failure);
    } else if (as == STAGED_REFUSED) { /* the record does not say which command has failed */
        leave_files(s,
            c->last_refusal == SERVICE_VERIFY_FAILED ? SERVICE_VERIFY_FAILED
                                                     : SERVICE_RELOAD_FAILED);
    } else if (as == STAGED_COMPARED) {
        round_after_comparison(s);
    } else if (needs_no_command(&e->staged)) {
        round_succeed(s);
    } else {
        if (as == STAGED_SAME && e->staged.needs_reload &&
            c->failures == 0) { /* Log this only at the first try; a retry logs its own outcome. */
            log_info("the service has not taken its files yet service=%s rev=%" PRId64,
                s->facts->service, c->revision);
        }
        round_start_attempt(s);
    }
}

void round_step_working(struct round_step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_GO && c->attempt.turn == TURN_CLAIMED) {
        round_on_go(s);
    } else if (kind == EVENT_LOST && c->attempt.turn == TURN_CLAIMED) {
        c->attempt.turn = TURN_LOST;
    }
    if (c->state == CYCLE_ATTEMPTING) {
        struct attempt_step step = attempt_step_of(s);

        attempt_step(&step, c->news.is_dirty);
        after_attempt_step(s);
    } else if (kind == EVENT_DONE) {
        after_stage(s);
    }
}
