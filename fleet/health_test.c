/* A wrong baseline hides all later failures of a service, so a quick failure is repeated too. */
#include "health_test.h"

#include "macros.h"

enum { AGAIN_MS = 250 };

void health_test_ask(struct health_test *t)
{
    t->is_due = t->baseline != BASELINE_FAILS;
}

bool health_test_begin(struct health_test *t, uint64_t now_ms)
{
    if (!t->is_due || t->is_running || now_ms < t->due_ms) {
        return false;
    }
    t->is_due = false;
    t->is_running = true;
    t->began_ms = now_ms;
    return true;
}

void health_test_end(struct health_test *t, bool ok, uint64_t now_ms, uint64_t timeout_ms)
{
    decree_assert(t->is_running && now_ms >= t->began_ms);
    t->is_running = false;
    if (ok) {
        t->baseline = BASELINE_PASSES;
        t->failing_since_ms = 0;
        return;
    }
    if (t->failing_since_ms == 0) {
        t->failing_since_ms = t->began_ms;
    }
    if (t->baseline == BASELINE_UNKNOWN && now_ms - t->failing_since_ms >= AGAIN_MS) {
        *t = (struct health_test){.baseline = BASELINE_FAILS};
        return;
    }
    t->has_failed = t->baseline == BASELINE_PASSES && now_ms - t->failing_since_ms >= timeout_ms;
    t->is_due = !t->has_failed;
    t->due_ms = now_ms + AGAIN_MS;
}

void health_test_skip(struct health_test *t)
{
    decree_assert(t->is_running);
    t->is_running = false;
    t->failing_since_ms = 0;
}

enum health_state health_test_state(const struct health_test *t)
{
    if (t->has_failed) {
        return HEALTH_FAILED;
    }
    if (t->failing_since_ms != 0 && t->baseline == BASELINE_PASSES) {
        return HEALTH_FAILING;
    }
    return t->is_due || t->is_running ? HEALTH_PENDING : HEALTH_WELL;
}
