set(layers files records pages config rollout health cycle render site source change drain runner report plan turn maintenance .)

# Also for decreed-trial, a small program that starts quickly.
decree_library(trial
    SOURCES files/path_follow.c files/place.c files/trial.c files/trial_base.c files/trial_command.c files/trial_mounts.c
        files/file_copy.c files/file_meta.c files/place_make.c
    LIBS decree_base)
# Also for a join and for `decree pin`.
decree_library(pin_file SOURCES files/pin_file.c LIBS decree_fleet)
# Reads services and templates. Also for the `decree` command.
decree_library(services
    SOURCES files/claims.c files/config_trust.c files/local_job.c files/set_names.c
        config/confd_tree.c config/config_conflicts.c config/config_templates.c config/given_up.c
        config/host_facts.c config/key_inference.c config/command.c config/service.c config/service_ini.c config/service_ini_names.c config/service_ini_site.c
        config/config_hosts.c config/config_plain.c config/service_ini_files.c config/service_ini_dest.c
        config/service_ini_generated.c config/service_ini_job.c config/service_job.c
        config/service_ini_unit.c config/service_scopes.c config/services_config.c config/toml.c
        config/signed_values.c config/wanted_paths.c pages/health_option.c pages/page_probe.c pages/page_urls.c pages/verify_pages.c
    LIBS decree_announce decree_fleet decree_hooks decree_templates decree_trial
    PRIVATE_LIBS decree_cert)
# Renders a service from a mirror. Also for `decree render`.
decree_library(render
    SOURCES rollout/inputs.c rollout/rollout_change.c rollout/service_inputs.c rollout/value_gate.c
        render/found_secrets.c render/hook_values.c render/lookups.c render/machine_facts.c render/set_members.c render/minimums.c render/readset.c
        render/recall.c render/service_render.c render/settings.c render/view.c render/view_layers.c render/unit_mark.c render/url_values.c
        render/mask.c render/line_quote.c render/mask_pack.c render/mask_search.c render/signed_render.c
    LIBS decree_consul_mirror decree_fleet decree_services
    PRIVATE_LIBS decree_cert decree_tree resolv)
# The agent knows the store only through the v3 protocol: nothing of store/ is linked here.
decree_library(agent
    SOURCES
        files/drift.c files/file_put.c files/relabel.c files/rollback.c
        files/state_dir.c files/state_queue.c files/undo_log.c
        records/checkpoint.c records/old_records.c records/old_stages.c records/path_record.c
        records/record_set.c records/record_store.c records/service_record.c
        rollout/consent.c rollout/rollout.c
        rollout/rollout_host.c rollout/rollout_news.c rollout/rollout_past.c rollout/rollout_rules.c
        rollout/rollout_txn.c rollout/rollout_verdicts.c rollout/rollout_wait.c rollout/txn_pool.c
        health/finding.c health/judge.c health/monitor.c health/rollback_rules.c health/sign.c
        cycle/attempt_baseline.c cycle/attempt_check.c cycle/attempt_events.c cycle/attempt_moves.c
        cycle/attempt_reload.c cycle/attempt_verdict.c cycle/attempt_verify.c
        cycle/round_attempt.c cycle/round_begin.c cycle/round_end.c cycle/round_render.c cycle/round_turn.c
        cycle/cycle_events.c cycle/cycle_status.c cycle/cycle_values.c cycle/round_verdict.c
        render/local_values.c render/marks.c
        render/preview.c
        site/host_site.c site/older_store.c site/site_gate.c site/site_read.c
        source/feed.c source/host_pause.c source/origins.c source/host_rights.c source/site_follower.c source/source.c
        source/store_link.c source/witness.c
        change/change.c change/change_end.c change/change_file.c change/change_hazards.c change/change_swap.c
        change/change_tests.c change/change_undo.c change/change_units.c change/check_run.c change/check_source.c change/check_warnings.c
        change/change_edits.c change/edit_advice.c change/change_paths.c change/change_records.c change/file_access.c change/file_job.c change/path_work.c
        change/instance_check.c change/job_check.c change/saved_values.c change/renderer.c
        change/service_command.c change/service_facts.c change/foreign_path.c change/step_files.c change/setups.c change/shrink_guard.c change/template_edits.c
        drain/drain_board.c drain/drain_file.c drain/drain_ledger.c drain/drains.c drain/health_urls.c
        drain/host_drain.c drain/host_exit.c
        change/instance_sieve.c change/proxy_update.c change/reloads.c change/sieve.c change/unit_journal.c
        runner/runner.c runner/runner_checks.c runner/runner_commands.c runner/runner_condition.c
        runner/runner_definitions.c runner/runner_drain.c runner/service_drains.c
        runner/runner_excuses.c runner/runner_facts.c runner/runner_files.c runner/runner_tryout.c runner/runner_status.c
        runner/runner_pages.c runner/runner_reloads.c runner/first_services.c runner/job_mask.c runner/runner_restarts.c runner/runner_setup.c runner/runner_units.c runner/runner_values.c runner/service_set.c runner/service_watches.c
        report/host_jobs.c report/host_status.c report/job_publisher.c report/job_reporter.c report/pace.c report/reporter.c
        plan/answer_key.c plan/host_tests.c plan/plan_files.c plan/plan_hazards.c plan/plan_service.c plan/plan_units.c plan/rejected_lines.c plan/plan_watch.c
        plan/extra_files.c plan/other_checks.c plan/other_checks_list.c plan/planner.c plan/proposal.c plan/proposal_rules.c plan/why.c
        turn/call_link.c turn/tryout_service.c turn/tryout.c turn/tryouts.c turn/key_view.c turn/late_gate.c
        turn/late_host.c turn/late_record.c turn/late_rules.c turn/late_slot.c turn/leftovers.c
        turn/plan_desk.c turn/turn_failure.c turn/turn_proposal.c plan/proposal_rules.c turn/turn_shell.c
        maintenance/lasting_drain.c maintenance/live_checks.c maintenance/maintenance.c maintenance/maintenance_rules.c
        maintenance/reboot_link.c maintenance/service_tests.c
        agent_life.c readiness.c signals.c
    LIBS decree_notify decree_pin_file decree_render
    PRIVATE_LIBS decree_cert)

