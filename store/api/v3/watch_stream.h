/* The watches of a gRPC or JSON stream.
 *
 * Events go to ex->out. If it holds more than WATCH_OUTPUT_HIGH, the stream's watchers refuse
 * further events, which costs no memory. When the client has read, they resume, and the store
 * sends the missed events from history. So a stream never holds more than the limit and one batch,
 * however slow its client is. */
#ifndef DECREE_STORE_API_WATCH_STREAM_H
#define DECREE_STORE_API_WATCH_STREAM_H

#include "exchange.h"
#include "rpc.pb-c.h"

struct watch_stream;

struct watch_stream *watch_stream_new(struct exchange *ex);
/* The stream sends nothing more. If it has many watchers, sweeps remove them. Returns NULL. */
struct watch_stream *watch_stream_free(struct watch_stream *s);
/* True if the stream has no watch. */
bool watch_stream_is_empty(const struct watch_stream *s);
/* Handles a request to create or cancel a watch, or for progress. Does not end the call. Borrows m.
 */
void watch_stream_request(struct watch_stream *s, const Etcdserverpb__WatchRequest *m);
/* The client has read most of ex->out: resumes the stream's watchers. */
void watch_stream_drained(struct watch_stream *s);
/* Resumes watchers which the limit of their connection has stopped, if it has room again. */
void watch_streams_drained(struct conn *c);

/* Users or rights have changed. Sweeps will end the watches that are not allowed any more, which
 * get no events until then. */
void watch_streams_check(struct api *api);
/* Do the work of a loop iteration on api->sweeping, and on api->resuming. */
void watch_streams_sweep(struct api *api);
void watch_streams_resume(struct api *api);

#endif
