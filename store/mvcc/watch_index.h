/* Finds the synced watchers of a key. Watchers of the same range form a group. A hash table finds
 * groups of single keys. A treap finds groups of intervals: it is ordered by their start, and each
 * node knows the greatest end below it. So a change costs its matches and a logarithm of the
 * rest. */
#ifndef DECREE_STORE_MVCC_WATCH_INDEX_H
#define DECREE_STORE_MVCC_WATCH_INDEX_H

#include "hmap.h"
#include "watch.h"

struct watch_group {
    struct key_range range;    /* points into bytes[] */
    struct hmap_node node;     /* by range */
    struct list members;       /* watcher.link */
    struct watch_queue *queue; /* NULL: no event waits for the members */
    bool is_detached;          /* the index finds it no more; it ends with its last member */
    /* Treap of intervals (Aragon, Seidel 1989): ordered by (start, end), a heap by priority. */
    struct watch_group *left, *right;
    struct watch_group *farthest; /* the group with the greatest end at or below this node */
    uint64_t priority;
    uint8_t bytes[];
};

struct watch_index {
    struct hmap groups; /* owns them, except detached groups */
    struct watch_group *root;
    size_t n_points; /* groups of one key */
    uint64_t chance; /* state of the generator of priorities; starts at 0, so equal histories get
                        equal treaps */
};

void watch_index_deinit(struct watch_index *x);
/* Sets w->group and uses w->link. */
void watch_index_add(struct watch_index *x, struct watcher *w);
void watch_index_remove(struct watch_index *x, struct watcher *w);
void watch_index_detach(struct watch_index *x, struct watch_group *g);
/* Writes up to max groups with the key in their range to ret_found, and returns their number. */
size_t watch_index_match(
    const struct watch_index *x, struct bytes key, struct watch_group **ret_found, size_t max);
/* Any watcher; NULL if there is none. */
struct watcher *watch_index_any(struct watch_index *x);

#endif
