/* The API server as a whole: an HTTP server, and the list of its APIs. Only this file knows them
 * all. docs/internals/changing-the-store.md names the places for another API. */
#include "api.h"

#include "browser.h"
#include "conn_tls.h"
#include "consul_api.h"
#include "login.h"
#include "pages.h"
#include "v2.h"
#include "v3_api.h"

enum {
    LEADERLESS_MS = 3000, /* three times etcd's default */
    TOKEN_TTL_S = 24 * 60 * 60,
};

struct api {
    struct api_env env;
    struct v3 *v3; /* owned, like the other APIs */
    struct v2 *v2;
    struct consul_api *consul;
    struct pages *pages;
    uint64_t rights_seen; /* api_rights */
    void (*stop_cb)(void *data);
    void *stop_data;
};

static struct api *api_of(struct http_server *server)
{
    return container_of(server, struct api, env.http);
}

/* ---- the APIs ---- */

static void open_apis(struct api *api)
{
    api->env.logins = logins_new(&api->env);
    api->v3 = v3_new(&api->env);
    api->v2 = v2_new(&api->env);
    api->consul = consul_api_new(&api->env);
    api->pages = pages_new(&api->env, v3_counters(api->v3));
}

static void close_apis(struct http_server *server)
{
    struct api *api = api_of(server);

    api->pages = pages_free(api->pages);
    api->consul = consul_api_free(api->consul);
    api->v2 = v2_free(api->v2);
    api->v3 = v3_free(api->v3);
    logins_close(TAKE_PTR(api->env.logins));
}

static void take_header(struct exchange *ex, struct bytes name, struct bytes value)
{
    browser_take_header(ex, name, value);
    v3_take_header(ex, name, value);
    consul_api_take_header(ex, name, value);
}

/* Everything else is a page, errors included. A web page cannot send gRPC. */
static struct service *route(const struct exchange *ex)
{
    struct api *api = api_of(ex->server);
    bool is_grpc = ex->is_grpc && ex->verb == VERB_POST;
    struct service *found = NULL;

    if (!ex->conn->port.is_for_monitors && (is_grpc || browser_check(ex) == 0)) {
        found = v3_route(api->v3, ex);
        found = found != NULL ? found : v2_route(api->v2, ex);
        found = found != NULL ? found : consul_api_route(api->consul, ex);
    }
    return found != NULL ? found : pages_service(api->pages);
}

/* Jobs end the watches, waits and waiters that are not allowed any more. Each checks its rights
 * itself before an event, so none gets events that came after the change. */
static void check_rights(struct api *api)
{
    if (api->rights_seen != api_rights(&api->env) && api->env.http.state != HTTP_CLOSING) {
        api->rights_seen = api_rights(&api->env);
        v2_check_guests(api->v2);
        v3_check_watches(api->v3);
        http_server_recheck_rights(&api->env.http);
    }
}

static void on_events_drained(struct conn *c)
{
    v3_resume_watches(api_of(c->server)->v3, c);
}

static bool is_busy(struct http_server *server)
{
    return v3_is_busy(api_of(server)->v3);
}

/* ---- the server ---- */

static void on_stopped(struct http_server *server)
{
    struct api *api = api_of(server);
    void (*cb)(void *) = api->stop_cb;
    void *data = api->stop_data;

    free(api);
    cb(data);
}

static const struct http_hooks hooks = {
    .unix_peer = login_unix_peer,
    .tls_peer = login_tls_peer,
    .header = take_header,
    .route = route,
    .events_drained = on_events_drained,
    .is_busy = is_busy,
    .closing = close_apis,
    .stopped = on_stopped,
};

static void set_defaults(struct api_options *o)
{
    o->leaderless_ms = o->leaderless_ms != 0 ? o->leaderless_ms : LEADERLESS_MS;
    o->stream_stall_ms = o->stream_stall_ms != 0 ? o->stream_stall_ms : STREAM_STALL_MS;
    o->progress_interval_ms =
        o->progress_interval_ms != 0 ? o->progress_interval_ms : PROGRESS_INTERVAL_MS;
    o->progress_interval_ms = MAX(o->progress_interval_ms, (unsigned)PROGRESS_INTERVAL_MIN_MS);
    o->token_ttl_s = o->token_ttl_s != 0 ? o->token_ttl_s : TOKEN_TTL_S;
    o->txn_ops_max = o->txn_ops_max != 0 ? o->txn_ops_max : (size_t)TXN_OPS_MAX;
}

struct api *api_new(uv_loop_t *loop, struct store *store, const struct api_options *options)
{
    struct api *api = xcalloc(1, sizeof(*api));
    struct api_options *o = &api->env.options;

    api->env.store = store;
    if (options != NULL) {
        *o = *options;
    }
    set_defaults(o);
    http_server_init(&api->env.http, loop,
        &(struct http_config){
            .hooks = &hooks,
            .tls = o->tls,
            /* After --max-request-bytes: room for as many of the largest messages. */
            .waiting_bytes_max =
                MAX(api_message_bytes_max(o->request_bytes_max) * (WAITING_BYTES_MAX / MESSAGE_BYTES_MAX),
                    (size_t)WAITING_BYTES_MAX),
            .snapshots_max = STORE_SNAPSHOTS_MAX - 1,
            .arena_bytes_max = api_message_bytes_max(o->request_bytes_max) + DECODE_BYTES_EXTRA +
                DECODE_BYTES_PER_OP * o->txn_ops_max,
            .stream_stall_ms = o->stream_stall_ms,
        });
    open_apis(api);
    return api;
}

int api_listen(
    struct api *api, struct bound_socket *socket_consume, enum api_part part, struct err *reterr)
{
    struct http_port port = {
        .allows_plain = part == API_ALL_SCHEMES, .is_for_monitors = part == API_PAGES};

    return http_server_listen(&api->env.http, socket_consume, port, reterr);
}

struct http_server *api_http(struct api *api)
{
    return &api->env.http;
}

void api_recheck_certificates(struct api *api)
{
    conn_tls_recheck_all(&api->env.http);
}

/* Without a leader, requests do not wait for each other: each should get its error in time. */
bool api_flush(struct api *api)
{
    check_rights(api);
    return http_server_flush(&api->env.http, store_has_leader(api->env.store));
}

void api_stop(struct api *api, void (*cb)(void *data), void *data)
{
    api->stop_cb = cb;
    api->stop_data = data;
    http_server_stop(&api->env.http);
}
