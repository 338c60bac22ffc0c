/* The API server as a whole: its part of a loop iteration, its start and its stop. */
#include "api.h"

#include <sys/resource.h>

#include "api_impl.h"
#include "conn_tls.h"
#include "h2.h"
#include "host_expiry.h"
#include "login.h"
#include "pages.h"
#include "rpc.h"
#include "v2.h"
#include "watch_stream.h"

enum {
    LEADERLESS_MS = 3000,      /* three times etcd's default */
    FREED_BYTES_MIN = 4 << 20, /* a hundred handshakes */
    FREED_PAUSE_MS = 5000,     /* each report delays the trim, and each trim takes time */
    TOKEN_TTL_S = 24 * 60 * 60,
};

/* ---- once in each loop iteration ---- */

/* Sets the shares of connections for the next iteration, from the load of the last. A connection
 * without company may have any number of calls in the store. So may all without a leader: requests
 * do not wait for each other then, and each should get its error in time. */
static void set_shares(struct api *api)
{
    bool company =
        api->company_ms != 0 && uv_now(api->loop) - api->company_ms < (uint64_t)CALLS_COMPANY_MS;
    bool shared = api->shares_calls;

    api->turn_share = api_turn_share(api->turn_busy);
    api->turn_busy = 0;
    api->shares_calls = company && store_has_leader(api->store);
    if (shared && !api->shares_calls) {
        list_for_each (it, &api->conns) {
            /* conn_flush submits all queued requests. */
            conn_mark_dirty(list_entry(it, struct conn, link));
        }
    }
}

static size_t owner_holds(const struct conn *c)
{
    return budget_held_by_owner(c->api->budgets, c->budget_id, BUDGET_WAITING);
}

/* Many stuck clients may fill the budget with a little each. A client with a single large value
 * then holds most, but would soon give it back. So a stuck client loses in its place: any, if that
 * client's owner holds little too, and otherwise one of the same owner. */
static struct conn *stuck_or(struct api *api, struct conn *largest)
{
    const struct budget_owner *owner = budget_owner(api->budgets, largest->budget_id);

    if (conn_is_stuck(largest) || largest->counted > CONN_BYTES_HIGH) {
        return largest;
    }
    list_for_each (it, &api->holding) {
        struct conn *c = list_entry(it, struct conn, holding);

        if (conn_is_stuck(c) &&
            (owner_holds(largest) <= CONN_BYTES_HIGH ||
                budget_owner(api->budgets, c->budget_id) == owner)) {
            return c;
        }
    }
    return largest;
}

void api_make_room(struct api *api)
{
    struct conn *c;

    for (enum budget kind = 0; kind < BUDGETS; kind++) {
        while ((c = budget_loser(api->budgets, kind, 0)) != NULL) {
            conn_lose(kind == BUDGET_WAITING ? stuck_or(api, c) : c, kind);
        }
    }
    if (api->oversized != NULL && api->oversized->out_counted > LARGE_REPLY_BYTES_MAX) {
        exchange_lose(api->oversized);
    }
}

/* ---- reads whose replies found no room ----
 *
 * Room goes to the owner that holds least, so nobody waits behind the many reads of a client that
 * does not take its replies. Such a client gets room in the second half of the budget only once in
 * ROOM_WAIT_MS. Otherwise the loop would spend its time on making megabytes, dropping them, and
 * making more. */

static size_t room_limit(const struct conn *c)
{
    return c->has_waited || owner_holds(c) <= CONN_BYTES_LOW ? api_waiting_bytes_max(c->api)
                                                             : api_waiting_bytes_max(c->api) / 2;
}

bool api_has_room(const struct conn *c, size_t bytes)
{
    return bytes <= CONN_BYTES_LOW || c->api->held + c->api->large_bytes + bytes <= room_limit(c);
}

void api_wait_for_room(struct conn *c, size_t bytes)
{
    struct api *api = c->api;

    c->has_waited = false;
    c->room_bytes = MAX(list_empty(&c->room) ? 0 : c->room_bytes, bytes);
    if (list_empty(&c->room)) {
        list_add_tail(&api->room_waiting, &c->room);
    }
    api->held_without_room = SIZE_MAX;
    if (list_empty(&api->room.link)) {
        deadline_set(&api->deadlines, &api->room, ROOM_WAIT_MS);
    }
}

