/* A stolen host may write any record. The rules must come to an answer all the same, and must never
 * send a host back behind its files. */
#include "alloc.h"
#include "rollout_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { NOW = 100, FILES = 30, WRITES_MAX = 3 };

static void follow(struct rollout_view v, const struct rollout_host *h,
    struct rollout_step (*rule)(const struct rollout_view *v, const struct rollout_host *h))
{
    struct rollout_step s = rule(&v, h);

    for (int n = 0; rollout_step_writes(&s, &v); n++) {
        _cleanup_free_ char *text = rollout_record_format(&s.record, "app");

        decree_assert(n < WRITES_MAX);
        v.own = s.keys;
        v.record = rollout_record_parse(bytes_str(text), NOW);
        decree_assert(v.record.state == s.record.state);
        s = rule(&v, h);
    }
    decree_assert(s.action != ROLLOUT_PAST || (s.revision >= FILES && s.revision <= NOW));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct rollout_view v = {.revision = NOW,
        .record = rollout_record_parse(bytes_make(data, size), NOW),
        .n_slots = (int64_t)(size % 2)};
    struct rollout_host h = {.name = {"a"},
        .policy = {ROLLOUT_COUNT, 2},
        .wish = {.version = {50, 50, 1}, .files_revision = FILES},
        .judged = {50, 50, 1}};

    follow(v, &h, rollout_decide);
    for (unsigned i = 0; i <= ROLLOUT_DOWN; i++) {
        h.outcome = (enum rollout_outcome)i;
        follow(v, &h, rollout_conclude);
    }
    return 0;
}
