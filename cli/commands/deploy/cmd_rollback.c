/* decree rollback is an apply of an earlier version. cli/changeset/way_back.c chooses that version,
 * and cli/changeset/input/policy.h lists what differs from an apply. */
#include "apply_command.h"
#include "deploy_commands.h"

static int run_revert(struct cli *cli, const struct args *args)
{
    return apply_command_run(cli, args, APPLY_REVERTS);
}

static const struct flag_text revert_flag_texts[] = {DRY_RUN_ON_HOSTS, STRICT_ON_HOSTS,
    {FLAG_WAIT_TIMEOUT, "after this time for the waves, store the rollback, and exit with 7"},
    {FLAG_MESSAGE, "the reason for the rollback, which decree log shows"},
    {FLAG_GATE, "run this shell command here after each canary; if it fails, write nothing"},
    {FLAG_WRITE_FIRST,
        "for an emergency: write at once; only a host's own check or reload can refuse it"},
    {.help = NULL}};

const struct command cmd_site_revert = {
    .name = "rollback",
    .usage = "[VERSION]",
    .summary = "roll back to the last version that worked, or to VERSION",
    .details = "Applies the old version as a new version, with plan and canaries. Deletes the\n"
               "services, values and files that later versions have added, and restores the\n"
               "files, secrets and puts that they have replaced. VERSION 0 undoes version 1 too.\n"
               "With --only, it undoes a single version, as git revert does.\n"
               "\n"
               "Without a VERSION, it names its target, and asks. A script needs a VERSION or\n"
               "--yes, and --yes alone stops after a rollback or a failed apply. It also asks\n"
               "before it undoes several versions, and if a later put would stay.\n",
    .flags = {APPLY_FLAGS, FLAG(ONLY_VERSION), FLAG(KEEP_SECRETS), FLAG(REPAIR), FLAG(MESSAGE)},
    .flag_texts = revert_flag_texts,
    .traits = COMMAND_MULTIPLEXES,
    .run = run_revert,
};
