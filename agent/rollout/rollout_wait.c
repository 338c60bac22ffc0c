/* Only a waiting host has a watch, and only on the keys that can end its wait. While no change is
 * on its way, a host costs the store nothing. */
#include <inttypes.h>

#include "clock.h"
#include "log.h"
#include "rollout_impl.h"

enum {
    WATCHES_MAX = 8,             /* of an agent, which may have a thousand services */
    LOOK_WATCHED_MS = 15 * 1000, /* a watch may die in silence */
    /* Longer than a usual canary with its second verify: a report of each short wait would double
     * the fleet's writes. */
    REPORT_AFTER_MS = 2000,
};

/* ---- the watch ---- */

void rollout_watch_close(struct rollout *r)
{
    r->all->n_watches -= r->watch != NULL;
    r->watch = v3_watch_close(r->watch);
    r->has_acceptance = false;
}

static void on_created(void *data _unused_) {}
static void on_progress(void *data _unused_, size_t range _unused_, int64_t revision _unused_) {}

/* The revisions of the reading stay, so no write can rely on this partly old view. */
static void take_record(struct rollout *r, const struct v3_event *e)
{
    struct rollout_record record = rollout_record_parse(e->value, e->mod_revision);
    struct rollout_view *v = &r->reading.view;

    if (!rollout_record_is_open(&record) && record.order == ROLLOUT_NO_ORDER &&
        rollout_host_policy(&r->host).mode == ROLLOUT_CANARY && !v->own.has_slot &&
        v->revision > 0) {
        v->record = record;
        v->revision = MAX(v->revision, e->mod_revision);
        v->n_slots = 0;
        r->has_acceptance = true;
    } else {
        rollout_watch_close(r);
    }
}

static void on_events(void *data, size_t range, const struct v3_event *events, size_t n)
{
    struct rollout *r = data;

    if (range == 0) {
        take_record(r, &events[n - 1]);
    }
    r->fresh_until_ms = 0;
    rollout_wake(r);
}

static void on_watch_end(void *data, const char *error)
{
    struct rollout *r = data;

    log_debug("the watch of a rollout has ended: %s service=%s", error, r->names.service);
    rollout_watch_close(r);
    r->fresh_until_ms = 0;
    rollout_step_after(r, LOOK_UNWATCHED_MS);
}

static void on_compacted(void *data, int64_t revision)
{
    (void)revision;
    on_watch_end(data, "compacted");
}

static void watch_open(struct rollout *r, enum rollout_action wait)
{
    static const struct v3_watch_handler handler = {
        on_created, on_events, on_progress, on_compacted, on_watch_end};
    const struct rollout_names *names = &r->names;
    int64_t next = r->reading.revision + 1;
    struct v3_range ranges[] = {{.start = bytes_str(names->record), .revision = next},
        {bytes_str(names->slots.start), bytes_str(names->slots.end), next}};
    size_t n = ARRAY_SIZE(ranges);

    if (r->watch != NULL || r->all->n_watches == WATCHES_MAX) {
        return;
    }
    if (wait == ROLLOUT_WAIT_QUEUE) {
        ranges[1] =
            (struct v3_range){.start = strbuf_bytes(&r->reading.previous_key), .revision = next};
    } else if (wait == ROLLOUT_WAIT_DRAIN) {
        ranges[1] =
            (struct v3_range){bytes_str(names->queue.start), bytes_str(names->queue.end), next};
        /* With a width, all hosts pass through the queue. Only the next canary follows it. */
        n -= rollout_host_policy(&r->host).mode != ROLLOUT_CANARY &&
            r->reading.view.n_listed_before > 0;
    }
    r->watch = v3_watch_open(r->all->env.client, ranges, n, &handler, r);
    r->all->n_watches++;
    r->fresh_until_ms = r->watched_until_ms = clock_boot_ms() + LOOK_WATCHED_MS;
}

/* ---- answers ---- */

void rollout_end_wait(struct rollout *r)
{
    r->host.phase = ROLLOUT_BUSY;
    r->claim = CLAIM_NONE;
    r->waits_since_ms = r->free_since_ms = 0;
    rollout_watch_close(r);
}

