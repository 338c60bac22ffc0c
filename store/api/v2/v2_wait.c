/* Waits. An event of v2 is made of the changes of a revision: a key and its markers. They lie far
 * apart, so a watcher for them sees nearly all changes. Therefore all waits share one watcher, the
 * feed, which encodes an event once and finds its waits by their paths.
 *
 *     behind: reads history with a watcher of its own --has reached the feed--> fed
 *        ^------ the client of a stream does not read, or the feed has too much to do ------'  */
#include "clock.h"
#include "hmap.h"
#include "v2_impl.h"

/* Events times waits in a batch of the feed. Each may cost a copy of a kilobyte. */
enum { OFFERS_MAX = 32 * 1024 };

struct v2_waits {
    struct v2 *v2;
    struct watcher feed;
    int64_t fed;        /* the feed brings all later revisions */
    struct hmap groups; /* owns them */
};

/* All waits with the same path and the same `recursive`. */
struct group {
    struct hmap_node node;
    struct list fed;
    size_t refs; /* waits, also those behind; and an offer under way */
    bool is_recursive;
    struct bytes path; /* in `text` */
    uint8_t text[];
};

struct v2_wait {
    struct v2_request *r; /* its owner */
    struct group *group;
    struct bytes path;  /* in the group */
    int64_t from;       /* the first revision that it wants */
    int64_t sent;       /* the revision of its last event */
    struct list link;   /* fed: in its group */
    struct watcher own; /* behind */
};

/* An event on its way to waits. */
struct delivery {
    struct v2_waits *all;
    struct v2_request *only; /* NULL: for all fed waits */
    struct v2_event event;
    struct buf *json; /* owned; NULL until a wait wants it */
    size_t offers;    /* so far */
    bool is_large;    /* the revision may exceed OFFERS_MAX */
};

static const struct watch_ops own_ops, feed_ops;

static struct store *store_of(const struct v2_waits *all)
{
    return all->v2->api->store;
}

static struct group *group_find(const struct v2_waits *all, struct bytes path, bool is_recursive)
{
    for (struct hmap_node *n = hmap_first(&all->groups, bytes_hash(path) + is_recursive); n != NULL;
         n = hmap_next_same(n)) {
        struct group *g = container_of(n, struct group, node);

        if (g->is_recursive == is_recursive && bytes_eq(g->path, path)) {
            return g;
        }
    }
    return NULL;
}

static struct group *group_ref(struct v2_waits *all, struct bytes path, bool is_recursive)
{
    struct group *g = group_find(all, path, is_recursive);

    if (g == NULL) {
        g = xcalloc(1, sizeof(*g) + path.len);
        list_init(&g->fed);
        g->is_recursive = is_recursive;
        g->path = bytes_make(memcpy(g->text, path.data, path.len), path.len);
        hmap_insert(&all->groups, &g->node, bytes_hash(path) + is_recursive);
    }
    g->refs++;
    return g;
}

static void group_unref(struct v2_waits *all, struct group *g)
{
    if (--g->refs == 0) {
        hmap_remove(&all->groups, &g->node);
        free(g);
    }
}

static void watch(
    struct v2_waits *all, struct watcher *w, const struct watch_ops *ops, int64_t from)
{
    *w = (struct watcher){.key = BYTES_LITERAL("/"),
        .range_end = BYTES_LITERAL(V2_MARKERS_END),
        .start_revision = from,
        .prev_kv = true,
        .ops = ops};
    store_watch_add(store_of(all), w);
}

static void fall_behind(struct v2_wait *w, int64_t from)
{
    list_del(&w->link);
    w->from = MAX(w->from, from);
    watch(w->r->v2->waits, &w->own, &own_ops, w->from);
}

/* From WATCH_OUTPUT_LOW down, v2_wait_drained runs. */
static bool has_room(const struct v2_wait *w)
{
    return w->r->ex->out.bytes <= WATCH_OUTPUT_LOW;
}

/* ---- from events to waits ---- */

static bool is_below(struct bytes path, struct bytes dir)
{
    return path.len > dir.len && path.data[dir.len] == '/' && bytes_starts_with(path, dir);
}

