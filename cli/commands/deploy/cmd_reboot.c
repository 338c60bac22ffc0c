/* reboot: reads the flags, and chooses between the named hosts and this host. */
#include <errno.h>

#include "deploy_commands.h"
#include "hold_order.h"
#include "host_choice.h"
#include "reboot_fleet.h"
#include "reboot_local.h"
#include "this_host.h"
#include "user_name.h"

/* A large server may need ten minutes to boot. */
constexpr uint64_t PATIENCE_MS = 15 * 60 * 1000;

static const flag_set flags_of_this_host = {
    FLAG(LOCK_NAME), FLAG(HOLDERS), FLAG(RELEASE), FLAG(BOOTED), FLAG(ORDER_OF)};

static int read_request(
    const struct args *args, struct arena *memory, struct reboot_request *ret, struct err *reterr)
{
    struct operator_hold hold = {};

    if (hold_order_read(args, false, memory, &hold, reterr) != 0) {
        return -EINVAL;
    }
    *ret = (struct reboot_request){.order = {.since_ms = hold.since_ms,
                                       .by = hold.by,
                                       .reason = hold.reason,
                                       .if_required = args_has(args, FLAG_IF_REQUIRED),
                                       .even_if_last = args_has(args, FLAG_EVEN_IF_LAST)},
        .patience_ms = PATIENCE_MS,
        .is_confirmed = args_has(args, FLAG_YES)};
    if (args->n_rest > 0 && !args_has(args, FLAG_BOOTED)) {
        return err_set(reterr, -EINVAL, "a command after -- needs --booted");
    }
    return args_duration(args, FLAG_WAIT_TIMEOUT, &ret->patience_ms, reterr);
}

static int read_lock(const struct args *args, struct reboot_lock_wish *ret, struct err *reterr)
{
    ret->name = args->values[FLAG_LOCK_NAME];
    if (ret->name != nullptr && (ret->name[0] == '\0' || strchr(ret->name, '/') != nullptr)) {
        return err_set(reterr, -EINVAL, "--lock needs a name without a slash");
    }
    if (args_int64(args, FLAG_HOLDERS, &ret->n_holders, reterr) < 0) {
        return -EINVAL;
    }
    return ret->n_holders > 0 ? 0 : err_set(reterr, -EINVAL, "-n: allow at least 1 holder");
}

static int check_this_host(const struct args *args, struct err *reterr)
{
    if (access(this_host_file(), F_OK) < 0 && errno == ENOENT) {
        return err_set(reterr, -EINVAL,
            "this machine is no host of Decree, since it lacks %s. Name the hosts, or add --group",
            this_host_file());
    }
    if (geteuid() != 0) {
        return err_set(reterr, V3_REFUSED,
            "only root can reboot this host; use sudo. For other hosts, name them or add --group");
    }
    if (args_has(args, FLAG_WAIT_TIMEOUT)) {
        return err_set(reterr, -EINVAL, "--wait-timeout needs the names of hosts, or --group");
    }
    return 0;
}

static int begin_here(struct reboot_host *h, const struct reboot_request *q)
{
    _cleanup_free_ char *question = xasprintf("Reboot this host, %s?", address_host_name());
    _cleanup_err_ struct err e = {};
    int r = reboot_fleet_refuse_job(&e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = reboot_fleet_confirm(q, question, &e);
    return r != 0 ? cmd_fail(r, &e) : reboot_local_run(h, q->order);
}

static int reboot_this_host(
    struct cli *cli, const struct args *args, const struct reboot_request *q)
{
    _cleanup_err_ struct err e = {};
    const int r = check_this_host(args, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    _cleanup_(reboot_host_deinit) struct reboot_host h = {};

    if (reboot_host_init(&h, cli, &e) < 0 || read_lock(args, &h.wish, &e) < 0) {
        return cmd_fail(-EINVAL, &e);
    }
    if (args_has(args, FLAG_BOOTED)) {
        h.command = args->n_rest > 0 ? (const char *const *)args->rest : nullptr;
        return reboot_local_resume(&h);
    }
    if (args_has(args, FLAG_RELEASE)) {
        return reboot_local_overrule(&h);
    }
    if (args_has(args, FLAG_ORDER_OF)) {
        return reboot_local_obey(&h, args->values[FLAG_ORDER_OF]);
    }
    return begin_here(&h, q);
}

static int reboot_hosts(struct cli *cli, const struct args *args, const struct reboot_request *q)
{
    _cleanup_err_ struct err e = {};
    json_auto_t *hosts = json_object();

    if (args_has_any(args, flags_of_this_host)) {
        return cmd_fail(err_set(&e, -EINVAL,
                            "--lock, -n, --release and --booted are for this host, so give no name "
                            "and no group"),
            &e);
    }
    const int r = host_choice_read(cli, args, hosts, &e);

    return r != 0 ? cmd_fail(r, &e) : reboot_fleet_run(cli, hosts, q);
}

static int run_reboot(struct cli *cli, const struct args *args)
{
    _cleanup_arena_ struct arena memory = {};
    _cleanup_err_ struct err e = {};
    struct reboot_request q = {};

    if (read_request(args, &memory, &q, &e) != 0) {
        return cmd_fail(-EINVAL, &e);
    }
    if (host_choice_is_this_host(args)) {
        return reboot_this_host(cli, args, &q);
    }
    _cleanup_free_ char *user = user_name_own(cli->rpc);

    if (user[0] != '\0') {
        q.order.by = user;
    }
    return reboot_hosts(cli, args, &q);
}

const struct command cmd_reboot = {
    .name = "reboot",
    .usage = "[HOST...]",
    .summary = "reboot hosts one at a time, so that no visitor notices",
    .details = "Each host waits for its running jobs, runs its checks, leaves its balancers and\n"
               "reboots. It returns when no unit has newly failed, it has the current version,\n"
               "and each service that worked before passes its verify. Only then does the next\n"
               "host begin. A host that fails stays out, and stops all further reboots; the exit\n"
               "code is 6.\n"
               "Without a name or a group it means this host, and needs root.\n",
    .flags = {FLAG(ONLY_GROUP), FLAG(REASON), FLAG(YES), FLAG(IF_REQUIRED), FLAG(EVEN_IF_LAST),
        FLAG(WAIT_TIMEOUT), FLAG(LOCK_NAME), FLAG(HOLDERS), FLAG(RELEASE), FLAG(BOOTED),
        FLAG(ORDER_OF)},
    .unlisted_flags = {FLAG(ORDER_OF)},
    .flag_texts = FLAG_TEXTS({FLAG_ONLY_GROUP, "all hosts of this group"}, {FLAG_YES, "do not ask"},
        {FLAG_WAIT_TIMEOUT, "how long a single step of a host may take, such as its boot [15m]"},
        {FLAG_HOLDERS, "for this host: so many hosts of its locks may reboot at a time [1]"},
        {FLAG_RELEASE, "let this host in although it fails after its boot, and free its locks"}),
    .traits = COMMAND_TAKES_REST,
    .run = run_reboot,
};
