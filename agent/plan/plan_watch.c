/* A read may overtake events, so each key ignores news that are older than its state. */
#include "plan_watch.h"

#include "plan_keys.h"
#include "site_read.h"

/* Returns whether the key has changed. */
static bool take_key(struct watched_key *key, const struct v3_event *e, int64_t revision)
{
    const int64_t mod_revision = e->deleted ? 0 : e->mod_revision;

    key->known_revision = revision;
    if (mod_revision == key->mod_revision) {
        return false;
    }
    key->mod_revision = mod_revision;
    key->lease = e->deleted ? 0 : e->lease;
    strbuf_clear(&key->value);
    strbuf_append_bytes(&key->value, e->deleted ? (struct bytes){0} : e->value);
    return true;
}

static void take_question(struct plan_watch *w)
{
    arena_deinit(&w->memory);
    w->question =
        plan_question_parse(&w->memory, strbuf_bytes(&w->open.value), w->open.mod_revision);
    w->on_question(w);
}

static void take_event(struct plan_watch *w, const struct v3_event *e)
{
    struct watched_key *key = bytes_is(e->key, PLAN_OPEN) ? &w->open : &w->call;

    if (e->mod_revision <= key->known_revision) {
        return;
    }
    if (take_key(key, e, e->mod_revision) && key == &w->open) {
        take_question(w);
    }
    w->on_news(w);
}

/* ---- reading ---- */

static bool take_result(struct watched_key *key, const json_t *reply, size_t i)
{
    const json_t *kv = site_get_result(reply, i);
    _cleanup_free_ char *memory = NULL;
    const struct v3_event e = {.deleted = kv == NULL,
        .value = v3_bytes(kv, "value", &memory),
        .mod_revision = v3_int(kv, "mod_revision"),
        .lease = v3_int(kv, "lease")};

    return v3_revision(reply) >= key->known_revision && take_key(key, &e, v3_revision(reply));
}

static void on_timer(uv_timer_t *timer)
{
    plan_watch_take(timer->data, NULL);
}

static void on_look(void *data, const struct v3_reply *reply)
{
    struct plan_watch *w = data;

    w->look = NULL;
    if (reply->outcome != V3_OK) {
        if (reply->code != DECREE_EPERMISSION_DENIED) {
            (void)uv_timer_start(&w->timer, on_timer, SYNC_BACKOFF_MAX_MS, 0);
        }
        return;
    }
    (void)take_result(&w->call, reply->body, 1);
    if (take_result(&w->open, reply->body, 0)) {
        take_question(w);
    }
    w->on_news(w);
}

static void look(struct plan_watch *w)
{
    const char *call_key = source_call_key(w->source);
    json_t *reads = json_pack("[o]", site_get_operation(PLAN_OPEN));

    if (call_key != NULL) {
        (void)json_array_append_new(reads, site_get_operation("%s", call_key));
    }
    /* The answer may come from another store, with lower revisions. */
    w->open.known_revision = w->call.known_revision = 0;
    (void)v3_cancel(w->look);
    w->look = v3_post(source_client(w->source), V3_READ, "/kv/txn",
        json_pack("{s:o}", "success", reads), on_look, w);
}

void plan_watch_take(struct plan_watch *w, const struct v3_event *event)
{
    if (event != NULL) {
        take_event(w, event);
    } else {
        look(w);
    }
}

/* ---- life ---- */

void plan_watch_init(struct plan_watch *w, uv_loop_t *loop)
{
    (void)uv_timer_init(loop, &w->timer);
    w->timer.data = w;
}

void plan_watch_close(struct plan_watch *w)
{
    w->look = v3_cancel(w->look);
    uv_close((uv_handle_t *)&w->timer, NULL);
}

void plan_watch_deinit(struct plan_watch *w)
{
    strbuf_deinit(&w->open.value);
    strbuf_deinit(&w->call.value);
    arena_deinit(&w->memory);
}
