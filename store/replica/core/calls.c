/* Holds new and refused calls itself, and counts all others in the lists of their parts. All calls
 * have the same timeout, so a list in the order of their arrival is also in the order of their
 * deadlines. */
#include "calls.h"

#include "leadership.h"

struct calls {
    struct list incoming; /* new calls, not admitted yet */
    struct list refused;  /* refused calls; status_ is the answer */
    struct list ages;     /* every call by age_, the oldest first */
    struct hmap by_id;
    uint64_t next_id;
    size_t n; /* number of admitted calls */
    size_t payload_bytes;
    uint64_t failed;   /* writes without an outcome */
    bool expires_more; /* the last calls_expire has used up its slice */
};

static const struct call_state incoming, refused;

static uint64_t timeout_ms(const struct store *s)
{
    decree_assert(replica_election_ms(s) > 0);
    return 5000 + 2 * replica_election_ms(s);
}

static void init(struct store *s)
{
    struct calls *k = s->calls;

    decree_assert(k->n == 0 && k->payload_bytes == 0);
    list_init(&k->incoming);
    list_init(&k->refused);
    list_init(&k->ages);
    k->next_id = replica_random(s);
}

uint64_t calls_next_id(struct store *s)
{
    decree_assert(s->id != RAFT_NONE); /* the other half of an entry's id */
    return s->calls->next_id++;
}

/* Begins the call's time limit, at the end of the list: it is in the order of the deadlines. */
static void begin_time(struct store *s, struct store_call *c)
{
    struct list *ages = &s->calls->ages;

    c->deadline_ms_ = replica_now(s) + timeout_ms(s);
    decree_assert(list_empty(ages) ||
        list_entry(ages->prev, struct store_call, age_)->deadline_ms_ <= c->deadline_ms_);
    list_add_tail(ages, &c->age_);
}

void store_submit(struct store *s, struct store_call *c)
{
    decree_assert(c->cb != NULL);
    list_init(&c->link_);
    list_init(&c->age_);
    c->id_ = 0;
    c->term_ = 0;
    c->payload_ = NULL;
    c->reader_ = NULL;
    c->ttl_ = -1;
    c->state_ = &incoming;
    c->status_ = 0;
    list_add_tail(&s->calls->incoming, &c->link_);
    begin_time(s, c);
    replica_mark(s);
}

void call_submit_again(struct store *s, struct store_call *c)
{
    decree_assert(c->payload_ == NULL && c->state_ != &incoming);
    call_move(s, c, &incoming, &s->calls->incoming);
    replica_mark(s);
}

void calls_take_new(struct store *s, struct list *ret)
{
    decree_assert(list_empty(ret));
    list_splice_tail(ret, &s->calls->incoming);
}

/* ---- ids and entries ---- */

void call_ensure_id(struct store *s, struct store_call *c)
{
    if (c->id_ == 0) {
        c->id_ = calls_next_id(s);
        hmap_insert(&s->calls->by_id, &c->node_, c->id_); /* a counter needs no hash */
    }
    decree_assert(c->id_ != 0);
}

struct store_call *call_find(struct store *s, uint64_t id)
{
    for (struct hmap_node *n = hmap_first(&s->calls->by_id, id); n != NULL; n = hmap_next_same(n)) {
        struct store_call *c = container_of(n, struct store_call, node_);

        if (c->id_ == id) {
            decree_assert(!list_empty(&c->link_)); /* an answered call has no id */
            return c;
        }
    }
    return NULL;
}

void call_take_payload(struct store *s, struct store_call *c, struct buf *payload_consume)
{
    decree_assert(c->payload_ == NULL);
    c->payload_ = payload_consume;
    s->calls->payload_bytes += payload_consume->len;
}

size_t calls_payload_bytes(const struct store *s)
{
    decree_assert(s->calls->payload_bytes == 0 || s->calls->by_id.count > 0);
    return s->calls->payload_bytes;
}

/* ---- states ---- */

/* New and refused calls do not count towards CALLS_MAX, or an excess would refuse itself. */
static size_t has_place(const struct call_state *state)
{
    decree_assert(state != NULL);
    return state != &incoming && state != &refused;
}

size_t calls_waiting(const struct store *s)
{
    decree_assert(s->calls->n == 0 || s->raft != NULL);
    return s->calls->n;
}

static void leave(struct store *s, struct store_call *c)
{
    const struct call_state *state = c->state_;

    /* A call without a list was answered or cancelled before. */
    decree_assert(!list_empty(&c->link_) && s->calls->n >= has_place(state));
    s->calls->n -= has_place(state);
    if (state->leave != NULL) {
        state->leave(s, c);
    }
}

void store_cancel(struct store *s, struct store_call *c)
{
    leave(s, c);
    list_del(&c->link_);
    list_del(&c->age_);
    if (c->id_ != 0) {
        hmap_remove(&s->calls->by_id, &c->node_);
        c->id_ = 0;
    }
    if (c->payload_ != NULL) {
        decree_assert(s->calls->payload_bytes >= c->payload_->len);
        s->calls->payload_bytes -= c->payload_->len;
        c->payload_ = buf_unref(c->payload_);
    }
}

