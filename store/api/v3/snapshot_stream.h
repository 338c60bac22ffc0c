/* The method Maintenance.Snapshot: sends a backup file in blobs, as fast as the client reads, then
 * its SHA-256. At most WATCH_OUTPUT_HIGH and a blob wait in memory. The stream ends if the client
 * reads nothing for SNAPSHOT_STALL_MS, or needs more than SNAPSHOT_LAST_MS in all. */
#ifndef DECREE_STORE_API_SNAPSHOT_STREAM_H
#define DECREE_STORE_API_SNAPSHOT_STREAM_H

#include "exchange.h"

/* Sets rpc.snapshot, or ends the call with an error. */
void snapshot_stream_start(struct exchange *ex);
/* s may be NULL. Returns NULL. */
struct snapshot_stream *snapshot_stream_free(struct snapshot_stream *s);
/* The client has read: sends the next blobs. */
void snapshot_stream_drained(struct snapshot_stream *s);

#endif
