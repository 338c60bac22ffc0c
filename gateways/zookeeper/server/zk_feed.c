/* Reads keys and markers at one revision, then watches both ranges on one stream. A revision goes
 * into the tree when both watches have reached it. Most writes of gateways change both ranges. If a
 * watch stays behind, the feed asks the stream for its progress.
 *
 * The agent's mirror does not fit here. It reads everything again after a broken watch, which loses
 * events, and it proves progress by a look at each key.
 *
 * A silent watch may be at a member that is cut off. So a pulse reads the newest revision, and the
 * watch is opened again if the tree does not move towards that revision. */
#include "zk_feed.h"

#include "backoff.h"
#include "clock.h"
#include "grpc.h"
#include "log.h"
#include "scope.h"

enum { KEYS, MARKERS, RANGES };
enum {
    PAGE_KEYS_MAX = 1024,
    PAGE_BYTES = 4 * 1024 * 1024, /* after a larger page, the next is halved */
    STALL_MS = 3000,              /* doubles with each stall in a row: the link may only be slow */
    ASK_BEHIND_MS = 2,            /* the member has answered with an older revision */
    ASK_SILENT_MS = 20, /* a member ignores the question before the watch's first revision */
};

struct pending {
    struct list link;
    struct zk_kv kv;
    struct strbuf memory;
};

struct range {
    struct bytes start;
    struct strbuf end;
    struct list queue;
    int64_t received;
};

struct zk_feed {
    struct v3_client *client;
    struct zk_tree *tree;
    struct zk_watches *watches;
    struct zk_feed_handler handler;
    struct range ranges[RANGES];
    struct v3_request *request; /* a page, or the watch */
    uint64_t retry_ms;
    char *trouble; /* owned */

    int64_t load_revision;
    size_t load_range, page_keys;
    struct strbuf load_after; /* the last key of the range so far, and a zero byte */

    int64_t wanted;
    uv_timer_t ask_timer;
    unsigned n_created, stalls, failures;

    struct v3_request *pulse;
    int64_t pulse_known, pulse_found; /* revisions: of the tree before, of the store */
    uint64_t pulse_ms, current_ms, moved_ms;
};

static struct zk_kv kv_of(const json_t *kv, struct strbuf *memory)
{
    size_t key_len;

    strbuf_clear(memory);
    (void)v3_append_bytes(kv, "key", memory);
    key_len = memory->len;
    (void)v3_append_bytes(kv, "value", memory);
    return (struct zk_kv){.key = bytes_make(memory->data, key_len),
        .value = bytes_skip(strbuf_bytes(memory), key_len),
        .create_revision = v3_int(kv, "create_revision"),
        .mod_revision = v3_int(kv, "mod_revision"),
        .version = v3_int(kv, "version"),
        .lease = (int64_t)v3_uint(kv, "lease")};
}

static void pending_free(struct pending *p)
{
    list_del(&p->link);
    strbuf_deinit(&p->memory);
    free(p);
}

static void end_requests(struct zk_feed *f)
{
    f->request = v3_cancel(f->request);
    f->pulse = v3_cancel(f->pulse);
    f->pulse_found = 0;
    f->n_created = 0;
    (void)uv_timer_stop(&f->ask_timer);
    for (size_t i = 0; i < RANGES; i++) {
        list_for_each_safe (it, &f->ranges[i].queue) {
            pending_free(list_entry(it, struct pending, link));
        }
    }
}

static void interrupt(struct zk_feed *f, const char *why)
{
    static const struct backoff backoff = {50, 1000}; /* short, since sessions wait */
    _cleanup_free_ char *before = f->trouble;

    if (v3_error_code(why) == DECREE_EPERMISSION_DENIED) {
        f->trouble = xasprintf(
            "permission denied: let this user read and write %s and " ZK_MARKERS, f->tree->prefix);
    } else {
        f->trouble = xasprintf("cannot follow the store: %s", why);
    }
    if (before == NULL || strcmp(before, f->trouble) != 0) {
        log_warn("%s; trying again", f->trouble);
    }
    end_requests(f);
    f->retry_ms = clock_boot_ms() + backoff_ms(&backoff, ++f->failures);
}

static void start_over(struct zk_feed *f, const char *why)
{
    interrupt(f, why);
    f->handler.on_gap(f->handler.data);
    zk_tree_deinit(f->tree);
    zk_tree_init(f->tree, f->tree->prefix);
    f->load_revision = f->wanted = 0;
    f->load_range = KEYS;
    strbuf_clear(&f->load_after);
}

/* ---- the watch ---- */

static void on_ask_timer(uv_timer_t *timer)
{
    struct zk_feed *f = timer->data;

    if (!v3_send(f->request, json_pack("{s:{}}", "progress_request"))) {
        interrupt(f, "a proxy before the store must pass on gRPC");
    }
}

