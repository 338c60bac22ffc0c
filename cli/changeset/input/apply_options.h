/* The flags of `decree apply`, `decree rollback` and `decree restart`, as a struct. So no
 * decision reads the command line, and the automatic rollback can make its own options. For
 * example, `decree rollback --only 8` gives APPLY_REVERTS, with undoes_alone and the target "8". */
#ifndef DECREE_CLI_APPLY_OPTIONS_H
#define DECREE_CLI_APPLY_OPTIONS_H

#include "amount.h"
#include "fleet_json.h"
#include "wave_rules.h"

enum apply_kind { APPLY_WRITES, APPLY_REVERTS, APPLY_RESTARTS };

/* The texts are borrowed, and NULL if they are not given. */
struct apply_options {
    enum apply_kind kind;
    const char *directory;       /* the directory of the site, in an apply */
    const char *target;          /* the version named by the user for a rollback */
    const char *shown_directory; /* `directory` as the user has typed it, for messages */
    bool undoes_alone;           /* --only: `target` is the version to undo */
    /* A rollback to the current version, which makes the hosts accept a restored store. */
    bool accepts_store;
    /* The automatic rollback runs only while this version is the current version. */
    int64_t own_version;
    const char *restarted, *group; /* the service to restart, and the group of its hosts */

    /* These flags decide the contents of the version. */
    const char *message, *secrets_path;
    const char *restored_signers; /* the names from --restore-signer, with commas */
    struct texts pruned_services; /* as GROUP/NAME; a person has agreed to remove them */
    int64_t base;                 /* --base: the directory has seen this version; or 0 */
    bool overwrites, prunes, repairs;
    bool keeps_files, removes_files;
    bool keeps_secrets;

    /* These flags decide how the version is tested. */
    bool has_consent, is_dry_run, is_strict;
    bool skips_checks, writes_first;
    bool ignores_freeze;
    const char *gate;
    uint64_t gate_interval_ms;
    struct wave_sizes waves; /* if empty, the sizes of site.conf count */
    bool has_bake;
    uint64_t bake_ms;
    bool has_max_failures, has_timeout;
    struct amount max_failures;
    uint64_t timeout_ms;
    bool reverts_on_refusal;

    /* These flags decide the output. */
    const char *diff_host;
    bool shows_secrets;
};

#endif
