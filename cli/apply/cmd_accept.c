/* `decree backup accept` is a rollback to the stored version, if the store has gone back. It has
 * its own JSON and exit codes: scripts learn from `decree hosts` what the hosts make of the
 * version. */
#include "apply.h"
#include "arrival.h"
#include "fleet_pages.h"
#include "groups.h"

/* Appends the groups whose hosts may have a newer site. */
static int find_waiting_groups(struct cli *cli, json_t *ret_groups)
{
    _cleanup_apply_ struct apply a;
    const json_t *unused;
    const char *group;
    int r;

    apply_init(&a, cli, &(struct apply_options){.is_revert = true});
    r = groups_read_names(cli->rpc, &a.groups, &a.error);
    if (r == 0 && json_array_size(a.groups) > 0) {
        r = groups_read_hosts(cli->rpc, &a.hosts, &a.error);
        r = r != 0 ? r : groups_read_current(cli->rpc, &a.current, &a.error);
        r = r != 0 ? r : fleet_read_brief(cli->rpc, &a.fleet, &a.error);
        r = r != 0 ? r : apply_read_groups(&a);
    }
    json_object_foreach(a.reach.outdated, group, unused)
    {
        (void)json_array_append_new(ret_groups, json_string(group));
    }
    return r != 0 ? cmd_fail(r, &a.error) : EXIT_DONE;
}

static int run_accept(struct cli *cli, const struct args *args)
{
    struct apply_options options = {.is_revert = true, .accepts_store = true, .has_consent = true};
    json_auto_t *groups = json_array(), *result = NULL;
    int code = find_waiting_groups(cli, groups);

    if (code != EXIT_DONE) {
        return code;
    }
    if (json_array_size(groups) == 0) {
        return cmd_say(cli, json_pack("{s:O}", "groups", groups),
            "No host waits for this: no site was restored, or it is accepted already.\n");
    }
    (void)arrival_read_timeout(args, &options.timeout_ms, NULL);
    code = apply_run(cli, &options, &result);
    if (code == EXIT_DONE || v3_bool(result, "written")) {
        return cmd_say(cli, json_pack("{s:O}", "groups", groups),
            "The site in the store is accepted. Hosts that return later go back to it too. "
            "See: decree hosts\n");
    }
    if (code != EXIT_HOST_REFUSED) {
        return code;
    }
    (void)fflush(stdout);
    text_printf(stderr,
        "decree: a host refuses the site in the store, so all hosts keep their files; see decree "
        "why, or apply your newest site\n");
    return EXIT_SAID_NO;
}

const struct command cmd_backup_accept = {
    .name = "backup accept",
    .summary = "after a restore, let hosts with a newer site go back to the backup's",
    .details = "Such hosts keep their files until this command or the next decree apply, also\n"
               "after a disk snapshot or force-new-cluster. This is a rollback to the version in\n"
               "the store, with plan and canaries. It does not ask, and removes the files that\n"
               "only the newer site has. Exits with 1 if a host refuses the version.\n",
    .run = run_accept,
};
