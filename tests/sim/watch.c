/* Clients' watches: of one key or of all keys, from an old revision on. When its member goes down,
 * a watch continues at another member, from the next revision on. Some watches stop reading for a
 * while. The history records each event and each progress notification. */
#include "world.h"

#include <stdio.h>

enum { LOOK_MS = 150, AGAIN_MS = 40, ALL_KEYS = SIM_KEYS_MAX };

static void later(struct world *w, struct watch *x, uint64_t ms)
{
    world_push(w,
        (struct event){.at_us = w->now_us + ms * SIM_MS,
            .kind = EVENT_WATCH,
            .to = (uint32_t)(x - w->watches),
            .token = x->life});
}

static struct member *member_of(struct watch *x)
{
    return &x->w->members[x->member];
}

static void forget_parts(struct watch *x)
{
    arena_deinit(&x->arena);
    x->n_changes = 0;
}

static bool on_part(struct watcher *watcher, struct watch_event *const *events, size_t n)
{
    struct watch *x = container_of(watcher, struct watch, watcher);
    struct history_change *all = arena_calloc(&x->arena, x->n_changes + n, sizeof(*all));

    for (size_t i = 0; i < x->n_changes; i++) {
        all[i] = x->changes[i];
    }
    for (size_t i = 0; i < n; i++) {
        struct history_change c = change_of(events[i]);

        c.key = arena_copy(&x->arena, c.key);
        c.value = arena_copy(&x->arena, c.value);
        all[x->n_changes++] = c;
    }
    x->changes = all;
    return !x->stalled;
}

static bool on_events(
    struct watcher *watcher, struct watch_event *const *events, size_t n, int64_t revision)
{
    struct watch *x = container_of(watcher, struct watch, watcher);
    bool is_mute = member_is_mute(member_of(x));

    if (!is_mute) {
        (void)on_part(watcher, events, n);
        history_watch_events(
            x->w->history, x->number, x->w->now_us, revision, x->changes, x->n_changes);
        x->w->counts.watch_events += x->n_changes;
        x->next_revision = revision + 1;
    }
    forget_parts(x);
    return is_mute || !x->stalled;
}

/* The verdict accepts only compactions that somebody asked for, which may be the store itself. */
static void note_own_compaction(struct world *w, int64_t revision)
{
    if (w->set.history_ms != 0 || w->set.quota_bytes < SIM_QUOTA_BYTES) {
        (void)history_begin(w->history, w->now_us,
            &(struct history_call){.kind = HISTORY_COMPACT, .expected = revision});
    }
}

static void on_end(struct watcher *watcher, enum watch_end why _unused_)
{
    struct watch *x = container_of(watcher, struct watch, watcher);
    struct member *m = member_of(x);

    x->added = false;
    forget_parts(x);
    if (!member_is_mute(m)) {
        int64_t compacted = mvcc_compacted(m->replica->mvcc);

        note_own_compaction(x->w, compacted);
        history_watch_compacted(x->w->history, x->number, compacted);
        x->next_revision = MAX(x->next_revision, compacted);
    }
    later(x->w, x, AGAIN_MS);
}

static const struct watch_ops ops = {.events = on_events, .part = on_part, .end = on_end};

static void attach(struct world *w, struct watch *x)
{
    struct history_watch h = {.start_revision = x->next_revision};

    for (size_t i = 0; i < w->n && !member_is_up(member_of(x)); i++) {
        x->member = (x->member + 1) % (uint32_t)w->n;
    }
    if (!member_is_up(member_of(x)) || member_of(x)->replica->state != REPLICA_RUNNING) {
        later(w, x, AGAIN_MS);
        return;
    }
    if (x->key >= ALL_KEYS) {
        (void)snprintf(x->text, sizeof(x->text), "k");
        h.range_end = BYTES_LITERAL("l");
    } else {
        (void)snprintf(x->text, sizeof(x->text), "k%" PRIu64, x->key);
    }
    h.key = bytes_str(x->text);
    x->number = history_watch_begin(w->history, w->now_us, &h);
    x->watcher = (struct watcher){
        .key = h.key, .range_end = h.range_end, .start_revision = x->next_revision, .ops = &ops};
    x->added = true;
    store_watch_add(member_of(x)->replica, &x->watcher);
    member_poke(member_of(x));
    later(w, x, LOOK_MS);
}

static void detach(struct watch *x)
{
    if (x->added) {
        store_watch_remove(member_of(x)->replica, &x->watcher);
        x->added = false;
    }
    forget_parts(x);
}

/* Has it got all events? This is the claim of a progress notification. */
static bool has_all_events(struct watch *x)
{
    struct member *m = member_of(x);

    return x->added && m->replica->state == REPLICA_RUNNING && !x->stalled &&
        mvcc_watch_is_synced(m->replica->mvcc, &x->watcher);
}

void watch_step(struct world *w, const struct event *e)
{
    struct watch *x = &w->watches[e->to];

    if (e->token != x->life || !x->wanted) {
        return;
    }
    if (x->stalled && w->now_us >= x->until_us) {
        x->stalled = false;
        if (x->added) {
            store_watch_resume(member_of(x)->replica, &x->watcher);
            member_poke(member_of(x));
        }
    }
    if (!x->added) {
        attach(w, x);
        return;
    }
    if (has_all_events(x)) {
        int64_t revision = store_header(member_of(x)->replica).revision;

        history_watch_progress(w->history, x->number, revision);
        x->next_revision = MAX(x->next_revision, revision + 1);
    }
    if (w->phase == PHASE_LOAD || x->stalled) {
        later(w, x, LOOK_MS);
    }
}

void watch_do(struct world *w, const struct item *item)
{
    struct watch *x = &w->watches[item->args[0] % SIM_WATCHES_MAX];

    w->counts.items[item->kind]++;
    if (item->kind == ITEM_watch_stall) {
        x->stalled = x->wanted;
        x->until_us = w->now_us + item->args[1] * SIM_MS;
        later(w, x, item->args[1]);
        return;
    }
    detach(x);
    *x = (struct watch){.w = w,
        .wanted = true,
        .life = x->life + 1,
        .key = item->args[1],
        .member = (uint32_t)((item->args[0] + item->at_ms) % w->n),
        .next_revision = MAX(w->truth.revision - (int64_t)item->args[2], (int64_t)1)};
    attach(w, x);
}

void watches_on_gone(struct world *w, const struct member *m)
{
    for (size_t i = 0; i < SIM_WATCHES_MAX; i++) {
        struct watch *x = &w->watches[i];

        if (x->added && x->member == m->i) {
            if (m->replica != NULL) {
                detach(x);
            }
            x->added = false;
            forget_parts(x);
            later(w, x, AGAIN_MS);
        }
    }
}

size_t watches_behind(struct world *w)
{
    size_t behind = 0;

    for (size_t i = 0; i < SIM_WATCHES_MAX; i++) {
        behind += w->watches[i].wanted && !has_all_events(&w->watches[i]);
    }
    return behind;
}

void watches_settle(struct world *w)
{
    for (size_t i = 0; i < SIM_WATCHES_MAX; i++) {
        if (w->watches[i].wanted) {
            history_watch_settled(w->history, w->watches[i].number, w->truth.revision);
        }
    }
}
