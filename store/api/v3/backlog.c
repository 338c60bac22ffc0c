/* Room appears in many places, so a timer looks for it while watches wait. */
#include "backlog.h"

#include "api_impl.h"

enum {
    LARGE_BYTES = 2 * WATCH_OUTPUT_HIGH, /* more than a slice of ordinary history */
    LOOK_MS = 50,
};

/* The output of its own connection has other limits. */
static bool has_room(const struct conn *c)
{
    return c->api->held <= api_waiting_bytes_max(c->api) / 2 ||
        budget_held_by_owner(c->api->budgets, c->budget_id, BUDGET_WAITING) <=
        c->counted + CONN_BYTES_LOW;
}

static void on_look(struct deadline *look)
{
    struct api *api = container_of(look, struct api, backlog.look);
    struct backlog *b = &api->backlog;

    if (!list_empty(&b->waiting) && uv_now(api->loop) >= b->passed_ms + ROOM_WAIT_MS) {
        struct list *chosen = b->prefers_newest ? b->waiting.prev : b->waiting.next;

        list_entry(chosen, struct exchange, backlog_link)->has_pass = true;
        b->passed_ms = uv_now(api->loop);
        b->prefers_newest = !b->prefers_newest;
    }
    list_for_each_safe (it, &b->waiting) {
        struct exchange *ex = list_entry(it, struct exchange, backlog_link);

        if (ex->done || ex->has_pass || has_room(ex->conn)) {
            list_del(it);
            if (!ex->done) {
                ex->service->drained(ex);
            }
        }
    }
    if (!list_empty(&b->waiting)) {
        deadline_set(&api->deadlines, look, LOOK_MS);
    }
}

void backlog_init(struct backlog *b)
{
    list_init(&b->waiting);
    deadline_init(&b->look, on_look);
}

size_t backlog_weight(const struct watch_event *e, bool with_prev)
{
    return e->kv.key.len + e->kv.value.len + (with_prev ? e->prev.key.len + e->prev.value.len : 0);
}

bool backlog_admits(struct exchange *ex, size_t bytes)
{
    struct backlog *b = &ex->api->backlog;

    if (bytes < LARGE_BYTES) {
        return true;
    }
    if (ex->has_pass || has_room(ex->conn)) {
        ex->has_pass = true;
        return true;
    }
    if (list_empty(&ex->backlog_link)) {
        list_add_tail(&b->waiting, &ex->backlog_link);
    }
    if (list_empty(&b->look.link)) {
        deadline_set(&ex->api->deadlines, &b->look, LOOK_MS);
    }
    return false;
}
