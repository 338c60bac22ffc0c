/*   say the price --> mark the name as vacant --> remove --> revoke the lease --> make a token
 *
 * The token comes last, since the next CA ends all earlier tokens. On the member's own host, the
 * command loses its login with the removal, and can only say how to get the token. */
#include "member_removal.h"

#include "clock.h"
#include "fleet_keys.h"
#include "fleet_pages.h"
#include "grant.h"
#include "hint.h"
#include "join_commands.h"
#include "member.h"
#include "shell_word.h"
#include "table.h"

/* ---- the price ---- */

bool member_removal_announce(struct cli *cli, const json_t *member)
{
    json_auto_t *tokens = NULL;

    if (token_list(cli->rpc, &tokens, NULL) != 0) {
        return false;
    }
    (void)fflush(stdout);
    (void)fputs(member_is_started(member)
            ? "The cluster replaces its CA when this member is removed:\n"
            : "The cluster replaces its CA if this member has begun to join:\n",
        stderr);
    hint_printf(stderr,
        "- Backups: after a restore of any earlier backup or disk snapshot, each host needs a new\n"
        "  token. The packages make a new backup; else run: decree backup save\n"
        "- Logins: users with a password must log in again. Certificates stay valid, except that "
        "of\n"
        "  the member's own host.\n");
    if (json_array_size(json_object_get(tokens, "tokens")) == 0) {
        (void)fputs(
            "- Tokens: all tokens for joining end, and the cluster has none now.\n", stderr);
        return true;
    }
    hint_printf(
        stderr, "- These tokens end. Give each autoscaler a new token (decree token create):\n");
    token_print_list(tokens, stderr);
    return true;
}

/* ---- the removal ---- */

/* The caller's; NULL if the key is absent or unreadable. */
static json_t *read_key(struct cli *cli, const char *top, const char *host)
{
    json_auto_t *reply = NULL;

    (void)rpc_call(cli->rpc, V3_READ, "/kv/range", grant_keys(GRANT_KEY, top, host), &reply, NULL);
    return json_incref(json_array_get(json_object_get(reply, "kvs"), 0));
}

int64_t member_removal_find_lease(struct cli *cli, const char *host)
{
    json_auto_t *alive = read_key(cli, FLEET_ALIVE, host);

    return v3_int(alive, "lease");
}

/* Otherwise it expires within a minute. */
static void revoke_lease(struct cli *cli, int64_t lease)
{
    if (lease != 0) {
        (void)rpc_call(cli->rpc, V3_HARMLESS, "/lease/revoke",
            json_pack("{s:o}", "ID", v3_from_int(lease)), NULL, NULL);
    }
}

static bool serves_this_command(struct cli *cli, const json_t *member)
{
    json_auto_t *status = NULL;

    (void)rpc_call(cli->rpc, V3_READ, "/maintenance/status", json_object(), &status, NULL);
    return v3_uint(json_object_get(status, "header"), "member_id") == v3_uint(member, "ID");
}

int member_removal_send(
    struct cli *cli, const json_t *member, int64_t lease, json_t **ret, struct err *reterr)
{
    const bool is_last_call = lease != 0 && serves_this_command(cli, member);
    int r;

    if (is_last_call) {
        revoke_lease(cli, lease);
    }
    r = rpc_call(cli->rpc, V3_WRITE, "/cluster/member/remove",
        json_pack("{s:o}", "ID", v3_from_uint(v3_uint(member, "ID"))), ret, reterr);
    if (r == 0 && !is_last_call) {
        revoke_lease(cli, lease);
    }
    return r;
}

/* ---- the host ---- */

/* Also true if the store does not tell. */
static bool has_own_values(struct cli *cli, const char *prefix)
{
    json_t *range = grant_keys(GRANT_PREFIX, prefix, "");
    json_auto_t *reply = NULL, *notice = read_key(cli, prefix, &SITE_NOTICE[1]);

    (void)json_object_set_new(range, "count_only", json_true());
    return rpc_call(cli->rpc, V3_READ, "/kv/range", range, &reply, NULL) != 0 ||
        v3_int(reply, "count") > (notice != NULL ? 1 : 0);
}

/* Writes nothing if the key has changed since `kv` was read. */
static void save_entry(struct cli *cli, const char *key, const json_t *kv, const json_t *entry)
{
    _cleanup_free_ char *text = json_dumps(entry, JSON_COMPACT);

    (void)rpc_call(cli->rpc, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o], s:[o]}", "compare",
            v3_compare_mod(grant_keys(GRANT_KEY, key, ""), "EQUAL", v3_int(kv, "mod_revision")),
            "success", v3_put_operation(bytes_str(key), bytes_str(text), 0)),
        NULL, NULL);
}

