/* One request at a time. After each answer, and for all news, reporter_step
 * starts the most urgent request:
 *
 *     lease -> look at the name -> write the record, and with the first record take the name
 *
 * Each write has the condition that the name is still as it was last seen. So two agents never
 * write the same record in turns.
 *
 * While the agent holds the name, its key is also the fence for all writes of the agent. */
#include "reporter.h"

#include <stdio.h>

#include "backoff.h"
#include "clock.h"
#include "crc32c.h"
#include "file.h"
#include "fleet_keys.h"
#include "grpc.h"
#include "host_summary.h"
#include "log.h"
#include "pace.h"

static const struct backoff retry = {1000, 10 * 1000};

typedef void (*answer_cb)(struct reporter *r, const json_t *body);

enum name_state {
    NAME_UNKNOWN,
    NAME_FREE, /* or this machine's */
    NAME_OURS, /* the key is there, with our lease */
};

struct reporter {
    struct v3_client *client;
    const struct reporter_handler *handler;
    void *data;
    char *name;       /* owned */
    char *fence_key;  /* owned; NULL while the agent has no fence */
    char machine[9];  /* a digest: the id itself is nobody's business */
    char process[17]; /* random */

    struct v3_request *call;
    answer_cb on_answer; /* of the call */
    unsigned failures;
    int64_t lease; /* 0: none */
    uint64_t renew_at_ms;

    enum name_state name_state;
    int64_t name_revision;    /* of the key, as it was last seen; 0: it is not there */
    int64_t taken_revision; /* at which this agent has last taken the name; 0: never */
    bool may_write;           /* other keys under the name */
    bool is_second_name;      /* the configured name was in use */
    uint64_t in_use_since_ms; /* when it was first seen in use; 0: it is not */

    uint64_t write_at_ms; /* UINT64_MAX: nothing is new */
    uint64_t sent,
        written;        /* hashes of the last record, and of the record in the store; 0: unknown */
    uint64_t rested_ms; /* not before this time, because of the size of the record */
    struct pace pace;
    bool is_calm;           /* the last record had a summary, and no key has changed since */
    uint64_t waits_since_ms; /* for the end of a turn; 0: not at present */
    uint64_t settles_until_ms; /* after this wait */

    void (*stopped)(void *data);
    void *stopped_data;
    uv_timer_t timer;
};

static void reporter_step(struct reporter *r);

static void on_timer(uv_timer_t *timer)
{
    reporter_step(timer->data);
}

/* ---- who is it ---- */

/* Containers have no machine id. The id of the boot distinguishes their hosts. */
static void read_machine(char ret[9])
{
    static const char *const paths[] = {"/etc/machine-id", "/proc/sys/kernel/random/boot_id"};
    enum { ID_LEN = 32, TEXT_MAX = 4096 };
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; i < ARRAY_SIZE(paths) && text.len < ID_LEN; i++) {
        strbuf_clear(&text);
        (void)file_read(paths[i], TEXT_MAX, &text, NULL);
    }
    (void)snprintf(ret, 9, "%08x", crc32c(0, text.data, text.len));
}

struct reporter *reporter_new(uv_loop_t *loop, struct v3_client *client, const char *name,
    const struct reporter_handler *handler, void *data)
{
    struct reporter *r = xcalloc(1, sizeof(*r));
    uint64_t id = 0;

    r->client = client;
    r->handler = handler;
    r->data = data;
    r->name = xstrdup(name);
    r->write_at_ms = UINT64_MAX;
    read_machine(r->machine);
    (void)uv_random(NULL, NULL, &id, sizeof(id), 0, NULL);
    (void)snprintf(r->process, sizeof(r->process), "%016llx", (unsigned long long)id);
    (void)uv_timer_init(loop, &r->timer);
    r->timer.data = r;
    return r;
}

/* revision: of the name's key; 0 if the agent has lost the name. */
static void set_fence(struct reporter *r, int64_t revision)
{
    free(r->fence_key);
    r->fence_key = revision != 0 ? xasprintf(FLEET_ALIVE "%s", r->name) : NULL;
    *v3_client_fence(r->client) = (struct fence){.key = r->fence_key, .revision = revision};
}

static void on_closed(uv_handle_t *handle)
{
    struct reporter *r = handle->data;

    free(r->name);
    free(r);
}

