/* pause and unpause: reads the flags, and chooses between the named hosts and this host. */
#include <errno.h>

#include "deploy_commands.h"
#include "hold_order.h"
#include "host_choice.h"
#include "pause_orders.h"
#include "this_host.h"

constexpr uint64_t WAIT_MS = 60 * 1000;
/* A drain may have to wait for other hosts. */
constexpr uint64_t DRAIN_WAIT_MS = 15 * 60 * 1000;

static int run(struct cli *cli, const struct args *args, bool is_set)
{
    const bool is_local = host_choice_is_this_host(args);
    const char *state_dir = args->values[FLAG_STATE_DIR];
    _cleanup_err_ struct err e = {0};
    _cleanup_arena_ struct arena memory = {0};
    json_auto_t *hosts = json_object();
    struct pause_request q = {.wait_ms = args_has(args, FLAG_DRAIN) ? DRAIN_WAIT_MS : WAIT_MS};
    int r = hold_order_read(args, is_set, &memory, &q.order, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    q.order.drains = args_has(args, FLAG_DRAIN);
    q.order.is_forced = args_has(args, FLAG_FORCE);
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
    r = host_choice_read(cli, args, hosts, &e);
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
    {FLAG_WAIT_TIMEOUT, "how long to wait for the agents; then exit with 7 [1m; 15m with --drain]"},
    {FLAG_FORCE, "let a drained host in, although its services do not work as before"},
    {.help = NULL}};

const struct command cmd_pause = {
    .name = "pause",
    .usage = "[HOST...]",
    .summary = "keep Decree from changing a host, as during an incident",
    .details = "Without a name it pauses this host, and needs no store. A paused host changes no\n"
               "file and reloads nothing, also after a reboot. It keeps verifying and announcing\n"
               "its services. If it tests the version of a running apply, it rolls back first.\n"
               "When the command has ended with 0, you can edit the files by hand.\n"
               "With --drain, the host also leaves its balancers and the catalog, and the command\n"
               "ends when the drain has passed. It exits with 6 if no other host is well.\n",
    .flags = {FLAG(REASON), FLAG(DRAIN), FLAG(HOLD_FOR), FLAG(ONLY_GROUP), FLAG(WAIT_TIMEOUT),
        FLAG(STATE_DIR)},
    .flag_texts = flag_texts,
    .run = run_pause,
};

const struct command cmd_unpause = {
    .name = "unpause",
    .usage = "[HOST...]",
    .summary = "end decree pause: the host takes the current version, and reloads",
    .details = "Without a name it means this host, and needs no store. A drained host returns\n"
               "when it has the current version, and its services work as they did before. If a\n"
               "service fails, the exit code is 6, and the host returns after the repair.\n",
    .flags = {FLAG(FORCE), FLAG(ONLY_GROUP), FLAG(WAIT_TIMEOUT), FLAG(STATE_DIR)},
    .flag_texts = flag_texts,
    .run = run_unpause,
};
