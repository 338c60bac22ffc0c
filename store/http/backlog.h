/* Watches that want large values from history while memory is short.
 *
 * A megabyte takes the loop some milliseconds. If the client's address already holds unread output,
 * the budget would soon drop that megabyte, and the client's next watch would ask for it again. So
 * such a watch waits until its address has read, or until the budget has room. Meanwhile a single
 * watch goes on in each ROOM_WAIT_MS, the oldest and the newest in turn. Other addresses never
 * wait. A stream waits only once: it asks for more only after its client has read. */
#ifndef DECREE_STORE_HTTP_BACKLOG_H
#define DECREE_STORE_HTTP_BACKLOG_H

#include "exchange.h"

struct backlog {
    struct list waiting; /* struct exchange.backlog_link, the oldest first */
    struct deadline look;
    uint64_t passed_ms; /* uv_now, when a watch last went on without room */
    bool prefers_newest;
};

void backlog_init(struct backlog *b);
/* Whether a watch of the exchange may get so many bytes of history now. If not, its service gets a
 * call of `drained` later. */
bool backlog_admits(struct exchange *ex, size_t bytes);

#endif
