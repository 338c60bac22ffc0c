/* The limits of history by age and by number of revisions.
 *
 * With an age of an hour, the first compaction comes an hour after the start and then one each
 * hour, at the revision that was current an hour before. So between one and two hours are kept.
 * Shorter ages compact in their own interval, longer ages each hour. A number of revisions is
 * checked every five minutes. Every member takes samples, so that a new leader knows the past. */
#include "retention.h"

#include <stdbool.h>

#include "macros.h"

enum {
    INTERVAL_MAX_MS = 60 * 60 * 1000,
    REVISIONS_INTERVAL_MS = 5 * 60 * 1000,
    SAMPLES_PER_INTERVAL = 10,
};

static uint64_t interval_ms(const struct retention *r)
{
    decree_assert((r->rule.ms == 0) != (r->rule.revisions == 0));
    return r->rule.revisions != 0 ? (uint64_t)REVISIONS_INTERVAL_MS
                                  : MIN(r->rule.ms, (uint64_t)INTERVAL_MAX_MS);
}

void retention_init(struct retention *r, struct retention_rule rule, uint64_t now_ms)
{
    decree_assert(rule.ms == 0 || rule.revisions == 0);
    *r = (struct retention){.rule = rule};
    r->run_ms = now_ms + (rule.revisions != 0 ? interval_ms(r) : rule.ms);
}

static struct retention_sample *sample_at(struct retention *r, uint64_t i)
{
    decree_assert(i >= r->first && i < r->end);
    return &r->samples[i % RETENTION_SAMPLES];
}

static bool is_old(struct retention *r, uint64_t i, uint64_t now_ms)
{
    decree_assert(r->rule.ms != 0 && i >= r->first);
    return i < r->end && now_ms - sample_at(r, i)->ms >= r->rule.ms;
}

/* Keeps the newest sample that is old enough, and all samples after it. */
static void take_sample(struct retention *r, uint64_t now_ms, int64_t revision)
{
    uint64_t gap_ms =
        MAX(interval_ms(r) / SAMPLES_PER_INTERVAL, r->rule.ms / (RETENTION_SAMPLES - 10));

    while (is_old(r, r->first + 1, now_ms)) {
        r->first++;
    }
    if (r->first == r->end || now_ms - sample_at(r, r->end - 1)->ms >= MAX(gap_ms, UINT64_C(1))) {
        *sample_at(r, r->end++) = (struct retention_sample){.ms = now_ms, .revision = revision};
    }
    decree_assert(r->first < r->end && r->end - r->first <= RETENTION_SAMPLES);
}

static int64_t oldest_kept(struct retention *r, uint64_t now_ms, int64_t revision)
{
    decree_assert(revision > 0);
    if (r->rule.revisions != 0) {
        return (uint64_t)revision > r->rule.revisions ? revision - (int64_t)r->rule.revisions : 0;
    }
    return is_old(r, r->first, now_ms)
        ? MIN(sample_at(r, r->first)->revision, revision - (int64_t)r->rule.revisions_min)
        : 0;
}

int64_t retention_goal(struct retention *r, uint64_t now_ms, int64_t revision)
{
    decree_assert(revision > 0);
    if (r->rule.ms == 0 && r->rule.revisions == 0) {
        return 0;
    }
    if (r->rule.ms != 0) {
        take_sample(r, now_ms, revision);
    }
    if (now_ms >= r->run_ms) {
        r->run_ms = now_ms + interval_ms(r);
        r->goal = MAX(r->goal, oldest_kept(r, now_ms, revision));
    }
    return r->goal;
}
