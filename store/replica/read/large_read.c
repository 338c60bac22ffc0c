/* Ranges with more than a slice of keys. The keys of a lease are read as a range with a filter.
 *
 *     served --more than a slice--> slicing --last slice--> answered
 *                 |                    ^
 *                 `--too many--> waiting for a place
 *
 * All open ranges together get one slice in each turn: neither the number of keys nor of readers
 * delays other work. Their owners take turns, so a client with many ranges does not delay others.
 * The owner gets each slice at once; only the reader's position stays here. There is no deadline:
 * the call makes progress until its owner cancels it. */
#include "large_read.h"

#include "access.h"
#include "calls.h"
#include "compaction.h"

enum {
    SLICE_BYTES = 96 << 10, /* half a millisecond to find and to encode */
    FEW_KEYS = 5000,        /* of a lease: listed in half a millisecond */
    /* More open ranges would not finish sooner, and each may hold 8 MiB of pointers to sort a
       million keys. */
    OPEN_MAX = 16,
    OPEN_OWNER_MAX = 24, /* for owners without another open range */
    OPEN_HOST_MAX = 32,  /* for hosts without an open range */
};

struct large_read {
    struct list slicing, waiting;
    size_t n_slicing;
    struct kv *kvs; /* owned; for the present slice */
};

static void close_reader(struct store *s, struct store_call *c)
{
    decree_assert(c->reader_ != NULL);
    c->reader_ = mvcc_reader_close(c->reader_);
    compaction_go_on(s);
}

static void leave_slicing(struct store *s, struct store_call *c)
{
    decree_assert(s->large_read->n_slicing > 0);
    s->large_read->n_slicing--;
    close_reader(s, c);
}

static const struct call_state slicing = {.leave = leave_slicing};
static const struct call_state waiting;

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->large_read->slicing);
    list_init(&s->large_read->waiting);
}

static bool next_slice(struct store *s, struct store_call *c, struct store_reply *ret)
{
    struct large_read *x = s->large_read;
    size_t given = BUGGIFY("next_slice") ? 1 : RANGE_SLICE_KEYS, visits = given;
    bool more;

    decree_assert(c->reader_ != NULL && !s->closed);
    if (x->kvs == NULL) {
        x->kvs = xcalloc(RANGE_SLICE_KEYS, sizeof(*x->kvs));
    }
    ret->header = store_header(s);
    ret->header.revision = c->revision_;
    more = mvcc_reader_next(c->reader_, &visits, SLICE_BYTES, x->kvs, &ret->range);
    replica_count_read(s, given - visits, kvs_bytes(ret->range.kvs, ret->range.n_kvs));
    return more;
}

static bool give_part(struct store_call *c, const struct store_reply *reply)
{
    uint64_t n = (uint64_t)reply->range.count;

    decree_assert(c->part != NULL);
    n = c->kind == STORE_RANGE && c->range.limit > 0 ? MIN(n, (uint64_t)c->range.limit) : n;
    return c->part(c,
        &(struct store_part){.kvs = reply->range.kvs,
            .n = reply->range.n_kvs,
            .about = (size_t)MAX(n, UINT64_C(1))});
}

static void finish(struct store *s, struct store_call *c, struct store_reply *last)
{
    decree_assert(c->state_ == &slicing || c->reader_ == NULL);
    if (c->kind == STORE_LEASE_TTL) {
        if (!give_part(c, last)) {
            return;
        }
        last->lease = (struct lease_reply){
            .id = c->lease_ttl.id, .ttl = c->ttl_, .granted = c->granted_, .in_parts = true};
    }
    call_answer(s, c, 0, last);
}

/* Answers with the keys of a lease if they fit into a slice. A reader would also have to visit all
 * other keys between them. */
static bool answer_few_keys(struct store *s, struct store_call *c)
{
    _cleanup_arena_ struct arena arena = {0};
    struct store_reply reply = {.lease = {.id = c->lease_ttl.id, .ttl = -1}};
    size_t bytes = 0;

    decree_assert(c->lease_ttl.keys && c->ttl_ >= 0);
    if (mvcc_lease_key_count(s->mvcc, c->lease_ttl.id) > FEW_KEYS) {
        return false;
    }
    if (mvcc_lease_info(s->mvcc, c->lease_ttl.id, 0, true, &arena, &reply.lease) == 0) {
        reply.lease.ttl = c->ttl_; /* else the lease has ended meanwhile */
    }
    for (size_t i = 0; i < reply.lease.n_keys; i++) {
        bytes += reply.lease.keys[i].len;
    }
    replica_count_read(s, reply.lease.n_keys, bytes);
    if (bytes > (size_t)SLICE_BYTES && reply.lease.n_keys > 1) {
        return false;
    }
    call_answer(s, c, 0, &reply);
    return true;
}

