/* Reads of keys can be many and large, so they wait for a turn with time left:
 *
 *     released --keys--> ready --some in each turn--> answered, or read in slices (large_read.c,
 *         |--members, alarms, status--> answered at once                            read_txn.c)
 *         |--the list of leases--> lease_list.c
 *         |--users and roles--> auth_list.c
 *         |--slices of a caller's long work--> slices --one in each turn--> answered
 *         `--large txns--> costly --one at a time--> the same
 *
 * A read whose rights need a long check waits in `checks`, which takes turns with `costly`. When
 * its turn comes it is `checking`, and the keyspace is closed until the check ends: the answer must
 * be of the checked state. Long checks are followed by a rest too.
 *
 * All other work waits while a txn is answered. So a txn that took many turns is followed by as
 * many turns without a large txn. They pass in microseconds if there is no other work. */
#include "reads.h"

#include "access.h"
#include "auth_list.h"
#include "call_queue.h"
#include "large_read.h"
#include "lease_clock.h"
#include "lease_list.h"
#include "links.h"
#include "log_writes.h"
#include "read_rounds.h"
#include "read_txn.h"
#include "txn_cost.h"

enum {
    COST_KEYS = 10,        /* the least cost of a read, in keys */
    CHECK_STEPS_MIN = 128, /* also in a turn without time: enough for the keepalive of a host */
};

struct reads {
    struct list ready;
    struct call_queue costly, slices, checks;
    struct list checking; /* the call under a long check; empty if it was cancelled */
    struct auth_progress check;
    bool is_checking;
    uint64_t *rest_of_check; /* the rest of the queue from which that call came */
    /* Left in this turn, for keepalives and long checks. They must not use up the time of reads. */
    size_t check_steps;
    bool has_closed;           /* the last read has closed the keyspace beyond its turn */
    bool was_costly;           /* that read came from `costly` */
    uint64_t check_rest_turns; /* before the next long check */
    uint64_t rest_turns;       /* before the next large txn */
};

static const struct call_state ready, checking;

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->reads->ready);
    list_init(&s->reads->checking);
    call_queue_init(&s->reads->costly);
    call_queue_init(&s->reads->slices);
    call_queue_init(&s->reads->checks);
}

static void answer_status(const struct store *s, struct store_status_reply *ret)
{
    decree_assert(s->applied <= s->commit);
    *ret = (struct store_status_reply){
        .db_size = mvcc_bytes(s->mvcc),
        .leader = s->status.leader,
        .raft_index = s->commit,
        .raft_term = s->status.term,
        .raft_applied = s->applied,
        .learner = links_is_learner(s),
        .repairing = s->status.repairing,
        .disk_full = log_writes_are_refused(s),
        .alarms = {.list = s->alarms.list, .n = s->alarms.n},
    };
}

static int answer(
    struct store *s, struct store_call *c, struct arena *arena, struct store_reply *ret)
{
    struct store_alarm *alarms;

    switch (c->kind) {
    case STORE_RANGE:
        return mvcc_range(s->mvcc, &c->range, arena, &ret->range);
    case STORE_MEMBER_LIST:
        ret->members.list = s->members.list;
        ret->members.n = s->members.n;
        return 0;
    case STORE_ALARM:
        ret->alarms.list = alarms = arena_calloc(arena, ALARMS_MAX, sizeof(*alarms));
        decree_assert(alarms != NULL); /* the arena was empty */
        ret->alarms.n = alarms_select(&s->alarms, c->alarm.alarm.type, alarms);
        return 0;
    case STORE_DEFRAGMENT:
        return 0;
    case STORE_AUTH_STATUS:
        return access_answer(s, c, arena, &ret->auth);
    default:
        decree_assert(c->kind == STORE_STATUS);
        answer_status(s, &ret->status);
        return 0;
    }
}

