/* A window of requests moves over the batch. Each request has a timeout of its own, so the replies
 * in the window must fit through a slow link together. */
#include "rpc_batch.h"

#include "rpc_state.h"

enum { WINDOW_REQUESTS = 100, WINDOW_KEYS = 4096 };

size_t rpc_batch_add(struct rpc_batch *b, const char *path, json_t *request_consume)
{
    LIST_ADD(b->items, b->n) = (struct rpc_item){.path = path, .request = request_consume};
    return b->n - 1;
}

int rpc_batch_run(struct rpc_batch *b, struct rpc *rpc, struct err *reterr)
{
    struct rpc_request *window[WINDOW_REQUESTS] = {0};
    size_t n_sent = b->n_done, n_keys = 0;
    int r = 0;

    for (; b->n_done < b->n && r == 0; b->n_done++) {
        struct rpc_item *item = &b->items[b->n_done];
        struct rpc_request **oldest = &window[b->n_done % WINDOW_REQUESTS];

        for (; n_sent < MIN(b->n, b->n_done + WINDOW_REQUESTS) && n_keys < WINDOW_KEYS; n_sent++) {
            const struct rpc_item *next = &b->items[n_sent];

            window[n_sent % WINDOW_REQUESTS] =
                rpc_start(rpc, V3_READ, next->path, json_incref(next->request));
            n_keys += next->n_keys;
        }
        if (rpc_finish(*oldest, &item->reply, &item->error) == RPC_INTERRUPTED ||
            (*oldest)->answer.is_lost) {
            r = err_copy(reterr, &item->error);
        }
        *oldest = rpc_request_free(*oldest);
        n_keys -= item->n_keys;
    }
    for (size_t i = 0; i < WINDOW_REQUESTS; i++) {
        rpc_request_free(window[i]);
    }
    return r;
}

void rpc_batch_deinit(struct rpc_batch *b)
{
    for (size_t i = 0; i < b->n; i++) {
        json_decref(b->items[i].request);
        json_decref(b->items[i].reply);
        err_clear(&b->items[i].error);
    }
    free(b->items);
}