static bool fits_now(const struct conn *c)
{
    return c->api->oversized == NULL || api_has_room(c, c->room_bytes);
}

static bool fits_after_losses(const struct conn *c)
{
    return c->room_bytes <= api_waiting_bytes_max(c->api);
}

/* The next connection with a reply that fits, or NULL. */
static struct conn *next_waiting(const struct api *api, bool (*fits)(const struct conn *c))
{
    struct conn *found = NULL;

    list_for_each (it, &api->room_waiting) {
        struct conn *c = list_entry(it, struct conn, room);

        if (fits(c) && (found == NULL || owner_holds(c) < owner_holds(found))) {
            found = c;
        }
    }
    return found;
}

/* Clients that read would have made room by now. */
static void on_room_wait(struct deadline *room)
{
    struct api *api = container_of(room, struct api, room);
    struct conn *c = next_waiting(api, fits_after_losses), *loser;

    while (c != NULL &&
        (loser = budget_loser(api->budgets, BUDGET_WAITING, c->room_bytes)) != NULL &&
        owner_holds(loser) > owner_holds(c)) {
        conn_lose(loser, BUDGET_WAITING);
    }
    if (c != NULL) {
        c->has_waited = true;
        api->held_without_room = SIZE_MAX;
    }
    if (!list_empty(&api->room_waiting)) {
        deadline_set(&api->deadlines, room, ROOM_WAIT_MS);
    }
}

static void resume_waiting(struct api *api)
{
    size_t held = api->held + api->large_bytes;
    struct conn *c;

    if (api->oversized != NULL && held >= api->held_without_room) {
        api->held_without_room = held;
        return; /* thousands may wait: search only after memory was freed */
    }
    c = next_waiting(api, fits_now);
    api->held_without_room = c != NULL ? SIZE_MAX : held;
    if (c != NULL) {
        list_del(&c->room);
        conn_mark_dirty(c); /* conn_flush submits its reads */
    }
}

/* Ends the watches, waits and waiters that are not allowed any more, some in each iteration. Each
 * checks its rights itself before an event, so none gets events that came after the change. */
static void check_watches(struct api *api)
{
    uint64_t end_ns;

    if (api->auth_seen != api_rights(api)) {
        api->auth_seen = api_rights(api);
        v2_check_guests(api->v2);
        watch_streams_check(api);
        list_splice_tail(&api->doubted, &api->guarded);
    }
    end_ns = list_empty(&api->doubted) ? 0 : uv_hrtime() + SWEEP_TURN_US * UINT64_C(1000);
    while (!list_empty(&api->doubted) && uv_hrtime() < end_ns) {
        struct exchange *ex = list_entry(api->doubted.next, struct exchange, guarded);

        list_del(&ex->guarded);
        list_add_tail(&api->guarded, &ex->guarded);
        ex->service->rights_changed(ex);
    }
}

/* Returns true if connections still wait. */
static bool serve_turns(struct api *api)
{
    struct list *link;

    while ((link = conn_turns_next(&api->turns)) != NULL) {
        api->turns.steps_ns += conn_take_turn(list_entry(link, struct conn, turn));
    }
    while ((link = conn_turns_next_cheap(&api->turns)) != NULL) {
        api->turns.cheap_ns += conn_take_turn(list_entry(link, struct conn, turn));
    }
    return conn_turns_end_iteration(&api->turns);
}

static void note_freed(struct api *api)
{
    size_t held = budget_total(api->budgets, BUDGET_STREAMS) + api->held +
        (api->oversized != NULL ? api->oversized->out_counted : 0);

    api->held_peak = MAX(api->held_peak, held);
    if (api->held_peak - held > FREED_BYTES_MIN && api->options.memory_freed != NULL &&
        uv_now(api->loop) >= api->freed_ms + FREED_PAUSE_MS) {
        api->freed_ms = uv_now(api->loop);
        api->held_peak = held;
        api->options.memory_freed(api->options.data);
    }
}

