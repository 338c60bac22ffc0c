/* Synced watchers. A change becomes an event, which goes into the queue of each group that watches
 * its key. So a change costs its groups, however many members they have.
 *
 * A queue gives a batch of whole revisions to one member after the other: a pass. Queues take
 * turns, so a large group delays no other group. Events that come during a pass wait for the next
 * pass, and batches grow with the load.
 *
 * A group falls behind if its events are too many for a queue, if its revision is too large for a
 * call, or if a change has thousands of groups. It leaves the index, and its members read the
 * history (watch_replay.c). Its queue keeps the first event, which says where they begin and holds
 * compaction back until then. */
#include "watch_hub.h"

#include "alloc.h"
#include "keyspace.h"

enum {
    /* In a step: changes that are looked up or put into a queue, and events given to a member. */
    MATCHES_PER_STEP = 4,
    COPIES_PER_STEP = 16,
    MATCH_BYTES = 64,      /* of a key, which is hashed and compared */
    COPY_BYTES_MAX = 1024, /* of an event; consumers share larger events */
    QUEUE_TURNS = 8,       /* at least so many queues have a turn in a delivery */
    LIGHT_GROUPS = 8,      /* of a change */
    TRIM_EVENTS = 32,      /* dropped in a turn of a queue that needs them no more */
    /* Times the steps: the limits for the length of a queue, for hub.n_queued and for hub.n_late.
     */
    QUEUE_TIMES = 32,
    QUEUED_TIMES = 64,
    LATE_TIMES = 128,
    /* The largest txn, with the replaced values. */
    REVISION_BYTES_MAX = 2 * REQUEST_BYTES_MAX,
    QUEUE_BYTES_MAX = 4 * REVISION_BYTES_MAX,
};

struct shared_event {
    struct watch_event event;
    struct list link; /* in hub.shared */
    size_t refs;
    size_t bytes; /* of its keys and values */
};

struct amount {
    size_t n, bytes;
};

struct watch_queue {
    struct list link;             /* in hub.queues or hub.behind */
    struct watch_group *group;    /* NULL: all members have left */
    struct shared_event **events; /* owned array of references, never empty between two calls */
    size_t cap;
    struct amount all, newest; /* newest: the events of the last revision */
    struct amount batch;       /* the first events, during a pass */
    struct list *next;         /* the next member of the pass; NULL: no pass */
    int64_t revision;          /* that the batch completes */
    struct watch_debt debt;    /* after the group fell behind */
};

_Static_assert(sizeof(struct watch_group) + sizeof(struct watch_queue) < WATCHER_STORE_BYTES,
    "budgets count them");

static int64_t revision_at(const struct watch_queue *q, size_t i)
{
    decree_assert(i < q->all.n);
    return q->events[i]->event.kv.mod_revision;
}

/* The first revision with changes still to be queued. */
static int64_t unmatched(const struct mvcc *m)
{
    const struct history *h = &m->history;

    decree_assert(m->hub.matched <= h->end);
    return m->hub.matched < h->end ? history_at(h, m->hub.matched)->mod : m->revision + 1;
}

static void event_unref(struct shared_event *e)
{
    decree_assert(e->refs > 0);
    if (--e->refs == 0) {
        list_del(&e->link);
        watch_event_deinit(&e->event);
        free(e);
    }
}

/* Drops n events, from the event `from` on. */
static void drop(struct watch_hub *hub, struct watch_queue *q, size_t from, size_t n)
{
    decree_assert(from + n <= q->all.n && n <= hub->n_queued);
    for (size_t i = from; i < from + n; i++) {
        q->all.bytes -= q->events[i]->bytes;
        event_unref(q->events[i]);
    }
    q->all.n -= n;
    hub->n_queued -= n;
    memmove(q->events + from, q->events + from + n, (q->all.n - from) * sizeof(*q->events));
}

/* Drops some events from the end, but never the first. True: only the first is left. */
static bool trim(struct watch_hub *hub, struct watch_queue *q)
{
    size_t n = MIN(q->all.n - 1, (size_t)TRIM_EVENTS);

    decree_assert(q->all.n > 0);
    drop(hub, q, q->all.n - n, n);
    return q->all.n == 1;
}

