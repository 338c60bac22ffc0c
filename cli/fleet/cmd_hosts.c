/* hosts: each host of the fleet with the worst state of its services. hosts forget: removes the
 * record of a host that is gone for good.
 *
 * A service that is "ok" may still be behind: its agent lives, but has not applied a newer change.
 * So this command asks the store for the newest change of the service's keys. A deletion does not
 * count, since a deleted key has no revision. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "commands.h"
#include "fleet.h"
#include "fleet_keys.h"
#include "request_limits.h"
#include "scope.h"
#include "table.h"

enum { REASON_WIDTH_MAX = 60 };

/* The worst state of a host's services is the state of the host. */
enum host_state {
    HOST_OK,
    HOST_BEHIND,
    HOST_EDITED,
    HOST_HELD,
    HOST_DOWN,
    HOST_REFUSED,
    HOST_SILENT
};

static const char *const state_names[] = {
    "ok", "behind", "edited", "held", "down", "refused", "silent"};

/* Returns -1 for an unknown name. */
static int state_find(const char *name)
{
    return names_find(state_names, ARRAY_SIZE(state_names), name);
}

/* ---- the newest change of followed keys ---- */

/* Asks for these parts of the keyspace, and notes the answers in `newest`. */
static int ask_newest(struct cli *cli, json_t *newest, const json_t *keys, struct err *reterr)
{
    json_t *operations = json_array();
    json_auto_t *reply = NULL;
    int r;

    v3_for_each (key, keys) {
        struct bytes start = bytes_str(json_string_value(key));
        _cleanup_strbuf_ struct strbuf end = {0};

        scope_end(start, &end);
        (void)json_array_append_new(operations,
            json_pack("{s:{s:o, s:o, s:s, s:s, s:i, s:b, s:b}}", "request_range", "key",
                v3_from_bytes(start), "range_end", v3_from_bytes(strbuf_bytes(&end)), "sort_target",
                "MOD", "sort_order", "DESCEND", "limit", 1, "keys_only", 1, "serializable", 1));
    }
    r = rpc_call(
        cli->rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", operations), &reply, reterr);
    if (r != 0) {
        err_prefix(reterr, "cannot read the keys of all services (decree agent status needs none)");
    }
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *response = json_array_get(json_object_get(reply, "responses"), i);
        const json_t *kvs = json_object_get(json_object_get(response, "response_range"), "kvs");

        (void)json_object_set_new(newest, json_string_value(json_array_get(keys, i)),
            json_integer(v3_int(json_array_get(kvs, 0), "mod_revision")));
    }
    return r;
}

/* Fills the object `newest` with the newest revision for all keys of services. */
static int find_newest(struct cli *cli, const json_t *hosts, json_t *newest, struct err *reterr)
{
    json_auto_t *keys = json_array();
    int r = 0;

    v3_for_each (host, hosts) {
        v3_for_each (service, json_object_get(host, "services")) {
            v3_for_each (key, json_object_get(service, "keys")) {
                const char *text = json_string_value(key);

                if (text != NULL && *text != '\0' && json_object_get(newest, text) == NULL) {
                    (void)json_object_set_new(newest, text, json_integer(0));
                    (void)json_array_append(keys, key);
                }
                if (r == 0 && json_array_size(keys) == TXN_OPS_MAX) {
                    r = ask_newest(cli, newest, keys, reterr);
                    (void)json_array_clear(keys);
                }
            }
        }
    }
    if (r == 0 && json_array_size(keys) > 0) {
        r = ask_newest(cli, newest, keys, reterr);
    }
    return r;
}

/* ---- states ---- */

static bool is_behind(const json_t *service, const json_t *newest)
{
    v3_for_each (key, json_object_get(service, "keys")) {
        if (json_is_string(key) &&
            v3_int(newest, json_string_value(key)) > v3_int(service, "rendered_revision")) {
            return true;
        }
    }
    return false;
}

static enum host_state state_of(const json_t *service, const json_t *newest)
{
    const char *state = v3_text(service, "state");

    if (strcmp(state, "ok") == 0) {
        return is_behind(service, newest) ? HOST_BEHIND : HOST_OK;
    }
    if (strcmp(state, "waiting") == 0 || strcmp(state, "reloading") == 0 ||
        strcmp(state, "queued") == 0) {
        return HOST_BEHIND;
    }
    return strcmp(state, "down") == 0  ? HOST_DOWN
        : strcmp(state, "edited") == 0 ? HOST_EDITED
        : strcmp(state, "held") == 0   ? HOST_HELD
                                       : HOST_REFUSED;
}