decree_unit_test(agent_mirror LIBS decree_agent)
decree_unit_test(bundles LIBS decree_agent)
decree_unit_test(change LIBS decree_agent)
decree_unit_test(change_faults LIBS decree_agent)
if(TARGET test_change_faults AND CMAKE_BUILD_TYPE STREQUAL "Quick")
    target_compile_definitions(test_change_faults PRIVATE STRIDE=5)
endif()
decree_unit_test(check_warnings LIBS decree_agent)
decree_unit_test(cycle_scenarios LIBS decree_agent)
decree_unit_test(file_access LIBS decree_agent)
decree_unit_test(maintenance_rules LIBS decree_agent)
decree_unit_test(mask LIBS decree_agent)
decree_unit_test(monitor LIBS decree_agent)
decree_unit_test(pace LIBS decree_agent)
decree_unit_test(page_rules LIBS decree_services)
decree_unit_test(older_store LIBS decree_agent)
decree_unit_test(path_work LIBS decree_agent)
decree_unit_test(drain_ledger LIBS decree_agent)
decree_unit_test(record_store LIBS decree_agent)
decree_unit_test(rollout_rules LIBS decree_agent)
decree_unit_test(service_config LIBS decree_services)
decree_unit_test(service_job LIBS decree_services)
decree_unit_test(services_config LIBS decree_services)
decree_unit_test(service_render LIBS decree_agent)
decree_unit_test(toml LIBS decree_services)
decree_unit_test(trial LIBS decree_agent)
decree_fuzzer(agent_state LIBS decree_agent)
decree_fuzzer(agent_sync LIBS decree_agent)
decree_fuzzer(agent_text LIBS decree_agent)
decree_fuzzer(host_records LIBS decree_agent)
decree_fuzzer(inputs LIBS decree_agent)
decree_fuzzer(page_urls LIBS decree_services)
decree_fuzzer(path_records LIBS decree_agent)
decree_fuzzer(rollout LIBS decree_agent)
decree_fuzzer(service LIBS decree_agent)
decree_fuzzer(toml LIBS decree_agent)

decree_test(agent_circles NEEDS decree_agent COMMAND ${CMAKE_SOURCE_DIR}/tests/circles
    $<TARGET_FILE:decree_agent> ${CMAKE_CURRENT_SOURCE_DIR}
    --allow rollout.c,rollout_news.c,rollout_past.c,rollout_wait.c)
