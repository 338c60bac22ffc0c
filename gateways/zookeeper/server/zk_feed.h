/* Keeps the tree equal to the store, revision by revision. */
#ifndef DECREE_ZK_FEED_H
#define DECREE_ZK_FEED_H

#include "zk_watch.h"

enum { ZK_PULSE_MS = 1000 }; /* between two proofs that the tree is current */

struct zk_feed;

struct zk_feed_handler {
    void (*on_marker)(void *data, const struct zk_kv *kv); /* each change below ZK_MARKERS */
    void (*on_advanced)(void *data);                       /* the tree has a newer revision */
    void (*on_gap)(void *data); /* events are lost: the tree is emptied and loaded again */
    void *data;
};

/* Begins with the first tick. Borrows client, tree and watches. */
struct zk_feed *zk_feed_new(uv_loop_t *loop, struct v3_client *client, struct zk_tree *tree,
    struct zk_watches *watches, const struct zk_feed_handler *handler);
/* The loop must run once more. */
void zk_feed_free(struct zk_feed *f);
/* Call it several times a second. */
void zk_feed_tick(struct zk_feed *f);
/* Makes the tree reach a revision of the store, also if that revision has changed other keys. */
void zk_feed_want(struct zk_feed *f, int64_t revision);
/* The tree has all writes from before this time of clock_boot_ms. */
uint64_t zk_feed_current_ms(const struct zk_feed *f);
/* Why the tree may be old, or NULL. */
const char *zk_feed_trouble(const struct zk_feed *f);
/* The body of a "/kv/range" whose reply has the newest revision. Only a majority answers it. */
json_t *zk_feed_probe(void);

#endif
