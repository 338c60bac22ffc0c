/* hosts grant: gives a host what a token with this prefix gives it (store/auth/trust.c). The rights
 * go into the role host:NAME, which a host without a token gets here, or into a group's role. */
#include <errno.h>

#include "fleet_keys.h"
#include "grant.h"
#include "groups.h"
#include "join_commands.h"
#include "shell_word.h"
#include "store_kind.h"
#include "table.h"
#include "wide_grant.h"

/* A service with `keys = /motd` asks for "/motd/", but may mean this very key. Returns the key,
 * which the caller frees, or nullptr if the prefix has none. */
static char *top_key_of(const char *prefix)
{
    const size_t len = strlen(prefix) - 1;

    return len > 0 && prefix[len] == '/' ? xstrndup(prefix, len) : nullptr;
}

static bool key_exists(struct grant *g, const char *key)
{
    json_auto_t *reply = nullptr;

    return grant_call(g, "/kv/range",
               json_pack("{s:o, s:b}", "key", v3_from_bytes(bytes_str(key)), "count_only", 1), 0,
               &reply) &&
        v3_int(reply, "count") > 0;
}

/* The right to read comes last: with it the agent begins, and needs the other rights at once. In a
 * group's role, the right for rollouts also keeps an apply from revoking the right to read
 * (cli/changeset/roles.c). top_key may be nullptr. */
static void allow_all(struct grant *g, const char *prefix, const char *top_key)
{
    grant_allow(g, "READWRITE", GRANT_PREFIX, FLEET_ROLLOUTS, prefix);
    grant_allow(g, "READWRITE", GRANT_PREFIX, FLEET_TURNS, prefix);
    if (top_key != nullptr) {
        grant_allow(g, "READ", GRANT_KEY, top_key, "");
    }
    grant_allow(g, "READ", GRANT_PREFIX, "", prefix);
}

static void warn_if_wide(const char *role, const char *prefix)
{
    _cleanup_free_ char *role_word = shell_word(role), *prefix_word = shell_word(prefix);
    _cleanup_free_ char *remedy =
        xasprintf("run: decree role revoke-permission %s --prefix %s", role_word, prefix_word);

    wide_grant_check_prefix(prefix, remedy);
}

static int grant_to_host(struct cli *cli, const char *host, const char *named, const char *prefix)
{
    _cleanup_grant_ struct grant g = {.rpc = cli->rpc};
    _cleanup_free_ char *host_word = shell_word(host), *prefix_word = shell_word(prefix);
    _cleanup_free_ char *found = nullptr, *user = nullptr, *top_key = top_key_of(prefix);

    g.outcome = store_kind_read(cli->rpc, &(struct store_kind){}, &g.err); /* for twins */
    found = grant_find_user(&g, cli, host, named);
    if (g.outcome == 0 && found == nullptr) {
        g.outcome = err_set(&g.err, CMD_SAID_NO,
            "found no user of the host %s. Look its agent's user up in decree user list, and run: "
            "decree hosts grant %s %s --for USER",
            host, host_word, prefix_word);
    }
    if (g.outcome == 0) {
        grant_host_role(&g, host, found);
        /* The right for an absent key would only cost the agent a second watch. */
        allow_all(&g, prefix, top_key != nullptr && key_exists(&g, top_key) ? top_key : nullptr);
    }
    if (g.outcome != 0) {
        return cmd_fail(g.outcome, &g.err);
    }
    warn_if_wide(g.role, prefix);
    user = text_escaped(bytes_str(found));
    return cmd_say(cli,
        json_pack("{s:s, s:s, s:s}", "user", found, "role", g.role, "prefix", prefix),
        "The user %s may read %s and take part in its rollouts, by the role %s.\n", user, prefix,
        g.role);
}

/* A new role would be a new group, so a misspelt name must fail. */
static void choose_group_role(struct grant *g, const char *group)
{
    _cleanup_free_ char *role = xasprintf(SITE_GROUP_ROLE "%s", group);

    g->outcome = groups_check_name(group, &g->err);
    if (g->outcome == 0) {
        g->outcome = groups_check_store(g->rpc, &g->err);
    }
    const bool exists = grant_call(
        g, "/auth/role/get", json_pack("{s:s}", "role", role), DECREE_EROLE_NOT_FOUND, nullptr);

    if (exists) {
        grant_role(g, role);
    } else if (g->outcome == 0) {
        g->outcome = err_set(&g->err, CMD_SAID_NO, "there is no group %s; see decree group", group);
    }
}

static int grant_to_group(struct cli *cli, const char *group, const char *prefix)
{
    _cleanup_grant_ struct grant g = {.rpc = cli->rpc};
    _cleanup_free_ char *top_key = top_key_of(prefix);

    choose_group_role(&g, group);
    if (g.outcome == 0) {
        allow_all(&g, prefix, top_key);
    }
    if (g.outcome != 0) {
        return cmd_fail(g.outcome, &g.err);
    }
    warn_if_wide(g.role, prefix);
    return cmd_say(cli,
        json_pack("{s:s, s:s, s:s}", "group", group, "role", g.role, "prefix", prefix),
        "All present and future hosts of the group %s may read %s and take part in its rollouts.\n",
        group, prefix);
}

static int check_arguments(const struct args *args, struct err *reterr)
{
    const bool has_host = args->n_words == 2;
    const char *host = args->words[0], *prefix = args->words[args->n_words - 1];
    json_auto_t *utf8 = json_string(prefix);

    if (has_host == args_has(args, FLAG_ONLY_GROUP)) {
        return err_set(reterr, -EINVAL,
            "name either a host or a group, and a prefix: decree hosts grant web1 /lb/, or decree "
            "hosts grant --group web /lb/");
    }
    if (!has_host && args_has(args, FLAG_HOST_USER)) {
        return err_set(
            reterr, -EINVAL, "--for names the user of a single host, and not of a group");
    }
    if (has_host && (host[0] == '\0' || strchr(host, '/') != nullptr)) {
        return err_set(reterr, -EINVAL, "name the host first: decree hosts grant web1 /lb/");
    }
    if (prefix[0] != '/' || utf8 == nullptr) {
        return err_set(reterr, -EINVAL, "the prefix is text that begins with a slash, as in /lb/");
    }
    return 0;
}

static int run_grant(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {};
    const int r = check_arguments(args, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (args_has(args, FLAG_ONLY_GROUP)) {
        return grant_to_group(cli, args->values[FLAG_ONLY_GROUP], args->words[0]);
    }
    return grant_to_host(cli, args->words[0], args->values[FLAG_HOST_USER], args->words[1]);
}

const struct command cmd_hosts_grant = {
    .name = "hosts grant",
    .usage = "[HOST] PREFIX",
    .summary = "let a host or a group read a prefix, and take part in its rollouts",
    .details = "Permissions go into the role host:HOST, which a rebuilt host loses. With --group,\n"
               "they go into the role _group:GROUP, and no apply revokes them.\n"
               "/lb/ includes the key /lb, but for a single host only if this key exists.\n"
               "If the host has not joined with a token, as on etcd, the user of its agent gets\n"
               "this role. Hosts that share a user share its permissions.\n",
    .flags = {FLAG(ONLY_GROUP), FLAG(HOST_USER)},
    .flag_texts = FLAG_TEXTS({FLAG_ONLY_GROUP, "in place of HOST: its present and future hosts"}),
    .run = run_grant,
};
