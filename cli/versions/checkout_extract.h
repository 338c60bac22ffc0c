/* The job for a pull request compares its site with the site of the live commit, which only git
 * has. */
#ifndef DECREE_CLI_CHECKOUT_EXTRACT_H
#define DECREE_CLI_CHECKOUT_EXTRACT_H

#include "err.h"

/* Writes this directory as the commit has it, with its submodules, below the empty directory
 * `into`. *ret_copy is the path of the copy, which the caller frees. Returns 0, or -EINVAL with the
 * cause and, if there is evidence for one, the remedy. */
int checkout_extract(const char *directory, const char *commit, const char *into, char **ret_copy,
    struct err *reterr);

#endif