void rollout_answer_go(struct rollout *r, enum rollout_role role)
{
    rollout_end_wait(r);
    r->handler->on_go(r->data, role);
}

/* Returns false if the cycle knows of no claim. */
bool rollout_answer_lost(struct rollout *r)
{
    if (r->claim != CLAIM_ANNOUNCED) {
        return false;
    }
    rollout_begin(r);
    r->handler->on_lost(r->data);
    return true;
}

/* Steps again after at most `ms`. */
static void answer_wait(struct rollout *r, struct rollout_wait wait, uint64_t ms)
{
    uint64_t waited_ms = clock_boot_ms() - r->waits_since_ms;
    bool is_short = wait.action != ROLLOUT_WAIT_HELD && wait.action != ROLLOUT_WAIT_CONSENT &&
        waited_ms < REPORT_AFTER_MS;

    rollout_step_after(r, is_short ? MIN(ms, REPORT_AFTER_MS - waited_ms) : ms);
    if (!rollout_answer_lost(r)) {
        r->handler->on_wait(r->data, is_short ? NULL : &wait);
    }
}

static const char *awaited_host(const struct rollout_reading *reading, enum rollout_action wait)
{
    switch (wait) {
    case ROLLOUT_WAIT_SLOT:
    case ROLLOUT_WAIT_DRAIN:
        return reading->slot_host.text;
    case ROLLOUT_WAIT_QUEUE:
        return reading->previous_host.text;
    case ROLLOUT_WAIT_FIRST:
        return reading->first_host.text;
    default:
        return reading->view.record.host.text;
    }
}

/* The writer of a later put may not know which earlier put holds the service. */
static char *describe_hold(const struct rollout_record *record, const char *host)
{
    const char *keys = record->hold.change.names.text;

    if (record->order == ROLLOUT_ABORTED) {
        return xasprintf("revision %" PRId64 " was aborted; revert the keys, or put correct values",
            record->last.revision);
    }
    if (keys[0] == '\0') {
        return xasprintf(
            "%s refused: %s. For the ways out, run: decree rollout", host, record->reason.text);
    }
    return xasprintf(
        "%s refused: %s. Correct or revert %s. For other ways out, run: decree rollout", host,
        record->reason.text, keys);
}

static char *describe_wait(
    const struct rollout_record *record, enum rollout_action wait, const char *host)
{
    switch (wait) {
    case ROLLOUT_WAIT_HELD:
        return describe_hold(record, host);
    case ROLLOUT_WAIT_DRAIN:
        return xasprintf("waits until all hosts have revision %" PRId64, record->last.revision);
    case ROLLOUT_WAIT_KEYS:
        return xasprintf("waits for the values that %s has", host);
    default:
        return xasprintf("waits for %s", host);
    }
}

void rollout_wait_for_hosts(struct rollout *r, const struct rollout_step *s, uint64_t now)
{
    const struct rollout_record *record = &r->reading.view.record;
    const char *host = awaited_host(&r->reading, s->action);
    _cleanup_free_ char *why = describe_wait(record, s->action, host);
    bool holds = rollout_turn_is_own(&record->hold, &r->host) && record->order != ROLLOUT_ABORTED;
    uint64_t ms;

    watch_open(r, s->action);
    ms = r->fresh_until_ms - now;
    ms = s->again_ms != 0 ? MIN(ms, s->again_ms) : ms;
    if (s->action != ROLLOUT_WAIT_FIRST) {
        r->free_since_ms = 0;
    } else if (r->free_since_ms == 0) {
        r->free_since_ms = now;
    }
    if (s->action == ROLLOUT_REST) {
        rollout_step_after(r, ms);
    } else {
        answer_wait(
            r, (struct rollout_wait){s->action, host, why, holds ? record->reason.text : NULL}, ms);
    }
}

void rollout_wait_for_store(struct rollout *r, const char *error, uint64_t ms)
{
    _cleanup_free_ char *why = xasprintf("waits for the store to give it a turn: %s", error);

    if (r->host.phase == ROLLOUT_ASKS) {
        answer_wait(
            r, (struct rollout_wait){.action = ROLLOUT_WAIT_KEYS, .host = "", .why = why}, ms);
    } else {
        rollout_step_after(r, ms);
    }
}
