/* Lists of all leases.
 *
 *     queued --one at a time--> listing --a slice in each turn--> answered
 *
 * A list holds a copy of all leases, so only one list is open. The owners of the calls take turns.
 * A list that fits into its first slice leaves without parts. An open list has no deadline: it
 * makes progress until its owner cancels it. */
#include "lease_list.h"

#include "access.h"
#include "call_queue.h"

struct lease_list {
    struct call_queue queue;
    struct list open;           /* at most one call */
    struct mvcc_lister *lister; /* owned; of the open call */
    size_t n;                   /* leases in the whole list */
    bool in_parts;
};

static void leave_listing(struct store *s, struct store_call *c)
{
    decree_assert(c == call_first(&s->lease_list->open));
    s->lease_list->lister = mvcc_lister_close(s->lease_list->lister);
}

static const struct call_state listing = {.leave = leave_listing};

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    call_queue_init(&s->lease_list->queue);
    list_init(&s->lease_list->open);
}

void lease_list_add(struct store *s, struct store_call *c)
{
    decree_assert(c->kind == STORE_LEASE_LIST);
    call_queue_add(s, &s->lease_list->queue, c);
}

static void begin(struct store *s, struct store_call *c)
{
    struct lease_list *x = s->lease_list;
    int err = access_check_read(s, c, NULL);

    decree_assert(x->lister == NULL);
    if (err < 0) {
        call_answer(s, c, err, NULL);
        return;
    }
    call_move(s, c, &listing, &x->open);
    call_wait_forever(c);
    c->revision_ = mvcc_revision(s->mvcc);
    x->lister = mvcc_lister_open(s->mvcc, MVCC_LEASES_BY_END);
    x->n = mvcc_lister_left(x->lister);
    x->in_parts = false;
}

static void next_slice(struct store *s, struct store_call *c)
{
    struct lease_list *x = s->lease_list;
    struct store_reply reply = {.header = store_header(s)};
    int64_t ids[RANGE_SLICE_KEYS];
    struct store_part part = {.ids = ids, .about = x->n};
    struct lease_item item;
    size_t steps = replica_work_steps();

    decree_assert(c->state_ == &listing);
    while (part.n < ARRAY_SIZE(ids) && mvcc_lister_next(x->lister, &steps, &item)) {
        ids[part.n++] = item.id;
    }
    x->in_parts = x->in_parts || mvcc_lister_left(x->lister) > 0;
    if (x->in_parts && c->part == NULL) {
        call_answer(s, c, DECREE_ETOO_LARGE, NULL);
    } else if (!x->in_parts || (c->part(c, &part) && mvcc_lister_left(x->lister) == 0)) {
        reply.header.revision = c->revision_;
        reply.lease_list = (struct lease_list_reply){
            .ids = ids, .n = x->in_parts ? 0 : part.n, .in_parts = x->in_parts};
        call_answer(s, c, 0, &reply);
    }
}

static bool turn(struct store *s)
{
    struct lease_list *x = s->lease_list;

    decree_assert(list_empty(&x->open) == (x->lister == NULL));
    if (s->closed) {
        return false;
    }
    if (x->lister == NULL && !call_queue_is_empty(&x->queue)) {
        begin(s, call_queue_next(&x->queue));
    }
    if (x->lister != NULL) {
        next_slice(s, call_first(&x->open));
    }
    return x->lister != NULL || !call_queue_is_empty(&x->queue);
}

static void abort_list(struct store *s, int status)
{
    decree_assert(status < 0);
    if (s->lease_list->lister != NULL) {
        call_answer(s, call_first(&s->lease_list->open), status, NULL);
    }
}

static void deinit(struct store *s)
{
    decree_assert(s->lease_list->lister == NULL);
    call_queue_deinit(&s->lease_list->queue);
}

const struct replica_part lease_list_part = {
    REPLICA_STATE(lease_list), .init = init, .turn = turn, .abort = abort_list, .deinit = deinit};
