/* The states of watchers, and the calls of their consumers.
 *
 * A delivery does a slice of each of three jobs: it puts new changes into the queues of their
 * groups, it tells the members of these groups, and it lets watchers that are behind read history.
 * mvcc_watch_move takes watchers over to another keyspace after a snapshot was installed. */
#include "watch_hub.h"

#include "alloc.h"
#include "keyspace.h"

void watch_hub_init(struct watch_hub *hub)
{
    *hub = (struct watch_hub){0};
    list_init(&hub->catching_up);
    list_init(&hub->full);
    list_init(&hub->queues);
    list_init(&hub->behind);
    list_init(&hub->shared);
    decree_assert(watch_index_any(&hub->synced) == NULL);
}

void watch_hub_deinit(struct watch_hub *hub)
{
    decree_assert(hub->telling == NULL);
    watch_queues_deinit(hub);
    watch_index_deinit(&hub->synced);
    free(hub->events);
    free(hub->batch);
}

int64_t watch_hub_floor(const struct mvcc *m)
{
    const struct watcher *reader = m->hub.reader;

    decree_assert(reader == NULL || reader->state == WATCHER_CATCHING_UP);
    return MIN(watch_queues_floor(m), reader != NULL ? reader->next_revision : INT64_MAX);
}

/* ---- states ---- */

static bool is_slow(const struct watcher *w)
{
    decree_assert(w->state <= WATCHER_FULL);
    return w->state == WATCHER_CATCHING_UP || w->state == WATCHER_FULL;
}

void watcher_set_state(struct watch_hub *hub, struct watcher *w, enum watcher_state state)
{
    decree_assert(w->state != WATCHER_FULL || state != WATCHER_SYNCED); /* it catches up first */
    if (w->state == WATCHER_SYNCED) {
        watch_queue_leave(w);
        watch_index_remove(&hub->synced, w);
    } else {
        list_del(&w->link);
    }
    if (hub->reader == w) {
        hub->reader = NULL;
    }
    hub->n_slow -= is_slow(w);
    w->state = state;
    hub->n_slow += is_slow(w);
    if (w->state == WATCHER_SYNCED) {
        watch_index_add(&hub->synced, w);
    } else if (w->state == WATCHER_CATCHING_UP) {
        list_add_tail(&hub->catching_up, &w->link);
    } else if (w->state == WATCHER_FULL) {
        list_add_tail(&hub->full, &w->link);
    }
}

/* Adds a watcher, which is in no list yet. */
static void enter(struct mvcc *m, struct watcher *w, bool is_full)
{
    struct watch_hub *hub = &m->hub;
    bool is_synced = w->next_revision > m->revision && !hub->is_crowded;

    if (hub->n_watchers == hub->n_slow) {
        /* No watcher waits for earlier changes. But a write in steps may have begun. */
        hub->matched = m->working ? history_find(&m->history, m->revision + 1) : m->history.end;
        hub->is_crowded = false;
    }
    w->state = WATCHER_IDLE;
    w->keyspace = m;
    w->group = NULL;
    list_init(&w->link);
    hub->n_watchers++;
    watcher_set_state(hub, w,
        is_full         ? WATCHER_FULL
            : is_synced ? WATCHER_SYNCED
                        : WATCHER_CATCHING_UP);
    decree_assert(hub->n_slow <= hub->n_watchers);
}

void mvcc_watch_add(struct mvcc *m, struct watcher *w)
{
    decree_assert(w->key.len != 0 && w->ops->events != NULL);
    w->next_revision = w->start_revision != 0 ? w->start_revision : m->revision + 1;
    w->changes_read = 0;
    w->has_parts = false;
    enter(m, w, false);
}

void mvcc_watch_remove(struct watcher *w)
{
    struct mvcc *m = w->keyspace;

    if (w->state == WATCHER_IDLE) {
        return;
    }
    decree_assert(m->hub.n_watchers > 0);
    if (m->hub.telling == w) {
        m->hub.telling = NULL;
    }
    watcher_set_state(&m->hub, w, WATCHER_IDLE);
    m->hub.n_watchers--;
}

void mvcc_watch_resume(struct watcher *w)
{
    decree_assert(w->state != WATCHER_FULL || w->keyspace->hub.n_slow > 0);
    if (w->state == WATCHER_FULL) {
        watcher_set_state(&w->keyspace->hub, w, WATCHER_CATCHING_UP);
    }
}

void watch_hub_before_jump(struct mvcc *m, int64_t revision)
{
    const struct hmap *groups = &m->hub.synced.groups;
    _cleanup_free_ struct watcher **skipped = nullptr;
    size_t n = 0, cap = 0;

    for (struct hmap_node *g = hmap_iter(groups, nullptr); g != nullptr; g = hmap_iter(groups, g)) {
        struct list *members = &container_of(g, struct watch_group, node)->members;

        list_for_each_entry (w, members, watcher) {
            if (w->next_revision > m->revision + 1 && w->next_revision < revision) {
                skipped = xgrow(skipped, n, &cap, sizeof(*skipped));
                skipped[n++] = w;
            }
        }
    }
    for (size_t i = 0; i < n; i++) {
        watcher_set_state(&m->hub, skipped[i], WATCHER_CATCHING_UP);
    }
}

int64_t mvcc_watch_progress(const struct mvcc *m, const struct watcher *w)
{
    decree_assert(w->state != WATCHER_SYNCED || w->group != NULL);
    return w->state == WATCHER_SYNCED && w->keyspace == m && w->next_revision <= m->revision + 1
        ? watch_queue_missed(m, w) - 1
        : 0;
}