struct reporter *reporter_free(struct reporter *r)
{
    if (r != NULL) {
        v3_cancel(r->call);
        set_fence(r, 0);
        uv_close((uv_handle_t *)&r->timer, on_closed);
    }
    return NULL;
}

/* ---- requests ---- */

static void set_may_write(struct reporter *r, bool may_write)
{
    r->may_write = may_write;
    r->handler->on_standing(r->data,
        (struct standing){may_write ? r->name : NULL, may_write ? r->lease : 0,
            r->is_second_name || r->in_use_since_ms != 0});
}

/* The members have noted the attempt, and list this machine as a copy. */
static void lose_second_name(struct reporter *r)
{
    log_error("this machine is a copy of a living host, and may not report as %s. It only follows "
              "changes that other hosts have proven. Let it join with a token: decree token create "
              "--agent",
        r->name);
    *strrchr(r->name, '~') = '\0';
    r->is_second_name = false;
    r->in_use_since_ms = clock_boot_ms();
}

/* Without the right to its name, or in a full store, nobody can tell whether an agent holds it. */
static void take_refusal(struct reporter *r, int grpc_code)
{
    if (grpc_code == GRPC_UNAUTHENTICATED) {
        r->handler->on_refused(r->data);
    } else if (grpc_code == GRPC_PERMISSION_DENIED && r->is_second_name) {
        lose_second_name(r);
    } else if (grpc_code != GRPC_NOT_FOUND && r->in_use_since_ms == 0 && !r->may_write) {
        set_may_write(r, true);
    }
}

static void lose_lease(struct reporter *r)
{
    r->lease = 0;
    set_fence(r, 0);
    set_may_write(r, false);
    r->name_state = NAME_UNKNOWN;
    r->write_at_ms = clock_boot_ms();
}

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct reporter *r = data;

    r->call = NULL;
    if (reply->outcome == V3_OK) {
        r->failures = 0;
        r->on_answer(r, reply->body);
    } else {
        log_debug("cannot report to the store: %s", reply->error);
        /* A lease is useless once it has a key that the host may no longer write, as after leaving a
         * group. */
        if (reply->grpc_code == GRPC_NOT_FOUND ||
            (reply->grpc_code == GRPC_PERMISSION_DENIED && r->name_state == NAME_OURS)) {
            lose_lease(r);
        } else if (reply->outcome == V3_REFUSED) {
            take_refusal(r, reply->grpc_code);
        }
        r->write_at_ms = clock_boot_ms() + backoff_ms(&retry, ++r->failures);
        r->renew_at_ms = MAX(r->renew_at_ms, r->write_at_ms);
    }
    reporter_step(r);
}

/* on_answer runs only after a success. */
static void post(struct reporter *r, enum v3_kind kind, const char *path, json_t *body_consume,
    answer_cb on_answer)
{
    r->on_answer = on_answer;
    r->call = v3_post(r->client, kind, path, body_consume, on_reply, r);
}

/* ---- the lease ---- */

/* At random between a quarter and half of the TTL, since a thousand agents may have been started
 * together. */
static uint64_t next_renewal_ms(void)
{
    static const struct backoff half = {REPORTER_TTL_S * 500, REPORTER_TTL_S * 500};

    return clock_boot_ms() + backoff_ms(&half, 1);
}

static void on_granted(struct reporter *r, const json_t *body)
{
    r->lease = v3_int(body, "ID");
    set_may_write(r, false);
    r->renew_at_ms = next_renewal_ms();
}

static void on_renewed(struct reporter *r, const json_t *body)
{
    r->renew_at_ms = next_renewal_ms();
    if (v3_int(json_object_get(body, "result"), "TTL") <= 0) {
        lose_lease(r);
    }
}

/* ---- the name ---- */

const char *reporter_held_name(const struct reporter *r)
{
    return r->name_state == NAME_OURS ? r->name : NULL;
}

static void say_in_use(const struct reporter *r, bool is_same_machine)
{
    log_error(
        "the name %s is in use by a living agent %s. Give one of them another --name. If both "
        "live on, this host is listed as %s~%s",
        r->name, is_same_machine ? "on this machine" : "of another machine", r->name, r->machine);
}

