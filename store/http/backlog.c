/* Room appears in many places, so a timer looks for it while watches wait. */
#include "backlog.h"

#include "http_server.h"

enum {
    LARGE_BYTES = 2 * WATCH_OUTPUT_HIGH, /* more than a slice of ordinary history */
    LOOK_MS = 50,
};

/* The output of its own connection has other limits. */
static bool has_room(const struct conn *c)
{
    return c->server->room.held <= c->server->config.waiting_bytes_max / 2 ||
        budget_held_by_owner(c->server->budgets, c->budget_id, BUDGET_WAITING) <=
        c->room.counted + CONN_BYTES_LOW;
}

static void on_look(struct deadline *look)
{
    struct http_server *server = container_of(look, struct http_server, backlog.look);
    struct backlog *b = &server->backlog;

    if (!list_empty(&b->waiting) && uv_now(server->loop) >= b->passed_ms + ROOM_WAIT_MS) {
        struct list *chosen = b->prefers_newest ? b->waiting.prev : b->waiting.next;

        list_entry(chosen, struct exchange, memory.backlog_link)->memory.has_pass = true;
        b->passed_ms = uv_now(server->loop);
        b->prefers_newest = !b->prefers_newest;
    }
    list_for_each_safe (it, &b->waiting) {
        struct exchange *ex = list_entry(it, struct exchange, memory.backlog_link);

        if (ex->done || ex->memory.has_pass || has_room(ex->conn)) {
            list_del(it);
            if (!ex->done) {
                ex->service->drained(ex);
            }
        }
    }
    if (!list_empty(&b->waiting)) {
        deadline_set(&server->deadlines, look, LOOK_MS);
    }
}

void backlog_init(struct backlog *b)
{
    list_init(&b->waiting);
    deadline_init(&b->look, on_look);
}

bool backlog_admits(struct exchange *ex, size_t bytes)
{
    struct backlog *b = &ex->server->backlog;

    if (bytes < LARGE_BYTES) {
        return true;
    }
    if (ex->memory.has_pass || has_room(ex->conn)) {
        ex->memory.has_pass = true;
        return true;
    }
    if (list_empty(&ex->memory.backlog_link)) {
        list_add_tail(&b->waiting, &ex->memory.backlog_link);
    }
    if (list_empty(&b->look.link)) {
        deadline_set(&ex->server->deadlines, &b->look, LOOK_MS);
    }
    return false;
}
