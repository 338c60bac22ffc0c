/* One request at a time: the lease if it is due, else the first changed key. A put compares first,
 * so that a repetition wakes no watcher. All keys are put again from time to time: somebody may
 * have deleted them, or restored a backup. A refused key is put aside until the next renewal, and
 * holds up no other key. A farewell has a lease of its own, which nobody renews.
 *
 * The guard's key is the fence of all writes. Without a guard, the writer has no key but its
 * instances, so each is its own fence. A farewell keeps such a key from comparing as new. */
#include "catalog_writer.h"

#include "catalog.h"
#include "list.h"

enum {
    RENEW_MS = 2000, /* leaves time for a member that is silent for V3_TIMEOUT_MS */
    RETRY_MS = 250,
    REPEAT_MS = 60 * 1000,
    LEAVE_MS = 3000,
    COMPARES_MAX = 128, /* of a txn */
};

struct entry {
    struct list link, queue_link;
    char *key, *value; /* owned; a value of NULL deletes the key */
    char *refusal;     /* owned; or NULL */
    char *farewell;    /* owned; NULL unless it is an instance on the writer's lease */
    bool is_leased;
    int64_t written_revision; /* of the put of this value, on the current lease; 0: unknown */
    struct fence fence;
};

struct catalog_writer {
    uv_timer_t timer;
    struct v3_client *client;
    catalog_writer_cb on_reply;
    void *data;
    struct list entries; /* owned; leased keys come last, since they vouch for the other keys */
    struct list changed, refused;
    struct v3_request *request;
    struct entry *sent; /* in the request; it is in no queue unless it has changed since */
    int64_t lease;
    int64_t farewell_lease;       /* for the next farewell only; 0: none yet, -1: refused */
    uint64_t renew_ms, repeat_ms; /* by the loop's clock */
    char *failure;                /* owned; of the last request, or NULL */
    bool is_look_due, is_paused;
    struct catalog_guard guard;
    struct fence fence; /* with the guard's key */
    bool is_barred;     /* by the guard, at the last write */
};

static void step(uv_timer_t *timer);

static void enqueue(struct catalog_writer *w, struct entry *e)
{
    list_del(&e->queue_link);
    list_add_tail(&w->changed, &e->queue_link);
    (void)uv_timer_start(&w->timer, step, 0, RETRY_MS);
}

static void entry_free(struct entry *e)
{
    list_del(&e->link);
    list_del(&e->queue_link);
    free(e->key);
    free(e->value);
    free(e->refusal);
    free(e->farewell);
    free(e);
}

static void end_request(struct catalog_writer *w, const char *failure)
{
    w->request = NULL;
    free(w->failure);
    w->failure = failure != NULL ? xstrdup(failure) : NULL;
    (void)uv_timer_start(&w->timer, step, failure != NULL ? RETRY_MS : 0, RETRY_MS);
}

static void on_lease(void *data, const struct v3_reply *reply)
{
    struct catalog_writer *w = data;
    const json_t *result = json_object_get(reply->body, "result");

    end_request(w, reply->outcome != V3_OK ? reply->error : NULL);
    if (reply->outcome != V3_OK) {
        w->renew_ms = 0;
    } else if (w->lease == 0) {
        w->lease = v3_int(reply->body, "ID");
        w->repeat_ms = 0;
        list_for_each (it, &w->entries) {
            list_entry(it, struct entry, link)->written_revision = 0;
        }
    } else if (v3_int(result != NULL ? result : reply->body, "TTL") <= 0) {
        w->lease = 0;
    } else {
        w->is_look_due = true;
    }
    if (reply->outcome == V3_REFUSED) {
        w->lease = 0; /* rights for a key on it may be gone */
        (void)uv_timer_start(&w->timer, step, RENEW_MS, RETRY_MS);
    }
    list_splice_tail(&w->changed, &w->refused);
    w->on_reply(w->data, NULL, reply);
}

static bool is_instance(const struct entry *e)
{
    return e->is_leased && bytes_starts_with(bytes_str(e->key), BYTES_LITERAL(CATALOG_SERVICES));
}

