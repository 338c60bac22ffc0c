/* Sends the txns of several services in a single request. It serves txns without haste, such as the
 * moves to new cohorts after a version. A txn with writes travels as V3_FENCED, and may run twice.
 */
#ifndef DECREE_AGENT_TXN_POOL_H
#define DECREE_AGENT_TXN_POOL_H

#include "v3.h"

struct txn_pool;
struct pooled_txn;

/* The client must outlive the pool. */
struct txn_pool *txn_pool_new(uv_loop_t *loop, struct v3_client *client);
/* No callback follows. Returns NULL. */
struct txn_pool *txn_pool_free(struct txn_pool *p);
/* As v3_post for "/kv/txn". Txns without writes go first. */
struct pooled_txn *txn_pool_post(
    struct txn_pool *p, json_t *body_consume, bool writes, v3_reply_cb on_reply, void *data);
/* As v3_cancel; the txn may still run. */
struct pooled_txn *txn_pool_cancel(struct pooled_txn *t);

#endif
