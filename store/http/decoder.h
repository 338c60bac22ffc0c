/* Decodes large requests beside the loop, in libuv's thread pool. jansson and protobuf-c cannot
 * pause, and need milliseconds for thousands of fields or a megabyte. Certificates are signed in
 * the same way (trust_calls.c).
 *
 * One request is decoded at a time. Later requests of its connection do not begin meanwhile
 * (intake.h). So connections take turns, and requests keep their order. */
#ifndef DECREE_STORE_HTTP_DECODER_H
#define DECREE_STORE_HTTP_DECODER_H

#include <uv.h>

#include "arena.h"
#include "buf.h"
#include "list.h"

struct exchange;

/* The exchange may end while the thread runs, so a job owns everything that the thread uses. */
struct decode_job {
    struct strbuf body; /* freed after `run` */
    struct arena arena; /* for the results */
    void *task;         /* the caller's arguments and results, in the arena */

    /* ---- set by the decoder ---- */
    void (*run)(struct decode_job *job);
    void (*done)(struct exchange *ex, void *task);
    struct exchange *ex; /* NULL: it has ended */
    struct arena *heir;
    struct list link; /* in decoder.waiting */
    uv_work_t work;
};

struct decoder {
    struct list waiting;
    struct decode_job *running; /* owned, or NULL */
};

/* Takes ex->in, which counts as memory of the exchange until the job ends. The task has so many
 * zero bytes. heir: an arena of the exchange, which takes over the job's arena before `done`. */
struct decode_job *decoder_new_job(struct exchange *ex, struct arena *heir, size_t task_bytes);
/* Sets the state PHASE_DECODING. Later calls `run` in another thread, and then `done` in the loop.
 */
void decoder_start(struct decode_job *job_consume, void (*run)(struct decode_job *job),
    void (*done)(struct exchange *ex, void *task));
/* If the exchange has a job, `done` is never called. */
void decoder_cancel(struct exchange *ex);

#endif
