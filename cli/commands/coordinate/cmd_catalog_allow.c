/* catalog allow: a permission in the role of a host or of groups. The store knows what it means
 * (store/auth/catalog_rights.c). */
#include "cmd_catalog_allow.h"

#include <errno.h>

#include "catalog.h"
#include "coordinate_commands.h"
#include "grant.h"
#include "site_keys.h"

int catalog_allow_prefixes(const char *services, json_t *prefixes, struct err *reterr)
{
    json_auto_t *names = cmd_split(services);
    bool is_valid = json_array_size(names) != 0;

    if (strcmp(services, "*") == 0) {
        (void)json_array_append_new(prefixes, json_string(CATALOG_ANNOUNCE));
        return 0;
    }
    v3_for_each (name, names) {
        _cleanup_free_ char *prefix = catalog_service_prefix(json_string_value(name));

        is_valid = is_valid && catalog_name_is_valid(json_string_value(name));
        (void)json_array_append_new(
            prefixes, json_sprintf(CATALOG_ANNOUNCE "%s", prefix + strlen(CATALOG_SERVICES)));
    }
    return is_valid ? 0
                    : err_set(reterr, -EINVAL,
                          "name the services as in web,api, with letters, digits and _ . -, or "
                          "write '*' for all");
}

static void allow(struct grant *g, const char *kind, const char *name, const json_t *prefixes)
{
    _cleanup_free_ char *role = xasprintf("%s%s", kind, name);

    v3_for_each (prefix, prefixes) {
        json_t *request = json_pack("{s:s, s:o}", "name", role, "perm",
            grant_keys(GRANT_PREFIX, json_string_value(prefix), ""));

        if (!grant_call(g, "/auth/role/grant", request, DECREE_EROLE_NOT_FOUND, NULL) &&
            g->outcome == 0) {
            g->outcome = err_set(&g->err, CMD_SAID_NO,
                "there is no role %s; see decree hosts, decree group and decree role list", role);
        }
    }
}

static int run_allow(struct cli *cli, const struct args *args)
{
    _cleanup_grant_ struct grant g = {.rpc = cli->rpc};
    json_auto_t *prefixes = json_array();
    json_auto_t *groups =
        cmd_split(args_has(args, FLAG_HOST_GROUPS) ? args->values[FLAG_HOST_GROUPS] : "");

    g.outcome = args->n_words == 1 && json_array_size(groups) == 0
        ? err_set(&g.err, -EINVAL, "name a host or groups: decree catalog allow web --group web")
        : catalog_allow_prefixes(args->words[0], prefixes, &g.err);
    if (args->n_words > 1) {
        allow(&g, JOIN_HOST_PREFIX, args->words[1], prefixes);
    }
    v3_for_each (group, groups) {
        allow(&g, SITE_GROUP_ROLE, json_string_value(group), prefixes);
    }
    return g.outcome != 0
        ? cmd_fail(g.outcome, &g.err)
        : cmd_say(cli, json_pack("{s:O}", "prefixes", prefixes),
              "Each of these hosts may announce its own instances of %s.\n", args->words[0]);
}

const struct command cmd_catalog_allow = {
    .name = "catalog allow",
    .usage = "SERVICES [HOST]",
    .summary = "let a host, or the hosts of groups, announce services",
    .details = "SERVICES is a list such as web,api, or '*' for all. A host writes only its own\n"
               "instances. To revoke it:\n"
               "decree role revoke-permission ROLE --prefix _decree/announce/SERVICE/\n",
    .flags = {FLAG(HOST_GROUPS)},
    .run = run_allow,
};
