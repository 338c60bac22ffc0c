/* Notices changes of files in the directories of the services' files (inotify). */
#ifndef DECREE_AGENT_DRIFT_H
#define DECREE_AGENT_DRIFT_H

#include <stdbool.h>

#include <uv.h>

enum { DRIFT_COLLECT_MS = 1000 }; /* an editor writes a file in several steps */

struct drift;

struct drift_handler {
    /* A file in this directory has changed. name is NULL if the kernel does not tell it. */
    void (*on_changed)(void *data, const char *directory, const char *name);
    /* Follows on_changed after DRIFT_COLLECT_MS, and again while it returns false. */
    bool (*on_settled)(void *data);
};

struct drift *drift_new(uv_loop_t *loop, const struct drift_handler *handler, void *data);
/* Watches the directory of this file from now on. Does nothing if the directory is watched already,
 * or cannot be watched: it may not exist yet. */
void drift_watch(struct drift *d, const char *path);
/* No callbacks follow. NULL is accepted; returns NULL. */
struct drift *drift_free(struct drift *d);

#endif