static bool may_open(const struct large_read *x, const struct store_call *c)
{
    decree_assert(x->n_slicing <= OPEN_HOST_MAX);
    if (x->n_slicing < OPEN_MAX || x->n_slicing == OPEN_HOST_MAX) {
        return x->n_slicing < OPEN_MAX;
    }
    list_for_each (it, &x->slicing) {
        const struct store_call *open = list_entry(it, struct store_call, link_);

        if (x->n_slicing < OPEN_OWNER_MAX ? open->owner == c->owner : open->host == c->host) {
            return false;
        }
    }
    return true;
}

/* The first range that may be opened now, or NULL. */
static struct store_call *next_waiting(const struct large_read *x)
{
    list_for_each (it, &x->waiting) {
        struct store_call *c = list_entry(it, struct store_call, link_);

        decree_assert(c->state_ == &waiting && c->reader_ == NULL);
        if (may_open(x, c)) {
            return c;
        }
    }
    return NULL;
}

/* Moves c behind all others, and the other ranges of its owner before it. */
static void end_owners_turn(struct store *s, struct store_call *c)
{
    struct large_read *x = s->large_read;
    struct list *it = x->slicing.next, *last = x->slicing.prev;

    decree_assert(c->state_ == &slicing && x->n_slicing > 0);
    for (bool more = true; more;) {
        struct store_call *other = list_entry(it, struct store_call, link_);

        more = it != last;
        it = it->next;
        if (other != c && other->owner == c->owner) {
            call_move(s, other, &slicing, &x->slicing);
        }
    }
    call_move(s, c, &slicing, &x->slicing);
}

/* A new range needs more than its first slice. */
static void stay(struct store *s, struct store_call *c, const struct store_reply *first)
{
    struct large_read *x = s->large_read;

    decree_assert(c->reader_ != NULL && x->n_slicing <= OPEN_HOST_MAX);
    call_wait_forever(c);
    if (!may_open(x, c)) {
        close_reader(s, c);
        call_move(s, c, &waiting, &x->waiting);
        return;
    }
    call_move(s, c, &slicing, &x->slicing);
    x->n_slicing++;
    replica_mark(s); /* its next slice */
    (void)give_part(c, first);
}

void large_read_serve(struct store *s, struct store_call *c)
{
    struct store_reply reply;
    int err = 0;

    decree_assert((c->kind == STORE_LEASE_TTL || c->part != NULL) && !s->closed);
    if (c->kind == STORE_RANGE) {
        err = mvcc_reader_open(s->mvcc, &c->range, &c->reader_);
    } else if (answer_few_keys(s, c)) {
        return;
    } else if (c->part == NULL) {
        err = DECREE_ETOO_LARGE; /* a follower of an older version has asked for the keys */
    } else {
        c->reader_ = mvcc_reader_open_lease(s->mvcc, c->lease_ttl.id);
    }
    if (err < 0) {
        call_answer(s, c, err, NULL);
        return;
    }
    c->revision_ = mvcc_revision(s->mvcc);
    if (next_slice(s, c, &reply)) {
        stay(s, c, &reply);
    } else {
        close_reader(s, c);
        finish(s, c, &reply);
    }
}

/* Rights and the keys of a lease may have changed while the call waited for a place. */
static void serve_waiting(struct store *s, struct store_call *c)
{
    _cleanup_(auth_progress_deinit) struct auth_progress p = {.steps = access_slice_steps()};
    int err = access_check_read(s, c, &p);

    decree_assert(c->state_ == &waiting);
    if (err == AUTH_LATER) { /* reads.c makes long checks */
        call_extend(s, c);
        call_submit_again(s, c);
    } else if (err < 0) {
        call_answer(s, c, err, NULL);
    } else {
        large_read_serve(s, c);
    }
}

/* Reads a slice of a single range. */
static bool turn(struct store *s)
{
    struct large_read *x = s->large_read;
    struct store_reply reply;
    struct store_call *c;

    decree_assert(list_empty(&x->slicing) == (x->n_slicing == 0));
    if (s->closed) {
        return false;
    }
    if ((c = next_waiting(x)) != NULL) {
        serve_waiting(s, c);
    } else if ((c = call_first(&x->slicing)) == NULL) {
        return false;
    } else if (next_slice(s, c, &reply)) {
        end_owners_turn(s, c);
        (void)give_part(c, &reply);
    } else {
        finish(s, c, &reply);
    }
    return !list_empty(&x->slicing) || !list_empty(&x->waiting);
}

static void abort_reads(struct store *s, int status)
{
    struct list *lists[] = {&s->large_read->slicing, &s->large_read->waiting};

    decree_assert(status < 0);
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        for (struct store_call *c; (c = call_first(lists[i])) != NULL;) {
            call_answer(s, c, status, NULL);
        }
    }
}

static void deinit(struct store *s)
{
    decree_assert(s->large_read->n_slicing == 0);
    free(s->large_read->kvs);
}

const struct replica_part large_read_part = {
    REPLICA_STATE(large_read), .init = init, .turn = turn, .abort = abort_reads, .deinit = deinit};
