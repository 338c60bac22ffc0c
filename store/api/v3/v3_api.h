/* etcd's v3 API, over gRPC, the JSON gateway and WebSocket. */
#ifndef DECREE_STORE_API_V3_V3_API_H
#define DECREE_STORE_API_V3_V3_API_H

#include "api_env.h"
#include "grpc.h"
#include "method.h"

/* For /metrics. */
struct method_counters {
    uint64_t started, handled[GRPC_CODES], received, sent; /* calls, messages */
    struct store_histogram handling;                       /* from start to end */
};
struct v3_counters {
    struct method_counters methods[METHOD_COUNT];
    uint64_t received_bytes, sent_bytes; /* bytes of messages */
};

struct v3;

struct v3 *v3_new(struct api_env *env);
/* All requests must be gone. Returns NULL. */
struct v3 *v3_free(struct v3 *v3);
/* Keeps the header if it is metadata of a call. Tokens count for all APIs. */
void v3_take_header(struct exchange *ex, struct bytes name, struct bytes value);
/* NULL: the request is not for this API. */
struct service *v3_route(struct v3 *v3, const struct exchange *ex);
/* Users or rights have changed. A job ends the watches that are not allowed any more, which get no
 * events until then. */
void v3_check_watches(struct v3 *v3);
/* Resumes the watches in c->full_watches. */
void v3_resume_watches(struct v3 *v3, struct conn *c);
/* Do waiters for locks still have to leave their queues? */
bool v3_is_busy(const struct v3 *v3);
const struct v3_counters *v3_counters(const struct v3 *v3);

#endif
