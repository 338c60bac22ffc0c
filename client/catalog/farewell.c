/*     grant a lease ──> find another healthy instance ──> put the farewell
 *                               ^                              │ the other instance has changed
 *                               └──────────────────────────────┘
 *
 * The put holds only while the other instance is unchanged. So a service keeps one instance, even
 * if all its hosts drain at the same moment. The own instance must be unchanged too, so a late copy
 * of the put cannot remove an instance that has returned. Without the store, the proxies cannot
 * learn of a farewell anyway, and the instance stays. */
#include "farewell.h"

#include "catalog.h"
#include "scope.h"

enum {
    LEAVE_MS = 5000,
    PAGE_INSTANCES = 500,
    /* The previous host of a rollout returns to the catalog just after its turn. */
    RETURN_MS = 2000,
    RETURN_POLL_MS = 50,
};

struct farewell {
    struct announcer *announcer;
    char *prefix, *key; /* owned */
    farewell_cb on_end;
    void *data;

    int64_t lease;
    struct v3_request *request;
    uv_timer_t timer;
    uint64_t began_ms;
    bool has_seen_farewell; /* of another instance */
};

static void post(struct farewell *f, enum v3_kind kind, const char *path, json_t *body_consume,
    v3_reply_cb on_reply)
{
    f->request = v3_post(announcer_client(f->announcer), kind, path, body_consume, on_reply, f);
}

static void end(struct farewell *f, const char *why_stays)
{
    (void)uv_timer_stop(&f->timer);
    f->request = v3_cancel(f->request);
    f->on_end(f->data, why_stays);
}

static void on_timeout(uv_timer_t *timer)
{
    end(timer->data, "the store does not answer in time");
}

/* Returns false after a failure, which ends the farewell. */
static bool take_reply(struct farewell *f, const struct v3_reply *reply)
{
    f->request = NULL;
    if (reply->outcome != V3_OK) {
        end(f, reply->error);
        return false;
    }
    return true;
}

/* ---- leaving ---- */

static void read_instances(struct farewell *f, struct bytes after);

static void on_farewell(void *data, const struct v3_reply *reply)
{
    struct farewell *f = data;

    if (!take_reply(f, reply)) {
        return;
    }
    if (!v3_bool(reply->body, "succeeded")) {
        read_instances(f, (struct bytes){0});
        return;
    }
    end(f, NULL);
}

static void put_farewell(struct farewell *f, const struct catalog_instance *other, int64_t revision)
{
    _cleanup_free_ char *key = catalog_instance_key(other), *farewell = catalog_farewell(f->key);
    json_t *is_unchanged =
        v3_compare_mod(v3_keys(bytes_str(key), (struct bytes){0}), "EQUAL", other->revisions.mod);
    json_t *has_not_returned =
        v3_compare_mod(v3_keys(bytes_str(f->key), (struct bytes){0}), "LESS", revision + 1);

    post(f, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o, o], s:[o]}", "compare", is_unchanged, has_not_returned, "success",
            v3_put_operation(bytes_str(f->key), bytes_str(farewell), f->lease)),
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

static void look_again(uv_timer_t *timer)
{
    (void)uv_timer_start(timer, on_timeout, LEAVE_MS, 0);
    read_instances(timer->data, (struct bytes){0});
}

static void on_instances(void *data, const struct v3_reply *reply)
{
    struct farewell *f = data;
    _cleanup_(catalog_view_deinit) struct catalog_view view = {0};
    _cleanup_strbuf_ struct strbuf key = {0};
    const struct catalog_instance *other;

    if (!take_reply(f, reply)) {
        return;
    }
    v3_for_each (kv, json_object_get(reply->body, "kvs")) {
        const struct catalog_revisions revisions = {.mod = v3_int(kv, "mod_revision")};
        _cleanup_free_ char *value = NULL;

        strbuf_clear(&key);
        (void)v3_append_bytes(kv, "key", &key);
        if (!bytes_is(strbuf_bytes(&key), f->key)) {
            (void)catalog_view_add(
                &view, strbuf_bytes(&key), v3_bytes(kv, "value", &value), revisions, NULL);
        }
    }
    catalog_view_finish(&view);
    other = find_healthy(&view);
    f->has_seen_farewell = f->has_seen_farewell || view.n_departed > 0;
    if (other != NULL) {
        put_farewell(f, other, v3_revision(reply->body));
    } else if (v3_bool(reply->body, "more")) {
        read_instances(f, strbuf_bytes(&key));
    } else if (f->has_seen_farewell && uv_now(f->timer.loop) < f->began_ms + RETURN_MS) {
        (void)uv_timer_start(&f->timer, look_again, RETURN_POLL_MS, 0);
    } else {
        end(f, CATALOG_LAST_INSTANCE_TEXT);
    }
}

/* after: the last key of the previous page; empty for the first page. */
static void read_instances(struct farewell *f, struct bytes after)
{
    _cleanup_strbuf_ struct strbuf start = {0}, end = {0};
    json_t *range;

    strbuf_append_bytes(&start, after.len > 0 ? after : bytes_str(f->prefix));
    strbuf_append_char(&start, '\0');
    scope_end(bytes_str(f->prefix), &end);
    range = v3_keys(strbuf_bytes(&start), strbuf_bytes(&end));
    (void)json_object_set_new(range, "limit", json_integer(PAGE_INSTANCES));
    post(f, V3_READ, "/kv/range", range, on_instances);
}

static void on_lease(void *data, const struct v3_reply *reply)
{
    struct farewell *f = data;

    if (take_reply(f, reply)) {
        f->lease = v3_int(reply->body, "ID");
        read_instances(f, (struct bytes){0});
    }
}

/* ---- life ---- */

struct farewell *farewell_new(struct announcer *a, const char *key, farewell_cb on_end, void *data)
{
    const char *service = key + strlen(CATALOG_SERVICES);
    struct farewell *f = xmalloc(sizeof(*f));

    *f = (struct farewell){.announcer = a,
        .prefix = xasprintf(CATALOG_SERVICES "%.*s/", (int)strcspn(service, "/"), service),
        .key = xstrdup(key),
        .on_end = on_end,
        .data = data,
        .began_ms = uv_now(announcer_loop(a))};
    (void)uv_timer_init(announcer_loop(a), &f->timer);
    f->timer.data = f;
    (void)uv_timer_start(&f->timer, on_timeout, LEAVE_MS, 0);
    post(f, V3_HARMLESS, "/lease/grant", json_pack("{s:i}", "TTL", CATALOG_FAREWELL_TTL_S),
        on_lease);
    return f;
}

static void on_closed(uv_handle_t *timer)
{
    struct farewell *f = timer->data;

    free(f->prefix);
    free(f->key);
    free(f);
}

struct farewell *farewell_free(struct farewell *f)
{
    if (f != NULL) {
        f->request = v3_cancel(f->request);
        uv_close((uv_handle_t *)&f->timer, on_closed);
    }
    return NULL;
}
