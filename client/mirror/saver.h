/* Knowledge of the store on disk, for the next start: a file in STATEDIR, replaced as a
 * whole. Never on the way of a change: collected for a while, written by a worker thread. */
#ifndef DECREE_AGENT_SAVER_H
#define DECREE_AGENT_SAVER_H

#include <uv.h>

#include "mirror.h"

enum {
    SAVER_COLLECT_MS = 5 * 1000, /* changes are collected before they are written together */
    SAVER_BYTES_MAX = 1 << 30,   /* for reading; a mirror is a few megabytes */
};

#define SAVER_MIRROR "mirror" /* the file for mirror_save */

struct saver;

/* Saves the bytes which encode appends. Keeps the pointer `name`. */
struct saver *saver_new(uv_loop_t *loop, int state_fd, const char *name,
    void (*encode)(void *data, struct strbuf *out), void *data);
/* There is something new. */
void saver_wake(struct saver *s);
/* The same, for news that a crash should not lose. */
void saver_hurry(struct saver *s);
/* Writes a last time, blocking. NULL is accepted; returns NULL. */
struct saver *saver_free(struct saver *s);

/* Fills m with the saved keys, as far as they fit. Logs why they cannot be used. Returns whether
 * any fit. */
bool saver_restore(int state_fd, struct mirror *m);

#endif
