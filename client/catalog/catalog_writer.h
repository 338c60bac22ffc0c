/* Keeps some keys of the catalog as their owner wants them, through any failure of the store. Keys
 * may lie on the writer's lease, and then vanish CATALOG_ALIVE_TTL_S after the writer. */
#ifndef DECREE_CLIENT_CATALOG_WRITER_H
#define DECREE_CLIENT_CATALOG_WRITER_H

#include "v3.h"

struct catalog_writer;

/* The store has answered about a key, or has failed; key is NULL if no single key is the reason.
 * The writer tries again by itself. */
typedef void (*catalog_writer_cb)(void *data, const char *key, const struct v3_reply *reply);

struct catalog_writer *catalog_writer_new(
    uv_loop_t *loop, struct v3_client *client, catalog_writer_cb on_reply, void *data);
/* Leaves the keys in the store. The loop must run once more. NULL is accepted; returns NULL. */
struct catalog_writer *catalog_writer_free(struct catalog_writer *w);

/* From now on nothing is written while this key has another value. Keeps the
 * pointers. `trouble` is the text for that state; replies then count as V3_UNREACHABLE. */
struct catalog_guard {
    const char *key, *value, *trouble;
};
void catalog_writer_guard(struct catalog_writer *w, struct catalog_guard guard);

/* A paused writer sends nothing. Afterwards it puts all keys again. */
void catalog_writer_pause(struct catalog_writer *w, bool is_paused);

/* Keys are written in the order of their changes. */
void catalog_writer_put(
    struct catalog_writer *w, const char *key, const char *value, bool is_leased);
/* A leased instance leaves its farewell behind (catalog.h). */
void catalog_writer_delete(struct catalog_writer *w, const char *key);
/* The writer no longer cares for the key, and leaves it as it is. */
void catalog_writer_forget(struct catalog_writer *w, const char *key);
/* Is the key wanted, or on its way out? */
bool catalog_writer_has(const struct catalog_writer *w, const char *key);
/* Do changes wait for an answer of the store? */
bool catalog_writer_is_busy(const struct catalog_writer *w);
/* Why the store lacks a change, or NULL. */
const char *catalog_writer_trouble(const struct catalog_writer *w);
/* Has the last request failed, or has none succeeded yet? A refused key does not count. */
bool catalog_writer_is_cut_off(const struct catalog_writer *w);
/* Deletes all keys. Runs the loop meanwhile, for a few seconds at most. */
void catalog_writer_leave(struct catalog_writer *w);

#endif
