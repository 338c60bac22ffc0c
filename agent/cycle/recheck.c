/* Most late failures come soon after a change, so the intervals begin short, and double. A failure
 * lasts when verify has failed for its whole timeout, as after a reload: a restart by hand raises
 * no alert. The first reason stays, so that a failing service causes no further write to the store.
 */
#include "recheck.h"

#include "log.h"

enum { FIRST_MS = 2000, FAILING_MS = 1000 };

static void schedule(struct recheck *r, const struct cycle_facts *f, uint64_t interval_ms)
{
    r->interval_ms = MIN(MAX(interval_ms, (uint64_t)FAILING_MS), f->recheck_ms);
    r->due_ms = f->now_ms + r->interval_ms;
}

void recheck_hurry(struct recheck *r, const struct cycle_facts *f)
{
    schedule(r, f, FIRST_MS);
}

void recheck_doubt(struct recheck *r, const struct cycle_facts *f)
{
    if (r->due_ms > f->now_ms + FAILING_MS) {
        schedule(r, f, FAILING_MS);
    }
}

void recheck_reset(struct recheck *r, const struct cycle_facts *f)
{
    finding_clear(&r->unhealthy);
    r->failing_since_ms = 0;
    r->is_void = r->is_running;
    recheck_hurry(r, f);
}

uint64_t recheck_deadline_ms(const struct recheck *r, const struct cycle_facts *f)
{
    return f->has_verify && f->recheck_ms != 0 && !r->is_running ? r->due_ms : 0;
}

bool recheck_take(struct recheck *r, const struct cycle_facts *f, const struct cycle_event *e)
{
    bool was_unhealthy = finding_is_set(&r->unhealthy), is_void = r->is_void;

    r->is_running = r->is_void = false;
    if (is_void) {
        return false;
    }
    if (e->ok && was_unhealthy) {
        log_info("verify passes again service=%s", f->service);
        finding_clear(&r->unhealthy);
    }
    r->failing_since_ms = e->ok ? 0 : r->failing_since_ms != 0 ? r->failing_since_ms : f->now_ms;
    if (e->ok || was_unhealthy) {
        schedule(r, f, 2 * r->interval_ms);
    } else if (f->now_ms - r->failing_since_ms < f->verify_timeout_ms) {
        schedule(r, f, FAILING_MS);
    } else {
        _cleanup_free_ char *sentence = reason_sentence(&e->reason, NULL);

        log_warn(
            "verify fails with files that it has accepted; they stay as they are: %s service=%s",
            sentence, f->service);
        finding_setf(&r->unhealthy, SERVICE_UNHEALTHY, &e->reason,
            "verify fails with the present files: %s", e->reason.cause);
        recheck_hurry(r, f);
    }
    return finding_is_set(&r->unhealthy) != was_unhealthy;
}
