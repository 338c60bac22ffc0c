/* `decree backup accept` is a rollback to the stored version, if the store has gone back. It has
 * its own JSON and exit codes: scripts learn from `decree hosts` what the hosts make of the
 * version. */
#include "apply_state.h"
#include "arrival.h"
#include "cluster_commands.h"

/* Appends the groups whose hosts may have a newer site. */
static int find_waiting_groups(struct cli *cli, json_t *ret_groups)
{
    _cleanup_(snapshot_deinit) struct snapshot s;
    _cleanup_(first_round_deinit) struct first_round first = {0};
    _cleanup_err_ struct err e = {0};
    int r;

    snapshot_init(&s);
    r = snapshot_read_site(&s, cli->rpc, &first, &e);
    if (r == 0 && first.lists_roles && first.roles.n == 0) {
        return EXIT_DONE;
    }
    if (r == 0 && first.denial.code != 0) {
        r = err_copy(&e, &first.denial);
    }
    if (r == 0) {
        r = snapshot_read_groups(&s, cli->rpc, &first, NULL, &e);
    }
    snapshot_for_each_group (g, &s) {
        if (g->is_outdated) {
            (void)json_array_append_new(ret_groups, json_string(g->name));
        }
    }
    return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
}

static int run_accept(struct cli *cli, const struct args *args)
{
    struct apply_options options = {
        .kind = APPLY_REVERTS, .accepts_store = true, .has_consent = true};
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
