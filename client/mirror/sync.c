/* The watch, the store's pulse, and the life of the whole. sync_impl.h has the states. */
#include <inttypes.h>
#include <string.h>

#include "backoff.h"
#include "log.h"
#include "plan_keys.h"
#include "sync_impl.h"

static bool is_denial(const char *error)
{
    return v3_error_code(error) == DECREE_EPERMISSION_DENIED;
}

enum sync_contact sync_contact_of(int code)
{
    return code == DECREE_EUSER_EMPTY || code == DECREE_EAUTH_FAILED || code == DECREE_ECERT_REVOKED
        ? SYNC_REFUSED
        : SYNC_SILENT;
}

static void set_contact(struct sync *s, enum sync_contact contact, const char *error)
{
    const int code = error != NULL ? v3_error_code(error) : 0;
    const bool needs_operator = code == V3_EOTHER_CA || code == V3_EOTHER_NAME;

    if (s->contact != contact || (needs_operator && s->contact_code != code)) {
        s->contact_code = code;
        s->contact = contact;
        s->handler.on_contact(s->data, contact, error);
    }
}

void sync_tell_error(struct sync *s, const char *error)
{
    if (is_denial(error)) {
        s->handler.on_denied(s->data);
    } else {
        set_contact(s, sync_contact_of(v3_error_code(error)), error);
    }
}

/* ---- the watch ---- */

static bool watches_plans(const struct sync *s)
{
    return s->handler.on_plan != NULL && !s->skips_plans;
}

static void on_created(void *data)
{
    struct sync *s = data;

    s->state = SYNC_FOLLOWING;
    (void)uv_timer_stop(&s->timer);
    set_contact(s, SYNC_ONLINE, NULL);
    if (watches_plans(s)) {
        s->handler.on_plan(s->data, NULL);
    } else if (s->skips_plans) {
        log_info("this host answers no plans, since it may not read " PLAN_OPEN);
    }
}

/* Applies the events of the watch. Probes when they wait for a silent region. */
static void settle(struct sync *s, size_t region)
{
    size_t group = mirror_region_group(s->mirror, region);

    if (!mirror_settle(s->mirror, group)) {
        sync_probe(s, group);
    }
    s->handler.on_settled(s->data);
}

static void on_events(void *data, size_t region, const struct v3_event *events, size_t n)
{
    struct sync *s = data;
    struct mirror *m = s->mirror;

    if (region >= mirror_n_regions(m)) {
        for (size_t i = 0; i < n; i++) {
            s->handler.on_plan(s->data, &events[i]);
        }
        return;
    }
    for (size_t i = 0; i < n; i++) {
        if (bytes_cmp(events[i].key, mirror_region_start(m, region)) < 0 ||
            bytes_cmp(events[i].key, mirror_region_end(m, region)) >= 0) {
            sync_pause(s, "an event of a key that is not watched");
            return;
        }
    }
    for (size_t i = 0; i < n; i++) {
        mirror_push(
            m, region, events[i].deleted, events[i].key, events[i].value, events[i].mod_revision);
        if (s->handler.on_lease != NULL) {
            s->handler.on_lease(s->data, events[i].key, events[i].lease);
        }
    }
    s->regions[region].owed_received = 0;
    settle(s, region);
}

static void on_progress(void *data, size_t region, int64_t revision)
{
    struct sync *s = data;

    if (region < mirror_n_regions(s->mirror)) {
        mirror_confirm(s->mirror, region, revision);
        settle(s, region);
    }
}

static void on_compacted(void *data, int64_t compact_revision)
{
    log_info("the store has compacted what was missed, reading again compacted=%" PRId64,
        compact_revision);
    sync_read(data);
}

static void open_watch(struct sync *s);
static void on_timer(uv_timer_t *timer);

