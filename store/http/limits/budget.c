/* Tables with a column for each budget. A search reads a column from its beginning to its end: some
 * microseconds for 10,000 connections, and only while a budget is short. */
#include "budget.h"

#include <string.h>

#include <netinet/in.h>

#include "alloc.h"

struct table {
    size_t *held[BUDGETS]; /* owned; an element for each id */
    unsigned n;            /* ids in use are below */
};

struct budgets {
    size_t limits[BUDGETS], totals[BUDGETS];
    unsigned last[BUDGETS]; /* the connection that took last */
    unsigned ids_max, hand; /* the search for an owner starts at `hand`: equal owners take turns */
    struct table conns, owners;
    void **conn;             /* owned; by id of the connection */
    unsigned *owner;         /* owned; its owner's id */
    struct budget_owner *of; /* owned; by id of the owner */
};

struct budget_owner budget_owner_of(const struct sockaddr_storage *address)
{
    struct sockaddr_in6 v6;
    struct sockaddr_in v4;
    struct budget_owner owner = {0};

    memcpy(&v4, address, sizeof(v4));
    memcpy(&v6, address, sizeof(v6));
    if (address->ss_family != AF_INET6) {
        memcpy(owner.address + 12, &v4.sin_addr, 4);
    } else if (IN6_IS_ADDR_V4MAPPED(&v6.sin6_addr)) {
        memcpy(owner.address + 12, v6.sin6_addr.s6_addr + 12, 4);
    } else {
        memcpy(owner.address, &v6.sin6_addr, 8);
    }
    return owner;
}

static void table_init(struct table *t, unsigned ids_max)
{
    for (int kind = 0; kind < BUDGETS; kind++) {
        t->held[kind] = xcalloc(ids_max, sizeof(**t->held));
    }
}

static void table_deinit(struct table *t)
{
    for (int kind = 0; kind < BUDGETS; kind++) {
        free(t->held[kind]);
    }
}

struct budgets *budgets_new(const size_t limits[BUDGETS])
{
    struct budgets *b = xcalloc(1, sizeof(*b));

    memcpy(b->limits, limits, sizeof(b->limits));
    b->ids_max = (unsigned)limits[BUDGET_CONNECTIONS] + 1;
    table_init(&b->conns, b->ids_max);
    table_init(&b->owners, b->ids_max);
    b->conn = xcalloc(b->ids_max, sizeof(*b->conn));
    b->owner = xcalloc(b->ids_max, sizeof(*b->owner));
    b->of = xcalloc(b->ids_max, sizeof(*b->of));
    return b;
}

struct budgets *budgets_free(struct budgets *b)
{
    for (int kind = 0; kind < BUDGETS; kind++) {
        decree_assert(b->totals[kind] == 0);
    }
    table_deinit(&b->conns);
    table_deinit(&b->owners);
    free(b->conn);
    free(b->owner);
    free(b->of);
    free(b);
    return NULL;
}

/* The lowest free id, so that tables stay short. Only a free id has no connection. */
static unsigned take_id(struct table *t)
{
    unsigned id = 0;

    while (id < t->n && t->held[BUDGET_CONNECTIONS][id] != 0) {
        id++;
    }
    t->n = MAX(t->n, id + 1);
    return id;
}

static unsigned owner_id(struct budgets *b, const struct budget_owner *owner)
{
    unsigned id;

    for (id = 0; id < b->owners.n; id++) {
        if (b->owners.held[BUDGET_CONNECTIONS][id] != 0 && b->of[id].is_host == owner->is_host &&
            memcmp(b->of[id].address, owner->address, sizeof(owner->address)) == 0) {
            return id;
        }
    }
    id = take_id(&b->owners);
    b->of[id] = *owner;
    return id;
}

unsigned budget_join(struct budgets *b, const struct budget_owner *owner, void *conn)
{
    unsigned id = take_id(&b->conns);

    decree_assert(conn != NULL && id < b->ids_max);
    b->conn[id] = conn;
    b->owner[id] = owner_id(b, owner);
    budget_resize(b, id, BUDGET_CONNECTIONS, 0, 1);
    return id;
}

void budget_leave(struct budgets *b, unsigned id)
{
    for (enum budget kind = 0; kind < BUDGETS; kind++) {
        budget_resize(b, id, kind, b->conns.held[kind][id], 0);
    }
}

const struct budget_owner *budget_owner(const struct budgets *b, unsigned id)
{
    static const struct budget_owner nobody;

    return id != BUDGET_NOBODY ? &b->of[b->owner[id]] : &nobody;
}

void budget_resize(struct budgets *b, unsigned id, enum budget kind, size_t from, size_t to)
{
    if (id == BUDGET_NOBODY) {
        return;
    }
    decree_assert(id < b->conns.n && b->conns.held[kind][id] >= from);
    b->conns.held[kind][id] += to - from;
    b->owners.held[kind][b->owner[id]] += to - from;
    b->totals[kind] += to - from;
    b->last[kind] = to > from ? id : b->last[kind];
}

size_t budget_held(const struct budgets *b, unsigned id, enum budget kind)
{
    return id != BUDGET_NOBODY ? b->conns.held[kind][id] : 0;
}

size_t budget_held_by_owner(const struct budgets *b, unsigned id, enum budget kind)
{
    return id != BUDGET_NOBODY ? b->owners.held[kind][b->owner[id]] : 0;
}

size_t budget_total(const struct budgets *b, enum budget kind)
{
    return b->totals[kind];
}

static unsigned largest_owner(struct budgets *b, enum budget kind)
{
    unsigned found = 0, id = b->hand;
    size_t most = 0;

    for (unsigned i = 0; i < b->owners.n; i++, id++) {
        size_t held;

        id = id < b->owners.n ? id : 0;
        held = b->owners.held[kind][id] * (b->of[id].is_host ? 1 : BUDGET_HOST_WEIGHT);

        if (held > most) {
            most = held;
            found = id;
        }
    }
    b->hand = found + 1;
    return found;
}

void *budget_loser(struct budgets *b, enum budget kind, size_t wanted)
{
    const size_t *held = b->conns.held[kind];
    unsigned found = b->last[kind], owner;

    if (b->totals[kind] == 0 || b->totals[kind] + wanted <= b->limits[kind]) {
        return NULL;
    }
    owner = largest_owner(b, kind);
    for (unsigned id = 0; id < b->conns.n; id++) {
        if (b->owner[id] == owner && (held[id] > held[found] || b->owner[found] != owner)) {
            found = id;
        }
    }
    decree_assert(held[found] > 0);
    return b->conn[found];
}
