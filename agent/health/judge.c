/* The three ways in which a service fails: a unit crashes too often, a sign stays bad for its
 * timeout, or a sign is bad too often. A crash comes first, since it explains the other two. */
#include "judge.h"

static const char *const sign_names[SIGNS] = {"verify", "the announced check", "verify"};

/* Before the cause of an outage. After a change, the state verify-failed names the sign. */
static const char *const outage_words[][SIGNS] = {
    [OCCASION_CHANGE] = {"", "the announced check fails: "},
    [OCCASION_APPLY] = {"verify passed earlier in this apply, and fails now: ",
        "the announced check passed earlier in this apply, and fails now: "},
    [OCCASION_REST] = {"verify fails: ", "the announced check fails: ", ""},
};

void judge_deinit(struct judge *j)
{
    judge_forget_crashes(j);
    for (enum sign_id id = 0; id < SIGNS; id++) {
        finding_clear(&j->causes[id]);
    }
}

/* ---- evidence ---- */

void judge_take_run(struct judge *j, enum sign_id id, struct sign_run run, const struct reason *why)
{
    /* A finished run has the better reason. */
    if (!run.ok && (!run.has_hung || j->signs[id].outage.n_runs == 0)) {
        finding_set(&j->causes[id], SERVICE_VERIFY_FAILED, why);
    }
    sign_take(&j->signs[id], run);
}

void judge_take_crash(struct judge *j, const char *unit, uint64_t now_ms)
{
    struct crash *slot = &j->crashes[j->n_crashes++ % JUDGE_CRASHES_KEPT];

    free(slot->unit);
    *slot = (struct crash){xstrdup(unit), now_ms};
}

static size_t n_kept(const struct judge *j)
{
    return MIN(j->n_crashes, (size_t)JUDGE_CRASHES_KEPT);
}

void judge_forget_crashes(struct judge *j)
{
    for (size_t i = 0; i < n_kept(j); i++) {
        free(TAKE_PTR(j->crashes[i].unit));
    }
    j->n_crashes = 0;
}

void judge_forgive(struct judge *j)
{
    judge_forget_crashes(j);
    for (enum sign_id id = 0; id < SIGNS; id++) {
        sign_forget_samples(&j->signs[id]);
    }
}

/* ---- verdicts ---- */

static enum service_state state_for(const struct judge_question *q)
{
    return q->occasion == OCCASION_REST ? SERVICE_UNHEALTHY : SERVICE_VERIFY_FAILED;
}

static bool is_recent(const struct crash *c, uint64_t now_ms)
{
    return now_ms < c->at_ms + JUDGE_CRASH_WINDOW_MS;
}

static unsigned count_crashes(const struct judge *j, const char *unit, uint64_t now_ms)
{
    unsigned n = 0;

    for (size_t i = 0; i < n_kept(j); i++) {
        n += is_recent(&j->crashes[i], now_ms) && strcmp(j->crashes[i].unit, unit) == 0;
    }
    return n;
}

static bool finds_crashes(
    const struct judge *j, const struct judge_question *q, struct finding *ret)
{
    for (size_t i = 0; i < n_kept(j) && q->crashes > 0; i++) {
        const char *unit = j->crashes[i].unit;
        const unsigned n = count_crashes(j, unit, q->now_ms);

        if (n >= q->crashes) {
            finding_setf(ret, state_for(q), &(struct reason){.unit = unit},
                "%s crashed %u time%s; see journalctl -u %s", unit, n, n > 1 ? "s" : "", unit);
            return true;
        }
    }
    return false;
}

static bool finds_bad_sign(
    const struct judge *j, const struct judge_question *q, enum sign_id id, struct finding *ret)
{
    const struct sign *s = &j->signs[id];
    const struct reason *why = &j->causes[id].reason;

    if (sign_has_lasted(s, q->timeout_ms)) {
        finding_setf(ret, state_for(q), why, "%s%s", outage_words[q->occasion][id], why->cause);
        return true;
    }
    if (!q->excuses_flaps && sign_flaps(s)) {
        const struct sign_tally t = sign_tally(s);

        finding_setf(ret, state_for(q), why, "%s failed %u of %u times: %s", sign_names[id],
            t.n_failed_runs, t.n_runs, why->cause);
        return true;
    }
    return false;
}

bool judge_finds_failure(const struct judge *j, const struct judge_question *q, struct finding *ret)
{
    _cleanup_(finding_clear) struct finding unused = {0};

    ret = ret != NULL ? ret : &unused;
    if (finds_crashes(j, q, ret)) {
        return true;
    }
    for (enum sign_id id = 0; id < SIGNS; id++) {
        if (q->heeds[id] && finds_bad_sign(j, q, id, ret)) {
            return true;
        }
    }
    return false;
}

uint64_t judge_next_expiry_ms(const struct judge *j, uint64_t now_ms)
{
    uint64_t oldest_ms = UINT64_MAX;

    for (size_t i = 0; i < n_kept(j); i++) {
        if (is_recent(&j->crashes[i], now_ms)) {
            oldest_ms = MIN(oldest_ms, j->crashes[i].at_ms);
        }
    }
    return oldest_ms != UINT64_MAX ? oldest_ms + JUDGE_CRASH_WINDOW_MS : 0;
}
