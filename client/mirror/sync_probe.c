/* The deep probe: a transaction, so a single revision, with a question for each region: is there a
 * key changed after `received`, and how many keys are there? No changed key and as many keys as in
 * the mirror mean that nothing happened up to the revision of the answer. (A deletion lowers the
 * count, and only a creation, which is a change, could make up for it.) */
#include <inttypes.h>

#include "clock.h"
#include "log.h"
#include "sync_impl.h"

static json_t *question(const struct sync *s, size_t region)
{
    return json_pack("{s:{s:o, s:o, s:o, s:i, s:b}}", "request_range", "key",
        v3_from_bytes(mirror_region_start(s->mirror, region)), "range_end",
        v3_from_bytes(mirror_region_end(s->mirror, region)), "min_mod_revision",
        v3_from_int(mirror_received(s->mirror, region) + 1), "limit", 1, "keys_only", 1);
}

/* The watch has not told all changes of this region. They may be on their way. If
 * they still are when the grace is over, the watch is dead, whatever its connection says. */
static void judge_watch(struct sync *s, size_t region)
{
    struct sync_region *r = &s->regions[region];
    int64_t received = mirror_received(s->mirror, region);
    uint64_t now = clock_boot_ms();

    if (s->state != SYNC_FOLLOWING) {
        return;
    }
    if (r->owed_received != received) {
        r->owed_received = received;
        r->owed_ms = now;
    }
    if (now - r->owed_ms < SYNC_GRACE_MS) {
        r->to_ask = true;
        (void)uv_timer_start(&s->probe_timer, sync_on_probe_timer, SYNC_GRACE_MS, 0);
    } else {
        log_warn("a watch has gone silent although its keys change, opening it again region=%zu "
                 "rev=%" PRId64,
            region, received);
        sync_pause(s, "silent");
    }
}

static void take_answer(struct sync *s, size_t region, const json_t *response, int64_t revision)
{
    struct mirror *m = s->mirror;
    const json_t *range = json_object_get(response, "response_range");
    bool has_changed = json_array_size(json_object_get(range, "kvs")) > 0;

    if (mirror_received(m, region) != s->regions[region].asked_received) {
        return; /* the watch has spoken since: the answer is about an older state */
    }
    if (has_changed || v3_int(range, "count") != (int64_t)mirror_region_count(m, region)) {
        judge_watch(s, region);
    } else {
        mirror_confirm(m, region, revision);
        s->regions[region].owed_received = 0;
    }
}

static void ask(struct sync *s);

static void on_probe(void *data, const struct v3_reply *reply)
{
    struct sync *s = data;
    const json_t *responses = json_object_get(reply->body, "responses");
    int64_t revision = v3_int(json_object_get(reply->body, "header"), "revision");
    size_t n = 0;

    s->probe = NULL;
    for (size_t i = 0; i < mirror_n_regions(s->mirror); i++) {
        struct sync_region *r = &s->regions[i];

        if (r->is_asked && reply->outcome == V3_OK) {
            take_answer(s, i, json_array_get(responses, n++), revision);
            (void)mirror_settle(s->mirror, mirror_region_group(s->mirror, i));
        }
        r->to_ask = r->to_ask || (r->is_asked && reply->outcome != V3_OK);
        r->is_asked = false;
    }
    if (reply->outcome != V3_OK) { /* events may wait for this answer */
        if (reply->code == DECREE_EPERMISSION_DENIED) {
            s->handler.on_denied(s->data);
        }
        (void)uv_timer_start(&s->probe_timer, sync_on_probe_timer, SYNC_BACKOFF_MAX_MS, 0);
        return;
    }
    /* Events that still wait are waiting for events on their way: there is no need to ask again. */
    if (s->probes_again) {
        ask(s);
    }
    s->handler.on_settled(s->data);
}

/* Sends as many questions as fit in a request. Regions take turns, so busy regions starve none. */
static void ask(struct sync *s)
{
    size_t i = s->probe_from;
    json_t *ops;

    if (s->probe != NULL || !s->has_history) {
        s->probes_again = s->probe != NULL;
        return;
    }
    ops = json_array();
    /* A pass that begins in the middle leaves the first regions to the next pass. */
    s->probes_again = i > 0;
    for (; i < mirror_n_regions(s->mirror) && json_array_size(ops) < s->ranges_max; i++) {
        struct sync_region *r = &s->regions[i];

        if (r->to_ask) {
            r->to_ask = false;
            r->is_asked = true;
            r->asked_received = mirror_received(s->mirror, i);
            (void)json_array_append_new(ops, question(s, i));
        }
    }
    s->probe_from = i % mirror_n_regions(s->mirror);
    s->probes_again = s->probes_again || s->probe_from > 0;
    if (json_array_size(ops) == 0) {
        json_decref(ops);
        if (s->probes_again) {
            ask(s);
        }
        return;
    }
    s->probe =
        v3_post(s->client, V3_READ, "/kv/txn", json_pack("{s:o}", "success", ops), on_probe, s);
}

void sync_on_probe_timer(uv_timer_t *timer)
{
    ask(timer->data);
}

void sync_probe(struct sync *s, size_t group)
{
    for (size_t i = 0; i < mirror_n_regions(s->mirror); i++) {
        s->regions[i].to_ask =
            s->regions[i].to_ask || group == SIZE_MAX || mirror_region_group(s->mirror, i) == group;
    }
    ask(s);
}
