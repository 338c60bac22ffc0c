/* A few txns are under way at a time, so that a long link stays busy. A member waits only 30 s for
 * the end of a request, so their bytes are limited too. */
#include "put_batch.h"

#include "request_limits.h"
#include "table.h"

enum {
    WINDOW_TXNS = 4,
    WINDOW_BYTES = 1024 * 1024,
    JSON_BYTES_MAX = 16 * 1024, /* more travels as gRPC, which needs no base64 */
};

/* Some entries of the tree, up to `end`. */
struct share {
    size_t end, bytes;
    struct rpc_request *request; /* owned */
};

struct upload {
    struct put_batch b;
    const struct tree *puts;
    struct share window[WINDOW_TXNS]; /* the oldest first */
    size_t n;
    size_t next; /* the first entry that is not sent */
    size_t sent_bytes, stored_bytes, all_bytes;
};

static size_t bytes_of(const struct tree_entry *e)
{
    return e->key.len + e->value.len;
}

static struct share next_share(const struct upload *u)
{
    struct share s = {.end = u->next};

    for (; s.end < MIN(u->puts->n, u->next + TXN_OPS_MAX); s.end++) {
        const size_t bytes = s.bytes + bytes_of(&u->puts->entries[s.end]);

        if (s.end > u->next && bytes > PUT_BATCH_BYTES) {
            break;
        }
        s.bytes = bytes;
    }
    return s;
}

static bool has_room(const struct upload *u, struct share s)
{
    if (u->n == 0) {
        return true;
    }
    return u->n < WINDOW_TXNS && u->sent_bytes - u->stored_bytes + s.bytes <= WINDOW_BYTES;
}

static void send_share(struct upload *u, struct share s)
{
    json_t *puts = json_array();

    for (; u->next < s.end; u->next++) {
        const struct tree_entry *e = &u->puts->entries[u->next];

        json_array_append_new(puts, v3_put_operation(e->key, e->value, u->b.lease));
    }
    s.request = rpc_start(u->b.rpc, V3_HARMLESS, "/kv/txn", json_pack("{s:o}", "success", puts));
    u->sent_bytes += s.bytes;
    u->window[u->n++] = s;
}

static int finish_oldest(struct upload *u, struct err *reterr)
{
    int r;

    progress_show(u->b.progress, "upload: %s of %s", text_size(u->stored_bytes).text,
        text_size(u->all_bytes).text);
    r = rpc_finish(u->window[0].request, NULL, reterr);
    rpc_request_free(u->window[0].request);
    u->stored_bytes += u->window[0].bytes;
    u->n--;
    memmove(u->window, u->window + 1, u->n * sizeof(*u->window));
    return r;
}

int put_batch_send(struct put_batch b, const struct tree *puts, struct err *reterr)
{
    struct upload u = {.b = b, .puts = puts};
    int r = 0;

    for (size_t i = 0; i < puts->n; i++) {
        u.all_bytes += bytes_of(&puts->entries[i]);
    }
    u.b.progress = u.all_bytes > PUT_BATCH_BYTES ? b.progress : NULL;
    rpc_prefer_grpc(b.rpc, u.all_bytes > JSON_BYTES_MAX);
    while (r == 0 && (u.next < puts->n || u.n > 0)) {
        const struct share s = next_share(&u);

        if (s.end > u.next && has_room(&u, s)) {
            send_share(&u, s);
        } else {
            r = finish_oldest(&u, reterr);
        }
    }
    for (size_t i = 0; i < u.n; i++) {
        rpc_request_free(u.window[i].request);
    }
    rpc_prefer_grpc(b.rpc, false);
    progress_clear(u.b.progress);
    return r;
}
