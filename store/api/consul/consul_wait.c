/* A blocking query watches first and reads afterwards, so it holds no reply while it waits:
 *
 *     new --> waiting --event, compaction, time--> woken --a place is free--> awake --> ended
 *
 * The watch begins behind the client's index, so it also sees a change from before the request. A
 * request waits once: Consul's clients expect replies without a change. The read checks the rights
 * anew. One put may wake thousands of requests; only a few of them read at a time.
 *
 * A wait without an event returns the client's index, as clients take another index for a change.
 * That index soon lies before the compaction, where no watch can begin. So the member remembers up
 * to which revision the ranges were quiet, and the client's next watch begins there. */
#include "consul_wait.h"

#include "duration.h"
#include "url_text.h"

enum {
    WAIT_DEFAULT_MS = 5 * 60 * 1000,
    WAIT_MAX_MS = 10 * 60 * 1000,
    JITTER_PART = 16,
    AWAKE_MAX = 32,
    LAG_REVISIONS_MAX = 1000,
    LEADERLESS_MS = 5000, /* longer than an election: the majority may be writing elsewhere */
};

enum wait_state { WAIT_NEW, WAIT_WAITING, WAIT_WOKEN, WAIT_AWAKE, WAIT_ENDED };

struct wait_range {
    struct watcher watcher;
    struct consul_request *request; /* NULL: the watcher is not in the store */
};

struct consul_wait {
    struct consul_request *request;
    enum wait_state state;
    int64_t index;
    uint64_t ms;
    uint64_t hash;    /* for consul.quiet */
    bool is_quiet;    /* the watchers have seen no change since the index */
    struct list link; /* in consul.waiting or consul.woken */
    struct wait_range ranges[CONSUL_WAIT_RANGES_MAX];
};

const char *consul_wait_parse(struct consul_request *r)
{
    static const struct duration_rule rule = {.max_ms = INT64_MAX};
    const char *index_text = consul_param(r, "index"), *wait_text = consul_param(r, "wait");
    uint64_t index = 0, ms = 0;

    if (wait_text != NULL && wait_text[0] != '\0' &&
        duration_parse(wait_text, &rule, &ms, NULL) < 0) {
        return "Invalid wait time";
    }
    if (index_text != NULL && index_text[0] != '\0' && !url_number(bytes_str(index_text), &index)) {
        return "Invalid index";
    }
    if (index != 0) {
        r->wait = arena_alloc(&r->arena, sizeof(*r->wait));
        *r->wait = (struct consul_wait){.request = r,
            .index = (int64_t)MIN(index, (uint64_t)INT64_MAX - 1),
            .ms = ms != 0 ? MIN(ms, (uint64_t)WAIT_MAX_MS) : WAIT_DEFAULT_MS};
        list_init(&r->wait->link);
    }
    return NULL;
}

int64_t consul_wait_index(const struct consul_request *r)
{
    return r->wait != NULL && r->wait->state == WAIT_NEW ? r->wait->index : 0;
}

static void stop_watching(struct consul_request *r)
{
    for (size_t i = 0; i < CONSUL_WAIT_RANGES_MAX; i++) {
        if (TAKE_PTR(r->wait->ranges[i].request) != NULL) {
            store_watch_remove(r->consul->store, &r->wait->ranges[i].watcher);
        }
    }
}

/* Through a job, so that no request ends inside a watcher's callback, or inside another request. */
static void read_now(struct consul_request *r)
{
    r->has_caught_up = false;
    consul_yield(r, consul_again);
}

static void admit_woken(struct consul *c)
{
    while (c->n_awake < AWAKE_MAX && !list_empty(&c->woken)) {
        struct consul_wait *w = list_entry(c->woken.next, struct consul_wait, link);

        list_del(&w->link);
        w->state = WAIT_AWAKE;
        c->n_awake++;
        read_now(w->request);
    }
}

static struct consul_quiet *quiet_of(const struct consul_request *r)
{
    return &r->consul->quiet[r->wait->hash % CONSUL_QUIET_MAX];
}

/* A watcher that still reads history proves nothing. */
static void note_quiet(struct consul_request *r)
{
    struct consul_wait *w = r->wait;
    int64_t revision = INT64_MAX;

    for (size_t i = 0; i < CONSUL_WAIT_RANGES_MAX && w->is_quiet; i++) {
        if (w->ranges[i].request != NULL) {
            revision = MIN(revision, store_watch_progress(r->consul->store, &w->ranges[i].watcher));
        }
    }
    w->is_quiet = w->is_quiet && revision != 0;
    if (w->is_quiet) {
        *quiet_of(r) = (struct consul_quiet){w->hash, revision};
    }
}

int64_t consul_wait_reply_index(const struct consul_request *r)
{
    return r->wait != NULL && r->wait->is_quiet ? MIN(r->wait->index, r->revision) : r->revision;
}