/* If the store refuses the lease, the instance leaves without a farewell. */
static void on_farewell_lease(void *data, const struct v3_reply *reply)
{
    struct catalog_writer *w = data;

    end_request(w, reply->outcome == V3_UNREACHABLE ? reply->error : NULL);
    w->farewell_lease = reply->outcome == V3_REFUSED ? -1 : v3_int(reply->body, "ID");
}

static bool has_guard_held(const json_t *reply)
{
    const json_t *response = json_array_get(json_object_get(reply, "responses"), 0);

    return v3_bool(json_object_get(response, "response_txn"), "succeeded");
}

static void on_written(void *data, const struct v3_reply *reply)
{
    struct catalog_writer *w = data;
    struct entry *e = TAKE_PTR(w->sent);
    _cleanup_free_ char *key = xstrdup(e->key);
    struct v3_reply told = *reply;

    if (told.outcome == V3_OK) {
        w->is_barred = w->guard.key != NULL && has_guard_held(told.body);
    }
    if (told.outcome == V3_OK && w->is_barred) {
        told = (struct v3_reply){
            V3_UNREACHABLE, .error = w->guard.trouble, .reason = w->guard.trouble};
    }
    if (told.outcome == V3_REFUSED && told.code == DECREE_ELEASE_NOT_FOUND) {
        w->lease = e->value != NULL ? 0 : w->lease;
        told.outcome = V3_UNREACHABLE;
    }
    w->farewell_lease = 0;
    end_request(w, told.outcome == V3_UNREACHABLE ? told.error : NULL);
    if (w->is_barred) {
        (void)uv_timer_start(&w->timer, step, RENEW_MS / 2, RETRY_MS);
    }
    if (told.outcome == V3_OK && v3_bool(told.body, "succeeded") && list_empty(&e->queue_link)) {
        e->written_revision = v3_revision(told.body);
    }
    free(e->refusal);
    e->refusal = told.outcome == V3_REFUSED ? xasprintf("%s: %s", key, told.reason) : NULL;
    if (list_empty(&e->queue_link)) {
        if (told.outcome == V3_UNREACHABLE) {
            list_add_head(&w->changed, &e->queue_link);
        } else if (e->value == NULL) {
            entry_free(e);
        } else if (told.outcome == V3_REFUSED) {
            list_add_tail(&w->refused, &e->queue_link);
        }
    }
    w->on_reply(w->data, told.outcome == V3_UNREACHABLE ? NULL : key, &told);
}

/* The first put always changes the key. A drain may have left a farewell on its way, which holds
 * while the key is unchanged. */
static json_t *unguarded_put(const struct catalog_writer *w, const struct entry *e)
{
    json_t *compares = json_array();

    if (e->written_revision != 0) {
        (void)json_array_append_new(compares,
            v3_compare_mod(
                v3_keys(bytes_str(e->key), (struct bytes){0}), "NOT_EQUAL", e->written_revision));
    }
    return json_pack("{s:o, s:[o]}", "compare", compares, "success",
        v3_put_operation(bytes_str(e->key), bytes_str(e->value), e->is_leased ? w->lease : 0));
}

static json_t *txn_of(const struct catalog_writer *w, const struct entry *e)
{
    json_auto_t *key = v3_from_bytes(bytes_str(e->key));
    int64_t lease = e->is_leased ? w->lease : 0;
    json_t *same_lease =
        json_pack("{s:O, s:s, s:o}", "key", key, "target", "LEASE", "lease", v3_from_int(lease));

    /* A successor may have put the key on its own lease. */
    if (e->value == NULL && is_instance(e) && w->farewell_lease > 0) {
        return json_pack("{s:[o], s:[o]}", "compare", same_lease, "success",
            v3_put_operation(bytes_str(e->key), bytes_str(e->farewell), w->farewell_lease));
    }
    if (e->value == NULL) {
        return json_pack("{s:[o], s:[{s:{s:O}}]}", "compare", same_lease, "success",
            "request_delete_range", "key", key);
    }
    return json_pack("{s:[o, {s:O, s:s, s:o}], s:[o]}", "compare", same_lease, "key", key, "target",
        "VALUE", "value", v3_from_bytes(bytes_str(e->value)), "failure",
        v3_put_operation(bytes_str(e->key), bytes_str(e->value), lease));
}

