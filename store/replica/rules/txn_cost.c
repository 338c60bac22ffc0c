/* A txn may look at every key once, and at some more. A key costs about 25 nanoseconds, so a txn of
 * a store with 400,000 keys takes 12 milliseconds at most. 128 ranges over all keys would take
 * seconds.
 *
 * The log has one order: writes behind a costly txn wait for it, on all members. So costly txns
 * with writes also share an allowance, which grows with time. Costly txns without writes need none:
 * other reads go before them (reads.c).
 *
 * The cost is estimated at admission, and the estimate can be wrong: values were larger at an old
 * revision, nested txns get large keys, or the txn reads what it has just put. So reads are also
 * counted as they run. What exceeds the estimate comes out of a second allowance; otherwise
 * hundreds of txns that look cheap could wait in front of other calls. */
#include "txn_cost.h"

enum {
    VISITS_MAX = 100000,  /* besides every key once */
    VISITS_LOW = 1000,    /* cheaper txns are free */
    VISITS_PER_MS = 1000, /* a quarter of what a member can do */
    COPY_FACTOR = 4,      /* a copy of 512 bytes takes as long as four visits */
};

struct allowance {
    uint64_t used, at_ms; /* visits, and the time of their last update */
};

struct run {
    uint64_t admitted, spent; /* visits */
    bool is_costly_write;
    int status;
};

struct txn_cost {
    struct allowance writes, excess;
    struct run run; /* of the txn that is at work, or was last */
};

static void refill(struct allowance *a, uint64_t now_ms, uint64_t per_ms)
{
    decree_assert(now_ms >= a->at_ms);
    a->used -= MIN(a->used, (now_ms - a->at_ms) * per_ms);
    a->at_ms = now_ms;
}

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
    struct allowance *a = &s->txn_cost->writes;
    struct mvcc_visits visits = mvcc_txn_visits(s->mvcc, &c->txn);
    uint64_t worst = visits.present + visits.history;

    decree_assert(c->kind == STORE_TXN);
    c->visits_ = worst;
    /* Most of history is usually in other ranges. A read may try, since it can still be refused. */
    if (worst > VISITS_MAX && (writes ? worst : visits.present) > visits_max(s)) {
        return DECREE_ETOO_MANY_OPS;
    }
    if (!writes || worst <= VISITS_LOW) {
        return 0;
    }
    refill(a, replica_now(s), VISITS_PER_MS);
    if (a->used + worst > visits_max(s)) {
        return DECREE_ETOO_MANY_REQUESTS;
    }
    a->used += worst;
    return 0;
}

void txn_cost_begin(struct store *s, uint64_t admitted, bool writes)
{
    struct txn_cost *x = s->txn_cost;

    decree_assert(!s->closed);
    x->run = (struct run){.admitted = MAX(admitted, (uint64_t)VISITS_LOW),
        .is_costly_write = writes && admitted > VISITS_LOW};
}

/* Only the beginning of an excess is refused: half a reply would use the allowance up in vain. */
static int exceed(struct store *s, uint64_t visits, bool begins)
{
    struct allowance *a = &s->txn_cost->excess;

    decree_assert(visits > 0);
    refill(a, replica_now(s), begins ? VISITS_PER_MS : 0); /* not for the time of the excess */
    if (begins && a->used > VISITS_MAX) {
        return DECREE_ETOO_MANY_REQUESTS;
    }
    a->used += COPY_FACTOR * visits;
    return 0;
}

bool txn_cost_may_read(void *data, uint64_t visits)
{
    struct store *s = data;
    struct run *r = &s->txn_cost->run;
    bool was_within = r->spent <= r->admitted;

    decree_assert(r->status == 0 && visits > 0);
    r->spent += visits;
    if (r->spent > r->admitted) {
        r->status = exceed(s, MIN(visits, r->spent - r->admitted), was_within);
    } else if (r->is_costly_write) {
        s->txn_cost->writes.used += (COPY_FACTOR - 1) * visits; /* it has paid for them once */
    }
    if (r->spent > VISITS_MAX && r->spent > visits_max(s)) {
        r->status = DECREE_ETOO_MANY_OPS;
    }
    return r->status == 0;
}

int txn_cost_status(const struct store *s)
{
    decree_assert(s->txn_cost->run.status <= 0);
    return s->txn_cost->run.status;
}

const struct replica_part txn_cost_part = {REPLICA_STATE(txn_cost)};