static void queue_free(struct watch_hub *hub, struct watch_queue *q)
{
    decree_assert(q->group == NULL || q->group->queue == q);
    drop(hub, q, 0, q->all.n);
    if (q->group != NULL) {
        q->group->queue = NULL;
    }
    list_del(&q->link);
    free(q->events);
    free(q);
}

void watch_queues_deinit(struct watch_hub *hub)
{
    list_splice_tail(&hub->queues, &hub->behind);
    list_for_each_safe (it, &hub->queues) {
        struct watch_queue *q = list_entry(it, struct watch_queue, link);
        struct watch_group *detached = q->group != NULL && q->group->is_detached ? q->group : NULL;

        queue_free(hub, q);
        free(detached);
    }
    decree_assert(hub->n_queued == 0 && list_empty(&hub->shared));
    free(hub->found);
}

/* The queue stays until its next turn, since a callback may still read its events. */
void watch_queue_leave(const struct watcher *w)
{
    struct watch_queue *q = w->group->queue;

    decree_assert(w->state == WATCHER_SYNCED);
    if (q != NULL && q->next == &w->link) {
        q->next = w->link.next;
    }
    if (q != NULL && w->link.next == w->link.prev) {
        q->group = NULL;
    }
}

int64_t watch_queue_missed(const struct mvcc *m, const struct watcher *w)
{
    const struct watch_queue *q = w->group->queue;

    decree_assert(w->state == WATCHER_SYNCED);
    return MAX(w->next_revision, q != NULL ? revision_at(q, 0) : unmatched(m));
}

int64_t watch_queues_floor(const struct mvcc *m)
{
    const struct watch_hub *hub = &m->hub;

    decree_assert(list_empty(&hub->shared) == (hub->n_queued == 0));
    if (!list_empty(&hub->shared)) {
        return list_entry(hub->shared.next, struct shared_event, link)->event.kv.mod_revision;
    }
    return hub->n_watchers > hub->n_slow ? unmatched(m) : INT64_MAX;
}

/* ---- from changes to queues ---- */

static struct shared_event *share(struct mvcc *m, const struct version *v)
{
    struct shared_event *e = xmalloc(sizeof(*e));

    decree_assert(v->mod >= watch_queues_floor(m));
    *e = (struct shared_event){.event = watch_event_make(m, v, true), .refs = 1};
    e->bytes = version_bytes(v) + e->event.prev.key.len + e->event.prev.value.len;
    list_add_tail(&m->hub.shared, &e->link);
    return e;
}

static struct watch_queue *push(
    struct watch_hub *hub, struct watch_group *g, struct shared_event *e)
{
    struct watch_queue *q = g->queue;

    decree_assert(!g->is_detached);
    if (q == NULL) {
        q = g->queue = xmalloc(sizeof(*q));
        *q = (struct watch_queue){.group = g};
        list_add_tail(&hub->queues, &q->link);
    } else if (revision_at(q, q->all.n - 1) != e->event.kv.mod_revision) {
        q->newest = (struct amount){0};
    }
    q->events = xgrow(q->events, q->all.n, &q->cap, sizeof(*q->events));
    q->events[q->all.n] = e;
    q->all = (struct amount){q->all.n + 1, q->all.bytes + e->bytes};
    q->newest = (struct amount){q->newest.n + 1, q->newest.bytes + e->bytes};
    e->refs++;
    hub->n_queued++;
    hub->n_late++;
    return q;
}

/* If all groups together are too much, a group with few events and few neighbours is not the cause.
 */
static bool is_too_much(
    const struct watch_hub *hub, const struct watch_queue *q, size_t groups, size_t steps)
{
    bool is_light = groups <= LIGHT_GROUPS && q->all.n <= steps / LIGHT_GROUPS;

    decree_assert(q->newest.n <= q->all.n);
    return q->newest.n > steps || (q->newest.n > 1 && q->newest.bytes > REVISION_BYTES_MAX) ||
        q->all.n > QUEUE_TIMES * steps || q->all.bytes > QUEUE_BYTES_MAX ||
        (!is_light && (hub->n_queued > QUEUED_TIMES * steps || hub->n_late > LATE_TIMES * steps));
}

