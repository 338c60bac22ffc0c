/* Connections count their memory in the budgets (budget.h). This file acts when a budget is short.
 */
#include "room.h"

#include "http_server.h"

size_t room_held(const struct room *room)
{
    return room->held + (room->oversized != NULL ? room->oversized->memory.out : 0);
}

size_t room_conn_high(const struct http_server *server)
{
    return server->room.held > server->config.waiting_bytes_max / 2 ? CONN_BYTES_LOW
                                                                    : CONN_BYTES_HIGH;
}

static size_t owner_holds(const struct conn *c)
{
    return budget_held_by_owner(c->server->budgets, c->budget_id, BUDGET_WAITING);
}

/* Many stuck clients may fill the budget with a little each. A client with a single large value
 * then holds most, but would soon give it back. So a stuck client loses in its place: any, if that
 * client's owner holds little too, and otherwise one of the same owner. */
static struct conn *stuck_or(struct http_server *server, struct conn *largest)
{
    const struct budget_owner *owner = budget_owner(server->budgets, largest->budget_id);

    if (conn_is_stuck(largest) || largest->room.counted > CONN_BYTES_HIGH) {
        return largest;
    }
    list_for_each (it, &server->room.holding) {
        struct conn *c = list_entry(it, struct conn, room.holding);

        if (conn_is_stuck(c) &&
            (owner_holds(largest) <= CONN_BYTES_HIGH ||
                budget_owner(server->budgets, c->budget_id) == owner)) {
            return c;
        }
    }
    return largest;
}

void room_make(struct http_server *server)
{
    struct conn *c;

    for (enum budget kind = 0; kind < BUDGETS; kind++) {
        while ((c = budget_loser(server->budgets, kind, 0)) != NULL) {
            conn_lose(kind == BUDGET_WAITING ? stuck_or(server, c) : c, kind);
        }
    }
    if (server->room.oversized != NULL &&
        server->room.oversized->memory.out > LARGE_REPLY_BYTES_MAX) {
        exchange_lose(server->room.oversized);
    }
}

/* ---- reads whose replies found no room ----
 *
 * Room goes to the owner that holds least, so nobody waits behind the many reads of a client that
 * does not take its replies. Such a client gets room in the second half of the budget only once in
 * ROOM_WAIT_MS. Otherwise the loop would spend its time on making megabytes, dropping them, and
 * making more. */

static size_t room_limit(const struct conn *c)
{
    return c->room.has_waited || owner_holds(c) <= CONN_BYTES_LOW
        ? c->server->config.waiting_bytes_max
        : c->server->config.waiting_bytes_max / 2;
}

bool room_fits(const struct conn *c, size_t bytes)
{
    return bytes <= CONN_BYTES_LOW ||
        c->server->room.held + c->server->room.large_bytes + bytes <= room_limit(c);
}

static void wait_for_room(struct conn *c, size_t bytes)
{
    struct http_server *server = c->server;

    c->room.has_waited = false;
    c->room.wanted_bytes = MAX(list_empty(&c->room.link) ? 0 : c->room.wanted_bytes, bytes);
    if (list_empty(&c->room.link)) {
        list_add_tail(&server->room.waiting, &c->room.link);
    }
    server->room.held_without_room = SIZE_MAX;
    if (list_empty(&server->room.wait.link)) {
        deadline_set(&server->deadlines, &server->room.wait, ROOM_WAIT_MS);
    }
}

static bool fits_now(const struct conn *c)
{
    return c->server->room.oversized == NULL || room_fits(c, c->room.wanted_bytes);
}

static bool fits_after_losses(const struct conn *c)
{
    return c->room.wanted_bytes <= c->server->config.waiting_bytes_max;
}

/* The next connection with a reply that fits, or NULL. */
static struct conn *next_waiting(
    const struct http_server *server, bool (*fits)(const struct conn *c))
{
    struct conn *found = NULL;

    list_for_each (it, &server->room.waiting) {
        struct conn *c = list_entry(it, struct conn, room.link);

        if (fits(c) && (found == NULL || owner_holds(c) < owner_holds(found))) {
            found = c;
        }
    }
    return found;
}

/* Clients that read would have made room by now. */
static void on_room_wait(struct deadline *room)
{
    struct http_server *server = container_of(room, struct http_server, room.wait);
    struct conn *c = next_waiting(server, fits_after_losses), *loser;

    while (c != NULL &&
        (loser = budget_loser(server->budgets, BUDGET_WAITING, c->room.wanted_bytes)) != NULL &&
        owner_holds(loser) > owner_holds(c)) {
        conn_lose(loser, BUDGET_WAITING);
    }
    if (c != NULL) {
        c->room.has_waited = true;
        server->room.held_without_room = SIZE_MAX;
    }
    if (!list_empty(&server->room.waiting)) {
        deadline_set(&server->deadlines, room, ROOM_WAIT_MS);
    }
}

void room_resume(struct http_server *server)
{
    size_t held = server->room.held + server->room.large_bytes;
    struct conn *c;

    if (server->room.oversized != NULL && held >= server->room.held_without_room) {
        server->room.held_without_room = held;
        return; /* thousands may wait: search only after memory was freed */
    }
    c = next_waiting(server, fits_now);
    server->room.held_without_room = c != NULL ? SIZE_MAX : held;
    if (c != NULL) {
        list_del(&c->room.link);
        conn_mark_dirty(c); /* conn_flush submits its reads */
    }
}

bool room_take(struct exchange *ex, size_t bytes)
{
    return room_fits(ex->conn, bytes) || exchange_take_oversized(ex);
}

void room_postpone(struct exchange *ex, size_t bytes, bool conn_is_full)
{
    struct conn *c = ex->conn;

    intake_set_phase(ex, PHASE_POSTPONED);
    list_add_tail(&c->intake.waiting, &ex->intake.link);
    c->room.postponed_bytes = MAX(c->room.postponed_bytes, bytes);
    if (conn_is_full) {
        conn_mark_dirty(c);
    } else {
        wait_for_room(c, bytes);
    }
}

void room_init(struct room *room)
{
    list_init(&room->waiting);
    list_init(&room->holding);
    deadline_init(&room->wait, on_room_wait);
}
