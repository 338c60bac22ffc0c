/* All news start a timer, and the timer runs rollout_step. So no callback runs inside a call.
 *
 * A write is safe on an old view, since it has conditions. So the usual canary gets its turn with a
 * single request, and checks its files meanwhile. An answer to the reconciler needs a fresh view,
 * or the event of the canary's acceptance. So a good change waits only for the write of this
 * acceptance.
 *
 * Only a waiting host has a watch, and only on the keys that can end its wait; a host at rest costs
 * the store nothing.
 *
 * The file is long because requests, watch and answers all drive the same state machine. */
#include "rollout.h"

#include <inttypes.h>

#include "backoff.h"
#include "clock.h"
#include "fleet_keys.h"
#include "list.h"
#include "log.h"
#include "rollout_txn.h"
#include "scope.h"
#include "sync.h"

enum {
    /* Of an agent, which may have a thousand services. Each request and watch takes a connection.
     */
    REQUESTS_MAX = 4,
    WATCHES_MAX = 8,
    LOOK_UNWATCHED_MS = 1000,
    LOOK_WATCHED_MS = 15 * 1000, /* a watch may die in silence */
    REPORT_AFTER_MS = 1000,      /* a report of each short wait would double the fleet's writes */
    PAST_AGAIN_MS = 30 * 1000,
    GROUP_BYTES_MAX = 2 * SERVICE_TEXT_MAX, /* a scope and a name */
};

struct rollouts {
    struct rollouts_env env;
    struct list all;
    struct list stalled; /* by REQUESTS_MAX, the oldest first */
    size_t n_requests, n_watches;
    int64_t lease;
};

enum past_state { PAST_NONE, PAST_READING, PAST_READ, PAST_FAILED };

/* New keys move a service to another group. A hold must move with it, also over a restart. */
enum move_state { MOVE_NONE, MOVE_READING, MOVE_INHERITING };

/* Only the first claim of a wait is announced: each lost claim wastes a run of the checks. */
enum claim_state { CLAIM_NONE, CLAIM_ANNOUNCED, CLAIM_LOST };

struct rollout {
    struct list link, stalled_link;
    struct rollouts *all;
    const struct service *s; /* borrowed; NULL: the service has left */
    const struct rollout_handler *handler;
    void *data;
    uv_timer_t timer;
    struct rollout_names names;

    enum move_state move;
    struct strbuf former_key; /* of the record of the former group */
    struct rollout_record former;

    struct rollout_host host;
    enum claim_state claim;
    bool has_wish, has_outcome;
    bool has_new_config;                    /* no cycle has ended with it */
    struct rollout_version refused;         /* the last refusal that the store knows of */
    uint64_t waits_since_ms, free_since_ms; /* 0: not at present */

    struct rollout_reading reading;
    uint64_t fresh_until_ms;
    struct v3_request *request;
    int64_t request_lease; /* 0: the request only reads */
    int64_t keys_lease;    /* of the last write */
    unsigned failures;
    uint64_t retry_at_ms;
    char *failure, *denial; /* owned, or NULL */
    struct v3_watch *watch;
    uint64_t watched_until_ms; /* later events may be old: the host was paused */
    bool has_acceptance;       /* the watch has brought the record of the view */

    enum past_state past_state;
    struct mirror *past; /* owned */
    struct sync *past_sync;
    uint64_t past_again_ms;
};

static void rollout_step(uv_timer_t *timer);

static void step_after(struct rollout *r, uint64_t ms)
{
    (void)uv_timer_start(&r->timer, rollout_step, ms, 0);
}

void rollout_wake(struct rollout *r)
{
    step_after(r, 0);
}

/* ---- the watch ---- */

static void watch_close(struct rollout *r)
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

    if (record.state == ROLLOUT_ACCEPTED && r->host.policy.mode == ROLLOUT_CANARY &&
        !v->own.has_slot && v->revision > 0) {
        v->record = record;
        v->revision = MAX(v->revision, e->mod_revision);
        v->n_slots = 0;
        r->has_acceptance = true;
    } else {
        watch_close(r);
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
    watch_close(r);
    r->fresh_until_ms = 0;
    step_after(r, LOOK_UNWATCHED_MS);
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
    } else if (wait == ROLLOUT_WAIT_DRAIN) { /* only the next canary follows the queue */
        ranges[1] =
            (struct v3_range){bytes_str(names->queue.start), bytes_str(names->queue.end), next};
        n -= r->reading.view.n_listed_before > 0;
    }
    r->watch = v3_watch_open(r->all->env.client, ranges, n, &handler, r);
    r->all->n_watches++;
    r->fresh_until_ms = r->watched_until_ms = clock_boot_ms() + LOOK_WATCHED_MS;
}

