/* The flags of `decree apply`, `decree rollback` and `decree restart`. */
#ifndef DECREE_CLI_APPLY_OPTIONS_H
#define DECREE_CLI_APPLY_OPTIONS_H

#include "amount.h"
#include "fleet_json.h"
#include "wave_rules.h"

enum apply_kind { APPLY_WRITES, APPLY_REVERTS, APPLY_RESTARTS };

/* The texts are borrowed, and NULL if they are not given. */
struct apply_options {
    enum apply_kind kind;
    const char *directory;         /* of an apply */
    const char *target;            /* of a rollback: the version that the user has named */
    bool undoes_alone;             /* --only: `target` is the version to undo */
    bool accepts_store;            /* of a rollback: its target is the current version */
    int64_t own_version;           /* of the automatic rollback: it leaves no other version */
    const char *restarted, *group; /* of a restart: the service, and the group of its hosts */

    /* The contents of the version. */
    const char *message, *secrets_path;
    const char *restored_signers; /* names, with commas */
    struct texts pruned_services; /* as GROUP/NAME; a person has agreed to remove them */
    bool overwrites, prunes, repairs;
    bool keeps_files, removes_files;
    bool keeps_secrets;

    /* Its tests. */
    bool has_consent, is_dry_run, is_strict;
    bool skips_checks, writes_first;
    bool ignores_freeze;
    const char *gate;
    uint64_t gate_interval_ms;
    struct wave_sizes waves; /* empty: as in site.conf */
    bool has_bake;
    uint64_t bake_ms;
    bool has_max_failures, has_timeout;
    struct amount max_failures;
    uint64_t timeout_ms;
    bool reverts_on_refusal;

    /* The output. */
    const char *diff_host;
    bool shows_secrets;
};

#endif
