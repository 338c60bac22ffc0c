/* The value of such a key also has "since_ms", and "agent": the host's name in `decree hosts`. */
#include "lasting_lock.h"

#include "clock.h"
#include "crc32c.h"
#include "file.h"
#include "fleet_keys.h"
#include "hint.h"
#include "selection.h"
#include "shell_word.h"
#include "table.h"

constexpr size_t MACHINE_ID_BYTES_MAX = 64;

/* Two hosts may share a name, and clones may share a machine id. Both must match. */
bool lasting_lock_is_same_host(const json_t *a, const json_t *b)
{
    return strcmp(v3_text(a, "host"), v3_text(b, "host")) == 0 &&
        strcmp(v3_text(a, "machine"), v3_text(b, "machine")) == 0;
}

json_t *lasting_lock_contender(const struct cli *cli, int64_t limit)
{
    _cleanup_free_ char *agent = lock_host_name(cli);
    _cleanup_strbuf_ struct strbuf id = {0};
    json_t *self = lock_contender(limit);

    (void)file_read("/etc/machine-id", MACHINE_ID_BYTES_MAX, &id, NULL);
    json_object_set_new(self, "machine", json_sprintf("%08x", crc32c(0, id.data, id.len)));
    field_set_text(self, "agent", agent);
    return self;
}

int lasting_lock_keep(struct lock *l, const json_t *self, struct err *reterr)
{
    json_t *holder = json_deep_copy(self);
    _cleanup_free_ char *value = NULL;
    json_auto_t *reply = NULL;
    int r;

    field_set_count(holder, "since_ms", (int64_t)clock_wall_ms());
    value = json_take_text(holder);
    r = session_call(l->session, "/kv/txn",
        json_pack("{s:[o], s:[o]}", "compare", lock_compare_held(l), "success",
            v3_put_operation(bytes_str(l->key), bytes_str(value), 0)),
        &reply, reterr);
    if (r == 0 && !v3_bool(reply, "succeeded")) {
        return err_set(reterr, SESSION_LOST, "%s is lost: its key is gone; try again", l->name);
    }
    return r;
}

/* The session has no key of its own. It lets the guard notice a deletion of the holder's key. */
static int open_bare_session(struct lock *l, struct err *reterr)
{
    const int r = session_open(l->rpc, l->ttl_ms, 0, &l->session, reterr);

    if (r == 0) {
        session_require_key(l->session, l->key);
    }
    return r;
}

int lasting_lock_drop_lease(struct lock *l, struct err *reterr)
{
    int r = session_revoke(l->session, reterr);

    l->session = session_free(l->session);
    if (r == 0) {
        r = open_bare_session(l, reterr);
    }
    if (r != 0 && r != RPC_INTERRUPTED) {
        err_prefix(reterr, "this host holds %s until its --release, but cannot go on", l->name);
    }
    return r;
}

int lasting_lock_resume(struct lock *l, const json_t *kv, struct err *reterr)
{
    struct strbuf key = {0};

    (void)v3_append_bytes(kv, "key", &key);
    l->key = strbuf_take_cstr(&key);
    l->token = v3_int(kv, "create_revision");
    rpc_catch_interrupts(l->rpc);
    return open_bare_session(l, reterr);
}

int lasting_locks_list(struct rpc *rpc, json_t *holders, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = rpc_call(rpc, V3_READ, "/kv/range",
        selection_keys((struct selection){LOCK_GROUPS, true}), &reply, reterr);

    v3_for_each (kv, json_object_get(reply, "kvs")) {
        json_auto_t *holder = lock_value(kv);
        _cleanup_free_ char *memory = NULL;
        struct bytes rest = bytes_skip(v3_bytes(kv, "key", &memory), strlen(LOCK_GROUPS));
        _cleanup_free_ char *name = text_escaped(bytes_cut(&rest, '/'));

        if (v3_uint(kv, "lease") == 0 && v3_text(holder, "agent")[0] != '\0') {
            field_set_text(holder, "key", v3_text(kv, "key"));
            field_set_text(holder, "lock", name);
            (void)json_array_append(holders, holder);
        }
    }
    return r;
}

int lasting_locks_free(struct rpc *rpc, const char *host, bool *found, struct err *reterr)
{
    json_auto_t *holders = json_array();
    int r = lasting_locks_list(rpc, holders, reterr);

    /* A user without permission for locks may still forget hosts. */
    if (r == V3_REFUSED) {
        return 0;
    }
    v3_for_each (holder, holders) {
        if (strcmp(v3_text(holder, "agent"), host) != 0) {
            continue;
        }
        r = rpc_call(rpc, V3_WRITE, "/kv/deleterange",
            json_pack("{s:s}", "key", v3_text(holder, "key")), NULL, reterr);
        if (r != 0) {
            return r;
        }
        text_printf(stderr, "%s no longer holds the lock %s.\n", host, v3_text(holder, "lock"));
        *found = true;
    }
    return r;
}

static bool is_gone(struct rpc *rpc, const char *host)
{
    _cleanup_free_ char *alive = xasprintf(FLEET_ALIVE "%s", host);
    json_auto_t *reply = NULL;
    const int r = rpc_call(
        rpc, V3_READ, "/kv/range", v3_keys(bytes_str(alive), BYTES_LITERAL("")), &reply, NULL);

    return r == 0 && v3_int(reply, "count") == 0;
}

void lasting_locks_print_gone(struct rpc *rpc)
{
    json_auto_t *holders = json_array(), *seen = json_object();

    (void)lasting_locks_list(rpc, holders, NULL);
    v3_for_each (holder, holders) {
        _cleanup_free_ char *host = text_escaped(bytes_str(v3_text(holder, "agent")));
        _cleanup_free_ char *word = shell_word(host);

        /* A host takes several locks for its reboot. */
        if (json_object_get(seen, host) == NULL && is_gone(rpc, v3_text(holder, "agent"))) {
            (void)json_object_set_new(seen, host, json_true());
            hint_printf(stdout,
                "%s is offline, and has held the lock %s since %s.\n"
                "If it is gone for good, run: decree hosts forget %s\n\n",
                host, v3_text(holder, "lock"), text_time(v3_uint(holder, "since_ms")).text, word);
        }
    }
}
