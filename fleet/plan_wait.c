/* A stolen host could say for ever that it is working or draining, so both waits have a limit. */
#include "plan_wait.h"

#include "plan_keys.h"

constexpr uint64_t MUTE_MS = 3 * PLAN_PROGRESS_MS;
constexpr uint64_t FAILOVER_MS =
    15 * 1000; /* an agent needs up to 10 s to leave a stalled member */
constexpr uint64_t DRAINING_MAX_MS = 10 * 60 * 1000;
constexpr uint64_t WORKING_MAX_MS = 60 * 60 * 1000;

void plan_wait_begin(struct plan_wait *w, struct plan_hosts hosts, uint64_t now_ms)
{
    w->began_ms = w->heard_ms = w->drained_ms = now_ms;
    plan_hosts_for_each (h, hosts) {
        w->n_awaited += h->is_awaited;
        w->n_needed += h->is_awaited && h->is_needed;
    }
    w->n_asked = w->n_awaited;
}

static void end_wait(struct plan_wait *w, struct plan_host *h)
{
    decree_assert(h->is_awaited);
    w->n_awaited--;
    w->n_needed -= h->is_needed;
    w->n_working -= h->is_working;
    h->is_awaited = h->is_working = h->is_returning = false;
}

void plan_wait_take(
    struct plan_wait *w, struct plan_host *h, struct plan_answer answer_consume, uint64_t now_ms)
{
    const uint64_t drain_ms = MIN((uint64_t)answer_consume.drain_ms, DRAINING_MAX_MS);

    w->heard_ms = now_ms;
    if (!answer_consume.is_working) {
        end_wait(w, h);
        plan_answer_deinit(&h->answer);
        h->answer = answer_consume;
        return;
    }
    w->n_working += !h->is_working;
    h->is_working = true;
    h->is_returning = answer_consume.is_returning;
    if (drain_ms > 0) {
        w->drained_ms = MAX(w->drained_ms, MIN(now_ms + drain_ms, w->began_ms + DRAINING_MAX_MS));
    }
    plan_answer_deinit(&answer_consume);
}

void plan_wait_drop(struct plan_wait *w, struct plan_host *h, bool was_paused_before)
{
    end_wait(w, h);
    h->is_needed = h->is_needed && !was_paused_before;
}

/* Returns how long the command waits after the last news. */
static uint64_t patience_ms(const struct plan_wait *w)
{
    if (w->n_working > 0 && !w->is_urgent) {
        return 3 * PLAN_PATIENT_PROGRESS_MS;
    }
    /* If most hosts are mute, the cause is rather a busy member, or the way to another member. */
    return w->n_awaited > w->n_asked / 2 ? FAILOVER_MS : MUTE_MS;
}

uint64_t plan_wait_deadline_ms(const struct plan_wait *w)
{
    const uint64_t needed_ms = w->n_needed > 0 ? MAX(w->silence_ms, FAILOVER_MS) : 0;
    const uint64_t mute_ms = MAX(w->heard_ms + patience_ms(w), w->began_ms + needed_ms);

    if (!w->has_progress) {
        return w->began_ms + w->wait_ms;
    }
    if (w->is_urgent) {
        return MIN(mute_ms, w->drained_ms + WAIT_URGENT_MS);
    }
    return MIN(mute_ms, w->began_ms + WORKING_MAX_MS);
}

bool plan_wait_is_exhausted(const struct plan_wait *w, uint64_t now_ms)
{
    return now_ms - w->began_ms >= WORKING_MAX_MS;
}
