/* Within a gateway, a queue orders the writes at a path. Between gateways the first txn wins, and a
 * gateway beside the leader could win each time. So a write that keeps losing asks all gateways for
 * a pause, which holds for all writes that are not starving themselves. */
#include "zk_turns.h"

#include "clock.h"

enum {
    RACES_LOST_MAX = 8,
    PAUSE_MS = 100, /* longer than a round trip of the starving gateway */
};

static struct zk_turn_queue *queue_of(struct zk_turns *all, struct bytes path)
{
    return &all->queues[bytes_hash(path) % ZK_TURN_QUEUES];
}

void zk_turns_init(struct zk_turns *all)
{
    for (size_t i = 0; i < ZK_TURN_QUEUES; i++) {
        list_init(&all->queues[i].waiting);
    }
}

void zk_turns_pause(struct zk_turns *all, struct bytes path)
{
    struct zk_turn_queue *q = queue_of(all, path);
    bool is_own = !list_empty(&q->waiting) &&
        zk_turn_is_starving(list_entry(q->waiting.next, struct zk_turn, link));

    if (!is_own) {
        q->paused_until_ms = clock_boot_ms() + PAUSE_MS;
    }
}

bool zk_turn_is_starving(const struct zk_turn *turn)
{
    return turn->races_lost >= RACES_LOST_MAX;
}

bool zk_turn_take(struct zk_turns *all, struct zk_turn *turn, struct bytes path)
{
    if (turn->queue == NULL) {
        turn->queue = queue_of(all, path);
        list_add_tail(&turn->queue->waiting, &turn->link);
    }
    return turn->queue->waiting.next == &turn->link &&
        (zk_turn_is_starving(turn) || clock_boot_ms() >= turn->queue->paused_until_ms);
}

void zk_turn_end(struct zk_turn *turn)
{
    struct zk_turn_queue *q = TAKE_PTR(turn->queue);

    if (q != NULL) {
        turn->races_lost = 0;
        list_del(&turn->link);
        if (!list_empty(&q->waiting)) {
            zk_conn_wake(list_entry(q->waiting.next, struct zk_turn, link)->conn);
        }
    }
}