void consul_wake(struct consul_request *r)
{
    struct consul_wait *w = r->wait;

    if (w != NULL && w->state == WAIT_NEW) {
        w->state = WAIT_ENDED;
    }
    if (w == NULL || w->state != WAIT_WAITING) {
        return;
    }
    note_quiet(r);
    w->state = WAIT_WOKEN;
    list_del(&w->link);
    /* Without a leader a linearizable read takes seconds, and must not hold up stale reads. */
    if (store_has_leader(r->consul->store) || r->is_stale) {
        list_add_tail(&r->consul->woken, &w->link);
        admit_woken(r->consul);
    } else {
        read_now(r);
    }
}

static void wake_for_news(struct consul_request *r)
{
    r->wait->is_quiet = false;
    consul_wake(r);
}

static bool on_part(
    struct watcher *w, struct watch_event *const *events _unused_, size_t n _unused_)
{
    wake_for_news(container_of(w, struct wait_range, watcher)->request);
    return false;
}

static bool on_events(
    struct watcher *w, struct watch_event *const *events, size_t n, int64_t revision _unused_)
{
    return on_part(w, events, n);
}

static void on_compacted(struct watcher *w, enum watch_end why _unused_)
{
    wake_for_news(TAKE_PTR(container_of(w, struct wait_range, watcher)->request));
}

/* A client that comes from Consul, or from before a restore, has an index in the future, and must
 * not sleep through changes. Only a stale read has to wait until this member has caught up. */
static int64_t believed_index(const struct consul_request *r)
{
    int64_t index = consul_wait_index(r), now = store_header(r->consul->store).revision;

    return index > now + (r->is_stale ? LAG_REVISIONS_MAX : 0) ? now : index;
}

static uint64_t hash_of(int64_t index, const struct range_request *ranges, size_t n)
{
    uint64_t parts[1 + 2 * CONSUL_WAIT_RANGES_MAX] = {(uint64_t)index};

    for (size_t i = 0; i < n; i++) {
        parts[2 * i + 1] = bytes_hash(ranges[i].key);
        parts[2 * i + 2] = bytes_hash(ranges[i].range_end);
    }
    return bytes_hash(bytes_make(parts, sizeof(parts)));
}

bool consul_wait(
    struct consul_request *r, const struct range_request *ranges, size_t n, int64_t known)
{
    static const struct watch_ops ops = {.events = on_events, .part = on_part, .end = on_compacted};
    int64_t seen = MAX(believed_index(r), known);
    struct consul *c = r->consul;
    struct consul_wait *w = r->wait;
    uint32_t jitter;

    decree_assert(n <= CONSUL_WAIT_RANGES_MAX);
    if (consul_wait_index(r) == 0 || store_is_learner(c->store)) {
        return false;
    }
    w->hash = hash_of(w->index, ranges, n);
    seen = quiet_of(r)->hash == w->hash ? MAX(seen, quiet_of(r)->revision) : seen;
    if (seen < store_compacted_revision(c->store)) {
        return false;
    }
    /* `known` speaks of the present state alone: the key may have changed before. */
    w->is_quiet = known == 0 && believed_index(r) == w->index;
    for (size_t i = 0; i < n; i++) {
        w->ranges[i] = (struct wait_range){.request = r,
            .watcher = {.key = arena_copy(&r->arena, ranges[i].key),
                .range_end = arena_copy(&r->arena, ranges[i].range_end),
                .start_revision = seen + 1,
                .ops = &ops}};
        store_watch_add(c->store, &w->ranges[i].watcher);
    }
    consul_attempt_end(r);
    arena_deinit(&r->scratch);
    w->state = WAIT_WAITING;
    list_add_tail(&c->waiting, &w->link);
    c->random(&jitter, sizeof(jitter));
    r->owner->wait(r, w->ms + jitter % (w->ms / JITTER_PART + 1));
    return true;
}

void consul_wait_end(struct consul_request *r)
{
    if (r->wait != NULL) {
        stop_watching(r);
        list_del(&r->wait->link);
        r->consul->n_awake -= r->wait->state == WAIT_AWAKE;
        r->wait->state = WAIT_ENDED;
        admit_woken(r->consul);
    }
}

static void fail_without_leader(struct list *waits)
{
    struct list all = LIST_EMPTY_AT(all);

    list_splice_tail(&all, waits);
    while (!list_empty(&all)) {
        struct consul_wait *w = list_entry(all.next, struct consul_wait, link);

        list_del(&w->link);
        if (w->request->is_stale) {
            list_add_tail(waits, &w->link);
        } else {
            consul_fail(w->request, DECREE_ENO_LEADER);
        }
    }
}

void consul_waits_tick(struct consul *c)
{
    if (store_leaderless_ms(c->store) >= LEADERLESS_MS) {
        fail_without_leader(&c->woken);
        fail_without_leader(&c->waiting);
        admit_woken(c);
    }
}
