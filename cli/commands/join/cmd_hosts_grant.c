/* hosts grant: gives a host what a token with this prefix gives it (store/auth/trust.c). The rights
 * go into the role host:NAME, which a host without a token gets here. */
#include <errno.h>

#include "fleet_keys.h"
#include "grant.h"
#include "join_commands.h"
#include "shell_word.h"
#include "store_kind.h"
#include "table.h"
#include "wide_grant.h"

/* A service with `keys = /motd` asks for "/motd/", but may mean this very key. The right for an
 * absent key would only cost the agent a second watch. */
static void allow_top_key(struct grant *g, const char *prefix)
{
    _cleanup_free_ char *key = xstrndup(prefix, strlen(prefix) - 1);
    json_auto_t *reply = NULL;

    if (key[0] != '\0' && prefix[strlen(key)] == '/' &&
        grant_call(g, "/kv/range",
            json_pack("{s:o, s:b}", "key", v3_from_bytes(bytes_str(key)), "count_only", 1), 0,
            &reply) &&
        v3_int(reply, "count") > 0) {
        grant_allow(g, "READ", GRANT_KEY, key, "");
    }
}

/* The right to read comes last: with it the agent begins, and needs the other rights at once. */
static void allow_all(struct grant *g, const char *prefix)
{
    grant_allow(g, "READWRITE", GRANT_PREFIX, FLEET_ROLLOUTS, prefix);
    grant_allow(g, "READWRITE", GRANT_PREFIX, FLEET_TURNS, prefix);
    allow_top_key(g, prefix);
    grant_allow(g, "READ", GRANT_PREFIX, "", prefix);
}

static int run_grant(struct cli *cli, const struct args *args)
{
    const char *host = args->words[0], *prefix = args->words[1];
    _cleanup_grant_ struct grant g = {.rpc = cli->rpc};
    _cleanup_free_ char *host_word = shell_word(host), *prefix_word = shell_word(prefix);
    _cleanup_free_ char *found = NULL, *user = NULL, *role_word = NULL, *remedy = NULL;
    json_auto_t *utf8 = json_string(prefix);

    if (host[0] == '\0' || strchr(host, '/') != NULL || prefix[0] != '/' || utf8 == NULL) {
        g.outcome = err_set(&g.err, -EINVAL,
            "name a host, then a prefix that begins with a slash: decree hosts grant web1 /lb/");
    } else {
        g.outcome = store_kind_read(cli->rpc, &(struct store_kind){0}, &g.err); /* for twins */
        found = grant_find_user(&g, cli, host, args->values[FLAG_HOST_USER]);
    }
    if (g.outcome == 0 && found == NULL) {
        g.outcome = err_set(&g.err, CMD_SAID_NO,
            "found no user of the host %s. Look its agent's user up in decree user list, and run: "
            "decree hosts grant %s %s --for USER",
            host, host_word, prefix_word);
    }
    if (g.outcome == 0) {
        grant_host_role(&g, host, found);
        allow_all(&g, prefix);
    }
    if (g.outcome != 0) {
        return cmd_fail(g.outcome, &g.err);
    }
    role_word = shell_word(g.role);
    remedy = xasprintf("run: decree role revoke-permission %s --prefix %s", role_word, prefix_word);
    wide_grant_check_prefix(prefix, remedy);
    user = text_escaped(bytes_str(found));
    return cmd_say(cli, json_pack("{s:s, s:s, s:O}", "user", found, "role", g.role, "prefix", utf8),
        "The user %s may read %s and take part in its rollouts, by the role %s.\n", user, prefix,
        g.role);
}

const struct command cmd_hosts_grant = {
    .name = "hosts grant",
    .usage = "HOST PREFIX",
    .summary = "let a host read a prefix, and take part in its rollouts",
    .details = "Permissions go into the role host:HOST. /lb/ includes the key /lb if it exists.\n"
               "If the host has not joined with a token, as on etcd, the user of its agent gets\n"
               "this role. Hosts that share a user share its permissions.\n",
    .flags = {FLAG(HOST_USER)},
    .run = run_grant,
};
