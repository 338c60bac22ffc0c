/* Each member adds up the silence of these hosts in its memory, and the leader acts on it. Time
 * without a leader does not count, since no host can report then. Nor does time in which the
 * cluster hears none of several hosts: its own network has probably failed, unless the last
 * host has said goodbye, as when an autoscaler removes all hosts. A restart begins at zero. So a
 * host may go late, but not early, whatever the wall clocks say.
 *
 *     pause --a host is due--> confirm its silence --> delete its user --> its keys --> its role
 *
 * The role has the age, and goes last: after a failure, any leader begins again. */
#include "host_expiry.h"

#include <ctype.h>
#include <inttypes.h>

#include "authority.h"
#include "fleet_keys.h"
#include "host_groups.h"
#include "host_role.h"
#include "log.h"

enum {
    PAUSE_MS = 500,    /* and a millisecond for each host, so that looks cost little */
    NEXT_HOST_MS = 50, /* each deletion of a user makes the writes under way start again */
};

enum step { STEP_PAUSE, STEP_CONFIRM, STEP_USER, STEP_KEYS, STEP_ROLE };

struct silence {
    char *role;       /* owned */
    int64_t reported; /* the revision of the host's record; 0: none */
    uint64_t ms, ms_max;
};

struct host_expiry {
    struct store *store;
    struct deadlines *deadlines;
    struct deadline pause;
    uint64_t pause_ms;
    struct silence *silences; /* owned; sorted by role */
    size_t n_silences;
    struct watcher departures; /* only once a host has an age */
    bool has_goodbye;          /* the last sign of life was deleted, and has not expired */

    enum step step;
    struct silence *due; /* in silences; the steps work on this host */
    struct digest key;   /* of this host, unless an earlier try has deleted its user */
    bool has_key;
    struct arena arena; /* for keys */
    struct txn_op deletes[3];
    struct txn_request leave_groups;
    struct store_call call;
};

static void pause_for(struct host_expiry *x, uint64_t ms)
{
    x->step = STEP_PAUSE;
    x->pause_ms = ms;
    deadline_set(x->deadlines, &x->pause, ms);
}

static struct bytes key_of(struct host_expiry *x, const char *top, const char *role)
{
    _cleanup_free_ char *key = xasprintf("%s%s", top, role + strlen(JOIN_HOST_PREFIX));

    return arena_copy(&x->arena, bytes_str(key));
}

/* ---- forgetting a host ---- */

static void on_reply(struct store_call *call, int status, const struct store_reply *reply);

static void submit(struct host_expiry *x, enum step step, const struct store_call *call)
{
    x->step = step;
    x->call = *call;
    x->call.by = authority_requester(store_auth(x->store));
    x->call.cb = on_reply;
    store_submit(x->store, &x->call);
}