static bool deletes_dir(const struct v2_event *e)
{
    return e->node.kind == V2_DIR && v2_action_deletes(e->action);
}

static bool wants(const struct v2_wait *w, const struct v2_event *e)
{
    if (e->node.modified < w->from) {
        return false;
    }
    if (bytes_eq(e->node.path, w->path)) {
        return (w->r->on_key & AUTH_READ) != 0 ||
            (e->node.kind == V2_DIR && e->prev.kind != V2_FILE);
    }
    if (is_below(e->node.path, w->path)) {
        return w->r->form.recursive && !v2_is_hidden(e->node.path, w->path.len);
    }
    return deletes_dir(e) && is_below(w->path, e->node.path) && e->node.modified > w->sent;
}

/* May free the wait. */
static void offer(struct delivery *d, struct v2_wait *w)
{
    struct v2_request *r = w->r;
    int64_t revision = d->event.node.modified;
    bool is_wanted = wants(w, &d->event);

    /* A wait that ends with this event costs nothing more. */
    d->offers++;
    if (d->only == NULL && d->is_large && (r->form.stream || !is_wanted) && revision > w->sent) {
        fall_behind(w, revision);
        return;
    }
    if (!is_wanted) {
        return;
    }
    if (!v2_wait_is_allowed(w)) { /* the rights have changed in this turn */
        v2_fail(r, DECREE_EPERMISSION_DENIED);
        return;
    }
    if (d->only == NULL && revision > w->sent && !has_room(w)) {
        fall_behind(w, revision);
        return;
    }
    if (d->json == NULL) {
        _cleanup_strbuf_ struct strbuf json = {0};

        v2_json_event(&json, &d->event, clock_wall_ms());
        d->json = buf_copy(strbuf_bytes(&json));
    }
    if (d->json->len > CONN_BYTES_HIGH && !r->form.stream) {
        (void)v2_take_oversized(r);
    }
    w->sent = revision;
    segq_share(&r->ex->out, d->json, 0, d->json->len);
    if (r->form.stream) {
        exchange_wake(r->ex);
    } else {
        v2_reply(r, 200, (struct bytes){0});
    }
}

static void offer_group(struct delivery *d, struct bytes path, bool is_recursive)
{
    struct group *g = group_find(d->all, path, is_recursive);

    if (g != NULL) {
        g->refs++;
        list_for_each_safe (it, &g->fed) {
            offer(d, list_entry(it, struct v2_wait, link));
        }
        group_unref(d->all, g);
    }
}

static void offer_path(struct delivery *d, struct bytes path)
{
    offer_group(d, path, false);
    offer_group(d, path, true);
}

/* The path of a file, or of a marker's node. */
static struct bytes path_of(struct bytes key)
{
    if (bytes_starts_with(key, BYTES_LITERAL(V2_DIRS "/"))) {
        return v2_parent(bytes_skip(key, strlen(V2_DIRS)));
    }
    return bytes_starts_with(key, BYTES_LITERAL(V2_FILES "/")) ? bytes_skip(key, strlen(V2_FILES))
                                                               : key;
}

/* As in etcd, the end of a directory wakes the waits of all nodes that it contained. */
static void offer_contents(struct delivery *d, struct watch_event *const *changes, size_t n)
{
    struct bytes last = {0};

    for (size_t i = 0; i < n && d->only == NULL && d->all->v2->n_waits > 0; i++) {
        struct bytes path = path_of(changes[i]->kv.key);

        for (struct bytes p = path; is_below(p, d->event.node.path) && !is_below(last, p);
             p = v2_parent(p)) {
            offer_path(d, p);
        }
        last = path;
    }
    d->json = buf_unref(d->json);
}

static void deliver(struct delivery *d, int64_t revision)
{
    struct bytes path = d->event.node.path;

    d->event.node.modified = revision;
    d->all->v2->succeeded[V2_EXPIRE] += d->only == NULL && d->event.action == V2_EXPIRE;
    if (d->all->v2->n_waits == 0 || !v2_is_path(path)) {
        return;
    }
    if (d->only != NULL) {
        if (d->only->wait != NULL) {
            offer(d, d->only->wait);
        }
    } else {
        offer_path(d, path);
        while (path.len != 0) {
            path = v2_parent(path);
            offer_group(d, path, true);
        }
    }
    d->json = buf_unref(d->json);
}

