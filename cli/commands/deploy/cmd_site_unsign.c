/* site unsign: puts a statement `for off` into the history of each group, where absent hosts find
 * it too. The store could keep such a statement for later. So it names the cluster of --to, and its
 * serial is the time, whatever the store says. */
#include <errno.h>

#include "clock.h"
#include "cluster_name.h"
#include "deploy_commands.h"
#include "fleet_pages.h"
#include "groups.h"
#include "progress.h"
#include "signed_store_calls.h"
#include "signing_key.h"
#include "table.h"
#include "values_txn.h"

static int sign_off(
    const struct cli *cli, struct signed_store *store, struct statement *ret, struct err *reterr)
{
    const struct pin p = pin_offered(statements_newest(&store->written), &store->history);

    if (p.state != PIN_SET || cluster_name_check(p.cluster, NULL) < 0) {
        return err_set(reterr, CMD_SAID_NO,
            "the store has no signed site. If hosts are still pinned, apply the signed site first");
    }
    if (cli->cluster == NULL) {
        return err_set(reterr, -EINVAL,
            "this lets the store install anything on all hosts, so name their cluster: --to %s",
            p.cluster);
    }
    *ret =
        (struct statement){cli->cluster, (int64_t)clock_wall_ms(), STATEMENT_FOR_OFF, .site = ""};
    if (ret->serial <= p.serial) {
        return err_set(reterr, CMD_SAID_NO,
            "by the clock of this machine, the site was signed in the future; set the clock, or "
            "wait");
    }
    return signing_key_sign(&store->memory, p.signers, ret, reterr) != 0 ? -EINVAL : 0;
}

static int write_off(struct rpc *rpc, const struct signed_store *store, const struct statement *off,
    struct err *reterr)
{
    _cleanup_tree_ struct tree writes = {0};
    json_t *operations = json_array();

    signed_store_list_writes(store, off, true, &writes);
    for (size_t i = 0; i < store->groups.n; i++) {
        _cleanup_free_ char *notice =
            xasprintf(SITE_GROUP_VALUES "%s" SITE_NOTICE, store->groups.items[i]);

        tree_add(&writes,
            (struct tree_entry){.key = bytes_str(notice), .value = BYTES_LITERAL("unsigned")});
    }
    for (size_t i = 0; i < writes.n; i++) {
        values_txn_add(operations, &writes.entries[i]);
    }
    return values_txn_send(
        rpc, &writes, json_pack("{s:o}", "success", txn_nest(txn_nest(operations))), NULL, reterr);
}

/* These hosts do not know the present key or the cluster's name, so they ignore the statement. */
static void name_lasting_pins(struct cli *cli)
{
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ char *text = NULL;
    json_auto_t *names = json_array();

    (void)fleet_read(cli, NULL, &fleet, &e);
    for (size_t i = 0; i < fleet.n; i++) {
        const enum pin_result pin = fleet.hosts[i]->head.pin;

        if (pin == PIN_OTHER_SIGNER || pin == PIN_OTHER_CLUSTER || pin == PIN_UNREADABLE) {
            (void)json_array_append_new(names, text_json(fleet.hosts[i]->head.name));
        }
    }
    if (json_array_size(names) > 0) {
        text = names_brief(names);
        text_printf(stderr,
            "warning: hosts that refuse the current signature may keep their pins: %s. "
            "Run there: sudo decree pin\n",
            text);
    }
}

static int run_unsign(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_signed_store_ struct signed_store store = {0};
    _cleanup_err_ struct err e = {0};
    json_auto_t *groups = NULL;
    struct statement off = {0};
    int r = signed_store_read(&store, cli->rpc, NULL, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = groups_read_names(cli->rpc, &groups, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    v3_for_each (name, groups) {
        str_list_put(&store.groups, json_string_value(name));
    }
    r = sign_off(cli, &store, &off, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = signed_store_copy_history(&store, cli->rpc, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    name_lasting_pins(cli);
    r = write_off(cli->rpc, &store, &off, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return cmd_say(cli, json_pack("{s:s, s:b}", "cluster", cli->cluster, "signed", false),
        "Signing is off in %s, and each host drops its pin.\n"
        "Now remove the file " SITE_SIGNERS_FILE
        ", and apply the site. Until then, hosts keep the signed values.\n",
        cli->cluster);
}

const struct command cmd_site_unsign = {
    .name = "site unsign",
    .summary = "switch signing off: all hosts take unsigned sites again",
    .details =
        "Needs the key of a signer, and --to with the name of the cluster. Absent hosts drop\n"
        "their pins when they return. An apply with the file signers pins all hosts again.\n",
    .run = run_unsign,
};
