/* Reads the flags, and lets the user confirm the cluster. apply_run.c does the rest. */
#include "apply_command.h"

#include "chosen_cluster.h"

int apply_command_run(struct cli *cli, const struct args *args, enum apply_kind kind)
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
