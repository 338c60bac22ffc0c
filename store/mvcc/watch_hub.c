/* Delivery of changes to watchers.
 *
 * A delivery first takes the new changes, in batches of whole revisions, and collects for each
 * change the synced watchers that want it (hits). Each watcher then gets its events in one call.
 * Afterwards watchers that are behind read a slice of the history each, in turn. If changes times
 * watchers are too many for a delivery, the watchers of the further changes fall behind.
 * mvcc_watch_move takes watchers over to another keyspace after a snapshot was installed. */
#include "watch_hub.h"

#include "alloc.h"
#include "buggify.h"
#include "keyspace.h"

enum {
    CHUNK_EVENTS = 1024,  /* events per batch; more only if a single revision has more */
    SLICE_CHANGES = 1024, /* changes read by a watcher before it is the next watcher's turn */
    /* Bytes of keys and values per batch. A batch ends with the revision that reaches the limit. A
     * consumer that reports "full" holds a batch more than it wants, and there may be many such
     * consumers. */
    BATCH_BYTES = 256 * 1024,
    COST_BYTES = BATCH_BYTES / SLICE_CHANGES, /* as costly to deliver as a change is to read */
    VISITS_MAX = 256 * 1024, /* changes times their watchers in a delivery: some milliseconds */
    SCRATCH_KEPT = 16384,    /* larger scratch memory is freed after the delivery */
};

void watch_hub_init(struct watch_hub *hub)
{
    *hub = (struct watch_hub){0};
    list_init(&hub->catching_up);
    list_init(&hub->full);
    list_init(&hub->touched);
    decree_assert(watch_index_any(&hub->synced) == NULL);
}

void watch_hub_deinit(struct watch_hub *hub)
{
    decree_assert(hub->telling == NULL && list_empty(&hub->touched));
    watch_index_deinit(&hub->synced);
    free(hub->events);
    free(hub->hits);
    free(hub->batch);
}

/* ---- states ---- */

static bool is_slow(const struct watcher *w)
{
    decree_assert(w->state <= WATCHER_FULL);
    return w->state == WATCHER_CATCHING_UP || w->state == WATCHER_FULL;
}

