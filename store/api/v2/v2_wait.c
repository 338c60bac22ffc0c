/* Waits. An event of v2 is made of the changes of a revision: a key and its markers. They lie far
 * apart, so a watcher for them sees nearly all changes. Therefore all waits share one watcher, the
 * feed, which encodes an event once and finds its groups of waits by their paths. The event then
 * joins a queue, and a job serves the waits from this queue.
 *
 *     behind: reads history with a watcher of its own --has reached the feed--> fed
 *        ^------ the client of a stream does not read, or the feed has too much to do ------'
 *
 * The file is long because the feed and a wait's own watcher share all steps from changes to waits.
 */
#include "clock.h"
#include "hmap.h"
#include "v2_impl.h"

enum {
    /* Events times waits that the queue may owe. Each may cost a copy of a kilobyte. */
    OFFERS_MAX = 32 * 1024,
    QUEUE_BYTES_MAX = 1024 * 1024, /* beyond it the feed pauses */
    HEAD_CHANGES = 3,              /* an event needs at most a cause, a marker and a key */
};

/* What the first changes of a revision say about the further changes. */
struct meaning {
    enum { MEANS_FILES, MEANS_DIR_GONE, MEANS_NOTHING } kind;
    enum v2_action cause;
    struct v2_event dir_gone;
};

/* A revision that comes in parts. */
struct split {
    struct arena arena; /* copies for `head`, and later for `meaning` */
    struct watch_event head[HEAD_CHANGES];
    size_t n_head;
    bool has_meaning;
    struct meaning meaning;
};

struct v2_waits {
    struct v2 *v2;
    struct watcher feed;
    struct split *split; /* of the feed; owned */
    int64_t fed;         /* the feed brings all later revisions */
    int64_t dir_gone;    /* the last revision that has deleted the marker of a directory */
    struct hmap groups;  /* owns them */
    struct list ring;    /* the same groups */
    uint32_t n_groups[2][V2_PATH_BYTES_MAX + 1]; /* by `recursive` and length; saves lookups */
    struct list queue;                           /* struct task, owned */
    size_t queue_bytes;
    size_t offers; /* since the queue was empty */
    struct job serving;
};

/* All waits with the same path and the same `recursive`. */
struct group {
    struct hmap_node node;
    struct list link;     /* in the ring */
    struct list fed, due; /* its fed waits; the first task has yet to serve those in `due` */
    size_t refs;          /* waits, also those behind; and tasks */
    int64_t dir_gone;     /* the last revision that has deleted a directory above it */
    bool is_recursive;
    struct bytes path; /* in `text` */
    uint8_t text[];
};

struct v2_wait {
    struct v2_request *r; /* its owner */
    struct group *group;
    struct bytes path;   /* in the group */
    int64_t from;        /* the first revision that it wants */
    int64_t sent;        /* the revision of its last event */
    struct list link;    /* fed: in its group */
    struct watcher own;  /* behind */
    struct split *split; /* of `own`; owned */
};

/* An event in the queue. Without an event, the feed has missed revisions. */
struct task {
    struct list link;
    struct v2_event event; /* of its bytes, only node.path is valid */
    struct segq json;      /* empty: no event */
    bool is_large;         /* its revision may exceed OFFERS_MAX */
    struct group **groups; /* owned, with a reference each. No event: the ring counts instead */
    size_t n_groups, cap_groups;
    struct group *serving; /* holds a reference */
    int64_t missed_from, missed_to;
    uint8_t text[];
};

/* Changes on their way to waits. */
struct delivery {
    struct v2_waits *all;
    struct v2_request *only; /* NULL: for all fed waits */
    struct v2_event event;
    struct task *task; /* of the event; NULL until a group may want it */
    bool is_large;
};

static const struct watch_ops own_ops, feed_ops;

static struct store *store_of(const struct v2_waits *all)
{
    return all->v2->env->store;
}

