/* A watch is a pair of a watcher and a path, with a bit for each kind. Events find it in the list
 * of its path. Requests find it in a table of pairs, since thousands of clients may watch one path.
 */
#include "zk_watch.h"

enum { STATE_CONNECTED = 3 };

struct watched_path {
    struct hmap_node by_path;
    struct list watches;
    size_t len;
    uint8_t text[];
};

struct watch {
    struct hmap_node by_pair;
    struct list of_path, of_watcher;
    struct watched_path *path;
    struct zk_watcher *watcher;
    unsigned kinds;
};

static struct watched_path *find_path(const struct zk_watches *all, struct bytes path)
{
    for (struct hmap_node *it = hmap_first(&all->paths, bytes_hash(path)); it != NULL;
        it = hmap_next_same(it)) {
        struct watched_path *p = container_of(it, struct watched_path, by_path);

        if (bytes_eq(bytes_make(p->text, p->len), path)) {
            return p;
        }
    }
    return NULL;
}

static uint64_t pair_hash(const struct zk_watcher *by, const struct watched_path *p)
{
    const void *pair[] = {by, p};

    return bytes_hash(bytes_make(pair, sizeof(pair)));
}

static struct watch *find_watch(
    const struct zk_watches *all, const struct zk_watcher *by, const struct watched_path *p)
{
    for (struct hmap_node *it = hmap_first(&all->watches, pair_hash(by, p)); it != NULL;
        it = hmap_next_same(it)) {
        struct watch *w = container_of(it, struct watch, by_pair);

        if (w->watcher == by && w->path == p) {
            return w;
        }
    }
    return NULL;
}

static size_t cost_of(const struct watched_path *p)
{
    return sizeof(struct watch) + sizeof(*p) + p->len;
}

void zk_watch_add(struct zk_watches *all, struct zk_watcher *by, struct bytes path, unsigned kind)
{
    struct watched_path *p = find_path(all, path);
    struct watch *w;

    if (p == NULL) {
        if (!zk_path_is_valid(path)) {
            return; /* it could never fire */
        }
        p = xmalloc(sizeof(*p) + path.len);
        p->len = path.len;
        memcpy(p->text, path.data, path.len);
        list_init(&p->watches);
        hmap_insert(&all->paths, &p->by_path, bytes_hash(path));
    }
    w = find_watch(all, by, p);
    if (w == NULL) {
        w = xmalloc(sizeof(*w));
        *w = (struct watch){.path = p, .watcher = by};
        list_add_tail(&p->watches, &w->of_path);
        list_add_tail(&by->watches, &w->of_watcher);
        hmap_insert(&all->watches, &w->by_pair, pair_hash(by, p));
        by->bytes += cost_of(p);
    }
    w->kinds |= kind;
}

static void end_kinds(struct zk_watches *all, struct watch *w, unsigned kinds)
{
    w->kinds &= ~kinds;
    if (w->kinds == 0) {
        w->watcher->bytes -= cost_of(w->path);
        list_del(&w->of_path);
        list_del(&w->of_watcher);
        hmap_remove(&all->watches, &w->by_pair);
        hmap_shrink(&all->watches);
        free(w);
    }
}

static void free_if_unused(struct zk_watches *all, struct watched_path *p)
{
    if (list_empty(&p->watches)) {
        hmap_remove(&all->paths, &p->by_path);
        hmap_shrink(&all->paths);
        free(p);
    }
}

bool zk_watch_has(
    const struct zk_watches *all, const struct zk_watcher *by, struct bytes path, unsigned kinds)
{
    const struct watch *w = find_watch(all, by, find_path(all, path));

    return w != NULL && (w->kinds & kinds) != 0;
}

void zk_watch_remove(
    struct zk_watches *all, const struct zk_watcher *by, struct bytes path, unsigned kinds)
{
    struct watched_path *p = find_path(all, path);
    struct watch *w = p != NULL ? find_watch(all, by, p) : NULL;

    if (w != NULL) {
        end_kinds(all, w, kinds);
        free_if_unused(all, p);
    }
}

void zk_watch_remove_all(struct zk_watches *all, struct zk_watcher *by)
{
    list_for_each_safe (it, &by->watches) {
        struct watch *w = list_entry(it, struct watch, of_watcher);
        struct watched_path *p = w->path;

        end_kinds(all, w, w->kinds);
        free_if_unused(all, p);
    }
}

static void fire_at(
    struct zk_watches *all, struct bytes at, unsigned kinds, const struct zk_notice *notice)
{
    struct watched_path *p = find_path(all, at);

    if (p == NULL) {
        return;
    }
    list_for_each_safe (it, &p->watches) {
        struct watch *w = list_entry(it, struct watch, of_path);

        if ((w->kinds & kinds) != 0 && w->watcher->last_event != all->events) {
            w->watcher->last_event = all->events;
            all->notify(w->watcher, notice);
        }
        end_kinds(all, w, kinds & (ZK_WATCH_DATA | ZK_WATCH_CHILD));
    }
    free_if_unused(all, p);
}

void zk_watches_fire(void *watches, const struct zk_notice *notice)
{
    static const unsigned kinds[] = {
        [ZK_CREATED] = ZK_WATCH_DATA | ZK_WATCH_RECURSIVE,
        [ZK_DELETED] = ZK_WATCH_DATA | ZK_WATCH_CHILD | ZK_WATCH_RECURSIVE,
        [ZK_DATA_CHANGED] = ZK_WATCH_DATA | ZK_WATCH_RECURSIVE,
        [ZK_CHILDREN_CHANGED] = ZK_WATCH_CHILD,
    };
    struct zk_watches *all = watches;

    all->events++;
    fire_at(all, notice->path, kinds[notice->event] | ZK_WATCH_PERSISTENT, notice);
    for (struct bytes above = notice->path;
        above.len > 1 && notice->event != ZK_CHILDREN_CHANGED;) {
        above = zk_path_parent(above);
        fire_at(all, above, ZK_WATCH_RECURSIVE, notice);
    }
}

void zk_watches_deinit(struct zk_watches *all)
{
    decree_assert(all->paths.count == 0 && all->watches.count == 0);
    hmap_deinit(&all->paths);
    hmap_deinit(&all->watches);
}

void zk_event_put(struct strbuf *out, enum zk_event event, struct bytes path)
{
    size_t gap = zk_put_gap(out);

    zk_put_int(out, -1);  /* no xid */
    zk_put_long(out, -1); /* no zxid */
    zk_put_int(out, ZK_OK);
    zk_put_int(out, (int32_t)event);
    zk_put_int(out, STATE_CONNECTED);
    zk_put_bytes(out, path);
    zk_end_packet(out, gap);
}
