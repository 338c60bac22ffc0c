/* Counts the samples and measures the outage of a sign. A single failure proves little, and a
 * single success erases nothing. */
#include "sign.h"

#include "macros.h"

enum { BAD_SAMPLES_MIN = 4, BAD_SHARE = 4 };

static void count(struct sign *s, bool ok)
{
    if (ok || s->outage.n_runs == 0 || s->n_samples == 0) {
        s->failed_runs[s->n_samples++ % SIGN_SAMPLES] = 0;
    }
    if (!ok) {
        s->failed_runs[(s->n_samples - 1) % SIGN_SAMPLES]++;
    }
}

static void prolong(struct sign_outage *o, struct sign_run run)
{
    if (o->n_runs++ == 0) {
        o->began_ms = run.began_ms;
    }
    /* One lost packet can hang a run for its whole timeout, so the next run decides. */
    if (run.has_hung && !o->has_hung) {
        o->has_hung = true;
        return;
    }
    o->proven_ms = run.ended_ms - o->began_ms;
}

void sign_note_hang(struct sign *s, bool has_hung, uint64_t now_ms)
{
    s->hangs_until_ms = has_hung ? now_ms + SIGN_HANG_MEMORY_MS : 0;
}

void sign_take(struct sign *s, struct sign_run run)
{
    decree_assert(run.began_ms <= run.ended_ms);
    sign_note_hang(s, run.has_hung, run.ended_ms);
    if (s->has_passed) {
        count(s, run.ok);
    }
    if (run.ok) {
        s->has_passed = true;
        s->outage = (struct sign_outage){0};
    } else {
        prolong(&s->outage, run);
    }
}

void sign_expect_gap(struct sign *s)
{
    s->has_passed = false;
    s->outage = (struct sign_outage){0};
}

void sign_forget_samples(struct sign *s)
{
    s->n_samples = 0;
}

bool sign_has_lasted(const struct sign *s, uint64_t timeout_ms)
{
    return s->outage.n_runs > 0 && s->outage.proven_ms >= timeout_ms;
}

struct sign_tally sign_tally(const struct sign *s)
{
    struct sign_tally t = {.n_samples = (unsigned)MIN(s->n_samples, (uint64_t)SIGN_SAMPLES)};

    for (unsigned i = 0; i < t.n_samples; i++) {
        t.n_bad += s->failed_runs[i] > 0;
        t.n_failed_runs += s->failed_runs[i];
    }
    t.n_runs = t.n_failed_runs + t.n_samples - t.n_bad;
    return t;
}

bool sign_flaps(const struct sign *s)
{
    const struct sign_tally t = sign_tally(s);

    return t.n_bad >= BAD_SAMPLES_MIN && t.n_bad * BAD_SHARE > t.n_samples;
}