/* err: the result of its check. */
static void serve_checked(struct store *s, struct store_call *c, int err)
{
    struct store_reply reply = {.header = store_header(s)};
    _cleanup_arena_ struct arena arena = {.limit = READ_ARENA_BYTES_MAX};

    decree_assert(!s->closed); /* the keyspace may stand between two states */
    if (err < 0) {
        call_answer(s, c, err, NULL);
    } else if (c->kind == STORE_LEASE_KEEPALIVE || c->kind == STORE_LEASE_TTL) {
        lease_clock_serve(s, c);
    } else if (c->kind == STORE_RANGE && c->part != NULL &&
        (c->range.range_end.len != 0 || c->range.revision != 0)) {
        large_read_serve(s, c);
    } else if (c->kind == STORE_TXN) {
        read_txn_serve(s, c);
    } else {
        err = answer(s, c, &arena, &reply);
        if (err == 0 && c->kind == STORE_RANGE) {
            replica_count_read(s, 0, kvs_bytes(reply.range.kvs, reply.range.n_kvs));
        }
        call_answer(s, c, err, err < 0 ? NULL : &reply);
    }
}

static bool reads_keys(const struct store_call *c)
{
    decree_assert(c->kind < STORE_KIND_END);
    return c->kind == STORE_RANGE || c->kind == STORE_TXN ||
        (c->kind == STORE_LEASE_TTL && c->lease_ttl.keys);
}

/* Does a slice of a check, and takes its steps off *budget. */
static int check(
    struct store *s, const struct store_call *c, struct auth_progress *p, size_t *budget)
{
    size_t steps = MIN(access_slice_steps(), *budget + CHECK_STEPS_MIN);
    int err;

    decree_assert(steps > 0);
    p->steps = steps;
    err = access_check_read(s, c, p);
    *budget -= MIN(*budget, steps - p->steps);
    return err;
}

static void serve(struct store *s, struct store_call *c)
{
    struct auth_progress p = {0};
    int err = check(s, c, &p, reads_keys(c) ? &s->read_keys_left : &s->reads->check_steps);

    decree_assert(!s->closed);
    auth_progress_deinit(&p);
    if (err == AUTH_LATER) {
        call_queue_add(s, &s->reads->checks, c);
        replica_mark(s);
    } else {
        serve_checked(s, c, err);
    }
}

void reads_serve(struct store *s, struct store_call *c)
{
    decree_assert(!list_empty(&c->link_));
    if (c->kind == STORE_TXN && txn_cost_is_high(c)) {
        call_queue_add(s, &s->reads->costly, c);
    } else if (c->is_slice) {
        decree_assert(c->by.is_checked || c->by.user == NULL); /* it never goes on to `checks` */
        call_queue_add(s, &s->reads->slices, c);
    } else if (c->kind == STORE_LEASE_LIST) {
        lease_list_add(s, c);
    } else if (c->kind == STORE_USER_GET || c->kind == STORE_USER_LIST ||
        c->kind == STORE_ROLE_GET || c->kind == STORE_ROLE_LIST || c->kind == STORE_AUTH_VISIT) {
        auth_list_add(s, c);
    } else if (reads_keys(c) || s->closed) {
        call_move(s, c, &ready, &s->reads->ready);
    } else {
        serve(s, c);
    }
}

bool store_peek(struct store *s, struct bytes key, struct arena *arena, const struct kv **ret)
{
    struct range_reply reply;

    if (s->closed || s->state != REPLICA_RUNNING || links_is_learner(s) ||
        !store_has_caught_up(s) ||
        mvcc_range(s->mvcc, &(struct range_request){.key = key}, arena, &reply) < 0) {
        return false;
    }
    decree_assert(reply.n_kvs <= 1);
    *ret = reply.n_kvs != 0 ? reply.kvs : NULL;
    return true;
}

/* Answers the keepalives of a round before it lets leases expire, unless they need a long check. */
void reads_release(struct store *s)
{
    struct store_call *c;
    struct list calls = LIST_EMPTY_AT(calls);
    uint64_t proven;

    while (!s->closed && s->released_left > 0 &&
        read_rounds_take(s, &s->released_left, &calls, &proven)) {
        s->has_caught_up = true;
        while ((c = call_first(&calls)) != NULL) {
            if (access_is_final(c)) { /* it has only waited for the present rights */
                call_submit_again(s, c);
            } else {
                reads_serve(s, c);
            }
        }
        decree_assert(proven <= s->status.term);
        if (proven != 0) {
            lease_clock_expire(s, proven);
        }
    }
    if (s->released_left == 0) {
        replica_mark(s);
    }
}

