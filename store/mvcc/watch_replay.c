/* Watchers that are behind read the history in turn, a slice of whole revisions each.
 *
 * A revision that is larger than a slice comes in parts. Its consumer may have to collect them all
 * before it can send any. So after its first part the watcher stays the reader until the revision
 * is complete, and only a single consumer collects at a time.
 *
 * A member of a group that fell behind has been in time itself. So it stays the reader until it has
 * the events that the group has missed and all compacted revisions, and compaction waits. The debt
 * ends after DEBT_STEPS, since history is memory. */
#include "watch_hub.h"

#include "alloc.h"
#include "keyspace.h"

enum {
    KEY_CHANGES_MAX = 1024, /* read from the versions of a single key */
    DEBT_STEPS = 2000000,   /* about half a second */
    SCRATCH_KEPT = 16384,   /* a larger array of events is freed after the delivery */
};

/* A piece of the history for a watcher. Its events are hub.events. */
struct slice {
    size_t matched;
    size_t bytes;     /* of keys and values of the matches */
    size_t read;      /* changes looked at */
    int64_t revision; /* the slice covers everything up to here… */
    bool is_part;     /* …or only a part of this revision */
};

static bool has_debt(const struct watch_hub *hub)
{
    decree_assert(hub->debt.replayed <= hub->replayed);
    return hub->debt.revision != 0 && hub->replayed - hub->debt.replayed <= DEBT_STEPS;
}

static void slice_add(
    struct mvcc *m, struct slice *s, const struct watcher *w, const struct version *v)
{
    struct watch_hub *hub = &m->hub;
    struct watch_event *e;

    decree_assert(v->mod >= w->next_revision);
    if (watcher_wants(w, v->mod, version_is_tombstone(v)) &&
        (w->ops->needs == NULL || w->ops->needs(w, version_key(v)))) {
        hub->events = xgrow(hub->events, s->matched, &hub->cap_events, sizeof(*hub->events));
        e = &hub->events[s->matched++];
        *e = watch_event_make(m, v, hub->debt.revision != 0);
        s->bytes += version_bytes(v) + (w->prev_kv ? e->prev.key.len + e->prev.value.len : 0);
    }
}

static struct slice read_history(struct mvcc *m, const struct watcher *w, size_t changes)
{
    const struct history *h = &m->history;
    struct key_range range = key_range_parse(w->key, w->range_end);
    struct slice s = {.revision = m->revision}, whole = {0};

    decree_assert(w->state == WATCHER_CATCHING_UP && changes > 0);
    for (uint64_t i = history_find(h, w->next_revision) + w->changes_read; i < h->end; i++) {
        const struct version *v = history_at(h, i);
        bool is_full = s.read >= changes || s.bytes >= WATCH_BATCH_BYTES;

        if (s.read > 0 && v->mod != s.revision) {
            whole = s;
            if (is_full || w->changes_read > 0) {
                return s;
            }
        } else if (is_full && w->ops->part != NULL) {
            s.is_part = true;
            return whole.read > 0 ? whole : s;
        }
        if (key_range_contains(&range, version_key(v))) {
            slice_add(m, &s, w, v);
        }
        /* The comparison with long bounds takes time too. */
        s.bytes += MIN((size_t)v->key_len, w->key.len + w->range_end.len) / 64;
        s.read++;
        s.revision = v->mod;
    }
    s.revision = m->revision;
    return s;
}

/* Reads the changes for a watcher of a single key from the chain of the key's versions, so changes
 * of other keys cost nothing. False: there are too many changes for a slice. */
static bool read_key(struct mvcc *m, const struct watcher *w, size_t max, struct slice *ret)
{
    const struct version *changes[KEY_CHANGES_MAX];
    const struct version *v = index_find(&m->index, w->key);
    size_t n = 0;

    decree_assert(w->range_end.len == 0);
    for (; v != NULL && v->mod >= w->next_revision; v = v->prev) {
        if (n == MIN(max, ARRAY_SIZE(changes))) {
            return false;
        }
        changes[n++] = v;
    }
    *ret = (struct slice){.read = n, .revision = m->revision};
    while (n > 0 && (ret->bytes < WATCH_BATCH_BYTES || changes[n - 1]->mod == changes[n]->mod)) {
        slice_add(m, ret, w, changes[--n]);
    }
    if (n > 0) {
        ret->revision = changes[n]->mod;
    }
    return true;
}

/* Lets the watcher of a range with few keys skip the history before their next change. After a
 * snapshot or a restart, all watchers are behind, and most have missed nothing. Returns the number
 * of versions that it has looked at; at `max` it gives up. */
static size_t skip_to_change(const struct mvcc *m, struct watcher *w, size_t max)
{
    struct key_range range = key_range_parse(w->key, w->range_end);
    int64_t first = m->revision + 1;
    const struct version *v;
    struct index_cursor c;
    size_t n = 0;

    decree_assert(w->changes_read == 0);
    if (range.kind == KEY_SINGLE || /* read_key has given up */
        m->history.end - history_find(&m->history, w->next_revision) <= max ||
        index_count(&m->index, &range) >= max) {
        return 0;
    }
    c = index_seek(&m->index, range.start);
    while (n < max && (v = index_cursor_next(&c)) != NULL &&
        key_range_contains(&range, version_key(v))) {
        for (n++; n < max && v != NULL && v->mod >= w->next_revision; n++, v = v->prev) {
            first = MIN(first, v->mod);
        }
    }
    w->next_revision = n < max ? first : w->next_revision;
    return n;
}

