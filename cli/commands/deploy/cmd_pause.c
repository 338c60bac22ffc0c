/* pause and unpause: finds the hosts that the command line names. */
#include <errno.h>

#include "deploy_commands.h"
#include "groups.h"
#include "hold_order.h"
#include "pause_orders.h"
#include "site_keys.h"
#include "this_host.h"

enum { WAIT_MS = 60 * 1000 };

static int select_group(json_t *all, const char *group, json_t *ret, struct err *reterr)
{
    const size_t n_before = json_object_size(ret);
    const char *name;
    json_t *groups;

    json_object_foreach(all, name, groups)
    {
        if (groups_index(groups, group) >= 0) {
            json_object_set(ret, name, groups);
        }
    }
    if (json_object_size(ret) == n_before) {
        return err_set(reterr, -EINVAL, "no host is in the group \"%s\"; see decree group", group);
    }
    return 0;
}

static int select_hosts(struct cli *cli, const struct args *args, json_t *ret, struct err *reterr)
{
    json_auto_t *all = NULL;
    int r = groups_read_hosts(cli->rpc, &all, reterr);

    if (r == V3_REFUSED) {
        err_prefix(reterr,
            "a name needs the role root or " SITE_DEPLOY_ROLE " (for this host, give no name)");
    }
    if (r == 0 && args_has(args, FLAG_ONLY_GROUP)) {
        r = select_group(all, args->values[FLAG_ONLY_GROUP], ret, reterr);
    }
    for (int i = 0; i < args->n_words && r == 0; i++) {
        if (json_object_set(ret, args->words[i], json_object_get(all, args->words[i])) < 0) {
            r = err_set(reterr, -EINVAL,
                "no group has a host \"%s\"; see decree group. For a whole group, add --group. For "
                "a host without a group, run the command on the host itself, without a name",
                args->words[i]);
        }
    }
    return r;
}

static int run(struct cli *cli, const struct args *args, bool is_set)
{
    const bool is_local = args->n_words == 0 && !args_has(args, FLAG_ONLY_GROUP);
    const char *state_dir = args->values[FLAG_STATE_DIR];
    _cleanup_err_ struct err e = {0};
    _cleanup_arena_ struct arena memory = {0};
    json_auto_t *hosts = json_object();
    struct pause_request q = {.wait_ms = WAIT_MS};
    int r = hold_order_read(args, is_set, &memory, &q.order, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = args_duration(args, FLAG_WAIT_TIMEOUT, &q.wait_ms, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (is_local) {
        return pause_this_host(
            cli, state_dir != NULL ? state_dir : this_host_setting(cli->host, HOST_STATE_DIR), q);
    }
    if (state_dir != NULL) {
        r = err_set(&e, -EINVAL, "--state-dir is for this host, so give no name and no group");
        return cmd_fail(r, &e);
    }
    r = select_hosts(cli, args, hosts, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    hold_order_name_user(&q.order, cli->rpc, &memory);
    return pause_hosts(cli, hosts, q);
}

static int run_pause(struct cli *cli, const struct args *args)
{
    return run(cli, args, true);
}

static int run_unpause(struct cli *cli, const struct args *args)
{
    return run(cli, args, false);
}

static const struct flag_text flag_texts[] = {{FLAG_ONLY_GROUP, "all hosts of this group"},
    {FLAG_WAIT_TIMEOUT, "how long to wait for the agents; then exit with 7 [1m]"}, {.help = NULL}};

const struct command cmd_pause = {
    .name = "pause",
    .usage = "[HOST...]",
    .summary = "keep Decree from changing a host, as during an incident",
    .details = "Without a name it pauses this host, and needs no store. A paused host changes no\n"
               "file and reloads nothing, also after a reboot. It keeps verifying and announcing\n"
               "its services. If it tests the version of a running apply, it rolls back first.\n"
               "When the command has ended with 0, you can edit the files by hand.\n",
    .flags = {FLAG(REASON), FLAG(HOLD_FOR), FLAG(ONLY_GROUP), FLAG(WAIT_TIMEOUT), FLAG(STATE_DIR)},
    .flag_texts = flag_texts,
    .run = run_pause,
};

const struct command cmd_unpause = {
    .name = "unpause",
    .usage = "[HOST...]",
    .summary = "end decree pause: the host takes the current version, and reloads",
    .details = "Without a name it means this host, and needs no store.\n",
    .flags = {FLAG(ONLY_GROUP), FLAG(WAIT_TIMEOUT), FLAG(STATE_DIR)},
    .flag_texts = flag_texts,
    .run = run_unpause,
};
