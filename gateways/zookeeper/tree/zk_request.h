/* Decodes the packets of clients. All bytes in the results point into the packet. */
#ifndef DECREE_ZK_REQUEST_H
#define DECREE_ZK_REQUEST_H

#include "zk_wire.h"

enum { ZK_MULTI_OPS_MAX = 4096 }; /* no txn has room for more; zkCli sends up to 1,000 */

/* In the order of setWatches2. */
enum zk_watch_list {
    ZK_LIST_DATA,
    ZK_LIST_EXIST,
    ZK_LIST_CHILD,
    ZK_LIST_PERSISTENT,
    ZK_LIST_RECURSIVE,
    ZK_LISTS
};

struct zk_op {
    int32_t code;
    union {
        struct bytes path, scheme;
    };
    struct bytes data, acl;
    union {
        int32_t version, mode;
    };
    bool watches;
};

struct zk_request {
    int32_t xid;
    struct zk_op op;
    struct bytes multi; /* for zk_multi_next */
    int64_t zxid;       /* of setWatches, as the lists */
    struct bytes lists[ZK_LISTS];
};

struct zk_hello {
    int64_t zxid, session;
    int32_t timeout_ms;
    struct bytes password;
    bool has_read_only; /* the reply has this last byte only if the request has it */
};

bool zk_hello_decode(struct bytes packet, struct zk_hello *ret);
/* Returns ZK_OK, ZK_MALFORMED, ZK_UNIMPLEMENTED for an unknown operation, or ZK_BAD_ARGUMENTS for
 * too many operations. Sets the xid in each case. */
enum zk_error zk_request_decode(struct bytes packet, struct zk_request *ret);
/* Reads the next operation of a multi. False at the end. */
bool zk_multi_next(struct dec *d, struct zk_op *ret);
/* The head of a result in the reply to a multi, a failed result, and the end of the results. */
void zk_multi_put_head(struct strbuf *out, int32_t code);
void zk_multi_put_error(struct strbuf *out, enum zk_error error);
void zk_multi_put_end(struct strbuf *out);

bool zk_is_create(int32_t code);
/* Whether zk_plan.h carries out the operation. */
bool zk_is_write(int32_t code);

#endif
