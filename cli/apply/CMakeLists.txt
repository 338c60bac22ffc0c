# `decree apply`, `decree rollback` and `decree restart`; in the library of the command line.
target_sources(decree_cli PRIVATE
    apply.c apply_calls.c apply_commit.c apply_compare.c apply_denied.c apply_flags.c apply_follow.c apply_grants.c
    apply_hosts.c apply_remedies.c apply_newcomers.c apply_order.c apply_parts.c apply_plan.c apply_proof.c apply_proposed.c apply_publish.c
    apply_report.c apply_result.c apply_rollback.c apply_rollouts.c apply_run.c apply_setups.c apply_signature.c apply_steps.c
    apply_stop.c apply_turns.c apply_waves.c change_rows.c cmd_accept.c cmd_apply.c cmd_restart.c gate.c group_conflicts.c
    lockout.c login_files.c role_edits.c turn_rows.c value_origins.c apply_preview.c)
