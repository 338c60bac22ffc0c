/* The commands `apply`, `plan` and `rollback`. apply_run.c runs them. */
#include "apply.h"
#include "chosen_cluster.h"

static int run(struct cli *cli, const struct args *args, enum apply_kind kind)
{
    _cleanup_err_ struct err e = {0};
    struct apply_options options;

    if (apply_options_read(args, kind, &options, &e) != 0) {
        return apply_refuse_options(cli, &options, e.text);
    }
    if (chosen_cluster_confirm(cli, args, kind == APPLY_REVERTS ? "Roll back" : "Go on with", &e) !=
        0) {
        return cmd_fail(CMD_SAID_NO, &e);
    }
    return apply_run(cli, &options, NULL);
}

static int run_apply(struct cli *cli, const struct args *args)
{
    return run(cli, args, APPLY_WRITES);
}

static int run_plan(struct cli *cli, const struct args *args)
{
    struct args dry = *args;

    dry.flags.has[FLAG_DRY_RUN] = true;
    return run(cli, &dry, APPLY_WRITES);
}

static int run_revert(struct cli *cli, const struct args *args)
{
    return run(cli, args, APPLY_REVERTS);
}

#define APPLY_FLAGS                                                                                \
    FLAG(YES), FLAG(DRY_RUN), FLAG(SHOW_SECRETS), FLAG(OVERWRITE), FLAG(NO_PLAN), FLAG(DIFF),      \
        FLAG(STRICT), FLAG(WAIT_TIMEOUT), FLAG(WRITE_FIRST), FLAG(GATE), FLAG(KEEP_FILES)

#define DIRECTORY_FLAGS                                                                            \
    FLAG(PRUNE_SITE), FLAG(SECRETS_FROM), FLAG(MESSAGE), FLAG(REMOVE_FILES),                       \
        FLAG(REVERT_ON_REFUSAL), FLAG(REPAIR), FLAG(MAX_FAILURES), FLAG(WAVES), FLAG(BAKE),        \
        FLAG(GATE_INTERVAL), FLAG(IGNORE_FREEZE), FLAG(RESTORE_SIGNER)

#define STRICT_ON_HOSTS                                                                            \
    {                                                                                              \
        FLAG_STRICT, "fail if any host is silent, paused or broken, or any other service fails"    \
    }
#define TIMEOUT_OF_WAVES                                                                           \
    {                                                                                              \
        FLAG_WAIT_TIMEOUT,                                                                         \
            "this long after the canaries, apart from bakes, write the version and exit with 7"    \
    }

static const struct flag_text apply_flag_texts[] = {
    DRY_RUN_ON_HOSTS, STRICT_ON_HOSTS, TIMEOUT_OF_WAVES, {.help = NULL}};

static const struct flag_text revert_flag_texts[] = {DRY_RUN_ON_HOSTS, STRICT_ON_HOSTS,
    TIMEOUT_OF_WAVES,
    {FLAG_GATE, "run this shell command here after each canary; if it fails, write nothing"},
    {FLAG_WRITE_FIRST,
        "for an emergency: write at once; only a host's own check or reload can refuse it"},
    {.help = NULL}};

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

const struct command cmd_plan = {
    .name = "plan",
    .usage = "[DIRECTORY]",
    .summary = "show what an apply would change, and run the checks on all hosts",
    .details = "Changes no file. It takes the flags of apply, and exits with 6 if a check fails.\n"
               "For single keys, see plan put, plan del, plan import and plan txn.\n",
    .flags = {APPLY_FLAGS, DIRECTORY_FLAGS},
    .flag_texts = FLAG_TEXTS(DRY_RUN_ON_HOSTS, STRICT_ON_HOSTS,
        {FLAG_YES, "let the hosts read new keys for the time of the plan"}),
    .traits = COMMAND_NEEDS_SITE | COMMAND_MULTIPLEXES,
    .run = run_plan,
};

const struct command cmd_site_revert = {
    .name = "rollback",
    .alias = "site revert",
    .usage = "[VERSION]",
    .summary = "roll back to the last version that worked, or to VERSION",
    .details = "Applies the old version as a new version, with plan and canaries. Deletes the\n"
               "services, values and files that later versions have added, and restores the\n"
               "files, secrets and puts that they have replaced. VERSION 0 undoes version 1 too.\n"
               "With --only, it undoes a single version, as git revert does.\n"
               "\n"
               "A terminal is asked before it undoes several versions or leaves a newer put, and\n"
               "if you have several logins and name no cluster with --to. After a failed apply,\n"
               "a script changes nothing unless it names a VERSION.\n",
    .flags = {APPLY_FLAGS, FLAG(ONLY_VERSION), FLAG(KEEP_SECRETS), FLAG(REPAIR)},
    .flag_texts = revert_flag_texts,
    .traits = COMMAND_MULTIPLEXES,
    .run = run_revert,
};
