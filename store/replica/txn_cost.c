/* A txn may look at every key once, and at some more. A key costs about 25 nanoseconds, so a txn of
 * a store with 400,000 keys takes 12 milliseconds at most. 128 ranges over all keys would take
 * seconds.
 *
 * The log has one order: writes behind a costly txn wait for it, on all members. So costly txns
 * with writes also share an allowance, which grows with time. Costly txns without writes need none:
 * other reads go before them (reads.c). */
#include "txn_cost.h"

enum {
    VISITS_MAX = 100000, /* besides every key once */
    VISITS_LOW = 1000,   /* cheaper txns are free */
    VISITS_PER_MS = 1000 /* a quarter of what a member can do */
};

struct txn_cost {
    uint64_t used, at_ms; /* the used allowance, and the time of its last update */
};

static uint64_t visits_max(const struct store *s)
{
    decree_assert(s->mvcc != NULL);
    return VISITS_MAX + mvcc_all_visits(s->mvcc);
}

bool txn_cost_is_high(const struct store_call *c)
{
    decree_assert(c->kind == STORE_TXN);
    return c->visits_ > VISITS_LOW;
}

int txn_cost_admit(struct store *s, struct store_call *c, bool writes)
{
    struct txn_cost *x = s->txn_cost;
    uint64_t visits = mvcc_txn_visits(s->mvcc, &c->txn), now;

    c->visits_ = visits;
    if (visits > VISITS_MAX && visits > visits_max(s)) {
        return DECREE_ETOO_MANY_OPS;
    }
    if (!writes || visits <= VISITS_LOW) {
        return 0;
    }
    now = replica_now(s);
    decree_assert(now >= x->at_ms);
    x->used -= MIN(x->used, (now - x->at_ms) * VISITS_PER_MS);
    x->at_ms = now;
    if (x->used + visits > visits_max(s)) {
        return DECREE_ETOO_MANY_REQUESTS;
    }
    x->used += visits;
    return 0;
}

const struct replica_part txn_cost_part = {REPLICA_STATE(txn_cost)};
