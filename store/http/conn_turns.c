/* In a single long queue, each client would give up before the second step of its handshake, and
 * come back: much work and no progress. So two of three reads go to handshakes that have
 * begun. The third read alternates between the newest connection, which still has all its patience,
 * and the oldest, so nobody starves. */
#include "conn_turns.h"

#include "api_limits.h"

void conn_turns_init(struct conn_turns *t)
{
    *t = (struct conn_turns){0};
    list_init(&t->steps.fresh);
    list_init(&t->steps.begun);
    list_init(&t->handshakes.fresh);
    list_init(&t->handshakes.begun);
    list_init(&t->cheap);
}

static bool has_time(const struct conn_turns *t)
{
    return t->steps_ns < STEPS_TURN_US * UINT64_C(1000);
}

static bool is_empty(const struct conn_queue *q)
{
    return list_empty(&q->fresh) && list_empty(&q->begun);
}

static bool admit(struct conn_queue *q, bool is_free, struct list *link, bool has_begun)
{
    decree_assert(list_empty(link));
    if (is_free && is_empty(q)) {
        return true;
    }
    list_add_tail(has_begun ? &q->begun : &q->fresh, link);
    return false;
}

bool conn_turns_admit(struct conn_turns *t, struct list *link, bool has_begun)
{
    return admit(&t->steps, has_time(t), link, has_begun);
}

bool conn_turns_admit_handshake(struct conn_turns *t, struct list *link, bool has_begun)
{
    return admit(&t->handshakes, has_time(t) && !t->is_shaking, link, has_begun);
}

void conn_turns_end_shaking(struct conn_turns *t, uint64_t step_ns,
    bool (*has_same_address)(struct list *link, const void *data), const void *data)
{
    struct list *const lines[] = {&t->handshakes.fresh, &t->handshakes.begun};

    t->is_shaking = false;
    t->shaken_ns += step_ns;
    if (t->shaken_ns < HANDSHAKES_TURN_MS * UINT64_C(1000000)) {
        return;
    }
    t->shaken_ns = 0;
    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        list_send_to_back(lines[i], has_same_address, data);
    }
}

static bool is_costly(uint64_t read_ns)
{
    return read_ns > COSTLY_READ_US * UINT64_C(1000);
}

/* The cost of a read is known only afterwards. So beyond READS_TURN_US all reads wait, but
 * connections with cheap reads have a queue of their own, with time of its own. */
bool conn_turns_let_read(struct conn_turns *t, struct list *link, uint64_t last_read_ns)
{
    decree_assert(list_empty(link));
    if (t->reads_ns < READS_TURN_US * UINT64_C(1000) &&
        (!is_costly(last_read_ns) || t->costly_ns < COSTLY_READS_TURN_US * UINT64_C(1000))) {
        return true;
    }
    list_add_tail(is_costly(last_read_ns) ? &t->steps.begun : &t->cheap, link);
    return false;
}

void conn_turns_count_read(struct conn_turns *t, uint64_t read_ns, bool is_new)
{
    t->steps_ns += is_new ? read_ns : 0;
    t->reads_ns += is_new ? 0 : read_ns;
    t->costly_ns += !is_new && is_costly(read_ns) ? read_ns : 0;
}

static bool has_handshake(const struct conn_turns *t)
{
    return !t->is_shaking && !is_empty(&t->handshakes);
}

struct list *conn_turns_next(struct conn_turns *t)
{
    struct conn_queue *q = has_handshake(t) ? &t->handshakes : &t->steps;
    struct list *link;

    if (!has_time(t) || is_empty(q)) {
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

struct list *conn_turns_next_cheap(struct conn_turns *t)
{
    struct list *link = t->cheap.next;

    if (list_empty(&t->cheap) || t->cheap_ns >= CHEAP_QUEUE_TURN_US * UINT64_C(1000)) {
        return NULL;
    }
    list_del(link);
    return link;
}

bool conn_turns_end_iteration(struct conn_turns *t)
{
    t->steps_ns = t->cheap_ns = t->reads_ns = t->costly_ns = 0;
    return !is_empty(&t->steps) || has_handshake(t) || !list_empty(&t->cheap);
}
