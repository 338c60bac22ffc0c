/* Watches: reads the results of a "/watch" stream and calls the matching callback of the watch's
 * handler. The server's number of each watch is the index of its range. A creation without a number
 * gets the lowest free one, which is 0 for the first range. */
#include <errno.h>
#include <string.h>

#include "v3.h"

struct v3_watch {
    struct v3_request *request; /* NULL when the stream has ended */
    struct v3_watch_handler handler;
    void *data;
    size_t n, n_created; /* ranges */
};

/* Reads one event and appends its bytes to `bytes`. This buffer may move while it grows, so key and
 * value get only their lengths here. */
static int read_event(const json_t *event, struct strbuf *bytes, struct v3_event *ret)
{
    const json_t *kv = json_object_get(event, "kv");
    const json_t *type = json_object_get(event, "type");
    size_t start = bytes->len, middle;

    ret->deleted = strcmp(v3_text(event, "type"), "DELETE") == 0 || json_integer_value(type) == 1;
    ret->mod_revision = v3_int(kv, "mod_revision");
    ret->lease = v3_int(kv, "lease");
    if (v3_append_bytes(kv, "key", bytes) < 0) {
        return -EBADMSG;
    }
    middle = bytes->len;
    if (v3_append_bytes(kv, "value", bytes) < 0 || ret->mod_revision <= 0) {
        return -EBADMSG;
    }
    ret->key.len = middle - start;
    ret->value.len = bytes->len - middle;
    return 0;
}

static void hand_out_events(struct v3_watch *w, size_t range, const json_t *list)
{
    size_t n = json_array_size(list);
    _cleanup_free_ struct v3_event *events = xcalloc(n, sizeof(*events));
    _cleanup_strbuf_ struct strbuf bytes = {0};
    const uint8_t *p;

    for (size_t i = 0; i < n; i++) {
        if (read_event(json_array_get(list, i), &bytes, &events[i]) < 0) {
            w->handler.on_end(w->data, "an event cannot be read");
            return;
        }
    }
    p = bytes.data;
    for (size_t i = 0; i < n; i++) {
        events[i].key.data = p;
        events[i].value.data = p + events[i].key.len;
        p += events[i].key.len + events[i].value.len;
    }
    w->handler.on_events(w->data, range, events, n);
}

/* Calls at most one callback. The callback may close the watch, so nothing follows it. */
static void on_result(void *data, json_t *result)
{
    struct v3_watch *w = data;
    const json_t *events = json_object_get(result, "events");
    int64_t compacted = v3_int(result, "compact_revision");
    const char *reason = v3_text(result, "cancel_reason");
    uint64_t range = v3_uint(result, "watch_id");

    if (json_is_true(json_object_get(result, "canceled")) && compacted > 0) {
        w->handler.on_compacted(w->data, compacted);
    } else if (json_is_true(json_object_get(result, "canceled"))) {
        w->handler.on_end(w->data, *reason != '\0' ? reason : "the watch was canceled");
    } else if (json_is_true(json_object_get(result, "created"))) {
        if (++w->n_created == w->n) {
            w->handler.on_created(w->data);
        }
    } else if (range >= w->n) {
        w->handler.on_end(w->data, "a result of an unknown watch");
    } else if (json_array_size(events) == 0) {
        w->handler.on_progress(
            w->data, (size_t)range, v3_int(json_object_get(result, "header"), "revision"));
    } else {
        hand_out_events(w, (size_t)range, events);
    }
}

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct v3_watch *w = data;

    w->request = NULL;
    w->handler.on_end(w->data, reply->error);
}

struct v3_watch *v3_watch_open(struct v3_client *c, const struct v3_range *ranges, size_t n,
    const struct v3_watch_handler *handler, void *data)
{
    struct v3_watch *w = xcalloc(1, sizeof(*w));
    json_t *messages = json_array();

    decree_assert(n > 0);
    for (size_t i = 0; i < n; i++) {
        (void)json_array_append_new(messages,
            json_pack("{s:{s:o, s:o, s:o, s:o, s:b}}", "create_request", "key",
                v3_from_bytes(ranges[i].start), "range_end", v3_from_bytes(ranges[i].end),
                "start_revision", v3_from_int(ranges[i].revision), "watch_id",
                v3_from_int((int64_t)i), "progress_notify", 1));
    }
    *w = (struct v3_watch){.handler = *handler, .data = data, .n = n};
    w->request = v3_post_stream(c, "/watch", messages, on_result, on_reply, w);
    return w;
}

struct v3_watch *v3_watch_close(struct v3_watch *w)
{
    if (w != NULL) {
        v3_cancel(w->request);
        free(w);
    }
    return NULL;
}