/* Adds "state" and "reason" to the host. */
static void judge(json_t *host, const json_t *newest)
{
    enum host_state worst = HOST_OK;
    _cleanup_free_ char *reason = xstrdup("");

    v3_for_each (service, json_object_get(host, "services")) {
        enum host_state state = state_of(service, newest);
        const char *error = v3_text(service, "error");

        if (state > worst || (*reason == '\0' && *error != '\0')) {
            worst = state;
            free(reason);
            reason = state == HOST_BEHIND && *error == '\0'
                ? xasprintf("%s: has not applied the newest change", v3_text(service, "service"))
                : xasprintf(
                      "%s: %s: %s", v3_text(service, "service"), v3_text(service, "state"), error);
        }
    }
    if (!v3_bool(host, "alive")) {
        char *before = reason;

        reason = xasprintf(
            "no agent; was %s%s%s", state_names[worst], *before != '\0' ? ": " : "", before);
        free(before);
        worst = HOST_SILENT;
    }
    (void)json_object_set_new(host, "state", json_string(state_names[worst]));
    (void)json_object_set_new(host, "reason", json_string(reason));
}

/* ---- output ---- */

static void print_hosts(const json_t *hosts)
{
    _cleanup_table_ struct table *t = table_new("HOST|STATE|SERVICES|REASON");
    size_t counts[ARRAY_SIZE(state_names)] = {0};

    v3_for_each (host, hosts) {
        const char *state = v3_text(host, "state");
        const char *reason = v3_text(host, "reason");

        counts[state_find(state)]++;
        table_add(t, bytes_str(v3_text(host, "host")), 0);
        table_add(t, bytes_str(state), 0);
        table_addf(t, "%" PRId64 " of %" PRIu64 " ok",
            v3_int(json_object_get(host, "states"), "ok"), fleet_count_services(host));
        table_add(t, bytes_make(reason, strcspn(reason, "\n")), REASON_WIDTH_MAX);
    }
    table_print(t, stdout);
    (void)printf("\n%zu host%s", json_array_size(hosts), json_array_size(hosts) == 1 ? "" : "s");
    for (size_t i = 0; i < ARRAY_SIZE(state_names); i++) {
        if (counts[i] > 0) {
            (void)printf(", %zu %s", counts[i], state_names[i]);
        }
    }
    (void)printf("\n");
}

/* Reads --state into a set of states; all without it. */
static int read_states(const struct args *args, unsigned *ret, struct err *reterr)
{
    json_auto_t *names = args_has(args, FLAG_STATE) ? cmd_split(args->values[FLAG_STATE]) : NULL;

    *ret = names == NULL ? UINT_MAX : 0;
    v3_for_each (name, names) {
        int state = state_find(json_string_value(name));

        if (state < 0) {
            return err_set(reterr, -EINVAL,
                "--state %s: choose from ok, behind, edited, held, down, refused and silent",
                json_string_value(name));
        }
        *ret |= 1U << state;
    }
    return 0;
}

/* Judges all hosts, and keeps the hosts in these states. Returns whether all of them are ok. */
static bool select_hosts(json_t *hosts, const json_t *newest, unsigned states)
{
    bool all_ok = true;

    for (size_t i = json_array_size(hosts); i-- > 0;) {
        json_t *host = json_array_get(hosts, i);
        int state;

        judge(host, newest);
        state = state_find(v3_text(host, "state"));
        if ((states >> state & 1) == 0) {
            (void)json_array_remove(hosts, i);
        } else {
            all_ok = all_ok && state == HOST_OK;
        }
    }
    return all_ok;
}

static int run_hosts(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    json_auto_t *newest = json_object();
    unsigned states;
    bool all_ok;
    int r = read_states(args, &states, &e);

    r = r == 0 ? fleet_read(cli, args->n_words > 0 ? args->words[0] : NULL, &fleet, &e) : r;
    r = r == 0 ? find_newest(cli, fleet.hosts, newest, &e) : r;
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    all_ok = select_hosts(fleet.hosts, newest, states);
    if (cli->format == OUTPUT_JSON) {
        json_auto_t *all =
            json_pack("{s:b, s:O}", "majority", fleet.has_majority, "hosts", fleet.hosts);

        cmd_print_json(all);
    } else {
        fleet_warn(&fleet);
        if (json_array_size(fleet.hosts) > 0) {
            print_hosts(fleet.hosts);
        }
    }
    return all_ok ? EXIT_DONE : EXIT_SAID_NO;
}