static void pursue_wanted(struct zk_feed *f, uint64_t delay_ms)
{
    if (f->tree->revision >= f->wanted) {
        (void)uv_timer_stop(&f->ask_timer);
    } else if (f->n_created == RANGES && !uv_is_active((uv_handle_t *)&f->ask_timer)) {
        (void)uv_timer_start(&f->ask_timer, on_ask_timer, delay_ms, ASK_SILENT_MS);
    }
    if (f->pulse_found != 0 && f->tree->revision >= f->pulse_found && f->n_created == RANGES) {
        if (f->trouble != NULL || f->current_ms == 0) {
            log_info("following the store rev=%" PRId64, f->tree->revision);
        }
        free(TAKE_PTR(f->trouble));
        f->pulse_found = 0;
        f->stalls = f->failures = 0;
        f->current_ms = f->pulse_ms;
    }
}

void zk_feed_want(struct zk_feed *f, int64_t revision)
{
    f->wanted = MAX(f->wanted, revision);
    pursue_wanted(f, 0);
}

/* Of the first pending event; else all that the watch has reached. */
static int64_t next_revision(const struct range *r)
{
    return list_empty(&r->queue) ? r->received
                                 : list_entry(r->queue.next, struct pending, link)->kv.mod_revision;
}

static bool commit_next(struct zk_feed *f)
{
    int64_t revision = MIN(next_revision(&f->ranges[KEYS]), next_revision(&f->ranges[MARKERS]));

    if (revision <= f->tree->revision) {
        return false;
    }
    for (size_t i = 0; i < RANGES; i++) {
        list_for_each_safe (it, &f->ranges[i].queue) {
            struct pending *p = list_entry(it, struct pending, link);

            if (p->kv.mod_revision > revision) {
                break;
            }
            zk_tree_apply(f->tree, &p->kv);
            if (i == MARKERS) {
                f->handler.on_marker(f->handler.data, &p->kv);
            }
            pending_free(p);
        }
    }
    zk_tree_commit(f->tree, revision, zk_watches_fire, f->watches);
    return true;
}

static void on_result(void *data, json_t *result)
{
    struct zk_feed *f = data;
    const json_t *events = json_object_get(result, "events");
    struct range *r = &f->ranges[v3_int(result, "watch_id") == MARKERS];
    bool has_moved = false;

    if (v3_int(result, "compact_revision") > 0) {
        start_over(f, "it has compacted changes that this gateway has missed");
        return;
    }
    if (v3_bool(result, "canceled")) {
        interrupt(f, v3_text(result, "cancel_reason"));
        return;
    }
    if (v3_bool(result, "created")) {
        f->n_created++;
    } else if (events == NULL) {
        (void)uv_timer_stop(&f->ask_timer);
        for (size_t i = 0; i < RANGES; i++) {
            f->ranges[i].received = MAX(f->ranges[i].received, v3_revision(result));
        }
    }
    v3_for_each (event, events) {
        struct pending *p = xcalloc(1, sizeof(*p));

        p->kv = kv_of(json_object_get(event, "kv"), &p->memory);
        list_add_tail(&r->queue, &p->link);
        r->received = p->kv.mod_revision;
    }
    while (commit_next(f)) {
        has_moved = true;
    }
    if (has_moved) {
        f->moved_ms = clock_boot_ms();
        f->handler.on_advanced(f->handler.data);
    }
    f->wanted = MAX(f->wanted, r->received);
    pursue_wanted(f, events != NULL || has_moved ? 0 : ASK_BEHIND_MS);
}

static void on_watch_end(void *data, const struct v3_reply *reply)
{
    struct zk_feed *f = data;

    f->request = NULL;
    interrupt(f, reply->error);
}

static void open_watch(struct zk_feed *f)
{
    json_t *messages = json_array();

    for (int i = 0; i < RANGES; i++) {
        json_t *create = v3_keys(f->ranges[i].start, strbuf_bytes(&f->ranges[i].end));

        f->ranges[i].received = f->tree->revision;
        (void)json_object_set_new(create, "start_revision", v3_from_int(f->tree->revision + 1));
        (void)json_object_set_new(create, "watch_id", v3_from_int(i));
        (void)json_array_append_new(messages, json_pack("{s:o}", "create_request", create));
    }
    f->request = v3_post_stream(f->client, "/watch", messages, on_result, on_watch_end, f);
    f->pulse_ms = 0;
}

/* ---- the load ---- */

static void load_or_watch(struct zk_feed *f);