/* The agent may have died less than a TTL ago. */
static void name_is_in_use(struct reporter *r, bool is_same_machine)
{
    uint64_t now = clock_boot_ms();

    set_fence(r, 0);
    if (r->in_use_since_ms == 0) {
        r->in_use_since_ms = now;
        if (!r->is_second_name) {
            say_in_use(r, is_same_machine);
        }
    } else if (!r->is_second_name && now - r->in_use_since_ms > REPORTER_TTL_S * 1000) {
        char *name = xasprintf("%s~%s", r->name, r->machine);

        free(r->name);
        r->name = name;
        r->is_second_name = true;
        r->taken_revision = 0;
        r->in_use_since_ms = 0;
    }
    r->write_at_ms = now + REPORTER_LOOK_AGAIN_MS;
    set_may_write(r, false);
}

static void on_name(struct reporter *r, const json_t *body)
{
    const json_t *kv = json_array_get(json_object_get(body, "kvs"), 0);
    _cleanup_free_ char *memory = NULL;
    struct bytes value = v3_bytes(kv, "value", &memory);
    json_auto_t *owner = json_loadb((const char *)value.data, value.len, 0, NULL);
    bool is_same_machine = strcmp(v3_text(owner, "machine"), r->machine) == 0;
    bool is_same_process = strcmp(v3_text(owner, "process"), r->process) == 0;
    /* The previous agent may have been killed, or the store has gone back to its time. An agent that
     * has taken the name from this agent lives. */
    bool is_earlier = r->taken_revision == 0 || v3_int(kv, "mod_revision") < r->taken_revision;

    if (kv == NULL || is_same_process || (is_same_machine && is_earlier)) {
        r->name_state = NAME_FREE;
        r->name_revision = v3_int(kv, "mod_revision");
        r->in_use_since_ms = 0;
    } else {
        name_is_in_use(r, is_same_machine);
    }
}

static void look_at_name(struct reporter *r)
{
    _cleanup_free_ char *key = xasprintf(FLEET_ALIVE "%s", r->name);

    post(r, V3_READ, "/kv/range", json_pack("{s:o}", "key", v3_from_bytes(bytes_str(key))), on_name);
}

/* ---- the record ---- */

static void on_written(struct reporter *r, const json_t *body)
{
    r->written = r->sent;
    /* Each report turns the agent's other writes back, so they need a gap between two reports. */
    r->write_at_ms = MAX(r->write_at_ms, clock_boot_ms() + REPORTER_COLLECT_MS);
    if (!json_is_true(json_object_get(body, "succeeded"))) {
        r->name_state = NAME_UNKNOWN;
        r->write_at_ms = clock_boot_ms() + REPORTER_COLLECT_MS;
    } else if (r->name_state == NAME_FREE) {
        r->name_state = NAME_OURS;
        r->taken_revision = v3_revision(body);
        set_fence(r, r->taken_revision);
        set_may_write(r, true);
    }
}

static json_t *condition_for(const struct reporter *r, struct bytes alive)
{
    if (r->name_state == NAME_OURS) {
        return v3_compare_lease(alive, r->lease);
    }
    return v3_compare_mod(v3_keys(alive, (struct bytes){0}), "EQUAL", r->name_revision);
}

/* The value of the key below FLEET_ALIVE, the caller's. */
static char *sign_of(const struct reporter *r, const struct host_summary *summary)
{
    json_t *sign = json_pack("{s:s, s:s}", "machine", r->machine, "process", r->process);

    host_summary_write(summary, sign);
    return json_take_text(sign);
}

static void write_record(struct reporter *r)
{
    /* A description counts as a report, so this question comes first. */
    const bool may_wait = clock_boot_ms() < r->settles_until_ms && r->handler->is_well(r->data);
    _cleanup_free_ char *alive = xasprintf(FLEET_ALIVE "%s", r->name);
    _cleanup_free_ char *host = xasprintf(FLEET_HOSTS "%s", r->name);
    _cleanup_free_ char *text = r->handler->describe(r->data, r->name);
    uint64_t hash = bytes_hash(bytes_str(text));
    _cleanup_arena_ struct arena memory = {0};
    const struct host_summary summary = host_summary_make(&memory, r->name, bytes_str(text));
    _cleanup_free_ char *sign = sign_of(r, &summary);
    const bool has_summary = summary.pattern[0] != '\0';

    if (!has_summary && may_wait) {
        r->write_at_ms = clock_boot_ms() + REPORTER_COLLECT_MS;
        return;
    }
    r->is_calm = has_summary;
    r->waits_since_ms = r->settles_until_ms = 0;
    r->write_at_ms = UINT64_MAX;
    if (r->name_state == NAME_OURS && hash == r->written) {
        return;
    }
    r->sent = hash;
    r->written = 0;
    r->rested_ms = clock_boot_ms() + strlen(text) / REPORTER_BYTES_PER_MS;
    pace_note_write(&r->pace, clock_boot_ms());
    post(r, V3_FENCED, "/kv/txn",
        json_pack("{s:[o], s:[o, o]}", "compare", condition_for(r, bytes_str(alive)), "success",
            v3_put_operation(bytes_str(host), bytes_str(text), 0),
            v3_put_operation(bytes_str(alive), bytes_str(sign), r->lease)),
        on_written);
}

