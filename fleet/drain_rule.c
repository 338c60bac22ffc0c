/* The numbers in the comments are those of the rule in drain_rule.h. */
#include "drain_rule.h"

#include "macros.h"

/* A host that is out has so long, beyond its drain, to change its programs and return. */
constexpr uint64_t GRACE_MS = 60 * 1000;
constexpr uint64_t DRAINS_TO_SERVE = 2;

/* Rules 1 and 2. */
struct drain_standing drain_rule_stand(struct drain_history *h, struct drain_condition c)
{
    const bool is_absent = c.is_out || c.is_doubted || !c.works;

    if (c.is_out && !h->is_out) {
        h->well_until_ms = c.now_ms + c.drain_ms + GRACE_MS;
    }
    if (h->is_absent && !is_absent) {
        h->serves_at_ms = c.now_ms + DRAINS_TO_SERVE * c.drain_ms;
    }
    h->is_out = c.is_out;
    h->is_absent = is_absent;
    if (c.is_out && c.now_ms < h->well_until_ms) {
        return (struct drain_standing){.is_well = true, .ends_ms = h->well_until_ms};
    }
    if (is_absent) {
        return (struct drain_standing){.is_well = c.works && !c.is_out};
    }
    if (c.now_ms < h->serves_at_ms) {
        return (struct drain_standing){.is_well = true, .ends_ms = h->serves_at_ms};
    }
    return (struct drain_standing){.is_well = true, .serves = true};
}

static bool goes_on_serving(const struct drain_peer *peer, int64_t ticket)
{
    const bool leaves_first = peer->ticket != 0 && peer->ticket < ticket;

    return peer->serves && !leaves_first;
}

/* Rules 3 and 4. */
static struct drain_verdict judge_pool(const struct drain_question *q, const char *pool)
{
    size_t n_others = 0, n_serving = 0;
    const char *awaited = nullptr;

    for (size_t i = 0; i < q->n_peers; i++) {
        const struct drain_peer *peer = &q->peers[i];

        if (!texts_have(peer->pools, pool)) {
            continue;
        }
        n_others++;
        if (goes_on_serving(peer, q->ticket)) {
            n_serving++;
        } else if (awaited == nullptr) {
            awaited = peer->host;
        }
    }
    if (n_others == 0) {
        return (struct drain_verdict){.answer = DRAIN_MUST_STAY};
    }
    /* With another well host, this half is at least one host. */
    const size_t n_needed = (n_others + 1) / 2;

    if (q->is_failing || n_serving >= n_needed) {
        return (struct drain_verdict){.answer = DRAIN_MAY_LEAVE};
    }
    return (struct drain_verdict){DRAIN_MUST_WAIT, awaited};
}

struct drain_verdict drain_rule_judge(const struct drain_question *q)
{
    struct drain_verdict all = {.answer = DRAIN_MAY_LEAVE};

    for (size_t i = 0; i < q->pools.n; i++) {
        const struct drain_verdict one = judge_pool(q, q->pools.items[i]);

        if (one.answer > all.answer) {
            all = one;
        }
    }
    return all;
}

uint64_t drain_rule_longest_wait_ms(size_t n_hosts, uint64_t drain_ms)
{
    return n_hosts * ((1 + DRAINS_TO_SERVE) * drain_ms + GRACE_MS);
}
