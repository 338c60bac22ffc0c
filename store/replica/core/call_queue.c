/* Each owner has a lane with its calls, and the lanes form a ring. Calls leave their lanes without
 * notice, so an empty lane is freed only when it comes to the front. */
#include "call_queue.h"

struct lane {
    struct list link, calls;
    struct hmap_node node;
    const void *owner;
};

static const struct call_state queued;

void call_queue_init(struct call_queue *q)
{
    decree_assert(q->by_owner.count == 0);
    list_init(&q->lanes);
}

void call_queue_deinit(struct call_queue *q)
{
    bool is_empty = call_queue_is_empty(q);

    decree_assert(is_empty);
    hmap_deinit(&q->by_owner);
}

static struct lane *lane_of(struct call_queue *q, const void *owner)
{
    uint64_t hash = hmap_hash_u64((uintptr_t)owner);
    struct lane *l;

    decree_assert(list_empty(&q->lanes) == (q->by_owner.count == 0));
    for (struct hmap_node *n = hmap_first(&q->by_owner, hash); n != NULL; n = hmap_next_same(n)) {
        l = container_of(n, struct lane, node);
        if (l->owner == owner) {
            return l;
        }
    }
    l = xcalloc(1, sizeof(*l));
    l->owner = owner;
    list_init(&l->calls);
    list_add_tail(&q->lanes, &l->link);
    hmap_insert(&q->by_owner, &l->node, hash);
    return l;
}

void call_queue_add(struct store *s, struct call_queue *q, struct store_call *c)
{
    decree_assert(c->state_ != &queued);
    call_move(s, c, &queued, &lane_of(q, c->owner)->calls);
}

bool call_queue_is_empty(struct call_queue *q)
{
    list_for_each_safe (it, &q->lanes) {
        struct lane *l = list_entry(it, struct lane, link);

        if (!list_empty(&l->calls)) {
            return false;
        }
        list_del(&l->link);
        hmap_remove(&q->by_owner, &l->node);
        free(l);
    }
    decree_assert(q->by_owner.count == 0);
    return true;
}

struct store_call *call_queue_next(struct call_queue *q)
{
    bool is_empty = call_queue_is_empty(q);
    struct lane *l;

    decree_assert(!is_empty);
    l = list_entry(q->lanes.next, struct lane, link);
    list_del(&l->link);
    list_add_tail(&q->lanes, &l->link);
    return call_first(&l->calls);
}