static void next_step(struct host_expiry *x)
{
    const char *role = x->due->role;
    struct bytes key = auth_record(store_auth(x->store), AUTH_KEYS, role);

    switch (x->step) {
    case STEP_PAUSE:
        submit(x, STEP_CONFIRM,
            &(struct store_call){.kind = STORE_RANGE,
                .range = {.key = key_of(x, FLEET_ALIVE, role), .count_only = true}});
        break;
    case STEP_CONFIRM:
        x->has_key = key.len == DIGEST_BYTES;
        if (x->has_key) {
            memcpy(x->key.data, key.data, key.len);
        }
        submit(x, STEP_USER,
            &(struct store_call){
                .kind = STORE_AUTH, .auth = {.action = AUTH_USER_DELETE, .name = role}});
        break;
    case STEP_USER:
        if (host_groups_expire(x->store, role + strlen(JOIN_HOST_PREFIX),
                x->has_key ? &x->key : NULL, &x->arena, &x->leave_groups) < 0) {
            pause_for(x, PAUSE_MS);
            break;
        }
        x->deletes[0] = (struct txn_op){.kind = OP_DELETE, .del.key = key_of(x, FLEET_HOSTS, role)};
        x->deletes[1] = (struct txn_op){.kind = OP_DELETE, .del.key = key_of(x, FLEET_ALIVE, role)};
        x->deletes[2] = (struct txn_op){.kind = OP_TXN, .txn = &x->leave_groups};
        submit(x, STEP_KEYS,
            &(struct store_call){.kind = STORE_TXN,
                .txn = {.success = x->deletes, .n_success = ARRAY_SIZE(x->deletes)}});
        break;
    case STEP_KEYS:
        x->due->reported = 0;
        submit(x, STEP_ROLE,
            &(struct store_call){
                .kind = STORE_AUTH, .auth = {.action = AUTH_ROLE_DELETE, .role = role}});
        break;
    case STEP_ROLE:
        log_info("has forgotten a silent host and revoked its certificate, as its token demands "
                 "user=%s seconds=%" PRIu64,
            role, x->due->ms / 1000);
        x->due->ms = 0; /* a new machine may take the name before the next look */
        pause_for(x, NEXT_HOST_MS);
        break;
    }
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct host_expiry *x = container_of(call, struct host_expiry, call);

    if (status < 0 && !(x->step == STEP_USER && status == DECREE_EUSER_NOT_FOUND)) {
        log_warn("cannot forget a silent host, and tries again: %s user=%s", err_text(status),
            x->due->role);
        pause_for(x, PAUSE_MS);
    } else if (x->step == STEP_CONFIRM && reply->range.count > 0) {
        pause_for(x, PAUSE_MS);
    } else {
        next_step(x);
    }
}

/* ---- measuring silence ---- */

/* 0 for a prefix that names no age. */
static uint64_t seconds_in(struct bytes prefix)
{
    size_t i = strlen(FLEET_FORGET_AFTER);
    uint64_t seconds = 0;

    if (!bytes_starts_with(prefix, BYTES_LITERAL(FLEET_FORGET_AFTER))) {
        return 0;
    }
    for (; i < prefix.len && isdigit(prefix.data[i]) && seconds <= UINT32_MAX; i++) {
        seconds = seconds * 10 + (uint64_t)(prefix.data[i] - '0');
    }
    return bytes_eq(bytes_skip(prefix, i), BYTES_LITERAL("s")) ? seconds : 0;
}

/* 0: the role is no host's, or its host stays. */
static uint64_t age_ms_of(const struct host_expiry *x, const struct auth_role *r)
{
    struct bytes marker =
        host_role_marker_from(store_auth(x->store), r, BYTES_LITERAL(FLEET_FORGET_AFTER));

    return marker.len != 0 && bytes_starts_with(bytes_str(r->name), BYTES_LITERAL(JOIN_HOST_PREFIX))
        ? seconds_in(marker) * 1000
        : 0;
}

/* Returns the revision of a key of the host: 0 if it is absent, -1 if this member cannot tell. */
static int64_t revision_of(struct host_expiry *x, const char *top, const char *role)
{
    const struct kv *kv;

    arena_reset(&x->arena);
    if (!store_peek(x->store, key_of(x, top, role), &x->arena, &kv)) {
        return -1;
    }
    return kv != NULL ? kv->mod_revision : 0;
}

static bool on_departures(
    struct watcher *w, struct watch_event *const *events, size_t n, int64_t revision _unused_)
{
    if (n > 0) {
        container_of(w, struct host_expiry, departures)->has_goodbye = !events[n - 1]->is_expiry;
    }
    return true;
}

static void on_departures_end(struct watcher *w, enum watch_end why _unused_)
{
    w->ops = NULL;
}

static void watch_departures(struct host_expiry *x)
{
    static const struct watch_ops ops = {.events = on_departures, .end = on_departures_end};

    if (x->departures.ops == NULL) {
        x->departures = (struct watcher){.key = BYTES_LITERAL(FLEET_ALIVE),
            .range_end = BYTES_LITERAL(FLEET_ALIVE_END),
            .ops = &ops,
            .no_put = true};
        store_watch_add(x->store, &x->departures);
    }
}

