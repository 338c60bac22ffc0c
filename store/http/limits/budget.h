/* What clients make the API server hold, and which client loses when it is too much.
 *
 * A budget is a limit for the sum of all connections. Each connection belongs to an owner: an
 * address, or a user of this host. There is no limit for one connection: while a budget is not
 * short, each may take what it needs. When it is short, the owner that holds most loses, and of its
 * connections the one that holds most. So a client that holds little is always served, and no
 * client can shut out the others. For waiting bytes, a stuck client may lose first (room.c).
 *
 * The reserve: clients on unix sockets, such as the host's agent, lose only if they hold
 * BUDGET_HOST_WEIGHT times as much as any other owner. */
#ifndef DECREE_STORE_HTTP_BUDGET_H
#define DECREE_STORE_HTTP_BUDGET_H

#include <stdbool.h>
#include <sys/socket.h>

#include "macros.h"

enum budget {
    BUDGET_CONNECTIONS, /* their number: 1 for each connection */
    BUDGET_WAITING,     /* memory of requests, replies and events which wait for their clients */
    BUDGET_STREAMS,   /* memory of requests under way, of streams, and of watches with their keys */
    BUDGET_SNAPSHOTS, /* number of open snapshots */
    BUDGET_PASSWORDS, /* number of passwords to hash */
    BUDGETS
};

enum { BUDGET_HOST_WEIGHT = 8 };

struct budget_owner {
    unsigned char address[16]; /* an IPv6 network, an IPv4 address, or a user */
    bool is_host;              /* on a unix socket */
};

/* The owner of a connection from this address. Of IPv6 only the network counts, since a client may
 * use all addresses of its /64. */
struct budget_owner budget_owner_of(const struct sockaddr_storage *address);

struct budgets;

/* limits[BUDGET_CONNECTIONS] is also the limit of budget_join, which may exceed it by one. */
struct budgets *budgets_new(const size_t limits[BUDGETS]);
/* All connections must have left. Returns NULL. */
struct budgets *budgets_free(struct budgets *b);

/* A new connection, which budget_loser returns as `conn`. Returns its id for the other functions.
 */
unsigned budget_join(struct budgets *b, const struct budget_owner *owner, void *conn);
/* The id of a connection that has left. It may be used like other ids, and never holds anything. */
#define BUDGET_NOBODY (~0u)
/* Gives back all that the connection holds. */
void budget_leave(struct budgets *b, unsigned id);
const struct budget_owner *budget_owner(const struct budgets *b, unsigned id);

/* Something that the connection holds changes its size. */
void budget_resize(struct budgets *b, unsigned id, enum budget kind, size_t from, size_t to);

/* What a connection holds, its owner, and all together. */
size_t budget_held(const struct budgets *b, unsigned id, enum budget kind);
size_t budget_held_by_owner(const struct budgets *b, unsigned id, enum budget kind);
size_t budget_total(const struct budgets *b, enum budget kind);
/* The connection that has to lose before `wanted` more fits into the budget. Of equal connections
 * of an owner it is the last that took something. NULL if there is room, or nobody holds anything.
 */
void *budget_loser(struct budgets *b, enum budget kind, size_t wanted);

#endif
