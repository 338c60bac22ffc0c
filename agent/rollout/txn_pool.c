/* The pool collects txns for a moment, nests them in a request, and hands out the parts of the
 * reply. A single request is under way at a time. Reads travel apart, so they stay out of the log.
 *
 * The store rejects a request as a whole, also for a single missing permission. Its txns then go
 * again, each alone. */
#include "txn_pool.h"

#include "list.h"

enum {
    COLLECT_MS = 10,
    TXNS_MAX = 24, /* of a request: with 13 searches each, they stay below TXN_SEARCHES_MAX */
};

struct pooled_txn {
    struct list link;
    json_t *body; /* owned */
    bool writes, goes_alone;
    v3_reply_cb on_reply; /* NULL: cancelled */
    void *data;
};

struct txn_pool {
    struct v3_client *client;
    struct list waiting, sent; /* owned */
    size_t n_sent;
    struct v3_request *request;
    uv_timer_t timer;
};

static void send_next(uv_timer_t *timer);

static void send_later(struct txn_pool *p)
{
    if (p->request == NULL && !list_empty(&p->waiting) && !uv_is_active((uv_handle_t *)&p->timer)) {
        (void)uv_timer_start(&p->timer, send_next, COLLECT_MS, 0);
    }
}

static void move_to(struct list *list, struct pooled_txn *t)
{
    list_del(&t->link);
    list_add_tail(list, &t->link);
}

static void txn_free(struct pooled_txn *t)
{
    list_del(&t->link);
    json_decref(t->body);
    free(t);
}

static void hand_out(const struct pooled_txn *t, const struct v3_reply *whole, size_t position)
{
    const json_t *response = json_array_get(json_object_get(whole->body, "responses"), position);
    struct v3_reply part = *whole;

    part.body = json_object_get(response, "response_txn");
    (void)json_object_set(part.body, "header", json_object_get(whole->body, "header"));
    if (t->on_reply != NULL) {
        t->on_reply(t->data, &part);
    }
}

static void take_reply(void *data, const struct v3_reply *reply)
{
    struct txn_pool *p = data;
    size_t position = 0;

    p->request = NULL;
    list_for_each_safe (it, &p->sent) {
        struct pooled_txn *t = list_entry(it, struct pooled_txn, link);

        if (reply->outcome == V3_REFUSED && p->n_sent > 1) {
            t->goes_alone = true;
            move_to(&p->waiting, t);
        } else {
            hand_out(t, reply, position++);
            txn_free(t);
        }
    }
    p->n_sent = 0;
    send_later(p);
}

static void collect(struct txn_pool *p, bool writes, json_t *operations)
{
    list_for_each_safe (it, &p->waiting) {
        struct pooled_txn *t = list_entry(it, struct pooled_txn, link);

        if (t->writes != writes) {
            continue;
        }
        if (t->goes_alone && p->n_sent > 0) {
            return;
        }
        move_to(&p->sent, t);
        (void)json_array_append_new(operations, json_pack("{s:O}", "request_txn", t->body));
        if (++p->n_sent == TXNS_MAX || t->goes_alone) {
            return;
        }
    }
}

static void send_next(uv_timer_t *timer)
{
    struct txn_pool *p = timer->data;
    json_t *operations = json_array();
    enum v3_kind kind = V3_READ;

    collect(p, false, operations);
    if (p->n_sent == 0) {
        kind = V3_FENCED;
        collect(p, true, operations);
    }
    p->request = v3_post(
        p->client, kind, "/kv/txn", json_pack("{s:o}", "success", operations), take_reply, p);
}

struct pooled_txn *txn_pool_post(
    struct txn_pool *p, json_t *body_consume, bool writes, v3_reply_cb on_reply, void *data)
{
    struct pooled_txn *t = xmalloc(sizeof(*t));

    *t = (struct pooled_txn){
        .body = body_consume, .writes = writes, .on_reply = on_reply, .data = data};
    list_add_tail(&p->waiting, &t->link);
    send_later(p);
    return t;
}

struct pooled_txn *txn_pool_cancel(struct pooled_txn *t)
{
    if (t != NULL) {
        t->on_reply = NULL;
    }
    return NULL;
}

struct txn_pool *txn_pool_new(uv_loop_t *loop, struct v3_client *client)
{
    struct txn_pool *p = xcalloc(1, sizeof(*p));

    p->client = client;
    list_init(&p->waiting);
    list_init(&p->sent);
    (void)uv_timer_init(loop, &p->timer);
    p->timer.data = p;
    return p;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

static void free_all(struct list *txns)
{
    list_for_each_safe (it, txns) {
        txn_free(list_entry(it, struct pooled_txn, link));
    }
}

struct txn_pool *txn_pool_free(struct txn_pool *p)
{
    (void)v3_cancel(p->request);
    free_all(&p->waiting);
    free_all(&p->sent);
    uv_close((uv_handle_t *)&p->timer, on_closed);
    return NULL;
}
