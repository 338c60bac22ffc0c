/* Only a linearizable read of the queue decides who holds a lock. A watch merely says when to read
 * again, so a broken or compacted watch needs no repair. */
#include "lock.h"

#include <inttypes.h>
#include <signal.h>

#include "clock.h"
#include "denial.h"
#include "joined_host.h"
#include "table.h"
#include "this_host.h"

enum {
    WATCH_MS_MAX = 10 * 1000, /* a watch at a member that is cut off stays silent */
    NAMED_MAX = 3,            /* holders in a message */
};

/* ---- the queue ---- */

json_t *lock_contender(int64_t limit)
{
    _cleanup_free_ char *host = text_escaped(bytes_str(address_host_name()));

    return json_pack("{s:s, s:i, s:I}", "host", host, "pid", getpid(), "limit", (json_int_t)limit);
}

json_t *lock_value(const json_t *kv)
{
    _cleanup_free_ char *memory = NULL;
    struct bytes value = v3_bytes(kv, "value", &memory);

    return json_loadb(memory, value.len, 0, NULL);
}

json_t *lock_range(const char *name)
{
    _cleanup_free_ char *start = xasprintf("%s/", name), *end = xasprintf("%s%c", name, '/' + 1);

    return v3_keys(bytes_str(start), bytes_str(end));
}

char *lock_host_name(const struct cli *cli)
{
    const char *configured = this_host_setting(cli->host, HOST_NAME);
    char *name = joined_host_name(cli);

    if (name != NULL) {
        return name;
    }
    return xstrdup(configured != NULL ? configured : address_host_name());
}

int lock_advise(
    const struct cli *cli, int outcome, const char *rights, const char *name, struct err *reterr)
{
    _cleanup_free_ char *prefix = xasprintf("%s/", name);
    const struct denied_keys denied = {{prefix, true}, .writes = strcmp(rights, "read") != 0};

    return denial_advise(cli, outcome, denied, reterr);
}

int lock_read_queue(struct rpc *rpc, const char *name, json_t **ret, struct err *reterr)
{
    json_t *request = lock_range(name);

    json_object_set_new(request, "sort_target", json_string("CREATE"));
    json_object_set_new(request, "sort_order", json_string("ASCEND"));
    return rpc_call(rpc, V3_READ, "/kv/range", request, ret, reterr);
}

int lock_await_change(
    struct rpc *rpc, json_t *watch_consume, const json_t *queue, uint64_t until_ms)
{
    int64_t revision = v3_revision(queue);
    struct rpc_stream *stream = NULL;
    bool has_changed = false;
    uint64_t now_ms;
    int r;

    until_ms = MIN(until_ms, clock_boot_ms() + WATCH_MS_MAX);
    json_object_set_new(watch_consume, "start_revision", v3_from_int(revision + 1));
    r = rpc_stream_open(
        rpc, "/watch", json_pack("{s:o}", "create_request", watch_consume), &stream, NULL);
    while (r == 0 && !has_changed && (now_ms = clock_boot_ms()) < until_ms) {
        json_auto_t *result = NULL;

        r = rpc_stream_next(stream, (int)(until_ms - now_ms), &result, NULL);
        r = v3_bool(result, "canceled") ? V3_ENDED : r;
        has_changed = json_object_get(result, "events") != NULL;
    }
    rpc_stream_free(stream);
    return r == 0 || clock_boot_ms() >= until_ms ? 0 : rpc_idle(rpc, SESSION_RETRY_MS);
}

/* ---- a place in it ---- */

struct place {
    size_t ahead; /* keys before the own key */
    size_t limit; /* the lowest of these keys and the own key */
    size_t own_limit;
};

static bool find_place(const struct lock *l, const json_t *kvs, struct place *ret)
{
    const json_t *kv;

    ret->limit = SIZE_MAX;
    json_array_foreach(kvs, ret->ahead, kv)
    {
        json_auto_t *value = lock_value(kv);

        ret->own_limit = (size_t)MAX(v3_int(value, "limit"), (int64_t)1);
        ret->own_limit = l->is_election ? 1 : ret->own_limit;
        ret->limit = MIN(ret->limit, ret->own_limit);
        if (v3_int(kv, "create_revision") == l->token) {
            return true;
        }
    }
    return false;
}

static char *describe_holders(const json_t *kvs, const struct place *p)
{
    size_t named = MIN(p->limit, (size_t)NAMED_MAX);
    struct strbuf text = {0};

    for (size_t i = 0; i < named; i++) {
        const json_t *kv = json_array_get(kvs, i);
        json_auto_t *value = lock_value(kv);
        _cleanup_free_ char *memory = NULL;

        strbuf_append_str(&text, i > 0 ? ", " : "");
        if (v3_int(value, "pid") != 0 && v3_uint(kv, "lease") == 0) {
            text_escape(&text, bytes_str(v3_text(value, "host")));
            strbuf_append_str(&text, " (until its --release, or decree hosts forget)");
        } else if (v3_int(value, "pid") != 0) {
            text_escape(&text, bytes_str(v3_text(value, "host")));
            strbuf_printf(&text, " (pid %" PRId64 ", lease %" PRIx64 ")", v3_int(value, "pid"),
                v3_uint(kv, "lease"));
        } else {
            text_escape(&text, v3_bytes(kv, "key", &memory));
            strbuf_append_str(&text, v3_uint(kv, "lease") == 0 ? " (a key without a lease)" : "");
        }
    }
    if (p->ahead > named) {
        strbuf_printf(&text, " and %zu more", p->ahead - named);
    }
    if (p->limit < p->own_limit) {
        strbuf_printf(&text, "; an earlier contender allows only -n %zu", p->limit);
    }
    return strbuf_take_cstr(&text);
}