/* ---- from changes to events ---- */

static const struct kv *before(const struct watch_event *change)
{
    return change != NULL && change->has_prev ? &change->prev : NULL;
}

static const struct watch_event *find(
    struct watch_event *const *changes, size_t n, struct bytes prefix)
{
    for (size_t i = 0; i < n; i++) {
        if (bytes_starts_with(changes[i]->kv.key, prefix)) {
            return changes[i];
        }
    }
    return NULL;
}

static struct v2_event deletion(
    enum v2_action action, enum v2_kind kind, struct bytes path, struct v2_node prev)
{
    return (struct v2_event){action, {.kind = kind, .path = path, .created = prev.created}, prev};
}

static void tell_file(struct delivery *d, const struct watch_event *key,
    const struct watch_event *marker, enum v2_action cause)
{
    struct v2_marker m = {.action = V2_SET};
    struct v2_node prev;

    if (marker != NULL && !bytes_eq(bytes_skip(marker->kv.key, strlen(V2_FILES)), key->kv.key)) {
        marker = NULL;
    }
    prev = v2_file(before(key), before(marker));
    if (key->is_delete) {
        d->event = deletion(key->is_expiry ? V2_EXPIRE : cause, V2_FILE, key->kv.key, prev);
    } else {
        m = marker != NULL ? v2_marker_decode(marker->kv.value) : m;
        d->event = (struct v2_event){
            m.action, v2_file(&key->kv, marker != NULL ? &marker->kv : NULL), prev};
    }
    if (!m.is_silent) {
        deliver(d, key->kv.mod_revision);
    }
}

/* The first change of a write to a directory is its marker, or V2_CAUSE (v2_write.c). */
static void tell_revision(struct delivery *d, struct watch_event *const *changes, size_t n)
{
    const struct watch_event *first = changes[0],
                             *file = find(changes, n, BYTES_LITERAL(V2_FILES "/"));
    bool has_cause = !first->is_delete && bytes_eq(first->kv.key, BYTES_LITERAL(V2_CAUSE));
    bool puts_dir =
        !first->is_delete && bytes_starts_with(first->kv.key, BYTES_LITERAL(V2_DIRS "/"));
    struct v2_marker m = has_cause || puts_dir ? v2_marker_decode(first->kv.value)
                                               : (struct v2_marker){.action = V2_DELETE};

    if (puts_dir) {
        struct bytes path = path_of(first->kv.key);
        const struct kv *replaced = before(find(changes, n, path));

        /* A forged marker must not show a value to the waits of other paths. */
        if (replaced != NULL && (!bytes_eq(replaced->key, path) || m.action != V2_SET)) {
            replaced = NULL;
        }
        d->event = (struct v2_event){m.action, v2_dir(path, &first->kv),
            m.action == V2_UPDATE ? v2_dir(path, before(first)) : v2_file(replaced, before(file))};
        if (!m.is_silent) {
            deliver(d, first->kv.mod_revision);
        }
    } else if (m.path.len != 0) {
        const struct kv *dir = before(find(changes, n, BYTES_LITERAL(V2_DIRS "/")));
        bool is_own = dir != NULL && dir->key.len == strlen(V2_DIRS "/") + m.path.len;

        d->event = deletion(m.action, V2_DIR, m.path, v2_dir(m.path, is_own ? dir : NULL));
        deliver(d, first->kv.mod_revision);
        offer_contents(d, changes, n);
    } else {
        for (size_t i = 0; i < n; i++) {
            if (changes[i]->kv.key.data[0] == '/') {
                tell_file(d, changes[i], file, m.action);
            }
        }
    }
}

static void tell(struct delivery *d, struct watch_event *const *changes, size_t n)
{
    for (size_t from = 0, to = 1; to <= n; to++) {
        if (to == n || changes[to]->kv.mod_revision != changes[from]->kv.mod_revision) {
            d->is_large = d->offers + (to - from - 1) * d->all->v2->n_waits > OFFERS_MAX;
            tell_revision(d, changes + from, to - from);
            from = to;
        }
    }
}

