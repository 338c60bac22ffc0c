/* A stolen host may write any record. The rules must come to an answer all the same, and must never
 * send a host back behind its files. */
#include "alloc.h"
#include "rollout_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { NOW = 100, FILES = 30, STEPS_MAX = 8 };

static void follow(struct rollout_view v, struct rollout_host h)
{
    for (int n = 0;; n++) {
        struct rollout_step s = rollout_decide(&v, &h);
        _cleanup_free_ char *text = rollout_record_format(&s.record, "app");

        decree_assert(n < STEPS_MAX && strlen(text) < ROLLOUT_RECORD_BYTES_MAX);
        if (s.action == ROLLOUT_READ) {
            decree_assert(
                s.revision <= NOW && (s.revision > FILES || s.past == ROLLOUT_PAST_REFUSED));
            h.pasts[s.past].revision = s.revision;
        } else if (!rollout_step_writes(&s, &v)) {
            return;
        }
        v.own = s.keys;
        v.record = s.writes_record ? rollout_record_parse(bytes_str(text), NOW) : v.record;
        rollout_verdict_told(&h);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct rollout_view v = {.revision = NOW,
        .record = rollout_record_parse(bytes_make(data, size), NOW),
        .n_slots = (int64_t)(size % 2)};
    const struct rollout_change change = {
        .version = {50, 50, 1}, .keys = {{7, 50, false}}, .n_keys = 1};
    struct inputs newest = {.version = change.version};
    struct rollout_host h = {.name = {"a"},
        .policy = {ROLLOUT_COUNT, 2},
        .phase = ROLLOUT_ASKS,
        .newest = &newest,
        .wish = {.change = change, .files_revision = FILES},
        .verdict.change = change};

    for (unsigned i = 0; i <= ROLLOUT_UNSURE; i++) {
        h.verdict.outcome = (enum rollout_outcome)i;
        follow(v, h);
    }
    return 0;
}