/* A compare of the value fails for a missing key. */
static json_t *differs(const char *key, const char *value)
{
    return json_pack("{s:o, s:s, s:s, s:o}", "key", v3_from_bytes(bytes_str(key)), "target",
        "VALUE", "result", "NOT_EQUAL", "value", v3_from_bytes(bytes_str(value)));
}

/* A fenced txn may write only after a success, so the guard's txn is nested in another. */
static json_t *request_of(const struct catalog_writer *w, const struct entry *e)
{
    const struct catalog_guard *g = &w->guard;

    if (g->key == NULL) {
        return e->value != NULL ? unguarded_put(w, e) : txn_of(w, e);
    }
    return json_pack("{s:[{s:{s:[o], s:[{s:o}]}}]}", "success", "request_txn", "compare",
        differs(g->key, g->value), "failure", "request_txn", txn_of(w, e));
}

static void on_looked(void *data, const struct v3_reply *reply)
{
    struct catalog_writer *w = data;

    end_request(w, NULL); /* the next renewal reports a failure */
    if (reply->outcome == V3_OK && !json_is_true(json_object_get(reply->body, "succeeded"))) {
        w->repeat_ms = 0;
    }
}

/* A program that is started twice takes over the key, and removes it when it ends. */
static void look_for_leased_keys(struct catalog_writer *w)
{
    json_t *compares = json_array();

    list_for_each (it, &w->entries) {
        const struct entry *e = list_entry(it, struct entry, link);

        if (e->is_leased && e->refusal == NULL && json_array_size(compares) < COMPARES_MAX) {
            const char *gone = is_instance(e) ? e->farewell : "-";

            (void)json_array_append_new(compares, differs(e->key, gone));
        }
    }
    w->is_look_due = false;
    w->request = v3_post(
        w->client, V3_READ, "/kv/txn", json_pack("{s:o}", "compare", compares), on_looked, w);
}

static struct fence *fence_of(struct catalog_writer *w, struct entry *e)
{
    if (w->guard.key != NULL) {
        return &w->fence;
    }
    e->fence.key = e->key;
    e->fence.lease = w->lease;
    return &e->fence;
}

static void write_next(struct catalog_writer *w)
{
    struct entry *e = list_entry(w->changed.next, struct entry, queue_link);

    if (e->value == NULL && is_instance(e) && w->farewell_lease == 0) {
        w->request = v3_post(w->client, V3_HARMLESS, "/lease/grant",
            json_pack("{s:i}", "TTL", CATALOG_FAREWELL_TTL_S), on_farewell_lease, w);
        return;
    }
    w->sent = e;
    list_del(&e->queue_link);
    w->request = v3_post_fenced(w->client, fence_of(w, e), request_of(w, e), on_written, w);
}

static struct v3_request *request_lease(struct catalog_writer *w)
{
    if (w->lease == 0) {
        return v3_post(w->client, V3_HARMLESS, "/lease/grant",
            json_pack("{s:i}", "TTL", CATALOG_ALIVE_TTL_S), on_lease, w);
    }
    return v3_post(w->client, V3_READ, "/lease/keepalive",
        json_pack("{s:o}", "ID", v3_from_int(w->lease)), on_lease, w);
}

static void step(uv_timer_t *timer)
{
    struct catalog_writer *w = timer->data;
    uint64_t now_ms = uv_now(timer->loop);

    if (w->request != NULL) {
        return;
    }
    if (list_empty(&w->entries) || w->is_paused) {
        (void)uv_timer_stop(timer);
    } else if (w->lease == 0 || now_ms >= w->renew_ms) {
        w->renew_ms = now_ms + RENEW_MS;
        w->request = request_lease(w);
    } else if (now_ms >= w->repeat_ms) {
        w->repeat_ms = now_ms + REPEAT_MS;
        list_for_each (it, &w->entries) {
            enqueue(w, list_entry(it, struct entry, link));
        }
    } else if (!list_empty(&w->changed)) {
        write_next(w);
    } else if (w->is_look_due) {
        look_for_leased_keys(w);
    } else {
        (void)uv_timer_start(timer, step, w->renew_ms - now_ms, RETRY_MS);
    }
}

/* ---- the owner's side ---- */

static struct entry *find(const struct catalog_writer *w, const char *key)
{
    list_for_each (it, &w->entries) {
        if (strcmp(list_entry(it, struct entry, link)->key, key) == 0) {
            return list_entry(it, struct entry, link);
        }
    }
    return NULL;
}

