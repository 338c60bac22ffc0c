/* hosts grant: gives a host what a token with this prefix gives it (store/auth/trust.c). The rights
 * go into the role host:NAME, which a host without a token gets here. Only etcd's calls are used,
 * and each of them may be repeated. */
#include <errno.h>

#include "commands.h"
#include "fleet.h"
#include "fleet_keys.h"
#include "plan_keys.h"
#include "shell_word.h"
#include "table.h"

struct grant {
    struct cli *cli;
    const char *host;
    char *role, *user; /* owned */
    json_t *present;   /* owned; the role before the command */
    int outcome;       /* of the first call that failed; no call follows it */
    struct err err;
};

/* Returns whether the call has succeeded. The error `harmless` (0: none) stops nothing. */
static bool call(
    struct grant *g, const char *path, json_t *request_consume, int harmless, json_t **ret)
{
    if (g->outcome != 0) {
        json_decref(request_consume);
        return false;
    }
    g->outcome = rpc_call(g->cli->rpc, V3_READ, path, request_consume, ret, &g->err);
    if (g->outcome == V3_REFUSED && harmless != 0 && strstr(g->err.text, err_text(harmless))) {
        g->outcome = 0;
        err_clear(&g->err);
        return false;
    }
    return g->outcome == 0;
}

/* ---- the user ---- */

static void try_user(struct grant *g, const char *name)
{
    if (g->user == NULL && name[0] != '\0' &&
        call(g, "/auth/user/get", json_pack("{s:s}", "name", name), DECREE_EUSER_NOT_FOUND, NULL)) {
        g->user = xstrdup(name);
    }
}

/* The record comes last, since a host may write anything into it. */
static void find_user(struct grant *g)
{
    _cleanup_fleet_ struct fleet fleet = {0};

    try_user(g, g->role);
    try_user(g, g->host);
    if (g->user == NULL && g->outcome == 0) {
        g->outcome = fleet_read(g->cli, NULL, &fleet, &g->err);
        try_user(g, v3_text(fleet_find(&fleet, g->host), "user"));
    }
}

/* ---- the rights ---- */

/* A grant replaces the permission for the same keys, and must not take a right away. */
static const char *widened(const struct grant *g, const json_t *keys, const char *rights)
{
    v3_for_each (old, json_object_get(g->present, "perm")) {
        const char *had = v3_text(old, "permType");

        if (strcmp(v3_text(old, "key"), v3_text(keys, "key")) == 0 &&
            strcmp(v3_text(old, "range_end"), v3_text(keys, "range_end")) == 0 &&
            strcmp(had[0] != '\0' ? had : "READ", rights) != 0) {
            return "READWRITE";
        }
    }
    return rights;
}

enum extent { SINGLE_KEY, PREFIX };

static void allow(
    struct grant *g, const char *rights, enum extent extent, const char *top, const char *rest)
{
    _cleanup_free_ char *key = xasprintf("%s%s", top, rest);
    _cleanup_free_ char *end = xstrdup(extent == PREFIX ? key : "");
    json_t *keys;

    if (extent == PREFIX) {
        ((uint8_t *)end)[strlen(end) - 1]++;
    }
    keys = v3_keys(bytes_str(key), bytes_str(end));
    (void)json_object_set_new(keys, "permType", json_string(widened(g, keys, rights)));
    (void)call(
        g, "/auth/role/grant", json_pack("{s:s, s:o}", "name", g->role, "perm", keys), 0, NULL);
}

static void allow_reports(struct grant *g)
{
    _cleanup_free_ char *below = xasprintf("%s/", g->host);

    allow(g, "READWRITE", SINGLE_KEY, FLEET_HOSTS, g->host);
    allow(g, "READWRITE", SINGLE_KEY, FLEET_ALIVE, g->host);
    allow(g, "READ", SINGLE_KEY, PLAN_OPEN, "");
    allow(g, "WRITE", SINGLE_KEY, PLAN_ANSWERS, g->host);
    allow(g, "WRITE", PREFIX, PLAN_DIFFS, below);
}

