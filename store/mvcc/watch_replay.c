/* Watchers that are behind read the history in turn, a slice of whole revisions each.
 *
 * A revision that is larger than a slice comes in parts. Its consumer may have to collect them all
 * before it can send any. So the watcher stays the reader until the revision is complete, and only
 * a single consumer collects at a time.
 *
 * A member of a group that fell behind has been in time itself. So it stays the reader until it has
 * the events that the group has missed, and compaction waits; but no longer than for OWED_REVISIONS
 * writes. */
#include "watch_hub.h"

#include "alloc.h"
#include "keyspace.h"

enum {
    KEY_CHANGES_MAX = 1024, /* read from the versions of a single key */
    OWED_REVISIONS = 50000, /* some tenths of a second at full speed */
    SCRATCH_KEPT = 16384,   /* a larger array of events is freed after the delivery */
};

/* The history that a watcher reads in one piece. Its events are hub.events. */
struct slice {
    size_t matched;
    size_t bytes;     /* of keys and values of the matches */
    size_t read;      /* changes looked at */
    int64_t revision; /* the slice covers everything up to here… */
    bool is_part;     /* …or only a part of this revision */
};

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
        *e = watch_event_make(m, v, hub->reader_owed != 0);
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

/* Lets the reader read a slice. Returns the steps that it took. */
static size_t read_slice(struct mvcc *m, size_t steps)
{
    struct watch_hub *hub = &m->hub;
    struct watcher *w = hub->reader;
    bool begins = w->changes_read == 0, is_owed = w->next_revision <= hub->reader_owed;
    size_t changes = (steps + 1) / 2;
    struct slice s;

    decree_assert(w->state == WATCHER_CATCHING_UP);
    if (begins && !watcher_is_ready(w)) {
        watcher_set_state(hub, w, WATCHER_FULL);
        return 0;
    }
    if (!begins || w->range_end.len != 0 || !read_key(m, w, changes, &s)) {
        s = read_history(m, w, changes);
    }
    if (begins && w->ops->takes != NULL && !w->ops->takes(w, hub->events, s.matched, s.is_part)) {
        watcher_set_state(hub, w, WATCHER_FULL);
        return s.read;
    }
    if (give(hub, w, &s) && w->state == WATCHER_CATCHING_UP) {
        if (w->next_revision > m->revision) {
            watcher_set_state(hub, w, WATCHER_SYNCED);
        } else if (!s.is_part && !is_owed) {
            watcher_set_state(hub, w, WATCHER_CATCHING_UP);
        }
    }
    return s.read + s.bytes / WATCH_STEP_BYTES;
}

/* Members of groups that fell behind and other watchers take turns. False: no watcher is behind. */
static bool choose_reader(struct mvcc *m)
{
    struct watch_hub *hub = &m->hub;
    struct watcher *w;

    decree_assert(hub->reader == NULL);
    hub->reader_owed = 0;
    hub->prefers_behind = !hub->prefers_behind;
    if (!list_empty(&hub->behind) && (hub->prefers_behind || list_empty(&hub->catching_up))) {
        if ((w = watch_queues_next_behind(hub, &hub->reader_owed)) == NULL) {
            return true;
        }
        hub->reader_owed = m->revision - hub->reader_owed <= OWED_REVISIONS
            ? MAX(hub->reader_owed, m->compacted)
            : 0;
        w->next_revision = watch_queue_missed(m, w);
        watcher_set_state(hub, w, WATCHER_CATCHING_UP);
    } else if (!list_empty(&hub->catching_up)) {
        w = list_entry(hub->catching_up.next, struct watcher, link);
    } else {
        return false;
    }
    if (w->next_revision >
        m->revision) { /* it fell behind with its group, but has missed nothing */
        watcher_set_state(hub, w, WATCHER_SYNCED);
    } else if (w->next_revision < m->compacted && hub->reader_owed == 0) {
        mvcc_watch_remove(m, w);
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
        cost += WATCH_INDEX_STEPS + (hub->reader != NULL ? read_slice(m, steps) : 0);
    }
    if (hub->cap_events > SCRATCH_KEPT) {
        free(TAKE_PTR(hub->events));
        free(TAKE_PTR(hub->batch));
        hub->cap_events = hub->cap_batch = 0;
    }
}