static void on_end(void *data, const char *error)
{
    struct sync *s = data;

    /* A denial names no key. If the next watch is denied too, a region is the reason. */
    s->skips_plans = watches_plans(s) && is_denial(error);
    if (s->skips_plans) {
        s->watch = v3_watch_close(s->watch);
        open_watch(s);
        return;
    }
    if (s->state == SYNC_OPENING || is_denial(error)) {
        sync_tell_error(s, error);
    }
    sync_pause(s, error);
}

static void open_watch(struct sync *s)
{
    static const struct v3_watch_handler handler = {
        .on_created = on_created,
        .on_events = on_events,
        .on_progress = on_progress,
        .on_compacted = on_compacted,
        .on_end = on_end,
    };
    const struct mirror *m = s->mirror;
    size_t n = mirror_n_regions(m);
    _cleanup_free_ struct v3_range *ranges = xcalloc(n + 2, sizeof(*ranges));

    for (size_t i = 0; i < n; i++) {
        ranges[i] = (struct v3_range){.start = mirror_region_start(m, i),
            .end = mirror_region_end(m, i),
            .revision = mirror_received(m, i) + 1};
    }
    if (watches_plans(s)) {
        ranges[n++] = (struct v3_range){.start = BYTES_LITERAL(PLAN_OPEN)};
    }
    if (watches_plans(s) && s->call_key != NULL) {
        ranges[n++] = (struct v3_range){.start = bytes_str(s->call_key)};
    }
    s->state = SYNC_OPENING;
    s->watch = v3_watch_open(s->client, ranges, n, &handler, s);
    (void)uv_timer_start(&s->timer, on_timer, SYNC_OPENING_MS, 0);
}

static void on_timer(uv_timer_t *timer)
{
    struct sync *s = timer->data;

    if (s->state == SYNC_OPENING) {
        on_end(s, "the store has not confirmed all watches; a proxy before it must pass on gRPC");
    } else {
        sync_read(s);
    }
}

void sync_pause(struct sync *s, const char *why)
{
    static const struct backoff backoff = {SYNC_BACKOFF_MIN_MS, SYNC_BACKOFF_MAX_MS};
    uint64_t ms = backoff_ms(&backoff, ++s->failures);

    log_debug("following the store is interrupted, trying again in %" PRIu64 " ms: %s", ms, why);
    s->watch = v3_watch_close(s->watch);
    s->probe = v3_cancel(s->probe);
    s->pulse = v3_cancel(s->pulse);
    s->has_history = false;
    s->state = SYNC_WAITING;
    (void)uv_timer_start(&s->timer, on_timer, ms, 0);
}

void sync_follow(struct sync *s)
{
    s->has_history = s->was_read = true;
    set_contact(s, SYNC_ONLINE, NULL);
    s->handler.on_loaded(s->data);
    for (size_t g = 0; g < mirror_n_regions(s->mirror); g++) {
        mirror_load_commit(s->mirror, g, s->revision);
    }
    if (s->follows) {
        open_watch(s);
    }
    s->handler.on_settled(s->data);
}

/* ---- the pulse: does the store answer, and is it as new as its events? ---- */

static int64_t newest_received(const struct sync *s)
{
    int64_t newest = 0;

    for (size_t i = 0; i < mirror_n_regions(s->mirror); i++) {
        newest = MAX(newest, mirror_received(s->mirror, i));
    }
    return newest;
}

static int64_t oldest_received(const struct sync *s)
{
    int64_t oldest = INT64_MAX;

    for (size_t i = 0; i < mirror_n_regions(s->mirror); i++) {
        oldest = MIN(oldest, mirror_received(s->mirror, i));
    }
    return oldest;
}