/* ---- the watcher of a wait ---- */

static void fail_compacted(struct v2_request *r, int64_t from)
{
    _cleanup_strbuf_ struct strbuf cause = {0};

    r->index = store_header(r->ex->api->store).revision;
    strbuf_printf(&cause, "the requested history has been cleared [%" PRId64 "/%" PRId64 "]",
        store_compacted_revision(r->ex->api->store), from);
    v2_error(r, V2_INDEX_CLEARED, strbuf_bytes(&cause));
}

static bool on_own_events(
    struct watcher *own, struct watch_event *const *changes, size_t n, int64_t revision)
{
    struct v2_request *r = container_of(own, struct v2_wait, own)->r;
    struct v2_waits *all = r->v2->waits;

    tell(&(struct delivery){.all = all, .only = r}, changes, n);
    if (r->wait != NULL && revision >= all->fed) {
        r->wait->from = revision + 1;
        store_watch_remove(store_of(all), own);
        list_add_tail(&r->wait->group->fed, &r->wait->link);
    }
    return true;
}

static bool on_own_ready(struct watcher *own)
{
    return has_room(container_of(own, struct v2_wait, own));
}

static bool on_own_takes(
    struct watcher *own, const struct watch_event *changes, size_t n, bool is_part)
{
    const struct v2_wait *w = container_of(own, struct v2_wait, own);
    size_t bytes = 0;

    for (size_t i = 0; i < n; i++) {
        struct bytes key = changes[i].kv.key;

        if (bytes_eq(key, w->path) || (w->r->form.recursive && is_below(key, w->path))) {
            bytes += backlog_weight(&changes[i], true);
        }
    }
    return backlog_admits(w->r->ex, is_part ? SIZE_MAX : bytes);
}

static bool on_own_needs(const struct watcher *own, struct bytes key)
{
    const struct group *g = container_of(own, const struct v2_wait, own)->group;
    struct bytes path = path_of(key);

    return bytes_eq(path, g->path) || is_below(g->path, path) ||
        (g->is_recursive && is_below(path, g->path)) || bytes_eq(key, BYTES_LITERAL(V2_CAUSE));
}

/* The status is sent already. The client asks again, and then gets V2_INDEX_CLEARED. */
static void on_own_end(struct watcher *own, enum watch_end why _unused_)
{
    v2_reply(container_of(own, struct v2_wait, own)->r, 200, (struct bytes){0});
}

static const struct watch_ops own_ops = {.events = on_own_events,
    .end = on_own_end,
    .ready = on_own_ready,
    .takes = on_own_takes,
    .needs = on_own_needs};

void v2_wait_drained(struct v2_wait *w)
{
    if (w->own.state == WATCHER_FULL) {
        store_watch_resume(w->r->ex->api->store, &w->own);
    }
}

static bool may_wait(const struct v2_request *r)
{
    return ((r->form.recursive ? r->on_tree : r->on_key) & AUTH_READ) != 0;
}

bool v2_wait_is_allowed(struct v2_wait *w)
{
    struct v2_request *r = w->r;
    const struct auth *a = store_auth(r->ex->api->store);
    unsigned on_key = r->on_key & AUTH_READ;

    if (!auth_is_enabled(a) || r->by.auth_revision == auth_revision(a)) {
        return true;
    }
    if (v2_identify(r) != 0) {
        return false;
    }
    v2_find_rights(r, w->path);
    return may_wait(r) && (r->on_key & on_key) == on_key;
}