/* ---- hosts forget ---- */

/* Deletes the user and the role of a host that has joined with a token; its certificate ends with
 * the user. Returns whether there was anything to delete. */
static bool revoke_host(struct cli *cli, const char *name, struct err *reterr)
{
    static const struct {
        const char *path, *field;
        int absent;
    } calls[] = {{"/auth/user/delete", "name", DECREE_EUSER_NOT_FOUND},
        {"/auth/role/delete", "role", DECREE_EROLE_NOT_FOUND}};
    _cleanup_free_ char *user = xasprintf(JOIN_HOST_PREFIX "%s", name);
    bool found = false;

    if (rpc_call(cli->rpc, V3_READ, "/auth/ca", json_object(), NULL, NULL) == V3_REFUSED) {
        return false;
    }
    for (size_t i = 0; reterr->text == NULL && i < ARRAY_SIZE(calls); i++) {
        if (rpc_call(cli->rpc, V3_WRITE, calls[i].path, json_pack("{s:s}", calls[i].field, user),
                NULL, reterr) == 0) {
            found = true;
        } else if (strstr(reterr->text, err_text(calls[i].absent)) != NULL) {
            err_clear(reterr);
        }
    }
    return found;
}

static json_t *delete_op(const char *key)
{
    return json_pack("{s:{s:o}}", "request_delete_range", "key", v3_from_bytes(bytes_str(key)));
}

static int run_forget(struct cli *cli, const struct args *args)
{
    const char *name = args->words[0];
    _cleanup_free_ char *alive = xasprintf(FLEET_ALIVE "%s", name);
    _cleanup_free_ char *host = xasprintf(FLEET_HOSTS "%s", name);
    _cleanup_err_ struct err e = {0};
    bool is_revoked = revoke_host(cli, name, &e); /* then even a living agent reports no more */
    json_auto_t *is_dead =
        json_pack("[o]", v3_compare_mod(v3_keys(bytes_str(alive), BYTES_LITERAL("")), "EQUAL", 0));
    json_auto_t *reply = NULL;
    const json_t *deleted;
    int r = e.text != NULL
        ? cmd_fail(e.code, &e)
        : cmd_call(cli, V3_WRITE, "/kv/txn",
              json_pack("{s:O*, s:[o, o]}", "compare", is_revoked ? NULL : is_dead, "success",
                  delete_op(host), delete_op(alive)),
              &reply);

    if (is_revoked) {
        (void)fprintf(stderr, "The certificate of %s is revoked.\n", name);
    }
    if (r != 0) {
        return r;
    }
    deleted = json_object_get(
        json_array_get(json_object_get(reply, "responses"), 0), "response_delete_range");
    if (!v3_bool(reply, "succeeded")) {
        (void)fprintf(
            stderr, "decree: the agent of %s lives and would report again; stop it first\n", name);
    } else if (v3_int(deleted, "deleted") == 0 && !is_revoked) {
        (void)fprintf(stderr, "decree: there is no host %s; see decree hosts\n", name);
    } else {
        return EXIT_DONE;
    }
    return EXIT_SAID_NO;
}

const struct command cmd_hosts = {
    .name = "hosts",
    .usage = "[PATTERN]",
    .summary = "show which hosts are ok, behind, edited, held, down, refused or silent",
    .details = "Ends with 1 unless all hosts in the list are ok. PATTERN selects names, as in\n"
               "'web*'.\n"
               "\n"
               "  ok       all services use the files that the store wants\n"
               "  behind   a newer change is not applied yet\n"
               "  edited   somebody has changed a file on the host\n"
               "  held     another host has refused the newest change; see decree rollout\n"
               "  down     a service does not run, whatever its files are\n"
               "  refused  a service did not take the newest files, or they could not be made\n"
               "  silent   no agent lives on the host; decree hosts forget NAME removes it\n"
               "\n"
               "decree agent status has the details. Works without a majority, and says so.\n",
    .flags = {FLAG(STATE)},
    .run = run_hosts,
};

const struct command cmd_hosts_forget = {
    .name = "hosts forget",
    .usage = "NAME",
    .summary = "remove a host from the list, and revoke the certificate from its token",
    .run = run_forget,
};
