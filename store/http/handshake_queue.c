/* In a single long queue, each client would give up before the second step of its handshake, and
 * come back: much work and no progress. So two of three reads go to handshakes that have
 * begun. The third read alternates between the newest connection, which still has all its patience,
 * and the oldest, so nobody starves. */
#include "handshake_queue.h"

#include "http_limits.h"

void handshake_queue_init(struct handshake_queue *q)
{
    *q = (struct handshake_queue){0};
    list_init(&q->fresh);
    list_init(&q->begun);
}

static bool is_empty(const struct handshake_queue *q)
{
    return list_empty(&q->fresh) && list_empty(&q->begun);
}

bool handshake_queue_admit(struct handshake_queue *q, struct list *link, bool has_begun)
{
    decree_assert(list_empty(link));
    if (!q->is_working && is_empty(q)) {
        return true;
    }
    list_add_tail(has_begun ? &q->begun : &q->fresh, link);
    return false;
}

void handshake_queue_end_step(struct handshake_queue *q, uint64_t step_ns,
    bool (*has_same_address)(struct list *link, const void *data), const void *data)
{
    q->is_working = false;
    q->worked_ns += step_ns;
    if (q->worked_ns >= HANDSHAKES_TURN_MS * UINT64_C(1000000)) {
        q->worked_ns = 0;
        list_send_to_back(&q->fresh, has_same_address, data);
        list_send_to_back(&q->begun, has_same_address, data);
    }
}

struct list *handshake_queue_next(struct handshake_queue *q)
{
    struct list *link;

    if (q->is_working || is_empty(q)) {
        return NULL;
    }
    q->served++;
    if (list_empty(&q->fresh) || (q->served % 3 != 0 && !list_empty(&q->begun))) {
        link = q->begun.next;
    } else {
        link = ++q->served_fresh % 2 == 0 ? q->fresh.next : q->fresh.prev;
    }
    list_del(link);
    return link;
}