bool api_flush(struct api *api)
{
    size_t written = 0;
    uint64_t end_ns;
    struct list now;
    bool unchecked = api->n_unchecked > 0 && conn_tls_recheck(api);
    bool has_pages = pages_turn(api);
    bool has_waits = v2_turn(api->v2);
    bool has_blocks;

    check_watches(api);
    watch_streams_sweep(api);
    set_shares(api);
    api_make_room(api);
    list_init(&now);
    list_splice_tail(&now, &api->dirty);
    end_ns = uv_hrtime() + WRITES_TURN_US * UINT64_C(1000);
    for (size_t n = 0; !list_empty(&now) && written < WRITE_TURN_BYTES_TOTAL &&
         (n < WRITES_TURN_MIN || uv_hrtime() < end_ns);
         n++) {
        struct conn *c = list_entry(now.next, struct conn, dirty);

        list_del(&c->dirty);
        written += conn_flush(c) + WRITE_WEIGHT;
    }
    if (!list_empty(&now)) {
        /* The connections left over are the first in the next iteration. */
        list_splice_tail(&now, &api->dirty);
        list_splice_tail(&api->dirty, &now);
    }
    resume_waiting(api);
    note_freed(api);
    watch_streams_resume(api);
    has_blocks = h2_turn(api) || exchange_free_expired(api);
    return serve_turns(api) || has_blocks || !list_empty(&api->dirty) || unchecked || has_pages ||
        has_waits || !list_empty(&api->resuming) || !list_empty(&api->sweeping) ||
        !list_empty(&api->doubted) || !list_empty(&api->owing);
}

void api_recheck_certificates(struct api *api)
{
    api->n_unchecked = api->n_conns;
}

/* ---- start ---- */

static void on_grace(struct deadline *grace);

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

static struct budgets *budgets(const struct api *api)
{
    const size_t limits[BUDGETS] = {
        [BUDGET_CONNECTIONS] = connections_max(),
        [BUDGET_WAITING] = api_waiting_bytes_max(api),
        [BUDGET_STREAMS] = STREAM_BYTES_TOTAL_MAX,
        [BUDGET_SNAPSHOTS] = STORE_SNAPSHOTS_MAX - 1,
        [BUDGET_PASSWORDS] = PASSWORDS_MAX,
    };

    return budgets_new(limits);
}

struct api *api_new(uv_loop_t *loop, struct store *store, const struct api_options *options)
{
    struct api *api = xcalloc(1, sizeof(*api));
    struct api_options *o = &api->options;

    api->loop = loop;
    api->store = store;
    if (options != NULL) {
        *o = *options;
    }
    o->leaderless_ms = o->leaderless_ms != 0 ? o->leaderless_ms : LEADERLESS_MS;
    o->stream_stall_ms = o->stream_stall_ms != 0 ? o->stream_stall_ms : STREAM_STALL_MS;
    o->progress_interval_ms =
        o->progress_interval_ms != 0 ? o->progress_interval_ms : PROGRESS_INTERVAL_MS;
    o->progress_interval_ms = MAX(o->progress_interval_ms, (unsigned)PROGRESS_INTERVAL_MIN_MS);
    o->token_ttl_s = o->token_ttl_s != 0 ? o->token_ttl_s : TOKEN_TTL_S;
    o->txn_ops_max = o->txn_ops_max != 0 ? o->txn_ops_max : (size_t)TXN_OPS_MAX;
    token_uses_init(&api->token_uses);
    passwords_init(&api->passwords, loop, o->bcrypt_cost != 0 ? o->bcrypt_cost : BCRYPT_COST);
    list_init(&api->listeners);
    list_init(&api->conns);
    list_init(&api->dirty);
    list_init(&api->leader_streams);
    list_init(&api->large_pages);
    list_init(&api->guarded);
    list_init(&api->doubted);
    list_init(&api->owing);
    list_init(&api->watch_streams);
    list_init(&api->sweeping);
    list_init(&api->resuming);
    list_init(&api->pool);
    list_init(&api->room_waiting);
    list_init(&api->holding);
    list_init(&api->decoder.waiting);
    backlog_init(&api->backlog);
    conn_turns_init(&api->turns);
    api->turn_share = REQUESTS_TURN_MAX;
    api->budgets = budgets(api);
    api->locks = locks_new(store);
    deadlines_init(&api->deadlines, loop);
    deadline_init(&api->pool_end, exchange_expire_pool);
    deadline_init(&api->leader_check, rpc_check_leader);
    deadline_init(&api->slow_login, login_resume_slow);
    deadline_init(&api->grace, on_grace);
    deadline_init(&api->room, on_room_wait);
    h2_global_init(api);
    api->read_buffer = xmalloc(READ_BUFFER_BYTES);
    api->v2 = api->options.enable_v2 ? v2_new(api) : NULL;
    api->expiry = api->options.has_own_ca ? host_expiry_new(api->store, &api->deadlines) : NULL;
    return api;
}

