/* The replica on a libuv loop. Callbacks of sockets, timers and the log's thread give it requests,
 * messages, ticks and finished writes, and each of them makes a turn due. The loop's owner calls
 * node_turn before the loop sleeps. The log's thread wakes the loop through an eventfd.
 *
 * A uv_async_t would be slower. If the woken loop takes the waker's processor, libuv 1.44 spins and
 * calls sched_yield until uv_async_send has returned. On a busy machine that takes milliseconds. */
#include <sys/eventfd.h>
#include <unistd.h>

#include "node_impl.h"

/* Most iterations take less than a millisecond, since the replica cuts long work into slices. */
static const uint64_t iteration_bounds_us[STORE_HISTOGRAM_BUCKETS] = {100, 200, 500, 1000, 2000,
    4000, 8000, 16000, 32000, 64000, 128000, 256000, 512000, 1000000, 2000000, 5000000};

/* Adds the time since the last call, without the time in which the loop slept. It covers the
 * complete iteration, also the API server's work. */
static void count_iteration(struct node *n)
{
    uint64_t now = uv_hrtime(), slept = uv_metrics_idle_time(n->loop);

    store_histogram_add(&n->iterations, (now - n->turn_ns - (slept - n->slept_ns)) / 1000);
    n->turn_ns = now;
    n->slept_ns = slept;
}

void node_turn(struct node *n)
{
    if (n->peers == NULL) {
        return; /* the links and the replica are closed already */
    }
    count_iteration(n);
    if (n->due) {
        n->due = false;
        peers_report(n->peers);
        if (replica_turn(n->replica)) {
            n->due = true;
        }
        node_after_turn(n);
    }
}

bool node_turn_is_due(const struct node *n)
{
    return n->due && n->peers != NULL;
}

static void on_disk(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    struct node *n = poll->data;
    eventfd_t count;

    (void)eventfd_read(n->disk_fd, &count);
    if (n->state == NODE_RUNNING || n->state == NODE_LEAVING) {
        replica_disk(n->replica);
    }
}

void node_wake_disk(void *data)
{
    struct node *n = data;

    (void)eventfd_write(n->disk_fd, 1);
}

static void on_tick(uv_timer_t *timer)
{
    struct node *n = timer->data;

    replica_tick(n->replica);
    node_joiners_tick(n);
    node_links_tick(n);
    node_vitals_tick(n);
}

/* ---- handles ---- */

void node_loop_init(struct node *n)
{
    (void)uv_loop_configure(n->loop, UV_METRICS_IDLE_TIME);
    (void)uv_timer_init(n->loop, &n->tick);
    (void)uv_timer_init(n->loop, &n->limit);
    n->disk_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (n->disk_fd < 0 || uv_poll_init(n->loop, &n->disk, n->disk_fd) < 0 ||
        uv_poll_start(&n->disk, UV_READABLE, on_disk) < 0) {
        decree_fatal("no descriptor is left for waking the loop");
    }
    n->tick.data = n->limit.data = n->disk.data = n;
    n->handles = 3;
}

void node_loop_start(struct node *n, unsigned tick_ms)
{
    n->iterations.bounds_us = iteration_bounds_us;
    n->turn_ns = uv_hrtime();
    n->slept_ns = uv_metrics_idle_time(n->loop);
    (void)uv_timer_start(&n->tick, on_tick, tick_ms, tick_ms);
    node_wake_disk(n); /* reports writes which finished while the replica was opened */
}

static void on_handle_closed(uv_handle_t *h)
{
    node_release(h->data);
}

void node_loop_close(struct node *n)
{
    uv_close((uv_handle_t *)&n->tick, on_handle_closed);
    uv_close((uv_handle_t *)&n->limit, on_handle_closed);
    uv_close((uv_handle_t *)&n->disk, on_handle_closed);
    close(n->disk_fd); /* the log's threads have ended */
}
