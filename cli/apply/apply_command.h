/* The commands `apply`, `plan` and `rollback` differ only in their policy, so they share most
 * flags and their start. For example, `decree rollback` calls apply_command_run with
 * APPLY_REVERTS. */
#ifndef DECREE_CLI_APPLY_COMMAND_H
#define DECREE_CLI_APPLY_COMMAND_H

#include "apply_state.h"

/* Reads the flags, runs the command, and returns its exit code. */
int apply_command_run(struct cli *cli, const struct args *args, enum apply_kind kind);

#define APPLY_FLAGS                                                                                \
    FLAG(YES), FLAG(DRY_RUN), FLAG(SHOW_SECRETS), FLAG(OVERWRITE), FLAG(NO_PLAN), FLAG(DIFF),      \
        FLAG(STRICT), FLAG(WAIT_TIMEOUT), FLAG(WRITE_FIRST), FLAG(GATE), FLAG(KEEP_FILES)

#define DIRECTORY_FLAGS                                                                            \
    FLAG(PRUNE_SITE), FLAG(SECRETS_FROM), FLAG(MESSAGE), FLAG(REMOVE_FILES),                       \
        FLAG(REVERT_ON_REFUSAL), FLAG(REPAIR), FLAG(MAX_FAILURES), FLAG(WAVES), FLAG(BAKE),        \
        FLAG(GATE_INTERVAL), FLAG(IGNORE_FREEZE), FLAG(RESTORE_SIGNER), FLAG(BASE)

#define STRICT_ON_HOSTS                                                                            \
    {FLAG_STRICT, "fail if any host is silent, paused or broken, or any other service fails"}
#define TIMEOUT_OF_WAVES                                                                           \
    {FLAG_WAIT_TIMEOUT, "roll all hosts back if the waves, or a silent host, take longer than this"}

#endif