bool mvcc_watch_is_synced(const struct mvcc *m, const struct watcher *w)
{
    decree_assert(m->revision > 0);
    return mvcc_watch_progress(m, w) == m->revision;
}

uint64_t mvcc_watch_count(const struct mvcc *m)
{
    decree_assert(m->hub.n_slow <= m->hub.n_watchers);
    return m->hub.n_watchers;
}

uint64_t mvcc_watch_slow_count(const struct mvcc *m)
{
    decree_assert(m->hub.n_slow <= m->hub.n_watchers);
    return m->hub.n_slow;
}

/* ---- events ---- */

struct watch_event watch_event_make(const struct mvcc *m, const struct version *v, bool is_in_time)
{
    const struct version *prev =
        is_in_time || v->mod > m->compacted ? version_at(v->prev, v->mod - 1) : NULL;
    struct watch_event e = {.is_delete = version_is_tombstone(v),
        .is_expiry = v->action == MVCC_ACTION_EXPIRE,
        .kv = version_kv(v)};

    decree_assert(v->mod <= m->revision); /* no watcher sees a write under way */
    if (prev != NULL && !version_is_tombstone(prev)) {
        e.has_prev = true;
        e.prev = version_kv(prev);
    }
    return e;
}

void watch_event_deinit(struct watch_event *e)
{
    decree_assert(e->kv.mod_revision > 0);
    for (size_t i = 0; i < WATCH_ENCODINGS; i++) {
        buf_unref(e->encoded[i]);
    }
    if (e->large != NULL) {
        e->large->free(e->large);
    }
}

void watch_hub_reserve(struct watch_hub *hub, size_t n)
{
    decree_assert(hub->telling == NULL);
    if (hub->cap_batch < n) {
        hub->cap_batch = MAX(n, hub->cap_batch * 2);
        hub->batch = xreallocarray(hub->batch, hub->cap_batch, sizeof(struct watch_event *));
    }
}

/* ---- calls of consumers ---- */

bool watcher_wants(const struct watcher *w, int64_t revision, bool is_delete)
{
    decree_assert(w->state == WATCHER_SYNCED || w->state == WATCHER_CATCHING_UP);
    return revision >= w->next_revision && !(is_delete ? w->no_delete : w->no_put);
}

bool watcher_is_ready(struct watcher *w)
{
    decree_assert(w->state == WATCHER_SYNCED || w->state == WATCHER_CATCHING_UP);
    return w->ops->ready == NULL || w->ops->ready(w);
}

bool watcher_tell(struct watch_hub *hub, struct watcher *w, size_t n, int64_t revision)
{
    bool more;

    decree_assert(n > 0 || (w->has_parts && revision != 0));
    w->has_parts = revision == 0;
    w->next_revision = MAX(w->next_revision, revision + 1);
    hub->telling = w;
    more =
        revision == 0 ? w->ops->part(w, hub->batch, n) : w->ops->events(w, hub->batch, n, revision);
    if (hub->telling == NULL) {
        return false;
    }
    hub->telling = NULL;
    if (!more) {
        watcher_set_state(hub, w, WATCHER_FULL);
    }
    return true;
}

bool mvcc_watch_deliver(struct mvcc *m, size_t steps)
{
    struct watch_hub *hub = &m->hub;

    decree_assert(steps > 0 && !m->delivering && !m->working);
    m->delivering = true;
    watch_queues_fill(m, steps);
    watch_queues_tell(m, steps);
    if (!hub->is_crowded) {
        watch_replay(m, steps);
    }
    m->delivering = false;
    keyspace_check(m);
    return hub->matched < m->history.end || !list_empty(&hub->queues) ||
        !list_empty(&hub->behind) || !list_empty(&hub->catching_up);
}

/* ---- a new keyspace under the same watchers ---- */

static void move(struct mvcc *from, struct mvcc *to, struct watcher *w)
{
    bool full = w->state == WATCHER_FULL;
    int64_t next = w->state == WATCHER_SYNCED ? watch_queue_missed(from, w) : w->next_revision;

    decree_assert(from != to);
    mvcc_watch_remove(w);
    w->next_revision = next;
    enter(to, w, full);
}

/* The reader comes first: it may be in the middle of a revision. NULL: none in this step. */
static struct watcher *next_to_move(struct watch_hub *hub)
{
    struct watcher *w = hub->reader != NULL ? hub->reader : watch_index_any(&hub->synced);
    const struct list *slow = list_empty(&hub->catching_up) ? &hub->full : &hub->catching_up;

    decree_assert(w == NULL || hub->n_watchers > 0);
    if (w == NULL && !list_empty(&hub->behind)) {
        return watch_queues_next_behind(hub, &(struct watch_debt){0});
    }
    return w != NULL || list_empty(slow) ? w : list_entry(slow->next, struct watcher, link);
}

bool mvcc_watch_move(struct mvcc *from, struct mvcc *to, size_t steps)
{
    struct watch_hub *hub = &from->hub;

    decree_assert(from != to && !from->delivering && !to->delivering);
    for (size_t cost = 0; hub->n_watchers > 0 || !list_empty(&hub->behind);
         cost += WATCH_INDEX_STEPS) {
        struct watcher *w;

        if (cost >= steps) {
            return true;
        }
        if ((w = next_to_move(hub)) != NULL) {
            move(from, to, w);
        }
    }
    from->delivering = true;
    watch_queues_tell(from, steps); /* nobody is left to tell: the queues drop their events */
    from->delivering = false;
    return !list_empty(&hub->queues);
}