void v2_wait_start(struct v2_request *r)
{
    struct v2_waits *all = r->v2->waits;
    struct exchange *ex = r->ex;
    int64_t from = (int64_t)MIN(r->form.wait_index, (uint64_t)INT64_MAX);
    struct v2_wait *w;

    r->index = store_header(store_of(all)).revision;
    from = from != 0 ? from : r->index + 1;
    if (!may_wait(r) || store_is_learner(store_of(all))) {
        v2_fail(r, may_wait(r) ? DECREE_ELEARNER : DECREE_EPERMISSION_DENIED);
        return;
    }
    if (from < store_compacted_revision(store_of(all))) {
        fail_compacted(r, from);
        return;
    }
    r->wait = w = xcalloc(1, sizeof(*w));
    w->r = r;
    w->from = from;
    w->group = group_ref(all, r->form.path, r->form.recursive);
    r->form.path = w->path = w->group->path;
    r->v2->n_waits++;
    list_add_tail(&w->group->fed, &w->link);
    if (from <= all->fed) {
        fall_behind(w, from);
    }
    /* A wait lives long: its memory counts as that of a stream. */
    arena_deinit(&r->arena);
    arena_deinit(&r->attempt);
    (void)v2_count(r);
    exchange_own(ex, sizeof(*w) + sizeof(*w->group) + w->path.len + ex->arena.used);
    ex->is_watch = true;
    v2_set_headers(r, 200);
    exchange_respond(ex, 200, "application/json");
}

struct v2_wait *v2_wait_free(struct v2_wait *w)
{
    if (w != NULL) {
        store_watch_remove(w->r->ex->api->store, &w->own);
        list_del(&w->link);
        group_unref(w->r->v2->waits, w->group);
        w->r->v2->n_waits--;
        free(w);
    }
    return NULL;
}

/* ---- the feed ---- */

static void start_feed(struct v2_waits *all)
{
    all->fed = store_header(store_of(all)).revision;
    watch(all, &all->feed, &feed_ops, all->fed + 1);
}

/* The files of a deleted directory leave their leases behind. Its markers go before their markers.
 */
static void drop_leases(struct v2 *v2, struct watch_event *const *changes, size_t n)
{
    int64_t dir_revision = 0;

    for (size_t i = 0; i < n; i++) {
        const struct watch_event *e = changes[i];

        if (e->is_delete && bytes_starts_with(e->kv.key, BYTES_LITERAL(V2_DIRS "/"))) {
            dir_revision = e->kv.mod_revision;
        } else if (e->is_delete && e->kv.mod_revision == dir_revision && e->prev.lease != 0 &&
            bytes_starts_with(e->kv.key, BYTES_LITERAL(V2_FILES "/")) &&
            v2_lease_lasts(v2_marker_decode(e->prev.value).end_ms, clock_wall_ms())) {
            v2_expiry_drop_lease(v2->expiry, e->prev.lease);
        }
    }
}

static bool on_feed_events(
    struct watcher *feed, struct watch_event *const *changes, size_t n, int64_t revision)
{
    struct v2_waits *all = container_of(feed, struct v2_waits, feed);
    bool matters = all->v2->n_waits > 0;

    all->fed = revision;
    for (size_t i = 0; i < n && !matters; i++) {
        matters = changes[i]->is_delete; /* the statistics count expiries */
    }
    if (matters) {
        drop_leases(all->v2, changes, n);
        tell(&(struct delivery){.all = all}, changes, n);
    }
    return true;
}

/* A snapshot of the leader or a compaction has overtaken the feed. Each wait finds out if it has
 * missed any. */
static void on_feed_end(struct watcher *feed, enum watch_end why _unused_)
{
    struct v2_waits *all = container_of(feed, struct v2_waits, feed);

    for (struct hmap_node *n = hmap_iter(&all->groups, NULL); n != NULL;
         n = hmap_iter(&all->groups, n)) {
        list_for_each_safe (it, &container_of(n, struct group, node)->fed) {
            fall_behind(list_entry(it, struct v2_wait, link), all->fed + 1);
        }
    }
    start_feed(all);
}

static const struct watch_ops feed_ops = {.events = on_feed_events, .end = on_feed_end};

struct v2_waits *v2_waits_new(struct v2 *v2)
{
    struct v2_waits *all = xcalloc(1, sizeof(*all));

    all->v2 = v2;
    start_feed(all);
    return all;
}

struct v2_waits *v2_waits_free(struct v2_waits *all)
{
    decree_assert(all->v2->n_waits == 0);
    store_watch_remove(store_of(all), &all->feed);
    hmap_deinit(&all->groups);
    free(all);
    return NULL;
}