void call_answer(struct store *s, struct store_call *c, int status, struct store_reply *reply)
{
    decree_assert(status == 0 ? reply != NULL : reply == NULL || status == DECREE_EUNHEALTHY);
    store_cancel(s, c);
    if (reply != NULL && reply->header.revision == 0) {
        reply->header = store_header(s);
    }
    c->cb(c, status, reply);
}

void call_move(
    struct store *s, struct store_call *c, const struct call_state *state, struct list *to)
{
    decree_assert(!list_empty(&c->link_)); /* an answered call stays answered */
    if (state != c->state_) {
        leave(s, c);
        s->calls->n += has_place(state);
        c->state_ = state;
    }
    list_del(&c->link_);
    list_add_tail(to, &c->link_);
}

void call_refuse(struct store *s, struct store_call *c, int status)
{
    decree_assert(status < 0);
    c->status_ = status;
    call_move(s, c, &refused, &s->calls->refused);
}

/* Returns true if calls are left. */
static bool answer_refused(struct store *s)
{
    size_t left = s->state == REPLICA_STOPPED ? SIZE_MAX : replica_slice_calls();
    struct store_call *c;

    for (; left > 0 && (c = call_first(&s->calls->refused)) != NULL; left--) {
        decree_assert(c->state_ == &refused);
        call_answer(s, c, c->status_, NULL);
    }
    return !list_empty(&s->calls->refused);
}

/* ---- time ---- */

void call_extend(struct store *s, struct store_call *c)
{
    decree_assert(has_place(c->state_));
    list_del(&c->age_);
    begin_time(s, c);
}

void call_wait_forever(struct store_call *c)
{
    decree_assert(has_place(c->state_)); /* a part holds the call */
    list_del(&c->age_);
}

uint64_t call_age_ms(const struct store *s, const struct store_call *c)
{
    uint64_t begun = c->deadline_ms_ - timeout_ms(s), now = replica_now(s);

    decree_assert(begun <= now);
    return now - begun;
}

/* etcd names the likely reason of a timeout: a lost leader, no leader, or a broken connection. */
static int timeout_status(const struct store *s, const struct store_call *c)
{
    uint64_t begun = c->deadline_ms_ - timeout_ms(s);
    uint64_t elected = leadership_since_ms(s);
    uint64_t window = 2 * replica_election_ms(s);

    decree_assert(c->deadline_ms_ <= replica_now(s));
    if (c->kind == STORE_MOVE_LEADER) {
        return DECREE_ETIMEOUT_TRANSFER;
    }
    if (elected > begun && begun + window > elected) {
        return DECREE_ETIMEOUT_LEADER_FAIL;
    }
    if (s->status.leader == RAFT_NONE) {
        return DECREE_ETIMEOUT;
    }
    if (replica_leads(s)) {
        return replica_raft_now(s).lease_proven ? DECREE_ETIMEOUT : DECREE_ETIMEOUT_CONNECTION;
    }
    return s->env->connected_since(s->env->data, s->status.leader, begun)
        ? DECREE_ETIMEOUT
        : DECREE_ETIMEOUT_CONNECTION;
}

void calls_expire(struct store *s)
{
    uint64_t now = replica_now(s);
    size_t left = replica_slice_calls();

    for (; left > 0 && !list_empty(&s->calls->ages); left--) {
        struct store_call *c = list_entry(s->calls->ages.next, struct store_call, age_);

        decree_assert(!list_empty(&c->link_)); /* an answered call has no deadline */
        if (c->deadline_ms_ > now) {
            break;
        }
        s->calls->failed += c->payload_ != NULL;
        call_answer(s, c, timeout_status(s, c), NULL);
    }
    s->calls->expires_more = left == 0;
    if (left == 0) {
        replica_mark(s);
    }
}

void calls_fail_all(struct store *s, int status)
{
    decree_assert(status < 0 && s->state == REPLICA_STOPPED);
    while (!list_empty(&s->calls->ages)) {
        call_answer(s, list_entry(s->calls->ages.next, struct store_call, age_), status, NULL);
    }
}

/* ---- the part ---- */

void calls_count_failed(struct store *s, size_t n)
{
    decree_assert(n > 0 && n <= s->calls->n);
    s->calls->failed += n;
}

static bool turn(struct store *s)
{
    decree_assert(s->calls->n == 0 || s->raft != NULL);
    if (s->calls->expires_more) {
        calls_expire(s);
    }
    return answer_refused(s);
}

static void metrics(const struct store *s, struct store_metrics *ret)
{
    decree_assert(ret->proposals_failed == 0); /* no other part has this figure */
    ret->proposals_failed = s->calls->failed;
    ret->proposals_pending = s->calls->by_id.count;
}

static void deinit(struct store *s)
{
    decree_assert(s->calls->n == 0 && list_empty(&s->calls->incoming));
    hmap_deinit(&s->calls->by_id);
}

const struct replica_part calls_part = {
    REPLICA_STATE(calls), .init = init, .turn = turn, .metrics = metrics, .deinit = deinit};