/* A single silent host proves nothing about the cluster. */
static bool hears_no_host(struct host_expiry *x, const struct auth_role *roles, size_t n_roles)
{
    size_t n_silent = 0;

    for (const struct auth_role *r = roles; r < roles + n_roles; r++) {
        if (bytes_starts_with(bytes_str(r->name), BYTES_LITERAL(JOIN_HOST_PREFIX))) {
            if (revision_of(x, FLEET_ALIVE, r->name) > 0) {
                return false;
            }
            n_silent++;
        }
    }
    return n_silent > 1;
}

static int compare_role(const void *role, const void *silence)
{
    return strcmp(role, ((const struct silence *)silence)->role);
}

/* A newer record shows that the agent has lived between two looks. */
static struct silence measure(struct host_expiry *x, const struct auth_role *r)
{
    const struct silence *before = x->n_silences > 0
        ? bsearch(r->name, x->silences, x->n_silences, sizeof(*before), compare_role)
        : NULL;
    int64_t reported = revision_of(x, FLEET_HOSTS, r->name);

    return (struct silence){.role = xstrdup(r->name),
        .reported = reported,
        .ms = before != NULL && before->reported == reported ? before->ms + x->pause_ms : 0,
        .ms_max = age_ms_of(x, r)};
}

static void free_silences(struct host_expiry *x)
{
    for (size_t i = 0; i < x->n_silences; i++) {
        free(x->silences[i].role);
    }
    free(x->silences);
}

static void on_pause_over(struct deadline *pause)
{
    struct host_expiry *x = container_of(pause, struct host_expiry, pause);
    const struct store_header header = store_header(x->store);
    size_t n_roles, n = 0;
    const struct auth_role *roles = auth_roles(store_auth(x->store), &n_roles);
    struct silence *silences = NULL;

    /* Then a living agent cannot say that it lives. */
    if (!store_has_leader(x->store) || store_alarm_is_active(x->store, STORE_ALARM_NOSPACE) ||
        store_alarm_is_active(x->store, STORE_ALARM_CORRUPT)) {
        pause_for(x, PAUSE_MS);
        return;
    }
    if (x->n_silences > 0 && !x->has_goodbye && hears_no_host(x, roles, n_roles)) {
        pause_for(x, PAUSE_MS + n_roles);
        return;
    }
    for (size_t i = 0; i < n_roles; i++) {
        if (age_ms_of(x, &roles[i]) == 0) {
            continue;
        }
        watch_departures(x);
        if (revision_of(x, FLEET_ALIVE, roles[i].name) == 0) {
            LIST_ADD(silences, n) = measure(x, &roles[i]);
        }
    }
    free_silences(x);
    x->silences = silences;
    x->n_silences = n;
    for (size_t i = 0; i < n && header.leader == header.member_id; i++) {
        if (silences[i].ms >= silences[i].ms_max) {
            x->due = &silences[i];
            next_step(x);
            return;
        }
    }
    pause_for(x, PAUSE_MS + n_roles);
}

/* ---- life ---- */

struct host_expiry *host_expiry_new(struct store *store, struct deadlines *deadlines)
{
    struct host_expiry *x = xcalloc(1, sizeof(*x));

    x->store = store;
    x->deadlines = deadlines;
    deadline_init(&x->pause, on_pause_over);
    pause_for(x, PAUSE_MS);
    return x;
}

struct host_expiry *host_expiry_free(struct host_expiry *x)
{
    if (x == NULL) {
        return NULL;
    }
    if (x->step != STEP_PAUSE) {
        store_cancel(x->store, &x->call);
    }
    if (x->departures.ops != NULL) {
        store_watch_remove(x->store, &x->departures);
    }
    deadline_drop(&x->pause);
    free_silences(x);
    arena_deinit(&x->arena);
    free(x);
    return NULL;
}
