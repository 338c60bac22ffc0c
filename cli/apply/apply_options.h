/* The flags of `decree apply` and `decree site revert`. */
#ifndef DECREE_CLI_APPLY_OPTIONS_H
#define DECREE_CLI_APPLY_OPTIONS_H

#include "amount.h"
#include "command_line.h"

/* The texts are borrowed, and NULL if they are not given. */
struct apply_options {
    bool is_revert;
    const char *directory; /* of an apply */
    const char *target;    /* of a revert: the version that the user has named */
    int64_t own_version;   /* of the automatic revert: it leaves no other version */

    /* The contents of the version. */
    const char *message, *secrets_path;
    bool overwrites, prunes, repairs;
    bool keeps_files, removes_files;

    /* Its tests. */
    bool has_consent, is_dry_run, is_strict;
    bool skips_checks, writes_first;
    const char *gate;
    bool has_max_failures, has_timeout;
    struct amount max_failures;
    uint64_t timeout_ms;
    bool reverts_on_refusal;

    /* The output. */
    const char *diff_host;
    bool shows_secrets;
};

/* Returns 0 or -EINVAL. */
int apply_options_read(
    const struct args *args, bool is_revert, struct apply_options *ret, struct err *reterr);
/* The options of the automatic revert after this apply has written this version. */
struct apply_options apply_options_for_revert(const struct apply_options *apply, int64_t version);

#endif
