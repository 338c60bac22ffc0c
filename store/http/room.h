/* Memory for requests and replies: which reply has to wait for it, and which client loses it. */
#ifndef DECREE_STORE_HTTP_ROOM_H
#define DECREE_STORE_HTTP_ROOM_H

#include "deadline.h"

struct conn;
struct exchange;
struct http_server;

struct room {
    size_t held;                /* memory of all requests and replies, without `oversized` */
    size_t large_bytes;         /* expected size of the replies in parts that are under way */
    struct exchange *oversized; /* its reply may exceed the budget; NULL: none */
    struct list waiting;        /* conn.room.link: reads found no room for their replies */
    struct deadline wait;
    size_t held_without_room; /* no waiting reply fits beside so many bytes; SIZE_MAX: unknown */
    struct list holding;      /* conn.room.holding: they may get stuck; the oldest first */
};

void room_init(struct room *room);
/* Memory of all requests and replies. */
size_t room_held(const struct room *room);
/* How much of a kind a connection may hold before it gets nothing more. */
size_t room_conn_high(const struct http_server *server);
/* Ends requests of the largest holders of short budgets. Must not run in a callback of a
 * connection's protocol or of the store, since it may close any connection. */
void room_make(struct http_server *server);
/* Lets the next connection with postponed reads go on, if its reply fits. */
void room_resume(struct http_server *server);

/* ---- for services ---- */

/* True if a reply of this size to c fits beside all other replies. Small replies always fit. */
bool room_fits(const struct conn *c, size_t bytes);
/* The same, but a single reply without room may exceed the budget. So reading clients get large
 * replies in turn, also while stuck clients fill the budget. */
bool room_take(struct exchange *ex, size_t bytes);
/* The reply to a read found no room: sets PHASE_POSTPONED, and calls service.resume later. The
 * store must have ended or cancelled the call. */
void room_postpone(struct exchange *ex, size_t bytes, bool conn_is_full);

#endif
