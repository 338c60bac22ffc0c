/* Leases run on the leader's clock.
 *
 * Expiry: a tick finds an expired lease -> a read round proves the leadership -> this leader
 * proposes to revoke the lease, in an entry that is void in any other term (apply.c). There are at
 * most EXPIRE_PER_SECOND such entries, so that many expired leases do not delay clients' writes.
 *
 * Followers forward keepalives and questions about leases to the leader (forwarded_calls.c). */
#include "lease_clock.h"

#include "alarm_rules.h"
#include "calls.h"
#include "forwarded_calls.h"
#include "large_read.h"
#include "read_rounds.h"

enum {
    EXPIRE_PER_SECOND = 1000,
};

struct lease_clock {
    bool runs;            /* this member leads, so its clock counts */
    struct hmap expiring; /* struct expiring by lease id: proposed revokes */
    struct list late;     /* keepalives for leases in doubt */
};

struct expiring {
    struct hmap_node node;
    int64_t id;
    uint64_t term; /* of the proposal */
};

static const struct call_state late;

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->lease_clock->late);
}

static void forget_expiring(struct lease_clock *k)
{
    struct hmap_node *n;

    while ((n = hmap_pop(&k->expiring)) != NULL) {
        free(container_of(n, struct expiring, node));
    }
    decree_assert(k->expiring.count == 0);
}

int64_t lease_clock_ttl_min(const struct store *s)
{
    decree_assert(replica_election_ms(s) > 0); /* so the result is at least 1 */
    return (int64_t)((3 * replica_election_ms(s) / 2 + 999) / 1000);
}

/* ---- expiry ---- */

static struct expiring *find_expiring(struct store *s, int64_t id)
{
    uint64_t hash = hmap_hash_u64((uint64_t)id);

    decree_assert(s->lease_clock->runs || s->lease_clock->expiring.count == 0);
    for (struct hmap_node *n = hmap_first(&s->lease_clock->expiring, hash); n != NULL;
         n = hmap_next_same(n)) {
        struct expiring *x = container_of(n, struct expiring, node);

        if (x->id == id) {
            return x;
        }
    }
    return NULL;
}

static void drop_expiring(struct store *s, struct expiring *x)
{
    decree_assert(s->lease_clock->runs && x->term != 0);
    hmap_remove(&s->lease_clock->expiring, &x->node);
    free(x);
}

/* Keepalives for leases in doubt prove the leadership again, and look at the lease again. */
static void ask_late_again(struct store *s)
{
    struct store_call *c;

    while ((c = call_first(&s->lease_clock->late)) != NULL) {
        decree_assert(c->state_ == &late && c->kind == STORE_LEASE_KEEPALIVE);
        read_rounds_want(s, c);
        replica_mark(s);
    }
}

void lease_clock_revoked(struct store *s, int64_t id)
{
    struct expiring *x = find_expiring(s, id);

    if (x != NULL) {
        drop_expiring(s, x);
    }
    ask_late_again(s);
    decree_assert(list_empty(&s->lease_clock->late));
}

/* Has the lease expired without being revoked, or is a revoke under way? Then it is neither renewed
 * nor reported as gone: this leader or the next one may still give it its time again (R22). */
static bool is_in_doubt(struct store *s, int64_t id)
{
    struct expiring *x = find_expiring(s, id);

    decree_assert(replica_leads(s));
    return (x != NULL && x->term == s->status.term) ||
        mvcc_lease_is_due(s->mvcc, id, replica_now(s));
}

/* The note stays until the entry is applied or the leadership ends. */
static void note_expiring(struct store *s, int64_t id, uint64_t term)
{
    struct expiring *x = find_expiring(s, id);

    decree_assert(term != 0);
    if (x == NULL) {
        x = xcalloc(1, sizeof(*x));
        x->id = id;
        hmap_insert(&s->lease_clock->expiring, &x->node, hmap_hash_u64((uint64_t)id));
    }
    x->term = term;
}

static struct buf *encode_expire(struct store *s, int64_t id, uint64_t term)
{
    struct entry e = {.type = ENTRY_LEASE_EXPIRE,
        .id = {.origin = s->id, .sequence = calls_next_id(s)},
        .time_ms = replica_stamp(s),
        .lease_expire = {.id = id, .term = term}};
    struct buf *b = NULL;
    int err = entry_encode(&e, &b);

    decree_assert(err == 0);
    return b;
}

/* Leaves out leases whose revoke is already proposed in this leadership. The entry stays in the
 * leader's log, and a second one could revoke a new lease with the same id. */
static size_t without_proposed(struct store *s, uint64_t term, int64_t *ids, size_t n)
{
    size_t left = 0;

    for (size_t i = 0; i < n; i++) {
        const struct expiring *x = find_expiring(s, ids[i]);

        if (x == NULL || x->term != term) {
            ids[left++] = ids[i];
        }
    }
    decree_assert(left <= n);
    return left;
}

