/*     grant a lease ──> find another healthy instance ──> put the farewell ──> wait
 *                               ^                              │ the other instance has changed
 *                               └──────────────────────────────┘
 *
 * The put holds only while the other instance is unchanged. So a service keeps one instance, even
 * if all its hosts drain at the same moment. The own instance must be unchanged too, so a late copy
 * of the put cannot remove an instance that has returned. Without the store, the proxies cannot
 * learn of a farewell anyway, and the program reloads without a drain. */
#include "drain.h"

#include "catalog.h"
#include "log.h"
#include "scope.h"

enum { LEAVE_MS = 5000, PAGE_INSTANCES = 500 };

struct drain {
    struct announcer *announcer;
    char *service, *key; /* owned */
    uint64_t wait_ms;
    void (*on_over)(void *data);
    void *data;

    int64_t lease;
    struct v3_request *request;
    uv_timer_t timer; /* until the instance must have left; then for the wait */
    bool has_left, is_over;
};

static void post(struct drain *d, enum v3_kind kind, const char *path, json_t *body_consume,
    v3_reply_cb on_reply)
{
    d->request = v3_post(announcer_client(d->announcer), kind, path, body_consume, on_reply, d);
}

static void stay(struct drain *d, const char *why)
{
    log_warn("does not drain %s: %s", d->service, why);
    (void)uv_timer_stop(&d->timer);
    d->request = v3_cancel(d->request);
    announcer_release(d->announcer, d->key, ANNOUNCER_KEEPS_RESULT);
    d->is_over = true;
    d->on_over(d->data);
}

static void on_timer(uv_timer_t *timer)
{
    struct drain *d = timer->data;

    if (!d->has_left) {
        stay(d, "the store does not answer in time");
        return;
    }
    d->is_over = true;
    d->on_over(d->data);
}

/* Returns false after a failure, which ends the drain. */
static bool take_reply(struct drain *d, const struct v3_reply *reply)
{
    d->request = NULL;
    if (reply->outcome != V3_OK) {
        stay(d, reply->error);
        return false;
    }
    return true;
}

/* ---- leaving ---- */

static void read_instances(struct drain *d, struct bytes after);

static void on_farewell(void *data, const struct v3_reply *reply)
{
    struct drain *d = data;

    if (!take_reply(d, reply)) {
        return;
    }
    if (!v3_bool(reply->body, "succeeded")) {
        read_instances(d, (struct bytes){0});
        return;
    }
    log_info("drains %s: the instance has left the catalog", d->service);
    d->has_left = true;
    (void)uv_timer_start(&d->timer, on_timer, d->wait_ms, 0);
}

static void put_farewell(struct drain *d, const struct catalog_instance *other, int64_t revision)
{
    _cleanup_free_ char *key = catalog_instance_key(other), *farewell = catalog_farewell(d->key);
    json_t *is_unchanged =
        v3_compare_mod(v3_keys(bytes_str(key), (struct bytes){0}), "EQUAL", other->revisions.mod);
    json_t *has_not_returned =
        v3_compare_mod(v3_keys(bytes_str(d->key), (struct bytes){0}), "LESS", revision + 1);

    post(d, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o, o], s:[o]}", "compare", is_unchanged, has_not_returned, "success",
            v3_put_operation(bytes_str(d->key), bytes_str(farewell), d->lease)),
        on_farewell);
}

/* Hosts begin at different places. Else all would rely on one instance, which may leave too. */
static const struct catalog_instance *find_healthy(const struct catalog_view *view)
{
    const size_t start = (size_t)uv_hrtime();

    for (size_t i = 0; i < view->n_instances; i++) {
        const struct catalog_instance *x = &view->instances[(start / 2 + i) % view->n_instances];

        if (x->health == CATALOG_PASSING) {
            return x;
        }
    }
    return NULL;
}

static void on_instances(void *data, const struct v3_reply *reply)
{
    struct drain *d = data;
    _cleanup_(catalog_view_deinit) struct catalog_view view = {0};
    _cleanup_strbuf_ struct strbuf key = {0};
    const struct catalog_instance *other;

    if (!take_reply(d, reply)) {
        return;
    }
    v3_for_each (kv, json_object_get(reply->body, "kvs")) {
        const struct catalog_revisions revisions = {.mod = v3_int(kv, "mod_revision")};
        _cleanup_free_ char *value = NULL;

        strbuf_clear(&key);
        (void)v3_append_bytes(kv, "key", &key);
        if (!bytes_is(strbuf_bytes(&key), d->key)) {
            (void)catalog_view_add(
                &view, strbuf_bytes(&key), v3_bytes(kv, "value", &value), revisions, NULL);
        }
    }
    catalog_view_finish(&view);
    other = find_healthy(&view);
    if (other != NULL) {
        put_farewell(d, other, v3_revision(reply->body));
    } else if (v3_bool(reply->body, "more")) {
        read_instances(d, strbuf_bytes(&key));
    } else {
        stay(d, "this is its last healthy instance");
    }
}

/* after: the last key of the previous page; empty for the first page. */
static void read_instances(struct drain *d, struct bytes after)
{
    _cleanup_free_ char *prefix = catalog_service_prefix(d->service);
    _cleanup_strbuf_ struct strbuf start = {0}, end = {0};
    json_t *range;

    strbuf_append_bytes(&start, after.len > 0 ? after : bytes_str(prefix));
    strbuf_append_char(&start, '\0');
    scope_end(bytes_str(prefix), &end);
    range = v3_keys(strbuf_bytes(&start), strbuf_bytes(&end));
    (void)json_object_set_new(range, "limit", json_integer(PAGE_INSTANCES));
    post(d, V3_READ, "/kv/range", range, on_instances);
}

static void on_lease(void *data, const struct v3_reply *reply)
{
    struct drain *d = data;

    if (take_reply(d, reply)) {
        d->lease = v3_int(reply->body, "ID");
        read_instances(d, (struct bytes){0});
    }
}

/* ---- life ---- */

struct drain *drain_begin(struct announcer *a, const struct announce_spec *spec, uint64_t wait_ms,
    void (*on_over)(void *data), void *data)
{
    char *key = announcer_withhold(a, spec);
    struct drain *d;

    if (key == NULL) {
        return NULL;
    }
    d = xmalloc(sizeof(*d));
    *d = (struct drain){.announcer = a,
        .service = xstrdup(spec->texts[ANNOUNCE_SERVICE]),
        .key = key,
        .wait_ms = wait_ms,
        .on_over = on_over,
        .data = data};
    (void)uv_timer_init(announcer_loop(a), &d->timer);
    d->timer.data = d;
    (void)uv_timer_start(&d->timer, on_timer, LEAVE_MS, 0);
    post(d, V3_HARMLESS, "/lease/grant", json_pack("{s:i}", "TTL", CATALOG_FAREWELL_TTL_S),
        on_lease);
    return d;
}

bool drain_is_over(const struct drain *d)
{
    return d == NULL || d->is_over;
}

static void on_closed(uv_handle_t *timer)
{
    struct drain *d = timer->data;

    free(d->service);
    free(d->key);
    free(d);
}

struct drain *drain_end(struct drain *d)
{
    if (d != NULL) {
        d->request = v3_cancel(d->request);
        announcer_release(d->announcer, d->key, ANNOUNCER_CHECKS_ANEW);
        uv_close((uv_handle_t *)&d->timer, on_closed);
    }
    return NULL;
}