/* So a host reports once for an apply, after the write of the version. */
static bool waits_for_turn(struct reporter *r, uint64_t now)
{
    const bool is_store_current = r->name_state == NAME_OURS && r->written != 0;

    if (!is_store_current || !r->is_calm || !r->handler->is_in_turn(r->data)) {
        return false;
    }
    if (r->waits_since_ms == 0) {
        r->waits_since_ms = now;
    }
    r->settles_until_ms = MIN(now + REPORTER_SETTLE_MS, r->waits_since_ms + REPORTER_TURN_MS);
    return now < r->settles_until_ms && r->handler->is_well(r->data);
}

bool reporter_note_change(struct reporter *r, int64_t revision, struct bytes key)
{
    r->is_calm = false;
    return pace_note_change(&r->pace, revision, key, clock_boot_ms());
}

void reporter_doubt_record(struct reporter *r)
{
    r->written = 0;
}

void reporter_wake(struct reporter *r, bool is_urgent)
{
    uint64_t at = clock_boot_ms() + REPORTER_COLLECT_MS;

    at = MAX(at, r->rested_ms);
    if (!is_urgent) {
        at = MAX(at, pace_next_write_ms(&r->pace));
    }
    if (r->failures == 0 && r->in_use_since_ms == 0) { /* else it is not yet time to try again */
        r->write_at_ms = MIN(r->write_at_ms, at);
        reporter_step(r);
    }
}

/* ---- what is next ---- */

static void reporter_step(struct reporter *r)
{
    uint64_t now = clock_boot_ms();
    uint64_t due;

    if (r->call != NULL || r->stopped != NULL) {
        return;
    }
    if (r->lease != 0 && now >= r->renew_at_ms) {
        post(r, V3_READ, "/lease/keepalive", json_pack("{s:o}", "ID", v3_from_int(r->lease)),
            on_renewed);
    } else if (now >= r->write_at_ms && r->lease == 0) {
        /* A lease that is granted twice ends by itself, but a thousand of them are a burden. */
        post(r, V3_WRITE, "/lease/grant", json_pack("{s:i}", "TTL", REPORTER_TTL_S), on_granted);
    } else if (now >= r->write_at_ms && r->name_state == NAME_UNKNOWN) {
        look_at_name(r);
    } else if (now >= r->write_at_ms && waits_for_turn(r, now)) {
        r->write_at_ms = now + REPORTER_COLLECT_MS;
    } else if (now >= r->write_at_ms) {
        write_record(r);
    }
    due = r->lease != 0 ? MIN(r->renew_at_ms, r->write_at_ms) : r->write_at_ms;
    if (r->call == NULL && due != UINT64_MAX) {
        (void)uv_timer_start(&r->timer, on_timer, due > now ? due - now : 0, 0);
    }
}

/* ---- the end ---- */

static void on_revoked(void *data, const struct v3_reply *reply _unused_)
{
    struct reporter *r = data;

    r->call = NULL;
    (void)uv_timer_stop(&r->timer);
    r->stopped(r->stopped_data);
}

static void on_stop_timer(uv_timer_t *timer)
{
    struct reporter *r = timer->data;

    r->call = v3_cancel(r->call);
    r->stopped(r->stopped_data);
}

void reporter_stop(struct reporter *r, void (*stopped)(void *data), void *data)
{
    r->stopped = stopped;
    r->stopped_data = data;
    r->call = v3_cancel(r->call);
    if (r->lease != 0) {
        r->call = v3_post(r->client, V3_HARMLESS, "/lease/revoke",
            json_pack("{s:o}", "ID", v3_from_int(r->lease)), on_revoked, r);
    }
    (void)uv_timer_start(&r->timer, on_stop_timer, r->lease != 0 ? REPORTER_REVOKE_MS : 0, 0);
}