void lease_clock_expire(struct store *s, uint64_t term)
{
    struct raft_entry batch[EXPIRE_PER_SECOND / 10];
    int64_t ids[ARRAY_SIZE(batch)];
    struct raft_event event = {.type = RAFT_EV_PROPOSE, .propose = {.list = batch}};
    struct raft_status now = replica_raft_now(s);
    /* If a revoke cannot be proposed, or is void, the lease expires again after this time. */
    uint64_t retry_ms = 2 * replica_election_ms(s);
    size_t max =
        MAX((size_t)1, MIN(ARRAY_SIZE(ids), (size_t)s->o.heartbeat_ms * EXPIRE_PER_SECOND / 1000));
    uint64_t now_ms = replica_now(s);
    size_t n_due;

    decree_assert(term != 0);
    if (now.role != RAFT_LEADER || now.term != term || !s->lease_clock->runs) {
        return;
    }
    n_due = mvcc_lease_expired(s->mvcc, now_ms, retry_ms, ids, max);
    if (n_due < max && mvcc_lease_next_ms(s->mvcc) <= now_ms) { /* the next slice needs no tick */
        read_rounds_want_proof(s, true);
        replica_mark(s);
    }
    event.propose.n = without_proposed(s, term, ids, n_due);
    if (event.propose.n == 0) {
        return;
    }
    for (size_t i = 0; i < event.propose.n; i++) {
        batch[i] = (struct raft_entry){
            .type = RAFT_ENTRY_NORMAL, .payload = encode_expire(s, ids[i], term)};
    }
    if (replica_step(s, &event) == RAFT_OK) {
        log_debug("leases expired n=%zu term=%" PRIu64, event.propose.n, term);
        for (size_t i = 0; i < event.propose.n; i++) {
            note_expiring(s, ids[i], term);
        }
    }
    for (size_t i = 0; i < event.propose.n; i++) {
        buf_unref(batch[i].payload);
    }
    replica_mark(s);
}

/* Forgets a revoke of an earlier leadership. They are rare, so one in a tick is enough. */
static void forget_stale(struct store *s)
{
    for (struct hmap_node *n = hmap_iter(&s->lease_clock->expiring, NULL); n != NULL;
         n = hmap_iter(&s->lease_clock->expiring, n)) {
        struct expiring *x = container_of(n, struct expiring, node);

        decree_assert(x->term != 0 && x->id != 0);
        if (x->term != s->status.term) {
            drop_expiring(s, x);
            return;
        }
    }
}

/* ---- the leader's clock ---- */

static void status(struct store *s, const struct raft_status *before _unused_)
{
    if (replica_leads(s) && !s->lease_clock->runs) {
        mvcc_lease_promote(s->mvcc, replica_now(s), replica_election_ms(s));
        s->lease_clock->runs = true;
    } else if (!replica_leads(s) && s->lease_clock->runs) {
        mvcc_lease_demote(s->mvcc);
        s->lease_clock->runs = false;
        read_rounds_want_proof(s, false);
        forget_expiring(s->lease_clock);
    }
    decree_assert(s->lease_clock->runs == replica_leads(s));
}

void lease_clock_extend(struct store *s)
{
    decree_assert(replica_leads(s));
    if (s->lease_clock->runs) {
        mvcc_lease_promote(s->mvcc, replica_now(s), replica_election_ms(s));
    }
}

static bool turn(struct store *s)
{
    decree_assert(s->mvcc != NULL);
    return mvcc_lease_arm(s->mvcc, replica_work_steps());
}

static void tick(struct store *s)
{
    decree_assert(s->lease_clock->runs == replica_leads(s));
    forget_stale(s);
    ask_late_again(s);
    if (replica_leads(s) && s->lease_clock->runs && !alarm_rules_stop(s, ENTRY_LEASE_EXPIRE) &&
        mvcc_lease_next_ms(s->mvcc) <= replica_now(s)) {
        read_rounds_want_proof(s, true);
        replica_mark(s);
    }
}

/* ---- answers ---- */

void lease_clock_serve(struct store *s, struct store_call *c)
{
    struct store_reply reply = {.header = store_header(s)};
    int err;

    decree_assert(c->kind == STORE_LEASE_KEEPALIVE || c->kind == STORE_LEASE_TTL);
    if (c->ttl_ >= 0) { /* the leader has answered, and only the keys are missing */
        large_read_serve(s, c);
        return;
    }
    if (!replica_leads(s)) {
        forwarded_calls_add(s, c);
        return;
    }
    if (c->kind == STORE_LEASE_KEEPALIVE && is_in_doubt(s, c->lease_id.id)) {
        MARK("keepalive_comes_late");
        call_move(s, c, &late, &s->lease_clock->late);
        return;
    }
    /* As in etcd, an unknown lease gets a reply, with a ttl of 0 or -1. */
    if (c->kind == STORE_LEASE_KEEPALIVE) {
        reply.lease = (struct lease_reply){.id = c->lease_id.id, .ttl = 0};
        err = mvcc_lease_renew(s->mvcc, c->lease_id.id, replica_now(s), &reply.lease.ttl);
    } else {
        reply.lease = (struct lease_reply){.id = c->lease_ttl.id, .ttl = -1};
        err = mvcc_lease_info(s->mvcc, c->lease_ttl.id, replica_now(s), false, NULL, &reply.lease);
        if (err == 0 && c->lease_ttl.keys) {
            c->ttl_ = reply.lease.ttl;
            c->granted_ = reply.lease.granted;
            large_read_serve(s, c);
            return;
        }
    }
    err = err == DECREE_ELEASE_NOT_FOUND ? 0 : err;
    call_answer(s, c, err, err < 0 ? NULL : &reply);
}

static void deinit(struct store *s)
{
    decree_assert(list_empty(&s->lease_clock->late));
    forget_expiring(s->lease_clock);
    hmap_deinit(&s->lease_clock->expiring);
}

const struct replica_part lease_clock_part = {REPLICA_STATE(lease_clock), .init = init,
    .tick = tick, .status = status, .turn = turn, .deinit = deinit};
