/* decree plan is an apply with --dry-run. The plans for single keys are in cmd_plan.c. */
#include "apply_command.h"
#include "deploy_commands.h"

static int run_plan(struct cli *cli, const struct args *args)
{
    struct args dry = *args;

    dry.flags.has[FLAG_DRY_RUN] = true;
    return apply_command_run(cli, &dry, APPLY_WRITES);
}

const struct command cmd_plan = {
    .name = "plan",
    .usage = "[DIRECTORY]",
    .summary = "show what an apply would change, and run the checks on all hosts",
    .details = "Changes no file. It takes the flags of apply, and exits with 6 if a check fails.\n"
               "For single keys, see plan put, plan del, plan import and plan txn.\n",
    .flags = {APPLY_FLAGS, DIRECTORY_FLAGS},
    .unlisted_flags = {FLAG(DRY_RUN), FLAG(NO_PLAN), FLAG(WRITE_FIRST), FLAG(GATE),
        FLAG(GATE_INTERVAL), FLAG(REVERT_ON_REFUSAL), FLAG(MAX_FAILURES), FLAG(MESSAGE),
        FLAG(IGNORE_FREEZE), FLAG(WAIT_TIMEOUT)},
    .flag_texts = FLAG_TEXTS(DRY_RUN_ON_HOSTS, STRICT_ON_HOSTS,
        {FLAG_YES, "let the hosts read new keys for the time of the plan"}),
    .traits = COMMAND_NEEDS_SITE | COMMAND_MULTIPLEXES,
    .run = run_plan,
};