static void end_check(struct store *s)
{
    decree_assert(s->reads->is_checking);
    auth_progress_deinit(&s->reads->check);
    s->closed = s->reads->is_checking = false;
}

static void go_on_checking(struct store *s)
{
    struct reads *r = s->reads;
    struct store_call *c = call_first(&r->checking);
    int err;

    decree_assert(r->is_checking);
    s->closed = false;
    err = c != NULL ? check(s, c, &r->check, &r->check_steps) : 0;
    if (err == AUTH_LATER) {
        MARK("read_check_takes_many_turns");
        s->closed = true;
        ++*r->rest_of_check;
        replica_mark(s);
        return;
    }
    end_check(s);
    if (c != NULL) {
        serve_checked(s, c, err);
    }
}

static void begin_check(struct store *s, struct store_call *c, uint64_t *rest_turns)
{
    decree_assert(!s->closed && !s->reads->is_checking);
    s->reads->is_checking = true;
    s->reads->rest_of_check = rest_turns;
    call_move(s, c, &checking, &s->reads->checking);
    go_on_checking(s);
}

static void serve_checks(struct store *s)
{
    struct reads *r = s->reads;

    decree_assert(!s->closed);
    if (r->check_rest_turns > 0) {
        r->check_rest_turns--;
        replica_mark(s);
        return;
    }
    for (bool has_time = true; has_time && !call_queue_is_empty(&r->checks);) {
        begin_check(s, call_queue_next(&r->checks), &r->check_rest_turns);
        r->check_steps -= MIN(r->check_steps, (size_t)COST_KEYS);
        has_time = !s->closed && r->check_steps > 0 && s->read_keys_left > 0;
    }
}

static void serve_costly(struct store *s)
{
    struct reads *r = s->reads;

    decree_assert(!s->closed);
    if (r->rest_turns > 0) {
        r->rest_turns--;
    } else if (!call_queue_is_empty(&r->costly)) {
        begin_check(s, call_queue_next(&r->costly), &r->rest_turns);
        r->was_costly = s->closed;
    }
}

static bool turn(struct store *s)
{
    struct reads *r = s->reads;

    r->check_steps = CHECK_STEPS;
    if (r->is_checking) {
        go_on_checking(s);
    }
    if (s->closed) {
        r->rest_turns += r->was_costly && !r->is_checking;
        return false;
    }
    if (r->has_closed) { /* it has ended in this turn: entries are applied in the next turn */
        r->has_closed = r->was_costly = false;
        replica_mark(s);
        return false;
    }
    serve_checks(s);
    while (!s->closed && s->read_keys_left > 0 && !list_empty(&r->ready)) {
        struct store_call *c = call_first(&r->ready);

        decree_assert(c->state_ == &ready);
        serve(s, c);
        replica_count_read(s, COST_KEYS, 0);
    }
    if (!s->closed && !call_queue_is_empty(&r->slices)) {
        serve(s, call_queue_next(&r->slices));
    }
    if (!s->closed) {
        serve_costly(s);
    }
    r->has_closed = s->closed;
    if (!list_empty(&r->ready) || !call_queue_is_empty(&r->costly) ||
        !call_queue_is_empty(&r->slices) || !call_queue_is_empty(&r->checks)) {
        replica_mark(s);
    }
    return false;
}

static void give_up(struct store *s, int status)
{
    struct store_call *c = call_first(&s->reads->checking);

    decree_assert(status < 0 && (s->reads->is_checking || c == NULL));
    if (c != NULL) {
        call_refuse(s, c, status);
    }
    if (s->reads->is_checking) {
        end_check(s);
    }
}

static void deinit(struct store *s)
{
    decree_assert(list_empty(&s->reads->ready));
    call_queue_deinit(&s->reads->costly);
    call_queue_deinit(&s->reads->slices);
    call_queue_deinit(&s->reads->checks);
}

const struct replica_part reads_part = {
    REPLICA_STATE(reads), .init = init, .turn = turn, .abort = give_up, .deinit = deinit};
