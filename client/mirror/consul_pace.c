/* How often, and on how many connections, the queries ask.
 *
 * A Consul may allow an address fewer connections than there are queries. It then closes a new
 * connection at once, or answers 429. The queries take turns within the connections that it has
 * accepted, and try twice as many from time to time. Consul counts a waiting query until its time
 * is over, even after an abort. So a query waits for long only after a short wait has worked. */
#include "consul_impl.h"
#include "log.h"

enum {
    BURST = 5,              /* requests of a query that need no pause */
    REFUSAL_MS = 1000,      /* a later failure has another cause */
    EVIDENCE_MS = 5 * 1000, /* without a recent answer, Consul may be down */
    GROW_MS = 5 * 1000,
    CALM_MS = 3 * GROW_MS,
};

uint64_t consul_pace_next(struct query *q, uint64_t now_ms)
{
    uint64_t burst_ms = (uint64_t)BURST * CONSUL_PAUSE_MS;

    q->paced_ms = MAX(q->paced_ms, now_ms) + CONSUL_PAUSE_MS;
    return MAX(q->paced_ms, burst_ms) - burst_ms;
}

/* After a failure another Consul may answer, where the index means nothing. */
uint64_t consul_pace_wait_ms(const struct query *q, uint64_t now_ms)
{
    const struct consul *c = q->c;
    bool has_room = c->n_queries <= c->room.n_max &&
        (c->room.refused_ms == 0 || now_ms - c->room.refused_ms > CALM_MS);

    if (q->index == 0 || q->failures > 0 || c->is_brief) {
        return 0;
    }
    return has_room && q->has_waited ? c->link.wait_ms
                                     : MIN(c->link.wait_ms, (uint64_t)CONSUL_TURN_MS);
}

void consul_pace_answered(struct consul *c, uint64_t now_ms)
{
    struct consul_room *room = &c->room;

    room->answered_ms = now_ms;
    if (now_ms - MAX(room->refused_ms, room->grown_ms) >= GROW_MS) {
        room->n_max = MIN(2 * room->n_max, (size_t)CONSUL_CONNECTIONS_MAX);
        room->grown_ms = now_ms;
    }
}

bool consul_pace_is_crowded(
    struct consul *c, const struct v3_http_result *r, uint64_t sent_ms, uint64_t now_ms)
{
    struct consul_room *room = &c->room;
    bool is_refusal =
        (r->status == 429 || (r->error != NULL && !r->answered)) && now_ms - sent_ms < REFUSAL_MS;
    size_t n_waiting = 0;

    if (is_refusal && c->n_running == 0) { /* not even a single connection works */
        *room = (struct consul_room){.n_max = CONSUL_CONNECTIONS_MAX};
    }
    if (!is_refusal || room->answered_ms == 0 || now_ms - room->answered_ms > EVIDENCE_MS) {
        return false;
    }
    for (size_t i = 0; i < c->n_queries; i++) {
        n_waiting += c->queries[i]->request != NULL && c->queries[i]->is_waiting;
    }
    if (room->refused_ms == 0) {
        log_warn("Consul takes no further connection, so the queries take turns, and changes come "
                 "later; raise its http_max_conns_per_client queries=%zu",
            c->n_queries);
    }
    room->refused_ms = now_ms;
    if (n_waiting > 0) { /* other requests end too soon to be counted; a txn needs a place too */
        room->n_max = MIN(room->n_max, MAX(c->n_running, (size_t)2) - 1);
    }
    return true;
}