static void on_page(void *data, const struct v3_reply *reply)
{
    _cleanup_strbuf_ struct strbuf memory = {0};
    struct zk_feed *f = data;
    size_t bytes = 0;

    f->request = NULL;
    if (reply->grpc_code == GRPC_OUT_OF_RANGE) { /* compacted between two pages */
        start_over(f, reply->error);
        return;
    }
    if (v3_revision(reply->body) <= 0) {
        f->page_keys = 1; /* the page may have been too large */
        interrupt(f, reply->outcome != V3_OK ? reply->error : "its answer has no revision");
        return;
    }
    f->load_revision = f->load_revision != 0 ? f->load_revision : v3_revision(reply->body);
    v3_for_each (item, json_object_get(reply->body, "kvs")) {
        struct zk_kv kv = kv_of(item, &memory);

        zk_tree_apply(f->tree, &kv);
        bytes += memory.len;
        strbuf_clear(&f->load_after);
        strbuf_append_bytes(&f->load_after, kv.key);
        strbuf_append_char(&f->load_after, '\0');
    }
    f->page_keys =
        bytes > PAGE_BYTES ? (f->page_keys + 1) / 2 : MIN(2 * f->page_keys, (size_t)PAGE_KEYS_MAX);
    if (!v3_bool(reply->body, "more")) {
        strbuf_clear(&f->load_after);
        if (++f->load_range == RANGES) {
            zk_tree_commit(f->tree, f->load_revision, zk_watches_fire, f->watches);
        }
    }
    load_or_watch(f);
}

static void load_or_watch(struct zk_feed *f)
{
    const struct range *r = &f->ranges[f->load_range];
    json_t *page;

    if (f->load_range == RANGES) {
        open_watch(f);
        return;
    }
    page = v3_keys(
        f->load_after.len > 0 ? strbuf_bytes(&f->load_after) : r->start, strbuf_bytes(&r->end));
    (void)json_object_set_new(page, "limit", v3_from_uint(f->page_keys));
    (void)json_object_set_new(page, "revision", v3_from_int(f->load_revision));
    f->request = v3_post(f->client, V3_READ, "/kv/range", page, on_page, f);
}

/* ---- the pulse ---- */

json_t *zk_feed_probe(void)
{
    return json_pack("{s:o}", "key", v3_from_bytes(BYTES_LITERAL(ZK_MARKERS)));
}

static void on_pulse(void *data, const struct v3_reply *reply)
{
    struct zk_feed *f = data;

    f->pulse = NULL;
    if (reply->error != NULL) { /* the watch may be open at the endpoint that has failed */
        interrupt(f, reply->error);
    } else if (v3_revision(reply->body) < f->pulse_known) {
        start_over(f, "it went back in time (was a backup restored?)");
    } else {
        f->pulse_found = v3_revision(reply->body);
        f->moved_ms = clock_boot_ms();
        zk_feed_want(f, f->pulse_found);
    }
}

void zk_feed_tick(struct zk_feed *f)
{
    uint64_t now = clock_boot_ms();

    if (f->request == NULL) {
        if (now >= f->retry_ms) {
            load_or_watch(f);
        }
    } else if (f->pulse_found != 0) {
        if (now - f->moved_ms > (uint64_t)STALL_MS << f->stalls) {
            f->stalls++;
            interrupt(f, "the watch has gone silent");
        }
    } else if (f->tree->revision != 0 && f->pulse == NULL && now - f->pulse_ms >= ZK_PULSE_MS) {
        f->pulse_ms = now;
        f->pulse_known = f->tree->revision;
        f->pulse = v3_post(f->client, V3_READ, "/kv/range", zk_feed_probe(), on_pulse, f);
    }
}

uint64_t zk_feed_current_ms(const struct zk_feed *f)
{
    return f->current_ms;
}

const char *zk_feed_trouble(const struct zk_feed *f)
{
    return f->trouble == NULL && f->current_ms == 0 ? "reading the store" : f->trouble;
}

/* ---- life ---- */

struct zk_feed *zk_feed_new(uv_loop_t *loop, struct v3_client *client, struct zk_tree *tree,
    struct zk_watches *watches, const struct zk_feed_handler *handler)
{
    struct zk_feed *f = xmalloc(sizeof(*f));

    *f = (struct zk_feed){
        .client = client, .tree = tree, .watches = watches, .handler = *handler, .page_keys = 16};
    for (size_t i = 0; i < RANGES; i++) {
        f->ranges[i].start = bytes_str(i == KEYS ? tree->prefix : ZK_MARKERS);
        scope_end(f->ranges[i].start, &f->ranges[i].end);
        list_init(&f->ranges[i].queue);
    }
    (void)uv_timer_init(loop, &f->ask_timer);
    f->ask_timer.data = f;
    return f;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

void zk_feed_free(struct zk_feed *f)
{
    end_requests(f);
    strbuf_deinit(&f->ranges[KEYS].end);
    strbuf_deinit(&f->ranges[MARKERS].end);
    strbuf_deinit(&f->load_after);
    free(f->trouble);
    uv_close((uv_handle_t *)&f->ask_timer, on_closed);
}
