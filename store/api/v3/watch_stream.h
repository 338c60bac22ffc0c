/* The watches of a gRPC or JSON stream.
 *
 * Events go to ex->out. If it holds more than WATCH_OUTPUT_HIGH, the stream's watchers refuse
 * further events, which costs no memory. When the client has read, they resume, and the store
 * sends the missed events from history. So a stream never holds more than the limit and one batch,
 * however slow its client is. */
#ifndef DECREE_STORE_API_WATCH_STREAM_H
#define DECREE_STORE_API_WATCH_STREAM_H

#include "exchange.h"
#include "job.h"
#include "rpc.pb-c.h"

struct watch_stream;

/* All streams of the API. */
struct watch_streams {
    struct list streams;      /* without a sweep */
    struct job_list sweeping; /* with a sweep */
    struct job_list resuming; /* watches that have room again */
    struct list
        progress_pending; /* streams: a request for progress waits for events on their way */
    struct job progress;
};

void watch_streams_init(struct watch_streams *all, struct jobs *jobs);
/* All streams must have ended. */
void watch_streams_deinit(struct watch_streams *all);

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

#endif