static struct group *group_find(
    const struct v2_waits *all, struct bytes path, struct v2_path_hash *h, bool is_recursive)
{
    if (path.len > V2_PATH_BYTES_MAX || all->n_groups[is_recursive][path.len] == 0) {
        return NULL;
    }
    for (struct hmap_node *n = hmap_first(&all->groups, v2_hash_path(h, path) + is_recursive);
         n != NULL; n = hmap_next_same(n)) {
        struct group *g = container_of(n, struct group, node);

        if (g->is_recursive == is_recursive && bytes_eq(g->path, path)) {
            return g;
        }
    }
    return NULL;
}

static struct group *group_ref(struct v2_waits *all, struct bytes path, bool is_recursive)
{
    struct v2_path_hash h = {0};
    struct group *g = group_find(all, path, &h, is_recursive);

    if (g == NULL) {
        g = xcalloc(1, sizeof(*g) + path.len);
        list_init(&g->fed);
        list_init(&g->due);
        list_add_tail(&all->ring, &g->link);
        all->n_groups[is_recursive][path.len]++;
        g->is_recursive = is_recursive;
        g->path = bytes_make(memcpy(g->text, path.data, path.len), path.len);
        hmap_insert(&all->groups, &g->node, v2_hash_path(&h, path) + is_recursive);
    }
    g->refs++;
    return g;
}

static void group_unref(struct v2_waits *all, struct group *g)
{
    if (--g->refs == 0) {
        hmap_remove(&all->groups, &g->node);
        list_del(&g->link);
        all->n_groups[g->is_recursive][g->path.len]--;
        free(g);
    }
}