static struct entry *find_or_add(struct catalog_writer *w, const char *key, bool is_leased)
{
    struct entry *e = find(w, key);

    if (e == NULL) {
        e = xmalloc(sizeof(*e));
        *e = (struct entry){.key = xstrdup(key), .is_leased = is_leased};
        list_init(&e->queue_link);
        (is_leased ? list_add_tail : list_add_head)(&w->entries, &e->link);
    }
    return e;
}

void catalog_writer_guard(struct catalog_writer *w, struct catalog_guard guard)
{
    w->guard = guard;
    w->fence.key = guard.key;
}

void catalog_writer_pause(struct catalog_writer *w, bool is_paused)
{
    if (w->is_paused && !is_paused) {
        w->repeat_ms = 0;
        (void)uv_timer_start(&w->timer, step, 0, RETRY_MS);
    }
    w->is_paused = is_paused;
}

void catalog_writer_put(
    struct catalog_writer *w, const char *key, const char *value, bool is_leased)
{
    struct entry *e = find_or_add(w, key, is_leased);

    e->is_leased = is_leased;
    free(e->farewell);
    e->fence.value = e->farewell = is_instance(e) ? catalog_farewell(key) : NULL;
    if (e->value == NULL || e->refusal != NULL || strcmp(e->value, value) != 0) {
        free(e->value);
        e->value = xstrdup(value);
        e->written_revision = 0;
        enqueue(w, e);
    }
}

void catalog_writer_delete(struct catalog_writer *w, const char *key)
{
    struct entry *e = find_or_add(w, key, false);

    free(TAKE_PTR(e->value));
    enqueue(w, e);
}

void catalog_writer_forget(struct catalog_writer *w, const char *key)
{
    struct entry *e = find(w, key);

    if (e != NULL && e == w->sent) {
        w->sent = NULL;
        (void)v3_cancel(w->request);
        end_request(w, NULL);
    }
    if (e != NULL) {
        entry_free(e);
    }
}

bool catalog_writer_has(const struct catalog_writer *w, const char *key)
{
    return find(w, key) != NULL;
}

bool catalog_writer_is_busy(const struct catalog_writer *w)
{
    return w->sent != NULL || !list_empty(&w->changed);
}

const char *catalog_writer_trouble(const struct catalog_writer *w)
{
    const char *trouble = w->failure == NULL && w->is_barred ? w->guard.trouble : w->failure;

    list_for_each (it, &w->entries) {
        trouble = trouble != NULL ? trouble : list_entry(it, struct entry, link)->refusal;
    }
    return trouble;
}

bool catalog_writer_is_cut_off(const struct catalog_writer *w)
{
    return w->failure != NULL || w->lease == 0 || w->is_barred;
}

void catalog_writer_leave(struct catalog_writer *w)
{
    uint64_t end_ms = uv_now(w->timer.loop) + LEAVE_MS;

    list_for_each (it, &w->entries) {
        catalog_writer_delete(w, list_entry(it, struct entry, link)->key);
    }
    while (w->lease != 0 && !w->is_barred && !w->is_paused && !list_empty(&w->entries) &&
        uv_now(w->timer.loop) < end_ms) {
        (void)uv_run(w->timer.loop, UV_RUN_ONCE); /* the timer repeats, and so wakes the loop */
    }
}

struct catalog_writer *catalog_writer_new(
    uv_loop_t *loop, struct v3_client *client, catalog_writer_cb on_reply, void *data)
{
    struct catalog_writer *w = xmalloc(sizeof(*w));

    *w = (struct catalog_writer){.client = client, .on_reply = on_reply, .data = data};
    list_init(&w->entries);
    list_init(&w->changed);
    list_init(&w->refused);
    (void)uv_timer_init(loop, &w->timer);
    w->timer.data = w;
    return w;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

struct catalog_writer *catalog_writer_free(struct catalog_writer *w)
{
    if (w != NULL) {
        v3_cancel(w->request);
        list_for_each_safe (it, &w->entries) {
            entry_free(list_entry(it, struct entry, link));
        }
        free(w->failure);
        uv_close((uv_handle_t *)&w->timer, on_closed);
    }
    return NULL;
}
