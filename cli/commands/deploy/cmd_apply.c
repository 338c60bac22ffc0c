/* decree apply. Its steps begin in cli/apply/apply_run.c. */
#include "apply_command.h"
#include "deploy_commands.h"

static int run_apply(struct cli *cli, const struct args *args)
{
    return apply_command_run(cli, args, APPLY_WRITES);
}

static const struct flag_text apply_flag_texts[] = {
    DRY_RUN_ON_HOSTS, STRICT_ON_HOSTS, TIMEOUT_OF_WAVES, {.help = NULL}};

const struct command cmd_apply = {
    .name = "apply",
    .usage = "[DIRECTORY]",
    .summary = "bring the services, templates and values of a directory to the hosts",
    .details =
        "Shows what differs from the last version, runs the checks on all hosts, and asks.\n"
        "Then canaries install the version and verify it, and the other hosts follow in\n"
        "waves. Only then is the version written. If a host fails, all hosts roll back.\n"
        "\n"
        "DIRECTORY has values.yaml, hosts/NAME.yaml, and for each group GROUP/conf.d,\n"
        "GROUP/templates, GROUP/files and GROUP/values.yaml. Exits with 0 when the version\n"
        "is live, with 6 if a host fails it, and with 7 on a timeout after the commit.\n"
        "Without DIRECTORY, the site is the current directory, ./site, or a directory above.\n",
    .flags = {APPLY_FLAGS, DIRECTORY_FLAGS},
    .traits = COMMAND_NEEDS_SITE | COMMAND_MULTIPLEXES,
    .flag_texts = apply_flag_texts,
    .run = run_apply,
};
