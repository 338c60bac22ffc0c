/* Turns the command line into the options of `decree apply`, `decree rollback` and `decree
 * restart`, and rejects contradictory flags. For example, --gate with --write-first is an error,
 * since the gate runs after canaries. */
#ifndef DECREE_CLI_APPLY_FLAGS_H
#define DECREE_CLI_APPLY_FLAGS_H

#include "apply_options.h"
#include "command_line.h"

/* Fills *ret from the flags. Returns 0, or -EINVAL with a message. */
int apply_options_read(
    const struct args *args, enum apply_kind kind, struct apply_options *ret, struct err *reterr);
/* Returns the options for the automatic rollback of `version`, which this apply has written. */
struct apply_options apply_options_for_revert(const struct apply_options *apply, int64_t version);

#endif
