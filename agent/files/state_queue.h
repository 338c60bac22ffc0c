/* Writes into the state directory for the loop thread, which must not wait for a disk. A worker
 * thread does the writes in their order, and logs a failure. Without state_queue_open, as in a
 * preview, nothing is written. */
#ifndef DECREE_AGENT_STATE_QUEUE_H
#define DECREE_AGENT_STATE_QUEUE_H

#include <uv.h>

#include "buf.h"
#include "state_dir.h"

/* Sets dir->queue. */
void state_queue_open(struct state_dir *dir, uv_loop_t *loop);
/* After the end of the loop. */
void state_queue_close(struct state_dir *dir);

/* The file SUBDIRECTORY/NAME gets these contents, or goes if they are empty. A crash may lose it.
 */
void state_queue_write(
    const struct state_dir *dir, const char *subdirectory, const char *name, struct bytes contents);
/* Appends the contents of such a file, as it is after all queued writes. False if there is none. */
bool state_queue_read(
    const struct state_dir *dir, const char *subdirectory, const char *name, struct strbuf *out);
/* As state_queue_write for a file at the top, but atomic and synced. */
void state_queue_replace(const struct state_dir *dir, const char *name, struct bytes contents);
/* Queues any other work, which returns 0 or -errno. */
void state_queue_call(const struct state_dir *dir,
    int (*work)(const struct state_dir *dir, const char *name), const char *name);

/* On a worker thread: returns when all earlier writes are done. */
void state_queue_flush(const struct state_dir *dir);

#endif
