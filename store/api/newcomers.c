/* In a single long queue, each client would give up before the second step of its handshake, and
 * come back: much work and no progress. So two of three reads go to handshakes that have
 * begun. The third read alternates between the newest connection, which still has all its patience,
 * and the oldest, so nobody starves. */
#include "newcomers.h"

#include "api_limits.h"

void newcomers_init(struct newcomers *n)
{
    *n = (struct newcomers){0};
    list_init(&n->fresh);
    list_init(&n->begun);
    list_init(&n->cheap);
}

static bool has_time(const struct newcomers *n)
{
    return n->turn_ns < NEWCOMERS_TURN_US * UINT64_C(1000);
}

static bool is_empty(const struct newcomers *n)
{
    return list_empty(&n->fresh) && list_empty(&n->begun);
}

bool newcomers_admit(struct newcomers *n, struct list *link, bool has_begun)
{
    decree_assert(list_empty(link));
    if (has_time(n) && is_empty(n)) {
        return true;
    }
    list_add_tail(has_begun ? &n->begun : &n->fresh, link);
    return false;
}

static bool is_costly(uint64_t read_ns)
{
    return read_ns > COSTLY_READ_US * UINT64_C(1000);
}

/* The cost of a read is known only afterwards. So beyond READS_TURN_US all reads wait, but
 * connections with cheap reads have a queue of their own, with time of its own. */
bool newcomers_let_read(struct newcomers *n, struct list *link, uint64_t last_read_ns)
{
    decree_assert(list_empty(link));
    if (n->reads_ns < READS_TURN_US * UINT64_C(1000) &&
        (!is_costly(last_read_ns) || n->costly_ns < COSTLY_READS_TURN_US * UINT64_C(1000))) {
        return true;
    }
    list_add_tail(is_costly(last_read_ns) ? &n->begun : &n->cheap, link);
    return false;
}

void newcomers_count_read(struct newcomers *n, uint64_t read_ns, bool is_new)
{
    n->turn_ns += is_new ? read_ns : 0;
    n->reads_ns += is_new ? 0 : read_ns;
    n->costly_ns += !is_new && is_costly(read_ns) ? read_ns : 0;
}

struct list *newcomers_next(struct newcomers *n)
{
    struct list *link;

    if (!has_time(n) || is_empty(n)) {
        return NULL;
    }
    n->served++;
    if (list_empty(&n->fresh) || (n->served % 3 != 0 && !list_empty(&n->begun))) {
        link = n->begun.next;
    } else {
        link = ++n->served_fresh % 2 == 0 ? n->fresh.next : n->fresh.prev;
    }
    list_del(link);
    return link;
}

struct list *newcomers_next_cheap(struct newcomers *n)
{
    struct list *link = n->cheap.next;

    if (list_empty(&n->cheap) || n->cheap_ns >= CHEAP_QUEUE_TURN_US * UINT64_C(1000)) {
        return NULL;
    }
    list_del(link);
    return link;
}

bool newcomers_end_turn(struct newcomers *n)
{
    n->turn_ns = n->cheap_ns = n->reads_ns = n->costly_ns = 0;
    return !is_empty(n) || !list_empty(&n->cheap);
}