static void set_state(struct watch_hub *hub, struct watcher *w, enum watcher_state state)
{
    decree_assert(w->state != WATCHER_FULL || state != WATCHER_SYNCED); /* it catches up first */
    if (w->state == WATCHER_SYNCED) {
        watch_index_remove(&hub->synced, w);
    } else {
        list_del(&w->link);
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
static void enter(struct mvcc *m, struct watcher *w, enum watcher_state state)
{
    struct watch_hub *hub = &m->hub;

    if (hub->n_watchers == hub->n_slow) {
        /* No watcher waits for earlier changes. But a write in steps may have begun. */
        hub->delivered = m->working ? history_find(&m->history, m->revision + 1) : m->history.end;
    }
    w->state = WATCHER_IDLE;
    w->group = NULL;
    list_init(&w->link);
    list_init(&w->touched);
    hub->n_watchers++;
    set_state(hub, w, state);
    decree_assert(hub->n_slow <= hub->n_watchers);
}

void mvcc_watch_add(struct mvcc *m, struct watcher *w)
{
    decree_assert(w->key.len != 0 && w->ops->events != NULL);
    w->next_revision = w->start_revision != 0 ? w->start_revision : m->revision + 1;
    enter(m, w, w->next_revision > m->revision ? WATCHER_SYNCED : WATCHER_CATCHING_UP);
}

void mvcc_watch_remove(struct mvcc *m, struct watcher *w)
{
    if (w->state == WATCHER_IDLE) {
        return;
    }
    decree_assert(m->hub.n_watchers > 0);
    if (m->hub.telling == w) {
        m->hub.telling = NULL;
    }
    list_del(&w->touched);
    set_state(&m->hub, w, WATCHER_IDLE);
    m->hub.n_watchers--;
}

void mvcc_watch_resume(struct mvcc *m, struct watcher *w)
{
    decree_assert(w->state != WATCHER_FULL || m->hub.n_slow > 0);
    if (w->state == WATCHER_FULL) {
        set_state(&m->hub, w, WATCHER_CATCHING_UP);
    }
}

bool mvcc_watch_is_synced(const struct mvcc *m, const struct watcher *w)
{
    decree_assert(w->state != WATCHER_SYNCED || w->group != NULL);
    return w->state == WATCHER_SYNCED && m->hub.delivered == m->history.end &&
        w->next_revision <= m->revision + 1;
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

/* The key's live version before the revision of v; NULL if there was none or it is compacted. */
static const struct version *value_before(const struct mvcc *m, const struct version *v)
{
    const struct version *prev = v->mod > m->compacted ? version_at(v->prev, v->mod - 1) : NULL;

    decree_assert(prev == NULL || prev->superseded);
    return prev != NULL && !version_is_tombstone(prev) ? prev : NULL;
}

static uint32_t add_event(struct mvcc *m, const struct version *v)
{
    struct watch_hub *hub = &m->hub;
    const struct version *prev = value_before(m, v);
    struct watch_event *e;

    decree_assert(v->mod <= m->revision); /* no watcher sees a write under way */
    hub->events = xgrow(hub->events, hub->n_events, &hub->cap_events, sizeof(*hub->events));
    e = &hub->events[hub->n_events];
    *e = (struct watch_event){.is_delete = version_is_tombstone(v),
        .is_expiry = v->action == MVCC_ACTION_EXPIRE,
        .kv = version_kv(v)};
    if (prev != NULL) {
        e->has_prev = true;
        e->prev = version_kv(prev);
    }
    return (uint32_t)hub->n_events++;
}

static void drop_events(struct watch_hub *hub)
{
    decree_assert(list_empty(&hub->touched)); /* no watcher has hits left */
    for (size_t i = 0; i < hub->n_events; i++) {
        for (size_t f = 0; f < WATCH_ENCODINGS; f++) {
            buf_unref(hub->events[i].encoded[f]);
        }
    }
    hub->n_events = 0;
    hub->n_hits = 0;
}

static void trim_scratch(struct watch_hub *hub)
{
    decree_assert(hub->n_events == 0 && hub->n_hits == 0);
    if (hub->cap_events > SCRATCH_KEPT || hub->cap_hits > SCRATCH_KEPT ||
        hub->cap_batch > SCRATCH_KEPT) {
        free(TAKE_PTR(hub->events));
        free(TAKE_PTR(hub->hits));
        free(TAKE_PTR(hub->batch));
        hub->cap_events = hub->cap_hits = hub->cap_batch = 0;
    }
}

static void need_batch(struct watch_hub *hub, size_t n)
{
    decree_assert(n > 0 && n <= hub->n_events);
    if (hub->cap_batch < n) {
        hub->cap_batch = MAX(n, hub->cap_batch * 2);
        hub->batch = xreallocarray(hub->batch, hub->cap_batch, sizeof(struct watch_event *));
    }
}

static bool wants(const struct watcher *w, const struct version *v)
{
    decree_assert(w->state == WATCHER_SYNCED || w->state == WATCHER_CATCHING_UP);
    return v->mod >= w->next_revision && !(version_is_tombstone(v) ? w->no_delete : w->no_put);
}

static bool is_ready(struct watcher *w)
{
    decree_assert(w->state == WATCHER_SYNCED || w->state == WATCHER_CATCHING_UP);
    return w->ops->ready == NULL || w->ops->ready(w);
}

/* Gives w the events batch[0..n), which are all up to `revision`. False: w has been removed. */
static bool tell(struct mvcc *m, struct watcher *w, size_t n, int64_t revision)
{
    struct watch_hub *hub = &m->hub;
    bool more;

    decree_assert(n > 0 && w->next_revision <= revision + 1 && revision <= m->revision);
    w->next_revision = revision + 1;
    hub->telling = w;
    more = w->ops->events(w, hub->batch, n, revision);
    if (hub->telling == NULL) {
        return false;
    }
    hub->telling = NULL;
    if (!more) {
        set_state(hub, w, WATCHER_FULL);
    }
    return true;
}

/* ---- synced watchers ---- */

struct matching {
    struct mvcc *m;
    const struct version *v;
    uint32_t event;
    size_t visits;       /* of watchers, in the whole delivery */
    struct list lagging; /* watcher.touched: they fall behind after this change */
};

#define NO_EVENT UINT32_MAX

static void add_hit(struct watch_hub *hub, struct watcher *w, uint32_t event)
{
    uint32_t hit = (uint32_t)hub->n_hits;

    decree_assert(event < hub->n_events && w->state == WATCHER_SYNCED);
    hub->hits = xgrow(hub->hits, hub->n_hits, &hub->cap_hits, sizeof(*hub->hits));
    hub->hits[hub->n_hits++] = (struct watch_hit){.event = event};
    if (list_empty(&w->touched)) {
        list_add_tail(&hub->touched, &w->touched);
        w->first_hit = hit;
    } else {
        hub->hits[w->last_hit].next = hit;
    }
    w->last_hit = hit;
}

/* The watcher will read its hits again from history, and the change. */
static void add_lagging(struct matching *match, struct watcher *w)
{
    const struct watch_hub *hub = &match->m->hub;
    int64_t from = list_empty(&w->touched)
        ? match->v->mod
        : hub->events[hub->hits[w->first_hit].event].kv.mod_revision;

    decree_assert(from <= match->v->mod);
    w->next_revision = MAX(w->next_revision, from);
    list_del(&w->touched);
    list_add_tail(&match->lagging, &w->touched);
}

static void on_group_found(struct watch_group *g, void *arg)
{
    struct matching *match = arg;
    bool lags = match->visits > VISITS_MAX || BUGGIFY("watchers_fall_behind");

    list_for_each (it, &g->members) {
        struct watcher *w = list_entry(it, struct watcher, link);

        decree_assert(w->group == g);
        match->visits++;
        if (lags) {
            add_lagging(match, w);
        } else if (wants(w, match->v)) {
            if (match->event == NO_EVENT) {
                match->event = add_event(match->m, match->v);
            }
            add_hit(&match->m->hub, w, match->event);
        }
    }
}

static void match_change(struct matching *match, const struct version *v)
{
    struct watch_hub *hub = &match->m->hub;

    decree_assert(list_empty(&match->lagging));
    match->v = v;
    match->event = NO_EVENT;
    watch_index_match(&hub->synced, version_key(v), on_group_found, match);
    while (!list_empty(&match->lagging)) { /* the index must not change during a match */
        struct watcher *w = list_entry(match->lagging.next, struct watcher, touched);

        list_del(&w->touched);
        set_state(hub, w, WATCHER_CATCHING_UP);
    }
}

static void tell_touched(struct mvcc *m, int64_t revision)
{
    struct watch_hub *hub = &m->hub;

    while (!list_empty(&hub->touched)) {
        struct watcher *w = list_entry(hub->touched.next, struct watcher, touched);
        uint32_t hit = w->first_hit;
        size_t n = 0;

        list_del(&w->touched);
        for (;;) {
            need_batch(hub, n + 1);
            hub->batch[n++] = &hub->events[hub->hits[hit].event];
            if (hit == w->last_hit) {
                break;
            }
            decree_assert(hub->hits[hit].next > hit);
            hit = hub->hits[hit].next;
        }
        if (is_ready(w)) {
            (void)tell(m, w, n, revision);
        } else {
            /* The watcher wanted no change before these events; older revisions may be compacted by
             * now. */
            w->next_revision = MAX(w->next_revision, hub->batch[0]->kv.mod_revision);
            set_state(hub, w, WATCHER_FULL);
        }
    }
}

/* Does change i > 0 belong to the same revision as the change before it? */
static bool goes_on(const struct history *h, uint64_t i)
{
    decree_assert(i > h->begin);
    return history_at(h, i)->mod == history_at(h, i - 1)->mod;
}

/* The end of the batch starting at change i. */
static uint64_t chunk_end(const struct mvcc *m, uint64_t i)
{
    const struct history *h = &m->history;
    uint64_t begin = i;
    size_t bytes = 0;

    decree_assert(i < h->end);
    while (i < h->end && ((i - begin < CHUNK_EVENTS && bytes < BATCH_BYTES) || goes_on(h, i))) {
        const struct version *v = history_at(h, i++), *prev = value_before(m, v);

        bytes += version_bytes(v) + (prev != NULL ? version_bytes(prev) : 0);
    }
    return i;
}

static void deliver_synced(struct mvcc *m)
{
    struct watch_hub *hub = &m->hub;
    const struct history *h = &m->history;
    struct matching match = {.m = m, .lagging = LIST_EMPTY_AT(match.lagging)};

    while (hub->delivered < h->end && hub->n_watchers > hub->n_slow) {
        uint64_t to = chunk_end(m, hub->delivered);

        decree_assert(to > hub->delivered && to <= h->end);
        for (uint64_t i = hub->delivered; i < to; i++) {
            match_change(&match, history_at(h, i));
        }
        hub->delivered = to;
        tell_touched(m, history_at(h, to - 1)->mod);
        drop_events(hub);
    }
    hub->delivered = h->end;
}

/* ---- watchers that are behind ---- */

/* The part of history read by a watcher in one turn. */
struct slice {
    size_t matched;
    size_t bytes;     /* bytes of keys and values of the matches */
    size_t read;      /* changes looked at */
    int64_t revision; /* the slice covers everything up to here */
};

static void slice_add(
    struct mvcc *m, struct slice *s, const struct watcher *w, const struct version *v)
{
    decree_assert(v->mod >= w->next_revision);
    if (wants(w, v) && (w->ops->needs == NULL || w->ops->needs(w, version_key(v)))) {
        uint32_t event = add_event(m, v); /* first, because it may move hub.events */
        const struct watch_event *e = &m->hub.events[event];

        s->bytes += version_bytes(v);
        if (w->prev_kv && e->has_prev) {
            s->bytes += e->prev.key.len + e->prev.value.len;
        }
        s->matched++;
    }
}

static struct slice read_history(struct mvcc *m, const struct watcher *w)
{
    const struct history *h = &m->history;
    struct slice s = {.revision = m->revision};
    struct key_range range = key_range_parse(w->key, w->range_end);
    uint64_t i = history_find(h, w->next_revision);

    decree_assert(w->state == WATCHER_CATCHING_UP);
    while (i < h->end && ((s.read < SLICE_CHANGES && s.bytes < BATCH_BYTES) || goes_on(h, i))) {
        const struct version *v = history_at(h, i++);

        if (key_range_contains(&range, version_key(v))) {
            slice_add(m, &s, w, v);
        }
        s.read++;
    }
    if (i < h->end) {
        s.revision = history_at(h, i - 1)->mod;
    }
    return s;
}

/* Reads the changes for a watcher of a single key from the chain of the key's versions, so changes
 * of other keys cost nothing. False: there are too many changes for a slice. */
static bool read_key(struct mvcc *m, const struct watcher *w, struct slice *ret)
{
    const struct version *changes[SLICE_CHANGES];
    const struct version *v = index_find(&m->index, w->key);
    size_t n = 0;

    decree_assert(w->range_end.len == 0);
    for (; v != NULL && v->mod >= w->next_revision; v = v->prev) {
        if (n == SLICE_CHANGES) {
            return false;
        }
        changes[n++] = v;
    }
    *ret = (struct slice){.read = n, .revision = m->revision};
    while (n > 0 && (ret->bytes < BATCH_BYTES || changes[n - 1]->mod == changes[n]->mod)) {
        slice_add(m, ret, w, changes[--n]);
    }
    if (n > 0) {
        ret->revision = changes[n]->mod;
    }
    return true;
}

/* Lets a watcher read a slice of history. Returns the cost. */
static size_t catch_up(struct mvcc *m, struct watcher *w)
{
    struct watch_hub *hub = &m->hub;
    struct slice s;
    bool alive = true;

    decree_assert(w->state == WATCHER_CATCHING_UP);
    if (w->next_revision > m->revision + 1) { /* it fell behind with its group */
        set_state(hub, w, WATCHER_SYNCED);
        return 1;
    }
    if (w->next_revision < m->compacted) {
        mvcc_watch_remove(m, w);
        w->ops->end(w, WATCH_COMPACTED);
        return 1;
    }
    if (!is_ready(w)) {
        set_state(hub, w, WATCHER_FULL);
        return 1;
    }
    if (w->range_end.len != 0 || !read_key(m, w, &s)) {
        s = read_history(m, w);
    }
    decree_assert(s.revision + 1 >= w->next_revision);
    if (w->ops->takes != NULL && !w->ops->takes(w, hub->events, s.matched)) {
        drop_events(hub);
        set_state(hub, w, WATCHER_FULL);
        return s.read + 1;
    }
    w->next_revision = s.revision + 1;
    if (s.matched != 0) {
        need_batch(hub, s.matched);
        for (size_t i = 0; i < s.matched; i++) {
            hub->batch[i] = &hub->events[i];
        }
        alive = tell(m, w, s.matched, s.revision);
        drop_events(hub);
    }
    if (alive && w->state == WATCHER_CATCHING_UP) {
        set_state(hub, w, w->next_revision > m->revision ? WATCHER_SYNCED : WATCHER_CATCHING_UP);
    }
    return s.read + s.bytes / COST_BYTES + 1;
}

bool mvcc_watch_deliver(struct mvcc *m, size_t events)
{
    struct watch_hub *hub = &m->hub;

    decree_assert(!m->delivering && !m->working);
    m->delivering = true;
    deliver_synced(m);
    while (!list_empty(&hub->catching_up) && events > 0) {
        struct watcher *w = list_entry(hub->catching_up.next, struct watcher, link);
        size_t cost = catch_up(m, w);

        events -= MIN(events, cost);
    }
    trim_scratch(hub);
    m->delivering = false;
    keyspace_check(m);
    return !list_empty(&hub->catching_up);
}

/* ---- a new keyspace under the same watchers ---- */

static void move(struct mvcc *from, struct mvcc *to, struct watcher *w)
{
    bool full = w->state == WATCHER_FULL;
    int64_t next = w->next_revision;

    decree_assert(from != to);
    if (w->state == WATCHER_SYNCED) {
        int64_t told = from->hub.delivered < from->history.end
            ? history_at(&from->history, from->hub.delivered)->mod - 1
            : from->revision;

        next = MAX(next, told + 1);
    }
    mvcc_watch_remove(from, w);
    w->next_revision = next;
    enter(to, w, full ? WATCHER_FULL : next > to->revision ? WATCHER_SYNCED : WATCHER_CATCHING_UP);
}

void mvcc_watch_move(struct mvcc *from, struct mvcc *to)
{
    struct watch_hub *hub = &from->hub;
    struct watcher *w;

    decree_assert(from != to && !from->delivering && !to->delivering);
    while ((w = watch_index_any(&hub->synced)) != NULL) {
        move(from, to, w);
    }
    while (!list_empty(&hub->catching_up)) {
        move(from, to, list_entry(hub->catching_up.next, struct watcher, link));
    }
    while (!list_empty(&hub->full)) {
        move(from, to, list_entry(hub->full.next, struct watcher, link));
    }
    decree_assert(hub->n_watchers == 0 && hub->n_slow == 0);
}
