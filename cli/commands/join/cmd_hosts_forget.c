/* hosts forget: removes hosts that are gone for good. A name also revokes a host that lives, as
 * after a theft. A selection takes only silent hosts. */
#include <errno.h>
#include <stdio.h>

#include "catalog_keys.h"
#include "cmd_group.h"
#include "fleet_keys.h"
#include "fleet_pages.h"
#include "hint.h"
#include "job_forget.h"
#include "join_commands.h"
#include "lasting_lock.h"
#include "store_kind.h"
#include "table.h"

/* A token or `decree hosts add` makes the users of hosts. In other clusters, root has made them. */
static bool makes_users(struct rpc *rpc)
{
    _cleanup_err_ struct err e = {0};
    struct store_kind kind;

    if (rpc_call(rpc, V3_READ, "/auth/ca", json_object(), NULL, &e) != V3_REFUSED) {
        return true;
    }
    return store_kind_read(rpc, &kind, &e) == 0 && kind.is_etcd && kind.has_etcd_role;
}

/* Deletes the user and the role of a host; its login ends with the user. Returns whether there was
 * anything to delete. */
static bool revoke_host(struct cli *cli, const char *name, struct err *reterr)
{
    static const struct {
        const char *path, *field;
        int absent;
    } calls[] = {{"/auth/user/delete", "name", DECREE_EUSER_NOT_FOUND},
        {"/auth/role/delete", "role", DECREE_EROLE_NOT_FOUND}};
    _cleanup_free_ char *user = xasprintf(JOIN_HOST_PREFIX "%s", name);
    bool found = false;

    if (!makes_users(cli->rpc)) {
        return false;
    }
    for (size_t i = 0; reterr->text == NULL && i < ARRAY_SIZE(calls); i++) {
        if (rpc_call(cli->rpc, V3_WRITE, calls[i].path, json_pack("{s:s}", calls[i].field, user),
                NULL, reterr) == 0) {
            found = found || i == 0;
            if (!found) {
                hint_printf(stderr,
                    "%s has lost its role, but its login is not a certificate of a token. To end "
                    "it, "
                    "see: decree user list\n",
                    name);
            }
        } else if (reterr->cause == calls[i].absent) {
            err_clear(reterr);
        }
    }
    return found;
}

static json_t *delete_op(const char *key)
{
    return json_pack("{s:{s:o}}", "request_delete_range", "key", v3_from_bytes(bytes_str(key)));
}

/* Deletes the host's keys in the catalog, unless its decree-consul lives and can still write.
 * A user without a right for the catalog may still forget hosts. */
static int forget_instances(
    struct cli *cli, const char *name, bool is_revoked, bool *ret_found, struct err *reterr)
{
    json_t *range = v3_keys(BYTES_LITERAL(CATALOG_KEYS), BYTES_LITERAL(CATALOG_KEYS_END));
    json_auto_t *reply = NULL;
    int r;

    (void)json_object_set_new(range, "keys_only", json_true());
    r = rpc_call(cli->rpc, V3_READ, "/kv/range", range, &reply, reterr);
    r = r == V3_REFUSED ? 0 : r;
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *memory = NULL;
        struct bytes key = v3_bytes(kv, "key", &memory);

        if (r != 0 || name[0] == '\0' || !bytes_is(catalog_key_node(key), name)) {
            continue;
        }
        if (bytes_starts_with(key, BYTES_LITERAL(CATALOG_ALIVE)) &&
            !is_revoked) { /* it sorts first */
            return 0;
        }
        if (v3_int(kv, "lease") == 0 || is_revoked) {
            *ret_found = true;
            r = rpc_call(cli->rpc, V3_WRITE, "/kv/deleterange", v3_keys(key, BYTES_LITERAL("")),
                NULL, reterr);
        }
    }
    return r;
}

/* Also a host that was forgotten by age must not return with its token now. A user without the
 * right for these keys cannot have revoked the host either. Returns whether the host has knocked.
 */
static bool shut_out(struct cli *cli, const char *name)
{
    _cleanup_free_ char *forgotten = xasprintf(FLEET_FORGOTTEN "%s", name);
    _cleanup_free_ char *denied = xasprintf(FLEET_DENIED "%s", name);
    json_auto_t *reply = NULL;
    _cleanup_err_ struct err e = {0};
    const json_t *first;

    if (rpc_call(cli->rpc, V3_READ, "/auth/ca", json_object(), NULL, NULL) == V3_REFUSED) {
        return false;
    }
    if (rpc_call(cli->rpc, V3_WRITE, "/kv/txn",
            json_pack("{s:[o, o]}", "success", delete_op(denied),
                v3_put_operation(bytes_str(forgotten), BYTES_LITERAL(""), 0)),
            &reply, &e) != 0 &&
        e.cause != DECREE_EPERMISSION_DENIED) {
        text_printf(stderr,
            "decree: warning: a token with --forget-after can bring %s back. Revoke the token, or "
            "repeat this command later: %s\n",
            name, e.text);
    }
    first = json_array_get(json_object_get(reply, "responses"), 0);
    return v3_int(json_object_get(first, "response_delete_range"), "deleted") > 0;
}