/* ---- stop ----
 *
 * Listeners and quiet connections close at once, other connections when their calls have ended or
 * STOP_GRACE_MS is over. Waiters for locks have the same time to leave their queues. The timer
 * closes last. */

void api_handle_closed(struct api *api)
{
    decree_assert(api->handles > 0);
    api->handles--;
    if (api->state == API_CLOSING && api->handles == 0) {
        void (*cb)(void *) = api->stop_cb;
        void *data = api->stop_data;

        h2_global_deinit(api);
        (void)budgets_free(api->budgets);
        token_uses_deinit(&api->token_uses);
        free(api->read_buffer);
        strbuf_deinit(&api->plain);
        free(api);
        cb(data);
    }
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct deadlines *ds = handle->data;

    api_handle_closed(container_of(ds, struct api, deadlines));
}

static void on_passwords_idle(struct passwords *p)
{
    api_handle_closed(container_of(p, struct api, passwords));
}

static void close_all(struct api *api)
{
    api->state = API_CLOSING;
    decree_assert(api->n_exchanges == 0 && api->n_large == 0);
    while (!list_empty(&api->sweeping)) {
        watch_streams_sweep(api);
    }
    deadline_drop(&api->leader_check);
    deadline_drop(&api->pool_end);
    deadline_drop(&api->h2_spares_end);
    deadline_drop(&api->slow_login);
    deadline_drop(&api->grace);
    deadline_drop(&api->room);
    deadline_drop(&api->backlog.look);
    exchange_expire_pool(&api->pool_end);
    while (exchange_free_expired(api)) {}
    api->locks = locks_free(api->locks);
    api->v2 = v2_free(api->v2);
    api->expiry = host_expiry_free(api->expiry);
    if (api->passwords.running > 0) { /* cancelled jobs, which cannot be interrupted */
        api->handles++;
        api->passwords.idle = on_passwords_idle;
    }
    api->handles++;
    deadlines_close(&api->deadlines, on_timer_closed);
}

static bool is_drained(const struct api *api)
{
    return api->n_conns == 0 &&
        (!locks_are_leaving(api->locks) || uv_now(api->loop) >= api->grace_end_ms);
}

void api_conn_gone(struct api *api)
{
    if (api->state == API_DRAINING && is_drained(api)) {
        close_all(api);
    }
}

static void on_grace(struct deadline *grace)
{
    struct api *api = container_of(grace, struct api, grace);

    if (is_drained(api)) {
        close_all(api);
        return;
    }
    if (uv_now(api->loop) < api->grace_end_ms) {
        size_t left = STOP_SLICE_STREAMS;

        list_for_each_safe (it, &api->conns) {
            conn_drain(list_entry(it, struct conn, link), &left);
        }
        deadline_set(&api->deadlines, grace, left > 0 ? DEADLINE_SLACK_MS : 1);
        return;
    }
    if (api->n_conns > 0) {
        log_info("closes connections with calls under way, since the process stops connections=%zu",
            api->n_conns);
    }
    list_for_each_safe (it, &api->conns) {
        conn_close(list_entry(it, struct conn, link));
    }
}

void api_stop(struct api *api, void (*cb)(void *data), void *data)
{
    decree_assert(api->state == API_RUNNING);
    api->state = API_DRAINING;
    api->stop_cb = cb;
    api->stop_data = data;
    api->grace_end_ms = uv_now(api->loop) + STOP_GRACE_MS;
    listeners_close(api);
    on_grace(&api->grace);
}
