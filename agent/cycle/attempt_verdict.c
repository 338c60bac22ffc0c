/* The last phase: the new files stay, or are rolled back. If the service works after the rollback,
 * the change was wrong. If it still fails, its health before the swap decides. */
#include <inttypes.h>

#include "attempt_phases.h"
#include "log.h"

bool attempt_blames_change(const struct attempt *a)
{
    return a->health == HEALTH_UP || a->health == HEALTH_FALLEN;
}

bool attempt_check_fails_anyway(const struct attempt *a)
{
    return a->check.has_failed && a->check.has_failed_before_swap && !a->check.is_obsolete;
}

/* Returns whether the rollback proves that the new files are wrong, so that the refusal is
 * final. Working with the previous files is not always proof: the service may have been down,
 * and may have started only now. */
static bool is_proof(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (attempt_check_fails_anyway(a)) {
        return false;
    }
    if (a->check.has_failed) {
        return a->failure.state == SERVICE_CHECK_FAILED && !a->check.is_obsolete;
    }
    if (a->health == HEALTH_UP || s->facts->policy.is_single) {
        return true;
    }
    return !a->staged.needs_reload && (a->staged.was_taken || !s->facts->has_reload);
}

static void refuse(const struct attempt_step *s, bool is_final, bool stays_down)
{
    attempt_move(s, ATTEMPT_REFUSING, WORK_REFUSE);
    s->a->is_final = is_final;
    s->action->refusal = is_final ? &s->a->failure.reason : NULL;
    s->action->stays_down = s->a->stays_down = stays_down;
}

void attempt_conclude_working(const struct attempt_step *s)
{
    if (!s->a->check.has_failed) {
        s->memory->last_reload = s->a->is_unproven ? LAST_RELOAD_SKIPPED : LAST_RELOAD_OK;
    }
    if (s->a->files == FILES_BACK) {
        refuse(s, is_proof(s), false);
    } else if (attempt_has_files(s->a)) {
        attempt_move(s, ATTEMPT_ACCEPTING, WORK_ACCEPT);
    } else {
        attempt_finish(s, END_TAKEN);
    }
}

/* Handles a service that fails with its previous files too. If the change is to blame, the
 * previous files stay, so that an operator can start the service. If the service was down
 * already, it could not judge the new files, and they are put in place again. */
void attempt_conclude_down(const struct attempt_step *s)
{
    struct attempt *a = s->a;

    s->memory->last_reload =
        a->health == HEALTH_CANNOT_RELOAD ? LAST_RELOAD_FAILED : LAST_RELOAD_DOWN;
    if (!attempt_has_files(a)) {
        attempt_finish(s, END_REFUSED);
    } else if (attempt_blames_change(a)) {
        finding_setf(&a->failure, a->failure.state, &a->failure.reason,
            "the service went down with %s change. Correct or revert the keys, then start it on "
            "that "
            "host and reload the agent (%s)",
            a->health == HEALTH_UP ? "this" : "an earlier", a->failure.reason.cause);
        refuse(s, a->health == HEALTH_UP, true);
    } else if (a->health == HEALTH_CANNOT_RELOAD && !a->staged.needs_reload &&
        s->facts->is_awaited) {
        refuse(s, false, true); /* the refusal is not final, so the next canary decides */
    } else {
        attempt_write(s, ATTEMPT_REAPPLYING);
    }
}

static const char *describe_failure(enum service_state state)
{
    if (state == SERVICE_CHECK_FAILED) {
        return "the check refused the new files";
    }
    return state == SERVICE_RELOAD_FAILED ? "the reload failed" : "the verification failed";
}

void attempt_roll_back(const struct attempt_step *s)
{
    const struct finding *f = &s->a->failure;
    _cleanup_free_ char *sentence = reason_sentence(&f->reason, NULL);

    log_warn("%s, putting the previous files back: %s service=%s rev=%" PRId64,
        describe_failure(f->state), sentence, s->facts->service, s->revision);
    attempt_write(s, ATTEMPT_RESTORING);
}

static bool may_be_cause(const struct attempt_step *s, bool is_judged)
{
    const struct attempt *a = s->a;

    if (s->facts->policy.trusts_live_keys && a->failure.state == SERVICE_VERIFY_FAILED) {
        return false;
    }
    if (a->replaces_defaults) {
        return false;
    }
    /* A service cannot start without its first files, so they stay. */
    return attempt_blames_change(a) || (is_judged && !a->staged.is_first);
}

/* Chooses the step after a failed reload or verify. is_judged is false if the reload timed out
 * or gave no result. This does not prove the files wrong, but a previously healthy service still
 * rolls back, since the reload may hang on the next host too. */
void attempt_conclude_failing(const struct attempt_step *s, bool is_judged)
{
    const struct attempt *a = s->a;

    if (a->files == FILES_BACK || !attempt_has_files(a)) {
        attempt_conclude_down(s);
    } else if (a->files == FILES_PRESENT) {
        attempt_fail(s, SERVICE_DOWN, "the service has still not taken its files");
    } else if (s->facts->policy.leaves_failure) {
        attempt_finish(s, END_REFUSED);
    } else if (may_be_cause(s, is_judged)) {
        attempt_roll_back(s);
    } else {
        attempt_move(s, ATTEMPT_REAPPLYING, WORK_KEEP);
    }
}

void attempt_after_refuse(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->is_final) {
        log_warn("%s, and the new ones are not tried again before something changes service=%s "
                 "rev=%" PRId64,
            a->stays_down
                ? "the service went down with the change: start it. Its previous files are back"
                : "the service works with its previous files again",
            s->facts->service, s->revision);
        attempt_finish(s, END_REFUSED);
    } else if (a->stays_down || a->failure.state == SERVICE_BROKEN) {
        attempt_fail(s, a->stays_down ? SERVICE_DOWN : SERVICE_BROKEN,
            "cannot judge the new files, kept the previous ones");
    } else if (attempt_check_fails_anyway(a)) {
        attempt_fail(
            s, a->failure.state, "the check refused the new files, kept the previous ones");
    } else {
        if (a->has_reloaded) {
            log_info("the service may only just have started, so the new files are tried once more "
                     "service=%s rev=%" PRId64,
                s->facts->service, s->revision);
        }
        attempt_finish(s, END_AGAIN);
    }
}