/* A service with `keys = /motd` asks for "/motd/", but may mean this very key. The right for an
 * absent key would only cost the agent a second watch. */
static void allow_top_key(struct grant *g, const char *prefix)
{
    _cleanup_free_ char *key = xstrndup(prefix, strlen(prefix) - 1);
    json_auto_t *reply = NULL;

    if (key[0] != '\0' && prefix[strlen(key)] == '/' &&
        call(g, "/kv/range",
            json_pack("{s:o, s:b}", "key", v3_from_bytes(bytes_str(key)), "count_only", 1), 0,
            &reply) &&
        v3_int(reply, "count") > 0) {
        allow(g, "READ", SINGLE_KEY, key, "");
    }
}

/* The right to read comes last: with it the agent begins, and needs the other rights at once. */
static void allow_all(struct grant *g, const char *prefix)
{
    if (!call(g, "/auth/role/get", json_pack("{s:s}", "role", g->role), DECREE_EROLE_NOT_FOUND,
            &g->present)) {
        (void)call(
            g, "/auth/role/add", json_pack("{s:s}", "name", g->role), DECREE_EROLE_EXISTS, NULL);
    }
    (void)call(
        g, "/auth/user/grant", json_pack("{s:s, s:s}", "user", g->user, "role", g->role), 0, NULL);
    allow_reports(g);
    allow(g, "READWRITE", PREFIX, FLEET_ROLLOUTS, prefix);
    allow(g, "READWRITE", PREFIX, FLEET_TURNS, prefix);
    allow_top_key(g, prefix);
    allow(g, "READ", PREFIX, "", prefix);
}

/* ---- the command ---- */

static void grant_deinit(struct grant *g)
{
    free(g->role);
    free(g->user);
    json_decref(g->present);
    err_clear(&g->err);
}

static int run_grant(struct cli *cli, const struct args *args)
{
    const char *host = args->words[0], *prefix = args->words[1];
    _cleanup_(grant_deinit) struct grant g = {
        .cli = cli, .host = host, .role = xasprintf(JOIN_HOST_PREFIX "%s", host)};
    _cleanup_free_ char *host_word = shell_word(host), *prefix_word = shell_word(prefix);
    _cleanup_free_ char *user = NULL;
    json_auto_t *utf8 = json_string(prefix);

    if (host[0] == '\0' || strchr(host, '/') != NULL || prefix[0] != '/' || utf8 == NULL) {
        g.outcome = err_set(&g.err, -EINVAL,
            "name a host, then a prefix that begins with a slash: decree hosts grant web1 /lb/");
    } else if (args_has(args, FLAG_HOST_USER)) {
        try_user(&g, args->values[FLAG_HOST_USER]);
    } else {
        find_user(&g);
    }
    if (g.outcome == 0 && g.user == NULL) {
        g.outcome = err_set(&g.err, CMD_SAID_NO,
            "found no user of the host %s. Look its agent's user up in decree user list, and run: "
            "decree hosts grant %s %s --for USER",
            host, host_word, prefix_word);
    }
    if (g.outcome == 0) {
        allow_all(&g, prefix);
    }
    if (g.outcome != 0) {
        return cmd_fail(g.outcome, &g.err);
    }
    user = text_escaped(bytes_str(g.user));
    return cmd_say(cli,
        json_pack("{s:s, s:s, s:O}", "user", g.user, "role", g.role, "prefix", utf8),
        "The user %s may read %s and take part in its rollouts, by the role %s.\n", user, prefix,
        g.role);
}

const struct command cmd_hosts_grant = {
    .name = "hosts grant",
    .usage = "HOST PREFIX",
    .summary = "let a host read a prefix, and take part in its rollouts",
    .details = "The rights go into the role host:HOST. /lb/ includes the key /lb if it exists.\n"
               "If the host has not joined with a token, as on etcd, the user of its agent gets\n"
               "this role. Hosts that share a user share its rights.\n",
    .flags = {FLAG(HOST_USER)},
    .run = run_grant,
};
