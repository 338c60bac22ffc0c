/* Follows the records of all hosts (fleet_keys.h). */
#ifndef DECREE_CLI_HOST_WATCH_H
#define DECREE_CLI_HOST_WATCH_H

#include "rpc.h"

/* Begin with rpc alone. The objects are owned, and have the names of hosts as their keys. */
struct host_watch {
    struct rpc *rpc;
    json_t *hosts; /* as from host_parse; NULL before the first read */
    json_t *alive;
    json_t *news; /* hosts that have come, changed or gone; the caller clears it */
    struct rpc_stream *stream;
    uint64_t heard_ms;
};

void host_watch_deinit(struct host_watch *w);
/* Reads all records, or waits for news, at most for wait_ms. Outcomes as rpc_call. After
 * V3_UNREACHABLE the caller may go on. */
int host_watch_step(struct host_watch *w, int wait_ms, struct err *reterr);
/* May this user read the records? Outcomes as rpc_call. */
int host_watch_try(struct rpc *rpc, struct err *reterr);

/* Reads the value of a pair as a record. Returns its first line with the array "services", the
 * caller's; or NULL if this is no record. */
json_t *host_parse(const json_t *kv);
/* The line of a service, or NULL. host may be NULL. */
const json_t *host_service(const json_t *host, const char *name);

/* The limit of a read. The records of a large fleet would not arrive within a single timeout. */
enum { HOST_PAGE_KEYS = 2000 };
/* Appends the further pages, up to the key `end`, to the reply of such a read. They may be newer
 * than the first page. Outcomes as rpc_call. */
int host_pages_read(
    struct rpc *rpc, json_t *first, const char *end, bool is_serializable, struct err *reterr);

#endif
