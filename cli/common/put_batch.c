/* A txn stays well within a request, and a slow link carries it within the timeout. */
#include "put_batch.h"

#include "request_limits.h"

enum { BATCH_BYTES_MAX = 1024 * 1024 };

int put_batch_add(struct put_batch *b, struct bytes key, struct bytes value, struct err *reterr)
{
    const size_t bytes = key.len + value.len;

    if (b->bytes + bytes > BATCH_BYTES_MAX || json_array_size(b->puts) == TXN_OPS_MAX) {
        const int r = put_batch_flush(b, reterr);

        if (r != 0) {
            return r;
        }
    }
    b->puts = b->puts != NULL ? b->puts : json_array();
    json_array_append_new(b->puts, v3_put_operation(key, value, b->lease));
    b->bytes += bytes;
    return 0;
}

int put_batch_flush(struct put_batch *b, struct err *reterr)
{
    if (b->puts == NULL) {
        return 0;
    }
    b->bytes = 0;
    return rpc_call(
        b->rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", TAKE_PTR(b->puts)), NULL, reterr);
}

void put_batch_deinit(struct put_batch *b)
{
    json_decref(TAKE_PTR(b->puts));
}