/* The release of an exclusive lock wakes a single waiter. */
static json_t *watch_of(const struct lock *l, const json_t *kvs, const struct place *p)
{
    json_t *watch = p->own_limit > 1
        ? lock_range(l->name)
        : json_pack("{s:O*}", "key", json_object_get(json_array_get(kvs, p->ahead - 1), "key"));

    json_object_set_new(watch, "filters", json_pack("[s]", "NOPUT"));
    return watch;
}

int lock_join(struct lock *l, int64_t lease, const char *value, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const json_t *found;
    int r;

    rpc_catch_interrupts(l->rpc);
    r = session_open(l->rpc, l->ttl_ms, lease, &l->session, reterr);
    if (r != 0) {
        return r;
    }
    lease = session_lease(l->session);
    l->key = xasprintf("%s/%" PRIx64, l->name, lease);
    /* A late copy must not give the key its lease back, so an existing key stays as it is. */
    r = session_call(l->session, "/kv/txn",
        json_pack("{s:[o], s:[o], s:[{s:o}]}", "compare",
            v3_compare_mod(v3_keys(bytes_str(l->key), (struct bytes){0}), "EQUAL", 0), "success",
            v3_put_operation(bytes_str(l->key), bytes_str(value), lease), "failure",
            "request_range", v3_keys(bytes_str(l->key), (struct bytes){0})),
        &reply, reterr);
    if (r != 0) {
        return r;
    }
    found = json_object_get(json_array_get(json_object_get(reply, "responses"), 0), "response_range");
    l->token = v3_int(json_array_get(json_object_get(found, "kvs"), 0), "create_revision");
    l->token = l->token != 0 ? l->token : v3_revision(reply);
    session_require_key(l->session, l->key);
    return 0;
}

/* After an outage the next renewal must come first, or the command would be stopped at once. */
static bool is_fresh(const struct session *s)
{
    return clock_boot_ms() + session_grace_ms(s) < session_deadline_ms(s);
}

int lock_await(struct lock *l, uint64_t until_ms, struct err *reterr)
{
    for (;;) {
        json_auto_t *queue = NULL;
        int r = lock_read_queue(l->rpc, l->name, &queue, reterr);
        const json_t *kvs = json_object_get(queue, "kvs");
        struct place p = {0};

        if (r != 0) {
            if (!session_may_retry(r, reterr)) {
                return r;
            }
        } else if (!find_place(l, kvs, &p)) {
            return err_set(reterr, SESSION_LOST,
                "lost the place in the queue of %s: its lease or key is gone; try again", l->name);
        } else if (p.ahead >= p.limit) {
            _cleanup_free_ char *holders = describe_holders(kvs, &p);

            r = err_set(reterr, SESSION_TIME_UP, "%s is taken by %s", l->name, holders);
        } else if (!is_fresh(l->session)) {
            r = err_set(reterr, V3_UNREACHABLE, "%s", session_trouble(l->session));
        } else {
            return 0;
        }
        if (clock_boot_ms() >= until_ms) {
            return r;
        }
        if (!l->is_quiet) {
            (void)fprintf(stderr, "decree: waiting: %s\n", reterr->text);
            l->is_quiet = true;
        }
        r = r == SESSION_TIME_UP ? lock_await_change(l->rpc, watch_of(l, kvs, &p), queue, until_ms)
                                 : rpc_idle(l->rpc, SESSION_RETRY_MS);
        if (r != 0) {
            return r;
        }
    }
}

int lock_run(struct lock *l, char *const *argv, struct guard_result *ret, struct err *reterr)
{
    _cleanup_free_ char *token = xasprintf("%" PRId64, l->token);

    if (setenv("DECREE_LOCK_KEY", l->key, 1) < 0 || setenv("DECREE_LOCK_TOKEN", token, 1) < 0 ||
        setenv("ETCD_LOCK_KEY", l->key, 1) < 0 || setenv("ETCD_LOCK_REV", token, 1) < 0) {
        decree_fatal("no memory for the environment");
    }
    if (rpc_pause(l->rpc, 0) != 0) {
        return RPC_INTERRUPTED;
    }
    return guard_run(l->rpc, l->session, argv, &l->terms, ret, reterr);
}

json_t *lock_compare_held(const struct lock *l)
{
    return json_pack("{s:o, s:s, s:o}", "key", v3_from_bytes(bytes_str(l->key)), "target", "CREATE",
        "create_revision", v3_from_int(l->token));
}

void lock_deinit(struct lock *l)
{
    _cleanup_err_ struct err e = {0};

    if (l->session != NULL && !l->stays && session_revoke(l->session, &e) != 0) {
        (void)fprintf(stderr, "decree: %s may stay until its lease ends: %s\n", l->key, e.text);
    }
    l->session = session_free(l->session);
    free(TAKE_PTR(l->key));
}

int lock_exit_code(int outcome, const struct guard_result *result, const struct err *e)
{
    bool was_ctrl_c = result->was_asked_to_end && result->exit_code == EXIT_SIGNAL_BASE + SIGINT;
    sigset_t none;
    int code;

    /* The signal itself ends decree, so that a calling shell leaves its loop. */
    if (was_ctrl_c) {
        (void)raise(SIGINT);
    }
    if (was_ctrl_c || outcome == RPC_INTERRUPTED) {
        (void)sigemptyset(&none);
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
    }
    code = outcome == 0 ? result->exit_code : cmd_fail(outcome, e);
    return outcome == SESSION_TIME_UP ? EXIT_TIME_UP : outcome == SESSION_LOST ? EXIT_LOST : code;
}
