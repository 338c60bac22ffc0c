/* The watches of all connections. */
#ifndef DECREE_ZK_WATCH_H
#define DECREE_ZK_WATCH_H

#include "zk_tree.h"

enum { ZK_WATCH_DATA = 1, ZK_WATCH_CHILD = 2, ZK_WATCH_PERSISTENT = 4, ZK_WATCH_RECURSIVE = 8 };

/* A connection's side. Begin with list_init of `watches`. */
struct zk_watcher {
    struct list watches;
    size_t bytes; /* of memory for them */
    uint64_t last_event;
};

struct zk_watches {
    struct hmap paths, watches;
    uint64_t events;
    /* Must not change any watch. */
    void (*notify)(struct zk_watcher *watcher, const struct zk_notice *notice);
};

void zk_watch_add(struct zk_watches *all, struct zk_watcher *by, struct bytes path, unsigned kind);
/* Whether the watcher has any of these kinds at the path. */
bool zk_watch_has(
    const struct zk_watches *all, const struct zk_watcher *by, struct bytes path, unsigned kinds);
void zk_watch_remove(
    struct zk_watches *all, const struct zk_watcher *by, struct bytes path, unsigned kinds);
void zk_watch_remove_all(struct zk_watches *all, struct zk_watcher *by);
/* Notifies each matching watcher once, and ends the one-time watches. A zk_event_cb. */
void zk_watches_fire(void *watches, const struct zk_notice *notice);
/* No watch may be left. */
void zk_watches_deinit(struct zk_watches *all);

void zk_event_put(struct strbuf *out, enum zk_event event, struct bytes path);

#endif
