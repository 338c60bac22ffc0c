/* Only this file reads the command line. The automatic revert gets its options from its apply, so a
 * new option needs a decision in apply_options_for_revert. */
#include "apply_flags.h"

#include <errno.h>

#include "arrival.h"
#include "script_login.h"
#include "site_place.h"

enum { GATE_INTERVAL_MS = 30 * 1000 };

static int check(const struct apply_options *o, struct err *reterr)
{
    if (o->keeps_files && o->removes_files) {
        return err_set(reterr, -EINVAL, "give either --keep-files or --remove-files");
    }
    if (o->gate != NULL && o->writes_first) {
        return err_set(reterr, -EINVAL, "--gate runs after canaries, and --write-first has none");
    }
    if ((o->waves.n > 0 || o->bake_ms > 0) && o->writes_first) {
        return err_set(reterr, -EINVAL, "--write-first has no waves and no bake");
    }
    if (o->has_max_failures && o->writes_first) {
        return err_set(reterr, -EINVAL,
            "--max-failures counts failures before the write, and --write-first tests nothing");
    }
    return 0;
}

static int read_waves(const struct args *args, struct apply_options *o, struct err *reterr)
{
    static const struct duration_rule interval = {100, BAKE_MS_MAX, 0};

    if (args_has(args, FLAG_WAVES) &&
        wave_sizes_parse(args->values[FLAG_WAVES], &o->waves, reterr) < 0) {
        err_prefix(reterr, "--waves");
        return -EINVAL;
    }
    if (o->has_bake && wave_bake_parse(args->values[FLAG_BAKE], &o->bake_ms, reterr) < 0) {
        err_prefix(reterr, "--bake");
        return -EINVAL;
    }
    if (args_has(args, FLAG_GATE_INTERVAL) && o->gate == NULL) {
        return err_set(reterr, -EINVAL, "--gate-interval needs --gate");
    }
    return args_duration_within(args, FLAG_GATE_INTERVAL, &interval, &o->gate_interval_ms, reterr);
}

int apply_options_read(
    const struct args *args, enum apply_kind kind, struct apply_options *ret, struct err *reterr)
{
    const char *word = args->n_words > 0 ? args->words[0] : NULL;
    const char *max_failures = args->values[FLAG_MAX_FAILURES];
    int r;

    *ret = (struct apply_options){.kind = kind,
        .group = args->values[FLAG_ONLY_GROUP],
        .message = args->values[FLAG_MESSAGE],
        .secrets_path = args->values[FLAG_SECRETS_FROM],
        .restored_signers = args->values[FLAG_RESTORE_SIGNER],
        .overwrites = args_has(args, FLAG_OVERWRITE),
        .prunes = args_has(args, FLAG_PRUNE_SITE),
        .repairs = args_has(args, FLAG_REPAIR),
        .keeps_files = args_has(args, FLAG_KEEP_FILES),
        .keeps_secrets = args_has(args, FLAG_KEEP_SECRETS),
        .removes_files = args_has(args, FLAG_REMOVE_FILES),
        .has_consent = args_has(args, FLAG_YES),
        .is_dry_run = args_has(args, FLAG_DRY_RUN),
        .is_strict = args_has(args, FLAG_STRICT),
        .skips_checks = args_has(args, FLAG_NO_PLAN),
        .writes_first = args_has(args, FLAG_WRITE_FIRST),
        .ignores_freeze = args_has(args, FLAG_IGNORE_FREEZE),
        .gate = args->values[FLAG_GATE],
        .gate_interval_ms = GATE_INTERVAL_MS,
        .has_bake = args_has(args, FLAG_BAKE),
        .has_max_failures = max_failures != NULL,
        .has_timeout = args_has(args, FLAG_WAIT_TIMEOUT),
        .reverts_on_refusal = args_has(args, FLAG_REVERT_ON_REFUSAL),
        .diff_host = args->values[FLAG_DIFF],
        .shows_secrets = args_has(args, FLAG_SHOW_SECRETS)};
    if (kind == APPLY_RESTARTS) {
        ret->restarted = word;
        ret->has_max_failures = true; /* a restart allows no failure, whatever site.conf says */
    } else if (kind == APPLY_REVERTS) {
        ret->undoes_alone = args_has(args, FLAG_ONLY_VERSION);
        ret->target = ret->undoes_alone ? args->values[FLAG_ONLY_VERSION] : word;
        ret->skips_checks |= ret->writes_first && !ret->is_dry_run && !ret->undoes_alone;
    } else {
        ret->directory = site_place_of(args);
        ret->shown_directory = script_typed_path(ret->directory);
    }
    if (ret->undoes_alone && word != NULL) {
        return err_set(reterr, -EINVAL,
            "give either the version to return to, or --only with the version to undo");
    }
    if (max_failures != NULL && !amount_parse(max_failures, &ret->max_failures)) {
        return err_set(
            reterr, -EINVAL, "--max-failures takes a number of hosts, or a share such as 5%%");
    }
    r = args_int64(args, FLAG_BASE, &ret->base, reterr);
    if (r != 0) {
        return r;
    }
    r = read_waves(args, ret, reterr);
    if (r != 0) {
        return r;
    }
    r = check(ret, reterr);
    if (r != 0) {
        return r;
    }
    return arrival_read_timeout(args, &ret->timeout_ms, reterr);
}

/* The automatic rollback inherits neither --gate nor --strict, since a gate or a silent host
 * must not keep a refused version in the store. */
struct apply_options apply_options_for_revert(const struct apply_options *apply, int64_t version)
{
    return (struct apply_options){.kind = APPLY_REVERTS,
        .own_version = version,
        .overwrites = apply->overwrites,
        .keeps_files = apply->keeps_files,
        .has_consent = true,
        .skips_checks = apply->skips_checks,
        .writes_first = apply->writes_first,
        .has_timeout = apply->has_timeout,
        .timeout_ms = apply->timeout_ms};
}
