/* Ends a round: puts its outcome into the status, and begins the next round at once or after a
 * timer. */
#include <inttypes.h>

#include "log.h"
#include "round_phases.h"
#include "round_verdict.h"

enum { LOOKUPS_MS = 30 * 1000 }; /* between two lookups of the host names in templates */

static const struct backoff retries = {1000, 5 * 60 * 1000};

/* Without news, a round follows only to retry a failure, or to poll host names and local files. */
uint64_t round_again_ms(struct round_step *s)
{
    struct cycle *c = s->c;
    uint64_t ms =
        c->failures > 0 ? attempt_backoff_ms(&c->memory, &retries, c->failures) : UINT64_MAX;

    if (s->facts->uses_lookups && !s->facts->is_once) {
        ms = MIN(ms, (uint64_t)LOOKUPS_MS);
    }
    if (s->facts->reads_paths && c->failures == 0 && !s->facts->is_once) {
        ms = MIN(ms, (uint64_t)ROUND_PATHS_MS);
    }
    return ms != UINT64_MAX ? ms : 0;
}

void round_idle(struct round_step *s)
{
    if (s->c->failures > 0) {
        round_move(s, CYCLE_BACKOFF, WORK_NONE);
    }
    round_set_timer(s, round_again_ms(s));
    /* the status now shows the service as settled */
    s->action.notices |= s->c->status.whole.state != SERVICE_OK ? NOTICE_STATUS : 0;
}

/* Puts the outcome into the status. A round for only some kinds of keys shows only a failure,
 * since the rest of the change still waits after its success. */
static void show_outcome(struct round_step *s, const struct finding *outcome)
{
    struct cycle *c = s->c;
    unsigned omits = c->round.omits;

    if (omits == INPUT_ALL) {
        return; /* this round only deleted live keys; the earlier failure stays in the status */
    }
    if (omits_shared(omits) && outcome->state != SERVICE_OK) {
        finding_set(&c->status.local, outcome->state, &outcome->reason);
    } else if (omits_shared(omits)) {
        finding_clear(&c->status.local);
    } else if (omits == 0 || outcome->state != SERVICE_OK) {
        finding_clear(&c->status.local);
        c->status.awaits_version = false;
        c->status.tried_revision = s->facts->is_redefined ? 0 : c->revision;
        round_show(s, outcome->state, &outcome->reason);
    }
    s->action.notices |= NOTICE_STATUS;
}

/* Shows the outcome, and goes on with the next round if there is a reason. */
static void end_round(struct round_step *s, const struct finding *outcome)
{
    struct cycle *c = s->c;
    bool was_partial = c->round.omits != 0 || c->round.past != NULL;

    show_outcome(s, outcome);
    if (c->monitor.due_ms == 0 && service_state_has(outcome->state, TRAIT_WORKS)) {
        round_call_monitor(s, monitor_hurry);
    }
    if (c->stop != STOP_NONE) {
        round_stop(s);
        return;
    }
    round_release(s);
    round_move(s, CYCLE_IDLE, WORK_NONE);
    round_call_monitor(s, monitor_review);
    if (s->facts->policy.is_single && c->halt == HALT_NONE) {
        c->halt = HALT_AFTER_ROUND;
    }
    if (c->values.to_try == 0 && (c->news.is_dirty || s->facts->is_redefined)) {
        c->failures = 0;
        round_wait_quiet(s);
    } else if (c->values.to_try != 0 || was_partial) {
        round_begin(s);
    } else {
        round_idle(s);
    }
}

void round_rest(struct round_step *s, const struct finding *outcome)
{
    s->c->failures = s->c->round.omits == 0 ? 0 : s->c->failures;
    end_round(s, outcome);
}

void round_fail(struct round_step *s, const struct finding *outcome, const char *summary)
{
    struct cycle *c = s->c;
    _cleanup_free_ char *sentence = reason_sentence(&outcome->reason, NULL);

    c->failures++;
    log_warn("%s: %s service=%s rev=%" PRId64 " retry_ms=%" PRIu64, summary, sentence,
        s->facts->service, c->revision, round_again_ms(s));
    s->action.notices |= round_conclude(c, s->facts, outcome);
    end_round(s, outcome);
}

void round_succeed(struct round_step *s)
{
    struct cycle *c = s->c;
    const struct finding *leftover = s->facts->leftover;

    s->action.notices |= round_conclude(c, s->facts, &(struct finding){.state = SERVICE_OK});
    if (c->round.omits == 0) {
        c->status.rendered_revision = c->revision;
        c->status.is_redefined = s->facts->is_redefined;
    }
    if (leftover->state == SERVICE_PARTIAL) {
        log_warn(
            "%s service=%s rev=%" PRId64, leftover->reason.cause, s->facts->service, c->revision);
    }
    round_rest(s, leftover);
}
