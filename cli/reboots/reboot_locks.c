/* A request without a reply may still arrive a minute later, after the host has freed its locks. So
 * a key begins with a lease, and loses it only while it still has this lease. */
#include "reboot_locks.h"

#include <inttypes.h>

#include "clock.h"
#include "lasting_lock.h"

constexpr int LEASE_S = 30;

/* What a try has found out. All members are owned. */
struct attempt {
    json_t *self;
    json_t *compares; /* the free locks are unchanged */
    json_t *wanted;   /* {NAME: the number of its holders}: the host lacks these locks */
    size_t n_permitted;
};

static void attempt_deinit(struct attempt *x)
{
    json_decref(x->self);
    json_decref(x->compares);
    json_decref(x->wanted);
}

struct texts reboot_locks_name(const struct reboot_lock_wish *wish, struct arena *a)
{
    struct texts names = {};

    for (size_t i = 0; i < wish->groups.n && wish->name == nullptr; i++) {
        _cleanup_free_ char *name = xasprintf("%s." REBOOT_LOCK, wish->groups.items[i]);

        texts_add(a, &names, name);
    }
    texts_add(a, &names, wish->name != nullptr ? wish->name : REBOOT_LOCK);
    if (wish->has_member && !texts_have(names, REBOOT_MEMBERS_LOCK)) {
        texts_add(a, &names, REBOOT_MEMBERS_LOCK);
    }
    return names;
}

static int read_lock(const struct cli *cli, const char *name, json_t **ret, struct err *reterr)
{
    _cleanup_free_ char *path = xasprintf(LOCK_GROUPS "%s", name);

    return lock_read_queue(cli->rpc, path, ret, reterr);
}

static bool is_denial(int outcome, const struct err *e)
{
    return outcome == V3_REFUSED && e->cause == DECREE_EPERMISSION_DENIED;
}

static bool is_own(const json_t *kv, const json_t *self)
{
    json_auto_t *holder = lock_value(kv);

    return lasting_lock_is_same_host(holder, self);
}

/* ---- taking ---- */

/* Each holder's own limit counts too, as in lock.h. */
static int judge_lock(
    struct attempt *x, const char *name, const json_t *queue, int64_t limit, struct err *reterr)
{
    _cleanup_free_ char *path = xasprintf(LOCK_GROUPS "%s", name);
    json_auto_t *others = json_array();
    int64_t lowest = limit;

    v3_for_each (kv, json_object_get(queue, "kvs")) {
        json_auto_t *holder = lock_value(kv);
        const char *agent = v3_text(holder, "agent");

        if (is_own(kv, x->self) && v3_uint(kv, "lease") == 0) {
            return 0;
        }
        if (!is_own(kv, x->self)) {
            (void)json_array_append_new(others, text_json(agent[0] != '\0' ? agent : "a program"));
            lowest = MIN(lowest, MAX(v3_int(holder, "limit"), INT64_C(1)));
        }
    }
    if ((int64_t)json_array_size(others) >= lowest) {
        _cleanup_free_ char *hosts = names_brief(others);

        return err_set(reterr, CMD_SAID_NO, "the lock %s is taken by %s", name, hosts);
    }
    (void)json_array_append_new(
        x->compares, v3_compare_mod(lock_range(path), "LESS", v3_revision(queue) + 1));
    (void)json_object_set_new(x->wanted, path, json_integer(limit));
    return 0;
}

static int look_at_lock(const struct cli *cli, const struct reboot_lock_wish *wish,
    const char *name, struct attempt *x, struct err *reterr)
{
    const bool is_optional = wish->name == nullptr && x->n_permitted > 0;
    const bool is_of_members = strcmp(name, REBOOT_MEMBERS_LOCK) == 0;
    _cleanup_free_ char *path = xasprintf(LOCK_GROUPS "%s", name);
    json_auto_t *queue = nullptr;
    const int r = read_lock(cli, name, &queue, reterr);

    if (is_denial(r, reterr) && is_optional && strcmp(name, REBOOT_LOCK) == 0) {
        return 0;
    }
    if (r != 0) {
        return lock_advise(cli, r, "readwrite", path, reterr);
    }
    x->n_permitted++;
    return judge_lock(x, name, queue, is_of_members ? 1 : wish->n_holders, reterr);
}