/* False: the watcher has been removed. */
static bool give(struct watch_hub *hub, struct watcher *w, const struct slice *s)
{
    bool alive = true;

    decree_assert(s->revision + 1 >= w->next_revision);
    w->next_revision = s->is_part ? s->revision : s->revision + 1;
    w->changes_read = s->is_part ? w->changes_read + s->read : 0;
    watch_hub_reserve(hub, s->matched);
    for (size_t i = 0; i < s->matched; i++) {
        hub->batch[i] = &hub->events[i];
    }
    if (s->matched > 0 || (w->has_parts && !s->is_part)) {
        alive = watcher_tell(hub, w, s->matched, s->is_part ? 0 : s->revision);
    }
    for (size_t i = 0; i < s->matched; i++) {
        watch_event_deinit(&hub->events[i]);
    }
    return alive;
}

/* Asks a consumer that is not in the middle of a revision. */
static bool has_room(struct mvcc *m, struct watcher *w, const struct slice *s)
{
    decree_assert(!w->has_parts);
    return (!has_debt(&m->hub) || watcher_is_ready(w)) &&
        (w->ops->takes == NULL || w->ops->takes(w, m->hub.events, s->matched, s->is_part));
}

/* Lets the reader read a slice. Returns the steps that it took. A watcher that is owed revisions
 * reads them even without room, since they may have no event for it. */
static size_t read_slice(struct mvcc *m, size_t steps)
{
    struct watch_hub *hub = &m->hub;
    struct watcher *w = hub->reader;
    bool is_owed = has_debt(hub) && w->next_revision <= MAX(hub->debt.revision, m->compacted);
    size_t changes = (steps + 1) / 2, looks = 0;
    struct slice s;

    decree_assert(w->state == WATCHER_CATCHING_UP);
    if (!w->has_parts && !has_debt(hub) && !watcher_is_ready(w)) {
        watcher_set_state(hub, w, WATCHER_FULL);
        return 0;
    }
    if (w->changes_read > 0 || w->range_end.len != 0 || !read_key(m, w, changes, &s)) {
        looks = w->changes_read == 0 ? skip_to_change(m, w, changes) : 0;
        s = read_history(m, w, changes);
    }
    if (!w->has_parts && s.matched > 0 && !has_room(m, w, &s)) {
        w->next_revision = hub->events[0].kv.mod_revision; /* older revisions may be compacted */
        watcher_set_state(hub, w, WATCHER_FULL);
        return looks + s.read;
    }
    if (give(hub, w, &s) && w->state == WATCHER_CATCHING_UP) {
        if (w->next_revision > m->revision) {
            watcher_set_state(hub, w, WATCHER_SYNCED);
        } else if (!w->has_parts && !is_owed) {
            watcher_set_state(hub, w, WATCHER_CATCHING_UP);
        }
    }
    return looks + s.read + s.bytes / WATCH_STEP_BYTES;
}

/* Members of groups that fell behind and other watchers take turns. False: no watcher is behind. */
static bool choose_reader(struct mvcc *m)
{
    struct watch_hub *hub = &m->hub;
    struct watcher *w;

    decree_assert(hub->reader == NULL);
    hub->debt = (struct watch_debt){0};
    hub->prefers_behind = !hub->prefers_behind;
    if (!list_empty(&hub->behind) && (hub->prefers_behind || list_empty(&hub->catching_up))) {
        if ((w = watch_queues_next_behind(hub, &hub->debt)) == NULL) {
            return true;
        }
        w->next_revision = watch_queue_missed(m, w);
        watcher_set_state(hub, w, WATCHER_CATCHING_UP);
    } else if (!list_empty(&hub->catching_up)) {
        w = list_entry(hub->catching_up.next, struct watcher, link);
    } else {
        return false;
    }
    if (w->next_revision > m->revision) { /* it has missed nothing */
        watcher_set_state(hub, w, WATCHER_SYNCED);
    } else if (w->next_revision < m->compacted && !has_debt(hub)) {
        mvcc_watch_remove(w);
        w->ops->end(w, WATCH_COMPACTED);
    } else {
        hub->reader = w;
    }
    return true;
}

void watch_replay(struct mvcc *m, size_t steps)
{
    struct watch_hub *hub = &m->hub;

    decree_assert(m->delivering);
    for (size_t cost = 0; cost < steps && (hub->reader != NULL || choose_reader(m));) {
        size_t n = WATCH_INDEX_STEPS + (hub->reader != NULL ? read_slice(m, steps) : 0);

        hub->replayed += n;
        cost += n;
    }
    if (hub->cap_events > SCRATCH_KEPT) {
        free(TAKE_PTR(hub->events));
        free(TAKE_PTR(hub->batch));
        hub->cap_events = hub->cap_batch = 0;
    }
}