/* Lets an agent take the name (site_keys.h). Appends what its token needs. */
static void vacate_name(struct cli *cli, const char *host, json_t *groups, json_t *prefixes)
{
    _cleanup_free_ char *key = xasprintf(SITE_HOSTS "%s", host), *memory = NULL;
    _cleanup_free_ char *values = xasprintf(SITE_HOST_VALUES "%s/", host);
    json_auto_t *kv = read_key(cli, key, ""), *entry = json_of_text(v3_bytes(kv, "value", &memory));
    const bool is_private = has_own_values(cli, values);

    if (json_object_set_new(entry, "vacant", json_string(is_private ? values : "")) < 0) {
        return;
    }
    save_entry(cli, key, kv, entry);
    (void)json_array_extend(groups, json_object_get(entry, "groups"));
    if (is_private) {
        (void)json_array_append_new(prefixes, json_string(values));
    }
}

/* The member stays. Its mark would not guard the values that the host gets later. */
static void keep_name(struct cli *cli, const char *host)
{
    _cleanup_free_ char *key = xasprintf(SITE_HOSTS "%s", host), *memory = NULL;
    json_auto_t *kv = read_key(cli, key, ""), *entry = json_of_text(v3_bytes(kv, "value", &memory));

    if (json_object_del(entry, "vacant") == 0) {
        save_entry(cli, key, kv, entry);
    }
}

/* A member may read everything, so its local services have had no permissions of their own. */
static bool has_local_services(const struct host_record *record)
{
    host_record_for_each (s, record) {
        if (s->from[0] == '\0') {
            return true;
        }
    }
    return false;
}

static void print_flag(const char *flag, const json_t *list)
{
    _cleanup_free_ char *text = cmd_join(list, ","), *word = shell_word(text);

    if (json_array_size(list) > 0) {
        text_printf(stderr, " %s %s", flag, word);
    }
}

/* Returns false if no token can be made. */
static bool print_join(struct cli *cli, const char *host, const json_t *groups, json_t *prefixes)
{
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_free_ char *command = NULL, *name = shell_word(host),
                        *flags = xasprintf("--name %s ", name);
    json_t *read = json_copy(prefixes);

    v3_for_each (group, groups) {
        (void)json_array_append_new(
            read, json_pack("s+", SITE_GROUP_ROLE, json_string_value(group)));
    }
    if (token_create(cli->rpc, JOIN_AGENT,
            json_pack("{s:i, s:o}", "ttl", JOIN_TOKEN_TTL_S, "read", read), &token, NULL) != 0) {
        return false;
    }
    command = token_command(&token, json_array_size(groups) > 0, flags);
    text_printf(
        stderr, "To keep it as an agent, run this there within an hour:\n\n    %s\n\n", command);
    return true;
}

/* The host can join only when its store has heard of the removal, and has stopped. */
static void await_stop(struct cli *cli, const json_t *member)
{
    enum { PATIENCE_MS = 10 * 1000, PAUSE_MS = 200 };
    const uint64_t until_ms = clock_boot_ms() + PATIENCE_MS;
    bool answers = true;

    while (answers && clock_boot_ms() < until_ms && rpc_pause(cli->rpc, PAUSE_MS) == 0) {
        json_auto_t *rows = rpc_statuses(cli->rpc, json_object_get(member, "clientURLs"), 0);

        answers = json_object_get(json_array_get(rows, 0), "status") != NULL;
    }
}

/* While a member is replaced, the host of this name may be its successor. */
static bool owns_name(struct cli *cli, const json_t *member)
{
    json_auto_t *members = NULL;
    const json_t *found = NULL;

    return member_is_started(member) && member_list(cli->rpc, &members, NULL) == 0 &&
        json_array_size(members) > 1 &&
        member_resolve(members, v3_text(member, "name"), NULL, &found, NULL) == 0;
}

int member_removal_run(struct cli *cli, const json_t *member, json_t **ret, struct err *reterr)
{
    const char *host = v3_text(member, "name");
    json_auto_t *groups = json_array(), *prefixes = json_array();
    _cleanup_free_ char *name = shell_word(host);
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_err_ struct err ignored = {0};
    bool loses_login;
    int r;

    if (!member_removal_announce(cli, member) || !owns_name(cli, member)) {
        return member_removal_send(cli, member, 0, ret, reterr);
    }
    (void)fleet_read(cli, host, &fleet, &ignored);
    loses_login = cli->standing == CLI_OF_MEMBER && serves_this_command(cli, member);
    vacate_name(cli, host, groups, prefixes);
    r = member_removal_send(cli, member, member_removal_find_lease(cli, host), ret, reterr);
    if (r == V3_REFUSED) {
        keep_name(cli, host);
    }
    if (r != 0 || (json_array_size(groups) == 0 && !has_local_services(fleet_find(&fleet, host)))) {
        return r;
    }
    await_stop(cli, member);
    text_printf(stderr, "\nThe host %s keeps its files, but gets no more changes. ", host);
    if (loses_login || !print_join(cli, host, groups, prefixes)) {
        hint_printf(stderr,
            "To keep it as an agent, get its command on a remaining member:\n\n"
            "    decree token create --agent");
        print_flag("--group", groups);
        print_flag("--read", prefixes);
        (void)fputs("\n\n", stderr);
    }
    if (has_local_services(fleet_find(&fleet, host))) {
        hint_printf(stderr,
            "Its local services then need permissions; decree hosts prints the commands.\n");
    }
    hint_printf(stderr, "If the host is gone for good: decree hosts forget %s\n", name);
    return 0;
}