/* Puts the keys with `lease`, and then without it. */
static int put_keys(struct rpc *rpc, const struct attempt *x, int64_t lease, struct err *reterr)
{
    json_auto_t *first = json_array(), *has_lease = json_array(), *second = json_array();
    json_auto_t *reply = nullptr;

    for (void *at = json_object_iter(x->wanted); at != nullptr;
        at = json_object_iter_next(x->wanted, at)) {
        _cleanup_free_ char *key = xasprintf("%s/%" PRIx64, json_object_iter_key(at), lease);
        json_t *holder = json_deep_copy(x->self);

        (void)json_object_set(holder, "limit", json_object_iter_value(at));
        field_set_count(holder, "since_ms", (int64_t)clock_wall_ms());
        field_set_flag(holder, "reboots", true);
        _cleanup_free_ char *value = json_take_text(holder);

        (void)json_array_append_new(
            first, v3_put_operation(bytes_str(key), bytes_str(value), lease));
        (void)json_array_append_new(has_lease, v3_compare_lease(bytes_str(key), lease));
        (void)json_array_append_new(second, v3_put_operation(bytes_str(key), bytes_str(value), 0));
    }
    int r = rpc_call(rpc, V3_HARMLESS, "/kv/txn",
        json_pack("{s:O, s:O}", "compare", x->compares, "success", first), nullptr, reterr);

    if (r != 0) {
        return r;
    }
    r = rpc_call(rpc, V3_HARMLESS, "/kv/txn",
        json_pack("{s:O, s:O}", "compare", has_lease, "success", second), &reply, reterr);
    if (r == 0 && !v3_bool(reply, "succeeded")) {
        return err_set(reterr, CMD_SAID_NO, "another host was quicker");
    }
    return r;
}

int reboot_locks_take(
    const struct cli *cli, const struct reboot_lock_wish *wish, struct err *reterr)
{
    _cleanup_(attempt_deinit) struct attempt x = {
        .self = lasting_lock_contender(cli, 1), .compares = json_array(), .wanted = json_object()};
    _cleanup_arena_ struct arena memory = {};
    const struct texts names = reboot_locks_name(wish, &memory);
    json_auto_t *grant = nullptr;
    int r = 0;

    for (size_t i = 0; i < names.n && r == 0; i++) {
        r = look_at_lock(cli, wish, names.items[i], &x, reterr);
    }
    if (r != 0 || json_object_size(x.wanted) == 0) {
        return r;
    }
    r = rpc_call(
        cli->rpc, V3_HARMLESS, "/lease/grant", json_pack("{s:i}", "TTL", LEASE_S), &grant, reterr);
    if (r != 0) {
        return r;
    }
    r = put_keys(cli->rpc, &x, v3_int(grant, "ID"), reterr);
    /* The lease also ends by itself. */
    (void)rpc_tidy_up(cli->rpc, V3_HARMLESS, "/lease/revoke",
        json_pack("{s:O}", "ID", json_object_get(grant, "ID")), nullptr);
    return r;
}

/* ---- freeing ---- */

/* Appends the pairs of this host. It holds no lock that it may not read. */
static int find_own(const struct cli *cli, const char *name, json_t *ret, struct err *reterr)
{
    json_auto_t *self = lasting_lock_contender(cli, 1), *queue = nullptr;
    const int r = read_lock(cli, name, &queue, reterr);

    v3_for_each (kv, json_object_get(queue, "kvs")) {
        if (is_own(kv, self)) {
            (void)json_array_append(ret, kv);
        }
    }
    return is_denial(r, reterr) ? 0 : r;
}

int reboot_locks_has(const struct cli *cli, const char *name, bool *ret, struct err *reterr)
{
    json_auto_t *own = json_array();
    const int r = find_own(cli, name, own, reterr);

    *ret = json_array_size(own) > 0;
    return r;
}

/* No later lock has the same key, so a late copy of the deletion does no harm. */
int reboot_locks_free(const struct cli *cli, struct texts names, struct err *reterr)
{
    json_auto_t *own = json_array(), *deletions = json_array();

    for (size_t i = 0; i < names.n; i++) {
        const int r = find_own(cli, names.items[i], own, reterr);

        if (r != 0) {
            return r;
        }
    }
    v3_for_each (kv, own) {
        (void)json_array_append_new(deletions,
            json_pack("{s:{s:O}}", "request_delete_range", "key", json_object_get(kv, "key")));
    }
    if (json_array_size(deletions) == 0) {
        return 0;
    }
    return rpc_call(cli->rpc, V3_HARMLESS, "/kv/txn", json_pack("{s:O}", "success", deletions),
        nullptr, reterr);
}

int reboot_locks_list_holders(
    struct rpc *rpc, struct arena *a, struct texts *ret, struct err *reterr)
{
    json_auto_t *holders = json_array();
    const int r = lasting_locks_list(rpc, holders, reterr);

    v3_for_each (holder, holders) {
        const bool reboots =
            field_flag(holder, "reboots") || strcmp(v3_text(holder, "lock"), REBOOT_LOCK) == 0;

        if (reboots && !texts_have(*ret, v3_text(holder, "agent"))) {
            texts_add(a, ret, v3_text(holder, "agent"));
        }
    }
    return r;
}