/* Returns the cost, in matches. */
static size_t fall_behind(struct watch_hub *hub, struct watch_queue *q)
{
    decree_assert(q->all.n > 0);
    q->debt = (struct watch_debt){revision_at(q, q->all.n - 1), hub->replayed};
    (void)trim(hub, q);
    watch_index_detach(&hub->synced, q->group);
    list_del(&q->link);
    list_add_tail(&hub->behind, &q->link);
    return WATCH_INDEX_STEPS * MATCHES_PER_STEP;
}

/* Queues the change for n groups. Returns the cost, in matches. If too many groups would have to
 * fall behind, the further groups do so at their next change. */
static size_t queue_change(struct mvcc *m, const struct version *v, size_t n, size_t steps)
{
    struct watch_hub *hub = &m->hub;
    struct shared_event *e = share(m, v);
    size_t queueing = 0, leaving = 0;

    decree_assert(n > 0 && n <= hub->cap_found);
    for (size_t i = 0; i < n; i++) {
        struct watch_queue *q = push(hub, hub->found[i], e);

        queueing += q->all.n == 1 ? MATCHES_PER_STEP : 1;
        if (hub->is_crowded ||
            (leaving < MATCHES_PER_STEP * steps / 2 && is_too_much(hub, q, n, steps))) {
            leaving += fall_behind(hub, q);
        }
    }
    event_unref(e);
    return queueing + leaving;
}

/* Queues the next change, or lets some of its groups fall behind. Returns the cost, in matches. */
static size_t match_next(struct mvcc *m, size_t steps)
{
    struct watch_hub *hub = &m->hub;
    const struct version *v = history_at(&m->history, hub->matched);
    size_t most = hub->is_crowded ? steps / WATCH_INDEX_STEPS / 4 + 1 : steps + 1;
    size_t n = watch_index_match(&hub->synced, version_key(v), hub->found, most);
    size_t cost = 1 + v->key_len / MATCH_BYTES;

    decree_assert(most <= hub->cap_found);
    if (n == most && !hub->is_crowded) {
        hub->is_crowded = true;
        return n;
    }
    cost += n > 0 ? queue_change(m, v, n, steps) : 0;
    hub->is_crowded = n == most;
    hub->matched += !hub->is_crowded;
    return cost;
}

void watch_queues_fill(struct mvcc *m, size_t steps)
{
    struct watch_hub *hub = &m->hub;

    decree_assert(m->delivering);
    if (hub->cap_found <= steps) {
        hub->cap_found = steps + 1;
        hub->found = xreallocarray(hub->found, hub->cap_found, sizeof(struct watch_group *));
    }
    if (hub->n_watchers == hub->n_slow) {
        hub->matched = m->history.end;
        hub->is_crowded = false;
    }
    for (size_t cost = 0; hub->matched < m->history.end && cost < MATCHES_PER_STEP * steps;) {
        cost += match_next(m, steps);
    }
    hub->n_late = hub->matched < m->history.end ? hub->n_late : 0;
}

/* ---- from queues to watchers ---- */

/* Chooses the batch. It is empty while the first revision is incomplete. */
static void begin_pass(const struct mvcc *m, struct watch_queue *q, size_t steps)
{
    int64_t end = unmatched(m);
    struct amount b = {0};

    decree_assert(q->next == NULL);
    for (; b.n < q->all.n && revision_at(q, b.n) < end; b.n++) {
        if (b.n > 0 && revision_at(q, b.n) != revision_at(q, b.n - 1) &&
            (2 * b.n >= steps || b.bytes >= WATCH_BATCH_BYTES)) {
            end = revision_at(q, b.n - 1) + 1;
            break;
        }
        b.bytes += q->events[b.n]->bytes;
    }
    q->batch = b;
    q->revision = end - 1;
    q->next = b.n > 0 ? q->group->members.next : &q->group->members;
}