/* ---- answers ---- */

static void end_wait(struct rollout *r)
{
    r->has_wish = false;
    r->claim = CLAIM_NONE;
    r->waits_since_ms = r->free_since_ms = 0;
    watch_close(r);
}

static void answer_go(struct rollout *r)
{
    end_wait(r);
    r->handler->on_go(r->data);
}

/* Returns false if the reconciler knows of no claim. */
static bool answer_lost(struct rollout *r)
{
    if (r->claim != CLAIM_ANNOUNCED) {
        return false;
    }
    r->claim = CLAIM_LOST;
    rollout_withdraw(r);
    r->handler->on_lost(r->data);
    return true;
}

/* Steps again after at most `ms`. */
static void answer_wait(struct rollout *r, struct rollout_wait wait, uint64_t ms)
{
    uint64_t waited_ms = clock_boot_ms() - r->waits_since_ms;
    bool is_short = !wait.is_held && waited_ms < REPORT_AFTER_MS;

    step_after(r, is_short ? MIN(ms, REPORT_AFTER_MS - waited_ms) : ms);
    if (!answer_lost(r)) {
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

static char *describe_wait(
    const struct rollout_record *record, enum rollout_action wait, const char *host)
{
    switch (wait) {
    case ROLLOUT_WAIT_HELD:
        return record->state == ROLLOUT_ABORTED
            ? xasprintf("revision %" PRId64 " was aborted; revert the keys, or put correct values",
                  record->change.revision)
            : xasprintf("%s refused: %s", host, record->reason.text);
    case ROLLOUT_WAIT_DRAIN:
        return xasprintf("waits until all hosts have revision %" PRId64, record->change.revision);
    case ROLLOUT_WAIT_KEYS:
        return xasprintf("waits for the values that %s has", host);
    default:
        return xasprintf("waits for %s", host);
    }
}

static void wait_for_hosts(struct rollout *r, const struct rollout_step *s, uint64_t now)
{
    const char *host = awaited_host(&r->reading, s->action);
    _cleanup_free_ char *why = describe_wait(&r->reading.view.record, s->action, host);
    uint64_t ms;

    watch_open(r, s->action);
    ms = r->fresh_until_ms - now;
    if (s->action == ROLLOUT_WAIT_FIRST) {
        r->free_since_ms = r->free_since_ms != 0 ? r->free_since_ms : now;
        ms = MIN(ms, s->patience_ms);
    } else {
        r->free_since_ms = 0;
    }
    answer_wait(r,
        (struct rollout_wait){.is_held = s->action == ROLLOUT_WAIT_HELD, .host = host, .why = why},
        ms);
}

static void wait_for_store(struct rollout *r, const char *error, uint64_t ms)
{
    _cleanup_free_ char *why = xasprintf("waits for the store to give it a turn: %s", error);

    if (r->has_wish) {
        answer_wait(r, (struct rollout_wait){.host = "", .why = why}, ms);
    } else {
        step_after(r, ms);
    }
}

/* A full store answers reads only. A host without files, or without other hosts, goes on then. */
static bool needs_no_turn(const struct rollout *r)
{
    const struct rollout_view *v = &r->reading.view;

    return r->has_wish &&
        (r->host.wish.is_first ||
            (clock_boot_ms() < r->fresh_until_ms && v->n_listed == 0 && v->n_slots == 0 &&
                v->record.state != ROLLOUT_HELD && v->record.state != ROLLOUT_ABORTED));
}

/* ---- earlier values ---- */

static void on_past_read(void *data)
{
    struct rollout *r = data;

    r->past_state = PAST_READ;
    rollout_wake(r);
}

static void on_past_contact(void *data, enum sync_contact contact, const char *error)
{
    struct rollout *r = data;

    if (contact != SYNC_ONLINE) {
        log_warn("cannot read the last accepted values: %s service=%s rev=%" PRId64, error,
            r->names.service, r->host.tried_past);
        r->past_state = PAST_FAILED;
        rollout_wake(r);
    }
}

static void on_past_denied(void *data)
{
    on_past_contact(data, SYNC_REFUSED, "permission denied");
}

static void past_start(struct rollout *r, int64_t revision)
{
    static const struct sync_handler handler = {.on_settled = on_past_read,
        .on_loaded = on_past_read,
        .on_contact = on_past_contact,
        .on_denied = on_past_denied};
    const struct rollouts_env *env = &r->all->env;

    if (answer_lost(r)) {
        return;
    }
    r->host.tried_past = revision;
    r->past_again_ms = clock_boot_ms() + PAST_AGAIN_MS;
    for (size_t i = 0; i < r->s->n_scopes; i++) {
        if (env->reach(env->data, r->s->scopes[i]) == MIRROR_REACH_NONE) {
            on_past_denied(r);
            return;
        }
    }
    r->past_state = PAST_READING;
    r->past = mirror_new(NULL, env->data);
    (void)mirror_add_service(r->past, r->s->n_scopes, r->s->scopes);
    mirror_set_reach(r->past, env->reach);
    mirror_build(r->past);
    r->past_sync = sync_new(env->loop, env->client, r->past, &handler, r);
    sync_start_at(r->past_sync, revision);
}

static void past_end(struct rollout *r)
{
    r->past_sync = sync_free(r->past_sync);
    if (r->past_state == PAST_READ && r->has_wish) {
        end_wait(r);
        r->handler->on_past(r->data, TAKE_PTR(r->past), r->host.tried_past);
    }
    r->past = mirror_free(r->past);
    r->past_state = PAST_NONE;
}

/* ---- the former group ---- */

const char *rollout_group(const struct rollout *r)
{
    return r->names.record + strlen(FLEET_ROLLOUTS);
}

static void move_begin(struct rollout *r)
{
    strbuf_append_str(&r->former_key, FLEET_ROLLOUTS);
    if (file_read_at(
            r->all->env.groups_fd, r->names.service, GROUP_BYTES_MAX, &r->former_key, NULL) < 0) {
        r->move = MOVE_INHERITING; /* a new service: there is nothing to read */
    } else if (strcmp(strbuf_cstr(&r->former_key), r->names.record) != 0) {
        r->move = MOVE_READING;
    }
}

/* Not synced: the next start writes a lost file again. */
static void move_end(struct rollout *r)
{
    int rc = file_write_at(r->all->env.groups_fd, r->names.service, bytes_str(rollout_group(r)));

    if (rc < 0) {
        log_warn("cannot remember the group of a rollout in the state directory: %s service=%s",
            strerror(-rc), r->names.service);
    }
    r->move = MOVE_NONE;
}

/* ---- requests ---- */

/* Without the rights, the host takes each change at once, and says so. */
static void take_denial(struct rollout *r)
{
    if (r->denial == NULL) {
        r->denial = xasprintf(
            "takes changes without a canary: grant it readwrite on the prefixes " FLEET_ROLLOUTS
            "%s and " FLEET_TURNS "%s, or set rollout = all",
            r->names.scope, r->names.scope);
        log_warn("this host %s service=%s", r->denial, r->names.service);
    }
    r->has_outcome = false;
    if (r->has_wish) {
        answer_go(r);
    }
}

static void take_failure(struct rollout *r, const struct v3_reply *reply)
{
    static const struct backoff retry = {SYNC_BACKOFF_MIN_MS, SYNC_BACKOFF_MAX_MS};

    free(r->failure);
    r->failure = xstrdup(reply->error);
    r->retry_at_ms = clock_boot_ms() + backoff_ms(&retry, ++r->failures);
    if (needs_no_turn(r)) {
        answer_go(r);
    }
}

/* Lets the oldest stalled rollout go on. */
static void wake_stalled(struct rollouts *all)
{
    if (all->n_requests < REQUESTS_MAX && !list_empty(&all->stalled)) {
        rollout_wake(list_entry(all->stalled.next, struct rollout, stalled_link));
    }
}

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct rollout *r = data;

    r->request = NULL;
    r->all->n_requests--;
    wake_stalled(r->all);
    rollout_wake(r);
    if (r->move == MOVE_READING && (reply->outcome == V3_OK || sync_is_denial(reply->error))) {
        r->former = rollout_txn_read_record(reply->body);
        r->move = MOVE_INHERITING;
        return;
    }
    if (reply->outcome != V3_OK) {
        if (sync_is_denial(reply->error)) {
            take_denial(r);
        } else {
            take_failure(r, reply);
        }
        r->reading.view.revision = 0; /* a write may have been done */
        r->fresh_until_ms = 0;
        return;
    }
    rollout_txn_read(reply->body, &r->reading);
    r->fresh_until_ms = clock_boot_ms() + LOOK_UNWATCHED_MS;
    if (r->request_lease != 0 && json_is_true(json_object_get(reply->body, "succeeded"))) {
        r->keys_lease = r->request_lease;
        r->failures = 0;
        free(TAKE_PTR(r->denial));
    }
}

static void post(struct rollout *r, const struct rollout_step *s)
{
    struct rollouts *all = r->all;
    const struct rollout_request request = {.step = s,
        .host = r->host.name.text,
        .lease = all->lease,
        .counts_hosts = s != NULL || r->reading.view.n_slots == 0};

    if (s != NULL && all->lease == 0) {
        if (needs_no_turn(r) && clock_boot_ms() - r->waits_since_ms > V3_TIMEOUT_MS) {
            answer_go(r);
        } else {
            wait_for_store(r, "this host has no lease", LOOK_UNWATCHED_MS);
        }
    } else if (all->n_requests == REQUESTS_MAX) {
        list_add_tail(&all->stalled, &r->stalled_link);
    } else {
        watch_close(r);
        all->n_requests++;
        r->request_lease = s != NULL ? all->lease : 0;
        /* A second run of the request is harmless: its conditions hold only once. */
        r->request = v3_post(all->env.client, V3_READ, "/kv/txn",
            r->move == MOVE_READING ? rollout_txn_ask_record(strbuf_cstr(&r->former_key))
                                    : rollout_txn_make(&r->names, &r->reading, &request),
            on_reply, r);
        if (s != NULL && s->action == ROLLOUT_GO && s->writes_record && r->claim == CLAIM_NONE) {
            r->claim = CLAIM_ANNOUNCED;
            r->handler->on_claim(r->data);
        }
    }
}

/* ---- what is next ---- */

static void on_closed(uv_handle_t *timer)
{
    struct rollout *r = timer->data;

    rollout_names_deinit(&r->names);
    strbuf_deinit(&r->reading.previous_key);
    strbuf_deinit(&r->former_key);
    free(r->failure);
    free(r->denial);
    free(r);
}

static void rollout_close(struct rollout *r)
{
    decree_assert(r->s == NULL);
    v3_cancel(r->request);
    list_del(&r->link);
    uv_close((uv_handle_t *)&r->timer, on_closed);
}

static struct rollout_step next_step(struct rollout *r, uint64_t now)
{
    const struct rollout_view *v = &r->reading.view;
    struct rollout_host *h = &r->host;
    struct rollout_version version = r->has_wish ? h->wish.version : h->judged;
    struct rollout_step s = {0};

    if (r->move == MOVE_INHERITING && r->s != NULL && v->revision > 0 && version.revision > 0) {
        struct rollout_step inherited = rollout_inherit(v, &r->former, version);

        if (inherited.writes_record) {
            return inherited;
        }
        move_end(r);
    }
    h->free_ms = r->free_since_ms != 0 ? now - r->free_since_ms : 0;
    h->tried_past = now < r->past_again_ms ? h->tried_past : 0;
    h->is_repeated = rollout_version_same(r->refused, h->judged);
    if (r->has_outcome) {
        s = rollout_conclude(v, h);
    } else if (r->has_wish) {
        s = rollout_decide(v, h);
    } else if (r->s != NULL) {
        s.keys = v->own;
        s.keys.is_listed = !h->is_down;
    }
    return s;
}

static void follow_rules(struct rollout *r, uint64_t now)
{
    const struct rollout_view *v = &r->reading.view;
    struct rollout_step s = next_step(r, now);
    bool is_refusal =
        r->has_outcome && (r->host.outcome == ROLLOUT_REFUSED || r->host.outcome == ROLLOUT_FELL);
    bool has_lease = r->all->lease != 0;
    bool writes = rollout_step_writes(&s, v) || (has_lease && r->keys_lease != r->all->lease);
    bool follows = s.action == ROLLOUT_GO && r->has_acceptance && now < r->watched_until_ms;
    bool needs_read = now >= r->fresh_until_ms && (r->has_wish || is_refusal) && !follows;

    if (v->revision <= 0 || (needs_read && !(writes && has_lease))) {
        post(r, NULL);
    } else if (writes) {
        post(r, &s);
    } else if (r->has_outcome) {
        r->has_outcome = false;
        r->refused = is_refusal ? r->host.judged : r->refused;
        rollout_wake(r);
    } else if (r->s == NULL) {
        rollout_close(r);
    } else if (s.action == ROLLOUT_GO) {
        answer_go(r);
    } else if (s.action == ROLLOUT_PAST) {
        past_start(r, s.revision);
    } else if (s.action != ROLLOUT_REST) {
        wait_for_hosts(r, &s, now);
    }
}

static void rollout_step(uv_timer_t *timer)
{
    struct rollout *r = timer->data;
    uint64_t now = clock_boot_ms();

    if (r->request != NULL || r->past_state == PAST_READING) {
        return;
    }
    list_del(&r->stalled_link);
    list_init(&r->stalled_link);
    past_end(r);
    if (r->denial != NULL && r->s == NULL) {
        rollout_close(r);
    } else if (now < r->retry_at_ms) {
        wait_for_store(r, r->failure, r->retry_at_ms - now);
    } else if (r->denial == NULL || r->has_wish) {
        follow_rules(r, now);
    }
    wake_stalled(r->all);
}

/* ---- news from the reconciler ---- */

struct version_walk {
    struct bytes scope;
    struct rollout_version version;
};

static bool count_key(void *arg, const struct mirror_entry *e)
{
    struct version_walk *w = arg;

    if (scope_covers(w->scope, mirror_key(e))) {
        w->version.newest = MAX(w->version.newest, e->mod_revision);
        w->version.n_keys++;
    }
    return true;
}

struct rollout_version rollout_version_of(
    const struct service *s, const struct mirror *m, int64_t revision)
{
    struct version_walk w = {.version.revision = revision};

    for (size_t i = 0; i < s->n_scopes; i++) {
        _cleanup_strbuf_ struct strbuf end = {0};

        w.scope = bytes_str(s->scopes[i]);
        scope_end(w.scope, &end);
        mirror_walk(m, w.scope, strbuf_bytes(&end), count_key, &w);
    }
    return w.version;
}

bool rollout_has_applied(const struct rollout *r, struct rollout_version version)
{
    return rollout_version_same(r->host.applied, version);
}

/* The store has come at least as far as these values. */
static void outdate_view(struct rollout *r, struct rollout_version version)
{
    struct rollout_view *v = &r->reading.view;

    v->revision = v->revision > 0 ? MAX(v->revision, version.revision) : 0;
    r->fresh_until_ms = r->watch != NULL ? r->fresh_until_ms : 0;
    rollout_wake(r);
}

void rollout_ask(struct rollout *r, const struct rollout_wish *wish)
{
    r->has_wish = true;
    r->host.wish = *wish;
    r->host.wish.needs_repair = wish->needs_repair || r->has_new_config;
    r->waits_since_ms = r->waits_since_ms != 0 ? r->waits_since_ms : clock_boot_ms();
    outdate_view(r, wish->version);
}

void rollout_withdraw(struct rollout *r)
{
    r->has_wish = false;
}

/* Whether the outcome only repeats an earlier outcome that says more. */
static bool is_echo(enum rollout_outcome earlier, enum rollout_outcome outcome)
{
    return (earlier == ROLLOUT_TAKEN && outcome == ROLLOUT_SAME) ||
        (earlier == ROLLOUT_FELL && outcome != ROLLOUT_TAKEN);
}

void rollout_tell(struct rollout *r, enum rollout_outcome outcome, struct rollout_version version,
    const char *reason)
{
    struct rollout_host *h = &r->host;

    if (outcome == ROLLOUT_REFUSED && rollout_has_applied(r, version)) {
        outcome = ROLLOUT_UNTRIED; /* the mistake is on this host */
    } else if (outcome == ROLLOUT_FELL && rollout_has_applied(r, version)) {
        outcome = ROLLOUT_DOWN;
    }
    if (outcome == ROLLOUT_SAME || outcome == ROLLOUT_TAKEN) {
        h->applied = version;
    }
    if (!r->has_outcome || !is_echo(h->outcome, outcome)) {
        h->outcome = outcome;
        h->judged = version;
        h->reason = rollout_text_of(bytes_str(reason));
    }
    h->is_down =
        outcome == ROLLOUT_DOWN || outcome == ROLLOUT_STILL_DOWN || outcome == ROLLOUT_FELL;
    if (outcome != ROLLOUT_SAME || version.revision > h->applied_until) {
        h->applied_until = 0;
    }
    r->has_outcome = true;
    r->has_new_config = false;
    end_wait(r);
    outdate_view(r, version);
}

void rollout_note_change(struct rollout *r, int64_t revision)
{
    struct rollout_host *h = &r->host;

    if (revision == 0) {
        h->applied = r->refused = (struct rollout_version){0};
        h->applied_until = r->reading.view.revision = 0;
    } else if (h->applied_until == 0 || revision <= h->applied_until) {
        h->applied_until = revision - 1;
    }
}

bool rollout_is_awaited(const struct rollout *r)
{
    if (r->reading.revision == 0) { /* the agent may have been restarted in its turn */
        return r->denial == NULL;
    }
    return r->reading.view.own.has_slot && r->reading.view.n_listed > 0;
}

int64_t rollout_canary_number(const struct rollout *r)
{
    const struct rollout_view *v = &r->reading.view;

    return v->own.has_slot && rollout_is_canary(&v->record, &r->host) ? v->record.n_passed + 1 : 0;
}

bool rollout_has_fallen(const struct rollout *r)
{
    return rollout_is_victim(&r->reading.view.record, &r->host);
}

const char *rollout_denial(const struct rollout *r)
{
    return r->denial;
}

/* ---- life ---- */

struct rollout *rollout_leave(struct rollout *r)
{
    if (r != NULL) {
        r->s = NULL;
        end_wait(r);
        past_end(r);
        rollout_wake(r);
    }
    return NULL;
}

struct rollout *rollout_configure(struct rollouts *all, struct rollout *old,
    const struct service *s, const struct rollout_handler *handler, void *data)
{
    struct rollout *r = old;
    struct rollout_names names;

    if (all == NULL || s->rollout.mode == ROLLOUT_ALL || !service_has_hooks(s)) {
        return rollout_leave(old);
    }
    rollout_names_init(&names, s, all->env.host);
    if (old != NULL && strcmp(old->names.hosts.own, names.hosts.own) == 0) {
        rollout_names_deinit(&names);
    } else {
        (void)rollout_leave(old);
        r = xcalloc(1, sizeof(*r));
        *r = (struct rollout){.all = all, .handler = handler, .data = data, .names = names};
        r->host.name = rollout_text_of(bytes_str(all->env.host));
        list_add_tail(&all->all, &r->link);
        list_init(&r->stalled_link);
        (void)uv_timer_init(all->env.loop, &r->timer);
        r->timer.data = r;
        move_begin(r);
    }
    r->s = s;
    r->host.policy = s->rollout;
    r->host.tried_past = 0;
    r->has_new_config = true;
    return r;
}

struct rollouts *rollouts_new(const struct rollouts_env *env)
{
    struct rollouts *all = xcalloc(1, sizeof(*all));

    all->env = *env;
    list_init(&all->all);
    list_init(&all->stalled);
    return all;
}

void rollouts_set_lease(struct rollouts *all, int64_t lease)
{
    all->lease = lease;
    list_for_each (it, &all->all) {
        rollout_wake(list_entry(it, struct rollout, link));
    }
}

struct rollouts *rollouts_free(struct rollouts *all)
{
    if (all != NULL) {
        list_for_each_safe (it, &all->all) {
            rollout_close(list_entry(it, struct rollout, link));
        }
        free(all);
    }
    return NULL;
}
