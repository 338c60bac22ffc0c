/* The server as a whole: its part of a loop iteration, its start and its stop.
 *
 * An iteration has three kinds of work: reads (conn.c), jobs and writes. Each ends after
 * JOBS_RUN_NS, and leaves the rest to the next iteration. */
#include "http_server.h"

#include <sys/resource.h>

#include "conn_tls.h"

/* ---- once in each loop iteration ---- */

static void write_all(struct http_server *server)
{
    uint64_t end_ns = uv_hrtime() + JOBS_RUN_NS;
    struct list now = LIST_EMPTY_AT(now);

    list_splice_tail(&now, &server->dirty);
    while (!list_empty(&now) && uv_hrtime() < end_ns) {
        struct conn *c = list_entry(now.next, struct conn, dirty);

        list_del(&c->dirty);
        conn_flush(c);
    }
    list_splice_head(&server->dirty, &now);
}

bool http_server_flush(struct http_server *server, bool shares_calls)
{
    intake_set_shares(server, shares_calls);
    (void)jobs_run(&server->jobs, uv_hrtime() + JOBS_RUN_NS);
    room_make(server);
    write_all(server);
    room_resume(server);
    server->intake.used_ns = 0;
    return jobs_are_due(&server->jobs) || !list_empty(&server->dirty);
}

static bool begin_handshake(struct job *job)
{
    struct http_server *server = container_of(job, struct http_server, next_handshake);
    struct list *turn = handshake_queue_next(&server->handshakes);

    if (turn != NULL) {
        conn_take_turn(turn);
    }
    return turn != NULL;
}

static void recheck(struct list *guarded)
{
    struct exchange *ex = list_entry(guarded, struct exchange, guarded);

    list_add_tail(&ex->server->guarded, guarded);
    ex->service->rights_changed(ex);
}

void http_server_recheck_rights(struct http_server *server)
{
    job_list_take(&server->to_recheck, &server->guarded);
}

/* ---- stop ----
 *
 * Listeners and quiet connections close at once, other connections when their calls have ended or
 * STOP_GRACE_MS is over. The timer closes last. */

void http_server_unref(struct http_server *server)
{
    decree_assert(server->refs > 0);
    if (--server->refs == 0 && server->state == HTTP_CLOSING) {
        (void)budgets_free(server->budgets);
        free(server->read_buffer);
        strbuf_deinit(&server->plain);
        server->config.hooks->stopped(server);
    }
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct deadlines *ds = handle->data;

    http_server_unref(container_of(ds, struct http_server, deadlines));
}

static void close_all(struct http_server *server)
{
    decree_assert(server->n_exchanges == 0 && server->room.large_bytes == 0);
    server->state = HTTP_CLOSING;
    http_server_ref(server);
    server->config.hooks->closing(server);
    deadline_drop(&server->pool_end);
    deadline_drop(&server->grace);
    deadline_drop(&server->room.wait);
    deadline_drop(&server->backlog.look);
    exchange_free_pool(&server->pool_end);
    deadlines_close(&server->deadlines, on_timer_closed);
}

static bool is_drained(struct http_server *server)
{
    return server->n_conns == 0 &&
        (!server->config.hooks->is_busy(server) || uv_now(server->loop) >= server->grace_end_ms);
}

void http_server_conn_gone(struct http_server *server)
{
    if (server->state == HTTP_DRAINING && is_drained(server)) {
        close_all(server);
    }
}

static void on_grace(struct deadline *grace)
{
    struct http_server *server = container_of(grace, struct http_server, grace);

    if (is_drained(server)) {
        close_all(server);
        return;
    }
    if (uv_now(server->loop) < server->grace_end_ms) {
        size_t left = STOP_SLICE_STREAMS;

        list_for_each_safe (it, &server->conns) {
            conn_drain(list_entry(it, struct conn, link), &left);
        }
        deadline_set(&server->deadlines, grace, left > 0 ? DEADLINE_SLACK_MS : 1);
        return;
    }
    if (server->n_conns > 0) {
        log_info("closes connections with calls under way, since the process stops connections=%zu",
            server->n_conns);
    }
    list_for_each_safe (it, &server->conns) {
        conn_close(list_entry(it, struct conn, link));
    }
}

void http_server_stop(struct http_server *server)
{
    decree_assert(server->state == HTTP_RUNNING);
    server->state = HTTP_DRAINING;
    server->grace_end_ms = uv_now(server->loop) + STOP_GRACE_MS;
    listeners_close(server);
    on_grace(&server->grace);
}

/* ---- start ---- */

/* A quarter of the open files is for the log, for other members and for snapshots. Of few files
 * they get more: strangers can open 128 connections to the peer port. */
static size_t connections_max(void)
{
    enum { OTHER_FILES_MIN = 192 };
    struct rlimit files = {0};
    rlim_t others;

    (void)getrlimit(RLIMIT_NOFILE, &files);
    others = MIN(MAX(files.rlim_cur / 4, (rlim_t)OTHER_FILES_MIN), files.rlim_cur / 4 * 3);
    return MIN((size_t)CONNECTIONS_MAX, (size_t)(files.rlim_cur - others));
}

void http_server_init(struct http_server *server, uv_loop_t *loop, const struct http_config *config)
{
    const size_t limits[BUDGETS] = {
        [BUDGET_CONNECTIONS] = connections_max(),
        [BUDGET_WAITING] = config->waiting_bytes_max,
        [BUDGET_STREAMS] = STREAM_BYTES_TOTAL_MAX,
        [BUDGET_SNAPSHOTS] = config->snapshots_max,
        [BUDGET_PASSWORDS] = PASSWORDS_MAX,
    };

    *server = (struct http_server){.loop = loop,
        .config = *config,
        .budgets = budgets_new(limits),
        .read_buffer = xmalloc(READ_BUFFER_BYTES)};
    list_init(&server->listeners);
    list_init(&server->conns);
    list_init(&server->dirty);
    list_init(&server->guarded);
    list_init(&server->pool);
    list_init(&server->decoder.waiting);
    room_init(&server->room);
    backlog_init(&server->backlog);
    handshake_queue_init(&server->handshakes);
    jobs_init(&server->jobs);
    job_init(&server->next_handshake, begin_handshake);
    job_list_init(&server->turns, &server->jobs, conn_take_turn);
    job_list_init(&server->certificates, &server->jobs, conn_tls_recheck);
    job_list_init(&server->to_recheck, &server->jobs, recheck);
    deadlines_init(&server->deadlines, loop);
    deadline_init(&server->pool_end, exchange_free_pool);
    deadline_init(&server->grace, on_grace);
}
