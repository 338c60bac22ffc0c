/* From the command line to the options of `decree apply`, `decree rollback` and `decree restart`.
 */
#ifndef DECREE_CLI_APPLY_FLAGS_H
#define DECREE_CLI_APPLY_FLAGS_H

#include "apply_options.h"
#include "command_line.h"

/* Returns 0 or -EINVAL. */
int apply_options_read(
    const struct args *args, enum apply_kind kind, struct apply_options *ret, struct err *reterr);
/* The options of the automatic rollback after this apply has written this version. */
struct apply_options apply_options_for_revert(const struct apply_options *apply, int64_t version);

#endif
