/* site freeze and site unfreeze. */
#include "clock.h"
#include "deploy_commands.h"
#include "groups.h"
#include "hold_order.h"
#include "site_freeze.h"
#include "site_keys.h"
#include "table.h"

static int change(
    struct cli *cli, const char *path, json_t *request_consume, json_t **ret, struct err *reterr)
{
    const int r = rpc_call(cli->rpc, V3_WRITE, path, request_consume, ret, reterr);

    if (r == V3_REFUSED) {
        err_prefix(reterr, "this needs the role root or " SITE_DEPLOY_ROLE);
    }
    return r;
}

static int run_freeze(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_free_ char *text = NULL, *sentence = NULL;
    struct operator_hold order;
    int r = hold_order_read(args, true, &memory, &order, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = groups_check_store(cli->rpc, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    hold_order_name_user(&order, cli->rpc, &memory);
    text = operator_hold_format(&order);
    sentence = operator_hold_sentence(&order);
    r = change(cli, "/kv/txn",
        json_pack(
            "{s:[o]}", "success", v3_put_operation(BYTES_LITERAL(SITE_FREEZE), bytes_str(text), 0)),
        NULL, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return cmd_say(cli, operator_hold_json(&order), "The site is frozen %s\n", sentence);
}

static int run_unfreeze(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *reply = NULL;
    const int r = change(cli, "/kv/deleterange", site_freeze_key(), &reply, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return cmd_say(cli, json_pack("{s:b}", "active", 0), "The site takes applies again.\n");
}

const struct command cmd_site_freeze = {
    .name = "site freeze",
    .summary = "refuse each apply, as during an incident or a holiday",
    .details = "An apply then writes nothing, prints the reason and exits with 1, unless it has\n"
               "--ignore-freeze. A running apply rolls back at once. Rollbacks, restarts\n"
               "and puts pass.\n",
    .flags = {FLAG(REASON), FLAG(HOLD_FOR)},
    .run = run_freeze,
};

const struct command cmd_site_unfreeze = {
    .name = "site unfreeze",
    .summary = "end decree site freeze",
    .run = run_unfreeze,
};