static int forget_host(struct cli *cli, const char *name)
{
    _cleanup_free_ char *alive = xasprintf(FLEET_ALIVE "%s", name);
    _cleanup_free_ char *host = xasprintf(FLEET_HOSTS "%s", name);
    _cleanup_err_ struct err e = {0};
    bool has_knocked = shut_out(cli, name);
    bool is_revoked = revoke_host(cli, name, &e); /* then even a living agent reports no more */
    json_auto_t *is_dead =
        json_pack("[o]", v3_compare_mod(v3_keys(bytes_str(alive), BYTES_LITERAL("")), "EQUAL", 0));
    json_auto_t *reply = NULL;
    const json_t *deleted;
    bool had_groups = false, had_instances = false, had_locks = false;
    int r = e.text != NULL
        ? cmd_fail(e.code, &e)
        : cmd_call(cli, V3_WRITE, "/kv/txn",
              json_pack("{s:O*, s:[o, o]}", "compare", is_revoked ? NULL : is_dead, "success",
                  delete_op(host), delete_op(alive)),
              &reply);

    if (is_revoked) {
        text_printf(stderr, "The %s of %s is revoked.\n",
            rpc_is_etcd(cli->rpc) ? "login" : "certificate", name);
    }
    if (r != 0) {
        return r;
    }
    r = v3_bool(reply, "succeeded") ? group_forget_host(cli, name, &had_groups, &e) : 0;
    if (r != 0) {
        err_prefix(&e, "%s stays in its groups", name);
        return cmd_fail(r, &e);
    }
    r = v3_bool(reply, "succeeded") ? forget_instances(cli, name, is_revoked, &had_instances, &e)
                                    : 0;
    if (r != 0) {
        err_prefix(&e, "%s stays in the catalog", name);
        return cmd_fail(r, &e);
    }
    r = v3_bool(reply, "succeeded") ? lasting_locks_free(cli->rpc, name, &had_locks, &e) : 0;
    if (r != 0) {
        err_prefix(&e, "%s keeps its locks", name);
        return cmd_fail(r, &e);
    }
    if (v3_bool(reply, "succeeded")) {
        job_forget_host(cli->rpc, NULL, name);
    }
    deleted = json_object_get(
        json_array_get(json_object_get(reply, "responses"), 0), "response_delete_range");
    if (!v3_bool(reply, "succeeded")) {
        text_printf(stderr,
            "decree: the agent of %s lives and would report again; stop it first. If it has just "
            "died, wait a minute\n",
            name);
    } else if (v3_int(deleted, "deleted") == 0 && !is_revoked && !has_knocked && !had_groups &&
        !had_instances && !had_locks) {
        hint_printf(stderr, "decree: there is no host %s; see decree hosts\n", name);
    } else {
        return EXIT_DONE;
    }
    return EXIT_SAID_NO;
}

/* The list may be from a member that lags, and the agent may have come back since. */
static int forget_if_silent(struct cli *cli, const char *name, size_t *n_forgotten)
{
    _cleanup_free_ char *alive = xasprintf(FLEET_ALIVE "%s", name);
    _cleanup_err_ struct err e = {0};
    json_auto_t *reply = NULL;
    int r = rpc_call(
        cli->rpc, V3_READ, "/kv/range", v3_keys(bytes_str(alive), BYTES_LITERAL("")), &reply, &e);

    if (r != 0 || v3_int(reply, "count") > 0) {
        return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
    }
    r = forget_host(cli, name);
    if (r == EXIT_DONE) {
        text_printf(stderr, "%s is forgotten.\n", name);
        ++*n_forgotten;
    }
    return r == EXIT_SAID_NO ? EXIT_DONE : r;
}

static int run_forget(struct cli *cli, const struct args *args)
{
    const char *name = args->n_words > 0 ? args->words[0] : NULL;
    bool has_state = args_has(args, FLAG_GONE_STATE);
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_err_ struct err e = {0};
    size_t n_forgotten = 0;
    int r;

    if (has_state ? strcmp(args->values[FLAG_GONE_STATE], "silent") != 0 : name == NULL) {
        r = err_set(&e, -EINVAL,
            "name a host, or take all hosts without an agent: decree hosts forget --state silent");
        return cmd_fail(r, &e);
    }
    if (!has_state && strpbrk(name, "*?[") == NULL) {
        return forget_host(cli, name);
    }
    r = fleet_read(cli, name, &fleet, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (!has_state && fleet_find(&fleet, name) != NULL) {
        return forget_host(cli, name);
    }
    for (size_t i = 0; i < fleet.n; i++) {
        if (r == EXIT_DONE && !fleet.hosts[i]->is_alive) {
            r = forget_if_silent(cli, fleet.hosts[i]->head.name, &n_forgotten);
        }
    }
    if (r == EXIT_DONE && n_forgotten == 0) {
        (void)fputs(
            "decree: no such host is silent. If an agent has just died, wait a minute\n", stderr);
        return has_state ? EXIT_DONE : EXIT_SAID_NO;
    }
    return r;
}

const struct command cmd_hosts_forget = {
    .name = "hosts forget",
    .usage = "[NAME|PATTERN]",
    .summary = "remove hosts from the list, and revoke the certificates from their tokens",
    .details = "A PATTERN, as in 'web*', and --state silent take only silent hosts. A NAME also\n"
               "revokes a host that lives. The host loses its locks with --ttl none.\n",
    .flags = {FLAG(GONE_STATE)},
    .run = run_forget,
};
