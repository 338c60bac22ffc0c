/* A diff for a signer, who must read all but the lines of private keys. */
#ifndef DECREE_CLI_MASKED_DIFF_H
#define DECREE_CLI_MASKED_DIFF_H

#include "diff.h"

/* False for a binary or very long text. */
bool diff_has_lines(struct bytes contents);
/* Fills an empty buffer as diff_unified does. Returns whether all new lines are shown. */
bool masked_diff(struct bytes before, struct bytes after, struct strbuf *ret);

#endif
