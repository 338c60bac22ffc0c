/* site enable: root accepts that etcd guards a site only by its ranges of keys. The command first
 * shows whom the hosts will then trust. SITE_ETCD_ROLE records the decision, since only root can
 * make a role. A repeated command shows the users again, and completes the role. */
#include <errno.h>
#include <unistd.h>

#include "catalog_keys.h"
#include "cluster_keys.h"
#include "deploy_commands.h"
#include "etcd_users.h"
#include "grant.h"
#include "groups.h"
#include "read_role.h"
#include "secret_keys.h"
#include "store_kind.h"
#include "table.h"

/* ---- the risks ---- */

/* No release counts as safe, since further holes have been found in each release that was. */
static void warn_of_holes(void)
{
    text_printf(stderr,
        "warning: holes in etcd's permissions are found again and again. Through such a\n"
        "hole, one host or any other client could read the secrets of all groups, or write\n"
        "services that run as root. Keep etcd up to date, and let only trusted machines\n"
        "connect. Signing the site protects the hosts' files, but hides no secret.\n");
}

static void print_users(const char *heading, const json_t *users)
{
    _cleanup_free_ char *names = cmd_join(users, ", ");
    _cleanup_free_ char *shown = text_escaped(bytes_str(names));

    if (json_array_size(users) > 0) {
        (void)printf("%s\n  %s\n", heading, shown);
    }
}

static int confirm(const struct cli *cli, struct err *reterr)
{
    if (isatty(STDIN_FILENO) != 1 || cli->format == OUTPUT_JSON) {
        return err_set(reterr, -EINVAL, "nobody can be asked, so nothing is changed: add --yes");
    }
    (void)fflush(stdout);
    (void)fputs("Keep a site on this etcd? [y/N] ", stderr);
    return cmd_read_yes() ? 0 : err_set(reterr, CMD_SAID_NO, "nothing is changed");
}

/* ---- the role ---- */

/* Before the first group, anybody may have written the keys of the site. */
static void clear_keys(struct grant *g)
{
    json_auto_t *roles = NULL;

    (void)grant_call(g, "/auth/role/list", json_object(), 0, &roles);
    v3_for_each (role, json_object_get(roles, "roles")) {
        if (groups_of_role(role)[0] != '\0') {
            return;
        }
    }
    (void)grant_call(g, "/kv/txn", json_pack("{s:o}", "success", groups_site_deletions()), 0, NULL);
}

static int enable(struct rpc *rpc, bool is_new, struct err *reterr)
{
    _cleanup_grant_ struct grant g = {.rpc = rpc};

    if (is_new) {
        clear_keys(&g);
    }
    grant_role(&g, SITE_ETCD_ROLE);
    grant_allow(&g, "READ", GRANT_KEY, SECRET_MARKS, "");
    grant_allow(&g, "READ", GRANT_KEY, CLUSTER_NAME_KEY, "");
    grant_allow(&g, "READ", GRANT_PREFIX, CATALOG_KEYS, "");
    return g.outcome != 0 ? grant_outcome(&g, reterr) : read_role_ensure(rpc, reterr);
}

/* ---- the command ---- */

static int enable_on_etcd(
    struct cli *cli, const struct args *args, struct store_kind kind, struct err *reterr)
{
    _cleanup_(etcd_users_deinit) struct etcd_users users = {0};
    int r = store_kind_check_etcd(kind, reterr);

    if (r != 0) {
        return r;
    }
    r = etcd_users_read(cli->rpc, &users, reterr);
    if (r != 0) {
        return r;
    }
    if (cli->format != OUTPUT_JSON) {
        print_users("These users may write services, and so run commands as root on the hosts:",
            users.writers);
        print_users("These further users may read the site's files, or the secrets in its plans:",
            users.readers);
        (void)fflush(stdout);
    }
    warn_of_holes();
    if (!kind.has_etcd_role && !args_has(args, FLAG_YES)) {
        r = confirm(cli, reterr);
    }
    if (r != 0) {
        return r;
    }
    r = enable(cli->rpc, !kind.has_etcd_role, reterr);
    if (r != 0) {
        return r;
    }
    return cmd_say(cli,
        json_pack(
            "{s:s, s:O, s:O}", "store", "etcd", "writers", users.writers, "readers", users.readers),
        "This etcd takes a site. Give each host a user: decree hosts add HOST\n");
}

static int run_enable(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    struct store_kind kind;
    int r = store_kind_read(cli->rpc, &kind, &e);

    if (r == 0 && !kind.is_etcd) {
        return cmd_say(cli, json_pack("{s:s}", "store", "decree"),
            "This is Decree's own store, which takes a site without this command.\n");
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = enable_on_etcd(cli, args, kind, &e);
    return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
}

const struct command cmd_site_enable = {
    .name = "site enable",
    .summary = "let an etcd keep a site; Decree's own store needs no such step",
    .details = "Lists the users who may write below _decree/site/, and asks: they can run any\n"
               "command as root on the hosts. The first run deletes any keys there, except the\n"
               "marks of secrets. Run it again to see the list. Needs authentication and root.\n",
    .flags = {FLAG(YES)},
    .flag_texts = FLAG_TEXTS({FLAG_YES, "do not ask"}),
    .run = run_enable,
};
