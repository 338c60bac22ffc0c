# `decree apply` and `decree site revert`; in the library of the command line.
target_sources(decree_cli PRIVATE
    apply.c apply_calls.c apply_commit.c apply_compare.c apply_files.c apply_follow.c apply_groups.c
    apply_hosts.c apply_newcomers.c apply_large.c apply_options.c apply_parts.c apply_plan.c apply_proof.c apply_publish.c
    apply_result.c apply_denied.c apply_grants.c apply_order.c apply_revert.c apply_rollback.c apply_rollouts.c
    apply_reads.c apply_rights.c apply_steps.c apply_stop.c apply_turns.c apply_values.c apply_waves.c
    cmd_accept.c cmd_apply.c cmd_restart.c gate.c turn_rows.c)
target_sources(decree_cli PRIVATE apply_secrets.c apply_signers.c apply_signing.c apply_trust.c secret_digest.c secret_record.c)