/* False: ask the member again in the next delivery. It has no room until the output
 * has been sent. */
static bool tell_member(
    struct watch_hub *hub, const struct watch_queue *q, struct watcher *w, bool may_wait)
{
    size_t n = 0;

    decree_assert(w->group == q->group);
    watch_hub_reserve(hub, q->batch.n);
    for (size_t i = 0; i < q->batch.n; i++) {
        struct watch_event *e = &q->events[i]->event;

        if (watcher_wants(w, e->kv.mod_revision, e->is_delete)) {
            hub->batch[n++] = e;
        }
    }
    if (n > 0 && watcher_is_ready(w)) {
        (void)watcher_tell(hub, w, n, q->revision);
        return true;
    }
    if (n > 0 && may_wait) {
        return false;
    }
    if (n > 0) {
        /* The watcher wanted no change before these events; older revisions may be compacted. */
        w->next_revision = hub->batch[0]->kv.mod_revision;
        watcher_set_state(hub, w, WATCHER_FULL);
    }
    return true;
}

static size_t steps_to_tell(const struct watcher *w, struct amount batch)
{
    size_t copied = w->copies ? batch.bytes : MIN(batch.bytes, batch.n * COPY_BYTES_MAX) / 4;

    return WATCH_CALL_STEPS + batch.n / COPIES_PER_STEP + copied / WATCH_STEP_BYTES;
}

/* Gives the queue a turn. Returns the steps that it took, after `spent` steps of other turns. If
 * this delivery itself may have filled a consumer, it ends, and the next begins with that consumer.
 */
static size_t serve(struct mvcc *m, struct watch_queue *q, size_t steps, size_t spent)
{
    size_t encoding = 0, cost = 0;

    decree_assert(q->group == NULL || !q->group->is_detached);
    if (q->group != NULL && q->next == NULL) {
        begin_pass(m, q, steps);
        encoding = q->batch.n / 2 + q->batch.bytes / WATCH_STEP_BYTES;
    }
    while (q->group != NULL && q->next != &q->group->members && cost <= steps / QUEUE_TURNS) {
        struct watcher *w = list_entry(q->next, struct watcher, link);
        bool may_wait = spent + cost > steps / QUEUE_TURNS / 2;

        q->next = q->next->next;
        cost += steps_to_tell(w, q->batch);
        if (!tell_member(&m->hub, q, w, may_wait)) {
            q->next = &w->link;
            list_del(&q->link);
            list_add_head(&m->hub.queues, &q->link);
            return steps;
        }
    }
    if (q->group != NULL && q->next == &q->group->members) {
        drop(&m->hub, q, 0, q->batch.n);
        q->next = NULL;
    }
    cost += q->group == NULL ? TRIM_EVENTS / MATCHES_PER_STEP : 0;
    if (q->all.n == 0 || (q->group == NULL && trim(&m->hub, q))) {
        queue_free(&m->hub, q);
    }
    return encoding + cost + 1;
}

void watch_queues_tell(struct mvcc *m, size_t steps)
{
    struct list *queues = &m->hub.queues;

    decree_assert(m->delivering);
    for (size_t cost = 0; cost < steps && !list_empty(queues);) {
        struct watch_queue *q = list_entry(queues->next, struct watch_queue, link);

        list_del(&q->link);
        list_add_tail(queues, &q->link);
        cost += serve(m, q, steps, cost);
    }
}

/* ---- groups that fell behind ---- */

struct watcher *watch_queues_next_behind(struct watch_hub *hub, struct watch_debt *ret_debt)
{
    struct watch_queue *q = list_entry(hub->behind.next, struct watch_queue, link);

    decree_assert(!list_empty(&hub->behind));
    if (trim(hub, q) && q->group == NULL) {
        queue_free(hub, q);
        return NULL;
    }
    if (q->group == NULL) {
        return NULL;
    }
    list_del(&q->link);
    list_add_tail(&hub->behind, &q->link);
    *ret_debt = q->debt;
    return list_entry(q->group->members.next, struct watcher, link);
}
