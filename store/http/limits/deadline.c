/* A deadline waits at the level of its remaining time: level k takes 2^k milliseconds or more. When
 * the earliest deadline of a level is due, all deadlines of the level expire or are placed again.
 * That happens at most once in 2^k ms, so the timer looks at a deadline about twice for each level,
 * however often it fires for other deadlines. */
#include "deadline.h"

#include "job.h"

void deadlines_init(struct deadlines *ds, uv_loop_t *loop)
{
    int r = uv_timer_init(loop, &ds->timer);

    decree_assert(r == 0);
    ds->timer.data = ds;
    for (size_t k = 0; k < DEADLINE_LEVELS; k++) {
        list_init(&ds->levels[k].all);
        ds->levels[k].first_ms = UINT64_MAX;
    }
    list_init(&ds->due);
    ds->next_ms = UINT64_MAX;
}

void deadlines_close(struct deadlines *ds, uv_close_cb cb)
{
    decree_assert(list_empty(&ds->due));
    for (size_t k = 0; k < DEADLINE_LEVELS; k++) {
        decree_assert(list_empty(&ds->levels[k].all));
    }
    uv_close((uv_handle_t *)&ds->timer, cb);
}

void deadline_init(struct deadline *d, void (*expired)(struct deadline *d))
{
    list_init(&d->link);
    d->at_ms = 0;
    d->expired = expired;
}

static void on_timer(uv_timer_t *timer);

static void run_timer(struct deadlines *ds, uint64_t at_ms)
{
    uint64_t now = uv_now(ds->timer.loop);

    ds->next_ms = at_ms;
    (void)uv_timer_start(&ds->timer, on_timer, at_ms > now ? at_ms - now : 0, 0);
}

static void place(struct deadlines *ds, struct deadline *d, uint64_t in_ms)
{
    struct deadline_level *level =
        &ds->levels[MIN(63 - __builtin_clzll(in_ms | 1), DEADLINE_LEVELS - 1)];

    list_add_tail(&level->all, &d->link);
    level->first_ms = MIN(level->first_ms, d->at_ms);
}

static void on_timer(uv_timer_t *timer)
{
    struct deadlines *ds = timer->data;
    uint64_t now = uv_now(timer->loop), next = UINT64_MAX, end_ns = uv_hrtime() + JOBS_RUN_NS;

    for (struct deadline_level *l = ds->levels; l < ds->levels + DEADLINE_LEVELS; l++) {
        if (l->first_ms <= now) {
            list_splice_tail(&ds->due, &l->all);
            l->first_ms = UINT64_MAX;
        }
    }
    ds->next_ms = UINT64_MAX; /* a callback may start the timer for a new deadline */
    while (!list_empty(&ds->due) && uv_hrtime() < end_ns) {
        struct deadline *d = list_entry(ds->due.next, struct deadline, link);

        list_del(&d->link);
        if (d->at_ms > now) {
            place(ds, d, d->at_ms - now);
        } else {
            d->expired(d);
        }
    }
    for (size_t k = 0; k < DEADLINE_LEVELS; k++) {
        next = MIN(next, ds->levels[k].first_ms);
    }
    if (uv_is_closing((uv_handle_t *)timer)) {
        return;
    }
    if (!list_empty(&ds->due)) {
        run_timer(ds, now + 1); /* with 0, libuv before 1.45 would call again without a poll */
    } else if (MAX(next, now + DEADLINE_SLACK_MS) < ds->next_ms) {
        run_timer(ds, MAX(next, now + DEADLINE_SLACK_MS));
    }
}

void deadline_set(struct deadlines *ds, struct deadline *d, uint64_t in_ms)
{
    d->at_ms = uv_now(ds->timer.loop) + in_ms;
    list_del(&d->link);
    place(ds, d, in_ms);
    if (d->at_ms < ds->next_ms) {
        run_timer(ds, d->at_ms);
    }
}

void deadline_drop(struct deadline *d)
{
    list_del(&d->link);
}
