/* Reads all regions page by page, at the revision of the first page. A page has the beginnings of
 * many regions. A region with more keys than that goes on alone.
 *
 * The store limits a page only in keys, so the limit follows the bytes of the previous page. */
#include <errno.h>

#include "grpc.h"
#include "sync_impl.h"

/* Takes the keys of one region, in ascending order: the mirror relies on it. next_key moves behind
 * the last key. */
static int take_keys(struct sync *s, const json_t *kvs)
{
    _cleanup_strbuf_ struct strbuf key = {0}, value = {0};
    struct mirror *m = s->mirror;
    struct bytes begin = mirror_region_start(m, s->region);

    for (size_t i = 0; i < json_array_size(kvs); i++) {
        const json_t *kv = json_array_get(kvs, i);

        strbuf_clear(&key);
        strbuf_clear(&value);
        if (v3_append_bytes(kv, "key", &key) < 0 || v3_append_bytes(kv, "value", &value) < 0 ||
            bytes_cmp(
                strbuf_bytes(&key), s->next_key.len > 0 ? strbuf_bytes(&s->next_key) : begin) < 0 ||
            bytes_cmp(strbuf_bytes(&key), mirror_region_end(m, s->region)) >= 0) {
            return -EBADMSG;
        }
        mirror_load_add(m, strbuf_bytes(&key), strbuf_bytes(&value), v3_int(kv, "mod_revision"));
        if (s->handler.on_lease != NULL) {
            s->handler.on_lease(s->data, strbuf_bytes(&key), v3_int(kv, "lease"));
        }
        s->page_bytes += key.len + value.len;
        strbuf_clear(&s->next_key);
        strbuf_append_bytes(&s->next_key, strbuf_bytes(&key));
        strbuf_append_char(&s->next_key, '\0');
    }
    return 0;
}

static size_t ranges_of_page(const struct sync *s)
{
    size_t most = MIN(s->page_ranges, s->page_keys);

    return s->next_key.len > 0 ? 1 : MIN(mirror_n_regions(s->mirror) - s->region, most);
}

/* Takes whole regions, and the beginning of the first region with more keys. */
static int take_page(struct sync *s, const json_t *responses)
{
    size_t n = ranges_of_page(s);

    if (json_array_size(responses) != n) {
        return -EBADMSG;
    }
    for (size_t i = 0; i < n; i++) {
        const json_t *range = json_object_get(json_array_get(responses, i), "response_range");
        const json_t *kvs = json_object_get(range, "kvs");

        if (take_keys(s, kvs) < 0) {
            return -EBADMSG;
        }
        if (json_is_true(json_object_get(range, "more")) && json_array_size(kvs) > 0) {
            s->page_ranges = i + 1; /* the ranges behind it were sent in vain */
            return 0;
        }
        strbuf_clear(&s->next_key);
        s->region++;
    }
    s->page_ranges = MIN(2 * s->page_ranges, s->ranges_max);
    return 0;
}

static void request_page(struct sync *s);

static void halve_page(struct sync *s)
{
    s->page_keys = (s->page_keys + 1) / 2;
}

/* After a failure. Returns whether a smaller page should be tried at once. */
static bool shrink_page(struct sync *s, const struct v3_reply *reply)
{
    size_t keys = s->page_keys, ranges = ranges_of_page(s);
    bool is_too_large = reply->outcome == V3_REFUSED &&
        (reply->grpc_code == 0 || reply->grpc_code == GRPC_RESOURCE_EXHAUSTED);

    if (ranges > 1 && reply->code == DECREE_ETOO_MANY_OPS) {
        s->page_ranges = s->ranges_max = ranges / 2; /* etcd's --max-txn-ops */
        return true;
    }
    if (is_too_large || reply->maybe_done) {
        halve_page(s);
    }
    return is_too_large && keys > 1;
}

static void on_page(void *data, const struct v3_reply *reply)
{
    struct sync *s = data;

    s->page = NULL;
    s->page_bytes = 0;
    if (reply->outcome != V3_OK && shrink_page(s, reply)) {
        request_page(s);
        return;
    }
    if (reply->outcome != V3_OK) {
        if (reply->grpc_code != GRPC_OUT_OF_RANGE || s->fixed_revision != 0) {
            sync_tell_error(s, reply->error);
        } /* else compacted between two pages: the next read takes a newer revision */
        sync_pause(s, reply->error);
        return;
    }
    if (s->revision == 0) {
        s->revision = v3_int(json_object_get(reply->body, "header"), "revision");
    }
    if (s->revision <= 0 || take_page(s, json_object_get(reply->body, "responses")) < 0) {
        sync_tell_error(s, "the store's answer cannot be read, or has other keys");
        sync_pause(s, "a wrong answer");
        return;
    }
    if (s->page_bytes > SYNC_PAGE_BYTES) {
        halve_page(s);
    } else if (s->page_bytes < SYNC_PAGE_BYTES / 4) {
        s->page_keys = MIN(2 * s->page_keys, (size_t)SYNC_PAGE_KEYS);
    }
    if (s->region < mirror_n_regions(s->mirror)) {
        request_page(s);
    } else {
        sync_follow(s);
    }
}

static void request_page(struct sync *s)
{
    size_t n = ranges_of_page(s);
    json_t *ops = json_array();

    for (size_t i = s->region; i < s->region + n; i++) {
        struct bytes start = mirror_region_start(s->mirror, i);

        (void)json_array_append_new(ops,
            json_pack("{s:{s:o, s:o, s:i, s:o}}", "request_range", "key",
                v3_from_bytes(s->next_key.len > 0 ? strbuf_bytes(&s->next_key) : start),
                "range_end", v3_from_bytes(mirror_region_end(s->mirror, i)), "limit",
                (int)(n > 1 ? (s->page_keys + 9) / 10 : s->page_keys), "revision",
                v3_from_int(s->revision)));
    }
    s->page =
        v3_post(s->client, V3_READ, "/kv/txn", json_pack("{s:o}", "success", ops), on_page, s);
}

void sync_read(struct sync *s)
{
    s->page = v3_cancel(s->page);
    s->watch = v3_watch_close(s->watch);
    s->probe = v3_cancel(s->probe);
    s->pulse = v3_cancel(s->pulse);
    s->page_ranges = s->ranges_max;
    s->state = SYNC_READING;
    s->has_history = false;
    s->revision = s->fixed_revision;
    s->region = 0;
    strbuf_clear(&s->next_key);
    memset(s->regions, 0, mirror_n_regions(s->mirror) * sizeof(*s->regions));
    (void)uv_timer_stop(&s->timer);
    mirror_load_begin(s->mirror);
    request_page(s);
}