static void on_pulse(void *data, const struct v3_reply *reply)
{
    struct sync *s = data;
    int64_t revision = v3_int(json_object_get(reply->body, "header"), "revision");

    s->pulse = NULL;
    s->pulses++;
    if (reply->outcome != V3_OK) {
        sync_tell_error(s, reply->error);
    }
    if (reply->error != NULL) {
        /* An endpoint has not served the pulse: the watch may be open there. */
        sync_pause(s, "the store does not answer");
        return;
    }
    s->failures = 0; /* not earlier: a watch that always ends at once must not cause a storm */
    if (revision < s->pulse_known) {
        log_warn("the store went back in time (was a backup restored?), reading again rev=%" PRId64
                 " known=%" PRId64,
            revision, s->pulse_known);
        sync_read(s);
    } else if (s->pulses % SYNC_DEEP_PROBES == 0 && revision > oldest_received(s)) {
        sync_probe(s, SIZE_MAX);
    }
}

static void on_pulse_timer(uv_timer_t *timer)
{
    struct sync *s = timer->data;
    struct bytes key = mirror_region_start(s->mirror, 0);

    if (s->state == SYNC_FOLLOWING && s->pulse == NULL) {
        s->pulse_known = newest_received(s);
        /* One key, linearizable: only a store with a quorum answers. */
        s->pulse = v3_post(s->client, V3_READ, "/kv/range",
            json_pack("{s:o, s:b}", "key", v3_from_bytes(key), "keys_only", 1), on_pulse, s);
    }
}

/* ---- life ---- */

static void init_timer(struct sync *s, uv_timer_t *timer)
{
    (void)uv_timer_init(s->loop, timer);
    timer->data = s;
    s->open_handles++;
}

struct sync *sync_new(uv_loop_t *loop, struct v3_client *client, struct mirror *mirror,
    const struct sync_handler *handler, void *data)
{
    struct sync *s = xcalloc(1, sizeof(*s));

    *s = (struct sync){.loop = loop,
        .client = client,
        .mirror = mirror,
        .handler = *handler,
        .data = data,
        .state = SYNC_WAITING,
        .page_keys = SYNC_PAGE_KEYS,
        .ranges_max = SYNC_RANGES,
        .regions = xcalloc(mirror_n_regions(mirror) + 1, sizeof(*s->regions))};
    init_timer(s, &s->timer);
    init_timer(s, &s->probe_timer);
    init_timer(s, &s->pulse_timer);
    return s;
}

void sync_watch_calls(struct sync *s, const char *key)
{
    s->call_key = key != NULL ? xstrdup(key) : NULL;
}

void sync_start(struct sync *s, bool follows)
{
    uint16_t r = 0;

    if (mirror_n_regions(s->mirror) == 0) {
        return;
    }
    s->follows = follows;
    sync_read(s);
    (void)uv_random(NULL, NULL, &r, sizeof(r), 0, NULL);
    (void)uv_timer_start(&s->pulse_timer, on_pulse_timer,
        SYNC_PROBE_MS / 2 + r % (SYNC_PROBE_MS / 2), SYNC_PROBE_MS);
}

void sync_start_at(struct sync *s, int64_t revision)
{
    s->fixed_revision = revision;
    sync_read(s);
}

static void on_closed(uv_handle_t *handle)
{
    struct sync *s = handle->data;

    if (--s->open_handles == 0) {
        strbuf_deinit(&s->next_key);
        free(s->call_key);
        free(s->regions);
        free(s);
    }
}

struct sync *sync_free(struct sync *s)
{
    if (s != NULL) {
        v3_cancel(s->page);
        v3_cancel(s->probe);
        v3_cancel(s->pulse);
        v3_watch_close(s->watch);
        uv_close((uv_handle_t *)&s->timer, on_closed);
        uv_close((uv_handle_t *)&s->probe_timer, on_closed);
        uv_close((uv_handle_t *)&s->pulse_timer, on_closed);
    }
    return NULL;
}

bool sync_is_reading(const struct sync *s)
{
    return s->page != NULL && (s->contact == SYNC_UNKNOWN || s->revision != 0);
}

bool sync_is_following(const struct sync *s)
{
    return s->state == SYNC_FOLLOWING;
}

bool sync_current(const struct sync *s)
{
    return s->contact == SYNC_ONLINE && s->was_read;
}