static struct split *split_free(struct split *s)
{
    if (s != NULL) {
        arena_deinit(&s->arena);
        free(s);
    }
    return NULL;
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
static void send_event(struct v2_wait *w, const struct segq *json, int64_t revision)
{
    struct v2_request *r = w->r;

    if (json->bytes > CONN_BYTES_HIGH && !r->form.stream) {
        (void)exchange_take_oversized(r->ex);
    }
    w->sent = revision;
    segq_share_all(&r->ex->out, json);
    if (r->form.stream) {
        exchange_wake(r->ex);
    } else {
        v2_reply(r, 200, (struct bytes){0});
    }
}

/* May free the wait. A wait can fall behind only before its first event of a revision. The later
 * events need not wait for a merge of rights: they are older than the change. */
static void offer(const struct v2_waits *all, const struct task *t, struct v2_wait *w)
{
    int err = v2_wait_check(w); /* the rights may have changed in this turn */
    int64_t revision = t->event.node.modified;
    bool is_wanted = wants(w, &t->event);
    bool is_busy = t->is_large || all->offers > OFFERS_MAX + 2 * all->v2->n_waits;
    bool ends = is_wanted && !w->r->form.stream; /* then it costs nothing more */
    bool cannot_take = !ends && (is_busy || (is_wanted && !has_room(w)));

    if (err < 0 && err != AUTH_LATER) {
        v2_fail(w->r, err);
    } else if (revision >= w->from && revision > w->sent && (cannot_take || err == AUTH_LATER)) {
        fall_behind(w, revision);
    } else if (is_wanted && (err == 0 || revision == w->sent)) {
        send_event(w, &t->json, revision);
    }
}

static size_t task_bytes(const struct task *t)
{
    return sizeof(*t) + t->event.node.path.len + t->json.bytes;
}

/* Serves a wait of the first task, or goes on to the next group or task. */
static void serve(struct v2_waits *all)
{
    struct task *t = list_entry(all->queue.next, struct task, link);
    struct group *g = t->serving;

    if (g != NULL && !list_empty(&g->due)) {
        struct v2_wait *w = list_entry(g->due.next, struct v2_wait, link);

        list_del(&w->link);
        list_add_tail(&g->fed, &w->link);
        all->offers++;
        if (t->json.bytes != 0) {
            offer(all, t, w);
        } else if (w->from <= t->missed_to) {
            fall_behind(w, MAX(t->missed_from, w->sent + 1));
        }
        return;
    }
    if (g != NULL) {
        group_unref(all, g);
    }
    t->n_groups = MIN(t->n_groups, t->json.bytes != 0 ? SIZE_MAX : all->groups.count);
    if (t->n_groups == 0) {
        all->queue_bytes -= task_bytes(t);
        list_del(&t->link);
        segq_deinit(&t->json);
        free(t->groups);
        free(t);
        return;
    }
    t->n_groups--;
    if (t->json.bytes != 0) {
        g = t->groups[t->n_groups];
        all->queue_bytes -= sizeof(struct group *);
    } else {
        g = list_entry(all->ring.next, struct group, link);
        g->refs++;
        list_del(&g->link);
        list_add_tail(&all->ring, &g->link);
    }
    t->serving = g;
    list_splice_tail(&g->due, &g->fed);
}

static bool serve_step(struct job *job)
{
    struct v2_waits *all = container_of(job, struct v2_waits, serving);

    serve(all);
    if (!list_empty(&all->queue)) {
        return true;
    }
    all->offers = 0;
    if (all->feed.state == WATCHER_FULL) {
        store_watch_resume(store_of(all), &all->feed);
    }
    return false;
}

static void enqueue(struct v2_waits *all, struct task *t_consume)
{
    list_add_tail(&all->queue, &t_consume->link);
    all->queue_bytes += task_bytes(t_consume);
    job_start(&all->v2->env->http.jobs, &all->serving);
}

/* Adds the group, which may be NULL, to the task of the event. */
static void add_group(struct delivery *d, struct group *g)
{
    struct bytes path = d->event.node.path;
    struct task *t = d->task;

    if (g == NULL || (list_empty(&g->fed) && list_empty(&g->due))) {
        return;
    }
    if (t == NULL) {
        d->task = t = xmalloc(sizeof(*t) + path.len);
        *t = (struct task){.event = d->event, .is_large = d->is_large};
        v2_json_event(&t->json, &d->event, clock_wall_ms());
        t->event.node.path.data = memcpy(t->text, path.data, path.len);
        enqueue(d->all, t);
    }
    t->groups = xgrow(t->groups, t->n_groups, &t->cap_groups, sizeof(struct group *));
    t->groups[t->n_groups++] = g;
    g->refs++;
    d->all->queue_bytes += sizeof(struct group *);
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

static void add_content(struct delivery *d, struct group *g)
{
    if (g != NULL && g->dir_gone != d->event.node.modified) {
        g->dir_gone = d->event.node.modified;
        add_group(d, g);
    }
}

/* As in etcd, the end of a directory wakes the waits of all nodes that it contained. */
static void offer_contents(struct delivery *d, struct watch_event *const *changes, size_t n)
{
    struct bytes last = {0};

    for (size_t i = 0; i < n && d->only == NULL && d->all->v2->n_waits > 0; i++) {
        struct bytes path = path_of(changes[i]->kv.key), p = bytes_make(path.data, 0);
        struct v2_path_hash h = {0};

        /* No wait has a longer or a deeper path. */
        path.len = MIN(path.len, (size_t)V2_PATH_BYTES_MAX + 1);
        for (size_t depth = 0; depth < V2_DEPTH_MAX && p.len < path.len; depth++) {
            p = v2_next_parent(path, p);
            if (is_below(p, d->event.node.path) && !is_below(last, p)) {
                add_content(d, group_find(d->all, p, &h, false));
                add_content(d, group_find(d->all, p, &h, true));
            }
        }
        last = path;
    }
}

static void deliver(struct delivery *d, int64_t revision)
{
    struct bytes path = d->event.node.path;

    d->task = NULL;
    d->event.node.modified = revision;
    d->all->v2->succeeded[V2_EXPIRE] += d->only == NULL && d->event.action == V2_EXPIRE;
    if (d->all->v2->n_waits == 0 || !v2_is_path(path)) {
        return;
    }
    if (d->only == NULL) {
        struct v2_path_hash h = {0};

        for (struct bytes p = bytes_make(path.data, 0); p.len < path.len;
             p = v2_next_parent(path, p)) {
            add_group(d, group_find(d->all, p, &h, true));
        }
        add_group(d, group_find(d->all, path, &h, false));
        add_group(d, group_find(d->all, path, &h, true));
    } else if (d->only->wait != NULL && wants(d->only->wait, &d->event)) {
        struct segq json = {0};

        v2_json_event(&json, &d->event, clock_wall_ms());
        send_event(d->only->wait, &json, revision);
        segq_deinit(&json);
    }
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

/* Tells the event of a directory, if the revision has one. The first change of a write to a
 * directory is its marker, or V2_CAUSE (v2_write.c). */
static struct meaning tell_head(struct delivery *d, struct watch_event *const *changes, size_t n)
{
    const struct watch_event *first = changes[0];
    bool has_cause = !first->is_delete && bytes_eq(first->kv.key, BYTES_LITERAL(V2_CAUSE));
    bool puts_dir =
        !first->is_delete && bytes_starts_with(first->kv.key, BYTES_LITERAL(V2_DIRS "/"));
    struct v2_marker m = has_cause || puts_dir ? v2_marker_decode(first->kv.value)
                                               : (struct v2_marker){.action = V2_DELETE};

    d->is_large = false; /* a single event */
    if (puts_dir) {
        struct bytes path = path_of(first->kv.key);
        const struct watch_event *file = find(changes, n, BYTES_LITERAL(V2_FILES "/"));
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
        return (struct meaning){.kind = MEANS_NOTHING};
    }
    if (m.path.len != 0) {
        const struct kv *dir = before(find(changes, n, BYTES_LITERAL(V2_DIRS "/")));
        bool is_own = dir != NULL && dir->key.len == strlen(V2_DIRS "/") + m.path.len;

        d->event = deletion(m.action, V2_DIR, m.path, v2_dir(m.path, is_own ? dir : NULL));
        deliver(d, first->kv.mod_revision);
        return (struct meaning){.kind = MEANS_DIR_GONE, .dir_gone = d->event};
    }
    return (struct meaning){.kind = MEANS_FILES, .cause = m.action};
}

/* has_more: the changes are not the complete revision. */
static void tell_changes(struct delivery *d, const struct meaning *m,
    struct watch_event *const *changes, size_t n, bool has_more)
{
    if (m->kind == MEANS_DIR_GONE) {
        d->event = m->dir_gone;
        offer_contents(d, changes, n);
    } else if (m->kind == MEANS_FILES) {
        const struct watch_event *marker = find(changes, n, BYTES_LITERAL(V2_FILES "/"));
        size_t files = 0;

        for (size_t i = 0; i < n; i++) {
            files += changes[i]->kv.key.data[0] == '/';
        }
        d->is_large = has_more || (files > 1 && (files - 1) * d->all->v2->n_waits > OFFERS_MAX);
        for (size_t i = 0; i < n; i++) {
            if (changes[i]->kv.key.data[0] == '/') {
                tell_file(d, changes[i], marker, m->cause);
            }
        }
    }
}

static void tell_revisions(struct delivery *d, struct watch_event *const *changes, size_t n)
{
    for (size_t from = 0, to = 1; to <= n; to++) {
        if (to == n || changes[to]->kv.mod_revision != changes[from]->kv.mod_revision) {
            struct meaning m = tell_head(d, changes + from, to - from);

            tell_changes(d, &m, changes + from, to - from, false);
            from = to;
        }
    }
}

static void copy_kv(struct arena *arena, struct kv *kv)
{
    kv->key = arena_copy(arena, kv->key);
    kv->value = arena_copy(arena, kv->value);
    kv->shared = NULL;
}

/* Keeps the first changes of a revision until it has HEAD_CHANGES of them, or all. */
static void tell_part(
    struct delivery *d, struct split *s, struct watch_event *const *changes, size_t n, bool is_last)
{
    struct arena copies;
    struct watch_event **all;

    if (s->has_meaning) {
        tell_changes(d, &s->meaning, changes, n, true);
        return;
    }
    if (!is_last && s->n_head + n < HEAD_CHANGES) {
        for (size_t i = 0; i < n; i++) {
            struct watch_event *e = &s->head[s->n_head++];

            *e = *changes[i];
            copy_kv(&s->arena, &e->kv);
            copy_kv(&s->arena, &e->prev);
        }
        return;
    }
    copies = s->arena;
    s->arena = (struct arena){0};
    all = arena_alloc(&copies, (s->n_head + n) * sizeof(struct watch_event *));
    for (size_t i = 0; i < s->n_head + n; i++) {
        all[i] = i < s->n_head ? &s->head[i] : changes[i - s->n_head];
    }
    s->meaning = tell_head(d, all, s->n_head + n);
    s->has_meaning = true;
    s->meaning.dir_gone.node.path = s->meaning.dir_gone.prev.path =
        arena_copy(&s->arena, s->meaning.dir_gone.node.path);
    tell_changes(d, &s->meaning, all, s->n_head + n, !is_last);
    arena_deinit(&copies);
}

/* Tells the changes of a call of `events` or `part`. Returns the state for the next call. */
static struct split *tell(struct delivery *d, struct split *s_consume,
    struct watch_event *const *changes, size_t n, bool is_part)
{
    struct split *s = s_consume == NULL && is_part ? xcalloc(1, sizeof(*s)) : s_consume;

    if (s == NULL) {
        tell_revisions(d, changes, n);
    } else {
        tell_part(d, s, changes, n, !is_part);
    }
    return is_part ? s : split_free(s);
}

/* ---- the watcher of a wait ---- */

static void fail_compacted(struct v2_request *r, int64_t from)
{
    _cleanup_strbuf_ struct strbuf cause = {0};

    r->index = store_header(api_store(r->ex)).revision;
    strbuf_printf(&cause, "the requested history has been cleared [%" PRId64 "/%" PRId64 "]",
        store_compacted_revision(api_store(r->ex)), from);
    v2_error(r, V2_INDEX_CLEARED, strbuf_bytes(&cause));
}

/* False: the wait has ended. */
static bool tell_own(
    struct v2_request *r, struct watch_event *const *changes, size_t n, bool is_part)
{
    struct split *s = tell(&(struct delivery){.all = r->v2->waits, .only = r},
        TAKE_PTR(r->wait->split), changes, n, is_part);

    if (r->wait == NULL) {
        split_free(s);
        return false;
    }
    r->wait->split = s;
    r->ex->memory.service = s != NULL ? sizeof(*s) + s->arena.used : 0;
    exchange_count(r->ex);
    return true;
}

static bool on_own_part(struct watcher *own, struct watch_event *const *changes, size_t n)
{
    struct v2_request *r = container_of(own, struct v2_wait, own)->r;

    return tell_own(r, changes, n, true) && has_room(r->wait);
}

static bool on_own_events(
    struct watcher *own, struct watch_event *const *changes, size_t n, int64_t revision)
{
    struct v2_request *r = container_of(own, struct v2_wait, own)->r;
    struct v2_waits *all = r->v2->waits;

    if (tell_own(r, changes, n, false) && revision >= all->fed) {
        r->wait->from = revision + 1;
        store_watch_remove(store_of(all), own);
        list_add_tail(&r->wait->group->fed, &r->wait->link);
    }
    return true;
}

/* The later parts of a revision need no check: it is older than any change since this call. */
static bool on_own_ready(struct watcher *own)
{
    struct v2_wait *w = container_of(own, struct v2_wait, own);

    if (v2_wait_check(w) < 0) {
        exchange_recheck(w->r->ex);
        return false;
    }
    return has_room(w);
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
    .part = on_own_part,
    .end = on_own_end,
    .ready = on_own_ready,
    .takes = on_own_takes,
    .needs = on_own_needs};

void v2_wait_drained(struct v2_wait *w)
{
    if (w->own.state == WATCHER_FULL) {
        store_watch_resume(api_store(w->r->ex), &w->own);
    }
}

static bool may_wait(const struct v2_request *r)
{
    return ((r->form.recursive ? r->on_tree : r->on_key) & AUTH_READ) != 0;
}

int v2_wait_check(struct v2_wait *w)
{
    struct v2_request *r = w->r;
    const struct auth *a = store_auth(api_store(r->ex));
    unsigned on_key = r->on_key;
    int err = DECREE_EPERMISSION_DENIED;

    if (!auth_is_enabled(a) || r->by.auth_revision == auth_revision(a)) {
        return 0;
    }
    if (v2_identify(r) == 0) {
        if (!v2_find_rights(r, w->path)) {
            err = AUTH_LATER;
        } else if (may_wait(r) && (on_key & ~r->on_key & AUTH_READ) == 0) {
            return 0;
        }
    }
    /* The next call must come to the same answer. */
    r->on_key = on_key;
    r->by.auth_revision = 0;
    return err;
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
        store_watch_remove(api_store(w->r->ex), &w->own);
        list_del(&w->link);
        group_unref(w->r->v2->waits, w->group);
        w->r->v2->n_waits--;
        split_free(w->split);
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
static void drop_leases(struct v2_waits *all, struct watch_event *const *changes, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct watch_event *e = changes[i];

        if (e->is_delete && bytes_starts_with(e->kv.key, BYTES_LITERAL(V2_DIRS "/"))) {
            all->dir_gone = e->kv.mod_revision;
        } else if (e->is_delete && e->kv.mod_revision == all->dir_gone && e->prev.lease != 0 &&
            bytes_starts_with(e->kv.key, BYTES_LITERAL(V2_FILES "/")) &&
            v2_lease_lasts(v2_marker_decode(e->prev.value).end_ms, clock_wall_ms())) {
            v2_expiry_drop_lease(all->v2->expiry, e->prev.lease);
        }
    }
}

static bool tell_fed(
    struct v2_waits *all, struct watch_event *const *changes, size_t n, bool is_part)
{
    bool has_queue_room = all->queue_bytes < QUEUE_BYTES_MAX; /* a large event alone is no burden */
    bool matters = all->v2->n_waits > 0 || is_part || all->split != NULL;

    for (size_t i = 0; i < n && !matters; i++) {
        matters = changes[i]->is_delete; /* the statistics count expiries */
    }
    if (matters) {
        drop_leases(all, changes, n);
        all->split = tell(&(struct delivery){.all = all}, all->split, changes, n, is_part);
    }
    return has_queue_room;
}

static bool on_feed_part(struct watcher *feed, struct watch_event *const *changes, size_t n)
{
    struct v2_waits *all = container_of(feed, struct v2_waits, feed);

    all->fed = changes[0]->kv.mod_revision; /* a new wait has missed this part */
    return tell_fed(all, changes, n, true);
}

static bool on_feed_events(
    struct watcher *feed, struct watch_event *const *changes, size_t n, int64_t revision)
{
    struct v2_waits *all = container_of(feed, struct v2_waits, feed);

    all->fed = revision;
    return tell_fed(all, changes, n, false);
}

/* A snapshot of the leader or a compaction has overtaken the feed. Each wait finds out if it has
 * missed any. */
static void on_feed_end(struct watcher *feed, enum watch_end why _unused_)
{
    struct v2_waits *all = container_of(feed, struct v2_waits, feed);
    struct task *t = xmalloc(sizeof(*t));

    *t = (struct task){.n_groups = SIZE_MAX, .missed_from = all->fed + (all->split == NULL)};
    all->split = split_free(all->split);
    start_feed(all);
    t->missed_to = all->fed;
    enqueue(all, t);
}

static const struct watch_ops feed_ops = {
    .events = on_feed_events, .part = on_feed_part, .end = on_feed_end};

struct v2_waits *v2_waits_new(struct v2 *v2)
{
    struct v2_waits *all = xcalloc(1, sizeof(*all));

    all->v2 = v2;
    list_init(&all->ring);
    list_init(&all->queue);
    job_init(&all->serving, serve_step);
    start_feed(all);
    return all;
}

struct v2_waits *v2_waits_free(struct v2_waits *all)
{
    decree_assert(all->v2->n_waits == 0);
    store_watch_remove(store_of(all), &all->feed);
    while (!list_empty(&all->queue)) {
        serve(all);
    }
    split_free(all->split);
    job_cancel(&all->serving);
    hmap_deinit(&all->groups);
    free(all);
    return NULL;
}
